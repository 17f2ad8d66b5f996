//! Requests that the replicas agree to leave out.

use std::fs;
use std::time::Duration;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::Call;
use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::programs::{Ran, byz, repository};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::service::Part;
use serde_json::Value;

use super::Counter;

/// Several periods of a voter.
const TIME_TO_VOTE: Duration = Duration::from_secs(5);

/// The last behavior version in which two of four apps can acknowledge a write.
const TWO_ACKNOWLEDGE: Option<u32> = Some(7);

#[tokio::test(flavor = "multi_thread")]
async fn one_command_gives_up_a_write_that_ends_every_replay() {
    let check = async |kind| {
        let mut counter = Counter::start(kind).await;
        let request = counter.explode().await;
        let status = counter.service.status(0).await.unwrap();
        let advises = status.app.detail.contains(&format!("`byz void {request}`"));
        assert_eq!(advises, kind != "Directory", "{status:#?}");
        let data = counter.service.data().display().to_string();
        let status = async || byz(["status", "--data", &data]);
        // The kept files of a `Directory` app have the write.
        let command = match kind {
            "Directory" => format!("`byz recover --data {data} --from-files`"),
            _ => format!("`byz void {request} --data {data}`"),
        };
        let is_advised = |it: &Ran| {
            let next = it.output.lines().find(|it| it.starts_with("next: "));
            next.is_some_and(|it| it.contains(&command))
        };
        let told = until("it is advised", status, is_advised).await;
        assert!(told.output.contains("NO QUORUM of apps"), "{told:#?}");

        let wrong = counter.void(&["1.0", "--yes"]).await;
        assert_eq!(wrong.code, Some(1), "{wrong:#?}");
        assert!(wrong.errors.contains(&format!("stopped at {request}")));
        assert_eq!(counter.void(&[&request]).await.code, Some(2));
        counter.is_not_taken_for_a_stopped_service(&request).await;
        // One replica cannot record the approval, and the others suffice.
        let approval = counter.service.replica_directory(0);
        let approval = approval.join("ledger/void-approved");
        fs::create_dir_all(approval.join("obstacle")).unwrap();
        let ran = counter.void(&[&request, "--yes"]).await;
        assert!(ran.output.contains("(POST /explode) is void"), "{ran:#?}");
        assert!(ran.errors.contains("cannot record the approval"));
        fs::remove_dir_all(approval).unwrap();
        counter.all_ready().await;
        assert_eq!(counter.write("/add").await, 200);
        let again = counter.void(&[&request]).await;
        assert!(again.output.contains("already void"), "{again:#?}");

        // The log is all that a replica needs to know it.
        counter.service.stop().await;
        counter.start_without_the_data_of(3).await;
        counter.has(2).await;
    };
    tokio::join!(check("Memory"), check("Directory"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_of_a_directory_app_never_advises_giving_up_writes() {
    let mut counter = Counter::start("Directory").await;
    assert_eq!(counter.write("/skewed").await, 200);
    caught_up(&mut counter.service, 0).await;
    counter.service.kill_everything();
    for replica in counter.service.replicas() {
        fs::write(counter.faults.path().join(format!("skewed-{replica}")), "").unwrap();
    }
    counter.service.spawn();
    let stopped = async || {
        let app = counter.service.status(0).await?.app;
        app.replay_mismatch.then_some(app.detail)
    };
    let detail = eventually("the replay differs", stopped).await;
    assert!(detail.contains("`byz status`"), "{detail}");
    for advice in ["byz void", "--replay", "--fresh"] {
        assert!(!detail.contains(advice), "{detail}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn it_takes_the_administrators_of_a_quorum() {
    let mut counter = Counter::start("Memory").await;
    apply(&counter.service, &["--rotate", "all"]).await;
    all_in(&mut counter.service, 1, 1).await;
    let request = counter.explode().await;
    for replica in [0, 1] {
        let ran = counter.void_as(replica, &request, "1s").await;
        assert!(ran.errors.contains("no quorum of votes"), "{ran:#?}");
    }
    let votes = async || Some(counter.service.voids(3).await?.blocked_by?.votes);
    until("two have voted", votes, |it| *it == Some(vec![0, 1])).await;
    assert!(counter.service.voids(3).await.unwrap().void.is_empty());

    let ran = counter.void_as(2, &request, "2m").await;
    assert_eq!(ran.code, Some(0), "{ran:#?}");
    counter.has(1).await;
    let approval = counter.service.replica_directory(0);
    let remains = async || approval.join("ledger/void-approved").exists();
    until("the approval ends", remains, |it| !it).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_that_saw_the_write_do_not_stop_the_replay_without_it() {
    let mut counter = Counter::start("Memory").await;
    assert_eq!(counter.write("/heavy").await, 200);
    assert_eq!(counter.write("/add").await, 200);
    counter.service.stop().await;
    fs::write(counter.faults.path().join("scarce"), "").unwrap();
    counter.service.spawn();
    let request = counter.blocker().await;
    let ran = counter.void(&[&request, "--yes"]).await;
    assert_eq!(ran.code, Some(0), "{ran:#?}");
    counter.has(1).await;
    let status = counter.service.status(0).await.unwrap();
    assert_eq!(status.app.replay_differences.unwrap().count, 1);

    // An auditor blames nobody for that response, and does not pass the service either.
    counter.service.stop().await;
    let app = repository().join("testing/acceptance/apps/brittle.py");
    let (data, faults) = (counter.service.data(), counter.faults.path());
    let [app, data, faults] = [&*app, &*data, faults].map(|it| it.to_str().unwrap());
    let audit = ["audit", "--replay", "--no-project", "--output", "json"];
    let command = ["--data", data, "--", "python3", app, "Memory", ".", faults];
    let ran = byz(audit.into_iter().chain(command));
    assert_eq!(ran.code, Some(3), "{ran:#?}");
    let report: Value = serde_json::from_str(&ran.output).unwrap();
    assert_eq!(report["undecided"]["cause"], "void-request");
    assert_eq!(report["voidRequests"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_write_is_voided_without_an_administrator() {
    let check = async |kind| {
        let mut counter = Counter::start(kind).await;
        let scarce = counter.faults.path().join("scarce");
        fs::write(&scarce, "").unwrap();
        assert_eq!(counter.write("/heavy").await, 502);
        for replica in counter.service.replicas() {
            let void = async || counter.service.voids(replica).await.map(|it| it.void.len());
            until("it is void", void, |it| *it == Some(1)).await;
        }
        // The write would now succeed, and no later response would tell a rebuilt replica.
        fs::remove_file(scarce).unwrap();
        counter.service.stop().await;
        let directory = counter.service.replica_directory(3);
        fs::remove_file(directory.join("ledger/left-out")).unwrap();
        fs::remove_dir_all(directory.join("app")).unwrap();
        counter.service.start().await;
        counter.has(0).await;
        let status = counter.service.status(0).await.unwrap();
        assert!(status.divergences.is_empty(), "{status:#?}");
    };
    tokio::join!(check("Memory"), check("Durable"));
}

/// An earlier release lists a write that a `Durable` app has stored without responding.
#[tokio::test(flavor = "multi_thread")]
async fn a_listed_write_that_the_apps_have_stored_is_not_voided() {
    let mut counter = Counter::start("Durable").await;
    assert_eq!(counter.write("/regret").await, 500);
    assert_eq!(counter.write("/add").await, 200);
    counter.service.stop().await;
    for replica in counter.service.replicas() {
        let directory = counter.service.replica_directory(replica);
        fs::write(directory.join("ledger/left-out"), "1\n").unwrap();
    }
    counter.service.start().await;
    tokio::time::sleep(TIME_TO_VOTE).await;
    assert_eq!(counter.service.voids(0).await.unwrap().void, [""; 0]);
    counter.has(2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_app_that_executed_a_void_write_is_rebuilt_before_it_responds() {
    let check = async |kind| {
        let mut counter = Counter::start(kind).await;
        for name in ["scarce", "spared-3"] {
            fs::write(counter.faults.path().join(name), "").unwrap();
        }
        assert_eq!(counter.write("/heavy").await, 502);
        let file = counter.service.replica_directory(3).join("ledger/left-out");
        let marks = async || fs::read_to_string(&file).unwrap_or_default();
        until("it is given up", marks, |it| it.contains("void 1\n")).await;
        counter.all_ready().await;
        // A response of replica 3 with the write would be outvoted.
        let known = counter.service.status(0).await.unwrap().divergences.len();
        let response = counter.send(&Call::get("/", "first")).await;
        assert_eq!(response, (200, "0".to_owned()));
        counter.has(0).await;
        let divergences = counter.service.status(0).await.unwrap().divergences;
        assert_eq!(divergences.len(), known, "{divergences:#?}");
    };
    tokio::join!(check("Memory"), check("Durable"));
}

/// Before adoption: two of four apps can acknowledge a write.
#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_executed_a_write_which_two_others_skipped_is_rebuilt_without_it() {
    let check = async |kind| {
        let mut counter = Counter::of_version(kind, TWO_ACKNOWLEDGE).await;
        counter.split_by_a_write().await;
        // They are the likelier cause of a difference, and fail in every replay too.
        fs::write(counter.faults.path().join("full"), "").unwrap();
        for _ in 0..4 {
            assert_eq!(counter.write("/store").await, 500);
        }
        assert_eq!(counter.write("/add").await, 200);
        let void = async || counter.service.voids(2).await.map(|it| it.void.len());
        until("its vote completes the quorum", void, |it| *it == Some(1)).await;
        counter.service.resume(3);
        counter.has(1).await;
    };
    tokio::join!(check("Memory"), check("Durable"), check("Directory"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_fails_on_two_apps_reaches_them_once_the_cause_is_gone() {
    let check = async |kind, path, cause| {
        let mut counter = Counter::start(kind).await;
        for name in [cause, "spared-2", "spared-3"] {
            fs::write(counter.faults.path().join(name), "").unwrap();
        }
        assert_eq!(counter.write(path).await, 502);
        let count = async |counter: &Counter| {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let key = format!("read-{}", fastrand::u64(..));
            counter.send(&Call::get("/", key)).await.0
        };
        // The write fails in their first rebuild too.
        for replica in [0, 1] {
            let log = counter
                .service
                .replica_directory(replica)
                .join("sidecar.log");
            let has_had_turn = async || {
                assert_eq!(count(&counter).await, 502);
                fs::read_to_string(&log).unwrap().contains("its turn")
            };
            until("it has its turn", has_had_turn, |it| *it).await;
        }
        // A response shows that the replays have ended.
        assert_eq!(count(&counter).await, 502);
        counter.all_ready().await;
        counter.service.stop().await;
        fs::remove_file(counter.faults.path().join(cause)).unwrap();
        counter.service.start().await;
        until(
            "a quorum agrees",
            async || count(&counter).await,
            |it| *it == 200,
        )
        .await;
        let (status, count) = counter.send(&Call::get("/", "last")).await;
        assert_eq!((status, count.as_str()), (200, "1"));
    };
    tokio::join!(
        check("Memory", "/heavy", "scarce"),
        check("Durable", "/heavy", "scarce"),
        check("Durable", "/store", "full")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_durable_app_whose_last_stored_call_is_that_write_is_rebuilt_without_it() {
    let mut counter = stopped_after_the_write().await;
    let app = counter.service.replica_directory(2).join("app");
    fs::remove_file(app.join("count.json")).unwrap();
    counter.service.kill(2, Part::App);
    let void = async || counter.service.voids(2).await.map(|it| it.void.len());
    until("its vote completes the quorum", void, |it| *it == Some(1)).await;
    counter.service.resume(3);
    counter.has(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_a_write_has_stopped_is_rebuilt_once_that_write_is_void() {
    let mut counter = stopped_after_the_write().await;
    fs::remove_file(counter.faults.path().join("spared-3")).unwrap();
    counter.service.resume(3);
    counter.has(1).await;
}

/// With the write that the others skipped, the app of replica 2 refuses the next and stores nothing.
/// Before adoption: two of four apps can acknowledge a write.
async fn stopped_after_the_write() -> Counter {
    let counter = Counter::of_version("Durable", TWO_ACKNOWLEDGE).await;
    counter.split_by_a_write().await;
    assert_eq!(counter.write("/first").await, 200);
    let status = async || counter.service.status(2).await;
    let has_votes = |it: &Status| it.app.replay_mismatch && it.ordinal >= 4;
    until("it stops, and two have voted", status, |it| {
        it.as_ref().is_some_and(has_votes)
    })
    .await;
    // No replay has written that data, so the replica keeps it.
    assert!(!counter.service.console().contains("its data was moved"));
    counter
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_whose_omission_does_not_cure_a_replay_is_sent_again_next_time() {
    fail_with_and_without_the_write(&["skewed-2"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_crashes_the_app_only_after_an_omission_is_not_offered_for_voiding() {
    fail_with_and_without_the_write(&["skewed-2", "fragile-2"]).await;
}

/// Before adoption: two of four apps can acknowledge a write.
async fn fail_with_and_without_the_write(faults: &[&str]) {
    let mut counter = Counter::of_version("Durable", TWO_ACKNOWLEDGE).await;
    counter.split_by_a_write().await;
    let faults: Vec<_> = faults
        .iter()
        .map(|it| counter.faults.path().join(it))
        .collect();
    for fault in &faults {
        fs::write(fault, "").unwrap();
    }
    // The app stores this call, so a later replay into the same data would begin after the write.
    assert_eq!(counter.send(&Call::get("/quiet", "stored")).await.0, 200);
    assert_eq!(counter.write("/skewed").await, 200);
    let directory = counter.service.replica_directory(2);
    let rebuilds = || {
        let names = fs::read_dir(&directory).unwrap();
        let names = names.map(|it| it.unwrap().file_name().into_string().unwrap());
        names.filter(|it| it.contains("differs")).count()
    };
    let progress = async || {
        let status = counter.service.status(2).await;
        (rebuilds(), status.is_some_and(|it| it.app.replay_mismatch))
    };
    until("both replays fail", progress, |it| *it == (2, true)).await;
    tokio::time::sleep(TIME_TO_VOTE).await;
    assert_eq!(progress().await, (2, true));
    let voids = counter.service.voids(2).await.unwrap();
    assert!(
        voids.void.is_empty() && voids.blocked_by.is_none(),
        "{voids:#?}"
    );
    let left_out = fs::read_to_string(directory.join("ledger/left-out"));
    assert_eq!(left_out.unwrap(), "");

    // The data still lacks the write when the fault is gone.
    for fault in faults {
        fs::remove_file(fault).unwrap();
    }
    counter.refuses_its_data_until_that_is_removed().await;
}

/// Before adoption: two of four apps can acknowledge a write.
#[tokio::test(flavor = "multi_thread")]
async fn data_that_a_replay_spoiled_stays_refused_if_its_next_mark_cannot_be_written() {
    let mut counter = Counter::of_version("Durable", TWO_ACKNOWLEDGE).await;
    counter.split_by_a_write().await;
    let directory = counter.service.replica_directory(2);
    let mark = directory.join("ledger/app-diverged");
    fs::create_dir_all(mark.join("obstacle")).unwrap();
    assert_eq!(counter.write("/add").await, 200);
    let console = async || counter.service.console();
    let begins_trial = |it: &String| it.contains("the next rebuild omits it");
    until("the trial begins", console, begins_trial).await;
    assert!(counter.ends_in_a_mismatch().await);
    fs::remove_dir_all(mark).unwrap();
    counter.refuses_its_data_until_that_is_removed().await;
}

impl Counter {
    /// Pauses replica 3, and sends a write that only the app of replica 2 survives.
    async fn split_by_a_write(&self) {
        for name in ["scarce", "spared-2", "spared-3"] {
            fs::write(self.faults.path().join(name), "").unwrap();
        }
        self.all_connected().await;
        self.service.pause(3);
        assert_eq!(self.write("/heavy").await, 502);
        for replica in [0, 1] {
            let file = self.service.replica_directory(replica);
            let skipped = async || file.join("ledger/left-out").exists();
            until("it is skipped", skipped, |it| *it).await;
        }
    }

    async fn refuses_its_data_until_that_is_removed(&mut self) {
        let sidecar = async || self.service.pid(2, Part::Sidecar);
        let first = sidecar().await;
        self.service.kill(2, Part::Sidecar);
        until("it is back", sidecar, |it| it.is_some() && *it != first).await;
        assert!(self.ends_in_a_mismatch().await);

        self.service.resume(3);
        self.service.stop().await;
        fs::remove_dir_all(self.service.replica_directory(2).join("app")).unwrap();
        self.service.start().await;
        self.has(1).await;
    }

    /// Whether replica 2 stops at a mismatch rather than becoming ready.
    async fn ends_in_a_mismatch(&self) -> bool {
        let verdict = async || {
            let status = self.service.status(2).await?;
            (status.ready || status.app.replay_mismatch).then_some(!status.ready)
        };
        eventually("its data is judged", verdict).await
    }

    /// Acknowledges one harmless write and one that ends the app. Returns the latter.
    async fn explode(&self) -> String {
        assert_eq!(self.write("/add").await, 200);
        assert_eq!(self.write("/explode").await, 200);
        self.blocker().await
    }

    /// The request at which all replicas stop.
    pub(super) async fn blocker(&self) -> String {
        let mut request = String::new();
        for replica in self.service.replicas() {
            let blocker = async || self.service.voids(replica).await?.blocked_by;
            request = eventually("the replay stops", blocker).await.request;
        }
        request
    }

    pub(super) async fn all_ready(&mut self) {
        for replica in self.service.replicas() {
            self.service.ready(replica).await;
        }
    }

    pub(super) async fn void(&self, arguments: &[&str]) -> Ran {
        let data = self.service.data().display().to_string();
        void(&[arguments, &["--data", &data]].concat()).await
    }

    /// Of two services with the same ports, only one runs.
    async fn is_not_taken_for_a_stopped_service(&self, request: &str) {
        let other = tempfile::tempdir().unwrap();
        let record = self.service.data().join("service.json");
        fs::copy(record, other.path().join("service.json")).unwrap();
        let ledger = |replica| other.path().join(format!("replica-{replica}/ledger"));
        for ledger in self.service.replicas().map(ledger) {
            fs::create_dir_all(&ledger).unwrap();
            fs::write(ledger.join("LOCK"), "").unwrap();
        }
        let data = other.path().to_str().unwrap();
        let ran = void(&[request, "--yes", "--timeout", "1s", "--data", data]).await;
        assert!(ran.errors.contains("is another service"), "{ran:#?}");
        assert!(!ledger(0).join("void-approved").exists());
        assert_eq!(byz(["status", "--data", data]).code, Some(3));
    }

    async fn void_as(&self, replica: u8, request: &str, timeout: &str) -> Ran {
        let file = self.service.replica_directory(replica).join("sidecar.json");
        let file = file.display().to_string();
        void(&[request, "--yes", "--config", &file, "--timeout", timeout]).await
    }
}

async fn void(arguments: &[&str]) -> Ran {
    let words = ["void"].iter().chain(arguments);
    let words: Vec<String> = words.map(ToString::to_string).collect();
    let run = move || byz(words.iter().map(String::as_str));
    tokio::task::spawn_blocking(run).await.unwrap()
}
