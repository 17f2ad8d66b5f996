//! Snapshots come, are verified, fail and recover in any order.

use std::collections::BTreeMap;

use byzantine_consensus::Sequence;
use byzantine_proof::ReplicaId;
use byzantine_recovery::Standing::{Defective, Doubtful, Unverified, Verified};
use byzantine_recovery::{
    DirectoryRetention, DirectoryStanding, Disclosure, MAX_SNAPSHOTS, Retention, Standing,
};
use fastrand::Rng;

#[test]
fn few_are_kept_and_nothing_goes_without_a_replacement() {
    for seed in 0..500 {
        let (mut random, mut held) = (Rng::with_seed(seed), BTreeMap::<u64, Standing>::new());
        for sequence in 1..50 {
            held.insert(sequence, Unverified);
            let before = Retention::new(held.clone());
            for old in before.superseded() {
                let standing = held.remove(&old);
                let has_newer = |wanted| held.range(old..).any(|(_, it)| *it == wanted);
                let needs_verified = standing == Some(Verified);
                let is_replaced = has_newer(Verified) || (!needs_verified && has_newer(Unverified));
                assert!(is_replaced, "seed {seed}");
            }
            let covered = Retention::new(held.clone()).covered();
            assert_eq!(covered, before.covered(), "seed {seed}");
            assert!(held.len() <= MAX_SNAPSHOTS, "seed {seed}");
            if let Some(covered) = covered {
                let count = |wanted| held.range(covered..).filter(|it| *it.1 == wanted).count();
                assert!(count(Verified) >= 1, "seed {seed}");
                assert!(count(Verified) + count(Unverified) >= 2, "seed {seed}");
            }
            for standing in held.values_mut() {
                let changes = [Doubtful, Defective, Unverified, Verified];
                *standing = changes.get(random.usize(..10)).map_or(*standing, |it| *it);
            }
        }
    }
}

#[test]
fn pruning_stops_at_the_last_verified_snapshot() {
    let of = |standings: [Standing; 3]| Retention::new([8, 16, 24].into_iter().zip(standings));
    let decisions = |it: Retention<u64>| (it.covered(), it.is_held_back(), it.superseded());
    let usual = of([Verified, Verified, Unverified]);
    assert_eq!(decisions(usual), (Some(16), false, vec![8]));
    let alone = of([Verified, Unverified, Unverified]);
    assert_eq!(decisions(alone), (Some(8), true, vec![]));
    let refused = of([Defective, Unverified, Unverified]);
    assert_eq!(decisions(refused), (None, true, vec![]));
    assert_eq!(decisions(of([Unverified; 3])), (None, true, vec![8]));
}

#[test]
fn unverified_snapshots_do_not_replace_one_that_pruning_relied_on() {
    let superseded = |standings: &[Standing]| {
        let sequences = (8..).step_by(8);
        Retention::<u64>::new(sequences.zip(standings.iter().copied())).superseded()
    };
    let none = [0; 0];
    let crowded = [
        Doubtful, Doubtful, Doubtful, Defective, Unverified, Unverified,
    ];
    assert_eq!(superseded(&crowded), [24]);
    assert_eq!(
        superseded(&[Verified, Defective, Unverified, Unverified]),
        none
    );
    assert_eq!(
        superseded(&[Doubtful, Doubtful, Unverified, Unverified]),
        none
    );
    assert_eq!(
        superseded(&[Doubtful, Defective, Verified, Unverified]),
        [16, 8]
    );
}

#[test]
fn a_window_of_bodies_stays_below_the_newest_verified_snapshot() {
    let prunable = |newer, certified| {
        let held = [(Sequence(128), Verified), (Sequence(256), newer)];
        Retention::new(held).prunable(Sequence(certified), 32)
    };
    assert_eq!(prunable(Unverified, 300), Some(Sequence(96)));
    assert_eq!(prunable(Verified, 255), Some(Sequence(96)));
    assert_eq!(prunable(Verified, 256), Some(Sequence(128)));
    assert_eq!(prunable(Doubtful, 300), None);
}

#[test]
fn bodies_that_were_only_passed_over_do_not_count_as_pruned() {
    let assured = |first, snapshot: Option<u64>| {
        let held = Retention::new(snapshot.map(|it| (Sequence(it), Verified)));
        held.assured(Sequence(first), Sequence(32), 4).0
    };
    // One replica has pruned up to 24, and another has followed from there to 27.
    assert_eq!(assured(25, Some(28)), 25);
    assert_eq!(assured(28, None), 25);
    assert_eq!(assured(28, Some(8)), 25);
    assert_eq!(assured(28, Some(28)), 25);
    assert_eq!(assured(28, Some(32)), 28);
}

#[test]
fn a_peer_that_no_member_supplies_is_told_where_bodies_really_begin() {
    let (peer, first, assured) = (ReplicaId(4), Sequence(28), Sequence(25));
    let mut disclosure = Disclosure::default();
    let told = [(); 4].map(|()| {
        disclosure.note_refusal(peer, first);
        disclosure.told(peer, first, assured)
    });
    assert_eq!(told, [assured, assured, assured, first]);
    assert_eq!(disclosure.told(ReplicaId(5), first, assured), assured);
    assert_eq!(disclosure.told(peer, first.next(), assured), assured);
}

#[test]
fn each_kind_of_directory_snapshot_has_its_own_limit() {
    use DirectoryStanding::{Certified, Incomplete, Uncertified, Unclean};
    // The restart point, the standing, whether a peer is fetching it, and whether it stays.
    let snapshots = [
        (90, Unclean, false, true),
        (80, Unclean, false, true),
        (70, Unclean, false, false),
        (60, Incomplete, false, true),
        (50, Incomplete, false, false),
        (40, Certified, false, true),
        (40, Uncertified, false, true),
        (30, Uncertified, false, false),
        (20, Certified, false, true),
        (10, Certified, true, true),
        (5, Certified, false, false),
    ];
    let mut retention = DirectoryRetention::default();
    for (point, standing, leased, stays) in snapshots {
        assert_eq!(
            retention.keeps(point, standing, leased),
            stays,
            "{point} {standing:?}"
        );
    }
}
