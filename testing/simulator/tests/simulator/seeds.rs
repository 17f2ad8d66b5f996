//! Bugs that were found once stay found; and a seed says everything.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeSet;
use std::path::Path;

use byzantine_behavior::LATEST;
use byzantine_simulator::AttackKind;
use byzantine_simulator::check::AROUND_EXPIRY;
use byzantine_simulator::directory::{AROUND_DIRECTORIES, AROUND_PAUSES, AROUND_RECOVERIES};
use byzantine_simulator::fault::Faults;
use byzantine_simulator::pages::{
    CERTIFIED_FILES, MUTED, OPPOSED, State, TURN, UNMUTED, VOUCHED_FILES,
};
use byzantine_simulator::plan::Options;
use byzantine_simulator::seeds::read;
use byzantine_simulator::world::{AROUND_OUTCALLS, AROUND_TICKS, run};

#[test]
fn recorded_seeds_keep_every_promise() {
    let recorded = read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("seeds")).unwrap();
    assert!(!recorded.is_empty(), "the seeds are found");
    for seed in recorded {
        let report = run(&seed.options, false);
        assert_eq!(
            report.violation,
            None,
            "{}: {}",
            seed.name,
            seed.options.arguments()
        );
    }
}

#[test]
fn two_runs_of_a_seed_are_equal_event_by_event() {
    for seed in 0..10 {
        let options = Options::swarm(seed, [4, 5, 7][usize::try_from(seed % 3).unwrap()]);
        let (first, second) = (run(&options, false), run(&options, false));
        assert_eq!(
            (first.hash, first.events),
            (second.hash, second.events),
            "seed {seed}"
        );
        assert_eq!(first.counts, second.counts);
    }
}

#[test]
fn liars_that_equivocate_are_convicted_and_nobody_else_is() {
    let convicts = |seed: &u64| {
        let options = Options {
            attack: Some(AttackKind::parse("equivocate").unwrap()),
            ..current(*seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "seed {seed}");
        report.counts.contains_key("convicted")
    };
    assert!((0..10).filter(convicts).count() > 0);
}

#[test]
fn a_single_provider_keeps_every_promise() {
    let mut kills = 0;
    for seed in 0..200 {
        let options = Options::swarm(seed, 1);
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        kills += report.counts.get("kill").copied().unwrap_or_default();
    }
    assert!(kills > 50, "only {kills} kills");
}

#[test]
fn unordered_reads_are_linearizable_under_attack() {
    let (mut served, mut ordered) = (0, 0);
    for seed in 0..20 {
        let options = Options {
            attack: AttackKind::parse("stale-reads"),
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        let count = |name| report.counts.get(name).copied().unwrap_or_default();
        served += count("read served");
        ordered += count("read ordered: unmatched");
    }
    assert!(served > 50 && ordered > 0, "{served} and {ordered}");
}

#[test]
fn replicas_find_the_same_restart_points_under_a_primary_that_places_them() {
    let mut seen = BTreeSet::new();
    for seed in 0..12 {
        let options = Options {
            attack: AttackKind::parse("empty-batches"),
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        seen.extend(report.counts.into_keys());
    }
    assert!(seen.contains("idle-points") && seen.contains("forced point"));
}

#[test]
fn liars_gain_no_restarts_and_no_false_files_on_any_path_of_a_repair() {
    let mut seen = BTreeSet::new();
    // Some paths occur in one run of a hundred. These seeds reach each.
    for seed in [8, 13, 46, 86, 87, 92, 191] {
        let options = Options {
            attack: Some(AttackKind::FalseFiles),
            requests: 12,
            chaos: Some(2000),
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        seen.extend(report.counts.into_keys());
    }
    let missing = AROUND_DIRECTORIES.iter().filter(|it| !seen.contains(*it));
    assert_eq!(missing.collect::<Vec<_>>(), Vec::<&&str>::new());
}

#[test]
fn aborted_pauses_and_recoveries_lose_no_write_and_repeat_no_key_beside_a_liar() {
    let mut unseen = [&AROUND_PAUSES[..], &AROUND_RECOVERIES].concat();
    for seed in 0..40 {
        let options = Options {
            attack: Some(AttackKind::FalseFiles),
            requests: 12,
            chaos: Some(2000),
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        unseen.retain(|event| !report.counts.contains_key(event));
    }
    assert_eq!(unseen, Vec::<&str>::new());
}

#[test]
fn a_correct_primary_leaves_no_restart_point_due() {
    let faults = Faults::parse("idle-points,loss,kill").unwrap();
    for seed in 0..12 {
        let options = Options {
            allowed: faults,
            forced: faults,
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        assert!(!report.counts.contains_key("point left due"), "seed {seed}");
    }
}

#[test]
fn replicas_prune_transfer_state_and_void_calls() {
    let mut seen = BTreeSet::new();
    for seed in 0..12 {
        let options = Options {
            forced: Faults::parse("context,snapshots,absence,voids").unwrap(),
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        seen.extend(report.counts.into_keys());
    }
    for event in ["pruned", "snapshot fetched", "call voided"] {
        assert!(seen.contains(event), "no run had: {event}");
    }
}

#[test]
fn replicas_prune_entries_and_adopt_anchors() {
    let mut unseen = vec!["entries pruned", "anchor adopted", "late commits in a wait"];
    // The last of these occurs in one run of ten.
    for seed in 0..100 {
        let options = Options {
            forced: Faults::parse("context,snapshots").unwrap(),
            bounded: true,
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        unseen.retain(|event| !report.counts.contains_key(event));
        if unseen.is_empty() {
            return;
        }
    }
    panic!("no run had: {unseen:?}");
}

#[test]
fn each_due_tick_runs_once_under_attack() {
    let mut unseen = AROUND_TICKS.to_vec();
    for seed in 0..30 {
        let options = Options {
            attack: AttackKind::parse("false-ticks"),
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        unseen.retain(|event| !report.counts.contains_key(event));
        if unseen.is_empty() {
            return;
        }
    }
    panic!("no run had: {unseen:?}");
}

#[test]
fn no_outcall_is_sent_twice_whatever_becomes_of_it() {
    let mut unseen = AROUND_OUTCALLS.to_vec();
    for seed in 0..200 {
        let options = Options {
            attack: (seed % 2 == 0).then_some(AttackKind::FalseRecords),
            outcalls: true,
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        unseen.retain(|event| !report.counts.contains_key(event));
        if unseen.is_empty() {
            return;
        }
    }
    panic!("no run had: {unseen:?}");
}

/// Adoption: late copies come before and after it.
#[test]
fn a_late_copy_of_a_write_that_ran_gets_a_408_only_before_version_4() {
    let mut unseen = AROUND_EXPIRY.to_vec();
    for seed in 0..100 {
        let options = Options {
            attack: Some(AttackKind::LateCopies),
            behavior: 3,
            adopts: true,
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        unseen.retain(|event| !report.counts.contains_key(event));
        if unseen.is_empty() {
            return;
        }
    }
    panic!("no run had: {unseen:?}");
}

#[test]
fn a_replica_recovers_from_a_corrupt_snapshot() {
    let faults = Faults::parse("context,snapshots,corrupt-snapshot").unwrap();
    let strikes = |seed: &u64| {
        let options = Options {
            allowed: faults,
            forced: faults,
            ..current(*seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        report.counts.contains_key("corrupt-snapshot")
    };
    assert!((0..8).filter(strikes).count() > 0);
}

#[test]
fn pages_that_differ_cost_only_their_own_requests() {
    let mut unseen = vec![
        OPPOSED,
        TURN,
        MUTED,
        UNMUTED,
        CERTIFIED_FILES,
        VOUCHED_FILES,
    ];
    for seed in 0..400 {
        let options = Options {
            pages: Some(if seed % 4 == 0 {
                State::Memory
            } else {
                State::Directory
            }),
            ..current(seed, 4)
        };
        let report = run(&options, false);
        assert_eq!(report.violation, None, "{}", options.arguments());
        unseen.retain(|event| !report.counts.contains_key(event));
        if unseen.is_empty() {
            return;
        }
    }
    panic!("no run had: {unseen:?}");
}

/// Adoption: what a service risks until then.
#[test]
fn a_liar_gets_two_stored_values_certified_only_before_version_8() {
    let loses_with_behavior = |seed, behavior| {
        let options = Options {
            allowed: Faults::parse("context,liar").unwrap(),
            attack: Some(AttackKind::BothSides),
            behavior,
            pages: Some(State::Directory),
            ..current(seed, 4)
        };
        let violation = run(&options, false).violation;
        violation.is_some_and(|it| ["contradiction", "durability"].contains(&it.invariant))
    };
    let seed = (0..100).find(|seed| loses_with_behavior(*seed, 7));
    assert!(!loses_with_behavior(seed.unwrap(), LATEST));
}

/// The run of the swarm, with the bank and in the current behavior version from the start.
fn current(seed: u64, members: usize) -> Options {
    Options {
        behavior: LATEST,
        adopts: false,
        pages: None,
        outcalls: false,
        ..Options::swarm(seed, members)
    }
}
