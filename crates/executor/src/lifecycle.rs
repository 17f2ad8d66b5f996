//! The one owner of the app's life: its processes, its state, and every restart and rebuild.
//!
//! The executor asks [`Lifecycle::bring_to`] for an instance that has executed every earlier call exactly
//! once. The [`Phase`] says what is known about the app, and each change of it is asserted. The machines in
//! `byzantine-recovery` decide what is safe, and this module performs their steps in order.
//!
//! | Module | Part of the life |
//! |---|---|
//! | `restart` | Hangs, exits, and restarts by the kubelet or `byz run` |
//! | `restore`, `served_databases` | Rebuilding a `Memory` or `Durable` app |
//! | `directory`, `kept_files` | Stopping, restoring and starting a `Directory` app |
//! | `outvoted`, `voids` | Giving up a state that differs from the others', or has a void write |
//! | `switch` | Handing over to another app version |

pub(crate) mod backoff;
pub(crate) mod data_marks;
pub(crate) mod directory;
mod idle_record;
mod kept_files;
mod outvoted;
mod phase;
mod placement;
mod restart;
mod restore;
pub(crate) mod served_databases;
pub(crate) mod served_record;
mod stops;
pub(crate) mod switch;
pub(crate) mod upload;
mod voids;

use std::cmp::Ordering;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::StateKind;
use byzantine_base::telemetry::detail::Detail;
use byzantine_consensus::{Execution, Outcome, Sequence};
use byzantine_recovery::Rebuild;
use byzantine_recovery::replay::Event;
use byzantine_store::snapshots::{Floor, Snapshots};
use byzantine_store::versions::IDLE_RECORD;
use byzantine_submission::Diverged;
use tokio::time::Instant;

use self::backoff::RebuildBackoff;
use self::data_marks::DataMarks;
use self::directory::{Directory, OnlyDirectory};
use self::idle_record::IdleRecord;
use self::outvoted::Doubts;
use self::phase::{Phase, Phases};
use self::served_databases::ServedDatabases;
use crate::app::caller::{CallResult, Caller};
use crate::app::failure::{CallFailure, ReplayError};
use crate::app::health::Health;
use crate::app::instance::Instance;
use crate::readers::Readers;
use crate::replay::{Replay, Replayer};

/// How often an idle app that is up to date gets a health check.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

const CATCHING_UP: &str = "The replica is waiting for an earlier write that exceeds app.timeout. \
                           The app is restarted if that lasts; see its log for the cause.";

/// How many calls an app may be ahead of the history. An app that is further ahead is taken to have
/// the data of another service.
const MAX_AHEAD: u64 = 64 * 1024;

/// How the app's state compares with the state that an unordered read needs.
pub(crate) enum Readiness {
    /// This instance has executed exactly the calls before the read.
    At(Instance),
    /// The app has not yet executed all calls before the read.
    Behind,
    /// The app has executed later calls, or its state is in doubt.
    Unusable,
}

/// The app of one replica, and all that is known about it.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Lifecycle {
    pub(crate) app: Caller,
    phase: Phases,
    health: Health,
    replayer: Replayer,
    snapshots: Arc<Snapshots>,
    directory: OnlyDirectory,
    pub(crate) marks: DataMarks,
    doubts: Doubts,
    /// The order in which a `Memory` or `Durable` app tries its starting points.
    order: Rebuild,
    idle: IdleRecord,
    /// The batch being executed, or else the last one that was. No replay goes beyond it.
    executing: Sequence,
    /// The last call of the finished batches; the app is ready once it has executed that one.
    due: u64,
    /// Whether batches that the journal had at startup may still arrive.
    starting: bool,
    /// The batch at which the last rebuild began. A divergence before it concerns an earlier instance.
    rebuilt_from: Sequence,
    /// Why a replay last stopped at a differing write.
    mismatch: Option<String>,
    /// Whether a replay that differs can be retried from another starting point. A halt is then not
    /// reported.
    has_other_start: bool,
    /// When a replay that has met an error is repeated.
    retries: RebuildBackoff,
    /// An instance that may have executed a void write, and the write's ordinal.
    void_write: Option<(Instance, u64)>,
    /// A write that the next rebuild skips, once the state that includes it is discarded.
    trial: Option<u64>,
    /// An instance that responds to no probe, and since when.
    hung_since: Option<(Instance, Instant)>,
    health_checked: Instant,
    /// Whether the latest call that exceeded `app.timeout` is in a batch that peers had certified already.
    was_late_call_fetched: bool,
    /// Whether the next instance of a `Memory` app must be restarted before its use.
    distrusts_instance: bool,
    /// The last instance for which the served record was written.
    served: Option<Instance>,
    /// What the first replay to a `Memory` app must reproduce.
    served_databases: Option<ServedDatabases>,
}

impl Lifecycle {
    /// `records` is the directory of this app version, and the ledger ends with the batch `executing` and the
    /// call `due`.
    pub(crate) fn new(
        (app, health): (Caller, Health),
        (replayer, snapshots): (Replayer, Arc<Snapshots>),
        directory: Option<Directory>,
        records: &Path,
        (executing, due): (Sequence, u64),
    ) -> Self {
        let kind = app.kind();
        assert_eq!(directory.is_some(), kind == StateKind::Directory);
        let lifecycle = Self {
            served_databases: ServedDatabases::demanded_of(&app),
            app,
            phase: Phases::new(kind),
            health,
            replayer,
            snapshots,
            directory: OnlyDirectory(directory),
            marks: DataMarks::open(records, kind),
            doubts: Doubts::open(records),
            order: Rebuild::default(),
            idle: IdleRecord::open(records.join(IDLE_RECORD)),
            executing,
            due,
            starting: true,
            rebuilt_from: Sequence(0),
            mismatch: None,
            has_other_start: false,
            retries: RebuildBackoff::default(),
            void_write: None,
            trial: None,
            hung_since: None,
            health_checked: Instant::now(),
            was_late_call_fetched: false,
            distrusts_instance: false,
            served: None,
        };
        lifecycle.recall_outvoted();
        lifecycle
    }

    /// Whether the app is a `Directory` app whose files are usable after a kill.
    pub(crate) fn is_crash_safe(&self) -> bool {
        (self.directory.get()).is_some_and(|directory| directory.stops.is_crash_safe())
    }

    pub(crate) const fn health(&self) -> &Health {
        &self.health
    }

    pub(crate) const fn app_and_health(&mut self) -> (&mut Caller, &Health) {
        (&mut self.app, &self.health)
    }

    /// Whether the sidecar itself starts and stops the app.
    const fn is_directory(&self) -> bool {
        self.directory.get().is_some()
    }

    /// The readers if there are any, and the main process.
    pub(crate) fn readers(&mut self) -> Option<(&mut Readers, &Caller)> {
        Some((self.directory.0.as_mut()?.readers.as_mut()?, &self.app))
    }

    /// Takes note of the committed batch that is executed next.
    pub(crate) fn begin_batch(&mut self, batch: &Execution) {
        self.executing = batch.sequence;
        // A new batch follows all batches from the journal.
        self.starting &= batch.recorded.is_some();
        if self.is_directory() {
            self.directory.observe(batch);
        }
    }

    /// Takes note of the outcomes of a batch's items from `first` on, which a replay must repeat.
    pub(crate) fn note_given(&mut self, batch: &Execution, first: usize, outcomes: &[Outcome]) {
        self.replayer.note_given(batch, first, outcomes);
    }

    /// Sets the last call that the app must have executed to be ready.
    pub(crate) const fn set_due(&mut self, ordinal: u64) {
        self.due = ordinal;
    }

    /// Records that the app has responded to the write `ordinal` with a 5xx, and may not have
    /// stored it.
    pub(crate) fn note_failed_write(&mut self, ordinal: u64) {
        self.marks.set_last_failed(ordinal);
    }

    /// Marks the app's state as unknown, so that it is determined again before the next call.
    pub(crate) fn forget_state(&mut self) {
        self.phase.enter(Phase::Unknown);
    }

    /// Whether no instance is known, not even one that was given up.
    pub(crate) const fn is_unknown(&self) -> bool {
        use Phase::{Keeping, Restoring, Starting, Stopped, Unknown};
        matches!(
            self.phase.get(),
            Unknown | Stopped | Keeping | Restoring | Starting
        )
    }

    /// Whether the last call may or may not have been executed.
    pub(crate) const fn is_in_doubt(&self) -> bool {
        self.is_unknown() || matches!(self.phase.get(), Phase::Doubtful { .. })
    }

    /// The last call before the next restart point, as far as the order is known.
    pub(crate) fn last_call_before_restart(&self) -> u64 {
        self.directory.get().map_or(u64::MAX, Directory::last_call)
    }

    /// Makes sure that no reader holds a lock or an open transaction. Call this before the main
    /// process gets a call.
    pub(crate) async fn before_write(&mut self) {
        if let Some((readers, _)) = self.readers() {
            readers.before_write().await;
        }
    }

    /// Returns `result`, unless the main process has dropped the connection and left a hot journal,
    /// which keeps readers from the database until the next write. The call then counts as a crash,
    /// and a rebuild undoes it.
    ///
    /// A call with a response is never undone. A proxy in the app may respond before or after its worker
    /// has died, so only some replicas would undo what that worker had committed.
    pub(crate) async fn unless_unfinished(&mut self, result: CallResult) -> CallResult {
        if matches!(result, Err(CallFailure::Dropped))
            && self.app.separates_readers(self.executing)
            && let Some((readers, app)) = self.readers()
            && let Some(journal) = readers.hot_journal(app.last_sent()).await
        {
            return Err(CallFailure::Unfinished(journal));
        }
        result
    }

    /// The last call that the app is known to have executed.
    pub(crate) const fn applied(&self) -> Option<u64> {
        self.phase.applied()
    }

    pub(crate) fn set_applied(&mut self, instance: Instance, ordinal: u64) {
        self.hung_since = None;
        let replayer = &mut self.replayer;
        replayer.plan(|it| it.responded(&instance, ordinal, None));
        self.phase.run(instance, ordinal);
    }

    /// Counts the next call as executed although it is not sent.
    pub(crate) fn skip(&mut self, ordinal: u64) {
        self.phase.skip(ordinal);
    }

    /// Counts a call as executed although it was given up, and makes replays skip it.
    pub(crate) fn abandon(&mut self, ordinal: u64) {
        self.replayer.observe(Event::Abandoned(ordinal));
        if self.applied().is_some_and(|it| it + 1 == ordinal) {
            self.replayer.observe(Event::Passed(ordinal));
        }
        self.phase.skip(ordinal);
    }

    /// Whether this is the instance that gets calls.
    pub(crate) fn runs(&self, given: &Instance) -> bool {
        matches!(self.phase.get(), Phase::Running { instance, .. } if instance == given)
    }

    /// Whether the app gets no calls until it is rebuilt.
    pub(crate) const fn is_halted(&self) -> bool {
        matches!(self.phase.get(), Phase::Halted { .. })
    }

    /// Records what a failed call means for the app's state. Waits for an app that is down.
    pub(crate) async fn call_failed(
        &mut self,
        instance: Instance,
        ordinal: u64,
        safe: bool,
        failure: &CallFailure,
    ) {
        if !failure.may_have_run() {
            return self.wait_after(failure).await;
        }
        self.replayer.note_failure(ordinal, failure);
        if failure.needs_rebuild() {
            return self.doubt(instance, failure).await;
        }
        if matches!(failure, CallFailure::Hung) {
            return self.restart_hung(instance).await;
        }
        if matches!(failure, CallFailure::TimedOut)
            && matches!(
                self.app.after_timeout(Instant::now()).await,
                CallFailure::Hung
            )
        {
            // The call was one of several concurrent reads. A replay sends them one by one.
            return self.restart_hung(instance).await;
        }
        let timed_out = matches!(failure, CallFailure::Late | CallFailure::TimedOut);
        match self.app.kind() {
            StateKind::None | StateKind::Memory | StateKind::Directory if safe && timed_out => {
                self.phase.run(instance, ordinal);
            }
            kind if kind.is_replayed() && !safe => self.phase.enter(Phase::Doubtful { instance }),
            _ => self.forget_state(),
        }
    }

    /// Records that a call of the current batch has exceeded `app.timeout` and is still running.
    pub(crate) fn note_late_call(&mut self) {
        self.was_late_call_fetched = self.replayer.was_fetched(self.executing);
    }

    /// Rule 61: whether a replica that is catching up continues without its app, which a write
    /// blocks. The ledger advances only a little beyond the executor, so if the executor waited,
    /// the replica would never fetch a vote that voids the write.
    fn leaves_app_behind(&self) -> bool {
        self.was_late_call_fetched
            && self.app.has_unfinished_write()
            && self.replayer.was_fetched(self.executing)
    }

    /// Waits for a call that has exceeded `app.timeout`, if there is one, and records its effect on
    /// the app's state.
    async fn settle_late_call(&mut self) {
        let Some(late) = self.await_late_call().await else {
            return;
        };
        let ordinal = late.ordinal;
        match self.unless_unfinished(late.result).await {
            Err(failure) if !failure.is_final() => {
                tracing::warn!(
                    ordinal,
                    %failure,
                    "the app did not finish a call that exceeded app.timeout"
                );
                if matches!(failure, CallFailure::Unfinished(_)) {
                    // Replays must skip the call, because it would leave the same hot journal.
                    self.replayer.observe(Event::Abandoned(ordinal));
                }
                let harmless = matches!(failure, CallFailure::Late);
                self.call_failed(late.instance, ordinal, harmless, &failure)
                    .await;
            }
            _ => self.phase.skip(ordinal),
        }
    }

    /// Returns the instance that has executed every call before `ordinal` and not this one, or
    /// `None` if this replica cannot know the call's answer.
    pub(crate) async fn bring_to(&mut self, ordinal: u64) -> Option<Instance> {
        if self.leaves_app_behind() {
            self.health.rebuilding(CATCHING_UP);
            return None;
        }
        self.settle_late_call().await;
        loop {
            self.review_directory().await;
            self.resume_if_unblocked().await;
            self.review_skipped().await;
            let present = self.app.instances().recent();
            match self.phase.get() {
                Phase::Running { instance, applied } if Some(instance) == present.as_ref() => {
                    let (instance, applied) = (instance.clone(), *applied);
                    let sent_again = self.app.kind() == StateKind::Durable && applied == ordinal;
                    if applied + 1 == ordinal && self.last_call_before_restart() < ordinal {
                        self.pass_restart_point(&instance).await;
                        continue;
                    }
                    if self.app.kind() == StateKind::None || applied + 1 == ordinal || sent_again {
                        if self.is_directory() {
                            self.note_if_serving();
                        }
                        if self.is_unknown() || !self.check_databases().await {
                            continue;
                        }
                        self.health.healthy();
                        return Some(instance);
                    }
                    if applied >= ordinal {
                        // An earlier sidecar process executed the call, and did not save the
                        // answer.
                        if !self.is_directory() {
                            self.refuse_if_foreign(instance, applied, ordinal);
                        }
                        return None;
                    }
                    self.replay(&instance, applied + 1..ordinal).await;
                }
                Phase::Halted { instance }
                    if self
                        .app
                        .instances()
                        .current()
                        .is_none_or(|now| now == *instance) =>
                {
                    return None;
                }
                _ => self.reconcile(ordinal).await,
            }
        }
    }

    /// The last call that may be sent in one pass with the call that was just passed to
    /// [`Lifecycle::bring_to`], before any outcome is recorded. Returns 0 unless the app is rebuilt
    /// by replay after a crash.
    pub(crate) fn last_unnoted_call(&self) -> u64 {
        if !self.app.kind().is_replayed() || self.replayer.has_unconfirmed() {
            return 0;
        }
        self.last_call_before_restart()
    }

    /// Returns the running instance if it can execute the call `ordinal` of a new batch at once,
    /// without a replay or a restart.
    pub(crate) fn ready(&self, batch: Sequence, ordinal: u64) -> Option<Instance> {
        let Phase::Running { instance, applied } = self.phase.get() else {
            return None;
        };
        let is_next = self.app.kind() == StateKind::None || applied + 1 == ordinal;
        let directory = self.directory.get();
        let is_free = !self.app.has_late_call()
            && directory.is_none_or(|it| it.admits(batch, ordinal))
            && !self.replayer.has_unconfirmed();
        let present = self.app.instances().recent().filter(|it| it == instance);
        present.filter(|_| batch > self.executing && is_next && is_free)
    }

    /// Brings the app up to the last call in the history. Call this at startup.
    pub(crate) async fn bring_up_to_date(&mut self) {
        self.reconcile(u64::MAX).await;
    }

    /// Replays the calls that the app lacks and passes the restart points that it has reached, so
    /// that it is ready for the next batch. Call this while no batch is waiting.
    pub(crate) async fn catch_up(&mut self) {
        let mut changed = std::mem::take(&mut self.starting);
        if let Some((instance, applied)) = self.lag()
            && self.app.instances().current().as_ref() == Some(&instance)
        {
            self.replay(&instance, applied + 1..u64::MAX).await;
            changed = true;
        }
        if self.is_directory() {
            self.pass_idle_points().await;
            self.note_if_serving();
        }
        self.check_databases().await;
        if changed {
            self.announce_if_up_to_date();
        }
    }

    /// Checks an idle app: whether it is healthy, has restarted, or can be used again.
    pub(crate) async fn check_app(&mut self) {
        self.app.client().close_idle();
        if let Some((_, calls)) = self.app.blocking_calls()
            && self.app.is_busy().await
            && !self
                .replayer
                .is_blocked_by_void(self.app.kind(), &calls)
                .await
        {
            return self.health.set_blocked(true);
        }
        self.settle_late_call().await;
        self.review_differences().await;
        self.review_directory().await;
        self.resume_if_unblocked().await;
        self.review_skipped().await;
        let present = self.app.instances().current();
        match self.phase.get() {
            Phase::Halted { instance } if present.as_ref().is_none_or(|now| now == instance) => {}
            Phase::Running { instance, .. } if present.as_ref() == Some(instance) => {
                if self.health_checked.elapsed() < HEALTH_INTERVAL {
                    return;
                }
                self.app.mark_other_work().await;
                match self.app.prober().check_health().await {
                    Ok(()) => {
                        self.hung_since = None;
                        self.announce_if_up_to_date();
                    }
                    Err(detail) => self.probe_failed(detail).await,
                }
                self.health_checked = Instant::now();
            }
            _ if self.is_directory() => {
                self.reconcile(u64::MAX).await;
            }
            _ => {
                self.withdraw_restart_request();
                self.note_exit();
                self.app.mark_other_work().await;
                match self.app.prober().check_health().await {
                    Ok(()) => self.reconcile(u64::MAX).await,
                    Err(detail) => self.probe_failed(detail).await,
                }
            }
        }
    }

    async fn probe_failed(&mut self, detail: Detail) {
        self.health.unhealthy(detail);
        self.check_for_hang().await;
    }

    /// Discards the app's state if a replay has skipped a write that the other replicas have
    /// acknowledged since, or has got another response to it. This replica gave no answer to that write
    /// and so was not outvoted; without this check, the gap would show only in a later wrong response.
    async fn review_skipped(&mut self) {
        let Phase::Running { instance, applied } = self.phase.get() else {
            return;
        };
        let lacking = match self.replayer.wrongly_skipped().await {
            None => self.replayer.wrongly_replayed().await,
            skipped => skipped,
        };
        if let Some(ordinal) = lacking.filter(|it| it <= applied) {
            tracing::warn!(
                ordinal,
                "the other replicas have acknowledged a write that was skipped or has differed here"
            );
            let instance = Some(instance.clone());
            self.discard(instance, ordinal).await;
        }
    }

    /// The running instance and its last call, if it has executed every call and none is in flight.
    pub(crate) fn up_to_date(&self) -> Option<(Instance, u64)> {
        let Phase::Running { instance, applied } = self.phase.get() else {
            return None;
        };
        let runs = self.app.instances().current().as_ref() == Some(instance);
        (runs && *applied >= self.due && !self.app.has_late_call())
            .then(|| (instance.clone(), *applied))
    }

    /// Rule 51: compares the app's state with the state after `calls` calls, and never rebuilds the
    /// app. A `Directory` app must first pass a restart point that is due, because the restart may
    /// change its responses.
    pub(crate) fn readiness(&self, sequence: Sequence, calls: u64) -> Readiness {
        let Phase::Running { instance, applied } = self.phase.get() else {
            return Readiness::Unusable;
        };
        if self.app.has_late_call()
            || self.replayer.has_unconfirmed()
            || self.app.instances().recent().as_ref() != Some(instance)
        {
            return Readiness::Unusable;
        }
        let is_covered = |directory: &Directory| directory.covers(sequence, calls);
        match applied.cmp(&calls) {
            _ if self.app.kind() == StateKind::None => Readiness::At(instance.clone()),
            Ordering::Equal if self.directory.get().is_none_or(is_covered) => {
                Readiness::At(instance.clone())
            }
            Ordering::Less => Readiness::Behind,
            _ => Readiness::Unusable,
        }
    }

    /// Determines the app's state, and executes the calls before `end` that it lacks.
    async fn reconcile(&mut self, end: u64) {
        self.withdraw_restart_request();
        self.note_exit();
        match self.app.kind() {
            StateKind::None => {
                if let Some(instance) = self.next_instance().await {
                    self.app.instances().mark_used(&instance);
                    self.phase.run(instance, 0);
                }
            }
            StateKind::Memory => self.reconcile_memory(end).await,
            StateKind::Durable => self.reconcile_durable(end).await,
            StateKind::Directory => self.reconcile_directory(end).await,
        }
        self.check_databases().await;
        if self.applied().is_some() {
            self.retries.agrees(Instant::now());
        }
        self.announce_if_up_to_date();
        self.discard_void_write().await;
        // Replays check for void writes, but an app that lacked no call has had no replay.
        self.check_for_void_write(Ok(())).await;
    }

    /// Replays the calls that the instance lacks, and handles a failure.
    async fn replay(&mut self, instance: &Instance, calls: Range<u64>) {
        self.before_write().await;
        match self.app.kind() {
            StateKind::None => {}
            StateKind::Directory => self.replay_across_points(calls.end).await,
            _ => self.replay_or_restore(instance, calls).await,
        }
        self.discard_void_write().await;
    }

    /// Replays calls that all go to the running instance, from the one after its last.
    async fn replay_calls(
        &mut self,
        instance: &Instance,
        calls: Range<u64>,
    ) -> Result<(), ReplayError> {
        let (applied, end) = (calls.start - 1, calls.end);
        self.phase.replay(instance.clone(), applied);
        let replay = Replay {
            app: &mut self.app,
            instance,
            passed: &mut |applied| self.phase.replay(instance.clone(), applied),
            health: &mut self.health,
            calls,
            last_batch: self.executing,
            due: self.due,
        };
        let replayed = self.replayer.run(replay).await;
        // Ordinals that have no call to send count as executed.
        let last = (replayed.is_ok() && end < u64::MAX).then(|| end - 1);
        let applied = self.applied().max(last).unwrap_or(applied);
        self.phase.run(instance.clone(), applied);
        replayed
    }

    /// Discards the app's state because this replica was outvoted in `batch`.
    pub(crate) async fn diverged(&mut self, batch: Sequence) {
        let first = self.replayer.first_ordinal(batch).await;
        self.discard(self.instance_of(batch), first).await;
    }

    /// Discards the state of `instance`, and any stored data that includes the call `first`.
    async fn discard(&mut self, instance: Option<Instance>, first: u64) {
        let kept = match (self.app.kind(), instance) {
            (StateKind::Memory, Some(instance)) => {
                if self.discard_memory(instance) {
                    0
                } else {
                    u64::MAX
                }
            }
            (StateKind::Directory, Some(instance)) => {
                self.discard_directory(instance).await;
                0
            }
            (StateKind::Durable, _) => {
                self.discard_from(first);
                // The app does not store reads, so its data may end before `first` and remain valid.
                first.saturating_sub(1)
            }
            _ => u64::MAX,
        };
        self.replayer.observe(Event::Diverged { kept });
        self.replayer.disown_given();
    }

    /// Begins to track a new instance that has executed the calls up to `applied`.
    fn begin_rebuild(&mut self, instance: Instance, applied: u64) {
        self.rebuilt_from = self.executing;
        self.retries.cancel();
        self.replayer.start_over(&mut self.health);
        self.phase.run(instance, applied);
    }

    /// The instance in use, if it is the one that has executed this batch.
    fn instance_of(&self, batch: Sequence) -> Option<Instance> {
        match self.phase.get() {
            Phase::Running { instance, .. } if batch >= self.rebuilt_from => Some(instance.clone()),
            _ => None,
        }
    }

    /// The instance and its last call, if it lacks calls of earlier batches.
    fn lag(&self) -> Option<(Instance, u64)> {
        let stateful = self.app.kind() != StateKind::None && !self.app.has_late_call();
        match self.phase.get() {
            Phase::Running { instance, applied } if stateful && *applied < self.due => {
                Some((instance.clone(), *applied))
            }
            _ => None,
        }
    }

    fn announce_if_up_to_date(&self) {
        if self.applied().is_some() && !self.starting && self.lag().is_none() {
            self.health.healthy();
        }
    }

    /// Rule 48: the snapshot with which this app version began, unless the app has executed a later
    /// call.
    fn unmet_floor(&self) -> Option<Floor> {
        let floor = self.snapshots.floor()?;
        floor.is_unmet(self.applied()?).then_some(floor)
    }

    fn request_restart(&mut self, instance: Instance, detail: Detail) {
        tracing::warn!(
            detail = detail.text,
            "the app cannot be used until it is restarted"
        );
        self.app.cancel_late_call();
        self.phase.enter(Phase::Halted { instance });
        self.health
            .publish(detail, |it| it.diverged = Some(Diverged::Memory));
    }

    /// Withdraws the request for a restart once it has happened, so that it is not repeated.
    fn withdraw_restart_request(&self) {
        if self.is_halted() {
            self.health
                .unhealthy("The app was restarted and is not responding yet.");
        }
    }

    /// Stops using an instance whose replay did not reproduce the certified history. No restart is
    /// requested, because the same app would differ again. If another instance appears, it gets a
    /// new replay.
    fn halt(&mut self, instance: Instance, detail: Detail) {
        self.mismatch = Some(detail.text.clone());
        self.phase.enter(Phase::Halted { instance });
        if self.has_other_start {
            return;
        }
        tracing::error!(
            detail = detail.text,
            "replay mismatch: this replica stays unready"
        );
        self.health.publish(detail, |it| it.replay_mismatch = true);
    }

    /// Forgets the last replay's mismatch, after the state that differed was discarded.
    fn forget_mismatch(&mut self) {
        self.mismatch = None;
        self.replayer.start_over(&mut self.health);
    }

    /// Stops using an app that is far ahead, unless a snapshot from other replicas explains that.
    fn refuse_if_foreign(&mut self, instance: Instance, applied: u64, ordinal: u64) {
        let near = |call: u64| applied.saturating_sub(call) <= MAX_AHEAD;
        let newest = || self.snapshots.newest_first().into_iter().next();
        if near(ordinal) || newest().is_some_and(|newest| near(newest.manifest.ordinal)) {
            return;
        }
        let detail = format!(
            "The app reports that it applied call {applied}, but call {ordinal} is next: its \
             data belongs to another service. Give this replica its own app data."
        );
        tracing::error!(detail, "the app's data belongs to another service");
        self.phase.enter(Phase::Halted { instance });
        self.health.unhealthy(detail);
    }
}
