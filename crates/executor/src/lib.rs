//! Runs ordered requests on the app, strictly in order, and turns its responses into answers.
//!
//! The app gets a call only after all calls before it. An answer that this replica cannot know,
//! because the response was lost in a crash or came too late, is reported as lost and never
//! guessed. The other replicas settle it, and an app whose state is in doubt is rebuilt first.
//!
//! [`Executor`] takes batches from the driver and runs their calls. `Lifecycle` owns the app, and gives
//! it an instance that has every earlier call. `Caller` speaks HTTP to that instance.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

mod acknowledged;
mod app;
mod audit;
mod backup_copy;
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
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

pub use acknowledged::{AcknowledgedWrites, count_acknowledged};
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
use byzantine_base::config::{Behavior, Config};
use byzantine_base::error::SidecarError;
use byzantine_base::message::response::AppResponse;
use byzantine_base::message::rules::RulesHistory;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::telemetry::Telemetry;
use byzantine_config::Connections;
use byzantine_consensus::{Execution, Sequence};
use byzantine_recovery::differences::Event;
use byzantine_store::blobs::BlobStore;
use byzantine_store::disk_space::DiskMonitor;
use byzantine_store::restart_record;
use byzantine_store::serving_record::ServingRecord;
use byzantine_store::snapshots::Snapshots;
use byzantine_store::versions::{self, INSTANCE_RECORD, OUTCOMES, REUSE_ENDED};
use byzantine_submission::outcalls::OutcallExchange;
use byzantine_submission::reads::AppRead;
use byzantine_submission::{ExecutorPort, History};
use determinism::Inputs;
pub use doctor::{SoloApp, SoloFailure, SoloOutcall, SoloResponse};
use history_notice::HistoryNotice;
use lifecycle::Lifecycle;
pub use lifecycle::backoff::RebuildBackoff;
use lifecycle::directory::Directory;
pub use lifecycle::served_databases::{APP_INPUTS, SERVED_DATABASES, ServedDatabases};
pub use lifecycle::served_record::{SERVED_AFTER_DIFFERENCES, SERVED_RECORD};
use outcome_log::OutcomeLog;
use readers::Readers;
use replay::Replayer;
use snapshots::SnapshotSchedule;
pub use switch::{Switching, has_own_keys};
use tentative::Tentative;

/// For the fuzzer: the response that the executor takes from these bytes without the HTTP library,
/// and whether it keeps the connection.
pub fn plain_response(bytes: &[u8], is_head: bool) -> Option<(AppResponse, bool)> {
    let plain = app::plain::response(bytes, is_head).ok()?;
    Some((plain.response, plain.is_open))
}

/// What an executor is made of.
pub struct ExecutorParts {
    /// The sidecar's configuration.
    pub config: Arc<Config>,
    /// The behavior version with which the service was created.
    pub behavior: Behavior,
    /// The HTTP rules of each configuration.
    pub rules: Arc<RulesHistory>,
    /// Its channels.
    pub port: ExecutorPort,
    /// Every call ever handed over, as far back as it is kept.
    pub history: Arc<dyn History>,
    /// The last batch and the last call in the ledger, up to which the app is brought at startup.
    pub tip: (Sequence, u64),
    /// The snapshots of this app version.
    pub snapshots: Arc<Snapshots>,
    /// Long bodies of requests and answers.
    pub blobs: Arc<BlobStore>,
    /// How full the disk is.
    pub disk: Arc<DiskMonitor>,
    /// Receives metrics, and why an answer may be outvoted.
    pub telemetry: Arc<Telemetry>,
    /// Present for a `Directory` app.
    pub main: Option<Arc<MainProcess>>,
    /// Where the app makes its outcalls, and where their records arrive.
    pub upstreams: Option<(UpstreamPorts, Arc<OutcallExchange>)>,
    /// Says which batches belong to this app version.
    pub switching: Switching,
    /// How long the app may take for one call before its state counts as unknown: [`LATE_TIMEOUT`].
    pub late_timeout: Duration,
    /// Alters the app's responses in tests; honest otherwise.
    pub interposer: Arc<dyn Interposer>,
}

impl ExecutorParts {
    fn caller(&mut self, inputs: Inputs, records: &Path) -> Caller {
        let (app, first) = (&self.config.app, self.rules.at(Sequence(0)));
        let (host, responder) = (first.host.clone(), first.responder.clone());
        let client = AppClient::new(app.address.clone(), host, responder.clone(), app.timeout);
        client.follow(Arc::clone(&self.rules));
        if self.config.connections == Connections::Reuse {
            client.reuse().declare(Some(records.join(REUSE_ENDED)));
        }
        let telemetry = Arc::clone(&self.telemetry);
        let mut caller = Caller::new(CallerParts {
            instances: Instances::of(app, records.join(INSTANCE_RECORD)),
            app: app.clone(),
            client,
            inputs,
            responder,
            blobs: Arc::clone(&self.blobs),
            observer: Box::new(move |took| telemetry.metrics().app_roundtrip(took)),
            late_timeout: self.late_timeout,
        });
        if let Some(main) = self.main.take() {
            caller.instances().set_main(main);
            *caller.serving() = ServingRecord::open(&self.config.data, app.label());
        }
        if let Some((ports, exchange)) = self.upstreams.take() {
            let records = Records::Replica(exchange, Arc::clone(&self.history));
            let log = OutcallLog {
                records,
                blobs: Arc::clone(&self.blobs),
            };
            let (waiting, telemetry) = (caller.inputs().upstreams(), Arc::clone(&self.telemetry));
            caller.set_outcalls(Outcalls::new(ports, waiting, log, Some(telemetry)));
        }
        caller
    }
}

/// The executor of one replica.
pub struct Executor {
    port: ExecutorPort,
    /// The unordered reads that wait for earlier calls. The consensus core limits their number.
    unordered_reads: Vec<AppRead>,
    lifecycle: Lifecycle,
    snapshots: SnapshotSchedule,
    history: Arc<dyn History>,
    history_notice: HistoryNotice,
    blobs: Arc<BlobStore>,
    disk: Arc<DiskMonitor>,
    interposer: Arc<dyn Interposer>,
    outcome_log: PathBuf,
    switching: Switching,
    /// Without it, the app gets only committed batches.
    tentative: Option<Tentative>,
    telemetry: Arc<Telemetry>,
    /// Since when a backup has waited for a copy of the app's files.
    copy_wanted_since: Option<tokio::time::Instant>,
}

impl Executor {
    /// An executor that has not looked at the app yet. `inputs` give the app its time and randomness.
    pub fn new(mut parts: ExecutorParts, inputs: Inputs) -> Result<Self, SidecarError> {
        let config = Arc::clone(&parts.config);
        let records = versions::directory(&config.data, config.app.label());
        let mut app = parts.caller(inputs, &records);
        let directory = match (
            restart_record::settings(&config)?,
            parts.snapshots.directories(),
        ) {
            (Some(settings), Some(store)) => {
                let readers = Readers::open(&parts, store, &mut app)?;
                Some(Directory::open(&settings, store, readers, &parts)?)
            }
            _ => None,
        };
        let health = Health::new(parts.port.health.clone()).naming(app.client());
        let stores = (
            Replayer::new(&parts, &records),
            Arc::clone(&parts.snapshots),
        );
        let mut history_notice = HistoryNotice::new(&config.app);
        history_notice.note(parts.tip.1);
        let (offers, metrics) = (parts.port.offers.take(), parts.telemetry.metrics());
        Ok(Self {
            lifecycle: Lifecycle::new((app, health), stores, directory, &records, parts.tip),
            snapshots: SnapshotSchedule::new(&parts),
            tentative: offers.map(|offers| Tentative::new(offers, metrics)),
            unordered_reads: Vec::new(),
            outcome_log: records.join(OUTCOMES),
            history_notice,
            port: parts.port,
            history: parts.history,
            blobs: parts.blobs,
            disk: parts.disk,
            interposer: parts.interposer,
            switching: parts.switching,
            telemetry: parts.telemetry,
            copy_wanted_since: None,
        })
    }

    fn set_live(&mut self, batch: Option<&Execution>) {
        if let Some(outcalls) = self.lifecycle.app.outcalls() {
            outcalls.set_live(batch);
        }
    }

    /// Runs until the driver stops, or the disk fails: nothing may be executed unnoted.
    pub async fn run(mut self) {
        let mark = self.lifecycle.marks.early_mark();
        let marking = mark.follow(self.port.diverged.clone());
        let stopped = tokio::select! {
            biased;
            never = marking => match never {},
            stopped = self.follow_roles() => stopped,
        };
        if let Err(error) = stopped {
            let path = self.outcome_log.display();
            tracing::error!(%error, %path, "cannot record outcomes, so execution has stopped; free disk space or \
                        repair the disk, then restart this replica");
        }
    }

    /// Executes batches until the driver stops, beginning with `first` if there is one.
    async fn serve(&mut self, first: Option<Execution>, log: &mut OutcomeLog) -> io::Result<()> {
        if self.lifecycle.applied().is_none() {
            self.tidy_after_abort().await;
            self.lifecycle.bring_up_to_date().await;
        }
        if let Some(execution) = first
            && !self.take(execution, log).await?
        {
            return Ok(());
        }
        let mut roles = self.switching.roles.clone();
        let mut checks = tokio::time::interval(self.lifecycle.app.instances().check_interval());
        checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let is_idle = self.port.executions.is_empty();
            if is_idle {
                self.lifecycle.catch_up().await;
                self.tend_readers().await;
            }
            self.serve_unordered_reads().await;
            self.copy_for_backup().await;
            if is_idle {
                self.lifecycle.begin_idle()?;
            }
            tokio::select! {
                Some(read) = self.port.reads.recv() => self.unordered_reads.push(read),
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
                () = roles.changed() => checks.reset_immediately(),
                _ = checks.tick() => if !self.is_resting() {
                    self.lifecycle.check_app().await;
                    self.lifecycle.publish_void_view().await;
                    self.snapshots.while_idle(&mut self.lifecycle).await;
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
        self.lifecycle.review_differences().await;
        self.lifecycle.count_votes(&execution).await;
        self.snapshots.before(&execution, &mut self.lifecycle).await;
        self.lifecycle.begin_batch(&execution);
        let last_call = execution.items.iter().rev().find_map(ordinal);
        let mut outcomes = None;
        if let Some(recorded) = &execution.recorded {
            let inherited = self.lifecycle.inherited_writes(&execution);
            self.lifecycle.note_inherited(sequence, inherited, recorded);
            self.lifecycle.note_given(&execution, 0, recorded);
        } else {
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
            self.lifecycle.diverged(sequence).await;
        }
    }
}
