//! A service of scripted apps, with the methods of the acceptance tests' `Service`.

use std::cell::RefCell;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use byzantine_adversary::Fault;
use byzantine_base::config::{Behavior, Config};
use byzantine_base::telemetry::status::{ObservationKind, Status, VoidStatus};
use byzantine_base::telemetry::unix_milliseconds;
use byzantine_harness::Client;
use byzantine_harness::eventually::eventually;
use byzantine_harness::exchange::{Http, Received};
use byzantine_harness::metrics::Metrics;
use byzantine_proof::{Membership, Policy, ReplicaId, ServiceName};
use byzantine_store::behavior_record;
use byzantine_store::keystore::Keystore;
use byzantine_test_support::free_address;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep_until};

use crate::app::{Faults, Process};
use crate::clock::settle;
use crate::supervisor::{Program, Signals, Supervisor};

/// How long a page of the admin port may take.
const PAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The least time between two requests for one page. Polling would otherwise cost more than the service.
const POLL: Duration = Duration::from_millis(200);

/// What is to be run, and how.
#[derive(Clone)]
pub struct Launch {
    program: Program,
    settings: Value,
    faulty: Vec<(u8, Fault)>,
    behavior: Behavior,
    replicas: u8,
}

/// The processes of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Sidecar,
    App,
}

/// A service in a temporary directory, which has the layout of `byz run`.
pub struct Service {
    /// `starts-REPLICA` counts the starts of each app.
    pub faults: Faults,
    launch: Launch,
    home: TempDir,
    membership: Membership,
    created: u64,
    replicas: Vec<Replica>,
    http: Http,
    last_page: RefCell<(u8, String, Instant)>,
}

struct Replica {
    /// Those of the gateway, the peers, the admin port and the app.
    addresses: [SocketAddr; 4],
    running: Option<(Rc<Supervisor>, JoinHandle<()>)>,
}

impl Launch {
    /// Four replicas of an app with this `app.state.type`. `program` is one of its processes, and
    /// returns the exit code.
    pub fn new(kind: &str, program: impl AsyncFn(Process) -> u8 + 'static) -> Self {
        let program = Rc::new(program);
        Self {
            program: Rc::new(move |process| {
                let program = Rc::clone(&program);
                Box::pin(async move { program(process).await })
            }),
            settings: json!({"app": {"state": {"type": kind}}}),
            faulty: Vec::new(),
            behavior: Behavior::LATEST,
            replicas: 4,
        }
    }

    /// Applies a JSON merge patch to the configuration file of every sidecar.
    #[must_use]
    pub fn with(mut self, patch: Value) -> Self {
        merge(&mut self.settings, patch);
        self
    }

    #[must_use]
    pub fn with_fault(mut self, replica: u8, fault: Fault) -> Self {
        self.faulty.push((replica, fault));
        self
    }

    /// Creates the service with this behavior version, which it keeps.
    #[must_use]
    pub fn of_version(self, version: u32) -> Self {
        let behavior = Behavior::from_number(version).unwrap();
        Self { behavior, ..self }
    }

    #[must_use]
    pub fn with_replicas(self, replicas: u8) -> Self {
        Self { replicas, ..self }
    }

    /// Starts it, and waits until every replica is ready.
    pub async fn start(self) -> Service {
        let mut service = self.prepare();
        service.start().await;
        service
    }

    /// Creates its files, and does not start it.
    pub fn prepare(self) -> Service {
        let home = temporary_directory();
        let member = |id| {
            let keys = home.path().join(format!("replica-{id}/keys"));
            Keystore::generate(&keys).unwrap().member(ReplicaId(id))
        };
        let name = ServiceName::new("app", "default", "cluster.local").unwrap();
        let (members, faults) = (
            (0..self.replicas).map(member).collect(),
            (self.replicas - 1) / 3,
        );
        let membership = Membership::new(name, 0, faults, 2 * faults + 1, members).unwrap();
        fs::write(home.path().join("membership"), membership.to_text()).unwrap();
        fs::write(home.path().join("secret"), "5".repeat(64)).unwrap();
        behavior_record::write(self.behavior, home.path()).unwrap();
        let replica = |_| Replica {
            addresses: [(); 4].map(|()| free_address()),
            running: None,
        };
        Service {
            faults: Faults::default(),
            replicas: (0..self.replicas).map(replica).collect(),
            launch: self,
            home,
            membership,
            created: unix_milliseconds(),
            http: Http::default(),
            last_page: RefCell::new((0, String::new(), Instant::now())),
        }
    }
}

impl Service {
    /// Starts the replicas that are stopped, and waits until all are ready.
    pub async fn start(&mut self) {
        self.start_without(None).await;
    }

    /// The same where one replica will not become ready.
    pub async fn start_without(&mut self, missing: Option<u8>) {
        self.spawn();
        for replica in self.replicas().filter(|replica| Some(*replica) != missing) {
            self.ready(replica).await;
        }
    }

    /// Starts the replicas that are stopped, and does not wait.
    pub fn spawn(&mut self) {
        self.replicas()
            .for_each(|replica| self.spawn_replica(replica));
    }

    pub fn spawn_replica(&mut self, replica: u8) {
        if self.replica(replica).running.is_some() {
            return;
        }
        let directory = self.replica_directory(replica);
        fs::create_dir_all(&directory).unwrap();
        let log = fs::File::options()
            .create(true)
            .append(true)
            .open(self.log(replica));
        let mut faulty = self.launch.faulty.iter();
        let supervisor = Rc::new(Supervisor {
            config: self.config(replica),
            directory,
            program: Rc::clone(&self.launch.program),
            faults: self.faults.clone(),
            fault: faulty.find_map(|(id, fault)| (*id == replica).then_some(*fault)),
            log: Arc::new(log.unwrap()),
            signals: Signals::default(),
        });
        let running = Rc::clone(&supervisor);
        let task = spawn_local(async move { running.run().await });
        self.replicas[usize::from(replica)].running = Some((supervisor, task));
    }

    /// The configuration of a replica's next start.
    pub fn config(&self, replica: u8) -> Config {
        let (own, [http, peer, admin, app]) = (
            self.replica_directory(replica),
            self.replica(replica).addresses,
        );
        let peers: Vec<_> = self
            .replicas
            .iter()
            .map(|replica| replica.addresses[1])
            .collect();
        let mut config = json!({
            "replica": replica,
            "membership": self.data().join("membership"),
            "keys": own.join("keys"),
            "data": own.join("ledger"),
            "listen": {"http": http, "peer": peer, "admin": admin},
            "peers": peers,
            // No library reaches a scripted app, which reads its time and seed from the headers.
            "outbound": {"allowDirect": true},
            "app": {
                "address": app,
                "secret": self.data().join("secret"),
                "instanceFile": own.join("instance"),
                "determinism": {"library": own.join("library"), "page": own.join("page"), "start": self.created},
            },
        });
        match self.launch.settings["app"]["state"]["type"].as_str() {
            Some("Durable") => config["app"]["state"] = json!({"appliedPath": "/applied"}),
            Some("Directory") => {
                config["directory"] = json!({
                    "roots": [{"name": "app", "path": own.join("app")}],
                    "control": own.join("control.sock"),
                    "displaced": own.join("displaced"),
                });
            }
            _ => {}
        }
        merge(&mut config, self.launch.settings.clone());
        serde_json::from_value(config).unwrap()
    }

    /// Applies a JSON merge patch to the configuration files, from each replica's next start on.
    pub fn reconfigure(&mut self, patch: Value) {
        merge(&mut self.launch.settings, patch);
    }

    /// Sets the faulty replicas, from each replica's next start on.
    pub fn set_faulty(&mut self, faulty: &[(u8, Fault)]) {
        self.launch.faulty = faulty.to_vec();
    }

    /// Stops all replicas as Ctrl-C does, and waits until they have ended.
    pub async fn stop(&mut self) {
        self.stop_replicas(self.replicas()).await;
    }

    pub async fn stop_replicas(&mut self, replicas: impl IntoIterator<Item = u8>) {
        let running = self.take(replicas);
        for (supervisor, _) in &running {
            supervisor.signals.stop.send_replace(true);
            if let Some(machine) = supervisor.signals.sidecar.borrow().upgrade() {
                machine.is_paused.set(false);
            }
        }
        let have_ended = async || {
            running
                .iter()
                .all(|(_, task)| task.is_finished())
                .then_some(())
        };
        eventually("the replicas stop", have_ended).await;
        settle().await;
    }

    /// Kills every sidecar and every app at once. They stay down until the next start.
    pub async fn kill_everything(&mut self) {
        self.kill_replicas(self.replicas()).await;
    }

    pub async fn kill_replicas(&mut self, replicas: impl IntoIterator<Item = u8>) {
        self.take(replicas)
            .iter()
            .for_each(|(_, task)| task.abort());
        settle().await;
    }

    fn take(
        &mut self,
        replicas: impl IntoIterator<Item = u8>,
    ) -> Vec<(Rc<Supervisor>, JoinHandle<()>)> {
        let take = |replica| self.replicas[usize::from(replica)].running.take();
        replicas.into_iter().filter_map(take).collect()
    }

    /// Kills one process, which its supervisor starts again. Does nothing if it does not run.
    pub fn kill(&self, replica: u8, part: Part) {
        let signals = self.signals(replica);
        match part {
            Part::Sidecar => signals.kill_sidecar.notify_waiters(),
            Part::App => signals.kill_app.notify_waiters(),
        }
    }

    /// The same, once the process runs.
    pub async fn kill_when_back(&self, replica: u8, part: Part) {
        settle().await;
        eventually("it runs", async || self.runs(replica, part).then_some(())).await;
        self.kill(replica, part);
    }

    pub fn runs(&self, replica: u8, part: Part) -> bool {
        let signals = self.signals(replica);
        match part {
            Part::Sidecar => signals.sidecar.borrow().strong_count() > 0,
            Part::App => signals.is_app_running.get(),
        }
    }

    /// Kills a sidecar, and waits until the next one runs.
    pub async fn replace_sidecar(&self, replica: u8) {
        self.kill_when_back(replica, Part::Sidecar).await;
        settle().await;
        let runs = async || self.runs(replica, Part::Sidecar).then_some(());
        eventually("the sidecar is back", runs).await;
    }

    /// Makes a running sidecar stand still, as SIGSTOP does.
    pub fn pause(&self, replica: u8) {
        self.signals(replica)
            .sidecar
            .borrow()
            .upgrade()
            .unwrap()
            .is_paused
            .set(true);
    }

    pub fn resume(&self, replica: u8) {
        self.signals(replica)
            .sidecar
            .borrow()
            .upgrade()
            .unwrap()
            .is_paused
            .set(false);
    }

    fn signals(&self, replica: u8) -> &Signals {
        &self
            .replica(replica)
            .running
            .as_ref()
            .expect("the replica is started")
            .0
            .signals
    }

    fn replica(&self, replica: u8) -> &Replica {
        &self.replicas[usize::from(replica)]
    }

    pub const fn replicas(&self) -> std::ops::Range<u8> {
        0..self.launch.replicas
    }

    pub fn data(&self) -> PathBuf {
        self.home.path().to_owned()
    }

    /// Holds `keys`, `ledger` and `app`.
    pub fn replica_directory(&self, replica: u8) -> PathBuf {
        self.data().join(format!("replica-{replica}"))
    }

    pub const fn membership(&self) -> &Membership {
        &self.membership
    }

    pub fn policy(&self) -> Policy {
        Policy::of(&self.membership)
    }

    pub fn gateway_address(&self, replica: u8) -> SocketAddr {
        self.replica(replica).addresses[0]
    }

    pub fn gateway(&self, replica: u8) -> String {
        format!("http://{}", self.gateway_address(replica))
    }

    /// A verifying client of all gateways.
    pub fn client(&self) -> Arc<Client> {
        self.client_without(u8::MAX)
    }

    pub fn client_without(&self, missing: u8) -> Arc<Client> {
        let others = self.replicas().filter(|replica| *replica != missing);
        let gateways = others.map(|replica| self.gateway(replica)).collect();
        Arc::new(Client::new(gateways, self.policy()))
    }

    /// A page of a replica's admin port, if that responds.
    pub async fn page(&self, replica: u8, path: &str) -> Option<Received> {
        let last = self
            .last_page
            .replace((replica, path.to_owned(), Instant::now()));
        if (last.0, &*last.1) == (replica, path) {
            sleep_until(last.2 + POLL).await;
            self.last_page.borrow_mut().2 = Instant::now();
        }
        let url = format!("http://{}{path}", self.replica(replica).addresses[2]);
        self.http.get(&url, PAGE_TIMEOUT).await.ok()
    }

    pub async fn is_ready(&self, replica: u8) -> bool {
        self.page(replica, "/readyz")
            .await
            .is_some_and(|page| page.status == 200)
    }

    pub async fn ready(&self, replica: u8) {
        let what = format!("replica {replica} is ready");
        eventually(&what, async || self.is_ready(replica).await.then_some(())).await;
    }

    pub async fn status(&self, replica: u8) -> Option<Status> {
        Some(serde_json::from_slice(&self.page(replica, "/status").await?.body).unwrap())
    }

    pub async fn voids(&self, replica: u8) -> Option<VoidStatus> {
        serde_json::from_slice(&self.page(replica, "/voids").await?.body).ok()
    }

    pub async fn metrics(&self, replica: u8) -> Option<Metrics> {
        Some(Metrics::new(self.page(replica, "/metrics").await?.text()))
    }

    /// What replicas other than `except` have noticed: the observer, the kind, and the subject.
    pub async fn observed(&self, except: Option<u8>) -> Vec<(u8, ObservationKind, Option<u8>)> {
        let mut observed = Vec::new();
        for replica in self.replicas().filter(|replica| Some(*replica) != except) {
            let status = self.status(replica).await.unwrap_or_default();
            let seen = status.observations.iter();
            observed.extend(seen.map(|seen| (replica, seen.kind, seen.replica)));
        }
        observed
    }

    fn log(&self, replica: u8) -> PathBuf {
        self.data().join(format!("replica-{replica}.log"))
    }

    /// What the sidecar of a replica and its supervisor have logged.
    pub fn log_of(&self, replica: u8) -> String {
        fs::read_to_string(self.log(replica)).unwrap_or_default()
    }

    /// The logs of all replicas.
    pub fn console(&self) -> String {
        self.replicas()
            .map(|replica| self.log_of(replica))
            .collect()
    }

    pub async fn printed(&self, text: &str) {
        eventually(text, async || self.console().contains(text).then_some(())).await;
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.take(self.replicas())
            .iter()
            .for_each(|(_, task)| task.abort());
        // The test runner shows this only after a failure.
        for replica in self.replicas() {
            let log = self.log_of(replica);
            let lines: Vec<_> = log.lines().collect();
            eprintln!(
                "replica {replica}:\n{}",
                lines[lines.len().saturating_sub(25)..].join("\n")
            );
        }
    }
}

/// Prefers a file system in memory, where a sync takes no time. No test here cuts the power.
fn temporary_directory() -> TempDir {
    let memory = std::path::Path::new("/dev/shm");
    let is_large = byzantine_store::disk_space::Space::of(memory).total >= 4 << 30;
    let place = if is_large {
        memory.to_owned()
    } else {
        std::env::temp_dir()
    };
    tempfile::tempdir_in(place).unwrap()
}

/// Applies a JSON merge patch (RFC 7396), but keeps its nulls.
fn merge(document: &mut Value, patch: Value) {
    match (document, patch) {
        (Value::Object(document), Value::Object(patch)) => {
            for (name, value) in patch {
                merge(document.entry(name).or_insert(Value::Null), value);
            }
        }
        (document, patch) => *document = patch,
    }
}
