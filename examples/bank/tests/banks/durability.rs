//! Restarts, ordinals and snapshots.

use serde_json::json;

use crate::node::{Node, Outcome, key};
use crate::world::{A, B, V, World};

#[test]
fn the_virtual_bank_can_stop_at_each_step() {
    let failures: [fn(&mut Node); 3] = [Node::restart, Node::rebuild, |it| it.crashing = true];
    for (decision, paid) in [("accept", 25), ("reject", 0)] {
        for (step, fail) in (0..5).flat_map(|step| failures.map(|it| (step, it))) {
            let mut world = World::new();
            let id = world.order(&[A, V, B], 25);
            for (now, hop) in [&[A, V][..], &[V, B], &[], &[B, V], &[V, A]]
                .iter()
                .enumerate()
            {
                if now == step {
                    fail(&mut world[V]);
                }
                if hop.is_empty() {
                    world[B].decide("receiver", &id, decision).ok();
                }
                world.carry(&id, hop);
            }
            assert_eq!(world.money(A, "payer"), (1000 - paid, 0));
            assert_eq!(world.money(B, "receiver"), (paid, 0));
            assert_eq!(world.position(V, A), (-paid, 0));
        }
    }
}

#[test]
fn an_ordinal_runs_once() {
    let mut world = World::new();
    let first = world.try_order(&[A], 25);
    world[A].rebuild();
    world[A].ordinal -= 1;
    assert_eq!(world.try_order(&[A], 25), first);
    world[A].ordinal -= 2;
    assert_eq!(world.try_order(&[A], 25).refusal(), "400 invalid");
    assert_eq!(world.money(A, "payer"), (975, 25));
}

#[test]
fn clients_cannot_reach_snapshots_and_writes_need_an_ordinal() {
    let mut bank = Node::new("a", 1);
    let snapshot = bank.snapshot();
    for line in ["GET /byzantine/snapshot", "PUT /byzantine/snapshot"] {
        assert_eq!(
            bank.send(None, line, snapshot.as_bytes()).refusal(),
            "404 not-found"
        );
    }
    assert_eq!(
        bank.unordered("POST /orders", b"{}").refusal(),
        "400 invalid"
    );
}

#[test]
fn a_snapshot_replaces_everything_or_nothing() {
    let mut world = World::new();
    let id = world.arrived(25);
    world[B].decide("receiver", &id, "accept").ok();
    world.carry(&id, &[B, V, A]);
    let rename = format!("PUT /wallets/{}", key("payer"));
    world[A]
        .signed("payer", &rename, &json!({ "nickname": "\"\\é" }))
        .ok();
    let (snapshot, before) = (world[A].snapshot(), world[B].snapshot());
    let last_row = snapshot.rfind("[\"orders\"").unwrap();
    let other_table = snapshot.replace("[\"orders\"", "[\"sqlite_master\"");
    let negative = snapshot.replace(",975,", ",-975,");
    for damaged in ["", &snapshot[..last_row], &other_table, &negative] {
        let answer = world[B].unordered("PUT /byzantine/snapshot", damaged.as_bytes());
        assert_eq!(answer.refusal(), "400 invalid");
        assert_eq!(world[B].snapshot(), before);
    }
    world[B]
        .unordered("PUT /byzantine/snapshot", snapshot.as_bytes())
        .ok();
    let wallet = format!("/wallets/{}", key("payer"));
    for target in [
        "/totals",
        "/banks",
        "/orders",
        &wallet,
        "/byzantine/snapshot",
    ] {
        assert_eq!(world[B].get(target), world[A].get(target));
    }
}
