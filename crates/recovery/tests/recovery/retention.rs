//! Snapshots come, are verified, fail and recover in any order.

use std::collections::BTreeMap;

use byzantine_recovery::Standing::{Defective, Doubtful, Unverified, Verified};
use byzantine_recovery::{MAX_SNAPSHOTS, Retention, Standing};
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
