//! Which saved responses a bank believes.

use bank::{Answer, Terms, save_response};
use byzantine_proof::{LeafKind, decode_header, encode_header};
use serde_json::json;

use crate::node::{Outcome, START, key};
use crate::service::Service;
use crate::world::{A, B, DEADLINE, SUPPLY, V, World};

#[test]
fn two_receipts_of_one_order_pay_once_also_after_a_snapshot() {
    let mut world = World::new();
    let id = world.order(&[A, V], 25);
    let pending = [world[A].receipt(&id), world[A].receipt(&id)];
    assert_ne!(pending[0], pending[1]);
    assert_eq!(world[V].redeem(&pending[0]).ok()["changed"], true);
    assert_eq!(world[V].redeem(&pending[1]).ok()["changed"], false);
    assert_eq!(world.position(V, A), (0, 25));
    world[V].decide("receiver", &id, "accept").ok();
    let accepted = [world[V].receipt(&id), world[V].receipt(&id)];
    assert_eq!(world[A].redeem(&accepted[0]).ok()["changed"], true);
    for _ in 0..2 {
        for (bank, receipts) in [(V, &pending), (A, &accepted)] {
            for receipt in receipts {
                assert_eq!(world[bank].redeem(receipt).ok()["changed"], false);
            }
            world[bank].rebuild();
        }
        world[V].decide("receiver", &id, "accept").ok();
    }
    assert_eq!(world.money(V, "receiver"), (25, 0));
    assert_eq!(world.money(A, "payer"), (SUPPLY - 25, 0));
    world.check_totals();
}

#[test]
fn a_receipt_for_another_bank_is_refused() {
    let mut world = World::new();
    for (bank, peer) in [(A, B), (B, A)] {
        world.connect(bank, peer, SUPPLY, &json!("contract")).ok();
    }
    let (short, id) = (world.order(&[A, V], 5), world.order(&[A, V, B], 25));
    let mut refused = |id: &str, from: usize, to: usize| {
        let receipt = world[from].receipt(id);
        assert_eq!(world[to].redeem(&receipt).refusal(), "409 wrong-bank");
    };
    refused(&short, A, B);
    refused(&id, A, B);
    refused(&id, A, A);
    world.carry(&id, &[A, V, B]);
    world[B].decide("receiver", &id, "accept").ok();
    for (from, to) in [(V, A), (B, A), (B, B)] {
        let receipt = world[from].receipt(&id);
        assert_eq!(world[to].redeem(&receipt).refusal(), "409 wrong-bank");
    }
    assert_eq!(world.states(&id), ["pending", "pending", "accepted"]);
}

#[test]
fn an_earlier_bank_cannot_dictate_an_outcome() {
    let mut world = World::new();
    let id = world.arrived(25);
    let mut lie = world[A].get(&format!("/orders/{id}"));
    lie.body = lie.body.replace("pending", "accepted");
    let lie = world[A].save(&lie);
    assert_eq!(world[V].redeem(&lie).refusal(), "409 wrong-bank");
}

#[test]
fn a_certified_response_that_only_looks_like_a_receipt_is_refused() {
    let mut world = World::new();
    let id = world.order(&[A, V], 25);
    let genuine = world[A].get(&format!("/orders/{id}"));
    let typed = |media_type: &str| Answer {
        headers: vec![("content-type".to_owned(), media_type.to_owned())],
        ..genuine.clone()
    };
    let error = Answer {
        status: 400,
        ..genuine.clone()
    };
    let echo = world[A].signed("stranger", "POST /orders", &json!({ &genuine.body: 1 }));
    assert!(echo.body.contains(&id));
    let other_id = Answer {
        body: genuine.body.replace(&id, &"0".repeat(64)),
        ..genuine.clone()
    };
    for answer in [typed("application/json"), error, echo, other_id] {
        let saved = world[A].save(&answer);
        assert_eq!(world[V].redeem(&saved).refusal(), "422 not-a-receipt");
    }
    assert_eq!(world[V].state(&id), "unknown");
}

#[test]
fn a_response_that_the_app_did_not_write_is_refused() {
    let mut world = World::new();
    let id = world.order(&[A, V], 25);
    let answer = world[A].get(&format!("/orders/{id}"));
    let response = world[A]
        .service
        .certify_as(&answer, LeafKind::Verdict, &[0, 1, 2]);
    assert_eq!(world[V].redeem(&save_response(&response)).status, 422);
}

#[test]
fn any_quorum_of_signers_will_do_and_fewer_will_not() {
    let mut world = World::new();
    let shared = json!({ "shared": { "0": 0, "1": 1, "2": 2 } });
    world.connect(V, A, SUPPLY, &shared).ok();
    for signers in [[0, 1, 2], [0, 1, 3], [0, 2, 3], [1, 2, 3]] {
        let id = world.order(&[A, V], 25);
        let answer = world[A].get(&format!("/orders/{id}"));
        let response = world[A]
            .service
            .certify_as(&answer, LeafKind::App, &signers);
        let proof = decode_header(response.headers()["byzantine-proof"].as_bytes()).unwrap();
        let (two_signers, _) = proof.trim_end().rsplit_once('\n').unwrap();
        let mut short = response.clone();
        let header = encode_header(&format!("{two_signers}\n")).parse().unwrap();
        short.headers_mut().insert("byzantine-proof", header);
        assert_eq!(
            world[V].redeem(&save_response(&short)).refusal(),
            "422 bad-proof"
        );
        assert_eq!(
            world[V].redeem(&save_response(&response)).ok()["state"],
            "pending"
        );
    }
}

#[test]
fn other_terms_or_other_keys_do_not_pass() {
    let mut world = World::new();
    let id = world.order(&[A, V], 25);
    let mut terms: Terms = serde_json::from_value(world.terms(&id)).unwrap();
    terms.receiver = key("stranger");
    let saved = String::from_utf8(world[A].receipt(&id)).unwrap();
    let altered = saved
        .replace(&key("receiver"), &terms.receiver)
        .replace(&id, &terms.id());
    assert_eq!(
        world[V].redeem(altered.as_bytes()).refusal(),
        "422 bad-proof"
    );
    let answer = world[A].get(&format!("/orders/{id}"));
    let namesake = save_response(&Service::new("a", "other keys", 1).certify(&answer));
    assert_eq!(world[V].redeem(&namesake).refusal(), "409 wrong-bank");
}

#[test]
fn a_damaged_receipt_is_refused_or_says_the_same() {
    let mut world = World::new();
    let id = world.order(&[A, V], 25);
    let (genuine, terms) = (world[A].receipt(&id), world.terms(&id));
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..300 {
        let (mut saved, at) = (genuine.clone(), random.usize(..genuine.len()));
        match random.u8(..4) {
            0 => saved.truncate(at),
            1 => saved.insert(at, random.u8(..)),
            2 => drop(saved.remove(at)),
            _ => saved[at] ^= 1 << random.u8(..8),
        }
        let answer = world[V].redeem(&saved);
        assert!((400..500).contains(&answer.status) || answer.ok()["terms"] == terms);
    }
    let edited = ["\u{feff}".as_bytes(), &genuine, b"\r\n"].concat();
    assert_eq!(world[V].redeem(&edited).ok()["terms"], terms);
    assert_eq!(world.position(V, A), (0, 25));
}

#[test]
fn a_bank_that_never_knew_the_sender_frees_the_money() {
    let mut world = World::unconnected([1, 1, 1]);
    world.connect(A, V, 0, &json!("contract")).ok();
    let id = world.order(&[A, V, B], 25);
    let (pending, terms) = (world[A].receipt(&id), world.terms(&id));
    assert_eq!(world[V].redeem(&pending).refusal(), "403 unknown-bank");
    world[V].time = DEADLINE;
    assert_eq!(world[V].expire(&terms).refusal(), "409 not-expired");
    world[V].time = DEADLINE + 1;
    let rejected = world[V].expire(&terms);
    let rejected = world[V].save(&rejected);
    world[A].redeem(&rejected).ok();
    assert_eq!(world.money(A, "payer"), (SUPPLY, 0));
}

#[test]
fn an_order_that_was_certified_as_expired_stays_rejected_even_if_time_goes_back() {
    for route in [&[A, V][..], &[A, V, B]] {
        let mut world = World::new();
        let id = world.order(route, 25);
        let (pending, terms) = (world[A].receipt(&id), world.terms(&id));
        world[V].time = DEADLINE + 1;
        assert_eq!(world[V].expire(&terms).ok()["state"], "rejected");
        world[V].rebuild();
        world[V].time = START;
        assert_eq!(world[V].redeem(&pending).ok()["reason"], "expired");
    }
}

#[test]
fn a_route_to_an_unknown_bank_is_refused_or_rejected() {
    let mut world = World::unconnected([1, 1, 1]);
    assert_eq!(world.try_order(&[A, V, B], 25).refusal(), "409 no-route");
    for (bank, peer) in [(A, V), (V, A)] {
        world.connect(bank, peer, SUPPLY, &json!("contract")).ok();
    }
    let id = world.order(&[A, V, B], 25);
    world.carry(&id, &[A, V, A]);
    assert_eq!(world[A].state(&id), "rejected: no-route");
}
