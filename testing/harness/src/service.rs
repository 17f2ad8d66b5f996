//! `byz run` as a user starts it: a manifest or a command, a data directory, free ports.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use byzantine_adversary::Fault;
use byzantine_base::config::TEST_BEHAVIOR_VARIABLE;
use byzantine_base::telemetry::status::{ObservationKind, Status, VoidStatus};
use byzantine_proof::{Configuration, Membership, Policy};
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid};
use tempfile::TempDir;

use crate::client::Client;
use crate::console::Console;
use crate::eventually::{DEADLINE, eventually};
use crate::exchange::Http;
use crate::group::{self, Group};
use crate::locks::share_machine;
use crate::machine::Machine;
use crate::metrics::Metrics;
use crate::ports::free_block;
use crate::programs::{program, repository};

const REPLICAS: u8 = 4;

/// Ports from one replica to the next.
const PORT_STEP: u16 = 10;

/// From a gateway's port to the same replica's administration.
const ADMINISTRATION: u16 = 2;

/// From a gateway's port to the same replica's port for its peers.
const PEERS: u16 = 1;

/// For a page of the administration.
const PAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// What is to be run, and how.
#[derive(Debug, Clone)]
pub struct Launch {
    byz: PathBuf,
    options: Vec<String>,
    command: Vec<String>,
    /// A manifest of the test's own.
    manifest: Option<String>,
    /// Where its directory is made; absent means the usual place.
    place: Option<PathBuf>,
    /// An archive that is extracted into its directory before the first start.
    archive: Option<PathBuf>,
    /// The working directory of `byz run`; absent means the test's own.
    project: Option<PathBuf>,
    variables: Vec<(&'static str, PathBuf)>,
    /// The behavior version of a new service, beyond which none adopts by itself.
    version: Option<u32>,
}

/// A running service. Dropping it kills every process of it.
pub struct Service {
    launch: Launch,
    port: u16,
    replicas: u8,
    group: Option<Group>,
    console: Console,
    home: Option<TempDir>,
    http: Http,
}

/// The processes of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Sidecar,
    App,
    /// The reader with this number.
    Reader(u8),
}

impl Launch {
    /// The wallet, from its manifest.
    pub fn wallet() -> Self {
        let options = vec!["-f".to_owned(), wallet_manifest().display().to_string()];
        Self {
            byz: program("byz"),
            options,
            command: Vec::new(),
            manifest: None,
            place: None,
            archive: None,
            project: None,
            variables: Vec::new(),
            version: None,
        }
    }

    /// An archived service: `project/byzantineservice.yaml` and the data directory `data`. It keeps its
    /// behavior version until [`Service::allow_adoption`].
    pub fn archived(archive: &Path) -> Self {
        Self {
            options: vec!["-f".to_owned(), "byzantineservice.yaml".to_owned()],
            archive: Some(archive.to_owned()),
            version: Some(1),
            ..Self::wallet()
        }
    }

    /// The wallet with more lines below `spec`, each indented by two spaces. They may set `storage`,
    /// so the example's bounded history is left out.
    pub fn wallet_with(spec: &str) -> Self {
        let manifest = std::fs::read_to_string(wallet_manifest());
        let manifest = manifest.expect("the wallet has a manifest");
        let lines = manifest.split_inclusive('\n');
        let manifest: String = lines
            .filter(|it| !it.contains("history: Bounded"))
            .collect();
        Self {
            options: Vec::new(),
            manifest: Some(format!("{manifest}{spec}\n")),
            ..Self::wallet()
        }
    }

    #[must_use]
    pub fn in_directory(self, place: &Path) -> Self {
        let place = Some(place.to_owned());
        Self { place, ..self }
    }

    /// Runs `byz run` in the directory `project`.
    #[must_use]
    pub fn in_project(self, project: &Path) -> Self {
        let project = Some(project.to_owned());
        Self { project, ..self }
    }

    /// Lets the apps write to a directory outside their project, such as one for a test's markers.
    #[must_use]
    pub fn sharing(self, directory: &Path) -> Self {
        self.with_options(&["--shared-path", &directory.display().to_string()])
    }

    /// With the clocks of this machine.
    #[must_use]
    pub fn on(self, machine: &Machine) -> Self {
        let variables = machine.variables().to_vec();
        Self { variables, ..self }
    }

    /// With one more variable in the environment of `byz run`.
    #[must_use]
    pub fn with_variable(mut self, name: &'static str, value: &str) -> Self {
        self.variables.push((name, value.into()));
        self
    }

    /// Creates the service with a behavior version, which it keeps until [`Service::allow_adoption`].
    #[must_use]
    pub fn of_version(self, version: u32) -> Self {
        let version = Some(version);
        Self { version, ..self }
    }

    /// With another `byz` than the one beside the tests.
    #[must_use]
    pub fn run_by(self, byz: &Path) -> Self {
        let byz = byz.to_owned();
        Self { byz, ..self }
    }

    /// Any command, as behind `byz run --`.
    pub fn command(words: &[&str]) -> Self {
        let command = words.iter().map(|word| (*word).to_owned()).collect();
        Self {
            command,
            options: Vec::new(),
            ..Self::wallet()
        }
    }

    #[must_use]
    pub fn with_fault(self, replica: u8, fault: Fault) -> Self {
        self.with_options(&["--fault", &format!("{replica}={fault}")])
    }

    #[must_use]
    pub fn with_options(mut self, options: &[&str]) -> Self {
        self.options
            .extend(options.iter().map(|option| (*option).to_owned()));
        self
    }

    /// Starts it on free ports in a new directory, and waits until every gateway is ready.
    pub async fn start(self) -> Service {
        let mut service = self.prepare().await;
        service.start().await;
        service
    }

    /// Makes its directory and chooses its ports, but does not start it.
    pub async fn prepare(mut self) -> Service {
        let shared = tokio::task::spawn_blocking(share_machine).await;
        shared.expect("the lock is taken");
        let place = self.place.clone().unwrap_or_else(std::env::temp_dir);
        let home = tempfile::tempdir_in(place).expect("a temporary directory can be made");
        if let Some(text) = &self.manifest {
            let path = home.path().join("byzantineservice.yaml");
            std::fs::write(&path, text).expect("a temporary file can be written");
            self = self.with_options(&["-f", &path.display().to_string()]);
        }
        if let Some(archive) = &self.archive {
            extract(archive, home.path());
        }
        Service {
            port: free_block(u16::from(REPLICAS) * PORT_STEP),
            replicas: REPLICAS,
            launch: self,
            group: None,
            console: Console::new(&home.path().join("console")),
            home: Some(home),
            http: Http::default(),
        }
    }
}

impl Service {
    /// Starts it again after [`Service::stop`] or [`Service::kill_everything`].
    pub async fn start(&mut self) {
        self.start_without(None).await;
    }

    /// The same where one replica will not come up.
    pub async fn start_without(&mut self, missing: Option<u8>) {
        self.spawn();
        for replica in self.replicas().filter(|replica| Some(*replica) != missing) {
            self.ready(replica).await;
        }
    }

    /// Uses the command and options of `launch` from the next start on.
    pub fn reconfigure(&mut self, launch: Launch) {
        let version = self.launch.version;
        self.launch = Launch { version, ..launch };
    }

    /// Lets it adopt the latest behavior version from the next start on.
    pub const fn allow_adoption(&mut self) {
        self.launch.version = None;
    }

    /// The variable that keeps its behavior version, if it has one.
    pub fn kept_version(&self) -> Option<(&'static str, String)> {
        Some((TEST_BEHAVIOR_VARIABLE, self.launch.version?.to_string()))
    }

    /// Starts `byz run` without waiting for any replica.
    pub fn spawn(&mut self) {
        let mut command = self.guarded();
        command
            .args(["run", "--port", &self.port.to_string(), "--data"])
            .arg(self.data());
        command.args(&self.launch.options).env("NO_COLOR", "1");
        command.envs(self.launch.variables.iter().cloned());
        command.envs(self.kept_version());
        if !self.launch.command.is_empty() {
            command.arg("--").args(&self.launch.command);
        }
        if self.launch.archive.is_some() {
            command.current_dir(self.data().with_file_name("project"));
        }
        if let Some(project) = &self.launch.project {
            command.current_dir(project);
        }
        self.console.attach(&mut command);
        self.group = Some(Group::start(&mut command));
    }

    /// `byz` under a guard that ends it when this test is killed, by whatever signal.
    fn guarded(&self) -> Command {
        let mut command = Command::new(&self.launch.byz);
        command
            .args(["guard", "--pid-file"])
            .arg(self.run_file())
            .arg("--")
            .arg(&self.launch.byz);
        command.stdin(Stdio::piped());
        command
    }

    /// Holds the process id of `byz run`.
    fn run_file(&self) -> PathBuf {
        self.data().with_file_name("run.pid")
    }

    /// Waits until a replica says that clients may come.
    pub async fn ready(&mut self, replica: u8) {
        let url = format!("{}/readyz", self.administration(replica));
        let what = format!("replica {replica} is ready");
        eventually(&what, async || {
            let ended = self.group.as_mut().and_then(Group::ended);
            assert!(ended.is_none(), "byz run ended: {ended:?}");
            let page = self.http.get(&url, PAGE_TIMEOUT).await.ok()?;
            (page.status == 200).then_some(())
        })
        .await;
    }

    pub async fn is_ready(&self, replica: u8) -> bool {
        let url = format!("{}/readyz", self.administration(replica));
        let page = self.http.get(&url, PAGE_TIMEOUT).await;
        page.is_ok_and(|page| page.status == 200)
    }

    /// Stops it as Ctrl-C does, and waits until all has ended.
    pub async fn stop(&mut self) {
        let Some(mut group) = self.group.take() else {
            return;
        };
        let run = group::in_file(&self.run_file()).expect("byz run is there to be stopped");
        kill(run, Signal::SIGINT).expect("a process of ours takes signals");
        let status = eventually("byz run stops", async || group.ended()).await;
        assert!(status.success(), "byz run ended with {status}");
    }

    /// SIGKILL to every process of the service at once, `byz run` included. Readers end with that.
    pub fn kill_everything(&mut self) {
        let Some(group) = self.group.take() else {
            return;
        };
        let replicas = self.replicas();
        let parts = replicas.flat_map(|replica| [(replica, Part::Sidecar), (replica, Part::App)]);
        let running: Vec<Pid> = parts
            .filter_map(|(replica, part)| self.pid(replica, part))
            .collect();
        let run = group::in_file(&self.run_file());
        // An app and all that it started are one group, led by the guard of `byz run`.
        let groups = running.iter().filter_map(|pid| getpgid(Some(*pid)).ok());
        let groups: Vec<Pid> = groups.collect();
        group.kill();
        for group in groups {
            // It may have ended by itself a moment ago.
            let _ = killpg(group, Signal::SIGKILL);
        }
        // A killed process holds its ports and locks until the system has taken it apart.
        for process in running.into_iter().chain(run) {
            group::wait_for_end(process, DEADLINE);
        }
        // The guard of an app that was just starting had not named it yet, and ends it by itself.
        for replica in self.replicas() {
            let file = self.replica_directory(replica).join("app.pid");
            while let Some(guard) = group::with_argument(&file) {
                group::wait_for_end(guard, DEADLINE);
            }
        }
    }

    /// The process id of `byz run`.
    pub fn run_process(&self) -> Pid {
        group::in_file(&self.run_file()).expect("`byz run` runs")
    }

    /// SIGKILL to `byz run` alone: what it started must notice by itself.
    pub fn kill_run(&self) {
        kill(self.run_process(), Signal::SIGKILL).expect("a process of ours takes signals");
    }

    /// SIGKILL to one process of a replica.
    pub fn kill(&self, replica: u8, part: Part) {
        self.signal(replica, part, Signal::SIGKILL);
    }

    /// The same, once the process runs again after an earlier kill.
    pub async fn kill_when_back(&self, replica: u8, part: Part) {
        let what = format!("the {part:?} of replica {replica} runs");
        let pid = eventually(&what, async || self.pid(replica, part)).await;
        kill(pid, Signal::SIGKILL).expect("our own process can be killed");
    }

    /// Makes a replica's sidecar stand still, as a machine without memory would.
    pub fn pause(&self, replica: u8) {
        self.signal(replica, Part::Sidecar, Signal::SIGSTOP);
    }

    /// Lets it go on.
    pub fn resume(&self, replica: u8) {
        self.signal(replica, Part::Sidecar, Signal::SIGCONT);
    }

    fn signal(&self, replica: u8, part: Part, signal: Signal) {
        let pid = self.pid(replica, part);
        let pid = pid.unwrap_or_else(|| panic!("replica {replica} has a running {part:?}"));
        kill(pid, signal).expect("a process of ours takes signals");
    }

    /// The process id of one process of a replica, while it is there.
    pub fn pid(&self, replica: u8, part: Part) -> Option<Pid> {
        let directory = self.data().join(format!("replica-{replica}"));
        match part {
            Part::Sidecar => group::with_argument(&directory.join("sidecar.json")),
            Part::App => group::in_file(&directory.join("app.pid")),
            Part::Reader(it) => group::in_file(&directory.join(format!("readers/{it}/app.pid"))),
        }
    }

    pub fn replicas(&self) -> std::ops::Range<u8> {
        0..self.replicas
    }

    /// Tells this handle how many replicas the service has after a reconfiguration.
    pub fn expect_replicas(&mut self, count: u8) {
        self.replicas = count;
    }

    pub fn replica_directory(&self, replica: u8) -> PathBuf {
        self.data().join(format!("replica-{replica}"))
    }

    pub fn data(&self) -> PathBuf {
        let home = self.home.as_ref().map(TempDir::path);
        home.expect("the directory lasts as long as the service")
            .join("data")
    }

    pub fn policy_file(&self) -> PathBuf {
        self.data().join("policy")
    }

    pub fn policy(&self) -> Policy {
        let text = std::fs::read_to_string(self.policy_file()).expect("there is a policy file");
        Policy::parse(&text).expect("the policy file holds a policy")
    }

    pub fn membership(&self) -> Membership {
        let text = std::fs::read_to_string(self.data().join("membership"));
        let text = text.expect("a service has a membership");
        Membership::parse(&text).expect("the file holds a membership")
    }

    /// A client of all gateways.
    pub fn client(&self) -> Arc<Client> {
        let gateways = self
            .replicas()
            .map(|replica| self.gateway(replica))
            .collect();
        Arc::new(Client::new(gateways, self.policy()))
    }

    /// A client of all gateways but one.
    pub fn client_without(&self, missing: u8) -> Arc<Client> {
        let others = self.replicas().filter(|replica| *replica != missing);
        let gateways = others.map(|replica| self.gateway(replica)).collect();
        Arc::new(Client::new(gateways, self.policy()))
    }

    /// A client that follows epochs from the first policy, and avoids the `missing` gateway.
    pub fn following(&self, missing: Option<u8>) -> Arc<Client> {
        let others = self.replicas().filter(|replica| Some(*replica) != missing);
        let gateways = others.map(|replica| self.gateway(replica)).collect();
        Arc::new(Client::new(gateways, self.policy()).following())
    }

    pub fn gateway_address(&self, replica: u8) -> SocketAddr {
        SocketAddr::from((
            Ipv4Addr::LOCALHOST,
            self.port + PORT_STEP * u16::from(replica),
        ))
    }

    pub fn gateway(&self, replica: u8) -> String {
        format!("http://{}", self.gateway_address(replica))
    }

    /// `host:port` where a replica listens to its peers.
    pub fn peer_address(&self, replica: u8) -> String {
        format!("127.0.0.1:{}", self.peer_port(replica))
    }

    pub fn peer_port(&self, replica: u8) -> u16 {
        self.gateway_address(replica).port() + PEERS
    }

    /// The first gateway's port.
    pub const fn port(&self) -> u16 {
        self.port
    }

    pub fn administration(&self, replica: u8) -> String {
        let port = self.gateway_address(replica).port() + ADMINISTRATION;
        format!("http://127.0.0.1:{port}")
    }

    /// What a replica says of itself; none while it does not answer.
    pub async fn status(&self, replica: u8) -> Option<Status> {
        let url = format!("{}/status", self.administration(replica));
        let page = self.http.get(&url, PAGE_TIMEOUT).await.ok()?;
        Some(serde_json::from_slice(&page.body).expect("/status is what the type says"))
    }

    /// A replica's configuration; none while it does not answer.
    pub async fn configuration(&self, replica: u8) -> Option<Configuration> {
        let url = format!("{}/configuration", self.administration(replica));
        let page = self.http.get(&url, PAGE_TIMEOUT).await.ok()?;
        Configuration::parse(&page.text()).ok()
    }

    /// The last sequence whose entry a replica has pruned; none while it does not answer.
    pub async fn horizon(&self, replica: u8) -> Option<u64> {
        let url = format!("{}/status", self.administration(replica));
        let page = self.http.get(&url, PAGE_TIMEOUT).await.ok()?;
        serde_json::from_slice::<serde_json::Value>(&page.body).ok()?["ledger"]["horizon"].as_u64()
    }

    /// What a replica knows of void requests; none while it does not answer.
    pub async fn voids(&self, replica: u8) -> Option<VoidStatus> {
        let url = format!("{}/voids", self.administration(replica));
        let page = self.http.get(&url, PAGE_TIMEOUT).await.ok()?;
        serde_json::from_slice(&page.body).ok()
    }

    /// A replica's metrics; none while it does not answer.
    pub async fn metrics(&self, replica: u8) -> Option<Metrics> {
        let url = format!("{}/metrics", self.administration(replica));
        let page = self.http.get(&url, PAGE_TIMEOUT).await.ok()?;
        Some(Metrics::new(page.text()))
    }

    /// What replicas other than `except` noticed: observer, kind, and whom it is about.
    pub async fn observed(&self, except: Option<u8>) -> Vec<(u8, ObservationKind, Option<u8>)> {
        let mut observed = Vec::new();
        for replica in self.replicas().filter(|replica| Some(*replica) != except) {
            let status = self.status(replica).await.unwrap_or_default();
            let seen = status.observations.iter();
            observed.extend(seen.map(|seen| (replica, seen.kind, seen.replica)));
        }
        observed
    }

    /// What `byz run` has printed so far.
    pub fn console(&self) -> String {
        self.console.text()
    }

    /// Waits until `byz run` has printed a text.
    pub async fn printed(&self, text: &str) {
        eventually(text, async || self.console().contains(text).then_some(())).await;
    }

    pub fn logs(&self) -> String {
        let directories = self
            .replicas()
            .map(|replica| self.data().join(format!("replica-{replica}")));
        let logs = directories.flat_map(|directory| {
            ["sidecar.log", "app.log"].map(|name| read(&directory.join(name)))
        });
        logs.collect()
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.kill_everything();
        if std::thread::panicking()
            && let Some(home) = self.home.take()
        {
            // What is on disk may be all that is left of a defect that shows once in a while.
            let kept = home.keep();
            eprintln!("the service's files are kept in {}", kept.display());
            eprintln!("the last lines of byz run:\n{}", self.console.tail());
        }
    }
}

/// Python reads xz on every system; tar needs another package for it.
fn extract(archive: &Path, directory: &Path) {
    let mut command = Command::new("python3");
    command.args(["-m", "tarfile", "--extract"]);
    let status = command.args([archive, directory]).status();
    let extracted = status.expect("python3 is installed").success();
    assert!(extracted, "cannot extract {}", archive.display());
}

fn wallet_manifest() -> PathBuf {
    repository().join("examples/wallet/byzantineservice.yaml")
}

fn read(path: &Path) -> String {
    let bytes = std::fs::read(path).unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}
