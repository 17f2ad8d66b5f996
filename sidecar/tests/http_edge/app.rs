//! An app that counts, and can be told to crash, hang or wait; and an executor in front of it.

use std::net::SocketAddr;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::config::Behavior;
use byzantine_base::config::Config;
use byzantine_base::config::{App as AppConfig, AppState, ReplayCheck, StateKind};
use byzantine_base::message::response::Responder;
use byzantine_base::message::rules::{HttpRules, RulesHistory};
use byzantine_base::runtime::interposer::Honest;
use byzantine_base::telemetry::Telemetry;
use byzantine_config::{Connections, ReadPaths};
use byzantine_consensus::{
    Body, Execution, ExecutionItem, Judgement, Outcome, Place, Request, Sequence, UnixMillis,
};
use byzantine_executor::determinism::Inputs;
use byzantine_executor::switch_role::Roles;
use byzantine_executor::{Executor, ExecutorParts, Switching};
use byzantine_proof::{Chain, Configuration, Digest, ReplicaId, ResponseLeaf};
use byzantine_store::blobs::BlobStore;
use byzantine_store::disk_space::DiskMonitor;
use byzantine_store::ledger::{Ledger, LedgerError};
use byzantine_store::snapshots::Snapshots;
use byzantine_store::version_settings::VersionSettings;
use byzantine_store::versions::Versions;
use byzantine_submission::{AppHealth, ExecutorPort, History, OutcomeSender};
use byzantine_test_support::{PATIENCE, eventually_async, free_address};
use http::{Response, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::{Barrier, mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};

use crate::service::{membership, rules};

/// `app.timeout` in the tests of calls that exceed it. The others allow [`LATE_TIMEOUT`].
pub(crate) const TIMEOUT: Duration = Duration::from_millis(300);

/// How long a call may take before the app's state counts as unknown.
pub(crate) const LATE_TIMEOUT: Duration = Duration::from_secs(2);

/// What an app has in memory, or on its disk.
#[derive(Debug, Default)]
pub(crate) struct State {
    /// The ordinals executed, in order.
    pub(crate) ordinals: Vec<u64>,
    /// Calls that change something.
    pub(crate) count: u64,
    /// The last ordinal and what it was answered.
    last: (u64, String),
    /// Break the connection at this ordinal once: before or after executing.
    pub(crate) break_before: Option<u64>,
    pub(crate) break_after: Option<u64>,
    /// Never answer this ordinal, and note that it arrived.
    pub(crate) stall_at: Option<u64>,
    pub(crate) stalled: bool,
    /// Calls of `/hang` that have arrived.
    pub(crate) hangs: usize,
    /// Connections accepted.
    pub(crate) connections: usize,
    /// Headers of the last call.
    pub(crate) seen: Option<http::HeaderMap>,
}

pub(crate) type Shared = Arc<Mutex<State>>;

/// A running process of the app.
pub(crate) struct Process(JoinHandle<()>);

impl Drop for Process {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Process {
    pub(crate) async fn start(address: SocketAddr, state: &Shared) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let (state, barrier) = (Arc::clone(state), Arc::new(Barrier::new(2)));
        Self(tokio::spawn(async move {
            // Dropped with the task: a killed process closes its connections.
            let mut connections = JoinSet::new();
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                state.lock().unwrap().connections += 1;
                let (state, barrier) = (Arc::clone(&state), Arc::clone(&barrier));
                let service = service_fn(move |request| {
                    answer(Arc::clone(&state), Arc::clone(&barrier), request)
                });
                let http = hyper::server::conn::http1::Builder::new();
                connections.spawn(http.serve_connection(TokioIo::new(stream), service));
            }
        }))
    }

    /// Stops it and waits until its connections are closed.
    pub(crate) async fn kill(mut self) {
        self.0.abort();
        let _ = (&mut self.0).await;
    }
}

/// An error makes hyper close the connection without a response.
async fn answer(
    state: Shared,
    barrier: Arc<Barrier>,
    request: http::Request<Incoming>,
) -> Result<Response<Full<Bytes>>, std::io::Error> {
    let (head, body) = request.into_parts();
    let _ = body.collect().await;
    match head.uri.path() {
        "/healthz" => return Ok(Response::new(Full::default())),
        "/applied" => {
            let json = format!("{{\"ordinal\":{}}}", state.lock().unwrap().last.0);
            return Ok(Response::new(Full::from(json)));
        }
        "/hang" => {
            state.lock().unwrap().hangs += 1;
            std::future::pending::<()>().await;
        }
        "/break" => return Err(std::io::ErrorKind::ConnectionReset.into()),
        "/slow" => tokio::time::sleep(TIMEOUT * 2).await,
        "/meet" => {
            barrier.wait().await;
        }
        _ => {}
    }
    let ordinal = head.headers["byzantine-ordinal"]
        .to_str()
        .unwrap()
        .parse()
        .unwrap();
    if stalls(&state, ordinal) {
        std::future::pending::<()>().await;
    }
    let text = execute(&state, &head, ordinal)?;
    let is_refused = head.uri.path() == "/first" && text != "1";
    let mut response = Response::new(Full::from(text));
    if head.uri.path() == "/teapot" || is_refused {
        *response.status_mut() = StatusCode::IM_A_TEAPOT;
    }
    Ok(response)
}

/// Waits until the call at which the app stalls has arrived.
pub(crate) async fn until_stalled(state: &Shared) {
    eventually_async("the stalling call", || state.lock().unwrap().stalled).await;
}

fn stalls(state: &Shared, ordinal: u64) -> bool {
    let mut state = state.lock().unwrap();
    state.stalled |= state.stall_at == Some(ordinal);
    state.stalled
}

fn execute(state: &Shared, head: &http::request::Parts, ordinal: u64) -> std::io::Result<String> {
    let broken = || std::io::Error::from(std::io::ErrorKind::ConnectionReset);
    let mut state = state.lock().unwrap();
    state.seen = Some(head.headers.clone());
    if state.break_before.take_if(|at| *at == ordinal).is_some() {
        return Err(broken());
    }
    // As a durable app does: a call that comes again is answered from the disk.
    if state.last.0 != ordinal {
        state.ordinals.push(ordinal);
        state.count += u64::from(head.method == "POST");
        state.last = (ordinal, state.count.to_string());
    }
    if state.break_after.take_if(|at| *at == ordinal).is_some() {
        return Err(broken());
    }
    Ok(state.last.1.clone())
}

/// All calls handed to the executor, and whether they came from peers.
#[derive(Default)]
struct Calls(Mutex<Vec<Execution>>, AtomicBool);

impl History for Calls {
    fn calls_from(&self, sequence: Sequence, limit: usize) -> Result<Vec<Execution>, LedgerError> {
        let calls = self.0.lock().unwrap();
        let later = calls.iter().filter(|call| call.sequence >= sequence);
        Ok(later.take(limit).cloned().collect())
    }

    fn batch_of_call(&self, _: u64) -> Result<Sequence, LedgerError> {
        Ok(Sequence(0))
    }

    fn was_fetched(&self, _: Sequence) -> bool {
        self.1.load(Ordering::Relaxed)
    }
}

/// What the executor shares with the driver.
struct Storage {
    calls: Arc<Calls>,
    snapshots: Arc<Snapshots>,
    snapshot_path: Option<String>,
    read_paths: ReadPaths,
    connections: Connections,
    behavior: Behavior,
    chain: watch::Sender<Chain>,
    successor: watch::Sender<Option<Configuration>>,
    /// It measures whatever the link [`DISK`] points to.
    disk: Arc<DiskMonitor>,
}

const DISK: &str = "disk";

impl Storage {
    fn new(directory: &Path) -> Self {
        symlink(directory, directory.join(DISK)).unwrap();
        Self {
            calls: Arc::default(),
            snapshots: Arc::new(Snapshots::open(directory.join("snapshots")).unwrap()),
            snapshot_path: None,
            read_paths: ReadPaths::default(),
            connections: Connections::PerCall,
            behavior: Behavior::LATEST,
            chain: watch::Sender::new(Chain::new(
                membership(),
                byzantine_test_support::http_settings(),
            )),
            successor: watch::Sender::default(),
            disk: Arc::new(DiskMonitor::new(directory.join(DISK))),
        }
    }
}

/// An executor, its app, and the driver's ends.
pub(crate) struct Bench {
    pub(crate) address: SocketAddr,
    pub(crate) health: watch::Receiver<AppHealth>,
    pub(crate) diverged: watch::Sender<Option<Sequence>>,
    executions: mpsc::Sender<Execution>,
    outcomes: mpsc::Receiver<(Sequence, Vec<Outcome>)>,
    storage: Storage,
    kind: StateKind,
    concurrent_reads: bool,
    timeout: Duration,
    replay: Option<ReplayCheck>,
    next: (u64, u64),
    instances: u64,
    directory: TempDir,
    executor: JoinHandle<()>,
}

impl Bench {
    /// An app that is not started yet.
    pub(crate) fn new(kind: StateKind) -> Self {
        Self::reading(kind, false)
    }

    /// The same, whose reads may run at once.
    pub(crate) fn reading(kind: StateKind, concurrent_reads: bool) -> Self {
        let address = free_address();
        let directory = tempfile::tempdir().unwrap();
        let storage = Storage::new(directory.path());
        let app = (address, kind, concurrent_reads, LATE_TIMEOUT);
        let started = start_executor(app, directory.path(), &storage, (Sequence(0), 0, None));
        let (executions, outcomes, diverged, health, executor) = started;
        let (next, instances) = ((1, 1), 0);
        Self {
            address,
            health,
            diverged,
            executions,
            outcomes,
            storage,
            kind,
            concurrent_reads,
            timeout: LATE_TIMEOUT,
            replay: None,
            next,
            instances,
            directory,
            executor,
        }
    }

    /// The same, whose history has the outcomes of each batch as certified.
    pub(crate) fn checking(kind: StateKind, replay: ReplayCheck) -> Self {
        let mut bench = Self::new(kind);
        bench.replay = Some(replay);
        bench.restart_executor();
        bench
    }

    /// The same, whose app has snapshots, and whose batches all come from peers.
    pub(crate) fn catching_up(kind: StateKind) -> Self {
        let mut bench = Self::new(kind);
        bench.storage.calls.1.store(true, Ordering::Relaxed);
        bench.storage.snapshot_path = Some("/applied".into());
        bench.restart_executor();
        bench
    }

    /// The same, with reused connections.
    pub(crate) fn reusing(kind: StateKind, concurrent_reads: bool) -> Self {
        let mut bench = Self::reading(kind, concurrent_reads);
        bench.storage.connections = Connections::Reuse;
        bench.restart_executor();
        bench
    }

    /// Restarts the executor under the rules of a behavior version.
    pub(crate) fn of_version(mut self, behavior: Behavior) -> Self {
        self.storage.behavior = behavior;
        self.restart_executor();
        self
    }

    /// Restarts the executor with this read path.
    pub(crate) fn declare_read(&mut self, pattern: &str) {
        self.storage.read_paths = ReadPaths::new(vec![pattern.to_owned()]);
        self.restart_executor();
    }

    /// Restarts the executor with the short [`TIMEOUT`].
    pub(crate) fn impatient(mut self) -> Self {
        self.timeout = TIMEOUT;
        self.restart_executor();
        self
    }

    /// The driver has found the disk full, although calls still fit.
    pub(crate) fn measure_full_disk(&self) {
        let link = self.directory.path().join(DISK);
        let point_to = |target: &Path| {
            std::fs::remove_file(&link).unwrap();
            symlink(target, &link).unwrap();
        };
        // This file system has no blocks.
        point_to(Path::new("/proc"));
        self.storage.disk.measure(0);
        point_to(self.directory.path());
    }

    /// Waits for a snapshot, and returns its batch and its last call.
    pub(crate) async fn first_snapshot(&self) -> (u64, u64) {
        let mut changes = self.storage.snapshots.changes();
        loop {
            if let Some(stored) = self.storage.snapshots.newest_first().pop() {
                return (stored.manifest.sequence.0, stored.manifest.ordinal);
            }
            let waiting = tokio::time::timeout(PATIENCE, changes.changed());
            waiting.await.expect("a snapshot must come").unwrap();
        }
    }

    /// Starts the app as `byz run` does: a fresh number first.
    pub(crate) async fn start_app(&mut self, state: &Shared) -> Process {
        self.name_next_instance();
        Process::start(self.address, state).await
    }

    pub(crate) fn name_next_instance(&mut self) {
        self.instances += 1;
        std::fs::write(
            self.directory.path().join("instance"),
            self.instances.to_string(),
        )
        .unwrap();
    }

    /// As if the machine had lost power before the outcomes reached the disk.
    pub(crate) fn forget_outcomes(&mut self) {
        std::fs::remove_file(self.directory.path().join("outcomes")).unwrap();
    }

    /// Restarts the sidecar's executor alone.
    pub(crate) fn restart_executor(&mut self) {
        self.executor.abort();
        let last = Sequence(self.next.0 - 1);
        let path = self.directory.path();
        let app = (self.address, self.kind, self.concurrent_reads, self.timeout);
        let started = start_executor(
            app,
            path,
            &self.storage,
            (last, self.next.1 - 1, self.replay),
        );
        (
            self.executions,
            self.outcomes,
            self.diverged,
            self.health,
            self.executor,
        ) = started;
    }

    /// Ends the executor wherever it is.
    pub(crate) async fn stop_executor(&mut self) {
        self.executor.abort();
        let _ = (&mut self.executor).await;
    }

    /// Starts another one, and hands the first batch over again.
    pub(crate) async fn resume_with(&mut self, first: Execution) {
        let next = std::mem::replace(&mut self.next, (1, 1));
        self.storage.calls.0.lock().unwrap().clear();
        self.restart_executor();
        self.next = next;
        self.send(first).await;
    }

    /// A batch of calls, `METHOD target` each.
    pub(crate) fn batch(&mut self, calls: &[&str]) -> Execution {
        let (sequence, mut ordinal) = self.next;
        let items = calls.iter().zip(0..).map(|(call, index)| {
            let (method, target) = call.split_once(' ').unwrap();
            let judgement = Judgement::Call(ordinal);
            ordinal += 1;
            item((sequence, index), method, target, judgement)
        });
        let items = items.collect();
        self.next = (sequence + 1, ordinal);
        Execution {
            sequence: Sequence(sequence),
            batch: Digest::of(&sequence.to_be_bytes()),
            times: UnixMillis(1000 * sequence).into(),
            items,
            recorded: None,
            abstains: false,
        }
    }

    /// Hands a batch over.
    pub(crate) async fn send(&self, execution: Execution) {
        self.storage.calls.0.lock().unwrap().push(execution.clone());
        self.executions.send(execution).await.unwrap();
    }

    /// The next batch's outcomes: `status content`, or `lost`.
    pub(crate) async fn outcomes(&mut self) -> Vec<String> {
        let waiting = tokio::time::timeout(PATIENCE, self.outcomes.recv());
        let (_, outcomes) = waiting.await.expect("outcomes must come").unwrap();
        let texts = outcomes.iter().map(shown).collect();
        if self.replay.is_some() {
            self.storage
                .calls
                .0
                .lock()
                .unwrap()
                .last_mut()
                .unwrap()
                .recorded = Some(outcomes);
        }
        texts
    }

    /// Certifies the first batch with the answers that another replica has given.
    pub(crate) fn certify_first_like(&self, other: &Self) {
        let recorded = other.storage.calls.0.lock().unwrap()[0].recorded.clone();
        self.storage.calls.0.lock().unwrap()[0].recorded = Some(recorded.unwrap());
    }

    /// Runs a batch that is not certified yet.
    pub(crate) async fn run_uncertified(&mut self, calls: &[&str]) -> Vec<String> {
        let execution = self.batch(calls);
        self.send(execution).await;
        self.uncertified_outcomes().await
    }

    /// The outcomes of the next batch, which is not certified yet.
    pub(crate) async fn uncertified_outcomes(&mut self) -> Vec<String> {
        let replay = self.replay.take();
        let outcomes = self.outcomes().await;
        self.replay = replay;
        outcomes
    }

    /// Runs a batch of calls.
    pub(crate) async fn run(&mut self, calls: &[&str]) -> Vec<String> {
        let execution = self.batch(calls);
        self.send(execution).await;
        self.outcomes().await
    }

    /// Waits until the app's health is announced as wanted.
    pub(crate) async fn until(&mut self, wanted: impl FnMut(&AppHealth) -> bool) {
        let waiting = tokio::time::timeout(PATIENCE, self.health.wait_for(wanted));
        waiting.await.expect("the health must change").unwrap();
    }
}

pub(crate) fn item(
    (sequence, index): (u64, u32),
    method: &str,
    target: &str,
    judgement: Judgement,
) -> ExecutionItem {
    let request = Request {
        method: method.into(),
        target: target.into(),
        headers: vec![("x-a".into(), b"1".to_vec())],
        body: Body::of(Bytes::from_static(if method == "POST" {
            b"body"
        } else {
            b""
        })),
        key: format!("k-{target}"),
    };
    ExecutionItem {
        place: Place {
            sequence: Sequence(sequence),
            index,
            time: UnixMillis(1000 * sequence),
            until: UnixMillis(60_000),
        },
        request_id: request.id(),
        request,
        judgement,
    }
}

fn shown(outcome: &Outcome) -> String {
    let Some(answer) = outcome else {
        return "lost".to_owned();
    };
    let leaf = ResponseLeaf::parse(std::str::from_utf8(&answer.leaf).unwrap()).unwrap();
    let content: String = String::from_utf8_lossy(&answer.content)
        .chars()
        .take(12)
        .collect();
    format!("{} {content}", leaf.status)
}

type Started = (
    mpsc::Sender<Execution>,
    mpsc::Receiver<(Sequence, Vec<Outcome>)>,
    watch::Sender<Option<Sequence>>,
    watch::Receiver<AppHealth>,
    JoinHandle<()>,
);

/// Before adoption: a bench can have the rules of an earlier version.
fn start_executor(
    (address, kind, concurrent_reads, timeout): (SocketAddr, StateKind, bool, Duration),
    directory: &Path,
    storage: &Storage,
    (last, last_call, replay): (Sequence, u64, Option<ReplayCheck>),
) -> Started {
    let (executions, received) = mpsc::channel(64);
    let (sender, outcomes) = OutcomeSender::channel(64);
    let (diverged, seen) = watch::channel(None);
    let (health, announced) = watch::channel(AppHealth::default());
    let state = AppState {
        kind,
        applied_path: Some("/applied".into()),
        snapshot_path: storage.snapshot_path.clone(),
    };
    let secret = directory.join("secret");
    std::fs::write(&secret, "5".repeat(64)).unwrap();
    let app = AppConfig {
        address: address.to_string(),
        instance_file: Some(directory.join("instance")),
        health_path: Some("/healthz".into()),
        timeout,
        concurrent_reads,
        read_only_paths: Vec::new(),
        tentative_execution: false,
        secret,
        determinism: None,
        version: None,
        state,
    };
    let inputs = Inputs::open(&app, storage.behavior.library(app.label())).unwrap();
    let config = serde_json::json!({
        "membership": "", "keys": directory, "data": directory, "peers": [], "app": app,
        "listen": {"http": address, "peer": address, "admin": address},
        "consensus": {"checkpointInterval": 8}, "replay": replay,
        "readPaths": storage.read_paths, "connections": storage.connections,
    });
    let port = ExecutorPort {
        executions: received,
        outcomes: sender,
        diverged: seen,
        reads: mpsc::channel(1).1,
        offers: None,
        readers: None,
        chain: storage.chain.subscribe(),
        health,
        voids: watch::Sender::default(),
        due_point: watch::Sender::default(),
    };
    let parts = executor_parts(
        serde_json::from_value(config).unwrap(),
        storage,
        port,
        (last, last_call),
    );
    let running = tokio::spawn(Executor::new(parts, inputs).unwrap().run());
    (executions, outcomes, diverged, announced, running)
}

/// Before adoption: the parts have the rules of the version that the bench has stored.
fn executor_parts(
    config: Config,
    storage: &Storage,
    port: ExecutorPort,
    tip: (Sequence, u64),
) -> ExecutorParts {
    let rules = HttpRules {
        responder: Responder::new(
            membership().service().clone(),
            rules().of_version(storage.behavior),
            [],
        ),
        host: "wallet.bank".into(),
        outcalls: None,
    };
    let config = Arc::new(config);
    let ledger = tempfile::NamedTempFile::new_in(&config.data)
        .unwrap()
        .into_temp_path();
    std::fs::remove_file(&ledger).unwrap();
    let switching = Switching::new(
        Arc::clone(&config),
        Roles::new(
            config.app.label(),
            port.chain.clone(),
            storage.successor.subscribe(),
        ),
        Arc::new(VersionSettings::open(&config).unwrap()),
        Arc::new(Versions::new(&config)),
        Arc::new(Ledger::open(&ledger, Arc::new(membership()), ReplicaId(0)).unwrap()),
        watch::Sender::default(),
    );
    ExecutorParts {
        blobs: Arc::new(BlobStore::open(config.data.join("blobs"), |_| false).unwrap()),
        config,
        behavior: storage.behavior,
        rules: Arc::new(RulesHistory::new(rules)),
        port,
        history: Arc::<Calls>::clone(&storage.calls),
        tip,
        snapshots: Arc::clone(&storage.snapshots),
        disk: Arc::clone(&storage.disk),
        telemetry: Arc::new(Telemetry::new(&membership()).unwrap()),
        main: None,
        upstreams: None,
        switching,
        late_timeout: LATE_TIMEOUT,
        interposer: Arc::new(Honest),
    }
}
