//! Four replicas that are restarted with other app versions, as an orchestrator does it.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::telemetry::status::{AppVersionStatus, Status, VersionPhase};
use byzantine_harness::Client;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::exchange::Http;
use byzantine_harness::group::{Group, in_file, wait_for_end};
use byzantine_harness::locks::share_machine;
use byzantine_harness::ports::free_block;
use byzantine_harness::programs::program;
use byzantine_proof::{
    Change, Configuration, Handover, Membership, Policy, ReplicaId, ServiceName, Switch,
};
use byzantine_store::behavior_record;
use byzantine_store::configurations::Configurations;
use byzantine_store::keystore::Keystore;
use nix::sys::signal::{Signal, kill};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::liveness::Liveness;

pub(super) const ALL: [u8; 4] = [0, 1, 2, 3];

const PAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Ends the process group when the test does, even if the test is killed.
const GUARD: &str = "exec 3<&0; (cat <&3; kill -9 0) &";

/// One version of an app.
#[derive(Clone)]
pub(super) struct Release {
    pub(super) label: String,
    /// Runs in a directory that belongs to this replica and version.
    pub(super) command: Vec<String>,
    /// The sidecar's `app.state`.
    pub(super) state: Value,
    /// Whether the app gets the preloaded library.
    pub(super) provided: bool,
    /// Each byte of the randomness secret.
    pub(super) secret: u8,
    pub(super) restart_every: u64,
}

pub(super) struct Pods {
    /// The sidecar and the app of each replica that runs. Dropped before the directory.
    running: [Option<(Liveness, [Group; 2])>; 4],
    directory: TempDir,
    first_port: u16,
    pub(super) client: Arc<Client>,
}

#[derive(Clone, Copy)]
enum Port {
    Gateway,
    Peer,
    Admin,
    App,
}

impl Pods {
    pub(super) async fn start(release: &Release) -> Self {
        tokio::task::spawn_blocking(share_machine).await.unwrap();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        let member = |replica| {
            let keys = Keystore::generate(&path.join(format!("r{replica}/keys"))).unwrap();
            keys.member(ReplicaId(replica))
        };
        let service = ServiceName::new("app", "local", "test.example").unwrap();
        let membership = Membership::new(service, 0, 1, 3, ALL.map(member).into()).unwrap();
        fs::write(path.join("membership"), membership.to_text()).unwrap();
        behavior_record::write(byzantine_base::config::Behavior::LATEST, path).unwrap();
        let first_port = free_block(16);
        let gateways = ALL.map(|it| format!("http://127.0.0.1:{}", first_port + u16::from(it)));
        let mut pods = Self {
            running: Default::default(),
            directory,
            first_port,
            client: Arc::new(Client::new(gateways.into(), Policy::of(&membership))),
        };
        pods.restart(&ALL, release).await;
        pods.ready(&ALL).await;
        pods
    }

    /// Kills a replica's processes.
    pub(super) fn stop(&mut self, replica: u8) {
        let sidecar = in_file(&self.path(replica).join("sidecar.pid"));
        self.running[usize::from(replica)] = None;
        if let Some(sidecar) = sidecar {
            wait_for_end(sidecar, Duration::from_mins(1));
        }
    }

    /// Replaces replicas' processes. Each version keeps its own app data.
    pub(super) async fn restart(&mut self, replicas: &[u8], release: &Release) {
        let mut sidecars = Vec::new();
        for &replica in replicas {
            self.stop(replica);
            sidecars.push(self.start_sidecar(replica, release));
        }
        for (&replica, sidecar) in replicas.iter().zip(sidecars) {
            eventually("the sidecar starts", async || self.status(replica).await).await;
            let app = self.start_app(replica, release);
            let url = format!("http://{}/livez/app", self.address(replica, Port::Admin));
            let liveness = Liveness::start(url, self.path(replica).join("pod/app.pid"));
            self.running[usize::from(replica)] = Some((liveness, [sidecar, app]));
        }
    }

    pub(super) fn signal_sidecar(&self, replica: u8, signal: Signal) {
        let sidecar = in_file(&self.path(replica).join("sidecar.pid"));
        kill(sidecar.expect("the sidecar runs"), signal).unwrap();
    }

    /// Proposes a switch to the replicas, and waits until they have prepared for its trial.
    pub(super) async fn propose(&self, replicas: &[u8], switch: Switch) -> Configuration {
        let current = self.configuration(replicas[0]).await.unwrap();
        let paused = current.successor(Change::Pause(switch)).unwrap();
        for &replica in replicas {
            self.configurations(replica).propose(&paused).unwrap();
        }
        for &replica in replicas {
            self.phase(replica, &[VersionPhase::Prepared]).await;
        }
        paused
    }

    /// Restarts replica 3 with a proposed version, and returns the result of its trial.
    pub(super) async fn trial(&mut self, release: &Release) -> AppVersionStatus {
        self.restart(&[3], release).await;
        self.decided(3).await
    }

    /// Withdraws the proposal, and puts replica 3 back.
    pub(super) async fn withdraw(&mut self, old: &Release) {
        for replica in ALL {
            self.configurations(replica).withdraw().unwrap();
        }
        self.restart(&[3], old).await;
        for replica in ALL {
            self.phase(replica, &[VersionPhase::Serving]).await;
        }
        self.ready(&ALL).await;
    }

    /// Approves the pause, and waits until the `old` replicas report the same state at it.
    pub(super) async fn pause(&self, paused: &Configuration, old: &[u8]) {
        for replica in ALL {
            self.configurations(replica).approve(paused).unwrap();
        }
        let mut snapshots = Vec::new();
        for &replica in old {
            let is_paused =
                |it: &AppVersionStatus| it.phase == VersionPhase::Paused && it.sequence.is_some();
            let status = until(
                "a replica pauses",
                async || self.version(replica).await,
                is_paused,
            );
            snapshots.push(status.await.snapshot);
        }
        snapshots.dedup();
        let by_snapshot = paused.switch().unwrap().handover == Handover::Snapshot;
        assert!(
            matches!(&snapshots[..], [it] if it.is_some() == by_snapshot),
            "{snapshots:?}"
        );
    }

    /// Waits until the pause has ended, and returns the version that all `replicas` continue with.
    pub(super) async fn outcome(&self, paused: &Configuration, replicas: &[u8]) -> String {
        let mut ends = Vec::new();
        for &replica in replicas {
            let seen = async || {
                (
                    self.configuration(replica).await.map(|it| it.number()),
                    self.version(replica).await,
                )
            };
            until("the pause ends", seen, |it| it.0 > Some(paused.number())).await;
            ends.push(self.configuration(replica).await.unwrap());
        }
        ends.dedup();
        assert_eq!(ends.len(), 1, "{ends:?}");
        ends[0].app().to_owned()
    }

    /// A whole switch that must succeed.
    pub(super) async fn switch(&mut self, new: &Release, handover: Handover) {
        let paused = self.propose(&ALL, switch_to(new, handover)).await;
        let trial = self.trial(new).await;
        assert_eq!(trial.phase, VersionPhase::Passed, "{trial:?}");
        self.pause(&paused, &[0, 1, 2]).await;
        self.restart(&[0, 1, 2], new).await;
        assert_eq!(self.outcome(&paused, &ALL).await, new.label);
        self.ready(&ALL).await;
    }

    /// Waits until a new version has passed or failed.
    pub(super) async fn decided(&self, replica: u8) -> AppVersionStatus {
        self.phase(replica, &[VersionPhase::Passed, VersionPhase::Failed])
            .await
    }

    pub(super) async fn phase(&self, replica: u8, one_of: &[VersionPhase]) -> AppVersionStatus {
        let what = format!("replica {replica} is one of {one_of:?}");
        until(
            &what,
            async || self.version(replica).await,
            |it| one_of.contains(&it.phase),
        )
        .await
    }

    pub(super) async fn ready(&self, replicas: &[u8]) {
        for &replica in replicas {
            let status = async || self.status(replica).await;
            until("a replica is ready", status, |it| {
                it.as_ref().is_some_and(|it| it.ready)
            })
            .await;
        }
    }

    pub(super) async fn status(&self, replica: u8) -> Option<Status> {
        serde_json::from_str(&self.page(replica, "/status").await?).ok()
    }

    pub(super) async fn configuration(&self, replica: u8) -> Option<Configuration> {
        Configuration::parse(&self.page(replica, "/configuration").await?).ok()
    }

    /// The directory of a replica.
    pub(super) fn path(&self, replica: u8) -> PathBuf {
        self.directory.path().join(format!("r{replica}"))
    }

    /// The app data of a replica's version.
    pub(super) fn app_data(&self, replica: u8, release: &Release) -> PathBuf {
        self.path(replica).join(format!("app-{}", release.label))
    }

    async fn version(&self, replica: u8) -> AppVersionStatus {
        let version = async || self.status(replica).await?.app_version;
        eventually("a replica reports its version", version).await
    }

    async fn page(&self, replica: u8, path: &str) -> Option<String> {
        let url = format!("http://{}{path}", self.address(replica, Port::Admin));
        Some(Http::default().get(&url, PAGE_TIMEOUT).await.ok()?.text())
    }

    fn configurations(&self, replica: u8) -> Configurations {
        Configurations::new(&self.path(replica).join("keys"))
    }

    fn port(&self, replica: u8, port: Port) -> u16 {
        self.first_port + 4 * port as u16 + u16::from(replica)
    }

    fn address(&self, replica: u8, port: Port) -> String {
        format!("127.0.0.1:{}", self.port(replica, port))
    }

    fn start_sidecar(&self, replica: u8, release: &Release) -> Group {
        let path = self.path(replica);
        // As in a new pod, the page and the app's instance file start anew.
        let _ = fs::remove_dir_all(path.join("pod"));
        fs::create_dir(path.join("pod")).unwrap();
        fs::create_dir_all(self.app_data(replica, release)).unwrap();
        let file = path.join("sidecar.json");
        fs::write(&file, self.config(replica, release).to_string()).unwrap();
        let mut shell = shell(r#"echo $$ > sidecar.pid; exec "$@""#);
        shell
            .arg(program("byzantine-sidecar"))
            .arg("--config")
            .arg(file);
        start(shell.current_dir(&path), &path.join("sidecar.log"))
    }

    /// Starts the app again whenever it exits.
    fn start_app(&self, replica: u8, release: &Release) -> Group {
        let pod = self.path(replica).join("pod");
        let mut shell = shell(
            r#"while :; do
                date +%s%N > ../pod/instance
                sh -c 'echo $$ > ../pod/app.pid; exec env "$@"' sh "$@"
                sleep 0.3
            done"#,
        );
        if release.provided {
            let variables = byzantine_determinism::environment(
                &pod.join("library.so"),
                &pod.join("page"),
                None,
            );
            shell.args(
                variables
                    .iter()
                    .map(|(name, value)| format!("{name}={value}")),
            );
        }
        if release.is_directory() {
            shell
                .arg(pod.join("launcher"))
                .arg("--control")
                .arg(pod.join("control"))
                .arg("--");
        }
        shell
            .args(&release.command)
            .current_dir(self.app_data(replica, release));
        shell.env("PORT", self.port(replica, Port::App).to_string());
        start(&mut shell, &self.path(replica).join("app.log"))
    }

    fn config(&self, replica: u8, release: &Release) -> Value {
        let (shared, path) = (self.directory.path(), self.path(replica));
        let (pod, address) = (path.join("pod"), |port| self.address(replica, port));
        let secret = shared.join(format!("secret-{}", release.secret));
        if !secret.exists() {
            fs::write(&secret, hex::encode([release.secret; 32])).unwrap();
        }
        let mut config = json!({
            "replica": replica,
            "membership": shared.join("membership"),
            "keys": path.join("keys"),
            "data": path.join("data"),
            "listen": { "http": address(Port::Gateway), "peer": address(Port::Peer), "admin": address(Port::Admin) },
            "peers": ALL.map(|peer| self.address(peer, Port::Peer)),
            "app": {
                "address": address(Port::App),
                "instanceFile": pod.join("instance"),
                "secret": secret,
                "state": release.state,
                "version": release.label,
            },
            "consensus": { "checkpointInterval": 8 },
            "log": { "format": "text" },
        });
        if release.provided {
            let (library, page) = (pod.join("library.so"), pod.join("page"));
            config["app"]["determinism"] =
                json!({ "library": library, "page": page, "start": 1_750_000_000_000_u64 });
        }
        if release.is_directory() {
            config["launcher"] = json!(pod.join("launcher"));
            config["directory"] = json!({
                "roots": [{ "name": "data", "path": self.app_data(replica, release) }],
                "control": pod.join("control"),
                "displaced": path.join("displaced"),
                "restartEvery": release.restart_every,
            });
        }
        config
    }
}

impl Drop for Pods {
    fn drop(&mut self) {
        let logs = ALL.iter().filter(|_| std::thread::panicking());
        for log in
            logs.flat_map(|it| ["sidecar.log", "app.log"].map(|log| self.path(*it).join(log)))
        {
            let text = fs::read_to_string(&log).unwrap_or_default();
            let lines: Vec<&str> = text.lines().collect();
            let last = &lines[lines.len().saturating_sub(30)..];
            eprintln!("{}:\n{}", log.display(), last.join("\n"));
        }
    }
}

impl Release {
    fn is_directory(&self) -> bool {
        self.state["type"] == "Directory"
    }
}

/// A switch whose time limits a test does not reach.
pub(super) fn switch_to(release: &Release, handover: Handover) -> Switch {
    Switch {
        version: release.label.clone(),
        handover,
        max_pause_ms: 600_000,
    }
}

fn shell(script: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{GUARD} {script}"), "sh"]);
    shell
}

fn start(command: &mut Command, log: &Path) -> Group {
    let log = File::options().create(true).append(true).open(log).unwrap();
    command
        .stdin(Stdio::piped())
        .stdout(log.try_clone().unwrap());
    Group::start(command.stderr(log))
}
