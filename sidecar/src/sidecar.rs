//! One whole sidecar, from its configuration to its graceful end.
//!
//! Command matters at both ends: nothing listens before disk and keys are known to be good, and
//! the gateway ends first, the driver second, so that what was accepted is answered.

mod backups;
mod configuration;
pub mod copy;
mod fingerprint;
mod full_disk;
mod history;
mod identity;
mod kubectl_exec;
mod order_tool;
mod outcalls;
mod points;
pub mod program;
mod purging;
mod recover_tool;
mod retention;
mod state_roots;
mod successor;
mod switching;
mod tool;
mod volume_tool;
mod volumes;
mod vote_recovery;
mod voting;

use std::fs::File;
use std::future::Future;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::{self, Behavior};
use byzantine_base::error::SidecarError;
use byzantine_base::message::rules::{HttpRules, RulesHistory};
use byzantine_base::runtime::app_timers::AppTimers;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::listeners::{self, Listeners, bind};
use byzantine_base::runtime::process;
use byzantine_base::runtime::worker::Worker;
use byzantine_base::telemetry::Telemetry;
use byzantine_base::telemetry::status::{
    AppVersionStatus, EnrolmentState, EnrolmentStatus, Fingerprint,
};
use byzantine_behavior::Feature;
use byzantine_config::{Config, History};
use byzantine_consensus::{Approvals, Execution, Sequence};
use byzantine_executor::determinism::Inputs;
use byzantine_executor::{self as executor, Executor, ExecutorParts, MainProcess, UpstreamPorts};
use byzantine_gateway::{Front, Gateway, GatewayParts};
use byzantine_proof::{Chain, Configuration, Digest, Membership, ReplicaId};
use byzantine_store::app_volume::AppVolume;
use byzantine_store::behavior_record;
use byzantine_store::blobs::BlobStore;
use byzantine_store::configurations::Configurations;
use byzantine_store::differences::SharedDifferences;
use byzantine_store::directory;
use byzantine_store::disk_space::DiskMonitor;
use byzantine_store::growth::Growth;
use byzantine_store::inputs_record;
use byzantine_store::keystore::Keystore;
use byzantine_store::ledger::Ledger;
use byzantine_store::quarantine;
use byzantine_store::reader_record;
use byzantine_store::replay_settings::ReplaySettings;
use byzantine_store::restart_record;
use byzantine_store::scrub;
use byzantine_store::snapshots::Snapshots;
use byzantine_store::version_settings::VersionSettings;
use byzantine_store::versions::Versions;
use byzantine_submission::outcalls::OutcallExchange;
use byzantine_submission::readers::ReaderPort;
use byzantine_submission::reads::{AppRead, READ_QUEUE};
use byzantine_submission::restart_points::DuePoint;
use byzantine_submission::voids::VoidView;
use byzantine_submission::{AppHealth, ExecutorPort, OutcomeSender};
use configuration::{ActiveConfiguration, Opened};
pub use full_disk::run_as_process;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use crate::admin::{ConfiguredAdmin, WaitingAdmin, while_opening};
use crate::driver::{CallHistory, Inheritance, Offers, Proposal, Snapshot};
use crate::enrolment::{Credentials, Enroller};

/// How long the gateway may take to answer what it has accepted.
const DRAIN: Duration = Duration::from_secs(10);

/// Batches and outcomes between driver and executor; the driver keeps what does not fit.
const EXECUTION_QUEUE: usize = 64;

/// Runs a sidecar until `stop` resolves, or until it cannot go on.
pub async fn serve_until(
    config: Config,
    interposer: Box<dyn Interposer>,
    stop: impl Future<Output = ()> + Send + 'static,
) -> Result<(), SidecarError> {
    config.check()?;
    process::prepare();
    let mut stop = Box::pin(stop);
    tokio::select! {
        biased;
        waited = full_disk::until_writable(&config) => waited?,
        () = &mut stop => return Ok(()),
    }
    let config = inputs_record::apply(config)?;
    let behavior = behavior_record::to_start(&config)?;
    let lock = directory::claim(&config.data, behavior)?;
    let ports = UpstreamPorts::open(&config.outbound.upstreams)?;
    // On Kubernetes the app starts as soon as the sidecar lives, member or not.
    let library = behavior.library(config.app.label());
    let inputs = Inputs::open_version(&config.app, library, executor::has_own_keys(&config))?;
    let inputs = inputs.watching_outbound(&config)?;
    byzantine_executor::determinism::install_launcher(&config)?;
    state_roots::create(&config)?;
    let (credentials, admin) = match &config.enrolment {
        None => (given(&config)?, None),
        Some(settings) => {
            let listener = bind(listeners::addresses(&config).admin, "administration")?;
            let enrolled = tokio::select! {
                enrolled = enrolled(&config, settings, &listener) => enrolled?,
                () = &mut stop => return Ok(()),
            };
            (enrolled, Some(listener))
        }
    };
    let _affirming = affirming(&config, &credentials)?;
    // Reading a long ledger takes time, in which clients had better be refused than kept waiting.
    let lay = move || Foundation::lay(config, behavior, credentials.membership, lock);
    let (foundation, chain) = while_opening(admin.as_ref(), lay).await?;
    let opened = foundation.open(&chain, None)?;
    let listeners = Listeners::bind(&foundation.config, admin)?;
    let running = foundation.start(opened, listeners, (inputs, ports), Arc::from(interposer))?;
    let _maintenance = foundation.stores.maintenance(&foundation.config, &chain);
    let _backups = foundation.serve_backups(&chain, &running.shared);
    running.until(&foundation, stop).await
}

/// The credentials that lie ready.
fn given(config: &Config) -> Result<Credentials, SidecarError> {
    Ok(Credentials {
        membership: load_membership(&config.membership)?,
        keys: Keystore::load(&config.keys)?,
        confirmed: true,
    })
}

/// Waits until this replica is a member, and says meanwhile why it is not.
async fn enrolled(
    config: &Config,
    settings: &config::Enrolment,
    listener: &TcpListener,
) -> Result<Credentials, SidecarError> {
    let (progress, seen) = watch::channel(EnrolmentStatus::default());
    let enroller = Enroller::new(config, settings, progress.clone())?;
    let admin = WaitingAdmin {
        service: settings.service.clone(),
        replica: config.replica,
        progress: seen,
    };
    let foreign = inputs_record::foreign_secret(config)?;
    if let Some(detail) = foreign.clone() {
        tracing::error!(detail, "the replica does not start");
        let state = EnrolmentState::ForeignVolume;
        progress.send_replace(EnrolmentStatus { state, detail });
    }
    tokio::select! {
        credentials = enroller.run(), if foreign.is_none() => Ok(credentials),
        () = admin.serve(fingerprint::configured(config)?, listener) => Err(SidecarError::AdministrationLost),
    }
}

/// Starts to follow the operator, and to tell it what only the volume has said; ends when dropped.
fn affirming(config: &Config, credentials: &Credentials) -> Result<JoinSet<()>, SidecarError> {
    let mut affirming = JoinSet::new();
    if let Some(settings) = &config.enrolment {
        let enroller = || Enroller::new(config, settings, watch::Sender::default());
        affirming.spawn(enroller()?.follow(credentials.membership.clone()));
        if !credentials.confirmed {
            affirming.spawn(enroller()?.affirm(credentials.clone()));
        }
    }
    Ok(affirming)
}

/// What must be good before anything listens.
struct Foundation {
    config: Arc<Config>,
    /// The version that the service was created with.
    behavior: Behavior,
    replica: ReplicaId,
    rules: Arc<RulesHistory>,
    fingerprint: Fingerprint,
    version: Arc<VersionSettings>,
    /// Present if the ledger is public.
    published: Option<ReplaySettings>,
    stores: Stores,
    main: Option<Arc<MainProcess>>,
    /// Held until the process ends.
    _lock: File,
}

/// What lies on disk, and what is told of it.
#[derive(Clone)]
struct Stores {
    telemetry: Arc<Telemetry>,
    ledger: Arc<Ledger>,
    blobs: Arc<BlobStore>,
    disk: Arc<DiskMonitor>,
    growth: Arc<Growth>,
    app_volume: Arc<AppVolume>,
    versions: Arc<Versions>,
    /// The snapshots of this sidecar's app version.
    snapshots: Arc<Snapshots>,
    history: Arc<CallHistory>,
}

/// What connects each configuration's driver to the parts that outlive it.
struct Shared {
    interposer: Arc<dyn Interposer>,
    peer_port: Arc<TcpListener>,
    executions: mpsc::Sender<Execution>,
    offers: Option<Offers>,
    readers: Option<ReaderPort>,
    reads: mpsc::Sender<AppRead>,
    diverged: watch::Sender<Option<Sequence>>,
    health: watch::Receiver<AppHealth>,
    snapshot: watch::Sender<Snapshot>,
    /// The configurations so far.
    chain: watch::Sender<Chain>,
    /// The successor that this replica has been given.
    proposal: watch::Sender<Proposal>,
    /// The successor with which the executor wants to end a pause.
    verdict: watch::Sender<Option<Configuration>>,
    approvals: watch::Sender<Approvals>,
    version: watch::Sender<AppVersionStatus>,
    voids: watch::Sender<VoidView>,
    due_point: watch::Sender<Option<DuePoint>>,
    /// Absent without upstreams.
    outcalls: Option<Arc<OutcallExchange>>,
}

/// A sidecar at work.
struct Running {
    gateway: Gateway,
    http: TcpListener,
    stop_driver: mpsc::Sender<()>,
    shared: Shared,
    active: ActiveConfiguration,
    fronts: watch::Sender<Arc<Front>>,
    admins: watch::Sender<Arc<ConfiguredAdmin>>,
    executor: Worker,
    admin: tokio::task::JoinHandle<()>,
    _switch: JoinSet<()>,
}

impl Foundation {
    /// `membership` is that of epoch 0.
    fn lay(
        config: Config,
        behavior: Behavior,
        membership: Membership,
        lock: File,
    ) -> Result<(Self, Chain), SidecarError> {
        let http = behavior.http_settings(&config.http);
        let chain = Configurations::new(&config.keys).load(membership, http.clone())?;
        identity::check_addresses(&config, chain.current())?;
        identity::keys_for(&config, &chain)?;
        let rules = RulesHistory::new(HttpRules::of(&config, chain.at(0))?);
        if !chain.current().http().has(Feature::ClientHost) && !config.http.hosts.is_empty() {
            tracing::warn!("http.hosts is ignored: this service has behavior version 1");
        }
        for warning in config.warnings() {
            tracing::warn!(detail = warning, "a setting is risky");
        }
        if chain.configurations().all(|it| *it.http() != http) {
            tracing::info!("the agreed HTTP settings apply in place of those in the file");
        }
        behavior.check(&config)?;
        behavior_record::pin(behavior, &config.keys)?;
        inputs_record::pin(&config)?;
        restart_record::pin_default(&config)?;
        let foundation = Self {
            published: ReplaySettings::published(&config)?,
            behavior,
            stores: Stores::open(&config, &chain, behavior)?,
            replica: ReplicaId(config.replica),
            rules: Arc::new(rules),
            fingerprint: fingerprint::configured(&config)?,
            version: Arc::new(VersionSettings::open(&config)?),
            main: MainProcess::of(&config),
            config: Arc::new(config),
            _lock: lock,
        };
        restart_record::pin_rule(&foundation.config)?;
        reader_record::pin(&foundation.config)?;
        (foundation.stores).note_origin(&foundation.config, chain.current());
        Ok((foundation, chain))
    }

    fn differences(&self) -> Arc<SharedDifferences> {
        Arc::clone(self.stores.snapshots.differences())
    }

    fn start(
        &self,
        opened: Opened<'_>,
        listeners: Listeners,
        (inputs, ports): (Inputs, Option<UpstreamPorts>),
        interposer: Arc<dyn Interposer>,
    ) -> Result<Running, SidecarError> {
        let (health, seen_health) = watch::channel(AppHealth::default());
        let (stop_driver, stop) = mpsc::channel(1);
        let (executions, to_run) = mpsc::channel(EXECUTION_QUEUE);
        let (sent_outcomes, outcomes) = OutcomeSender::channel(EXECUTION_QUEUE);
        let (reads, to_read) = mpsc::channel(READ_QUEUE);
        let shared = Shared {
            interposer,
            peer_port: Arc::new(listeners.peer),
            executions,
            offers: self.offers(),
            readers: self.reader_port(),
            reads,
            diverged: watch::Sender::new(None),
            health: seen_health,
            snapshot: watch::Sender::new(self.first_status()),
            chain: watch::Sender::new(opened.chain().clone()),
            proposal: watch::Sender::default(),
            verdict: watch::Sender::default(),
            approvals: watch::Sender::default(),
            version: watch::Sender::default(),
            voids: watch::Sender::default(),
            due_point: watch::Sender::default(),
            outcalls: ports.is_some().then(Arc::default),
        };
        let port = ExecutorPort {
            executions: to_run,
            outcomes: sent_outcomes,
            diverged: shared.diverged.subscribe(),
            reads: to_read,
            offers: shared
                .offers
                .as_ref()
                .map(|offers| offers.newest.subscribe()),
            readers: shared.readers.clone(),
            chain: shared.chain.subscribe(),
            health,
            voids: shared.voids.clone(),
            due_point: shared.due_point.clone(),
        };
        let (switching, switch) = self.switching(&shared);
        let executor = Executor::new(self.executor_parts(&shared, port, switching, ports), inputs)?;
        let active = opened.start(&shared, Inheritance::first(outcomes, stop))?;
        let fronts = watch::Sender::new(Arc::clone(&active.front));
        let admins = watch::Sender::new(Arc::clone(&active.admin));
        let gateway = self.gateway(&active.gateway, fronts.subscribe());
        Ok(Running {
            gateway: gateway.watching(shared.health.clone(), self.differences()),
            http: listeners.http,
            stop_driver,
            executor: Worker::spawn("executor", executor.run())?,
            admin: tokio::spawn(ConfiguredAdmin::serve(admins.subscribe(), listeners.admin)),
            shared,
            active,
            fronts,
            admins,
            _switch: switch,
        })
    }

    fn offers(&self) -> Option<Offers> {
        self.config.app.executes_tentatively().then(|| Offers {
            app: self.config.app.clone(),
            newest: watch::Sender::default(),
        })
    }

    fn reader_port(&self) -> Option<ReaderPort> {
        Some(ReaderPort {
            paths: self.config.reader_paths()?.clone(),
            outvoted: watch::Sender::default(),
            sockets: watch::Sender::default(),
        })
    }

    fn first_status(&self) -> Snapshot {
        Snapshot {
            rejoining: self.config.enrolment.is_some(),
            ..Snapshot::default()
        }
    }

    /// Call this before the driver adds to the ledger, because it hands over the batches from there on.
    fn executor_parts(
        &self,
        shared: &Shared,
        port: ExecutorPort,
        switching: executor::Switching,
        ports: Option<UpstreamPorts>,
    ) -> ExecutorParts {
        let (stores, tip) = (self.stores.clone(), self.stores.ledger.tip());
        ExecutorParts {
            config: Arc::clone(&self.config),
            behavior: self.behavior,
            rules: Arc::clone(&self.rules),
            port,
            history: stores.history,
            tip: (tip.sequence, tip.ordinal),
            snapshots: stores.snapshots,
            blobs: stores.blobs,
            disk: stores.disk,
            telemetry: stores.telemetry,
            main: self.main.clone(),
            upstreams: ports.zip(shared.outcalls.clone()),
            switching,
            late_timeout: executor::LATE_TIMEOUT,
            interposer: Arc::clone(&shared.interposer),
        }
    }

    fn gateway(&self, parts: &GatewayParts, fronts: watch::Receiver<Arc<Front>>) -> Gateway {
        let paths = self.config.http.unordered_paths.iter().cloned();
        let host = self.rules.at(Sequence(0)).host.clone();
        let gate = self.main.as_ref().map(|it| it.gate.clone());
        let provided = self.config.app.determinism.as_ref();
        let timers = provided.map_or_default(|it| AppTimers::of(&it.page));
        let app = (self.config.app.address.clone(), gate, timers);
        Gateway::following(parts, fronts).passing_through(paths.collect(), app, host)
    }
}

impl Stores {
    /// Starts the background work on the stores, which ends when it is dropped.
    fn maintenance(&self, config: &Config, chain: &Chain) -> JoinSet<()> {
        let (mut tasks, ledger, blobs) = (JoinSet::new(), &self.ledger, &self.blobs);
        tasks.spawn(scrub::check_all(Arc::clone(ledger), Arc::clone(blobs)));
        tasks.spawn(scrub::recheck_damaged(
            Arc::clone(ledger),
            Arc::clone(blobs),
        ));
        if let Some(archiver) = self.archiver(config, chain) {
            tasks.spawn(archiver.run());
        }
        tasks.spawn(volumes::export(self.clone()));
        tasks
    }

    /// The ledger belongs to the membership of epoch 0 for good.
    fn open(config: &Config, chain: &Chain, behavior: Behavior) -> Result<Self, SidecarError> {
        let membership = &Arc::new(chain.at(0).membership().clone());
        let is_only_copy = config.replica == 0 && chain.current().membership().n() == 1;
        let telemetry = Arc::new(Telemetry::new(membership)?);
        telemetry.expect_outcalls(config.outbound.upstreams.iter().map(|it| &*it.name));
        let disk = Arc::new(DiskMonitor::new(config.data.clone()));
        let compacts = disk.compacts_at_start(config.ledger.history == History::Bounded);
        let replica = ReplicaId(config.replica);
        let open = || {
            quarantine::ledger(&config.data, membership, replica, is_only_copy, compacts)
                .inspect(|it| history::configure(it, config, chain))
        };
        let mut ledger = open()?;
        if compacts && let Err(error) = history::shrink(&mut ledger) {
            // Compaction needs space too, and the store is unusable after a failed write.
            tracing::warn!(%error, "cannot compact the ledger");
            drop(ledger);
            ledger = open()?;
        }
        // A service of behavior version 1 must be able to go back to a release of ledger format 7.
        if behavior.has(Feature::GroupedIndex) {
            ledger.defer_index()?;
        }
        let (ledger, path) = (Arc::new(ledger), config.data.join("blobs"));
        // What cannot be looked up stays.
        let in_ledger = |digest: &Digest| ledger.names_blob(digest).unwrap_or(true);
        let versions = Arc::new(Versions::new(config));
        let blobs = BlobStore::open(path.clone(), in_ledger);
        let blobs = blobs.map(|it| it.packing(behavior.has(Feature::PackedBodies)));
        Ok(Self {
            growth: Arc::new(Growth::open(&config.data)),
            app_volume: Arc::new(AppVolume::of(config)),
            blobs: Arc::new(blobs.map_err(|source| SidecarError::DataDirectory { path, source })?),
            snapshots: versions.snapshots(config.app.label())?,
            versions,
            history: Arc::new(CallHistory::new(Arc::clone(&ledger))),
            telemetry,
            disk,
            ledger,
        })
    }
}

impl Running {
    /// Serves until `stop` resolves; then the gateway finishes, then the driver, which also waits
    /// for other replicas that are stopping, and then the app.
    async fn until(
        self,
        foundation: &Foundation,
        stop: impl Future<Output = ()> + Send + 'static,
    ) -> Result<(), SidecarError> {
        let draining = self.stop_driver.clone();
        let store = foundation.stores.snapshots.directories();
        let last_point = store.map(|store| points::LastPointTaker {
            store: Arc::clone(store),
            chain: self.shared.chain.subscribe(),
            health: self.shared.health.clone(),
            is_in_pod: foundation.config.enrolment.is_some(),
        });
        let (taker, (signal, signaled)) = (last_point.clone(), tokio::sync::oneshot::channel());
        let stop = async move {
            stop.await;
            taker.iter().for_each(points::LastPointTaker::begin);
            // The receiver is gone only if the sidecar has failed.
            let _ = signal.send(tokio::time::Instant::now());
            // The channel has room for this one message, unless the driver has failed.
            let _ = draining.try_send(());
            drop(draining);
        };
        let gateway = self.gateway.serve(self.http, stop, DRAIN);
        let gateway = async move {
            gateway.await;
            if let (Some(last_point), Ok(signaled)) = (last_point, signaled.await) {
                last_point.finish(signaled).await;
            }
        };
        let (mut active, mut executor) = (self.active, self.executor);
        let drivers = async move {
            while let Some(next) = active.next(foundation, &self.shared).await? {
                self.fronts.send_replace(Arc::clone(&next.front));
                self.admins.send_replace(Arc::clone(&next.admin));
                active = next;
            }
            Ok(())
        };
        tokio::pin!(gateway, drivers);
        let ended = tokio::select! {
            biased;
            failed = &mut drivers => failed.and(Err(SidecarError::DriverLost)),
            () = &mut gateway => {
                drop(self.stop_driver);
                drivers.await
            }
            () = executor.ended() => Err(SidecarError::ExecutorLost),
        };
        executor.stop().await;
        if let Some(main) = foundation.main.clone().filter(|_| ended.is_ok()) {
            main.leave().await;
        }
        self.admin.abort();
        ended
    }
}

fn load_membership(path: &Path) -> Result<Membership, SidecarError> {
    let text = std::fs::read_to_string(path);
    let text = text.map_err(|source| SidecarError::MembershipUnreadable {
        path: path.to_owned(),
        source,
    })?;
    Membership::parse(&text).map_err(|source| SidecarError::Membership {
        path: path.to_owned(),
        source,
    })
}
