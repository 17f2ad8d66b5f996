//! The phases of the app's life, and the only function that changes them.
//!
//! ```text
//! Directory:  any ─▶ Stopped ─▶ Keeping ─▶ Restoring ─▶ Starting ─▶ Running ◀─▶ Replaying
//!                       └────── at a restart point ────────▲
//! others:     Unknown, Doubtful or Halted ─▶ Running ◀─▶ Replaying
//! ```
//!
//! A failure leads from any phase to `Unknown`, `Doubtful` or `Halted`.

use byzantine_base::config::StateKind;

use crate::app::instance::Instance;

/// Where the app is in its life.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Phase {
    /// Its state must be determined before the next call.
    Unknown,
    /// No process of a `Directory` app is alive.
    Stopped,
    /// The files of the stopped app are being copied, unless no copy is needed.
    Keeping,
    /// Its files are being replaced.
    Restoring,
    /// A process was started on them, and has had no call.
    Starting,
    /// This instance is getting earlier calls, and has executed those up to `applied`.
    Replaying { instance: Instance, applied: u64 },
    /// This instance has executed the calls up to `applied`.
    Running { instance: Instance, applied: u64 },
    /// This instance may or may not have executed a call. If it has exited, the next one is fresh.
    Doubtful { instance: Instance },
    /// The state of this instance is wrong or cannot be known, so it gets no calls.
    Halted { instance: Instance },
}

/// The current phase of one app.
pub(super) struct Phases {
    current: Phase,
    kind: StateKind,
}

impl Phases {
    pub(super) const fn new(kind: StateKind) -> Self {
        Self {
            current: Phase::Unknown,
            kind,
        }
    }

    pub(super) const fn get(&self) -> &Phase {
        &self.current
    }

    /// The last call that the app is known to have executed.
    pub(super) const fn applied(&self) -> Option<u64> {
        match self.current {
            Phase::Running { applied, .. } | Phase::Replaying { applied, .. } => Some(applied),
            _ => None,
        }
    }

    /// Panics unless `next` may follow the current phase. The sidecar then ends and recovers as after a
    /// crash, which is better than a vote on a wrong state or the loss of the app's files.
    pub(super) fn enter(&mut self, next: Phase) {
        let (current, kind) = (&self.current, self.kind);
        assert!(
            self.allows(&next),
            "a {kind:?} app cannot go from {current:?} to {next:?}"
        );
        self.current = next;
    }

    fn allows(&self, next: &Phase) -> bool {
        use Phase::{
            Doubtful, Halted, Keeping, Replaying, Restoring, Running, Starting, Stopped, Unknown,
        };
        let is_directory = self.kind == StateKind::Directory;
        match (&self.current, next) {
            (_, Unknown | Doubtful { .. } | Halted { .. })
            // A restore that has failed begins again.
            | (Stopped | Restoring, Keeping | Starting)
            | (Keeping, Restoring)
            | (Unknown | Starting, Running { .. }) => true,
            (_, Stopped) => is_directory,
            // A replay goes to one instance, and never back.
            (Running { instance, applied } | Replaying { instance, applied }, Replaying { instance: same, applied: later })
            | (Replaying { instance, applied }, Running { instance: same, applied: later }) => instance == same && applied <= later,
            // Only its start makes another instance of a `Directory` app current.
            (Running { instance, .. }, Running { instance: next, .. }) => instance == next || !is_directory,
            // Only an app that reports its own state, or has none, continues in a process that was given up.
            (Doubtful { instance } | Halted { instance }, Running { instance: next, .. }) => {
                !is_directory && (instance != next || !self.kind.is_replayed())
            }
            _ => false,
        }
    }

    /// Records that `instance` has executed the calls up to `applied`.
    pub(super) fn run(&mut self, instance: Instance, applied: u64) {
        self.enter(Phase::Running { instance, applied });
    }

    /// The same during a replay.
    pub(super) fn replay(&mut self, instance: Instance, applied: u64) {
        self.enter(Phase::Replaying { instance, applied });
    }

    /// Counts the next call as executed although it is not sent.
    pub(super) fn skip(&mut self, ordinal: u64) {
        if let Phase::Running { instance, applied } = &self.current
            && applied + 1 == ordinal
        {
            self.run(instance.clone(), ordinal);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn running(instance: u64, applied: u64) -> Phase {
        Phase::Running {
            instance: Instance::Supervised(instance),
            applied,
        }
    }

    fn allows(kind: StateKind, current: Phase, next: &Phase) -> bool {
        Phases { current, kind }.allows(next)
    }

    #[test]
    fn files_are_replaced_only_after_a_stop_and_a_copy() {
        let directory = |current, next| allows(StateKind::Directory, current, &next);
        assert!(directory(Phase::Keeping, Phase::Restoring));
        assert!(!directory(Phase::Stopped, Phase::Restoring));
        assert!(!directory(running(1, 5), Phase::Keeping));
        assert!(!directory(Phase::Keeping, Phase::Starting));
        assert!(!directory(running(1, 5), running(2, 6)));
    }

    #[test]
    fn an_instance_that_was_given_up_returns_only_if_it_reports_its_state() {
        let halted = || Phase::Halted {
            instance: Instance::Supervised(1),
        };
        assert!(!allows(StateKind::Memory, halted(), &running(1, 5)));
        assert!(allows(StateKind::Memory, halted(), &running(2, 0)));
        assert!(allows(StateKind::Durable, halted(), &running(1, 5)));
        assert!(!allows(StateKind::Directory, halted(), &running(2, 0)));
    }

    #[test]
    #[should_panic(expected = "cannot go from")]
    fn a_replay_that_goes_back_panics() {
        let (mut phases, instance) = (Phases::new(StateKind::Memory), Instance::Supervised(1));
        phases.run(instance.clone(), 5);
        phases.enter(Phase::Replaying {
            instance,
            applied: 4,
        });
    }
}
