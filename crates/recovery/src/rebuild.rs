//! The order of steps that bring an app with a `snapshotPath` back to the service's state.

use byzantine_consensus::Sequence;

use crate::Floor;

/// Decides when a rebuild uses a snapshot, and when it replays. It lasts as long as the process.
#[derive(Debug, Default)]
pub struct Rebuild {
    /// Whether a snapshot was considered for the running instance.
    has_chosen: bool,
    /// After a divergence, a snapshot is used only if bodies are pruned: even a certified one lacks
    /// whatever every replica's app omits from it.
    prefers_replay: bool,
}

/// What is known about the app at one moment of a rebuild.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct Progress {
    /// The last call that the app reports or has responded to.
    pub applied: u64,
    /// The first snapshot of the app's version, while the app has yet to load it or a later one.
    pub unmet_floor: Option<Floor>,
    /// Whether the app may hold a false snapshot, or part of one.
    pub is_restoring: bool,
    /// The last sequence without bodies, if the app lacks one of its calls or an earlier one.
    pub pruned: Option<Sequence>,
}

/// What to do next. After any step but the last, ask again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RebuildStep {
    /// Restore the newest snapshot that has this call, if the app loads one.
    Try(u64),
    /// Restore a snapshot that has this call. Until one loads, the app gets no call, and the peers
    /// are asked for one from this sequence on.
    Require(Sequence, u64),
    /// The app holds a state of the service: replay the calls that it lacks.
    Replay,
}

impl Rebuild {
    /// Another instance of the app is to be rebuilt.
    pub const fn begin(&mut self) {
        self.has_chosen = false;
    }

    /// The app's state was outvoted.
    pub const fn diverged(&mut self) {
        self.prefers_replay = true;
    }

    /// The app has all calls again.
    pub const fn finish(&mut self) {
        self.prefers_replay = false;
    }

    /// The next step.
    pub fn step(&mut self, app: &Progress) -> RebuildStep {
        let may_skip_ahead = !std::mem::replace(&mut self.has_chosen, true) && !self.prefers_replay;
        let next = app.applied.saturating_add(1);
        if let Some(floor) = app.unmet_floor {
            RebuildStep::Require(floor.sequence, floor.ordinal)
        } else if may_skip_ahead {
            RebuildStep::Try(next)
        } else if app.is_restoring {
            // What the app reports does not count, so an older snapshot will do.
            RebuildStep::Require(Sequence(0), 0)
        } else if let Some(pruned) = app.pruned {
            RebuildStep::Require(pruned, next)
        } else {
            RebuildStep::Replay
        }
    }
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Digest;

    use super::RebuildStep::{Replay, Require, Try};
    use super::*;

    fn at(applied: u64) -> Progress {
        Progress {
            applied,
            ..Progress::default()
        }
    }

    #[test]
    fn each_instance_tries_a_snapshot_once() {
        let mut rebuild = Rebuild::default();
        assert_eq!([(); 2].map(|()| rebuild.step(&at(4))), [Try(5), Replay]);
        rebuild.begin();
        assert_eq!(rebuild.step(&at(0)), Try(1));
    }

    #[test]
    fn a_diverged_app_replays_until_a_rebuild_has_finished_unless_bodies_are_pruned() {
        let (mut rebuild, mut pruned) = (Rebuild::default(), at(0));
        pruned.pruned = Some(Sequence(8));
        rebuild.diverged();
        for _ in 0..2 {
            rebuild.begin();
            assert_eq!(rebuild.step(&at(0)), Replay);
        }
        assert_eq!(rebuild.step(&pruned), Require(Sequence(8), 1));
        rebuild.finish();
        rebuild.begin();
        assert_eq!(rebuild.step(&at(0)), Try(1));
    }

    #[test]
    fn nothing_is_replayed_below_the_floor_or_onto_part_of_a_snapshot() {
        let (mut rebuild, mut app) = (Rebuild::default(), at(90));
        app.is_restoring = true;
        app.unmet_floor = Some(Floor::new(Sequence(70), 95, Digest::of(b"floor")));
        rebuild.diverged();
        assert_eq!(rebuild.step(&app), Require(Sequence(70), 95));
        app.unmet_floor = None;
        assert_eq!(rebuild.step(&app), Require(Sequence(0), 0));
    }
}
