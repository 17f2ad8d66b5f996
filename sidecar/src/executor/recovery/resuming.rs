//! Continuing with the `Memory` app that an earlier sidecar process left idle.

use std::io;

use super::{MAX_AHEAD, Recovery};
use crate::config::StateKind;
use crate::executor::app_state::AppState;
use crate::executor::caller::Caller;
use crate::executor::instance::Instance;

impl Recovery {
    /// The executor is about to wait. Records the app's state if it is known and complete.
    pub(in crate::executor) fn begin_idle(&mut self, app: &Caller) -> io::Result<()> {
        match &self.state {
            AppState::Current { instance, applied }
                if app.kind() == StateKind::Memory
                    && *applied >= self.due
                    && !app.has_late_call() =>
            {
                self.idle.set(instance, *applied)
            }
            _ => self.idle.clear(),
        }
    }

    /// The app's state is about to change.
    pub(in crate::executor) fn end_idle(&mut self) -> io::Result<()> {
        self.idle.clear()
    }

    /// Takes over an instance whose state is recorded, and returns whether it did. An app that is
    /// far ahead of the ledger, or not past the first snapshot of its version, is rebuilt.
    pub(super) fn resume(&mut self, instance: &Instance) -> bool {
        let floor = self.snapshots.floor().map(|it| it.ordinal);
        let fits =
            |applied: &u64| Some(*applied) > floor && applied.saturating_sub(self.due) <= MAX_AHEAD;
        let applied = self.idle.applied(instance).filter(fits);
        let (Some(applied), false) = (applied, self.distrusts_instance) else {
            return false;
        };
        if self.idle.clear().is_err() {
            return false;
        }
        tracing::info!(applied, "continuing with the running app instance");
        self.state.set_applied(instance.clone(), applied);
        true
    }
}
