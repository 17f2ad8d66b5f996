//! The order of steps that bring an app with a `snapshotPath` back to the service's state.

use byzantine_consensus::Sequence;

use crate::Floor;

/// What the *origin* is to an app: its initial state or the floor, with every call since.
///
/// No snapshot holds the random numbers that a runtime has drawn ahead, or the state of a generator
/// that it has seeded. A replay is certain to repeat them only if it starts where the running apps
/// did. One that passes from a later snapshot proves nothing about the next call.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Origin {
    /// Any snapshot is as good, or calls after the origin are pruned.
    #[default]
    Unneeded,
    /// It is tried if a replay from a snapshot differs, for as long as nothing is pruned.
    Fallback,
    /// It is tried if a replay from a snapshot differs, and nothing after it is pruned.
    Kept,
    /// It is kept, and tried first. Apps that all started from a snapshot would continue with other
    /// random numbers, and only that snapshot would reproduce their later responses.
    Preferred,
}

impl Origin {
    /// Whether the calls after it must stay.
    pub const fn is_kept(self) -> bool {
        matches!(self, Self::Kept | Self::Preferred)
    }

    /// How far bodies may be pruned if snapshots allow it up to `covered`. A replica that follows
    /// without bodies passes the pruned ones by up to a `window`, and must not pass the floor.
    pub fn limit(self, covered: Sequence, floor: Option<Floor>, window: u64) -> Option<Sequence> {
        if !self.is_kept() {
            return Some(covered);
        }
        Some(covered.min(Sequence(floor?.sequence.0.checked_sub(window)?)))
    }
}

/// The start whose replay has differed last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Differed {
    #[default]
    Neither,
    Snapshot,
    Origin,
}

/// Decides when a rebuild uses a snapshot, and when it replays. It lasts as long as the process.
#[derive(Debug, Default)]
pub struct Rebuild {
    /// Whether a snapshot was considered for the running instance.
    has_chosen: bool,
    /// After a divergence, a snapshot is used only if bodies are pruned: even a certified one lacks
    /// whatever every replica's app omits from it.
    prefers_replay: bool,
    /// Whether the running instance is rebuilt from the origin, because a snapshot may be inexact.
    is_from_origin: bool,
    /// It outlasts a finished rebuild: the replay of later batches can still differ.
    differed: Differed,
}

/// What is known about the app at one moment of a rebuild.
#[derive(Debug, Clone, Copy, Default)]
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
        self.begin_with(Origin::Unneeded);
    }

    /// Like `begin`, for an app that may need its origin.
    pub const fn begin_with(&mut self, origin: Origin) {
        self.has_chosen = false;
        self.is_from_origin = match (origin, self.differed) {
            (Origin::Unneeded, _) => false,
            (_, Differed::Origin) => {
                self.prefers_replay = false;
                false
            }
            (Origin::Preferred, _) | (_, Differed::Snapshot) => true,
            _ => self.prefers_replay,
        };
    }

    /// Whether a restore takes the floor, if that will do, instead of the newest snapshot.
    pub const fn is_from_origin(&self) -> bool {
        self.is_from_origin
    }

    /// Whether another start is left to try if this instance's replay differs. `has_both` says
    /// that the origin and a later snapshot are at hand. The snapshot comes last, even if it came
    /// first: the call at which its replay stops is the one to report.
    pub fn has_other_start(&self, has_both: bool) -> bool {
        has_both && self.differed != Differed::Origin
    }

    /// This instance's replay has differed. Without another start, the next rebuild begins anew.
    pub fn differed(&mut self, has_both: bool) {
        self.differed = match (self.has_other_start(has_both), self.is_from_origin) {
            (false, _) => Differed::Neither,
            (true, true) => Differed::Origin,
            (true, false) => Differed::Snapshot,
        };
    }

    /// The app's state was outvoted.
    pub const fn diverged(&mut self) {
        self.prefers_replay = true;
        if matches!(self.differed, Differed::Origin) {
            self.differed = Differed::Neither;
        }
    }

    /// The app has all calls again.
    pub const fn finish(&mut self) {
        self.prefers_replay = false;
    }

    /// The next restore; ask again after it. `None` once the app holds a state of the service, and
    /// the calls that it lacks can be replayed.
    pub fn step(&mut self, app: &Progress) -> Option<Restore> {
        let is_first = !std::mem::replace(&mut self.has_chosen, true);
        let may_skip_ahead = is_first && !self.prefers_replay && !self.is_from_origin;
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

    /// Where each rebuild starts while all replays differ, until the replica halts.
    fn starts(rebuild: &mut Rebuild, origin: Origin) -> String {
        let (mut starts, has_both) = (Vec::new(), origin != Origin::Unneeded);
        for _ in 0..10 {
            rebuild.begin_with(origin);
            starts.push(rebuild.step(&at(0)).map_or("origin", |_| "snapshot"));
            // The difference may lie in a batch that arrives later.
            rebuild.finish();
            let goes_on = rebuild.has_other_start(has_both);
            rebuild.differed(has_both);
            if !goes_on {
                break;
            }
        }
        starts.join(" ")
    }

    #[test]
    fn both_starts_are_tried_before_a_replica_halts_and_again_afterwards() {
        for (origin, expected, once_outvoted) in [
            (Origin::Unneeded, "snapshot", "origin"),
            (
                Origin::Fallback,
                "snapshot origin snapshot",
                "origin snapshot",
            ),
            (Origin::Kept, "snapshot origin snapshot", "origin snapshot"),
            (Origin::Preferred, "origin snapshot", "origin snapshot"),
        ] {
            let mut rebuild = Rebuild::default();
            for _ in 0..2 {
                assert_eq!(starts(&mut rebuild, origin), expected, "{origin:?}");
            }
            rebuild.diverged();
            assert_eq!(starts(&mut rebuild, origin), once_outvoted, "{origin:?}");
        }
    }

    #[test]
    fn the_start_that_has_worked_is_used_for_later_instances() {
        for (origin, is_from_origin) in [(Origin::Kept, true), (Origin::Preferred, false)] {
            let mut rebuild = Rebuild::default();
            rebuild.begin_with(origin);
            rebuild.differed(true);
            for _ in 0..2 {
                rebuild.begin_with(origin);
                assert_eq!(rebuild.is_from_origin(), is_from_origin);
                rebuild.finish();
            }
        }
    }

    #[test]
    fn a_kept_origin_allows_pruning_only_a_window_below_the_floor() {
        let limit = |origin: Origin, floor: Option<u64>| {
            let floor = floor.map(|it| Floor::new(Sequence(it), it, Digest::of(b"floor")));
            origin.limit(Sequence(500), floor, 64).map(|it| it.0)
        };
        assert_eq!(limit(Origin::Fallback, None), Some(500));
        assert_eq!(limit(Origin::Unneeded, Some(200)), Some(500));
        for kept in [Origin::Kept, Origin::Preferred] {
            let limits = [None, Some(63), Some(200), Some(900)].map(|it| limit(kept, it));
            assert_eq!(limits, [None, None, Some(136), Some(500)]);
        }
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
