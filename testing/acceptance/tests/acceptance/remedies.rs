//! A `Directory` app whose replay differs continues from a snapshot or from its kept files, by
//! itself or by the command that `byz status` names.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::cell::Cell;
use std::fs;

use byzantine_adversary::Fault;
use byzantine_base::telemetry::status::{AdoptionDelay, Status};
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{Ran, byz, repository};
use byzantine_harness::reconfigure::{adopted, all_in, delayed};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::json;
use tempfile::TempDir;

const PROJECT: &str = "testing/acceptance/apps/projects/notes";

const CRASH_SAFE: &[&str] = &["--state=directory", "--crash-safe"];

const UNDECLARED: &[&str] = &["--state=directory"];

struct Notes {
    service: Service,
    faults: TempDir,
    /// Numbers the idempotency keys.
    calls: Cell<u64>,
}

#[tokio::test(flavor = "multi_thread")]
async fn any_other_app_is_repaired_by_the_advised_snapshot() {
    let notes = Notes::start(UNDECLARED).await;
    let empty = notes.succeeds("byz snapshot --data DIR").await;
    assert!(empty.output.contains("needs no snapshot"), "{empty:#?}");
    let mut notes = notes.expire().await;
    notes.service.kill(2, Part::App);
    let command = notes.advised("byz snapshot --data DIR").await;
    let needless = notes.run("byz recover --data DIR --from-files --yes").await;
    assert_eq!(needless.code, Some(1), "{needless:#?}");
    assert!(needless.errors.contains(&command), "{needless:#?}");
    let ran = notes.succeeds(&command).await;
    assert!(ran.errors.contains("not declared crash-safe"), "{ran:#?}");
    notes.has(5).await;

    notes.succeeds(&command).await;
    let again = notes.succeeds(&command).await;
    assert_eq!(again.errors, "", "nothing is requested or awaited");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_service_continues_from_its_files_at_the_next_start() {
    let mut notes = Notes::with_two_equal_copies().await;
    notes.service.kill_everything();
    let early = notes.run("byz recover --data DIR --from-files --yes").await;
    assert_eq!(early.code, Some(1), "{early:#?}");
    assert!(early.errors.contains("start the service"), "{early:#?}");

    notes.service.spawn();
    let command = notes.advised("byz recover --data DIR --from-files").await;
    notes.service.printed(&format!("`{command}`")).await;
    notes.service.stop().await;
    notes.succeeds(&format!("{command} --yes")).await;
    notes.service.start().await;
    notes.has(5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_service_continues_from_its_files_with_the_same_policy() {
    let mut notes = Notes::with_two_equal_copies().await;
    let policy = notes.service.policy();
    let command = notes.lose_all_apps().await;
    let void = notes.run("byz void 3.0 --data DIR").await;
    assert!(void.errors.contains(&command), "{void:#?}");
    let unconfirmed = notes.run(&command).await;
    assert!(unconfirmed.errors.contains("--yes"), "{unconfirmed:#?}");
    assert!(!notes.is_approved(0));

    let ran = notes.succeeds(&format!("{command} --yes")).await;
    assert!(ran.output.contains("f+1 replicas agree"), "{ran:#?}");
    notes.has(5).await;
    assert_eq!(notes.service.policy(), policy);
    until("it ends", async || notes.is_approved(0), |it| !it).await;

    // The files have become a snapshot, so no later start meets the difference.
    notes.write("/").await;
    notes.service.kill_everything();
    notes.service.start().await;
    notes.has(6).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_plain_hosts_it_takes_the_administrators_of_a_quorum() {
    let mut notes = Notes::with_two_equal_copies().await;
    notes.lose_all_apps().await;
    let of = |it| format!("byz recover --config DIR/replica-{it}/sidecar.json --from-files --yes");
    let first = notes.run(&format!("{} --timeout=1s", of(0))).await;
    assert!(first.errors.contains("too few replicas are"), "{first:#?}");
    let mut lines = first.output.lines();
    let digest = lines.find_map(|it| it.strip_prefix("digest: ")).unwrap();

    let wrong = format!("{} --digest={}", of(1), "0".repeat(64));
    assert_eq!(notes.run(&wrong).await.code, Some(1));
    assert!(!notes.is_approved(1));
    let second = format!("{} --digest={digest} --timeout=5s", of(1));
    assert_eq!(notes.run(&second).await.code, Some(1));
    let third = format!("{} --digest={digest}", of(2));
    notes.succeeds(&third).await;
    notes.has(5).await;
}

/// Adoption: the latest version would certify no response of two apps.
#[tokio::test(flavor = "multi_thread")]
async fn with_two_of_four_apps_an_adoption_waits_says_so_and_the_service_keeps_answering() {
    let mut notes = Notes::of_version(7, UNDECLARED).await;
    notes.write_five().await;
    notes.service.kill_everything();
    let faults = ["expired-2", "expired-3"];
    for fault in faults {
        notes.fault(fault);
    }
    notes.service.allow_adoption();
    notes.service.spawn();
    for replica in [2, 3] {
        notes.reports(replica, |it| it.app.replay_mismatch).await;
    }
    let (count, needed) = (2, 3);
    for replica in [0, 1] {
        delayed(
            &notes.service,
            replica,
            AdoptionDelay::Approvals { count, needed },
        )
        .await;
    }
    let status = notes.run("byz status --data DIR").await.output;
    let cause = "needs a quorum of apps, and the app does not serve on replicas 2, 3";
    assert!(status.contains(cause), "{status}");
    // With two apps, many requests get a 502.
    let read = async || {
        let response = notes
            .service
            .client()
            .call(&Call::get("/", notes.key()), 0)
            .await;
        (response.status() == 200).then(|| response.json())
    };
    until("two apps answer", read, |it| *it == Some(json!(5))).await;
    assert_eq!(notes.service.status(0).await.unwrap().behavior, 7);

    for (replica, fault) in (2..).zip(faults) {
        fs::remove_file(notes.faults.path().join(fault)).unwrap();
        notes.service.kill(replica, Part::App);
    }
    adopted(&mut notes.service).await;
    notes.has(5).await;
}

/// Adoption: version 5 comes first, because the latest needs the apps that only it can repair.
#[tokio::test(flavor = "multi_thread")]
async fn two_apps_of_version_4_whose_replays_differ_are_repaired_and_adopt_the_latest() {
    let mut notes = Notes::of_version(4, CRASH_SAFE).await;
    notes.write_five().await;
    for replica in [2, 3] {
        notes.fault(&format!("expired-{replica}"));
        notes.service.kill(replica, Part::App);
        notes.reports(replica, |it| it.app.replay_mismatch).await;
    }
    notes.advised("byz status --data DIR").await;
    notes.service.stop().await;
    notes.service.allow_adoption();
    notes.service.spawn();
    adopted(&mut notes.service).await;
    all_in(&mut notes.service, 2, 0).await;
    notes.has(5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrupt_snapshot_does_not_cost_the_files() {
    let mut notes = Notes::with_an_expired_write(CRASH_SAFE).await;
    notes.service.stop().await;
    for replica in notes.service.replicas() {
        let directory = notes.service.replica_directory(replica);
        for chunk in fs::read_dir(directory.join("ledger/directory-snapshots/chunks")).unwrap() {
            fs::write(chunk.unwrap().path(), "corrupt").unwrap();
        }
    }
    // The copy of the files has the same chunks, and so repairs the snapshot.
    notes.service.start().await;
    notes.has(5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_app_that_still_serves_is_stopped_for_its_files() {
    let mut notes = Notes::with_an_expired_write(UNDECLARED).await;
    // The killed apps have not saved their last write.
    for replica in 0..3 {
        let files = notes.service.replica_directory(replica).join("app");
        fs::write(files.join("notes.db"), "").unwrap();
        notes.service.kill(replica, Part::App);
    }
    let command = notes.advised("byz recover --data DIR --from-files").await;
    let unconfirmed = notes.run(&command).await;
    assert!(
        unconfirmed.errors.contains("nothing is stopped"),
        "{unconfirmed:#?}"
    );
    let refused = notes.run(&format!("{command} --yes")).await;
    assert!(refused.output.contains("trusts replica 3"), "{refused:#?}");
    let stopped = |it: &Status| it.app.detail.contains("stopped in order");
    notes.reports(3, stopped).await;
    assert!(
        refused.errors.contains("cannot be ruled out"),
        "{refused:#?}"
    );
    notes.succeeds(&format!("{command} --accept-loss")).await;
    notes.has(5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn files_that_only_a_silent_replica_has_are_adopted_once_it_is_heard() {
    let faults = tempfile::tempdir().unwrap();
    let launch = Notes::launch(&faults, UNDECLARED);
    let mut notes = Notes::of(launch.clone().with_fault(3, Fault::Mute), faults).await;
    for path in ["/", "/dated", "/"] {
        notes.write(path).await;
    }
    notes.settle().await;
    notes.fault("expired");
    for replica in 0..3 {
        let files = notes.service.replica_directory(replica).join("app");
        fs::write(files.join("notes.db"), "").unwrap();
        notes.service.kill(replica, Part::App);
    }
    let command = notes.advised("byz recover --data DIR --from-files").await;
    let accepting = format!("{command} --accept-loss");
    let refused = notes.run(&format!("{accepting} --timeout=1m")).await;
    for expected in [
        "no messages arrive from replica 3",
        "next: restore the connection of replica 3",
        &format!("`{command} --without 3` continues from the files of replica"),
    ] {
        assert!(refused.errors.contains(expected), "{refused:#?}");
    }
    assert!(!notes.is_approved(0));

    notes.service.reconfigure(launch);
    notes.lose_all_apps().await;
    notes.succeeds(&accepting).await;
    notes.has(3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_version_resumes_from_its_files_after_a_refused_switch() {
    let (faults, project) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let code = fs::read_to_string(repository().join(PROJECT).join("app.py")).unwrap();
    fs::write(project.path().join("app.py"), &code).unwrap();
    let launch = Notes::launch(&faults, CRASH_SAFE).in_project(project.path());
    let mut notes = Notes::of(launch, faults).await;
    notes.write("/").await;
    notes.service.stop().await;
    // It passes its trial once the write below is made, and fails in the pause on the other replicas.
    let failing = "import time\nOWN, TRIED = os.environ['BYZANTINE_REPLICA'], FAULTS / 'tried'\n\
        if not TRIED.exists():\n    TRIED.write_text(OWN)\n\
        while not (FAULTS / 'expired').exists():\n    time.sleep(0.1)\n\
        if TRIED.read_text() != OWN:\n    sys.exit(3)\nDATABASE =";
    fs::write(
        project.path().join("app.py"),
        code.replacen("DATABASE =", failing, 1),
    )
    .unwrap();
    let launch = Notes::launch(&notes.faults, CRASH_SAFE).in_project(project.path());
    let launch = launch.sharing(notes.faults.path());
    notes
        .service
        .reconfigure(launch.with_options(&["--switch", "--max-pause=4m"]));
    notes.service.spawn();
    // Until then the old version runs there, and could get the write only after it has expired.
    // The trial is not on replica 3 if that has become the primary.
    let tried = notes.faults.path().join("tried");
    let number = async || fs::read_to_string(&tried).ok()?.parse::<u8>().ok();
    let trial = until("the trial begins", number, Option::is_some).await;
    notes.write("/dated").await;
    for replica in (0..4).filter(|it| Some(*it) != trial) {
        notes.settle_on(replica..replica + 1).await;
    }
    notes.fault("expired");
    notes.service.printed("switching: paused").await;
    notes.service.printed("was refused").await;
    notes.has(2).await;
}

impl Notes {
    fn launch(faults: &TempDir, options: &[&str]) -> Launch {
        let command = ["python3", "-S", "app.py", faults.path().to_str().unwrap()];
        let launch = Launch::command(&command).in_project(&repository().join(PROJECT));
        launch.with_options(options)
    }

    async fn start(options: &[&str]) -> Self {
        let faults = tempfile::tempdir().unwrap();
        Self::of(Self::launch(&faults, options), faults).await
    }

    async fn of(launch: Launch, faults: TempDir) -> Self {
        Self {
            service: launch.start().await,
            faults,
            calls: Cell::new(0),
        }
    }

    /// Five notes, of which a replay refuses the third.
    async fn with_an_expired_write(options: &[&str]) -> Self {
        Self::start(options).await.expire().await
    }

    /// The same of a crash-safe app, with too few equal copies to continue without an administrator.
    async fn with_two_equal_copies() -> Self {
        let notes = Self::with_an_expired_write(CRASH_SAFE).await;
        for replica in [2, 3] {
            let files = notes.service.replica_directory(replica).join("app");
            fs::write(files.join("writer"), [replica]).unwrap();
        }
        notes
    }

    /// Before adoption: it keeps that version until the test allows another.
    async fn of_version(version: u32, options: &[&str]) -> Self {
        let faults = tempfile::tempdir().unwrap();
        Self::of(Self::launch(&faults, options).of_version(version), faults).await
    }

    async fn expire(self) -> Self {
        self.write_five().await;
        self.fault("expired");
        self
    }

    async fn write_five(&self) {
        for path in ["/", "/", "/dated", "/", "/"] {
            self.write(path).await;
        }
        self.settle().await;
    }

    fn fault(&self, name: &str) {
        fs::write(self.faults.path().join(name), "").unwrap();
    }

    fn key(&self) -> String {
        format!("call-{}", self.calls.replace(self.calls.get() + 1))
    }

    async fn write(&self, path: &str) {
        let call = Call::post(path, &json!(1), self.key());
        assert_eq!(self.service.client().call(&call, 0).await.status(), 200);
    }

    /// Waits until every app has had the requests that the first has.
    async fn settle(&self) {
        self.settle_on(self.service.replicas()).await;
    }

    async fn settle_on(&self, replicas: std::ops::Range<u8>) {
        let last = self.service.status(0).await.unwrap().settled_sequence;
        for replica in replicas {
            let has_all = |it: &Status| it.executed_sequence >= last;
            self.reports(replica, has_all).await;
        }
    }

    async fn reports(&self, replica: u8, expected: impl Fn(&Status) -> bool) {
        let status = async || self.service.status(replica).await;
        until("it reports", status, |it| {
            it.as_ref().is_some_and(&expected)
        })
        .await;
    }

    /// All replicas are ready, and a quorum with replica 2 has so many notes.
    async fn has(&mut self, count: u64) {
        for replica in self.service.replicas() {
            self.service.ready(replica).await;
        }
        self.service.pause(3);
        let read = Call::get("/", self.key());
        assert_eq!(self.service.client().call(&read, 0).await.json(), count);
        self.service.resume(3);
    }

    /// Kills and starts the service, and returns the advised command once all replays have differed.
    async fn lose_all_apps(&mut self) -> String {
        self.service.kill_everything();
        self.service.spawn();
        let copies = |it: &Status| {
            let points = it.directory.as_ref()?.points.as_ref()?;
            points.remedy.map(|_| points.copies.len())
        };
        for replica in self.service.replicas() {
            self.reports(replica, |it| copies(it) == Some(4)).await;
        }
        self.advised("byz recover --data DIR --from-files").await
    }

    /// Waits until this is the first command in the next step of `byz status`, and returns it as printed.
    async fn advised(&self, command: &str) -> String {
        let command = self.completed(command);
        let is_advised = |it: &Ran| {
            let next = it.output.lines().find(|it| it.starts_with("next: "));
            next.and_then(|it| it.split('`').nth(1)) == Some(&command)
        };
        let status = async || self.run("byz status --data DIR").await;
        let told = until("it is advised", status, is_advised).await.output;
        for lossy in ["byz void", "replay report", "replay: Report", "--fresh"] {
            assert!(!told.contains(lossy), "{told}");
        }
        command
    }

    fn is_approved(&self, replica: u8) -> bool {
        let directory = self.service.replica_directory(replica);
        directory.join("ledger/files-approved").exists()
    }

    fn completed(&self, command: &str) -> String {
        command.replace(" DIR", &format!(" {}", self.service.data().display()))
    }

    async fn run(&self, command: &str) -> Ran {
        let command = self.completed(command);
        let run = move || byz(command.split(' ').skip(1));
        tokio::task::spawn_blocking(run).await.unwrap()
    }

    async fn succeeds(&self, command: &str) -> Ran {
        let ran = self.run(command).await;
        assert_eq!(ran.code, Some(0), "{command}: {ran:#?}");
        ran
    }
}
