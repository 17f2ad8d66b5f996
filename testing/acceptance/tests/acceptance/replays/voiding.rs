//! Requests that the replicas agree to leave out.

use std::fs;
use std::time::Duration;

use byzantine_harness::Call;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::programs::{Ran, byz, repository};
use byzantine_harness::reconfigure::{all_in, apply};
use serde_json::Value;

use super::Counter;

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

impl Counter {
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
