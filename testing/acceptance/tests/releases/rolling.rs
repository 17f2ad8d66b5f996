//! A service of the release gets today's sidecar, one replica at a time, under verified load, and
//! is then reconfigured.
//!
//! Adoption: a service of a release is upgraded, and then adopts.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use byzantine_base::telemetry::status::{AdoptionDelay, ObservationKind, Status};
use byzantine_harness::eventually::until;
use byzantine_harness::exchange::Received;
use byzantine_harness::pod::Pod;
use byzantine_harness::programs::{program, repository};
use byzantine_harness::reconfigure::{adopted, all_in, delayed, keygen};
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Call, Launch, Load, Service};
use byzantine_proof::{Conditions, ReceivedResponse, ResponseLeaf, verify};
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::reconfiguring::{agree, released_client_verifies};
use crate::request::Request;
use crate::{RELEASED_BEHAVIOR, journal_app, released_byz};

/// Between two requests of the load.
const PAUSE: Duration = Duration::from_millis(50);

const IN_FLIGHT: usize = 4;

/// The shortest upgrade: no unusual requests, and no reconfiguration.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_short_upgrade_loses_no_payment() {
    let mut upgrade = Upgrade::start(Launch::wallet_with(""), released_wallet()).await;
    let client = upgrade.service.client();
    let mut wallet = Wallet::open(&client, IN_FLIGHT).await;
    let (stop, stopped) = watch::channel(false);
    let mut load = wallet.keep_paying(PAUSE, stopped);
    let progress = load.progress();
    load.more(10).await;
    for replica in upgrade.service.replicas().rev() {
        upgrade.replace(replica, &mut load).await;
        released_client_verifies(&upgrade.service, "/total");
        println!(
            "  replica {replica} upgraded after {} payments",
            *progress.borrow()
        );
    }
    stop.send(true).unwrap();
    wallet.finish(load).await;
    wallet.check("upgraded").await;
    wallet.repeat(20).await;
    upgrade.finish("/balances").await;
    assert!(client.liars().is_empty(), "{:?}", client.refusals());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_app_with_provided_determinism_is_upgraded() {
    let app = journal_app();
    let mut upgrade = Upgrade::start(Launch::command(&[&app]), vec![app.clone()]).await;
    let (stop, stopped) = watch::channel(false);
    let call = |number| Call::post("/entries", &json!(number), format!("load-{number}"));
    let calls = (0..).map(call).take_while(move |_| !*stopped.borrow());
    let client = upgrade.service.client();
    let mut load = Load::steady(&client, calls, IN_FLIGHT, PAUSE);
    upgrade.roll(&mut load, journal_requests, "/echo").await;
    upgrade.lower_the_body_limit().await;
    upgrade.replay(&mut load).await;
    stop.send(true).unwrap();
    let acknowledged = load.finish().await;

    let state = upgrade.finish("/entries").await;
    let entries = state["entries"].as_array().unwrap();
    for (call, response) in &acknowledged {
        let entry = response.json();
        assert_eq!(response.status(), 201, "{call:?}: {entry}");
        assert_eq!(entries.iter().filter(|it| **it == entry).count(), 1);
    }
    assert!(client.liars().is_empty(), "{:?}", client.refusals());
    println!(
        "  {} verified writes, each in every app once",
        acknowledged.len()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_durable_wallet_is_upgraded() {
    let mut upgrade = Upgrade::start(Launch::wallet_with(""), released_wallet()).await;
    let client = upgrade.service.following(None);
    let mut wallet = Wallet::open(&client, IN_FLIGHT).await;
    let (stop, stopped) = watch::channel(false);
    let mut load = wallet.keep_paying(PAUSE, stopped);
    let progress = load.progress();
    upgrade.roll(&mut load, wallet_requests, "/total").await;
    upgrade.rotate_all_keys().await;
    load.more(10).await;
    stop.send(true).unwrap();
    wallet.finish(load).await;
    wallet.check("upgraded").await;
    wallet.repeat(20).await;
    upgrade.finish("/balances").await;
    assert!(client.liars().is_empty(), "{:?}", client.refusals());
    println!(
        "  {} verified payments, and the balances follow from them",
        *progress.borrow()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_service_that_has_lost_a_replica_is_upgraded_and_replaces_it() {
    let mut upgrade = Upgrade::start(Launch::wallet_with(""), released_wallet()).await;
    let client = upgrade.service.following(None);
    let mut wallet = Wallet::open(&client, IN_FLIGHT).await;
    let (stop, stopped) = watch::channel(false);
    let mut load = wallet.keep_paying(PAUSE, stopped);
    upgrade.pods.remove(3).stop().await;
    let lost = upgrade.service.replica_directory(3);
    for name in ["keys", "ledger", "app"] {
        std::fs::remove_dir_all(lost.join(name)).unwrap();
        std::fs::create_dir(lost.join(name)).unwrap();
    }
    // Without a quorum, the service stops during each of these.
    for replica in [2, 1, 0] {
        upgrade.restart(replica).await;
        load.more(10).await;
    }

    let service = &mut upgrade.service;
    delayed(service, 0, AdoptionDelay::Unreachable { replica: 3 }).await;
    let keys = keygen(service, "r3", &[], &lost.join("keys"));
    let pod = start_pod(service, 3, &program("byz"), &upgrade.app).await;
    upgrade.pods.push(pod);
    agree(service, &["--replace", &format!("3={keys}")]).await;
    adopted(service).await;
    all_in(service, 2, 1).await;
    // Now there is no quorum without the new replica.
    upgrade.pods.remove(0).stop().await;
    load.more(10).await;
    let pod = start_pod(service, 0, &program("byz"), &upgrade.app).await;
    upgrade.pods.insert(0, pod);
    stop.send(true).unwrap();
    wallet.finish(load).await;
    wallet.check("replaced").await;
    upgrade.finish("/balances").await;
    assert!(client.liars().is_empty(), "{:?}", client.refusals());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_adoption_waits_for_the_last_sidecar_and_a_failed_rollout_returns() {
    let mut upgrade = Upgrade::start(Launch::wallet_with(""), released_wallet()).await;
    let client = upgrade.service.client();
    let mut wallet = Wallet::open(&client, IN_FLIGHT).await;
    let (stop, stopped) = watch::channel(false);
    let mut load = wallet.keep_paying(PAUSE, stopped);
    for replica in [3, 2, 1] {
        upgrade.replace(replica, &mut load).await;
    }
    upgrade
        .waits(AdoptionDelay::OldSidecar { replica: 0 })
        .await;

    // Between two images. After a restart, the others have never seen its release.
    upgrade.pods.remove(0).stop().await;
    for replica in [1, 2, 3] {
        upgrade.pods.remove(0).stop().await;
        let pod = start_pod(&upgrade.service, replica, &program("byz"), &upgrade.app).await;
        upgrade.pods.push(pod);
        upgrade.service.ready(replica).await;
    }
    load.more(100).await;
    upgrade
        .waits(AdoptionDelay::Unreachable { replica: 0 })
        .await;

    let pod = start_pod(&upgrade.service, 0, &released_byz(), &upgrade.app).await;
    upgrade.pods.insert(0, pod);
    upgrade.service.ready(0).await;
    for replica in [1, 2, 3] {
        upgrade.restart_with(replica, &released_byz()).await;
        load.more(10).await;
    }
    all_in(&mut upgrade.service, 0, 0).await;
    for replica in [3, 2, 1, 0] {
        upgrade.replace(replica, &mut load).await;
    }
    released_client_verifies(&upgrade.service, "/total");
    stop.send(true).unwrap();
    wallet.finish(load).await;
    wallet.check("returned and upgraded").await;
    upgrade.finish("/balances").await;
    assert!(client.liars().is_empty(), "{:?}", client.refusals());
}

/// Adoption: from each earlier version, after a rolling upgrade.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_service_of_an_earlier_behavior_version_is_upgraded_and_adopts_the_latest() {
    // The release cannot create version 1.
    let archive = repository().join("testing/acceptance/fixtures/c1146d4/durable/service.tar.xz");
    let upgrade = Upgrade::start_as_given(Launch::archived(&archive), released_wallet());
    upgrade.await.roll_and_adopt(1).await;
    for behavior in 2..RELEASED_BEHAVIOR {
        let launch = Launch::wallet_with(&format!("  http: {{behavior: {behavior}}}"));
        let upgrade = Upgrade::start(launch, released_wallet());
        upgrade.await.roll_and_adopt(behavior).await;
    }
}

async fn start_pod(service: &Service, replica: u8, byz: &Path, app: &[String]) -> Pod {
    Pod::start(service, replica, Command::new(byz), &released_byz(), app).await
}

fn released_wallet() -> Vec<String> {
    let program = released_byz().with_file_name("wallet");
    vec![program.display().to_string(), "--data".into(), ".".into()]
}

fn journal_requests() -> Vec<Request> {
    let write = || Request::new("POST", "/entries", 201);
    vec![
        write(),
        write().body(&"long ".repeat(10_000)),
        write()
            .header("x-stainless-retry-count", "1")
            .header("x-scheme", "https"),
        write()
            .header("x-forwarded-host", "localhost:8443")
            .header("x-forwarded-proto", "https"),
        write()
            .header("referer", "http://localhost/")
            .header("cache-control", "no-cache"),
        Request::new("DELETE", "/entries?q={x}|[y]", 201),
        Request::new("GET", "/echo", 200).header("accept", "text/event-stream"),
        Request::new("HEAD", "/echo", 200),
        Request::new("GET", "/empty", 204),
        Request::new("GET", "/redirect", 303),
        Request::new("GET", "/cookies", 200),
        Request::new("GET", "/long-header?3700", 200),
        Request::new("POST", "/long-header?5000", 200),
        Request::new("POST", "/long-header?20000", 200),
        Request::new("POST", "/long-header?70000", 502),
        Request::new("POST", "/long-header?200000", 502),
        Request::new("POST", "/many-headers?80", 200),
        Request::new("POST", "/many-headers?5000", 502),
        Request::new("POST", "/brotli", 502),
        Request::new("POST", "/replica", 502),
    ]
}

fn wallet_requests() -> Vec<Request> {
    vec![
        Request::new("POST", "/payments", 400),
        Request::new("POST", "/payments", 400).body(&" ".repeat(50_000)),
        Request::new("GET", "/total", 200).header("x-stainless-retry-count", "1"),
        Request::new("HEAD", "/balances", 200),
        Request::new("GET", "/missing", 404),
    ]
}

fn large_heads() -> Vec<Request> {
    let read = || Request::new("GET", "/missing", 404);
    // More fields than the apps' HTTP servers accept.
    let many = (0..150).fold(Request::new("GET", "/", 431), |it, number| {
        it.header(&format!("x{number}"), "1")
    });
    vec![
        read().header("cookie", "city=Z\u{fc}rich"),
        read().header("cookie", &"c".repeat(20_000)),
        Request::new("GET", &format!("/{}", "t".repeat(9000)), 404),
        many,
    ]
}

struct Upgrade {
    service: Service,
    app: Vec<String>,
    pods: Vec<Pod>,
}

impl Upgrade {
    /// The release's `byz run` creates the service; from then on pods run it.
    async fn start(launch: Launch, app: Vec<String>) -> Self {
        // `byz run` copies its working directory for every replica.
        let project = tempfile::tempdir().unwrap();
        Self::start_as_given(launch.in_project(project.path()), app).await
    }

    async fn start_as_given(launch: Launch, app: Vec<String>) -> Self {
        let mut service = launch.run_by(&released_byz()).start().await;
        service.stop().await;
        service.allow_adoption();
        let mut pods = Vec::new();
        for replica in service.replicas() {
            pods.push(start_pod(&service, replica, &released_byz(), &app).await);
        }
        for replica in service.replicas() {
            service.ready(replica).await;
        }
        Self { service, app, pods }
    }

    /// Replaces the pods one at a time, and sends the requests to each mixture of releases.
    async fn roll(&mut self, load: &mut Load, requests: fn() -> Vec<Request>, read: &str) {
        self.check(0, requests()).await;
        for replica in self.service.replicas().rev() {
            self.replace(replica, load).await;
            self.check(4 - replica, requests()).await;
            released_client_verifies(&self.service, read);
        }
    }

    /// Upgrades a wallet that keeps opening accounts, and moves it from `behavior` to the latest.
    async fn roll_and_adopt(mut self, behavior: u32) {
        assert_eq!(self.service.status(0).await.unwrap().behavior, behavior);
        let (stop, stopped) = watch::channel(false);
        let open = |number| {
            let owner = format!("owner-{number}");
            Call::post("/accounts", &json!({"owner": owner, "opening": 1}), owner)
        };
        let calls = (0..).map(open).take_while(move |_| !*stopped.borrow());
        let client = self.service.client();
        let total =
            async |key| client.call(&Call::get("/total", key), 0).await.json()["total"].as_u64();
        let before = total("before").await.unwrap();
        let mut load = Load::steady(&client, calls, IN_FLIGHT, PAUSE);
        for replica in self.service.replicas().rev() {
            self.replace(replica, &mut load).await;
        }
        all_in(&mut self.service, 1, 0).await;
        load.more(10).await;
        stop.send(true).unwrap();
        let opened = load.finish().await;
        assert!(opened.iter().all(|(_, it)| it.status() == 201));
        assert_eq!(total("after").await, Some(before + opened.len() as u64));
        self.finish("/balances").await;
        println!("  behavior version {behavior}: {} writes", opened.len());
    }

    /// Upgrades one pod. While it is down, the load needs all three others, whatever their release.
    async fn replace(&mut self, replica: u8, load: &mut Load) {
        let index = usize::from(replica);
        let behavior = self.service.status(replica).await.unwrap().behavior;
        self.pods.remove(index).stop().await;
        load.more(10).await;
        let pod = start_pod(&self.service, replica, &program("byz"), &self.app).await;
        self.pods.insert(index, pod);
        self.service.ready(replica).await;
        let status = self.service.status(replica).await.unwrap();
        // Replica 0 is the last.
        if replica == 0 {
            adopted(&mut self.service).await;
        } else {
            assert_eq!(status.behavior, behavior);
        }
        // It must continue from its own data: with that of its peers, all else would pass too.
        let set_aside = self
            .service
            .replica_directory(replica)
            .join("ledger/damaged");
        let mut observed = status.observations.iter();
        let damaged = observed.any(|it| it.kind == ObservationKind::DamagedJournal);
        let restored = status.past.restored_sequence.is_some();
        assert!(!set_aside.exists() && !damaged && !restored, "{status:#?}");
        load.more(10).await;
    }

    /// Replaces a pod with one that has today's sidecar.
    async fn restart(&mut self, replica: u8) {
        self.restart_with(replica, &program("byz")).await;
    }

    async fn restart_with(&mut self, replica: u8, byz: &Path) {
        let index = usize::from(replica);
        self.pods.remove(index).stop().await;
        let pod = start_pod(&self.service, replica, byz, &self.app).await;
        self.pods.insert(index, pod);
        self.service.ready(replica).await;
    }

    /// Replicas 1 to 3 are a quorum, and have written nothing that the release cannot open.
    async fn waits(&self, delay: AdoptionDelay) {
        let released = byzantine_behavior::Version::of(RELEASED_BEHAVIOR).data_format;
        for replica in 1..4 {
            delayed(&self.service, replica, delay).await;
            let file = self
                .service
                .replica_directory(replica)
                .join("ledger/FORMAT");
            let format = std::fs::read_to_string(file).unwrap();
            assert!(format.starts_with(&format!("byzantine-data/{released} ")));
        }
    }

    /// Leaves a body in the log that the journal app's next configuration refuses.
    async fn lower_the_body_limit(&mut self) {
        let large = Request::new("POST", "/entries", 201).body(&"large ".repeat(200_000));
        self.same_at_every_gateway(&large.clone().key("large"), 0)
            .await;
        agree(&self.service, &["--max-body", "1MiB"]).await;
        all_in(&mut self.service, 2, 0).await;
        assert_eq!(large.send(&self.service.gateway(0)).await.status, 413);
    }

    /// Rebuilds one journal app from the calls before and after the reconfiguration.
    async fn replay(&mut self, load: &mut Load) {
        released_client_verifies(&self.service, "/echo");
        load.more(10).await;
        self.restart(1).await;
        let replayed = async || self.service.status(1).await.unwrap().past.replayed_calls;
        let replayed = until("a replay", replayed, |calls| *calls > 0).await;
        println!("  {replayed} calls were replayed");
    }

    async fn rotate_all_keys(&mut self) {
        let mut change = Vec::new();
        for replica in self.service.replicas() {
            let keys = self.service.replica_directory(replica).join("keys");
            let file = keygen(&self.service, &format!("r{replica}"), &["--next"], &keys);
            change.push(format!("--rotate={replica}={file}"));
        }
        let change: Vec<&str> = change.iter().map(String::as_str).collect();
        agree(&self.service, &change).await;
        all_in(&mut self.service, 2, 1).await;
    }

    async fn check(&self, upgraded: u8, requests: Vec<Request>) {
        let count = requests.len();
        for (number, request) in (0..).zip(requests) {
            // Quoted and bare keys alternate.
            let quote = if number % 3 == 0 { "\"" } else { "" };
            let request = request.key(&format!("{quote}odd-{upgraded}-{number}{quote}"));
            self.same_at_every_gateway(&request, number).await;
        }
        let reused = Request::new("POST", "/other", 422).key(&format!("odd-{upgraded}-0"));
        self.same_at_every_gateway(&reused, upgraded).await;
        let expiry = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap()
            .as_millis()
            - 60_000;
        let expired = Request::new("POST", "/other", 408).key(&format!("until-{expiry}-a"));
        self.same_at_every_gateway(&expired, upgraded).await;
        for (number, request) in (0..).zip(large_heads()) {
            let request = request.key(&format!("long-{upgraded}-{number}"));
            self.same_at_every_gateway(&request, number).await;
        }
        for replica in self.service.replicas() {
            assert_agrees(&self.service.status(replica).await.unwrap());
        }
        println!(
            "  {upgraded} of 4 upgraded: {} unusual requests agree",
            count + 2
        );
    }

    /// The first gateway has the request ordered; the others must recognize it as a retry.
    async fn same_at_every_gateway(&self, request: &Request, first: u8) {
        let mut leaves = Vec::new();
        for offset in self.service.replicas() {
            let replica = (first + offset) % 4;
            let received = request.send(&self.service.gateway(replica)).await;
            let context = format!("{request} at {replica}: {:.500}", received.text());
            assert_eq!(received.status, request.status, "{context}");
            // Any other disagreement would end in a 502, too.
            let differs = received.text().contains("replicas-differ");
            assert_eq!(differs, request.target == "/replica", "{context}");
            leaves.push(
                self.verified_leaf(&received, replica)
                    .await
                    .expect(&context),
            );
        }
        assert!(
            leaves.iter().all(|it| *it == leaves[0]),
            "{request}: {leaves:#?}"
        );
    }

    async fn verified_leaf(
        &self,
        received: &Received,
        replica: u8,
    ) -> Result<ResponseLeaf, String> {
        let link = received
            .header("link")
            .and_then(|it| it[1..].split_once('>'));
        let mut proof = None;
        if let Some((target, _)) = link {
            let gateway = self.service.gateway(replica);
            proof = Some(Request::new("GET", target, 200).send(&gateway).await.text());
        }
        let conditions = Conditions {
            proof: proof.as_deref(),
            ..Conditions::default()
        };
        let headers = received.headers.iter();
        let headers: Vec<_> = headers.map(|(name, it)| (&**name, &**it)).collect();
        let response = ReceivedResponse {
            status: received.status,
            headers: &headers,
            body: &received.body,
        };
        let verified = verify(&self.service.policy(), &response, &conditions);
        verified
            .map(|it| it.leaf)
            .map_err(|error| error.to_string())
    }

    /// Asks every app directly for its state, which must be the same, and stops the pods.
    async fn finish(self, target: &str) -> Value {
        let positions = async || {
            let mut positions = Vec::new();
            for replica in self.service.replicas() {
                let status = self.service.status(replica).await.unwrap();
                assert_agrees(&status);
                positions.push((status.ledger_root, status.executed_sequence));
            }
            positions
        };
        until("equal ledgers", positions, |all| {
            all.iter().all(|it| *it == all[0])
        })
        .await;
        let mut states = Vec::new();
        for pod in &self.pods {
            let origin = format!("http://{}", pod.app_address);
            states.push(Request::new("GET", target, 200).send(&origin).await.body);
        }
        assert!(
            states.iter().all(|it| *it == states[0]),
            "the apps' states differ"
        );
        for pod in self.pods {
            pod.stop().await;
        }
        serde_json::from_slice(&states[0]).unwrap()
    }
}

/// No replica was outvoted or refused, and no replay differed.
fn assert_agrees(status: &Status) {
    use ObservationKind::{BadSignature, Equivocation, InvalidMessage, WrongAnswer};
    let faults = [BadSignature, Equivocation, InvalidMessage, WrongAnswer];
    let blamed = status
        .observations
        .iter()
        .any(|it| faults.contains(&it.kind));
    let diverged = status
        .divergences
        .iter()
        .any(|it| it.request != "POST /replica");
    let replayed = status.app.replay_differences.is_none() && !status.app.diverged;
    assert!(replayed && !blamed && !diverged, "{status:#?}");
}
