//! One whole sidecar, from its configuration to its graceful end.
//!
//! Command matters at both ends: nothing listens before disk and keys are known to be good, and
//! the gateway ends first, the driver second, so that what was accepted is answered.

pub mod program;
mod retention;
mod state_roots;
mod vote_recovery;

use std::fs::File;
use std::future::Future;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use byzantine_consensus::limits::{WINDOW, extended_frame_bytes, frame_bytes};
use byzantine_consensus::{Keys, Record};
use byzantine_proof::{Digest, FieldNames, Membership, ReplicaId};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use crate::admin::{Admin, Excerpts, Reporter, WaitingAdmin};
use crate::config::Behavior;
use crate::config::limits::buffered_bytes;
use crate::config::{self, Config, ConfigError};
use crate::driver::{self, CallHistory, DriverParts, Inbox, JournalLog, Snapshot, WorldParts};
use crate::enrolment::{Credentials, Enroller};
use crate::error::SidecarError;
use crate::executor::determinism::Inputs;
use crate::executor::{self, Executor, ExecutorParts, RestartPoints};
use crate::gateway::{Gateway, GatewayParts};
use crate::message::request::{Hosts, RequestRules};
use crate::message::response::Responder;
use crate::peers::{BodyLinks, Neighbourhood, PeerEvents, Peers};
use crate::runtime::interposer::{Interposer, Isolation};
use crate::runtime::listeners::{Listeners, bind};
use crate::runtime::process;
use crate::runtime::shutdown::Signals;
use crate::storage::blobs::BlobStore;
use crate::storage::directory;
use crate::storage::disk_space::{Room, RoomWatch};
use crate::storage::keystore::Keystore;
use crate::storage::ledger::Ledger;
use crate::storage::quarantine;
use crate::storage::snapshots::Snapshots;
use crate::submission::{AppHealth, Driver, ExecutorPort, OutcomeSender};
use crate::telemetry::Telemetry;
use crate::telemetry::status::EnrolmentStatus;
use crate::transfer::Transfer;
use vote_recovery::Memory;

/// How long the gateway may take to answer what it has accepted.
const DRAIN: Duration = Duration::from_secs(10);

/// Batches and outcomes between driver and executor; the driver keeps what does not fit.
const EXECUTION_QUEUE: usize = 64;

/// Runs a sidecar until SIGINT or SIGTERM, or until it cannot go on.
pub async fn run(config: Config, interposer: Box<dyn Interposer>) -> Result<(), SidecarError> {
    let signals = Signals::new()?;
    run_until(config, interposer, signals.first()).await
}

/// Runs a sidecar until `stop` resolves, or until it cannot go on.
pub async fn run_until(
    config: Config,
    interposer: Box<dyn Interposer>,
    stop: impl Future<Output = ()> + Send + 'static,
) -> Result<(), SidecarError> {
    config.check()?;
    process::prepare();
    let behavior = Behavior::of(&config)?;
    let lock = directory::claim(&config.data, behavior)?;
    // On Kubernetes the app starts as soon as the sidecar lives, member or not.
    let inputs = Inputs::open_with(&config.app, behavior)?;
    crate::executor::determinism::install_launcher(&config)?;
    state_roots::create(&config)?;
    let mut stop = Box::pin(stop);
    let (credentials, admin) = match &config.enrolment {
        None => (given(&config)?, None),
        Some(settings) => {
            let listener = bind(config.listen.admin, "administration")?;
            let enrolled = tokio::select! {
                enrolled = enrolled(&config, settings, &listener) => enrolled?,
                () = &mut stop => return Ok(()),
            };
            (enrolled, Some(listener))
        }
    };
    let _affirming = affirming(&config, &credentials)?;
    let foundation = Foundation::lay(config, behavior, credentials, lock)?;
    // Reading a long ledger takes time, in which clients had better be refused than kept waiting.
    let stores = foundation.stores()?;
    let listeners = Listeners::bind(&foundation.config, admin)?;
    let running = foundation.start(stores, listeners, inputs, Arc::from(interposer))?;
    running.until(stop).await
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
    let enroller = Enroller::new(config, settings, progress)?;
    let admin = WaitingAdmin {
        service: settings.service.clone(),
        replica: config.replica,
        progress: seen,
    };
    tokio::select! {
        credentials = enroller.run() => Ok(credentials),
        () = admin.serve(listener) => Err(SidecarError::AdministrationLost),
    }
}

/// Starts to tell the operator what only the volume has said so far; ends when dropped.
fn affirming(config: &Config, credentials: &Credentials) -> Result<JoinSet<()>, SidecarError> {
    let mut affirming = JoinSet::new();
    if let Some(settings) = config.enrolment.as_ref().filter(|_| !credentials.confirmed) {
        let (progress, _) = watch::channel(EnrolmentStatus::default());
        let enroller = Enroller::new(config, settings, progress)?;
        affirming.spawn(enroller.affirm(credentials.clone()));
    }
    Ok(affirming)
}

/// What must be good before anything listens.
struct Foundation {
    config: Config,
    behavior: Behavior,
    membership: Arc<Membership>,
    replica: ReplicaId,
    keys: Keystore,
    rules: RequestRules,
    /// Held until the process ends.
    lock: File,
}

/// What lies on disk, and what is told of it.
#[derive(Clone)]
struct Stores {
    telemetry: Arc<Telemetry>,
    ledger: Arc<Ledger>,
    blobs: Arc<BlobStore>,
    room: Arc<RoomWatch>,
    snapshots: Arc<Snapshots>,
    history: Arc<CallHistory>,
}

/// The ends of a started driver.
struct DriverEnds {
    gateway: Driver,
    bodies: Option<Arc<BodyLinks>>,
    port: ExecutorPort,
    transfer: Transfer,
    thread: std::thread::JoinHandle<Result<(), SidecarError>>,
}

/// A sidecar at work.
struct Running {
    gateway: Gateway,
    http: TcpListener,
    stop_driver: mpsc::Sender<()>,
    driver: oneshot::Receiver<Result<(), SidecarError>>,
    executor: tokio::task::JoinHandle<()>,
    transfer: tokio::task::JoinHandle<()>,
    admin: tokio::task::JoinHandle<()>,
    _lock: File,
}

impl Foundation {
    fn lay(
        config: Config,
        behavior: Behavior,
        credentials: Credentials,
        lock: File,
    ) -> Result<Self, SidecarError> {
        let Credentials {
            membership, keys, ..
        } = credentials;
        let replica = ReplicaId(config.replica);
        let members = membership.n();
        if config.peers.len() != members {
            let found = config.peers.len();
            return Err(SidecarError::PeerAddresses { found, members });
        }
        check_keys(&config, &membership, &keys)?;
        let rules = request_rules(&config, behavior, &membership)?;
        config.check_behavior(behavior)?;
        behavior.pin(&config.keys)?;
        Ok(Self {
            behavior,
            membership: Arc::new(membership),
            replica,
            keys,
            rules,
            lock,
            config,
        })
    }

    fn start(
        self,
        (stores, journal): (Stores, (JournalLog, Vec<Record>)),
        listeners: Listeners,
        inputs: Inputs,
        interposer: Arc<dyn Interposer>,
    ) -> Result<Running, SidecarError> {
        let (health, seen_health) = watch::channel(AppHealth::default());
        let (snapshot, seen_snapshot) = watch::channel(Snapshot::default());
        let (stop_driver, stop) = mpsc::channel(1);
        let admin = Admin {
            reporter: self.reporter(&stores, seen_health.clone()),
            telemetry: Arc::clone(&stores.telemetry),
            snapshot: seen_snapshot,
        };
        let seam = || Arc::clone(&interposer);
        let switches = (snapshot, stop);
        // Before the driver adds to it: it hands over the batches from here on.
        let tip = stores.ledger.tip();
        let restart_points = self.restart_points(&stores)?;
        let ends = self.drive(stores.clone(), journal, listeners.peer, seam(), switches)?;
        let executor = self.executor(stores.clone(), ends.port, inputs, health, seam());
        let executor = executor
            .starting_after(tip.sequence)
            .with_last_call(tip.ordinal)
            .with_restart_points(restart_points)
            .checking_replays(self.config.replay);
        Ok(Running {
            gateway: self
                .gateway(ends.gateway, interposer, stores.telemetry)
                .copying_bodies(ends.bodies)
                .watching(seen_health),
            http: listeners.http,
            stop_driver,
            driver: ended(ends.thread)?,
            executor: tokio::spawn(executor.run()),
            transfer: tokio::spawn(ends.transfer.run()),
            admin: tokio::spawn(admin.serve(listeners.admin)),
            _lock: self.lock,
        })
    }

    /// The journal and its records are the driver's alone.
    fn stores(&self) -> Result<(Stores, (JournalLog, Vec<Record>)), SidecarError> {
        let telemetry = Arc::new(Telemetry::new(&self.membership)?);
        let room = Arc::new(RoomWatch::new(self.config.data.clone()));
        let mut ledger = quarantine::ledger(&self.config.data, &self.membership, self.replica)?;
        if room.measure(0) != Room::Enough {
            ledger.compact()?;
        }
        let ledger = Arc::new(ledger);
        let blobs = Arc::new(self.blobs(&ledger)?);
        let memory = Memory {
            blobs: Arc::clone(&blobs),
            journal: self.config.data.join(directory::JOURNAL),
            members: self.membership.n(),
            mark: self.config.keys.join(directory::VOTE_MARK),
            replica: self.replica,
        };
        let journal = memory.open(&ledger, &telemetry)?;
        let stores = Stores {
            telemetry,
            snapshots: Arc::new(self.snapshots()?),
            history: Arc::new(CallHistory::new(Arc::clone(&ledger))),
            blobs,
            room,
            ledger,
        };
        Ok((stores, journal))
    }

    fn blobs(&self, ledger: &Ledger) -> Result<BlobStore, SidecarError> {
        let path = self.config.data.join("blobs");
        // What cannot be looked up stays.
        let in_ledger = |digest: &Digest| ledger.names_blob(digest).unwrap_or(true);
        let opened = BlobStore::open(path.clone(), in_ledger);
        opened.map_err(|source| SidecarError::DataDirectory { path, source })
    }

    /// Starts the links and the driver between them, the gateway and the executor.
    fn drive(
        &self,
        stores: Stores,
        (journal, records): (JournalLog, Vec<Record>),
        listener: TcpListener,
        interposer: Arc<dyn Interposer>,
        (snapshot, stop): (watch::Sender<Snapshot>, mpsc::Receiver<()>),
    ) -> Result<DriverEnds, SidecarError> {
        let (transfer, messages, commands) = self.transfer(&stores.ledger, &stores.snapshots);
        let (gateway, submissions) = Driver::channel(
            Arc::clone(&self.membership),
            Arc::clone(&stores.ledger),
            (Arc::clone(&stores.blobs), Arc::clone(&stores.room)),
            self.answer_timeout(),
        );
        let (executions, to_run) = mpsc::channel(EXECUTION_QUEUE);
        let (outcomes, from_executor) = OutcomeSender::channel(EXECUTION_QUEUE);
        let (diverged, heard_diverged) = watch::channel(None);
        let (peers, peer_events) = self.peers(listener, interposer.isolation(), &stores.blobs)?;
        let bodies = peers.bodies().cloned();
        let retained = self.retained(stores.snapshots, stores.room);
        let world = WorldParts {
            journal,
            ledger: stores.ledger,
            blobs: stores.blobs,
            history: stores.history,
            peers,
            behavior: self.behavior,
            executions,
            diverged,
            interposer,
            telemetry: stores.telemetry,
        };
        let inbox = Inbox {
            peers: peer_events,
            submissions,
            outcomes: from_executor,
            commands,
            stop,
        };
        let thread = driver::spawn(DriverParts {
            config: self.core(),
            authority: Arc::new(self.authority()),
            records,
            world,
            inbox,
            snapshot,
            transfer: messages,
            retained,
        })?;
        let port = ExecutorPort {
            executions: to_run,
            outcomes,
            diverged: heard_diverged,
        };
        Ok(DriverEnds {
            gateway,
            bodies,
            port,
            transfer,
            thread,
        })
    }

    /// How long a client may have to wait: its app's time, and a few changes of the primary.
    fn answer_timeout(&self) -> Duration {
        self.config.app.timeout + self.config.consensus.request_timeout * 12
    }

    fn core(&self) -> byzantine_consensus::Config {
        let consensus = &self.config.consensus;
        byzantine_consensus::Config {
            replica: self.replica,
            membership: Membership::clone(&self.membership),
            request_timeout: consensus.request_timeout,
            window: WINDOW,
            clock_bound: consensus.clock_bound,
            key_retention: self.config.http.key_retention,
            verdicts: Arc::new(self.responder()),
        }
    }

    fn authority(&self) -> Keys {
        let membership = Membership::clone(&self.membership);
        Keys::new(
            membership,
            self.keys.vote.clone(),
            self.keys.cosigner.clone(),
        )
    }

    fn peers(
        &self,
        listener: TcpListener,
        isolation: Isolation,
        blobs: &Arc<BlobStore>,
    ) -> Result<(Peers, PeerEvents), SidecarError> {
        let longest = match self.behavior {
            Behavior::V1 => frame_bytes,
            Behavior::V2 => extended_frame_bytes,
        };
        let limit = self.config.http.max_body_bytes;
        let neighbourhood = Neighbourhood {
            membership: Arc::clone(&self.membership),
            replica: self.replica,
            addresses: self.config.peers.clone(),
            isolation,
            longest_frame: longest(self.membership.n(), buffered_bytes(limit)),
        };
        let store = (buffered_bytes(limit) < limit).then(|| (Arc::clone(blobs), limit));
        Peers::start_streaming(neighbourhood, &self.keys.link, listener, store)
    }

    fn responder(&self) -> Responder {
        let dropped = self.config.http.drop_response_headers.iter();
        let dropped = dropped.map(String::as_str);
        Responder::new(
            self.membership.service().clone(),
            self.rules.clone(),
            dropped,
        )
    }

    fn restart_points(&self, stores: &Stores) -> Result<Option<RestartPoints>, SidecarError> {
        let (Some(settings), Some(store)) =
            (&self.config.directory, stores.snapshots.directories())
        else {
            return Ok(None);
        };
        let snapshots = (Arc::clone(store), Arc::clone(&stores.snapshots));
        RestartPoints::open(settings, snapshots, Arc::clone(&stores.telemetry)).map(Some)
    }

    fn executor(
        &self,
        stores: Stores,
        port: ExecutorPort,
        inputs: Inputs,
        health: watch::Sender<AppHealth>,
        interposer: Arc<dyn Interposer>,
    ) -> Executor {
        let telemetry = stores.telemetry;
        Executor::new(ExecutorParts {
            port,
            history: stores.history,
            snapshots: stores.snapshots,
            blobs: stores.blobs,
            room: stores.room,
            checkpoint_interval: self.config.consensus.checkpoint_interval,
            responder: self.responder(),
            app: self.config.app.clone(),
            inputs,
            host: self.host(),
            max_body_bytes: self.config.http.max_body_bytes,
            instance_record: self.config.data.join("app-instance"),
            outcome_log: self.config.data.join("outcomes"),
            left_out: self.config.data.join("left-out"),
            late_timeout: executor::LATE_TIMEOUT,
            health,
            interposer,
            observer: Box::new(move |took| telemetry.metrics().app_roundtrip(took)),
        })
    }

    fn gateway(
        &self,
        driver: Driver,
        interposer: Arc<dyn Interposer>,
        telemetry: Arc<Telemetry>,
    ) -> Gateway {
        let paths = self.config.http.unordered_paths.iter().cloned();
        let gateway = Gateway::new(GatewayParts {
            driver,
            rules: self.rules.clone(),
            key_retention: self.config.http.key_retention,
            transport: self.config.proofs.transport,
            cors_allow_origins: self.config.http.cors_allow_origins.clone(),
            loopback_ports: self.config.http.loopback_ports.clone(),
            interposer,
            replica: self.replica,
            telemetry,
        });
        gateway.passing(
            paths.collect(),
            self.config.app.address.clone(),
            self.host(),
        )
    }

    /// What the app sees as `Host` in the sidecar's own requests, and under version 1 in all.
    fn host(&self) -> String {
        if let Some(hosts) = self.rules.hosts() {
            return hosts.default_site().authority.clone();
        }
        let service = self.membership.service();
        format!("{}.{}", service.name(), service.namespace())
    }

    fn reporter(&self, stores: &Stores, health: watch::Receiver<AppHealth>) -> Reporter {
        Reporter {
            membership: Arc::clone(&self.membership),
            replica: self.replica,
            ledger: Arc::clone(&stores.ledger),
            snapshots: Arc::clone(&stores.snapshots),
            room: Arc::clone(&stores.room),
            health,
            behavior: self.behavior,
            state: self.config.app.state.kind,
            checkpoint_interval: self.config.consensus.checkpoint_interval,
            excerpts: Excerpts::new(&self.config.data),
        }
    }
}

impl Running {
    /// Serves until `stop` resolves; then the gateway finishes, then the driver, which also waits
    /// for other replicas that are stopping.
    async fn until(
        self,
        stop: impl Future<Output = ()> + Send + 'static,
    ) -> Result<(), SidecarError> {
        let draining = self.stop_driver.clone();
        let stop = async move {
            stop.await;
            // The channel has room for this one message, unless the driver has failed.
            let _ = draining.try_send(());
            drop(draining);
        };
        let gateway = self.gateway.serve(self.http, stop, DRAIN);
        tokio::pin!(gateway);
        let (mut driver, mut executor) = (self.driver, self.executor);
        let lost = Err(SidecarError::DriverLost);
        let ended = tokio::select! {
            () = &mut gateway => {
                drop(self.stop_driver);
                (&mut driver).await.unwrap_or(lost)
            }
            failed = &mut driver => failed.unwrap_or(Ok(())).and(lost),
            _ = &mut executor => Err(SidecarError::ExecutorLost),
        };
        executor.abort();
        self.transfer.abort();
        self.admin.abort();
        ended
    }
}

/// Resolves when the driver's thread has ended.
fn ended(
    thread: std::thread::JoinHandle<Result<(), SidecarError>>,
) -> Result<oneshot::Receiver<Result<(), SidecarError>>, SidecarError> {
    let (tell, ended) = oneshot::channel();
    let join = move || {
        let result = thread.join().unwrap_or(Err(SidecarError::DriverLost));
        // Nobody waits any more when the sidecar itself was dropped.
        let _ = tell.send(result);
    };
    let builder = std::thread::Builder::new().name("driver-watch".to_owned());
    builder
        .spawn(join)
        .map_err(|source| SidecarError::Thread { source })?;
    Ok(ended)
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

fn check_keys(
    config: &Config,
    membership: &Membership,
    keys: &Keystore,
) -> Result<(), SidecarError> {
    let replica = ReplicaId(config.replica);
    let Some(pinned) = membership.member(replica) else {
        let members = membership.n();
        return Err(SidecarError::NotAMember {
            replica: config.replica,
            members,
        });
    };
    let own = keys.member(replica);
    let pairs = [
        ("vote", own.vote, pinned.vote),
        ("cosigner", own.cosigner, pinned.cosigner),
        ("link", own.link, pinned.link),
    ];
    let foreign = pairs.iter().find(|(_, own, pinned)| own != pinned);
    foreign.map_or(Ok(()), |(key, _, _)| {
        Err(SidecarError::ForeignKey {
            key,
            directory: config.keys.clone(),
            replica: config.replica,
        })
    })
}

fn request_rules(
    config: &Config,
    behavior: Behavior,
    membership: &Membership,
) -> Result<RequestRules, SidecarError> {
    let http = &config.http;
    let rules = RequestRules::new(dropped_fields(config)?, http.max_body_bytes)
        .reserving(config.app.state.snapshot_path.as_deref());
    if behavior == Behavior::V1 {
        if !http.hosts.is_empty() {
            tracing::warn!("http.hosts is ignored: this service has behavior version 1");
        }
        return Ok(rules);
    }
    let hosts = if http.loopback_ports.is_empty() {
        Hosts::of(membership.service(), &http.hosts)
    } else {
        Hosts::local(&http.hosts)
    };
    let hosts = hosts.map_err(|_| ConfigError::Field {
        field: "http.hosts",
        found: http.hosts.join(", "),
        rule: "each entry is [scheme://]host[:port] in lower case",
    })?;
    Ok(rules.version_2(hosts))
}

fn dropped_fields(config: &Config) -> Result<FieldNames, SidecarError> {
    let names = &config.http.drop_request_headers;
    let fields = FieldNames::new(names.iter().map(String::as_str));
    let refused = |_| ConfigError::Field {
        field: "http.dropRequestHeaders",
        found: names.join(", "),
        rule: "header names",
    };
    Ok(fields.map_err(refused)?)
}
