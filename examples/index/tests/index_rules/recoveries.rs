//! Providers that have lost their quorum, and the administrator who accepts their recoveries.

use byzantine_evidence::{Evidence, Fork};
use byzantine_proof::Policy;
use serde_json::json;

use crate::evidence::epochs;
use crate::service::{Log, Service};
use crate::world::{ADMINISTRATOR, AUDITOR, World, path, report};

/// A recovery, and the service that continues after it.
struct Recovered {
    digest: String,
    /// The proofs from epoch 0 on.
    file: String,
    policy: String,
    next: Service,
}

/// Continues the log after the first sequence of the last epoch, with new keys.
fn recover(lost: &Service, keys: [u8; 4]) -> Recovered {
    let sequences = vec!["a"; lost.chain.steps().len() + 1];
    let next = lost.recovered(&Log::of(&sequences), keys);
    let record = next.chain.steps().last().unwrap().proof();
    Recovered {
        digest: record.recovery_digest().unwrap().to_string(),
        file: epochs(&next),
        policy: Policy::of(next.membership()).to_string(),
        next,
    }
}

fn accept(world: &mut World, client: Option<u32>, digests: &[&str]) -> Result<bool, u16> {
    let line = format!("PUT {}/recoveries", path(&Service::new()));
    match world.send(&line, client, &json!({ "accept": digests }).to_string()) {
        (200, body) => Ok(body["changed"] == true),
        (status, _) => Err(status),
    }
}

fn follow(world: &mut World, recovery: &Recovered) {
    let accepted = accept(world, Some(ADMINISTRATOR), &[&recovery.digest]);
    let followed = world.submit(&Service::new(), "epochs", &recovery.file);
    assert_eq!((accepted, followed), (Ok(true), Ok(true)));
}

/// Another index that has restored this one's snapshot.
fn restored(world: &mut World) -> World {
    let (mut other, snapshot) = (World::new(), world.snapshot());
    assert_eq!(other.restore(snapshot.clone()), 200);
    assert_eq!(other.snapshot(), snapshot);
    other
}

#[test]
fn only_the_administrator_accepts_a_recovery_and_that_ends_trust_in_the_lost_members() {
    let first = Service::new();
    let (recovery, forged) = (
        recover(&first, [4, 5, 6, 7]),
        recover(&first, [8, 9, 10, 11]),
    );
    let mut world = World::listing(&[&first]);
    assert_eq!(world.submit(&first, "epochs", &recovery.file), Err(422));
    for client in [None, Some(AUDITOR), Some(99)] {
        assert_eq!(accept(&mut world, client, &[&recovery.digest]), Err(403));
    }
    assert_eq!(accept(&mut world, Some(ADMINISTRATOR), &["1"]), Err(400));
    assert_eq!(world.ranked(), ["wallet"]);
    for changed in [true, false] {
        let accepted = accept(&mut world, Some(ADMINISTRATOR), &[&recovery.digest]);
        assert_eq!(accepted, Ok(changed));
    }

    let mut world = restored(&mut world);
    assert_eq!(world.grounds(&first), ["recovering"]);
    let record = world.get(&path(&first));
    assert_eq!(record["awaitedRecoveries"], json!([recovery.digest]));
    assert_eq!(record.get("policy"), None);
    let note = first.note(&Log::of(&["a"])).to_string();
    assert_eq!(world.submit(&first, "complaints", &note), Err(409));
    assert_eq!(world.submit(&first, "epochs", &forged.file), Err(422));
    assert_eq!(world.submit(&first, "epochs", &recovery.file), Ok(true));
    assert_eq!(world.submit(&first, "epochs", &recovery.file), Ok(false));

    let mut world = restored(&mut world);
    let of_lost_members = epochs(&first.replacing(0, 12));
    assert_eq!(world.submit(&first, "epochs", &of_lost_members), Ok(false));
    let offer = &world.get("/providers?app=factor")["providers"][0];
    assert_eq!(offer["policy"], recovery.policy);
    let evidence = recovery.next.equivocation(0).to_text();
    assert_eq!(world.submit(&first, "evidence", &evidence), Ok(true));
}

#[test]
fn an_acceptance_can_be_withdrawn_and_counts_once() {
    let first = Service::new();
    let (wrong, right) = (
        recover(&first, [4, 5, 6, 7]),
        recover(&first, [8, 9, 10, 11]),
    );
    let mut world = World::listing(&[&first]);
    let before = world.snapshot();
    for digests in [&[wrong.digest.as_str()][..], &[]] {
        assert_eq!(accept(&mut world, Some(ADMINISTRATOR), digests), Ok(true));
    }
    assert_eq!(world.snapshot(), before);
    assert_eq!(world.submit(&first, "epochs", &wrong.file), Err(422));
    follow(&mut world, &wrong);
    follow(&mut world, &right);
    let mut world = restored(&mut world);
    let again = accept(&mut world, Some(ADMINISTRATOR), &[&wrong.digest]);
    assert_eq!(again, Ok(false));
    assert_eq!(world.submit(&first, "epochs", &wrong.file), Ok(false));
    assert_eq!(world.get(&path(&first))["policy"], right.policy);
    let many: Vec<_> = (0..16).map(|it| format!("{it:064x}")).collect();
    let many: Vec<_> = many.iter().map(String::as_str).collect();
    assert_eq!(accept(&mut world, Some(ADMINISTRATOR), &many), Err(409));
}

#[test]
fn a_recovery_replaces_the_epochs_that_it_lost_and_clears_no_conviction() {
    let first = Service::new();
    let kept = first.replacing(0, 4);
    let lost = kept.replacing(1, 5).replacing(2, 6);
    let recovery = recover(&kept, [8, 9, 10, 11]);
    let record = recovery.file.strip_prefix(&epochs(&kept)).unwrap();
    for file in [&recovery.file, record] {
        let mut world = World::listing(&[&first]);
        assert_eq!(world.submit(&first, "epochs", &epochs(&lost)), Ok(true));
        for replica in [1, 2] {
            let evidence = lost.equivocation(replica).to_text();
            assert_eq!(world.submit(&first, "evidence", &evidence), Ok(true));
        }
        let accepted = accept(&mut world, Some(ADMINISTRATOR), &[&recovery.digest]);
        assert_eq!(accepted, Ok(true));
        assert_eq!(world.submit(&first, "epochs", file), Ok(true));
        let mut world = restored(&mut world);
        assert_eq!(world.get(&path(&first))["policy"], recovery.policy);
        assert_eq!(world.grounds(&first), ["convictions"]);
    }
}

#[test]
fn what_an_accepted_recovery_lost_is_not_held_against_the_provider() {
    let first = Service::new();
    let recovery = recover(&first, [4, 5, 6, 7]);
    let (kept, lost, new) = (Log::of(&["a"]), Log::of(&["a", "b"]), Log::of(&["a", "cd"]));
    let mut world = World::listing(&[&first]);
    let complain = |world: &mut World, of: &Service, log| {
        world.submit(&first, "complaints", &of.note(log).to_string())
    };
    assert_eq!(complain(&mut world, &first, &kept), Ok(true));
    assert_eq!(complain(&mut world, &first, &lost), Ok(true));
    let mut shorter = report(first.membership(), "passed");
    shorter["audit"]["leaves"] = json!(new.head().0);
    assert_eq!(world.file(AUDITOR, &shorter), 409);

    follow(&mut world, &recovery);
    assert_eq!(world.get(&path(&first))["openComplaints"], 1);
    assert_eq!(complain(&mut world, &first, &lost), Err(409));
    assert_eq!(complain(&mut world, &recovery.next, &new), Ok(true));
    assert_eq!(world.file(AUDITOR, &shorter), 200);
    let mut accuse = |old: &Log| {
        let fork = Fork {
            shorter: first.note(old),
            ..recovery.next.fork(old, &new)
        };
        world.submit(
            &first,
            "evidence",
            &Evidence::Fork(Box::new(fork)).to_text(),
        )
    };
    assert_eq!(accuse(&lost), Err(422));
    assert_eq!(accuse(&Log::of(&["x"])), Ok(true), "within the kept tree");
}

#[test]
fn a_provider_without_a_recovery_has_the_snapshot_and_the_record_of_earlier_releases() {
    let first = Service::new();
    let mut world = World::listing(&[&first]);
    let proofs = epochs(&first.replacing(0, 4));
    assert_eq!(world.submit(&first, "epochs", &proofs), Ok(true));
    let snapshot: serde_json::Value = serde_json::from_slice(&world.snapshot()).unwrap();
    let stored = &snapshot["providers"][first.membership().digest().to_string()]["conduct"];
    let membership = first.membership().to_text();
    let earlier =
        json!({"membership": membership, "epochs": proofs, "evidence": [], "full": false});
    assert_eq!(*stored, earlier);
    let record = restored(&mut world).get(&path(&first));
    assert!(record.get("awaitedRecoveries").is_none() && record["epoch"] == 1);
}
