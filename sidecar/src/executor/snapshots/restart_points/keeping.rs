//! Rules 84 and 85: keeps the files of the app that served last before a restore replaces them, and
//! continues from such files when the members have adopted them.

use std::sync::Arc;
use std::time::Duration;

use byzantine_proof::Digest;
use tokio::sync::watch;

use super::{RESTORE_PAUSE, RestartPoints};
use crate::error::SnapshotError;
use crate::executor::app::caller::Caller;
use crate::executor::app::health::Health;
use crate::executor::app::instance::Instance;
use crate::runtime::tasks::run_blocking;
use crate::storage::directory_snapshots::{RestartPoint, Summary};
use crate::storage::disk_space::is_full;
use crate::storage::serving_record::{Extent, Held};

/// Why a restore waits, and what ends that.
fn waiting_for_copy(error: &SnapshotError) -> String {
    let (what, step) = match error {
        SnapshotError::File { source, .. } if is_full(source) => (
            "There is no space to keep the app's files before they are restored".to_owned(),
            "Free space on the ledger's volume",
        ),
        _ => (
            format!("The app's files cannot be copied before they are restored ({error})"),
            "Correct that, or move the named file out of the app's directories",
        ),
    };
    format!(
        "{what}, so this replica waits, unless enough other replicas serve. {step}. \
         To restore without a copy, start it once with `byz run --replay report` \
         (spec.app.state.replay: Report)."
    )
}

impl RestartPoints {
    /// Copies the files if no snapshot has all their writes. `due` is the last call in the ledger.
    pub(super) async fn keep_files(&self, app: &mut Caller, health: &Health, due: u64) {
        let held = app.serving().held();
        let Some(extent) = self.worth_keeping(held, due).await else {
            return;
        };
        health.rebuilding("Keeping a copy of the app's files.");
        let time = self.placing.time_of(extent.begun.unwrap_or(due)).await;
        let (board, is_crash_safe) = (self.store.board(), self.stops.is_crash_safe());
        loop {
            let store = Arc::clone(&self.store);
            let Err(error) = run_blocking(move || store.keep(extent, time, is_crash_safe)).await
            else {
                break;
            };
            let waits = self.is_replay_strict
                && held != Held::Unknown
                && !board.peers.borrow().allows_loss_of_files();
            if !waits {
                tracing::warn!(%error, "cannot keep a copy of the app's files");
                break;
            }
            board.post(|it| it.lacks_space = true);
            health.unhealthy(waiting_for_copy(&error));
            tokio::time::sleep(RESTORE_PAUSE).await;
        }
        board.post(|it| it.lacks_space = false);
    }

    /// Lets the app shut down for the next version, whose files take the place of its own. If the
    /// switch fails, this version continues by a replay. False if its files must not be used.
    pub(in crate::executor) async fn hand_over(
        &mut self,
        at: RestartPoint,
        app: &mut Caller,
    ) -> bool {
        let Some(_stopped) = self.stop(at, app).await else {
            return false;
        };
        let held = app.serving().held();
        if let Some(extent) = self.worth_keeping(held, at.ordinal).await {
            let (store, is_crash_safe) = (Arc::clone(&self.store), self.stops.is_crash_safe());
            if let Err(error) =
                run_blocking(move || store.keep(extent, at.time, is_crash_safe)).await
            {
                tracing::warn!(%error, "cannot keep a copy of the app's files");
            }
        }
        true
    }

    /// Whether an approval of files may still lead to their adoption.
    pub(in crate::executor) fn awaits_adoption(&self) -> bool {
        let facts = self.store.board().facts();
        facts.approved.is_some() && facts.tried.is_none_or(|(_, is_up)| is_up)
    }

    async fn worth_keeping(&self, held: Held, due: u64) -> Option<Extent> {
        let kept = self.store.kept();
        let (extent, last) = match held {
            Held::Unfinished => return None,
            Held::Unknown => (kept.is_none().then(Extent::default)?, Some(due)),
            Held::Served(extent) => {
                let is_worse = extent.is_outvoted && kept.is_some_and(|it| !it.extent.is_outvoted);
                ((!is_worse).then_some(extent)?, extent.begun)
            }
        };
        let is_beyond = |snapshot: Option<u64>| last.is_none_or(|it| it > snapshot.unwrap_or(0));
        if is_beyond(self.newest()) {
            return Some(extent);
        }
        // Only a snapshot that can be restored takes the place of a copy.
        let store = Arc::clone(&self.store);
        is_beyond(run_blocking(move || store.newest_verified()).await).then_some(extent)
    }

    /// The app has every call that is known here, up to `applied`.
    pub(in crate::executor) fn note_serving(
        &self,
        app: &mut Caller,
        health: &Health,
        applied: u64,
    ) {
        let kept = self.store.kept().map(|it| it.extent.finished);
        // Until the app has passed the copy, a later call may still differ.
        if kept > Some(applied) {
            return;
        }
        let has_differed = !self.is_replay_strict && health.has_differences();
        if !matches!(app.serving().held(), Held::Served(_))
            && let Err(error) = app.serving().begin_serving(applied, has_differed)
        {
            return tracing::debug!(%error, "cannot record that the app serves");
        }
        if kept.is_some() && (!has_differed || self.store.status().certified_ordinal >= kept) {
            self.store.release_kept();
        }
    }

    /// The members have adopted these files at this point. Without them here, they are fetched.
    pub(in crate::executor) fn adopt(&self, digest: Digest, point: RestartPoint) {
        match self.store.adopt(point, digest) {
            Ok(()) => self.report.note_added(),
            Err(error) => self.report.note_trouble(&error.to_string()),
        }
        let (ordinal, board) = (point.ordinal, self.store.board());
        tracing::warn!(%digest, ordinal, "the service continues from kept files");
        board.post(|it| it.adopted = Some((digest, point)));
    }

    /// Starts the app on the approved files, if that is due, and returns the instance. It gets no call.
    pub(in crate::executor) async fn try_files(&mut self, app: &mut Caller) -> Option<Instance> {
        let facts = self.store.board().facts();
        let (digest, point) = facts.to_try?;
        let is_due = |it: &Summary| it.digest() == digest && facts.tried.is_none();
        let files = self.store.staged().filter(is_due)?;
        let stopped = self.kill().await;
        app.serving().begin_restore().ok()?;
        let store = Arc::clone(&self.store);
        let imported =
            run_blocking(move || store.import(&store, &Summary { point, ..files })).await;
        if let Err(error) = imported {
            self.report.note_trouble(&error.to_string());
            self.store
                .board()
                .post(|it| it.tried = Some((digest, false)));
            return None;
        }
        app.inputs().start_at(Some(point));
        let instance = self.supervisor.start(stopped, app.shared_instances()).await;
        // The replica's health remains that of a replay which has differed.
        let unseen = Health::new(watch::Sender::default());
        let prober = app.prober();
        let up = prober.wait_for_start(&instance, &unseen, Duration::ZERO);
        let is_up = tokio::time::timeout(app.late_timeout(), up).await == Ok(true);
        self.store
            .board()
            .post(|it| it.tried = Some((digest, is_up)));
        Some(app.instances().current().unwrap_or(instance))
    }
}
