//! Replicas that have stored different data continue from the files of the one that is chosen.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::cell::Cell;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{Ran, byz, program, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::json;
use tempfile::TempDir;

const CRASH_SAFE: &[&str] = &["--state=directory", "--crash-safe"];

/// Each replica has its own number in the file `writer`, and a replay refuses the first note.
struct Unequal {
    service: Service,
    faults: TempDir,
    keys: Cell<u64>,
}

#[tokio::test(flavor = "multi_thread")]
async fn serving_apps_continue_from_the_chosen_files_while_a_client_writes() {
    let mut notes = Unequal::start(CRASH_SAFE).await;
    let listed = notes.refused("", "--from-files --replica I`").await;
    assert!(listed.contains("replica 3: serves; snapshot"), "{listed}");
    notes.refused("--replica=4", "one of 0, 1, 2, 3").await;
    let plan = notes
        .refused("--replica=2 --yes", "nothing is stopped")
        .await;
    for told in [
        "writer",
        "pauses",
        "other values",
        "not-chosen",
        "trusts replica 2",
    ] {
        assert!(plan.contains(told), "{plan}");
    }

    let (is_done, acknowledged) = (Cell::new(false), Cell::new(1));
    let writes = async {
        while !is_done.get() {
            let status = notes.write("/").await;
            acknowledged.set(acknowledged.get() + u64::from(status == 200));
        }
    };
    let choice = async {
        notes.chooses(2).await;
        is_done.set(true);
    };
    tokio::join!(writes, choice);
    notes.has_writers(["2"; 4]).await;
    assert!(notes.count().await >= acknowledged.get());
    for replica in [0, 1, 3] {
        assert_eq!(notes.unchosen(replica), replica.to_string());
    }
    notes
        .refused("--replica=1 --accept-loss", "not known to differ")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_halted_app_that_is_not_crash_safe_gets_the_chosen_files_too() {
    let mut notes = Unequal::start(&["--state=directory"]).await;
    notes.fault("expired", false);
    assert_eq!(notes.write("/dated").await, 200);
    notes.settle().await;
    notes.fault("expired", true);
    notes.service.kill(0, Part::App);
    notes.halts(0).await;
    assert_eq!(notes.write("/").await, 200);
    let refusal = async || notes.recover("--replica=0").await.errors;
    until("it knows", refusal, |it| {
        it.contains("lack an acknowledged")
    })
    .await;

    notes.chooses(3).await;
    notes.has_writers(["3"; 4]).await;
    assert_eq!(notes.count().await, 3);
    assert_eq!(notes.unchosen(0), "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_apps_resume_from_their_own_files_if_the_command_dies() {
    let mut notes = Unequal::start(CRASH_SAFE).await;
    notes.fault("expired", false);
    assert_eq!(notes.write("/dated").await, 200);
    notes.settle().await;
    notes.fault("expired", true);
    // No replica can record an approval, so the command fails once the apps have stopped.
    for replica in notes.service.replicas() {
        fs::create_dir(notes.path(replica, "ledger/files-approved")).unwrap();
    }
    let told = notes
        .refused("--replica=1 --accept-loss", "cannot record")
        .await;
    assert!(told.contains("kept files:"), "{told}");
    notes.has_writers(["0", "1", "2", "3"]).await;
    assert_eq!(notes.count().await, 2);

    // Such requests are all that a command leaves if it is killed.
    let call = notes.service.status(0).await.unwrap().ordinal.to_string();
    let pause = async || {
        for replica in notes.service.replicas() {
            let mut sidecar = Command::new(program("byzantine-sidecar"));
            sidecar.args(["request-pause", &call, "--config"]);
            let ended = sidecar.arg(notes.path(replica, "sidecar.json")).status();
            assert!(ended.unwrap().success());
        }
        notes.run("snapshot --timeout=1s").await;
        let status = notes.service.status(0).await;
        status.is_some_and(|it| it.app.replay_mismatch)
    };
    until("the app has stopped", pause, |it| *it).await;
    notes.has_writers(["0", "1", "2", "3"]).await;
    assert_eq!(notes.count().await, 2);
}

impl Unequal {
    async fn start(options: &[&str]) -> Self {
        let faults = tempfile::tempdir().unwrap();
        let command = ["python3", "-S", "app.py", faults.path().to_str().unwrap()];
        let project = repository().join("testing/acceptance/apps/projects/notes");
        let launch = Launch::command(&command).in_project(&project);
        let notes = Self {
            service: launch.with_options(options).start().await,
            faults,
            keys: Cell::new(0),
        };
        notes.fault("unequal", true);
        assert_eq!(notes.write("/dated").await, 200);
        notes.settle().await;
        notes.fault("unequal", false);
        notes.fault("expired", true);
        notes
            .refused("--replica=0 --accept-loss", "`byz snapshot")
            .await;
        let compared = notes.run("snapshot").await;
        assert!(compared.errors.contains("--from-files"), "{compared:#?}");
        let has_snapshot = |it: &Status| it.directory.iter().any(|it| it.difference.is_some());
        for replica in notes.service.replicas() {
            notes
                .reports(replica, |it| it.ready && has_snapshot(it))
                .await;
        }
        notes
    }

    fn fault(&self, name: &str, is_on: bool) {
        let path = self.faults.path().join(name);
        if is_on {
            fs::write(path, "")
        } else {
            fs::remove_file(path)
        }
        .unwrap();
    }

    fn key(&self) -> String {
        format!("call-{}", self.keys.replace(self.keys.get() + 1))
    }

    async fn write(&self, path: &str) -> u16 {
        let call = Call::post(path, &json!(1), self.key());
        self.service.client().call(&call, 0).await.status()
    }

    async fn count(&self) -> u64 {
        let read = Call::get("/", self.key());
        self.service
            .client()
            .call(&read, 0)
            .await
            .json()
            .as_u64()
            .unwrap()
    }

    async fn settle(&self) {
        let last = self.service.status(0).await.unwrap().settled_sequence;
        for replica in self.service.replicas() {
            self.reports(replica, |it| it.executed_sequence >= last)
                .await;
        }
    }

    async fn halts(&self, replica: u8) {
        self.reports(replica, |it| it.app.replay_mismatch).await;
    }

    async fn reports(&self, replica: u8, expected: impl Fn(&Status) -> bool) {
        let status = async || self.service.status(replica).await;
        until("it reports", status, |it| {
            it.as_ref().is_some_and(&expected)
        })
        .await;
    }

    async fn has_writers(&mut self, expected: [&str; 4]) {
        for (replica, writer) in (0..).zip(expected) {
            let read = async || fs::read_to_string(self.path(replica, "app/writer")).ok();
            until("it has them", read, |it| it.as_deref() == Some(writer)).await;
            self.reports(replica, |it| !it.app.replay_mismatch).await;
            self.service.ready(replica).await;
        }
    }

    fn path(&self, replica: u8, name: &str) -> PathBuf {
        self.service.replica_directory(replica).join(name)
    }

    /// The writer in the only files that a replica has saved.
    fn unchosen(&self, replica: u8) -> String {
        let only = |directory: PathBuf| {
            let mut entries: Vec<_> = fs::read_dir(directory).unwrap().collect();
            assert_eq!(entries.len(), 1);
            entries.remove(0).unwrap().path()
        };
        let root = only(only(self.path(replica, "displaced/not-chosen")));
        fs::read_to_string(root.join("writer")).unwrap()
    }

    async fn run(&self, command: &str) -> Ran {
        let command = format!("{command} --data {}", self.service.data().display());
        let run = move || byz(command.split_whitespace());
        tokio::task::spawn_blocking(run).await.unwrap()
    }

    async fn recover(&self, options: &str) -> Ran {
        self.run(&format!("recover --from-files {options}")).await
    }

    async fn chooses(&self, replica: u8) {
        let ran = self
            .recover(&format!("--replica={replica} --accept-loss"))
            .await;
        assert_eq!(ran.code, Some(0), "{ran:#?}");
        assert!(ran.output.contains("recovered:"), "{ran:#?}");
    }

    /// Returns what the command has printed before its error.
    async fn refused(&self, options: &str, error: &str) -> String {
        let ran = self.recover(options).await;
        assert_eq!(ran.code, Some(1), "{ran:#?}");
        assert!(ran.errors.contains(error), "{ran:#?}");
        ran.output
    }
}
