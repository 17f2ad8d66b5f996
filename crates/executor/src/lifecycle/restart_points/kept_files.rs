//! Rules 84 to 86: keeps a copy of the app's files before a restore, compares a replay's files with
//! that copy, and adopts kept files. The replica's `Member` decides; this module performs its
//! steps.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_proof::Digest;
use byzantine_recovery::differences;
use byzantine_recovery::directory::{self, CheckStep, CopyStep, Event, Permit, View};
use byzantine_store::directory_snapshots::{
    DirectorySnapshots, Ended, Offer, RestartPoint, Summary, Topic,
};
use byzantine_store::disk_space::is_full;
use byzantine_store::serving_record::{Extent, Held};
use tokio::sync::watch;

use super::{RESTORE_PAUSE, RestartPoints};
use crate::app::caller::Caller;
use crate::app::health::Health;
use crate::app::instance::Instance;

/// The interval at which the peers' reports about their kept files are polled.
const CHECK_PAUSE: Duration = Duration::from_millis(100);

/// Why the app's files are copied.
#[derive(Clone, Copy)]
pub(super) enum Purpose<'a> {
    /// A restore is about to replace the files. The number is the last call in the ledger.
    Rebuild(&'a Health, u64),
    /// The next app version's files are about to replace them. That version also gets them as a
    /// snapshot.
    Handover,
}

/// The result of comparing a replay's files with the kept files.
pub(crate) enum Checked {
    Passed,
    Rebuild,
    /// The app must be halted, for this reason.
    Held(String),
}

/// The message for a restore that waits because the app's files cannot be copied.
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
    async fn view(&self) -> View {
        let mut view = self.store.view();
        view.can_request = self.placement.do_peers_report();
        view.needs_vouchers = self.report.differences().is_active();
        if let Some(kept) = &mut view.kept {
            let lacks = self.placement.has_acknowledged_write_after(kept.finished);
            kept.is_complete = !lacks.await;
        }
        view
    }

    /// Copies the files of the stopped app if the member requires it, and returns the member's
    /// permit to replace them. If the copy fails, a rebuild waits and retries, and a handover
    /// returns `None`.
    pub(super) async fn keep_files(
        &self,
        app: &mut Caller,
        purpose: Purpose<'_>,
    ) -> Option<Permit> {
        let (health, due) = match purpose {
            Purpose::Rebuild(health, due) => (Some(health), due),
            Purpose::Handover => (None, 0),
        };
        let (held, extent) = match app.serving().held() {
            Held::Unknown => (directory::Held::Unknown(due), Extent::default()),
            Held::Unfinished => (directory::Held::Unfinished, Extent::default()),
            Held::Served(it) if it.is_outvoted => (directory::Held::Outvoted(it.begun), it),
            Held::Served(it) => (directory::Held::Served(it.begun), it),
        };
        let ended = match purpose {
            Purpose::Handover => Some(Ended::HandedOver),
            Purpose::Rebuild(..) => {
                let read = app
                    .serving()
                    .open_read()
                    .filter(|_| self.stops.is_crash_safe());
                let saved = app.serving().has_saved().then_some(Ended::Saved);
                read.map(Ended::Reading).or(saved)
            }
        };
        let (point_state, mut why) = (self.store.point_state(), None);
        point_state.tell(Event::Stopped);
        loop {
            let (store, view) = (Arc::clone(&self.store), self.view().await);
            let step = point_state.member().before_replacing(held, &view);
            match step {
                CopyStep::Replace(permit) => return Some(permit),
                CopyStep::Verify => {
                    point_state.tell(Event::Verified(
                        run_blocking(move || store.newest_verified()).await,
                    ));
                }
                CopyStep::Keep => {
                    if let Some(health) = health.filter(|_| why.is_none()) {
                        health.rebuilding("Keeping a copy of the app's files.");
                    }
                    let error = self.copy(extent, ended, due).await.err();
                    if let Some(error) = error.as_ref().filter(|_| why.is_none()) {
                        tracing::warn!(%error, "cannot keep a copy of the app's files");
                    }
                    why = error.as_ref().map(waiting_for_copy);
                    point_state.tell(Event::Copied(why.is_none()));
                }
                CopyStep::Wait => {
                    health?.unhealthy(why.clone().unwrap_or_default());
                    tokio::time::sleep(RESTORE_PAUSE).await;
                }
            }
        }
    }

    async fn copy(
        &self,
        extent: Extent,
        ended: Option<Ended>,
        due: u64,
    ) -> Result<(), SnapshotError> {
        let time = self.placement.time_of(extent.begun.unwrap_or(due)).await;
        let (store, is_crash_safe) = (Arc::clone(&self.store), self.stops.is_crash_safe());
        let keep = move || {
            let is_copied = store.keep(extent, time, is_crash_safe)?;
            if let Some(ended) = ended.filter(|_| is_copied) {
                store.note_ended(ended);
            }
            Ok(())
        };
        run_blocking(keep).await
    }

    /// Replaces the files of the stopped app with the snapshot `source`, or else with the newest
    /// snapshot.
    pub(super) async fn replace_files(
        &self,
        app: &mut Caller,
        (health, due): (&Health, u64),
        source: Option<(Arc<DirectorySnapshots>, Summary)>,
    ) -> Result<Option<RestartPoint>, SnapshotError> {
        let permit = self.keep_files(app, Purpose::Rebuild(health, due)).await;
        let permit = permit.expect("a rebuild waits for the permission");
        if source.is_none() {
            self.await_floor(health).await;
        }
        let is_uncopied = app.serving().has_served() && self.store.kept().is_none();
        // Partly restored files must never be mistaken for those of a serving app.
        while let Err(error) = app.serving().begin_restore()
            && app.serving().has_served()
        {
            health.unhealthy(format!(
                "Recording that the app's files are restored failed: {error}. Check the disk."
            ));
            tokio::time::sleep(RESTORE_PAUSE).await;
        }
        health.rebuilding("Restoring the app's files.");
        self.store.withdraw_warning(Topic::OtherFiles);
        let store = Arc::clone(&self.store);
        let replace =
            move || store.replace_roots(permit, source.as_ref().map(|it| (&*it.0, &it.1)));
        let replaced = run_blocking(replace).await?;
        if let Some(edits) = replaced.edits.filter(|_| is_uncopied) {
            let warning = format!(
                "the app was started from its last snapshot, which has replaced files that had \
                 changed without a request: {edits}. Change the app's data only through requests, or with `byz exec`"
            );
            self.store.warn(Topic::ReplacedFiles, warning);
        }
        Ok(replaced.point)
    }

    /// Stops the app and keeps its files before the next version replaces them. Returns false if
    /// the files must not be used.
    pub(crate) async fn hand_over(&mut self, at: RestartPoint, app: &mut Caller) -> bool {
        let Some(_stopped) = self.stop(at, app).await else {
            return false;
        };
        self.keep_files(app, Purpose::Handover).await;
        true
    }

    /// Whether the administrator has asked for the files of the app, whose last call is `applied`,
    /// so that it must be stopped now.
    pub(crate) fn take_offer(&self, app: &mut Caller, applied: u64) -> bool {
        let snapshot = self.newest().filter(|_| app.serving().has_served());
        let mut member = self.store.point_state().member();
        member.take_offer() || snapshot.is_some_and(|it| member.take_pause(applied, it))
    }

    /// Stops the app cleanly at `at`, or else kills it, and keeps its files for the administrator.
    pub(crate) async fn offer_files(
        &mut self,
        mut at: RestartPoint,
        app: &mut Caller,
        health: &Health,
    ) {
        health.rebuilding("Stopping the app to keep its files.");
        at.time = self.placement.time_of(at.ordinal).await;
        let _stopped = match self.stop(at, app).await {
            Some(stopped) => stopped,
            None => self.kill().await,
        };
        self.keep_files(app, Purpose::Rebuild(health, at.ordinal))
            .await;
    }

    /// Whether an app that [`Self::offer_files`] has stopped may run again, because its files are
    /// no longer needed.
    pub(crate) fn may_resume(&self) -> bool {
        let view = self.store.view();
        self.store.point_state().member().may_resume(&view)
    }

    /// Compares the app's files with the kept files, after a replay has reached the same call.
    pub(crate) async fn check_files(&mut self, health: &Health) -> Checked {
        let (store, mut paths) = (Arc::clone(&self.store), String::new());
        self.compare_after = None;
        loop {
            let view = self.view().await;
            let step = store.point_state().member().after_replaying(&view);
            if let (CheckStep::Warn, Some(kept)) = (step, view.kept) {
                let missed = differences::Event::Missed(kept.finished);
                self.report.differences().tell(missed);
            }
            if step == CheckStep::StopAndCompare {
                self.stop_readers().await;
                self.supervisor.terminate(self.stops.grace()).await;
            }
            match step {
                CheckStep::Compare | CheckStep::StopAndCompare => {
                    health.rebuilding("Comparing the app's files with those that it had.");
                    let own = Arc::clone(&store);
                    let found = run_blocking(move || own.differences_from_kept()).await;
                    paths = found.map_or_else(|error| error.to_string(), |it| it.join(", "));
                    store.point_state().tell(Event::Compared(paths.is_empty()));
                }
                CheckStep::Wait => {
                    health.rebuilding("Waiting for the other replicas to name their kept files.");
                    tokio::time::sleep(CHECK_PAUSE).await;
                }
                CheckStep::Warn => {
                    let warning = format!(
                        "the replay gave the same responses, but other files than the app had: \
                         {paths}. If they hold data, run `byz snapshot` before another app \
                         restarts, and check that no write is missing; the former files are in this \
                         replica's directory `displaced`"
                    );
                    store.warn(Topic::OtherFiles, warning);
                    return Checked::Passed;
                }
                CheckStep::Rebuild => return Checked::Rebuild,
                CheckStep::Hold => {
                    return Checked::Held(format!(
                        "The replay gave the same responses, but other files than the replicas \
                         had, so it may lack a write. They differ in {paths}."
                    ));
                }
                CheckStep::Continue => {
                    self.compare_after = store.point_state().member().compare_after(view.kept);
                    return Checked::Passed;
                }
            }
        }
    }

    /// Records that the app serves, with every known call up to `applied` executed. Returns false
    /// if it must be rebuilt, because its replay gave files that differ both from the kept files
    /// and from a certified snapshot.
    pub(crate) fn note_serving(&self, app: &mut Caller, health: &Health, applied: u64) -> bool {
        let kept = self.store.kept().map(|it| it.extent.finished);
        // Until the replay has passed the last call of the kept files, it may still differ.
        if kept > Some(applied) || self.compare_after.is_some() {
            return true;
        }
        let has_differed = !self.is_replay_strict && health.has_differences();
        if !app.serving().has_served() {
            if let Err(error) = app.serving().begin_serving(applied, has_differed) {
                tracing::debug!(%error, "cannot record that the app serves");
                return true;
            }
            if applied == self.started_after && !self.has_unclean_origin() {
                app.serving().note_in_snapshot();
            }
        }
        let certified = kept.and_then(|_| self.store.certified_ordinal());
        if !self
            .store
            .point_state()
            .member()
            .serve(kept, certified, has_differed)
        {
            return true;
        }
        self.store.release_kept();
        let is_doubted = self.store.point_state().member().has_other_files();
        let is_other = |it: Offer| {
            let is_own =
                |(call, digest)| it.summary.point.ordinal != call || it.summary.digest() == digest;
            it.certified && !self.captured.is_none_or(is_own)
        };
        let is_wrong = is_doubted && self.store.offers().into_iter().any(is_other);
        if is_wrong {
            app.serving().note_outvoted();
        }
        !is_wrong
    }

    /// Makes the kept files with `digest` the snapshot at `point`, as the members have agreed. If
    /// this replica lacks them, they are fetched.
    pub(crate) fn adopt(&self, digest: Digest, point: RestartPoint) {
        self.store.save_unchosen(point.ordinal, digest);
        match self.store.adopt(point, digest) {
            Ok(()) => self.report.note_added(),
            Err(error) => self.report.note_trouble(&error.to_string()),
        }
        let (ordinal, point_state) = (point.ordinal, self.store.point_state());
        tracing::warn!(%digest, ordinal, "the service continues from kept files");
        point_state.tell(Event::Adopted(digest, point.into()));
    }

    /// Starts the app on the approved files if a trial is due, and returns the instance, which gets
    /// no calls.
    pub(crate) async fn try_files(&mut self, app: &mut Caller) -> Option<Instance> {
        let (digest, place) = self.store.point_state().member().trial()?;
        let (files, point) = (
            self.store.staged().filter(|it| it.digest() == digest)?,
            place.into(),
        );
        let stopped = self.kill().await;
        // The trial must not change the published health, which reports the differing replay.
        let unseen = Health::new(watch::Sender::default());
        let source = (Arc::clone(&self.store), Summary { point, ..files });
        if let Err(error) = self.replace_files(app, (&unseen, 0), Some(source)).await {
            self.report.note_trouble(&error.to_string());
            self.store.point_state().tell(Event::Tried(digest, false));
            return None;
        }
        app.inputs().start_at(Some(point));
        let instance = self.supervisor.start(stopped, app.shared_instances()).await;
        let prober = app.prober();
        let up = prober.wait_for_start(&instance, &unseen, Duration::ZERO);
        let is_up = tokio::time::timeout(app.late_timeout(), up).await == Ok(true);
        self.store.point_state().tell(Event::Tried(digest, is_up));
        Some(app.instances().current().unwrap_or(instance))
    }
}
