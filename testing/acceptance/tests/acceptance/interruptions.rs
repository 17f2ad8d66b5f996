//! A command that runs an app on its own leaves neither the app nor its files after a signal.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::Path;
use std::process::{Child, Command};

use byzantine_harness::eventually::until;
use byzantine_harness::programs::{program, repository};
use byzantine_harness::{Call, Launch, Service};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;
use tempfile::TempDir;

const SIGNALS: [Signal; 3] = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP];

/// Never listens. At SIGTERM it copies a file of its directory `$1` to the directory `$2`.
const SAVING: &str = r#"trap 'cp "$1/started" "$2"; exit' TERM
sleep 600 &
echo > "$1/started"
wait"#;

/// A running command with its own `TMPDIR`.
struct Running {
    child: Child,
    temporary: TempDir,
}

impl Running {
    /// Starts it, and returns once there is a file with this `name` in the directory.
    async fn until_file(mut command: Command, name: &str) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let child = command.env("TMPDIR", temporary.path()).spawn().unwrap();
        let is_there = async || has_file(temporary.path(), name);
        until("the app's file", is_there, |it| *it).await;
        Self { child, temporary }
    }

    fn send(&self, signal: Signal) {
        kill(Pid::from_raw(self.child.id().try_into().unwrap()), signal).unwrap();
    }

    async fn leaves_nothing_after(mut self, signal: Signal) {
        assert!(self.processes() > 1, "the command and its app are found");
        self.send(signal);
        let code = self.child.wait().unwrap().code();
        assert_eq!(code, Some(128 + signal as i32), "{signal}");
        let left: Vec<_> = fs::read_dir(&self.temporary).unwrap().collect();
        assert!(left.is_empty(), "{signal}: {left:?}");
        until("no process", async || self.processes(), |it| *it == 0).await;
    }

    /// How many have the temporary directory in their environment.
    fn processes(&self) -> usize {
        let path = self.temporary.path().to_str().unwrap();
        let all = fs::read_dir("/proc").unwrap().flatten();
        let environments = all.filter_map(|it| fs::read(it.path().join("environ")).ok());
        environments
            .filter(|it| String::from_utf8_lossy(it).contains(path))
            .count()
    }
}

fn has_file(directory: &Path, name: &str) -> bool {
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.any(|entry| {
        let is_directory = entry.file_type().is_ok_and(|it| it.is_dir());
        entry.file_name() == name || is_directory && has_file(&entry.path(), name)
    })
}

/// Starts a command with the app [`SAVING`]. Returns the directory that the app saves to, too.
async fn saving(mut command: Command, words: &[&str]) -> (Running, TempDir) {
    let saved = tempfile::tempdir().unwrap();
    command.args(words).arg("--shared-path").arg(saved.path());
    command.args(["--no-project", "--"]);
    command.args(["sh", "-c", SAVING, "saving", "{data}"]);
    command.arg(saved.path());
    (Running::until_file(command, "started").await, saved)
}

/// The tests themselves may run under `nohup`.
fn byz() -> Command {
    let mut command = Command::new("env");
    command.arg("--default-signal").arg(program("byz"));
    command
}

async fn till() -> Service {
    let project = repository().join("testing/acceptance/apps/projects/till");
    let launch = Launch::command(&["python3", "-S", "app.py"]).in_project(&project);
    let launch = launch.with_options(&["--faults", "0", "--public-ledger"]);
    let mut service = launch.prepare().await;
    service.expect_replicas(1);
    service.start().await;
    service
}

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_ends_its_app_before_it_removes_the_files() {
    let mut service = till().await;
    let call = Call::post("/add", &json!(null), "key".to_owned());
    assert_eq!(service.following(None).call(&call, 0).await.status(), 200);
    let membership = service.data().join("membership").display().to_string();
    let url = service.gateway(0);
    let words = ["audit", "--replay", &url, "--membership", &membership];
    for signal in SIGNALS {
        let (audit, saved) = saving(byz(), &words).await;
        audit.leaves_nothing_after(signal).await;
        assert!(has_file(saved.path(), "started"), "{signal}");
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_ends_its_app_before_it_removes_the_files() {
    for signal in SIGNALS {
        let (doctor, saved) = saving(byz(), &["doctor"]).await;
        doctor.leaves_nothing_after(signal).await;
        assert!(has_file(saved.path(), "started"), "{signal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_benchmark_leaves_nothing() {
    let mut service = till().await;
    for signal in SIGNALS {
        let mut command = byz();
        command.args(["bench", "--requests", "1000000", "--data"]);
        command.arg(service.data());
        let bench = Running::until_file(command, "app.pid").await;
        bench.leaves_nothing_after(signal).await;
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hangup_does_not_end_a_command_under_nohup() {
    let mut nohup = Command::new("nohup");
    nohup
        .arg(program("byz"))
        .stdout(std::process::Stdio::null());
    let (mut doctor, _saved) = saving(nohup, &["doctor"]).await;
    doctor.send(Signal::SIGHUP);
    // A command that catches it has ended by then, or exits with 129 below.
    tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    assert!(doctor.child.try_wait().unwrap().is_none());
    doctor.leaves_nothing_after(Signal::SIGTERM).await;
}
