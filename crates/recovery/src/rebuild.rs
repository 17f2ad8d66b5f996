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

/// An order to restore the newest snapshot that has a call, and that the app loads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Restore {
    /// The call.
    pub ordinal: u64,
    /// Present if the app gets no call until a snapshot loads. Meanwhile the peers are asked for
    /// one from this sequence on.
    pub required: Option<Sequence>,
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

    /// The next restore; ask again after it. `None` once the app holds a state of the service, and
    /// the calls that it lacks can be replayed.
    pub fn step(&mut self, app: &Progress) -> Option<Restore> {
        let may_skip_ahead = !std::mem::replace(&mut self.has_chosen, true) && !self.prefers_replay;
        let next = app.applied.saturating_add(1);
        let (ordinal, required) = if let Some(floor) = app.unmet_floor {
            (floor.ordinal, Some(floor.sequence))
        } else if may_skip_ahead {
            (next, None)
        } else if app.is_restoring {
            // What the app reports does not count, so an older snapshot will do.
            (0, Some(Sequence(0)))
        } else {
            (next, Some(app.pruned?))
        };
        Some(Restore { ordinal, required })
    }
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Digest;

    use super::*;

    fn tried(ordinal: u64) -> Restore {
        let required = None;
        Restore { ordinal, required }
    }

    fn required(sequence: u64, ordinal: u64) -> Restore {
        let required = Some(Sequence(sequence));
        Restore { ordinal, required }
    }

    fn at(applied: u64) -> Progress {
        Progress {
            applied,
            ..Progress::default()
        }
    }

    #[test]
    fn each_instance_tries_a_snapshot_once() {
        let mut rebuild = Rebuild::default();
        assert_eq!(
            [(); 2].map(|()| rebuild.step(&at(4))),
            [Some(tried(5)), None]
        );
        rebuild.begin();
        assert_eq!(rebuild.step(&at(0)), Some(tried(1)));
    }

    #[test]
    fn a_diverged_app_replays_until_a_rebuild_has_finished_unless_bodies_are_pruned() {
        let (mut rebuild, mut pruned) = (Rebuild::default(), at(0));
        pruned.pruned = Some(Sequence(8));
        rebuild.diverged();
        for _ in 0..2 {
            rebuild.begin();
            assert_eq!(rebuild.step(&at(0)), None);
        }
        assert_eq!(rebuild.step(&pruned), Some(required(8, 1)));
        rebuild.finish();
        rebuild.begin();
        assert_eq!(rebuild.step(&at(0)), Some(tried(1)));
    }

    #[test]
    fn nothing_is_replayed_below_the_floor_or_onto_part_of_a_snapshot() {
        let (mut rebuild, mut app) = (Rebuild::default(), at(90));
        app.is_restoring = true;
        app.unmet_floor = Some(Floor::new(Sequence(70), 95, Digest::of(b"floor")));
        rebuild.diverged();
        assert_eq!(rebuild.step(&app), Some(required(70, 95)));
        app.unmet_floor = None;
        assert_eq!(rebuild.step(&app), Some(required(0, 0)));
    }
}
