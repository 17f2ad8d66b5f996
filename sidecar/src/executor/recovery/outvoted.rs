//! Rules 89 and 93: records that an app which keeps voting was outvoted, and gives it up in its turn.

use std::path::PathBuf;

use byzantine_recovery::differences::Event;

use super::Recovery;
use super::strategy::Strategy;
use crate::executor::app::app_state::AppState;
use crate::executor::app::caller::Caller;
use crate::storage::conduct::ConductBoard;
use crate::telemetry::unix_milliseconds;

/// What the next process is told about the state of a running app.
pub(in crate::executor) struct OutvotedMark {
    /// A `Directory` app has its record of serving instead.
    file: PathBuf,
    is_set: bool,
}

impl OutvotedMark {
    pub(in crate::executor) fn open(file: PathBuf) -> Self {
        let is_set = file.exists();
        Self { file, is_set }
    }

    fn store(&self) {
        let stored = if self.is_set {
            byzantine_files::write_atomically(&self.file, &[])
        } else {
            byzantine_files::remove_all(&self.file)
        };
        if let Err(error) = stored {
            tracing::warn!(%error, "cannot record whether the app was outvoted; check the disk");
        }
    }
}

impl Recovery {
    pub(in crate::executor) fn conduct(&self) -> &ConductBoard {
        self.tracker.snapshots.conduct()
    }

    /// The ledger ends with this call at startup.
    pub(in crate::executor) fn recall_outvoted(&self, last_call: u64) {
        if self.outvoted.is_set {
            self.conduct().tell(Event::Outvoted(last_call.max(1)));
        }
    }

    /// Acts on how the app's responses have compared, between two batches.
    pub(in crate::executor) async fn review_conduct(&mut self, app: &mut Caller) {
        let (is_outvoted, is_opposed) = {
            let conduct = self.conduct().conduct();
            (conduct.is_outvoted(), conduct.opposed().is_some())
        };
        // The record of files that are being rebuilt is not about the app that was outvoted.
        let is_due = self.strategy.points().is_none()
            || (self.applied().is_some() && app.serving().has_served());
        if !is_due {
            self.outvoted.is_set = false;
        } else if std::mem::replace(&mut self.outvoted.is_set, is_outvoted) != is_outvoted {
            match self.strategy {
                Strategy::Stateless => {}
                Strategy::Directory(_) if is_outvoted => app.serving().note_outvoted(),
                Strategy::Directory(_) => app.serving().note_agreed(),
                Strategy::Memory(_) | Strategy::Durable(_) => self.outvoted.store(),
            }
        }
        if let AppState::Current { instance, .. } = &self.tracker.state
            && is_opposed
            && self.conduct().take_turn(unix_milliseconds())
        {
            tracing::warn!(
                "other replicas gave other responses than this app; it is its turn to be rebuilt"
            );
            let instance = Some(instance.clone());
            self.strategy
                .discard(&mut self.tracker, app, instance, 1)
                .await;
        }
    }
}
