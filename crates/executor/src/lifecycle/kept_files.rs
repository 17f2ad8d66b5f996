//! Rules 84 to 86: keeps a copy of the app's files before a restore, compares a replay's files with
//! that copy, and adopts kept files. The replica's `Member` decides; this module performs its
//! steps.
//!
//! A restore replaces the only files that are known to have every write, before a replay has shown
//! that they can be derived again. So a copy comes first.
//!
//! | The roots hold | Copy |
//! |---|---|
//! | The files of an app that served, with a write after the newest intact snapshot | Replaces the earlier copy. One of an outvoted app is marked, and replaces no unmarked one that has every acknowledged write. |
//! | An unfinished restore or replay, another version's files, or no content | None; the earlier copy stays |
//! | Files without a record, as after an upgrade from release 0.2.0 | Made if there is none, with an unknown range of writes |
//!
//! `DirectorySnapshots::replace_roots` is the only function that replaces an app's files, and it
//! needs a `Permit` from the state machine. The files of another version count as unfinished: a
//! trial begins only while q+1 replicas serve, and a pause has a snapshot of them.
//!
//! The second comparison of rule 86, after an orderly stop, is for apps that tidy their files at
//! SIGTERM, as `SQLite` does. Under `replay: Report`, after a replay with a difference, the copy
//! stays until a certified snapshot has passed it, and neither a stop nor a repair requests one.
//!
//! Before it replaces the files of an app that served, a replica reads every chunk of their copy,
//! or of the snapshot that makes a copy needless. That time grows with the data, also in the pause
//! of a switch. A copy has the limits of a snapshot, except that of the depth. If none can be made,
//! as on a full disk, the replica waits until f+1 others serve. It counts them only after 10 s,
//! when the point reports from before a common crash have expired.
//!
//! An app that exits at three starts in a row while there is a copy counts as one whose replay
//! differs, and is tried again every 10 seconds.
//!
//! An adoption needs no reconfiguration, so keys, policy, epoch and the app's version stay. Unless
//! a quorum has saved the same files, they are trusted on the administrators' word;
//! `crates/recovery/src/copies.rs` prefers those that f+1 replicas have.
//!
//! In a recovery from a lost quorum, each survivor keeps its app's files before the plan is made.
//! Every member gets a copy that f+1 survivors have, or that of a survivor whom the plan says it
//! trusts; a survivor with other files keeps its own. A copy claims no call beyond the recovered
//! log and its carried batches.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_proof::Digest;
use byzantine_recovery::differences;
use byzantine_recovery::directory::{self, CheckStep, Comparison, CopyStep, Event, Permit, View};
use byzantine_recovery::replay::{self, Planner};
use byzantine_store::directory_snapshots::{
    DirectorySnapshots, Ended, Offer, RestartPoint, Summary, Topic,
};
use byzantine_store::disk_space::is_full;
use byzantine_store::serving_record::{Extent, Held};
use tokio::sync::watch;

use super::Lifecycle;
use super::directory::{Directory, RESTORE_PAUSE};
use super::phase::Phase;
use crate::app::caller::Caller;
use crate::app::health::Health;
use crate::app::instance::Instance;

const OFFERED: &str = "The app was stopped in order by `byz recover --from-files`, and its files are \
    kept.";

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
enum Checked {
    Passed,
    /// The app may go on, although its files differ.
    Tolerated,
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

impl Lifecycle {
    /// Copies the files of the stopped app if the member requires it, and returns the member's
    /// permit to replace them. If the copy fails, a rebuild waits and retries, and a handover
    /// returns `None`.
    pub(super) async fn keep_files(&mut self, purpose: Purpose<'_>) -> Option<Permit> {
        let (health, due) = match purpose {
            Purpose::Rebuild(health, due) => (Some(health), due),
            Purpose::Handover => (None, 0),
        };
        self.review_failed_writes().await;
        let directory = &*self.directory;
        let (held, extent) = match self.app.serving().held() {
            Held::Unknown => (directory::Held::Unknown(due), Extent::default()),
            Held::Unfinished => (directory::Held::Unfinished, Extent::default()),
            Held::Served(it) if it.is_outvoted => (directory::Held::Outvoted(it.begun), it),
            Held::Served(it) => (directory::Held::Served(it.begun), it),
        };
        let ended = match purpose {
            Purpose::Handover => Some(Ended::HandedOver),
            Purpose::Rebuild(..) => {
                let read = self.app.serving().open_read().map(Ended::Reading);
                let saved = self.app.serving().has_saved().then_some(Ended::Saved);
                // The files of a crash-safe app count as saved in any case.
                if directory.stops.is_crash_safe() {
                    read.or(saved)
                } else {
                    saved.or(read)
                }
            }
        };
        self.phase.enter(Phase::Keeping);
        let (point_state, mut why) = (directory.store.point_state(), None);
        point_state.tell(Event::Stopped);
        loop {
            // The peers must get the digest of the databases with the first report of a copy.
            let store = Arc::clone(&directory.store);
            run_blocking(move || store.find_kept_databases()).await;
            let (store, view) = (Arc::clone(&directory.store), directory.view().await);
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
                    let error = directory.copy(extent, ended, due).await.err();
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

    /// Replaces the files of the stopped app with the snapshot `source`, or else with the newest
    /// snapshot.
    pub(super) async fn replace_files(
        &mut self,
        (health, due): (&Health, u64),
        source: Option<(Arc<DirectorySnapshots>, Summary)>,
    ) -> Result<Option<RestartPoint>, SnapshotError> {
        let permit = self.keep_files(Purpose::Rebuild(health, due)).await;
        let permit = permit.expect("a rebuild waits for the permission");
        self.phase.enter(Phase::Restoring);
        let directory = &*self.directory;
        if source.is_none() {
            directory.await_floor(health).await;
        }
        let is_uncopied = self.app.serving().has_served() && directory.store.kept().is_none();
        // Partly restored files must never be mistaken for those of a serving app.
        while let Err(error) = self.app.serving().begin_restore()
            && self.app.serving().has_served()
        {
            health.unhealthy(format!(
                "Recording that the app's files are restored failed: {error}. Check the disk."
            ));
            tokio::time::sleep(RESTORE_PAUSE).await;
        }
        health.rebuilding("Restoring the app's files.");
        directory.store.withdraw_warning(Topic::OtherFiles);
        let store = Arc::clone(&directory.store);
        let replace =
            move || store.replace_roots(permit, source.as_ref().map(|it| (&*it.0, &it.1)));
        let replaced = run_blocking(replace).await?;
        if let Some(edits) = replaced.edits.filter(|_| is_uncopied) {
            let warning = format!(
                "the app was started from its last snapshot, which has replaced files that had \
                 changed without a request: {edits}. Change the app's data only through requests, or with `byz exec`"
            );
            directory.store.warn(Topic::ReplacedFiles, warning);
        }
        Ok(replaced.point)
    }

    /// Rule 86: compares the app's files with the kept files if that is due. Returns true if it
    /// was.
    pub(super) async fn check_files_if_due(&mut self) -> bool {
        let (instance, applied) = match self.phase.get() {
            Phase::Running { instance, applied } if self.directory.is_check_due(*applied) => {
                (instance.clone(), *applied)
            }
            _ => return false,
        };
        if self.replayer.has_given_up_write(self.executing, applied) {
            // The administrators have voided a write that the kept files have.
            self.directory.compare_after = None;
            return true;
        }
        let mut checked = self.directory.check_files(&self.health).await;
        let differs = matches!(checked, Checked::Held(_) | Checked::Tolerated);
        if differs && self.replayer.plan(Planner::doubt_omissions) {
            checked = Checked::Rebuild;
        }
        match checked {
            Checked::Passed | Checked::Tolerated => {
                self.health.rebuilding("The app is catching up.");
            }
            Checked::Rebuild => {
                self.replayer.observe(replay::Event::Stopped);
                self.forget_state();
            }
            Checked::Held(why) => {
                // A snapshot from this replay would be mistaken for a later one, and end the halt.
                self.directory.discard_uncertified().await;
                self.halt_stopped(instance, applied, why);
            }
        }
        true
    }

    /// Rule 84: records that the app serves, if it has executed every call. Has the app rebuilt if
    /// the other replicas have certified different files.
    pub(super) fn note_if_serving(&mut self) {
        let is_up_to_date = |it: &u64| !self.starting && *it >= self.due;
        let Some(applied) = self.applied().filter(is_up_to_date) else {
            return;
        };
        self.directory.is_muted = false;
        let (app, health) = (&mut self.app, &self.health);
        if !self.directory.note_serving(app, health, applied) {
            tracing::warn!("the other replicas have certified other files; rebuilding the app");
            self.replayer.observe(replay::Event::Stopped);
            self.forget_state();
        }
    }

    /// Halts the serving app if the administrator has asked for its files: stops it cleanly, or else
    /// kills it, and keeps them.
    pub(super) async fn offer_files(&mut self) {
        if let Phase::Running { instance, applied } = self.phase.get()
            && self.directory.take_offer(&mut self.app, *applied)
        {
            let (instance, ordinal, health) = (instance.clone(), *applied, self.health.clone());
            health.rebuilding("Stopping the app to keep its files.");
            let (sequence, time) = (
                self.executing,
                self.directory.placement.time_of(ordinal).await,
            );
            let _stopped = match self
                .stop(RestartPoint {
                    sequence,
                    ordinal,
                    time,
                })
                .await
            {
                Some(stopped) => stopped,
                None => self.kill().await,
            };
            self.keep_files(Purpose::Rebuild(&health, ordinal)).await;
            self.halt_stopped(instance, ordinal + 1, OFFERED.to_owned());
        }
    }

    /// Rule 85: if the app's replay has differed, starts the app on the files that are approved, as a
    /// trial. It stays halted, and gets no calls.
    pub(super) async fn try_files(&mut self) {
        let (Phase::Halted { instance }, true) = (self.phase.get(), self.directory.has_differed)
        else {
            return;
        };
        let halted = instance.clone();
        if let Some(instance) = self.start_on_trial(halted).await {
            self.phase.enter(Phase::Halted { instance });
        }
    }

    /// Returns the last instance, or `None` if no trial is due.
    async fn start_on_trial(&mut self, halted: Instance) -> Option<Instance> {
        let store = Arc::clone(&self.directory.store);
        let (digest, place) = store.point_state().member().trial()?;
        let (files, point) = (
            store.staged().filter(|files| files.digest() == digest)?,
            place.into(),
        );
        let stopped = self.kill().await;
        // The trial must not change the published health, which reports the differing replay.
        let unseen = Health::new(watch::Sender::default());
        let source = (Arc::clone(&store), Summary { point, ..files });
        if let Err(error) = self.replace_files((&unseen, 0), Some(source)).await {
            self.snapshots.note_trouble(&error.to_string());
            store.point_state().tell(Event::Tried(digest, false));
            return Some(halted);
        }
        self.app.inputs().start_at(Some(point));
        let instance = self.launch(stopped);
        let up = self
            .app
            .prober()
            .wait_for_start(&instance, &unseen, Duration::ZERO);
        let is_up = tokio::time::timeout(self.app.late_timeout(), up).await == Ok(true);
        store.point_state().tell(Event::Tried(digest, is_up));
        Some(self.app.instances().current().unwrap_or(instance))
    }
}

impl Directory {
    async fn view(&self) -> View {
        let mut view = self.store.view();
        view.can_request = self.placement.do_peers_report();
        view.needs_vouchers = self.report.differences().is_active();
        if let Some(kept) = &mut view.kept {
            let lacks = self.placement.has_acknowledged_write_after(kept.finished);
            kept.is_complete &= !lacks.await;
        }
        view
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

    /// Whether the administrator has asked for the files of the app, whose last call is `applied`,
    /// so that it must be stopped now.
    pub(super) fn take_offer(&self, app: &mut Caller, applied: u64) -> bool {
        let snapshot = self.newest().filter(|_| app.serving().has_served());
        let mut member = self.store.point_state().member();
        member.take_offer() || snapshot.is_some_and(|it| member.take_pause(applied, it))
    }

    /// Whether an app that [`Lifecycle::offer_files`] has stopped may run again, because its files are
    /// no longer needed.
    pub(super) fn may_resume(&self) -> bool {
        let view = self.store.view();
        self.store.point_state().member().may_resume(&view)
    }

    /// Compares the app's files with the kept files, after a replay has reached the same call.
    async fn check_files(&mut self, health: &Health) -> Checked {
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
                    let compared = run_blocking(move || own.compare_with_kept()).await;
                    let (found, differing) = compared
                        .unwrap_or_else(|error| (Comparison::OtherFiles, vec![error.to_string()]));
                    paths = differing.join(", ");
                    store.point_state().tell(Event::Compared(found));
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
                    return Checked::Tolerated;
                }
                CheckStep::Tolerate => return Checked::Tolerated,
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
    pub(super) fn note_serving(&self, app: &mut Caller, health: &Health, applied: u64) -> bool {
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
    pub(super) fn adopt(&self, digest: Digest, point: RestartPoint) {
        self.store.save_unchosen(point.ordinal, digest);
        match self.store.adopt(point, digest) {
            Ok(()) => self.report.note_added(),
            Err(error) => self.report.note_trouble(&error.to_string()),
        }
        let (ordinal, point_state) = (point.ordinal, self.store.point_state());
        tracing::warn!(%digest, ordinal, "the service continues from kept files");
        point_state.tell(Event::Adopted(digest, point.into()));
    }
}
