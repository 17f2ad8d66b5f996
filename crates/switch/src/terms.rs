//! How a new version gets its state, and how long that may take.

use std::time::Duration;

use byzantine_config::Operation;
use byzantine_proof::{Change, Configuration, Handover, Switch};
use byzantine_resource::{Determinism, OutboundReplays, Rollout, Spec, State, StateType};

use crate::attempt::Hold;
use crate::settings::Settings;

/// The terms of a switch, which the text of its pause states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    handover: Handover,
    may_replay: bool,
    /// Whether a `Directory` app hands over its files.
    pub(crate) has_files: bool,
    pub(crate) max_pause: Duration,
    /// Why no consent makes this switch possible.
    obstacle: Option<Hold>,
    pub(crate) is_dry_run: bool,
}

impl Terms {
    /// Rule 43: the terms for a switch between versions that keep their state in these ways.
    pub fn new(old: &State, new: &State, rollout: &Rollout) -> Self {
        let handover = match new.kind {
            StateType::None => Handover::Nothing,
            _ if old.kind != new.kind => Handover::Replay,
            StateType::Directory => Handover::Snapshot,
            _ if old.snapshot_path.is_some() && new.snapshot_path.is_some() => Handover::Snapshot,
            _ => Handover::Replay,
        };
        Self {
            handover,
            may_replay: rollout.replay,
            has_files: new.kind == StateType::Directory && handover == Handover::Snapshot,
            max_pause: rollout.max_pause.duration().unwrap_or_default(),
            obstacle: None,
            is_dry_run: false,
        }
    }

    /// Rules 69 and 75: the same for versions whose settings may differ, in a service with this spec.
    pub fn between(old: &Settings, new: &Settings, spec: &Spec) -> Self {
        use StateType::{Directory, Memory};
        let mut terms = Self::new(&old.state, &new.state, &spec.rollout);
        terms.obstacle = match (old.state.kind, new.state.kind) {
            _ if new.rotates(old) && spec.http.public_ledger => Some(Hold::PublicSecret),
            _ if new.rotates(old) && terms.handover == Handover::Replay => {
                Some(Hold::RotationByReplay)
            }
            (Memory, Directory) if new.reader_paths.is_some() => Some(Hold::ReadersByReplay),
            (Memory, Directory) if spec.rollout.compare_paths.is_empty() => {
                Some(Hold::NoComparePaths)
            }
            (Memory, Directory) | (Directory, Memory) => None,
            (before, after) => (before != after).then_some(Hold::StateType),
        };
        terms
    }

    /// Adds whether the old version allowed direct calls, before one with this spec.
    #[must_use]
    pub fn after_direct(mut self, was_allowed: bool, spec: &Spec) -> Self {
        let (outbound, is_provided) = (
            &spec.outbound,
            spec.app.determinism() == Determinism::Provided,
        );
        let connects = outbound.allows_direct() && outbound.replays == OutboundReplays::Allow;
        if is_provided && connects && !was_allowed && self.handover == Handover::Replay {
            self.obstacle.get_or_insert(Hold::RefusedCallsByReplay);
        }
        self
    }

    /// Adds consent to a replay that does not come from `rollout.replay`.
    #[must_use]
    pub const fn allowing_replay(mut self) -> Self {
        self.may_replay = true;
        self
    }

    /// Rules 94 and 95: adds what an operation needs of a service with this spec.
    #[must_use]
    pub fn for_operation(mut self, operation: Operation, spec: &Spec) -> Self {
        let is_directory =
            spec.app.state.kind == StateType::Directory && self.handover == Handover::Snapshot;
        let obstacle = match operation {
            _ if !is_directory => Some(Hold::NotDirectory),
            Operation::Purge => spec.http.public_ledger.then_some(Hold::PublicLedger),
            Operation::Exec => {
                (spec.app.determinism() == Determinism::Own).then_some(Hold::OwnDeterminism)
            }
        };
        self.obstacle = obstacle.or(self.obstacle);
        self
    }

    /// With `true`, the attempt ends after its trial.
    #[must_use]
    pub const fn dry_run(mut self, is_dry_run: bool) -> Self {
        self.is_dry_run = is_dry_run;
        self
    }

    /// Replaces the limit of `rollout.maxPause`.
    #[must_use]
    pub const fn lasting(mut self, max_pause: Duration) -> Self {
        self.max_pause = max_pause;
        self
    }

    /// Rule 44: how the new version gets its state.
    ///
    /// # Errors
    /// [`Hold::Replay`] if that is by a replay, and there is no consent to one. Another hold if the
    /// new settings cannot follow the old ones.
    pub const fn handover(&self) -> Result<Handover, Hold> {
        match (self.obstacle, self.handover, self.may_replay) {
            (Some(hold), ..) => Err(hold),
            (None, Handover::Replay, false) => Err(Hold::Replay),
            (None, handover, _) => Ok(handover),
        }
    }

    /// The successor of `current` that pauses the service for the version with this label.
    ///
    /// # Errors
    /// Why there is none, for people.
    pub fn pause(&self, current: &Configuration, version: &str) -> Result<Configuration, String> {
        let switch = Switch {
            version: version.to_owned(),
            handover: self.handover().map_err(|hold| hold.to_string())?,
            max_pause_ms: u64::try_from(self.max_pause.as_millis()).unwrap_or(u64::MAX),
        };
        let paused = current.successor(Change::Pause(switch));
        paused.map_err(|error| format!("cannot reconfigure: {error}"))
    }
}
