//! What a seed decides. It does not decide the timing.
//!
//! With `--lifecycle`, a seed has another schedule, and fails unless it sees each of these steps:
//!
//! 1. The secret is rotated, a `Directory` app passes an idle restart point, and the horizon
//!    advances on all replicas.
//! 2. One replica is backed up amid requests, and the backup verifies.
//! 3. Two replicas are destroyed amid requests (`lost-quorum`), or the whole data directory after a
//!    last backup (`restore`). `byz recover` must lose no acknowledged write.
//! 4. One fault follows that the service must survive. It is never `hang`, `fatal-read`,
//!    `full-disk` or `forged-state`.
//! 5. Everything is restarted, and the replica that is rebuilt begins at an anchor.

use std::fmt;

use clap::ValueEnum as _;

use crate::exercised::Event;
use crate::faults::{
    BESIDE_SILENT, EDIT_PROJECT, EQUAL_REPLAY, FAILED_POINT, Fault, IMPOLITE_KINDS,
    IMPOLITE_OPERATION_KINDS, KINDS, Kind, Needs, OPERATION_KINDS, READER_KINDS, REFUSED_SWITCH,
};
use crate::habits;
use crate::pages::DIFFERING_PAGES;
use crate::setup::{Feature, Setup, State};

pub(crate) const REPLICAS: [u8; 4] = [0, 1, 2, 3];

/// For `--without`: the feature that release f637b30f does not have.
pub(crate) const IDLE_POINTS: &str = "idle-points";

/// What `--lifecycle` turns on, as far as the state type allows it.
const LIFECYCLE: &[Feature] = &[
    Feature::Aged,
    Feature::Bounded,
    Feature::Snapshots,
    Feature::IdlePoints,
    Feature::Rotated,
];

const RECOVERIES: [&str; 2] = ["lost-quorum", "restore"];

/// One seed in so many is impolite without `--impolite`: a quarter of those with `Directory`.
const IMPOLITE_EVERY: u64 = 16;
const FIRST_IMPOLITE: u64 = 10;

pub(crate) struct Schedule {
    pub(crate) seed: u64,
    pub(crate) setup: Setup,
    /// One after the other; the service must recover from each before the next.
    pub(crate) faults: Vec<Fault>,
    /// The replica that is rebuilt from its keys at the end.
    pub(crate) rebuilt: Option<u8>,
    is_lifecycle: bool,
}

impl Schedule {
    pub(crate) fn of(seed: u64) -> Self {
        if seed % IMPOLITE_EVERY == FIRST_IMPOLITE {
            return Self::of_impolite(seed);
        }
        let mut random = fastrand::Rng::with_seed(seed);
        let state = state_of(seed);
        let kinds = KINDS.iter().filter(|kind| kind.states.contains(&state));
        let mut kinds: Vec<&Kind> = kinds.flat_map(|it| vec![it; it.weight]).collect();
        random.shuffle(&mut kinds);
        let mut names = std::collections::BTreeSet::new();
        kinds.retain(|kind| names.insert(kind.name));
        kinds.truncate(random.usize(2..=3));
        let needed: Vec<_> = kinds.iter().flat_map(|it| it.features).copied().collect();
        let setup = Setup::draw(state, &needed, &mut random);
        let faults = kinds.into_iter().map(|it| Fault::draw(it, &mut random));
        let mut faults: Vec<_> = faults.collect();
        // Whatever follows a fault that may stop the service is excused from recovering too.
        faults.sort_by_key(|fault| !fault.is_survivable(&setup));
        Self {
            seed,
            setup,
            faults,
            rebuilt: Some(REPLICAS[random.usize(..REPLICAS.len())]),
            is_lifecycle: false,
        }
    }

    /// A `Directory` app with habits, and one or two events that it would survive alone.
    pub(crate) fn of_impolite(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let kinds = IMPOLITE_KINDS.iter().flat_map(|it| vec![it; it.weight]);
        let mut kinds: Vec<&Kind> = kinds.collect();
        random.shuffle(&mut kinds);
        kinds.truncate(random.usize(1..=2));
        // A switch needs replicas that are ready, and a silence lasts until the last restart.
        kinds.sort_by_key(|it| (it.name != REFUSED_SWITCH, it.name == BESIDE_SILENT));
        // After a refusal, a start would take an edit for the next attempt.
        kinds.dedup_by(|later, first| match first.name {
            REFUSED_SWITCH => [REFUSED_SWITCH, EDIT_PROJECT].contains(&later.name),
            name => name == BESIDE_SILENT,
        });
        let has = |name| kinds.iter().any(|it| it.name == name);
        let mut setup = Setup::draw_impolite(has(FAILED_POINT), has(EQUAL_REPLAY), &mut random);
        setup.has_project = has(EDIT_PROJECT);
        let faults = kinds.into_iter().map(|it| Fault::draw(it, &mut random));
        Self {
            seed,
            setup,
            faults: faults.collect(),
            // In a quarter of the seeds, since it takes many requests.
            rebuilt: REPLICAS.get(random.usize(..4 * REPLICAS.len())).copied(),
            is_lifecycle: false,
        }
    }

    /// A service that ages, is backed up and is recovered, and then has one fault that it must
    /// survive. Damage before the recovery could leave too few intact survivors.
    pub(crate) fn of_lifecycle(seed: u64) -> Self {
        let (mut random, state) = (fastrand::Rng::with_seed(seed), state_of(seed));
        let fits = |kind: &&Kind| is_simple(kind, state) && !RECOVERIES.contains(&kind.name);
        let kinds: Vec<&Kind> = KINDS.iter().filter(fits).collect();
        let (setup, fault) = loop {
            let kind = kinds[random.usize(..kinds.len())];
            let setup = Setup::draw(state, &[kind.features, LIFECYCLE].concat(), &mut random);
            let fault = Fault::draw(kind, &mut random);
            // Unequal snapshots rule out a rotation.
            if setup.has(Feature::Rotated) && fault.is_survivable(&setup) {
                break (setup, fault);
            }
        };
        let names = ["backup", RECOVERIES[random.usize(..RECOVERIES.len())]];
        let [backup, recovery] = names.map(|it| Fault::draw(Kind::named(it), &mut random));
        Self {
            seed,
            setup,
            faults: vec![backup, recovery, fault],
            rebuilt: Some(REPLICAS[random.usize(..REPLICAS.len())]),
            is_lifecycle: true,
        }
    }

    /// A `Directory` app with readers, two or three of their faults, and one other that it must
    /// survive.
    pub(crate) fn of_readers(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        // An app that saves at exit cannot have readers.
        let fits = |kind: &&Kind| {
            is_simple(kind, State::Directory) && !kind.features.contains(&Feature::SavesAtExit)
        };
        let setup = Setup::draw_with_readers(&mut random);
        let others: Vec<&Kind> = KINDS.iter().filter(fits).collect();
        let other = loop {
            // Half of them are kills of sidecars and main processes.
            let kind = [Kind::named("kill"), others[random.usize(..others.len())]];
            let fault = Fault::draw(kind[random.usize(..kind.len())], &mut random);
            if fault.is_survivable(&setup) {
                break fault;
            }
        };
        let kinds = READER_KINDS.iter().flat_map(|it| vec![it; it.weight]);
        let mut kinds: Vec<&Kind> = kinds.collect();
        random.shuffle(&mut kinds);
        kinds.truncate(random.usize(2..=3));
        let faults = kinds.into_iter().map(|it| Fault::draw(it, &mut random));
        let mut faults: Vec<_> = faults.collect();
        faults.insert(random.usize(..=faults.len()), other);
        Self {
            seed,
            setup,
            faults,
            rebuilt: Some(REPLICAS[random.usize(..REPLICAS.len())]),
            is_lifecycle: false,
        }
    }

    /// A `Directory` app with a command, a purge and one fault that it must survive, in any order.
    pub(crate) fn of_operations(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let (setup, other) = loop {
            let kind = &KINDS[random.usize(..KINDS.len())];
            let setup = Setup::draw_operated(kind.features, &mut random);
            let fault = Fault::draw(kind, &mut random);
            if is_simple(kind, State::Directory) && fault.is_survivable(&setup) {
                break (setup, fault);
            }
        };
        let faults = (OPERATION_KINDS.iter()).map(|it| Fault::draw(it, &mut random));
        let mut faults: Vec<_> = faults.chain([other]).collect();
        random.shuffle(&mut faults);
        Self {
            seed,
            setup,
            faults,
            rebuilt: Some(REPLICAS[random.usize(..REPLICAS.len())]),
            is_lifecycle: false,
        }
    }

    /// An impolite app with a command, a purge, a changed variable and a restore, in any order.
    pub(crate) fn of_impolite_operations(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let setup = Setup::draw_impolite_operated(&mut random);
        let kinds = OPERATION_KINDS.iter().chain(IMPOLITE_OPERATION_KINDS);
        let mut faults: Vec<_> = kinds.map(|it| Fault::draw(it, &mut random)).collect();
        random.shuffle(&mut faults);
        Self {
            seed,
            setup,
            faults,
            rebuilt: None,
            is_lifecycle: false,
        }
    }

    /// What a run must see in order to pass. A backup or a recovery fails by itself.
    pub(crate) fn required(&self) -> Vec<Event> {
        let events = [
            (Event::HorizonMove, self.setup.prunes_entries()),
            (Event::Anchor, self.setup.prunes_entries()),
            (Event::IdlePoint, self.setup.has(Feature::IdlePoints)),
            (Event::Rotation, self.setup.has(Feature::Rotated)),
        ];
        let required = events.into_iter().filter(|it| it.1 && self.is_lifecycle);
        required.map(|(event, _)| event).collect()
    }

    /// Everything else stays as it is, which helps to narrow a failure down.
    pub(crate) fn without(mut self, names: &[String]) -> Self {
        let is_named = |fault: &Fault| names.iter().any(|name| name == fault.kind.name);
        self.faults.retain(|fault| !is_named(fault));
        if names.iter().any(|name| name == IDLE_POINTS) {
            self.setup.remove(Feature::IdlePoints);
            // That release cannot rotate its secret either.
            self.setup.remove(Feature::Rotated);
        }
        if names.iter().any(|name| name == DIFFERING_PAGES) {
            let kept = &mut self.setup.habits;
            kept.retain(|it| !habits::DIFFERING.contains(it));
        }
        self
    }

    pub(crate) fn needs_volumes(&self) -> bool {
        self.needs(Needs::Volumes)
    }

    pub(crate) fn loses_power(&self) -> bool {
        self.needs(Needs::UndoLog)
    }

    /// A hung app is restarted after a multiple of it. Otherwise it must not expire under load.
    pub(crate) fn app_timeout(&self) -> &'static str {
        if self.needs(Needs::ShortTimeout) {
            "1s"
        } else {
            "10s"
        }
    }

    fn needs(&self, needs: Needs) -> bool {
        self.faults.iter().any(|fault| fault.kind.needs == needs)
    }
}

/// Whether any run with this state type can afford the fault. A hung app takes minutes, and small
/// volumes need a privilege.
fn is_simple(kind: &Kind, state: State) -> bool {
    matches!(kind.needs, Needs::Nothing | Needs::UndoLog) && kind.states.contains(&state)
}

fn state_of(seed: u64) -> State {
    let states = State::value_variants();
    states[usize::from(seed.to_le_bytes()[0]) % states.len()]
}

impl fmt::Display for Schedule {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "seed {}: {}", self.seed, self.setup)?;
        for fault in &self.faults {
            write!(out, "; {fault}")?;
        }
        write!(out, "; restart")?;
        self.rebuilt
            .map_or(Ok(()), |it| write!(out, "; rebuild {it}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::habits::Habit;

    #[test]
    fn a_seed_decides_the_schedule() {
        let text = |seed| Schedule::of(seed).to_string();
        assert_eq!(text(7), text(7));
        assert_ne!(text(7).replace("seed 7", "seed 11"), text(11));
    }

    /// CI chooses its seeds for what they cover.
    #[test]
    fn the_seeds_of_ci_keep_their_schedules() {
        for (seed, expected) in [
            (
                9,
                "Memory {Bounded, Snapshots, Digests, Rotated}; lost-quorum on [0, 1]; \
                 clock ahead on [0, 1, 2, 3]; differ-once on [0, 1, 2, 3]; restart; rebuild 2",
            ),
            (
                54,
                "Directory {SavesAtExit, IdlePoints}; kill sidecar on [0, 1, 2, 3]; \
                 clock behind on [1, 2]; restart; rebuild 1",
            ),
        ] {
            let expected = format!("seed {seed}: {expected}");
            assert_eq!(Schedule::of(seed).to_string(), expected);
        }
    }

    #[test]
    fn every_lifecycle_has_all_of_its_parts() {
        let mut recoveries = std::collections::BTreeSet::new();
        for schedule in (0..100).map(Schedule::of_lifecycle) {
            let (setup, faults) = (&schedule.setup, &schedule.faults);
            let parts = 3 + usize::from(setup.state == State::Directory);
            assert_eq!(schedule.required().len(), parts, "{schedule}");
            assert_eq!(faults[0].kind.name, "backup");
            assert!(faults.iter().all(|it| it.is_survivable(setup)));
            recoveries.insert((faults[1].kind.name, format!("{:?}", setup.state)));
        }
        let states = State::value_variants().len();
        assert_eq!(recoveries.len(), RECOVERIES.len() * states);
    }

    #[test]
    fn a_hundred_impolite_seeds_have_every_habit_and_fault_with_and_without_crash_safety() {
        let schedules: Vec<_> = (0..100).map(Schedule::of_impolite).collect();
        for is_crash_safe in [false, true] {
            let all = schedules.iter();
            let these = all.filter(|it| it.setup.is_crash_safe == is_crash_safe);
            for habit in Habit::value_variants() {
                let has_it = |it: &Schedule| it.setup.habits.contains(habit);
                assert!(these.clone().any(has_it), "{habit:?}");
            }
            for kind in IMPOLITE_KINDS {
                let mut faults = these.clone().flat_map(|it| &it.faults);
                let is_possible = is_crash_safe || kind.name != EQUAL_REPLAY;
                let has_it = faults.any(|it| it.kind.name == kind.name);
                assert_eq!(has_it, is_possible, "{}", kind.name);
            }
        }
    }

    #[test]
    fn an_impolite_app_is_declared_truthfully_and_is_never_excused() {
        for schedule in (0..1000).map(Schedule::of_impolite) {
            let setup = &schedule.setup;
            assert!(setup.is_impolite());
            assert!(!(setup.is_crash_safe && setup.has(Feature::SavesAtExit)));
            assert!(schedule.faults.iter().all(|it| it.is_survivable(setup)));
            if let [first, last] = &schedule.faults[..] {
                assert!(first.kind.name != BESIDE_SILENT && last.kind.name != REFUSED_SWITCH);
            }
        }
    }

    #[test]
    fn sixty_seeds_with_readers_have_all_their_faults_and_are_never_excused() {
        let schedules: Vec<_> = (0..60).map(Schedule::of_readers).collect();
        let text: String = schedules.iter().map(Schedule::to_string).collect();
        for part in [
            "readers: 0",
            "readers: 3 and an exclusion",
            "UnorderedReads",
            "Switched",
            "kill sidecar",
            "kill app",
            "kill-readers all on [0, 1, 2, 3]",
            "bad-read crash-before on [0, 1, 2, 3]",
            "bad-read write on [0, 1, 2, 3]",
            "stale-cache on [0, 1, 2, 3]",
            "change-readers off-and-on",
            "change-readers paths",
        ] {
            assert!(text.contains(part), "{part}");
        }
        for Schedule { setup, faults, .. } in schedules {
            assert!(setup.is_crash_safe && !setup.has(Feature::SavesAtExit));
            assert!(faults.iter().all(|it| it.is_survivable(&setup)));
        }
    }

    #[test]
    fn sixty_seeds_with_operations_kill_everything_at_each_stage_and_are_never_excused() {
        let schedules: Vec<_> = (0..60).map(Schedule::of_operations).collect();
        let text: String = schedules.iter().map(Schedule::to_string).collect();
        for stage in [
            "exec Preparing",
            "exec Testing",
            "exec Pausing",
            "exec Loading",
            "exec Switched",
            "purge Pausing",
            "purge Loading",
            "purge Switched",
        ] {
            assert!(
                text.contains(&format!("{stage} on {REPLICAS:?}")),
                "{stage}"
            );
        }
        for Schedule { setup, faults, .. } in schedules {
            assert!(faults.iter().all(|it| it.is_survivable(&setup)));
        }
    }

    #[test]
    fn ordinary_runs_have_impolite_seeds_but_not_those_of_ci() {
        let is_impolite = |seed: &u64| Schedule::of(*seed).setup.is_impolite();
        assert_eq!((0..64).filter(is_impolite).count(), 4);
        assert!(![12, 9, 54, 31].iter().any(is_impolite));
    }

    #[test]
    fn any_four_consecutive_seeds_cover_all_state_types() {
        for first in [0, 254, 1_000_001] {
            let states: Vec<_> = (first..first + 4)
                .map(|it| Schedule::of(it).setup.state)
                .collect();
            assert!(State::value_variants().iter().all(|it| states.contains(it)));
        }
    }

    #[test]
    fn two_hundred_seeds_have_every_fault_and_feature() {
        let schedules: Vec<_> = (0..200).map(Schedule::of).collect();
        for kind in KINDS {
            let mut faults = schedules.iter().flat_map(|it| &it.faults);
            assert!(faults.any(|it| it.kind.name == kind.name), "{}", kind.name);
        }
        for feature in Feature::value_variants() {
            assert!(
                schedules.iter().any(|it| it.setup.has(*feature)),
                "{feature:?}"
            );
        }
    }
}
