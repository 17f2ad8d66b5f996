//! Runs ordered requests on the app, strictly in order, and turns its responses into answers.
//!
//! The app gets a call only after all calls before it. An answer that this replica cannot know,
//! because the response was lost in a crash or came too late, is reported as lost and never
//! guessed. The other replicas settle it, and an app whose state is in doubt is rebuilt first.
//!
//! `Caller` talks to the app, `Recovery` tracks and repairs its state with the help of `Replayer`,
//! and `SnapshotSchedule` takes snapshots. Each owns its state and uses only those before it.

mod app_state;
mod caller;
mod client;
mod data_marks;
pub mod determinism;
mod failed_writes;
mod failure;
mod health;
mod history_notice;
mod idle_record;
mod idleness;
mod instance;
mod listening;
mod outcome_log;
mod outgoing;
mod pass;
mod plain;
mod plain_connection;
mod probe;
mod protocol;
mod reads;
mod rebuild_backoff;
mod recovery;
mod replay;
mod replay_check;
mod rerun;
mod response_body;
mod restart_points;
mod skipped_calls;
mod snapshot_io;
mod snapshot_restore;
mod snapshot_schedule;
mod stamp;
mod stream;
mod supervisor;
mod suspects;
mod switching;
mod tentative;
mod unread_body;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_consensus::limits::INLINE_BYTES;
use byzantine_consensus::{Answer, Execution, ExecutionItem, Judgement, Outcome, Sequence};
use byzantine_proof::{Chain, RequestBase, ResponseLeaf};
use tokio::sync::watch;

use crate::config::{App, Behavior, ReplayCheck, StateKind};
use crate::message::request::is_safe;
use crate::message::response::{AppBody, AppResponse, Received, Responder};
use crate::message::rules::RulesHistory;
use crate::runtime::interposer::Interposer;
use crate::storage::blobs::BlobStore;
use crate::storage::disk_space::{DiskMonitor, is_full, when_it_fits};
use crate::storage::snapshots::Snapshots;
use crate::storage::versions::{IDLE_RECORD, REPLAY_MISMATCH};
use crate::submission::voids::VoidView;
use crate::submission::{AppHealth, ExecutorPort, History};
use crate::switch::Roles;

use caller::{CallResult, Caller, CallerParts, OrderedCall};
use client::AppClient;
use data_marks::{DataMarks, EarlyMark};
use determinism::{Inputs, Occasion};
use failure::CallFailure;
use health::Health;
use history_notice::HistoryNotice;
use idle_record::IdleRecord;
use instance::{Instance, Instances};
pub(crate) use listening::listening_in_pod;
#[doc(hidden)]
pub use listening::listening_socket;
#[doc(hidden)]
pub use listening::sock_diag::listening as listening_sockets;
use outcome_log::OutcomeLog;
use pass::{Prepared, Sent};
use reads::ReadQueue;
use recovery::Recovery;
use replay::{MAX_ATTEMPTS, Replayer, Voids};
use replay_check::{ReplayChecker, is_failure, is_write};
use skipped_calls::SkippedCalls;
use snapshot_schedule::SnapshotSchedule;
use stamp::ordinal;

pub use caller::LATE_TIMEOUT;
pub use idleness::{Idleness, wait_until_idle};
pub use rebuild_backoff::RebuildBackoff;
pub use recovery::OUTVOTED_IN_MEMORY;
pub use rerun::{HandedOver, Rerun};
pub(crate) use restart_points::{Placing, RestartPoints};
pub use snapshot_schedule::SNAPSHOT_CHECKPOINTS;
pub use supervisor::{APP_FAILED, APP_OVERDUE, APP_TERMINATED, START_APP, TERMINATE_APP};
pub(crate) use switching::{Switching, has_own_keys};
pub(crate) use tentative::Tentative;

/// For the fuzzer: the response that the executor takes from these bytes without the HTTP library,
/// and whether it keeps the connection.
#[doc(hidden)]
pub fn plain_response(bytes: &[u8], is_head: bool) -> Option<(AppResponse, bool)> {
    let plain = plain::response(bytes, is_head).ok()?;
    Some((plain.response, plain.is_open))
}

/// For how long small responses may follow one measurement of the free space.
const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// The result of sending a call to an instance.
type Attempt = (Instance, CallResult);

/// What an executor is made of.
pub struct ExecutorParts {
    /// Its two ends to the driver.
    pub port: ExecutorPort,
    /// Every call ever handed over, as far back as it is kept.
    pub history: Arc<dyn History>,
    /// Snapshots of the app's state; none are made without `app.state.snapshotPath`.
    pub snapshots: Arc<Snapshots>,
    /// Long bodies of requests and answers.
    pub blobs: Arc<BlobStore>,
    /// How full the disk is.
    pub room: Arc<DiskMonitor>,
    /// `consensus.checkpointInterval`.
    pub checkpoint_interval: u64,
    /// Makes answers of responses.
    pub responder: Responder,
    /// The app.
    pub app: App,
    /// What it takes for time and randomness.
    pub inputs: Inputs,
    /// What the app sees as `Host`: `<name>.<namespace>`.
    pub host: String,
    /// The largest response body in bytes; the responder's rules have the same value.
    pub max_body_bytes: usize,
    /// A file of the executor's own, in the sidecar's data directory: which start of the app was
    /// used last.
    pub instance_record: PathBuf,
    /// Another one: the outcomes of batches that are not certified yet.
    pub outcome_log: PathBuf,
    /// A third one: the calls that replays leave out.
    pub left_out: PathBuf,
    /// How long the app may take for one call before its state counts as unknown: [`LATE_TIMEOUT`].
    pub late_timeout: Duration,
    /// Where the app's health is announced.
    pub health: watch::Sender<AppHealth>,
    /// Alters the app's responses in tests; honest otherwise.
    pub interposer: Arc<dyn Interposer>,
    /// Told how long each call took.
    pub observer: Box<dyn Fn(Duration) + Send + Sync>,
}

/// The executor of one replica.
pub struct Executor {
    port: ExecutorPort,
    reads: ReadQueue,
    app: Caller,
    recovery: Recovery,
    early_mark: EarlyMark,
    snapshots: SnapshotSchedule,
    history: Arc<dyn History>,
    history_notice: HistoryNotice,
    blobs: Arc<BlobStore>,
    disk: Arc<DiskMonitor>,
    interposer: Arc<dyn Interposer>,
    outcome_log: PathBuf,
    /// Without it, the app executes every batch.
    switching: Option<Switching>,
    /// Without it, the app gets only committed batches.
    tentative: Option<Tentative>,
}

impl Executor {
    /// An executor that has not looked at the app yet.
    pub fn new(parts: ExecutorParts) -> Self {
        let behavior = parts.responder.rules().behavior();
        let mode = match behavior {
            Behavior::V1 => ReplayCheck::Report,
            Behavior::V2 | Behavior::V3 => ReplayCheck::Strict,
        };
        let marker = parts.left_out.with_file_name(REPLAY_MISMATCH);
        let idle = IdleRecord::open(parts.instance_record.with_file_name(IDLE_RECORD));
        let kind = parts.app.state.kind;
        let marks = DataMarks::open(&parts.left_out.with_file_name("."), kind);
        let replayer = Replayer::new(
            Arc::clone(&parts.history),
            Arc::clone(&parts.blobs),
            Arc::clone(&parts.snapshots),
            ReplayChecker::new(mode, kind, marker),
            SkippedCalls::open(parts.left_out),
        );
        let client = AppClient::new(
            parts.app.address.clone(),
            parts.host,
            parts.responder.clone(),
            parts.app.timeout,
        );
        let protocol = client.protocol();
        let history_notice = HistoryNotice::new(&parts.app);
        let app = Caller::new(CallerParts {
            instances: Instances::of(&parts.app, parts.instance_record),
            app: parts.app,
            client,
            inputs: parts.inputs,
            responder: parts.responder,
            blobs: Arc::clone(&parts.blobs),
            observer: parts.observer,
            late_timeout: parts.late_timeout,
        });
        let health = Health::new(parts.health).naming(protocol);
        let snapshots = Arc::clone(&parts.snapshots);
        Self {
            port: parts.port,
            reads: ReadQueue::default(),
            app,
            early_mark: marks.early_mark(),
            recovery: Recovery::new(kind, health, replayer, snapshots, idle, marks),
            snapshots: SnapshotSchedule::new(
                parts.snapshots,
                Arc::clone(&parts.room),
                parts.checkpoint_interval,
            ),
            history: parts.history,
            history_notice,
            blobs: parts.blobs,
            disk: parts.room,
            interposer: parts.interposer,
            outcome_log: parts.outcome_log,
            switching: None,
            tentative: None,
        }
    }

    /// Executes each batch under the HTTP rules of its configuration.
    #[must_use]
    pub(crate) fn following(self, rules: Arc<RulesHistory>) -> Self {
        self.app.client().follow(rules);
        self
    }

    /// Names the last batch in the ledger. The app is brought up to there at startup, instead of
    /// with the first new batch.
    #[must_use]
    pub fn starting_after(mut self, last: Sequence) -> Self {
        self.recovery.set_executing(last);
        self.snapshots.start_after(last);
        self
    }

    /// Names the last call in the ledger, by which the progress of the first replay is measured.
    #[must_use]
    pub fn with_last_call(mut self, due: u64) -> Self {
        self.recovery.set_due(due);
        self.history_notice.note(due);
        self
    }

    /// Lets the executor stop and start a `Directory` app, which needs this.
    #[must_use]
    pub(crate) fn with_restart_points(mut self, points: Option<RestartPoints>) -> Self {
        if let Some(points) = points {
            self.recovery.set_restart_points(points);
        }
        self
    }

    /// Lets the executor take part in switches of the app's version.
    #[must_use]
    pub(crate) fn with_switching(mut self, switching: Switching) -> Self {
        self.switching = Some(switching);
        self
    }

    /// Lets the executor count the votes for void calls, and publish its own stance.
    #[must_use]
    pub(crate) fn voiding(
        mut self,
        chain: watch::Receiver<Chain>,
        view: watch::Sender<VoidView>,
    ) -> Self {
        self.recovery.follow_votes(Voids::new(chain, view));
        self
    }

    /// Overrides what a replayed write with another response leads to.
    #[must_use]
    pub fn checking_replays(mut self, mode: Option<ReplayCheck>) -> Self {
        if let Some(mode) = mode {
            self.recovery.set_replay_check(mode);
        }
        self
    }

    /// Runs until the driver stops, or the disk fails: nothing may be executed unnoted.
    pub async fn run(mut self) {
        let marking = self.early_mark.clone().follow(self.port.diverged.clone());
        let stopped = tokio::select! {
            biased;
            never = marking => match never {},
            stopped = self.run_until_stopped() => stopped,
        };
        if let Err(error) = stopped {
            let path = self.outcome_log.display();
            tracing::error!(%error, %path, "cannot record outcomes, so execution has stopped; free disk space or \
                        repair the disk, then restart this replica");
        }
    }

    async fn run_until_stopped(&mut self) -> io::Result<()> {
        let mut log = OutcomeLog::open(&self.outcome_log)?;
        match self.roles() {
            Some(roles) => self.follow_roles(roles, &mut log).await,
            None => self.serve(None, &mut log).await,
        }
    }

    fn roles(&self) -> Option<Roles> {
        Some(self.switching.as_ref()?.roles().clone())
    }

    /// Executes batches until the driver stops, beginning with `first` if there is one.
    async fn serve(&mut self, first: Option<Execution>, log: &mut OutcomeLog) -> io::Result<()> {
        if self.recovery.applied().is_none() {
            self.recovery.bring_up_to_date(&mut self.app).await;
        }
        if let Some(execution) = first
            && !self.take(execution, log).await?
        {
            return Ok(());
        }
        let mut roles = self.roles();
        let mut checks = tokio::time::interval(self.app.instances().check_interval());
        checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let is_idle = self.port.executions.is_empty();
            if is_idle {
                self.recovery.catch_up(&mut self.app).await;
            }
            self.serve_reads().await;
            if is_idle {
                self.recovery.begin_idle(&self.app)?;
            }
            tokio::select! {
                Some(()) = self.reads.arrival() => {}
                execution = self.port.executions.recv() => {
                    let Some(execution) = execution else { return Ok(()) };
                    self.serve_reads().await;
                    if !self.take(execution, log).await? {
                        return Ok(());
                    }
                }
                Some(offer) = Tentative::offered(self.tentative.as_mut()), if is_idle => {
                    self.execute_tentatively(offer).await;
                }
                Ok(()) = self.port.diverged.changed() => {
                    self.recovery.end_idle()?;
                    self.note_divergence().await;
                }
                Some(()) = async { roles.as_mut()?.changed().await; Some(()) } => checks.reset_immediately(),
                _ = checks.tick() => if !self.is_resting() {
                    self.recovery.check_app(&mut self.app).await;
                    self.recovery.publish_stance(&self.app).await;
                    self.snapshots.while_idle(&mut self.recovery, &mut self.app).await;
                    self.do_duty().await;
                }
            }
        }
    }

    /// Runs a batch and reports it; false when the driver has stopped. What was recorded before a
    /// restart is not reported again: it is replayed if the app's state lacks it.
    async fn take(&mut self, execution: Execution, log: &mut OutcomeLog) -> io::Result<bool> {
        self.recovery.end_idle()?;
        if self.passes_over(&execution).await {
            return Ok(true);
        }
        let sequence = execution.sequence;
        self.recovery.count_votes(&mut self.app, &execution).await;
        self.snapshots
            .before(&execution, &mut self.recovery, &mut self.app)
            .await;
        self.recovery.set_executing(sequence);
        self.recovery.observe(&execution);
        let last_call = execution.items.iter().rev().find_map(ordinal);
        let mut outcomes = None;
        if execution.recorded.is_none() {
            self.recovery.end_startup();
            outcomes = Some(self.execute(execution, log).await?);
        }
        if let Some(ordinal) = last_call {
            self.recovery.set_due(ordinal);
            self.history_notice.note(ordinal);
        }
        match outcomes {
            Some(outcomes) => Ok(self.port.outcomes.send(sequence, outcomes).await),
            None => Ok(true),
        }
    }

    /// The driver reports that an answer of this replica was not the certified one.
    async fn note_divergence(&mut self) {
        let diverged = *self.port.diverged.borrow_and_update();
        if let Some(sequence) = diverged {
            self.recovery.diverged(&mut self.app, sequence).await;
        }
    }

    /// One outcome per item, in order; those of a pass are noted before the next call is sent, and
    /// what a killed process had noted is not asked for again.
    async fn execute(
        &mut self,
        execution: Execution,
        log: &mut OutcomeLog,
    ) -> io::Result<Vec<Outcome>> {
        if self.port.diverged.has_changed().unwrap_or(false) {
            self.note_divergence().await;
        }
        self.disk.until_call_fits().await;
        let (mut measured, mut was_large) = (Instant::now(), false);
        let noted = log.begin(execution.sequence, self.history.last_certified())?;
        let mut outcomes = self.resumed(&execution, noted);
        if let Some(tentative) = &mut self.tentative {
            tentative.release(&execution);
        }
        let (mut prepared, mut failed) = (Prepared::default(), None);
        while let Some(item) = execution.items.get(outcomes.len()) {
            if std::mem::take(&mut was_large) || measured.elapsed() >= DISK_CHECK_INTERVAL {
                self.disk.until_call_fits().await;
                measured = Instant::now();
            }
            // A durable app forgets its last response with the next call.
            let certified = self.history.last_certified();
            if self.app.kind() == StateKind::Durable && log.needs_sync(certified) {
                self.blobs.sync()?;
                log.sync(certified)?;
            }
            let (first, rest) = (outcomes.len(), &execution.items[outcomes.len()..]);
            let together = self.app.concurrent(rest);
            let has_results = self.tentative.as_ref().is_some_and(Tentative::has_results);
            let next = if failed.is_some() || has_results {
                vec![self.perform(&execution, item, failed.take()).await]
            } else if together > 1 {
                self.perform_together(&execution, &rest[..together]).await
            } else if prepared.fill(&mut self.app, &execution, first) {
                let next;
                (next, failed) = self.perform_pass(&execution, first, &mut prepared).await;
                next
            } else {
                vec![self.perform(&execution, item, None).await]
            };
            let mut has_write = false;
            for (outcome, item) in next.into_iter().zip(rest) {
                let is_read = is_safe(&item.request.method);
                let outcome = Self::set_apart(&self.blobs, &self.disk, outcome, is_read).await?;
                // A large content is not in its answer.
                was_large |= outcome.as_ref().is_none_or(|it| it.content.is_empty());
                has_write |= !is_read;
                outcomes.push(outcome);
            }
            when_it_fits(|| log.note(&outcomes[first..])).await?;
            if has_write {
                log.require_sync();
            }
        }
        if let Some(tentative) = &mut self.tentative {
            tentative.discard();
        }
        Ok(outcomes)
    }

    /// What a killed process had noted for a batch. An answer is lost if its long content is, or if
    /// it is another item's: a batch that was certified meanwhile comes with its calls alone.
    fn resumed(&self, execution: &Execution, noted: Vec<Outcome>) -> Vec<Outcome> {
        let usable = |answer: &Answer, item: &ExecutionItem| {
            let leaf = ResponseLeaf::parse(&String::from_utf8_lossy(&answer.leaf));
            leaf.is_ok_and(|leaf| leaf.index == item.place.index)
                && answer
                    .blob()
                    .is_none_or(|blob| self.blobs.keep_again(&blob))
        };
        let outcomes = noted.into_iter().zip(&execution.items);
        let checked = outcomes.map(|(outcome, item)| match outcome {
            Some(answer) if !usable(&answer, item) => None,
            outcome => outcome,
        });
        checked.collect()
    }

    /// Runs prepared calls, from the item at `first` on. Returns their outcomes, and the attempt at
    /// the next item if that has failed.
    async fn perform_pass(
        &mut self,
        execution: &Execution,
        first: usize,
        prepared: &mut Prepared,
    ) -> (Vec<Outcome>, Option<Attempt>) {
        let number = |position: usize| ordinal(&execution.items[position]).unwrap_or_default();
        let Some(instance) = self.recovery.bring_to(&mut self.app, number(first)).await else {
            return (vec![None], None);
        };
        let last = self.recovery.last_unnoted_call(&self.app);
        let (disk, mut measured) = (&self.disk, Instant::now());
        let goes_on = |ordinal| {
            let is_due = measured.elapsed() >= DISK_CHECK_INTERVAL;
            if is_due {
                measured = Instant::now();
            }
            ordinal < last && (!is_due || disk.fits_call())
        };
        let batch = (execution, Occasion::of(execution, &*self.history));
        let sent = prepared
            .send(&mut self.app, batch, &instance, goes_on)
            .await;
        let mut outcomes = Vec::with_capacity(sent.len());
        for (position, Sent { base, result }) in (first..).zip(sent) {
            if result.is_err() {
                return (outcomes, Some((instance, result)));
            }
            let item = &execution.items[position];
            let concluded = self.conclude(item, &base, instance.clone(), number(position), result);
            outcomes.push(concluded.await.flatten());
        }
        (outcomes, None)
    }

    /// Runs one item, of which the first attempt may have been `made`.
    async fn perform(
        &mut self,
        execution: &Execution,
        item: &ExecutionItem,
        mut made: Option<Attempt>,
    ) -> Outcome {
        let place = item.place;
        let responder = &self.app.rules(place).responder;
        let ordinal = match item.judgement {
            Judgement::Call(ordinal) => ordinal,
            Judgement::Reused(sequence, index) => {
                return Some(responder.reused(place, &item.request, (sequence, index)));
            }
            Judgement::Late => return Some(responder.late(place, &item.request)),
        };
        let base = match responder.admit(place, &item.request) {
            Ok(base) => base,
            Err(answer) => {
                self.recovery.skip(ordinal);
                return Some(*answer);
            }
        };
        let (mut attempts, occasion) = (0, Occasion::of(execution, &*self.history));
        while attempts < MAX_ATTEMPTS {
            let (instance, held) = if let Some((instance, result)) = made.take() {
                (instance, Some(result))
            } else {
                let instance = self.recovery.bring_to(&mut self.app, ordinal).await?;
                let tentative = self.tentative.as_mut();
                let held = tentative.and_then(|it| it.take(&instance, ordinal, &self.blobs));
                (instance, held)
            };
            let call = OrderedCall {
                batch: execution,
                item,
                ordinal,
            };
            let health = self.recovery.health();
            let result = if let Some(result) = held {
                result
            } else {
                match self.app.begin_when_readable(call, occasion, health).await {
                    Ok(Some(request)) => self.app.call(request, &instance, ordinal).await,
                    Ok(None) => break,
                    // The call is not skipped: the app lacks it until a replay or a snapshot has it.
                    Err(_) if self.history.last_certified() >= execution.sequence => return None,
                    Err(_) => continue,
                }
            };
            // Only an app that is rebuilt by replay may not be sent a call again. For the others a
            // second attempt tells a handler that throws from a connection that was closing.
            let repeatable = !self.app.kind().is_replayed() && attempts == 0;
            if repeatable && matches!(result, Err(CallFailure::Dropped)) {
                self.recovery.forget_state();
                attempts += 1;
                continue;
            }
            let counts = !matches!(result, Err(CallFailure::BodyUnreadable(_)));
            match self.conclude(item, &base, instance, ordinal, result).await {
                Some(outcome) => return outcome,
                None => attempts += usize::from(counts && self.recovery.is_in_doubt()),
            }
        }
        self.recovery.abandon(ordinal);
        None
    }

    /// What a call's result means; `None` when it is to be sent again.
    async fn conclude(
        &mut self,
        item: &ExecutionItem,
        base: &RequestBase,
        instance: Instance,
        ordinal: u64,
        result: CallResult,
    ) -> Option<Outcome> {
        let result = result.map(|it| Received {
            response: self.interposed(it.response),
            ..it
        });
        match self.app.answer(item, base, ordinal, result) {
            Ok(answer) => {
                if self.app.kind() == StateKind::Durable && is_write(item) && is_failure(&answer) {
                    self.recovery.note_failed_write(ordinal);
                }
                self.recovery.set_applied(instance, ordinal);
                Some(Some(answer))
            }
            Err(failure) => {
                tracing::warn!(ordinal, %failure, "a call to the app failed");
                if matches!(failure, CallFailure::Unstored(_)) {
                    self.recovery.set_applied(instance, ordinal);
                    return Some(None);
                }
                if matches!(failure, CallFailure::Late) {
                    return Some(None);
                }
                let safe = is_safe(&item.request.method);
                self.recovery
                    .call_failed(&mut self.app, instance, ordinal, safe, &failure)
                    .await;
                matches!(failure, CallFailure::TimedOut).then_some(None)
            }
        }
    }

    /// Runs consecutive safe items at once; those that fail are then run one by one.
    async fn perform_together(
        &mut self,
        execution: &Execution,
        items: &[ExecutionItem],
    ) -> Vec<Outcome> {
        let first = items.iter().find_map(ordinal).unwrap_or_default();
        let Some(instance) = self.recovery.bring_to(&mut self.app, first).await else {
            return vec![None; items.len()];
        };
        let results = self.app.call_together(execution, items, &instance).await;
        let mut outcomes = Vec::with_capacity(items.len());
        for (item, result) in items.iter().zip(results) {
            let number = ordinal(item).unwrap_or_default();
            let base = self
                .app
                .rules(item.place)
                .responder
                .admit(item.place, &item.request);
            let concluded = match (result, base) {
                (Some(result), Ok(base)) if self.recovery.applied().is_some() => {
                    self.conclude(item, &base, instance.clone(), number, result)
                        .await
                }
                _ => None,
            };
            outcomes.push(match concluded {
                Some(outcome) => outcome,
                None => self.perform(execution, item, None).await,
            });
        }
        outcomes
    }

    /// Puts a long content where it takes no memory; the answer names it.
    ///
    /// The response to a write waits for space. That to a read is lost instead, since nothing of a
    /// batch can be pruned before its end, and its responses may exceed the disk.
    async fn set_apart(
        blobs: &BlobStore,
        disk: &DiskMonitor,
        outcome: Outcome,
        is_read: bool,
    ) -> io::Result<Outcome> {
        let Some(mut answer) = outcome else {
            return Ok(outcome);
        };
        if answer.content.len() > INLINE_BYTES
            && let Some(blob) = answer.blob()
        {
            let content = std::mem::take(&mut answer.content);
            let kept = if !is_read {
                when_it_fits(|| blobs.keep(&blob, &content)).await
            } else if disk.admits_read() || blobs.contains(&blob) {
                blobs.keep(&blob, &content)
            } else {
                Err(io::ErrorKind::StorageFull.into())
            };
            if kept.as_ref().is_err_and(is_full) {
                tracing::warn!("dropped a large response to a read; free disk space");
                return Ok(None);
            }
            kept?;
        }
        Ok(Some(answer))
    }

    fn interposed(&self, mut response: AppResponse) -> AppResponse {
        if let AppBody::Whole(body) = &mut response.body {
            let (status, headers) = (&mut response.status, &mut response.headers);
            self.interposer.application_response(status, headers, body);
        }
        response
    }
}
