//! Runs ordered requests on the app, strictly in order, and turns its responses into answers.
//!
//! The app gets a call only after all calls before it. An answer that this replica cannot know,
//! because the response was lost in a crash or came too late, is reported as lost and never
//! guessed. The other replicas settle it, and an app whose state is in doubt is rebuilt first.
//!
//! `Caller` talks to the app, `Lifecycle` tracks the app's state and rebuilds it with the help of
//! `Replayer`, and `SnapshotSchedule` takes snapshots. Each of them uses only those listed before
//! it.

#![allow(
    clippy::missing_errors_doc,
    reason = "the error's type says it; what it does not say stands in the text"
)]

mod acknowledged;
mod app;
mod audit;
mod batch;
mod contents;
pub mod determinism;
mod doctor;
mod history_notice;
mod lifecycle;
mod outcome_log;
mod readers;
mod replay;
mod snapshots;
mod switch;
pub mod switch_role;
mod tentative;
mod unordered_reads;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub use acknowledged::AcknowledgedWrites;
pub use app::caller::LATE_TIMEOUT;
use app::caller::{Caller, CallerParts};
use app::client::AppClient;
pub use app::command::CommandFiles;
pub use app::control::{APP_FAILED, APP_OVERDUE, APP_TERMINATED, START_APP, TERMINATE_APP};
pub use app::control::{COMMAND_ENDED, PAUSE_READER, REPORT_LOCKS, RESUME_READER, RUN_COMMAND};
use app::health::Health;
pub use app::idleness::Idleness;
use app::instance::Instances;
pub use app::listening::listening_in_pod;
pub use app::listening::listening_socket;
pub use app::listening::sock_diag::listening as listening_sockets;
pub use app::main_process::MainProcess;
use app::outcalls::Outcalls;
use app::outcalls::log::{OutcallLog, Records};
pub use app::outcalls::ports::Ports as UpstreamPorts;
pub use app::output_marks::{NO_REQUEST_MARK, OUTPUT_PIPES_VARIABLE, REPLAY_MARK};
use app::stamp::ordinal;
pub use audit::{HandedOver, Rerun};
use byzantine_base::config::{App, ReplayCheck};
use byzantine_base::message::response::{AppResponse, Responder};
use byzantine_base::message::rules::RulesHistory;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::telemetry::Telemetry;
use byzantine_config::Connections;
use byzantine_consensus::{Execution, Sequence};
use byzantine_proof::Chain;
use byzantine_recovery::differences::Event;
use byzantine_store::blobs::BlobStore;
use byzantine_store::disk_space::DiskMonitor;
use byzantine_store::serving_record::ServingRecord;
use byzantine_store::snapshots::Snapshots;
use byzantine_store::versions::{IDLE_RECORD, REUSE_ENDED};
use byzantine_submission::outcalls::OutcallExchange;
use byzantine_submission::voids::VoidView;
use byzantine_submission::{AppHealth, ExecutorPort, History};
use determinism::Inputs;
pub use doctor::{SoloApp, SoloFailure, SoloOutcall, SoloResponse};
use history_notice::HistoryNotice;
use lifecycle::Lifecycle;
pub use lifecycle::backoff::RebuildBackoff;
use lifecycle::data_marks::{DataMarks, EarlyMark};
use lifecycle::idle_record::IdleRecord;
use lifecycle::outvoted::Doubts;
pub use lifecycle::restart_points::{Placement, RestartPoints};
pub use lifecycle::served_record::{SERVED_AFTER_DIFFERENCES, SERVED_RECORD};
use outcome_log::OutcomeLog;
pub use readers::ReaderParts;
use replay::{Replayer, Voids};
use snapshots::SnapshotSchedule;
pub use switch::{Switching, has_own_keys};
pub use tentative::Tentative;
use tokio::sync::watch;
use unordered_reads::ReadQueue;

use crate::switch_role::Roles;

/// For the fuzzer: the response that the executor takes from these bytes without the HTTP library,
/// and whether it keeps the connection.
pub fn plain_response(bytes: &[u8], is_head: bool) -> Option<(AppResponse, bool)> {
    let plain = app::plain::response(bytes, is_head).ok()?;
    Some((plain.response, plain.is_open))
}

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
    /// The file with the outcomes of batches that are not certified yet.
    pub outcome_log: PathBuf,
    /// The file with the calls that replays skip.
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
    unordered_reads: ReadQueue,
    app: Caller,
    lifecycle: Lifecycle,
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
    /// Without it, nobody learns why an answer may be outvoted.
    telemetry: Option<Arc<Telemetry>>,
}

impl Executor {
    /// An executor that has not looked at the app yet.
    pub fn new(parts: ExecutorParts) -> Self {
        let idle = IdleRecord::open(parts.instance_record.with_file_name(IDLE_RECORD));
        let kind = parts.app.state.kind;
        let marks = DataMarks::open(&parts.left_out.with_file_name("."), kind);
        let doubts = Doubts::open(&parts.left_out);
        let replayer = Replayer::new(
            Arc::clone(&parts.history),
            Arc::clone(&parts.blobs),
            Arc::clone(&parts.snapshots),
            kind,
            parts.left_out,
        );
        let client = AppClient::new(
            parts.app.address.clone(),
            parts.host,
            parts.responder.clone(),
            parts.app.timeout,
        );
        let health = Health::new(parts.health).naming(&client);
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
        let snapshots = Arc::clone(&parts.snapshots);
        Self {
            port: parts.port,
            unordered_reads: ReadQueue::default(),
            app,
            early_mark: marks.early_mark(),
            lifecycle: Lifecycle::new(kind, health, replayer, snapshots, idle, (marks, doubts)),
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
            telemetry: None,
        }
    }

    /// Executes each batch under the HTTP rules of its configuration.
    #[must_use]
    pub fn following(self, rules: Arc<RulesHistory>) -> Self {
        self.app.client().follow(rules);
        self
    }

    /// Names the last batch in the ledger. The app is brought up to there at startup, instead of
    /// with the first new batch.
    #[must_use]
    pub fn starting_after(mut self, last: Sequence) -> Self {
        self.lifecycle.set_executing(last);
        self.snapshots.start_after(last);
        self
    }

    /// Names the last call in the ledger, by which the progress of the first replay is measured.
    #[must_use]
    pub fn with_last_call(mut self, due: u64) -> Self {
        self.lifecycle.set_due(due);
        self.lifecycle.recall_outvoted(due);
        self.history_notice.note(due);
        self
    }

    /// Lets the executor stop and start a `Directory` app, which needs this.
    #[must_use]
    pub fn with_restart_points(mut self, points: Option<(RestartPoints, ServingRecord)>) -> Self {
        if let Some((points, record)) = points {
            *self.app.serving() = record;
            self.lifecycle.set_restart_points(points);
        }
        self
    }

    /// Names the main process of a `Directory` app.
    #[must_use]
    pub fn with_main_process(self, main: Option<Arc<MainProcess>>) -> Self {
        if let Some(main) = main {
            self.app.instances().set_main(main);
        }
        self
    }

    /// Lets the executor take part in switches of the app's version.
    #[must_use]
    pub fn with_switching(mut self, switching: Switching) -> Self {
        self.switching = Some(switching);
        self
    }

    /// Lets the executor count the votes for void calls, and publish the calls that this replica
    /// would vote to void.
    #[must_use]
    pub fn voiding(mut self, chain: watch::Receiver<Chain>, view: watch::Sender<VoidView>) -> Self {
        self.lifecycle.follow_votes(Voids::new(chain, view));
        self
    }

    /// Overrides what a replayed write with another response leads to.
    #[must_use]
    pub fn checking_replays(mut self, mode: Option<ReplayCheck>) -> Self {
        if let Some(mode) = mode {
            self.lifecycle.set_replay_check(mode);
        }
        self
    }

    /// Lets the calls of a batch share a connection, if `connections` says so.
    #[must_use]
    pub fn connecting(self, connections: Connections) -> Self {
        if connections == Connections::Reuse {
            let record = self.outcome_log.with_file_name(REUSE_ENDED);
            self.app.client().reuse().declare(Some(record));
        }
        self
    }

    /// Only reports it if a replayed POST to one of these paths gives another response.
    #[must_use]
    pub fn reading_at(mut self, paths: byzantine_config::ReadPaths) -> Self {
        self.lifecycle.set_read_paths(paths);
        self
    }

    /// Tells of the calls in which the app has seen something of its machine.
    #[must_use]
    pub fn reporting_to(mut self, telemetry: Arc<Telemetry>) -> Self {
        self.telemetry = Some(telemetry);
        self
    }

    /// Answers the outcalls at these ports from the log. Call it after `reporting_to`.
    #[must_use]
    pub fn calling_out(mut self, ports: Option<(UpstreamPorts, Arc<OutcallExchange>)>) -> Self {
        if let Some((ports, exchange)) = ports {
            let log = OutcallLog {
                records: Records::Replica(exchange, Arc::clone(&self.history)),
                blobs: Arc::clone(&self.blobs),
            };
            let waiting = self.app.inputs().upstreams();
            *self.app.outcalls() = Some(Outcalls::new(ports, waiting, log, self.telemetry.clone()));
        }
        self
    }

    fn set_live(&mut self, batch: Option<&Execution>) {
        if let Some(outcalls) = self.app.outcalls() {
            outcalls.set_live(batch);
        }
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
        if self.lifecycle.applied().is_none() {
            self.lifecycle.bring_up_to_date(&mut self.app).await;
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
                self.lifecycle.catch_up(&mut self.app).await;
                self.tend_readers().await;
            }
            self.serve_unordered_reads().await;
            if is_idle {
                self.lifecycle.begin_idle(&self.app)?;
            }
            tokio::select! {
                Some(()) = self.unordered_reads.arrival() => {}
                execution = self.port.executions.recv() => {
                    let Some(execution) = execution else { return Ok(()) };
                    self.serve_unordered_reads().await;
                    if !self.take(execution, log).await? {
                        return Ok(());
                    }
                }
                Some(offer) = Tentative::offered(self.tentative.as_mut()), if is_idle => {
                    self.execute_tentatively(offer).await;
                }
                Ok(()) = self.port.diverged.changed() => {
                    self.lifecycle.end_idle()?;
                    self.note_divergence().await;
                }
                Some(()) = async { roles.as_mut()?.changed().await; Some(()) } => checks.reset_immediately(),
                _ = checks.tick() => if !self.is_resting() {
                    self.lifecycle.check_app(&mut self.app).await;
                    self.lifecycle.publish_void_view(&self.app).await;
                    self.snapshots.while_idle(&mut self.lifecycle, &mut self.app).await;
                    self.hand_over_if_asked().await;
                }
            }
        }
    }

    /// Runs a batch and reports it; false when the driver has stopped. What was recorded before a
    /// restart is not reported again: it is replayed if the app's state lacks it.
    async fn take(&mut self, execution: Execution, log: &mut OutcomeLog) -> io::Result<bool> {
        self.lifecycle.end_idle()?;
        if self.passes_over(&execution).await {
            return Ok(true);
        }
        let sequence = execution.sequence;
        self.lifecycle.review_differences(&mut self.app).await;
        self.lifecycle.count_votes(&mut self.app, &execution).await;
        self.snapshots
            .before(&execution, &mut self.lifecycle, &mut self.app)
            .await;
        self.lifecycle.set_executing(sequence);
        self.lifecycle.observe(&execution);
        let last_call = execution.items.iter().rev().find_map(ordinal);
        let mut outcomes = None;
        if let Some(recorded) = &execution.recorded {
            let inherited = self.lifecycle.inherited_writes(&execution);
            self.lifecycle.note_inherited(sequence, inherited, recorded);
        } else {
            self.lifecycle.end_startup();
            let first_call = execution.items.iter().find_map(ordinal);
            let live = first_call.filter(|_| !self.history.was_fetched(sequence));
            let was_usable = !self.lifecycle.is_halted();
            if let Some(call) = live.filter(|_| !execution.abstains) {
                self.lifecycle.differences().tell(Event::Live(call));
            }
            let inherited = self.lifecycle.inherited_writes(&execution);
            let given = if self.lifecycle.leaves_to_replay(&execution) {
                vec![None; execution.items.len()]
            } else {
                self.set_live(live.and(Some(&execution)));
                let given = self.execute(execution, log).await?;
                self.set_live(None);
                given
            };
            self.lifecycle.note_inherited(sequence, inherited, &given);
            // The app may have given responses before it failed in this batch.
            let has_responded = given.iter().any(Option::is_some);
            outcomes = Some(given);
            if let Some(call) = live
                .and(last_call)
                .filter(|_| has_responded && (was_usable || !self.lifecycle.is_halted()))
            {
                self.lifecycle.differences().tell(Event::Voted(call));
            }
        }
        if let Some(ordinal) = last_call {
            self.lifecycle.set_due(ordinal);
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
            self.lifecycle.diverged(&mut self.app, sequence).await;
        }
    }
}
