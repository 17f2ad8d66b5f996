//! Shared notaries, and how policies change.

use serde_json::{Value, json};

use crate::node::Outcome;
use crate::service::Service;
use crate::world::{A, B, LIMIT, SUPPLY, V, World};

fn shared(count: u8) -> Value {
    let pairs = (0..count).map(|id| (id.to_string(), Value::from(id)));
    json!({ "shared": pairs.collect::<Value>() })
}

#[test]
fn two_of_four_shared_notaries_are_refused_and_three_suffice() {
    let mut world = World::unconnected([1, 1, 1]);
    assert_eq!(world.connect(A, B, LIMIT, &shared(2)).ok()["usable"], false);
    assert_eq!(world.try_order(&[A, B], 25).refusal(), "409 notaries");

    assert_eq!(world.connect(A, B, LIMIT, &shared(3)).ok()["usable"], true);
    world.connect(B, A, LIMIT, &shared(2)).ok();
    let id = world.order(&[A, B], 25);
    world.carry(&id, &[A, B, A]);
    assert_eq!(world[A].state(&id), "rejected: notaries");
    assert_eq!(world.money(A, "payer"), (SUPPLY, 0));

    world.connect(B, A, LIMIT, &shared(3)).ok();
    let id = world.order(&[A, B], 25);
    world.carry(&id, &[A, B]);
    world[B].decide("receiver", &id, "accept").ok();
    assert_eq!(world.money(B, "receiver"), (25, 0));
}

#[test]
fn a_middle_bank_also_checks_the_next_one() {
    let mut world = World::new();
    world.connect(V, B, LIMIT, &shared(2)).ok();
    let id = world.order(&[A, V, B], 25);
    world.carry(&id, &[A, V]);
    assert_eq!(world[V].state(&id), "rejected: notaries");
}

#[test]
fn the_threshold_uses_the_size_of_the_peer_and_the_own_faults() {
    for (own, peer, required) in [(1, 2, 4), (2, 1, 4), (2, 2, 5), (0, 0, 1), (3, 2, 6)] {
        let mut world = World::unconnected([own, peer, 1]);
        for count in [required - 1, required] {
            let entry = world.connect(A, V, 0, &shared(count)).ok();
            assert_eq!(entry["usable"], count == required, "f = {own} and {peer}");
        }
    }
}

#[test]
fn a_notary_counts_once() {
    let mut world = World::new();
    for pairs in [
        json!({ "0": 0, "1": 0, "2": 0 }),
        json!({ "4": 0 }),
        json!({ "0": 4 }),
    ] {
        let answer = world.connect(A, V, 0, &json!({ "shared": pairs }));
        assert_eq!(answer.refusal(), "400 invalid");
    }
}

#[test]
fn only_a_reconfiguration_proof_replaces_a_policy() {
    let mut world = World::new();
    let mut namesake = Service::new("a", "other keys", 1);
    let other = json!({ "policy": namesake.first.to_string(), "trust": "contract" });
    for line in ["PUT /banks/0", "PUT /banks/self"] {
        assert_eq!(
            world[V].signed("administrator", line, &other).refusal(),
            "409 policy-fixed"
        );
    }
    let same = json!({ "policy": world[A].service.first.to_string(), "trust": "contract" });
    let twice = world[V].signed("administrator", "PUT /banks/again", &same);
    assert_eq!(twice.refusal(), "409 duplicate");

    let id = world.order(&[A, V], 25);
    let old = world[A].receipt(&id);
    let proof = world[A].service.reconfigure();
    let new = world[A].receipt(&id);
    let mut post = |proof: &str| world[V].send(None, "POST /banks/0/epochs", proof.as_bytes());
    assert_eq!(post(&namesake.reconfigure()).ok()["epoch"], 0);
    let (short, _) = proof.trim_end().rsplit_once('\n').unwrap();
    assert_eq!(post(&format!("{short}\n")).refusal(), "422 bad-proof");
    assert_eq!(world[V].redeem(&new).refusal(), "409 epoch");
    for _ in 0..2 {
        let entry = world[V].send(None, "POST /banks/0/epochs", proof.as_bytes());
        assert_eq!(entry.ok()["epoch"], 1);
    }
    assert_eq!(
        world.connect(V, A, LIMIT, &json!("contract")).ok()["epoch"],
        1
    );
    assert_eq!(world[V].redeem(&old).refusal(), "409 epoch");
    assert_eq!(world[V].redeem(&new).ok()["state"], "pending");
}

/// With a replica replaced, the three pairs on record may be only two shared notaries.
#[test]
fn a_new_epoch_of_either_bank_voids_the_shared_notaries_but_not_open_orders() {
    for (reconfigured, name) in [(V, "1"), (A, "self")] {
        let mut world = World::new();
        world.connect(A, V, LIMIT, &shared(3)).ok();
        world.connect(A, B, LIMIT, &json!("contract")).ok();
        let id = world.order(&[A, V], 25);
        world.carry(&id, &[A, V]);
        let (proof, line) = (
            world[reconfigured].service.reconfigure(),
            format!("POST /banks/{name}/epochs"),
        );
        world[A].send(None, &line, proof.as_bytes()).ok();
        assert_eq!(world.try_order(&[A, V], 1).refusal(), "409 notaries");
        world.order(&[A, B], 1);
        world[V].decide("receiver", &id, "accept").ok();
        world.carry(&id, &[V, A]);
        assert_eq!(world[A].state(&id), "accepted");

        world.connect(A, V, LIMIT, &shared(3)).ok();
        world[A].send(None, &line, proof.as_bytes()).ok();
        world.order(&[A, V], 1);
    }
}
