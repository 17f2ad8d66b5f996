//! Chooses the snapshot from which a `Memory` or `Durable` app is rebuilt, and waits for one.

use byzantine_consensus::Sequence;

use super::Recovery;
use crate::config::StateKind;
use crate::executor::caller::Caller;
use crate::executor::data_marks::Source;
use crate::executor::instance::Instance;
use crate::executor::probe::LONGEST_PAUSE;
use crate::executor::snapshot_restore::{Cause, Failure, LOG_TARGET, upload};
use crate::storage::snapshots::{Defect, Stored};

const NO_SNAPSHOT_PATH: &str = "Earlier calls were pruned, and without app.state.snapshotPath \
    there is nothing else to rebuild the app from. Give this replica a copy of another replica's \
    app data.";

impl Recovery {
    /// Restores a snapshot that has the call `ordinal`. Tries again, and asks the peers for one
    /// from `sequence` on, until that succeeds or the app's state must be determined again.
    pub(super) async fn await_snapshot(
        &mut self,
        app: &Caller,
        instance: &Instance,
        sequence: Sequence,
        ordinal: u64,
    ) {
        let mut changes = self.snapshots.changes();
        while self.applied().is_some() {
            changes.mark_unchanged();
            if self.restore(app, instance, ordinal).await {
                return;
            }
            if app.instances().current().as_ref() != Some(instance) {
                return self.forget_state();
            }
            let waiting = "Waiting for a snapshot from the other replicas.";
            self.health
                .rebuilding(&match self.snapshots.report().trouble {
                    _ if app.snapshot_path().is_none() => NO_SNAPSHOT_PATH.to_owned(),
                    Some(why) => format!("{waiting} The last attempt failed: {why}"),
                    None => waiting.to_owned(),
                });
            self.snapshots.want(sequence);
            // A timeout only leads to another round.
            let _ = tokio::time::timeout(LONGEST_PAUSE, changes.changed()).await;
        }
    }

    /// Restores the newest snapshot that has the call `ordinal` and that the app loads, if any.
    pub(super) async fn restore(
        &mut self,
        app: &Caller,
        instance: &Instance,
        ordinal: u64,
    ) -> bool {
        for stored in self.snapshots.newest_first() {
            let manifest = &stored.manifest;
            if manifest.ordinal < ordinal || app.snapshot_path().is_none() || self.is_unknown() {
                break;
            }
            let was_marked = self.marks.is_restoring();
            let source = stored
                .expected
                .map_or(Source::Trusted, |_| Source::SinglePeer);
            if let Err(error) = self.marks.begin_restore(source) {
                let why = format!("cannot record that a restore begins; check the disk: {error}");
                self.snapshots.note_trouble(&why);
                break;
            }
            self.health.rebuilding("Restoring a snapshot.");
            let Err(failure) = upload(&self.snapshots, &stored, app, instance).await else {
                self.marks.end_restore();
                self.snapshots.set_defect(manifest, None);
                self.snapshots.satisfied();
                self.state.set_applied(instance.clone(), manifest.ordinal);
                return true;
            };
            // A faulty peer can craft a snapshot that the app refuses after loading part of it.
            let refused = failure.cause == Cause::Refused
                && source == Source::Trusted
                && (app.kind() != StateKind::Durable
                    || app.prober().ask_applied().await.ok() == self.applied());
            if !was_marked && (refused || failure.cause == Cause::Unreadable) {
                self.marks.end_restore();
            }
            self.restore_failed(&stored, &failure);
        }
        false
    }

    /// Every replica's app may fail alike, so only a snapshot that was never verified is deleted.
    fn restore_failed(&mut self, stored: &Stored, Failure { why, cause }: &Failure) {
        let sequence = stored.manifest.sequence.0;
        tracing::warn!(target: LOG_TARGET, sequence, why, "cannot restore the app from a snapshot");
        if stored.expected.is_some() {
            self.snapshots.discard(stored, why);
        } else {
            let defect = match cause {
                Cause::Unreadable => Defect::Unreadable,
                Cause::Refused | Cause::Mismatch | Cause::Interrupted => Defect::NotLoaded,
            };
            self.snapshots.set_defect(&stored.manifest, Some(defect));
            self.snapshots.note_trouble(why);
        }
        if *cause == Cause::Interrupted {
            self.forget_state();
        }
    }
}
