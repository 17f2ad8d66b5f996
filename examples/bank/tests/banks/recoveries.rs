//! How a bank follows the recovery of a peer, and what a loss does to the total.

use bank::Answer;
use serde_json::{Value, json};

use crate::node::Outcome;
use crate::world::{A, B, DEADLINE, LIMIT, SUPPLY, V, World};

/// Recovers A without a loss, and returns the digest.
fn recover(world: &mut World) -> String {
    world[A].service.recover()
}

/// Posts all of A's proofs to V.
fn announce(world: &mut World) -> Answer {
    let proofs = world[A].service.ends.concat();
    world[V].send(None, "POST /banks/0/epochs", proofs.as_bytes())
}

/// Gives a bank A's first policy with comments.
fn put(world: &mut World, bank: usize, comments: &str, epochs: &str) -> Answer {
    let settings = json!({
        "policy": format!("{}{comments}", world[A].service.first),
        "epochs": epochs,
        "limits": { &world.euro: LIMIT },
        "trust": "contract",
    });
    world[bank].signed("administrator", "PUT /banks/0", &settings)
}

fn accepting(digest: &str) -> String {
    format!("# accept-recovery {digest}\n")
}

fn entry(world: &mut World) -> Value {
    world[V].get("/banks/0").ok()
}

#[test]
fn a_lost_order_no_longer_pays_and_a_kept_one_pays_once() {
    for with_record in [true, false] {
        let mut world = World::new();
        world[V].crashing = true;
        let kept = world.order(&[A, V], 30);
        let (kept_receipt, backup) = (world[A].receipt(&kept), world[A].backup());
        let lost = world.order(&[A, V], 400);
        let (lost_receipt, lost_terms) = (world[A].receipt(&lost), world.terms(&lost));
        let digest = world[A].recover(backup);
        let new = world.order(&[A, V], 25);
        assert_eq!(world.terms(&new)["serial"], lost_terms["serial"]);
        assert_eq!(announce(&mut world).refusal(), "422 bad-proof");

        if with_record {
            let record = world[A].service.ends.concat();
            put(&mut world, V, &accepting(&digest), &record).ok();
        } else {
            let entry = world[V].accept("0", &[&digest]).ok();
            assert_eq!(entry["awaited"], json!([digest]));
            // The ended epoch is distrusted before its record arrives.
            world.connect(V, A, LIMIT, &json!("contract")).ok();
            world[V].rebuild();
            assert_eq!(world[V].redeem(&lost_receipt).refusal(), "409 epoch");
            announce(&mut world).ok();
        }
        assert_eq!(entry(&mut world)["epoch"], 1);
        assert_eq!(entry(&mut world).get("awaited"), None);

        for id in [&kept, &new] {
            world.carry(id, &[A, V]);
            world.carry(id, &[A, V]);
            world[V].decide("receiver", id, "accept").ok();
            world.carry(id, &[V, A]);
        }
        for receipt in [&lost_receipt, &kept_receipt] {
            assert_eq!(world[V].redeem(receipt).refusal(), "409 epoch");
        }
        assert_eq!(world[V].state(&lost), "unknown");
        assert_eq!(world.money(V, "receiver"), (55, 0));
        assert_eq!(world.money(A, "payer"), (SUPPLY - 55, 0));
    }
}

#[test]
fn a_lost_outcome_no_longer_counts() {
    let mut world = World::new();
    let id = world.order(&[A, V], 25);
    world.carry(&id, &[A, V]);
    let backup = world[V].backup();
    world[V].decide("receiver", &id, "reject").ok();
    let rejected = world[V].receipt(&id);
    let digest = world[V].recover(backup);
    world[V].decide("receiver", &id, "accept").ok();
    world[A].accept("1", &[&digest]).ok();
    assert_eq!(world[A].redeem(&rejected).refusal(), "409 epoch");
    let record = world[V].service.ends.concat();
    world[A]
        .send(None, "POST /banks/1/epochs", record.as_bytes())
        .ok();
    assert_eq!(world[A].redeem(&rejected).refusal(), "409 epoch");
    world.carry(&id, &[V, A]);
    assert_eq!(world.money(A, "payer"), (SUPPLY - 25, 0));
}

#[test]
fn an_order_that_gets_the_id_of_a_lost_one_is_not_paid_again() {
    let mut world = World::new();
    let backup = world[A].backup();
    let id = world.order(&[A, V], 25);
    world.carry(&id, &[A, V]);
    world[V].decide("receiver", &id, "accept").ok();
    let digest = world[A].recover(backup);
    world[V].accept("0", &[&digest]).ok();
    announce(&mut world).ok();
    assert_eq!(world.order(&[A, V], 25), id);
    world.carry(&id, &[A, V, A]);
    assert_eq!(world.money(V, "receiver"), (25, 0));
    assert_eq!(world.money(A, "payer"), (SUPPLY - 25, 0));
}

/// The guide's rule for reconciling the banks.
#[test]
fn what_crossed_before_a_loss_shows_in_the_positions() {
    for (recovered, surplus) in [(A, 400), (V, -400)] {
        let mut world = World::new();
        let backup = world[recovered].backup();
        let (paid, open) = (world.order(&[A, V], 400), world.order(&[A, V], 30));
        let terms = world.terms(&open);
        world.carry(&open, &[A, V]);
        world.carry(&paid, &[A, V]);
        world[V].decide("receiver", &paid, "accept").ok();
        world.carry(&paid, &[V, A]);
        let digest = world[recovered].recover(backup);
        let (other, name) = (A + V - recovered, recovered.to_string());
        world[other].accept(&name, &[&digest]).ok();
        let record = world[recovered].service.ends.concat();
        let line = format!("POST /banks/{name}/epochs");
        world[other].send(None, &line, record.as_bytes()).ok();

        world.set_time(DEADLINE + 1);
        let expired = world[V].expire(&terms);
        let expired = world[V].save(&expired);
        let status = world[A].redeem(&expired).status;
        assert_eq!(status, if recovered == A { 404 } else { 200 });
        let (payer, receiver) = (world.money(A, "payer"), world.money(V, "receiver"));
        assert_eq!((payer.0 + receiver.0, payer.1), (SUPPLY + surplus, 0));
        let (at_a, at_v) = (world.position(A, V), world.position(V, A));
        assert_eq!((at_a.0 + at_v.0, at_v.1), (-surplus, 0));
    }
}

#[test]
fn only_the_administrator_accepts_and_can_correct_a_digest() {
    let mut world = World::new();
    let id = world.order(&[A, V], 25);
    let mut copy = world[A].service.clone();
    let wrong = copy.recover();
    let (line, body) = ("PUT /banks/0/recoveries", json!({ "accept": [wrong] }));
    assert_eq!(
        world[V].signed("stranger", line, &body).refusal(),
        "403 forbidden"
    );
    assert_eq!(world[V].accept("9", &[&wrong]).refusal(), "404 not-found");
    for digests in [&[wrong.as_str(), "digest"][..], &[wrong.as_str(); 65]] {
        assert_eq!(world[V].accept("0", digests).refusal(), "400 invalid");
    }
    assert_eq!(entry(&mut world).get("awaited"), None);
    world[V].accept("0", &[&wrong]).ok();
    world[V].accept("0", &[]).ok();
    world.carry(&id, &[A, V]);

    let right = recover(&mut world);
    world[V].accept("0", &[&wrong]).ok();
    assert_eq!(announce(&mut world).refusal(), "422 bad-proof");
    world[V].accept("0", &[&right]).ok();
    let record = copy.ends.concat();
    let forged = world[V].send(None, "POST /banks/0/epochs", record.as_bytes());
    assert_eq!(forged.refusal(), "422 bad-proof");
    announce(&mut world).ok();
    assert_eq!(world[V].accept("0", &[&right]).ok().get("awaited"), None);
    world.carry(&id, &[A, V]);
}

#[test]
fn receipts_wait_for_the_last_of_several_recoveries() {
    let mut world = World::new();
    let id = world.order(&[A, V], 25);
    let first = recover(&mut world);
    let between = world[A].receipt(&id);
    let second = recover(&mut world);
    world[V].accept("0", &[&first, &second]).ok();
    for record in world[A].service.ends.clone() {
        world[V]
            .send(None, "POST /banks/0/epochs", record.as_bytes())
            .ok();
        assert_eq!(world[V].redeem(&between).refusal(), "409 epoch");
    }
    world.carry(&id, &[A, V]);
}

#[test]
fn a_recovery_that_lost_an_epoch_is_followed_from_epoch_0_but_only_once() {
    let mut world = World::new();
    let id = world.order(&[A, V], 25);
    let backup = world[A].backup();
    world[A].service.reconfigure();
    let mut history = vec![world[A].service.ends.concat()];
    announce(&mut world).ok();
    // The second restore of the backup loses the epoch of the first.
    for refusal in ["409 wrong-bank", "409 epoch"] {
        let lost = world[A].receipt(&id);
        let digest = world[A].recover(backup.clone());
        world[V].accept("0", &[&digest]).ok();
        announce(&mut world).ok();
        assert_eq!(world[V].redeem(&lost).refusal(), refusal);
        world.carry(&id, &[A, V]);

        let record = world[A].service.ends.concat();
        world[A].service.reconfigure();
        let latest = announce(&mut world).ok();
        assert_eq!(latest["epoch"], 2);
        assert_eq!(
            put(&mut world, V, &accepting(&digest), &record).ok(),
            latest
        );
        history.push(record);
        for proofs in &history {
            let entry = world[V].send(None, "POST /banks/0/epochs", proofs.as_bytes());
            assert_eq!(entry.ok(), latest);
        }
    }
}

#[test]
fn a_recovery_voids_the_shared_notaries() {
    let mut world = World::new();
    let shared = json!({ "shared": { "0": 0, "1": 1, "2": 2 } });
    world.connect(A, V, LIMIT, &shared).ok();
    world.connect(V, A, LIMIT, &shared).ok();
    let digest = recover(&mut world);
    world[V].accept("0", &[&digest]).ok();
    assert_eq!(announce(&mut world).ok()["usable"], false);

    let policy = format!("{}{}", world[A].service.first, accepting(&digest));
    let own = json!({ "policy": policy, "epochs": world[A].service.ends.concat() });
    let own = world[A].signed("administrator", "PUT /banks/self", &own);
    assert_eq!(own.ok()["epoch"], 1);
    assert_eq!(world.try_order(&[A, V], 1).refusal(), "409 notaries");
}

#[test]
fn a_policy_without_the_ended_epoch_needs_the_record() {
    let mut world = World::new();
    let reconfiguration = world[A].service.reconfigure();
    let first = accepting(&recover(&mut world));
    for epochs in ["", "no proof", &reconfiguration] {
        assert_eq!(
            put(&mut world, V, &first, epochs).refusal(),
            "409 policy-fixed"
        );
    }
    assert_eq!(entry(&mut world)["epoch"], 0);
    put(&mut world, V, "", &reconfiguration).ok();
    let record = world[A].service.ends[1].clone();
    for (comments, epochs) in [
        (&*first, &*record),
        (&*first, &*record),
        (&*first, ""),
        ("", ""),
    ] {
        assert_eq!(put(&mut world, V, comments, epochs).ok()["epoch"], 2);
    }
    let both = first + &accepting(&recover(&mut world));
    assert_eq!(
        put(&mut world, V, &both, &record).refusal(),
        "409 policy-fixed"
    );
    let all = world[A].service.ends.concat();
    assert_eq!(put(&mut world, V, &both, &all).ok()["epoch"], 3);
}

#[test]
fn a_policy_that_names_the_ended_epoch_needs_no_record() {
    // V knows A, and B adds it only now, or has added it with the digest alone.
    for (bank, added) in [(V, false), (B, false), (B, true)] {
        let mut world = World::new();
        world.connect(A, B, LIMIT, &json!("contract")).ok();
        let id = world.order(&[A, bank], 25);
        let (old, mut lost_members) = (world[A].receipt(&id), world[A].service.clone());
        let digest = recover(&mut world);
        if added {
            put(&mut world, bank, &accepting(&digest), "").ok();
        }
        let comments = accepting(&digest) + "# recovery-ended-epoch 0\n";
        let entry = put(&mut world, bank, &comments, "").ok();
        assert_eq!(entry["awaited"], json!([digest]));
        assert_eq!(world[bank].redeem(&old).refusal(), "409 epoch");
        let mut proofs = vec![world[A].service.ends.concat()];
        if !added {
            proofs.insert(0, lost_members.reconfigure());
        }
        for proof in proofs {
            world[bank]
                .send(None, "POST /banks/0/epochs", proof.as_bytes())
                .ok();
            assert_eq!(world[bank].redeem(&old).refusal(), "409 epoch");
        }
        assert_eq!(
            put(&mut world, bank, &comments, "").ok().get("awaited"),
            None
        );
        world.carry(&id, &[A, bank]);
    }
}

/// A replay must give the responses and snapshots of the release without the table `recoveries`.
#[test]
fn a_bank_that_accepts_no_recovery_keeps_its_database_and_responses() {
    let mut world = World::new();
    let comment = accepting(&recover(&mut world));
    let record = world[A].service.ends.concat();
    assert_eq!(put(&mut world, B, &comment, &record).ok()["epoch"], 1);
    assert_eq!(put(&mut world, B, "", "").refusal(), "409 policy-fixed");
    let snapshot = world[B].snapshot();
    assert!(!snapshot.contains("[\"recoveries\""));
    world[B].execute("DROP TABLE recoveries");
    world[B].restart();
    assert_eq!(world[B].snapshot(), snapshot);

    let origin = world[A].origin.clone();
    let fixed = "send its policy of epoch 0, and reconfiguration proofs as `epochs`";
    let refusal = put(&mut world, V, &comment, "").json();
    assert_eq!(refusal["detail"], format!("0 is {origin}; {fixed}"));
    let unaccepted = format!(
        "E_RECOVERED: a record says that {origin} lost its quorum and was recovered, and the policy \
         does not accept that recovery; post what that bank serves at /.well-known/byzantine/epoch/NUMBER"
    );
    assert_eq!(announce(&mut world).json()["detail"], unaccepted);
}
