//! What a seed decides. It does not decide the timing.

use std::fmt;

use clap::ValueEnum as _;

use crate::faults::{Fault, KINDS, Kind, Needs};
use crate::setup::{Feature, Setup, State};

pub(crate) const REPLICAS: [u8; 4] = [0, 1, 2, 3];

/// For `--without`: the feature that release f637b30f does not have.
pub(crate) const IDLE_POINTS: &str = "idle-points";

pub(crate) struct Schedule {
    pub(crate) seed: u64,
    pub(crate) setup: Setup,
    /// One after the other; the service must recover from each before the next.
    pub(crate) faults: Vec<Fault>,
    /// The replica that is rebuilt from its keys at the end.
    pub(crate) rebuilt: u8,
}

impl Schedule {
    pub(crate) fn of(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let states = State::value_variants();
        let state = states[usize::from(seed.to_le_bytes()[0]) % states.len()];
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
            rebuilt: REPLICAS[random.usize(..REPLICAS.len())],
        }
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

impl fmt::Display for Schedule {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "seed {}: {}", self.seed, self.setup)?;
        for fault in &self.faults {
            write!(out, "; {fault}")?;
        }
        write!(out, "; restart; rebuild {}", self.rebuilt)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_decides_the_schedule() {
        let text = |seed| Schedule::of(seed).to_string();
        assert_eq!(text(7), text(7));
        assert_ne!(text(7).replace("seed 7", "seed 11"), text(11));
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
