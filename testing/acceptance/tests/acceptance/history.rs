//! A bounded ledger: entries are pruned, replicas join at an anchor, and neither a payment, a key nor
//! a proof is lost.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use byzantine_harness::client::Refusal;
use byzantine_harness::comeback::{caught_up, ledgers_are_equal};
use byzantine_harness::eventually::eventually;
use byzantine_harness::exchange::{Http, Received};
use byzantine_harness::large_bodies::{begin_upload, first_status};
use byzantine_harness::machine::Machine;
use byzantine_harness::programs::{byz, program};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::volume::Volume;
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Call, Client, Launch, Service};
use byzantine_proof::tree::verify_consistency;
use byzantine_proof::{Chain, Checkpoint, Digest, ReplicaId, SignedNote};
use byzantine_sidecar::storage::ledger::Ledger;
use byzantine_sidecar::{Behavior, Config};
use serde_json::json;
use tokio::task::JoinSet;

/// A snapshot every 128 sequences, and the shortest retention.
const SPEC: &str = "  http: {keyRetention: 1m}\n  consensus: {checkpointInterval: 8}";

/// More than the retention and two grace periods, in seconds.
const EXPIRY: i64 = 22 * 60;

/// More sequences than a window has.
const WINDOW: usize = 36;

struct Aging {
    service: Service,
    machine: Machine,
    client: Arc<Client>,
    wallet: Wallet,
    rounds: usize,
    _clocks: tempfile::TempDir,
}

fn launch(machine: &Machine, history: &str) -> Launch {
    let options = ["--no-project", "--history", history];
    Launch::wallet_with(SPEC).with_options(&options).on(machine)
}

impl Aging {
    async fn start(history: &str, options: &[&str]) -> Self {
        let clocks = tempfile::tempdir().unwrap();
        let machine = Machine::preloaded(clocks.path());
        let launch = launch(&machine, history).with_options(options);
        let service = launch.start().await;
        let client = service.following(None);
        Self {
            wallet: Wallet::open(&client, 1).await,
            service,
            machine,
            client,
            rounds: 0,
            _clocks: clocks,
        }
    }

    async fn pay(&mut self, count: usize) {
        self.rounds += 1;
        self.wallet.pay(&self.rounds.to_string(), count).await;
    }

    /// Adds about 12 MB to each ledger, and then snapshots.
    async fn pay_in_bulk(&mut self) {
        self.wallet.set_in_flight(64);
        self.pay(8000).await;
        self.wallet.set_in_flight(1);
        self.pay(100).await;
    }

    /// Sends so many times 50 requests of 7 kB, whose bodies lie inside the ledger's file. They change
    /// nothing, because the account exists.
    async fn send_padded(&mut self, times: usize) {
        self.rounds += 1;
        let mut senders = JoinSet::new();
        for sender in 0..50 {
            let (client, round) = (Arc::clone(&self.client), self.rounds);
            senders.spawn(async move {
                let opening = json!({"owner": "account-1", "opening": 0});
                for number in 0..times {
                    let key = format!("padded-{round}-{sender}-{number}");
                    let mut call = Call::post("/accounts", &opening, key);
                    call.body = (opening.to_string() + &" ".repeat(7000)).into();
                    client.call(&call, 0).await;
                }
            });
        }
        senders.join_all().await;
    }

    /// Puts the ledger of replica 0 on a volume, and leaves about 100 MB unused inside its file.
    async fn leave_space_inside(&mut self) -> Volume {
        self.service.stop().await;
        let ledger = self.service.replica_directory(0).join("ledger");
        let volume = Volume::mount(&ledger, 512).unwrap();
        self.service.start().await;
        self.send_padded(280).await;
        let last = self.service.status(0).await.unwrap().settled_sequence;
        // These stay at the end of the file, which would otherwise shrink by itself.
        self.machine.advance(12 * 3600);
        self.send_padded(30).await;
        self.machine.advance(13 * 3600);
        self.pay_until_pruned(0, last).await;
        volume
    }

    /// Announces a streamed upload to replica 0, which responds with 100 if it has the space.
    fn announce_upload(&self, megabytes: u32) -> TcpStream {
        let fields = format!("content-length: {megabytes}000000\r\nexpect: 100-continue\r\n");
        begin_upload(self.service.gateway_address(0), "/upload", &fields)
    }

    async fn until_refused(&mut self) {
        eventually("a request is refused", async || {
            self.rounds += 1;
            let call = Call::get("/total", format!("full-{}", self.rounds));
            let refusal = self.client.once(&call, 0).await.err();
            let status = self.service.status(0).await?;
            let is_full = status.reasons.iter().any(|it| it.contains("nearly full"));
            (is_full && refusal == Some(Refusal::Problem(503))).then_some(())
        })
        .await;
    }

    /// Lets two days pass, and pays until these replicas have pruned all bodies that they had.
    async fn age(&mut self, replicas: &[u8]) -> u64 {
        let status = self.service.status(replicas[0]).await.unwrap();
        let last = status.settled_sequence;
        // A horizon lies on a certificate, of which one is kept in each window.
        self.pay(WINDOW).await;
        self.machine.advance(2 * 86_400);
        for replica in replicas {
            self.pay_until_pruned(*replica, last + WINDOW as u64).await;
        }
        last
    }

    /// Pays until a replica has pruned the bodies up to this sequence.
    async fn pay_until_pruned(&mut self, replica: u8, last: u64) {
        eventually("bodies are pruned", async || {
            let status = self.service.status(replica).await?;
            if status.past.first_bodies > last {
                return Some(());
            }
            self.pay(16).await;
            None
        })
        .await;
    }

    /// Like [`Self::age`], but until the entries are pruned too.
    async fn prune(&mut self, replicas: &[u8]) {
        let last = self.age(replicas).await;
        for replica in replicas {
            let is_past = async || (horizon(&self.service, *replica).await >= last).then_some(());
            eventually("entries are pruned", is_past).await;
        }
    }

    /// Restarts the service after a change to its files or its options.
    async fn restart(&mut self, history: &str, change: impl FnOnce(&Service)) {
        self.service.stop().await;
        change(&self.service);
        let manifest = self.service.data().with_file_name("byzantineservice.yaml");
        let launch = launch(&self.machine, history);
        self.service
            .reconfigure(launch.with_options(&["-f", manifest.to_str().unwrap()]));
        self.service.spawn();
    }
}

async fn horizon(service: &Service, replica: u8) -> u64 {
    service.horizon(replica).await.unwrap()
}

async fn page(service: &Service, replica: u8, name: &str) -> Received {
    let url = format!("{}/.well-known/byzantine/{name}", service.gateway(replica));
    let limit = Duration::from_secs(30);
    Http::default().get(&url, limit).await.unwrap()
}

async fn checkpoint(service: &Service, replica: u8) -> Checkpoint {
    let note = page(service, replica, "checkpoint").await.text();
    SignedNote::parse(&note).unwrap().checkpoint
}

async fn proves_consistency(service: &Service, replica: u8, old: &Checkpoint) {
    let new = checkpoint(service, replica).await;
    let name = format!("consistency/{}/{}", old.size, new.size);
    let lines = page(service, replica, &name).await.text();
    let path = lines.lines().map(|it| Digest::from_base64(it).unwrap());
    let path: Vec<_> = path.collect();
    assert!(verify_consistency(
        old.size, old.root, new.size, new.root, &path
    ));
}

fn wipe(directory: &Path) {
    fs::remove_dir_all(directory).unwrap();
    fs::create_dir(directory).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_member_begins_at_the_horizon_and_knows_every_live_key() {
    let archive = tempfile::tempdir().unwrap();
    let mut aging = Aging::start("bounded", &["--archive", archive.path().to_str().unwrap()]).await;
    let (early, saved) = (
        checkpoint(&aging.service, 0).await,
        archive.path().join("saved"),
    );
    let (policy, saved) = (aging.service.policy_file(), saved.to_str().unwrap());
    let trust = ["--policy", policy.to_str().unwrap()];
    let url = format!("{}/total", aging.service.gateway(0));
    let called = byz([&["call", "-i", &url], &trust[..]].concat());
    assert_eq!(called.code, Some(0), "{called:?}");
    fs::write(saved, called.output).unwrap();
    aging.prune(&[0, 1, 2, 3]).await;

    let opening = json!({"owner": "late", "opening": 0});
    let call = Call::post("/accounts", &opening, "late");
    let first = aging.client.call(&call, 0).await;
    apply(&aging.service, &["--replace", "2"]).await;
    all_in(&mut aging.service, 1, 1).await;
    assert!(horizon(&aging.service, 2).await > 0);
    proves_consistency(&aging.service, 2, &early).await;
    aging.service.pause(1);
    let again = aging.client.call(&call, 2).await;
    assert_eq!((again.gateway, again.leaf()), (2, first.leaf()));
    let other = Call::post("/accounts", &json!({"owner": "other"}), "late");
    assert_eq!(aging.client.call(&other, 2).await.status(), 422);
    aging.service.resume(1);

    aging.wallet.pay("last", 8).await;
    caught_up(&mut aging.service, 1).await;
    aging.service.stop().await;
    let verified = byz([&["verify", saved], &trust[..]].concat());
    assert_eq!(verified.code, Some(0), "{verified:?}");
    ledgers_are_equal(&aging.service);
    let (data, wallet) = (aging.service.data(), program("wallet"));
    let audit = [
        "audit",
        "--replay",
        "--no-project",
        "--data",
        data.to_str().unwrap(),
    ];
    let app = ["--", wallet.to_str().unwrap(), "--data", "{data}"];
    let replayed = byz([&audit[..], &app].concat());
    assert_eq!(replayed.code, Some(0), "{replayed:?}");
    wipe(archive.path());
    let undecided = byz([&audit[..], &app].concat());
    assert!(undecided.code == Some(3), "{undecided:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_replica_that_keeps_its_history_gives_none_of_it_up() {
    let mut aging = Aging::start("keep", &[]).await;
    let early = checkpoint(&aging.service, 0).await;
    aging.age(&[0, 1, 2, 3]).await;
    assert_eq!(horizon(&aging.service, 0).await, 0);
    caught_up(&mut aging.service, 3).await;
    aging.service.stop().await;
    aging.wallet.look_up(&aging.service);
    let ledger = aging.service.replica_directory(3).join("ledger");
    let old = aging.service.data().with_file_name("old");
    fs::create_dir(&old).unwrap();
    byzantine_harness::volume::copy(&ledger, &old).unwrap();

    aging.restart("bounded", |_| ()).await;
    aging.service.ready(0).await;
    aging.pay(40).await;
    aging.prune(&[0, 1, 2]).await;
    // Replica 3 returns with its old ledger, as if it had been away.
    let go_back = |service: &Service| {
        wipe(&ledger);
        byzantine_harness::volume::copy(&old, &ledger).unwrap();
        fs::remove_dir_all(ledger.join("journal")).unwrap();
        wipe(&service.replica_directory(3).join("app"));
    };
    aging.restart("keep", go_back).await;
    eventually("replica 3 says why it is not ready", async || {
        let status = aging.service.status(3).await?;
        let says = |it: &String| it.contains("its history is Keep");
        (status.reasons.iter().any(says) && !status.ready).then_some(())
    })
    .await;
    assert_eq!(horizon(&aging.service, 3).await, 0);

    // Without a ledger it has nothing to lose.
    aging.restart("keep", |_| wipe(&ledger)).await;
    caught_up(&mut aging.service, 3).await;
    proves_consistency(&aging.service, 3, &early).await;
    aging.restart("bounded", go_back).await;
    caught_up(&mut aging.service, 3).await;
    aging.wallet.check("end").await;
    aging.service.stop().await;
    ledgers_are_equal(&aging.service);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for its small volumes; `cargo xtask nightly` runs it"]
async fn a_service_whose_disks_are_full_is_bounded_and_serves_again() {
    let mut aging = Aging::start("keep", &[]).await;
    aging.pay_in_bulk().await;
    aging.age(&[0, 1, 2, 3]).await;
    aging.service.stop().await;
    let ledgers = (0..4).map(|it| aging.service.replica_directory(it).join("ledger"));
    let volumes: Vec<_> = ledgers.map(|it| Volume::mount(&it, 100).unwrap()).collect();
    // A start on a full disk compacts the ledger, so only pruning can help the second time.
    for _ in 0..2 {
        for volume in &volumes {
            volume.leave_free(36).unwrap();
        }
        aging.service.start().await;
        aging.service.stop().await;
    }
    aging.service.start().await;
    aging.until_refused().await;
    let before = volumes[0].used().unwrap();
    aging.restart("bounded", |_| ()).await;
    aging.pay(10).await;
    assert!(volumes[0].used().unwrap() < before / 2, "of {before}");

    // Now fresh entries fill the disks. They expire only if a request moves the agreed time.
    for volume in &volumes {
        volume.resize(100).unwrap();
    }
    aging.pay_in_bulk().await;
    for volume in &volumes {
        volume.leave_free(33).unwrap();
    }
    aging.until_refused().await;
    aging.machine.advance(EXPIRY);
    aging.pay(50).await;
    aging.wallet.check("again").await;
    aging.service.stop().await;
    ledgers_are_equal(&aging.service);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for its small volume; `cargo xtask nightly` runs it"]
async fn a_refused_upload_gets_the_space_inside_the_ledger() {
    let mut aging = Aging::start("bounded", &[]).await;
    let volume = aging.leave_space_inside().await;
    // More than the reserve, and too little for this upload.
    volume.leave_free(90).unwrap();
    let before = volume.used().unwrap();
    let _refused = aging.announce_upload(30);
    let has_shrunk = async || (volume.used().unwrap() < before / 2).then_some(());
    eventually("the ledger is compacted", has_shrunk).await;
    aging.service.ready(0).await;
    assert_eq!(first_status(&aging.announce_upload(30)), 100);
    aging.pay(10).await;
    aging.wallet.check("compacted").await;
    aging.service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for its small volume; `cargo xtask nightly` runs it"]
async fn a_start_without_space_for_uploads_compacts_a_bounded_ledger() {
    let mut aging = Aging::start("bounded", &[]).await;
    let volume = aging.leave_space_inside().await;
    aging.service.stop().await;
    // Enough for small requests, and less than the reserve.
    volume.leave_free(50).unwrap();
    aging.service.start().await;
    assert_eq!(first_status(&aging.announce_upload(3)), 100);
    aging.service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_checkpoint_below_the_hashes_is_expired_and_kept() {
    let mut aging = Aging::start("keep", &[]).await;
    let (policy, url) = (
        aging.service.policy_file(),
        aging.service.gateway(0) + "/total",
    );
    let [old, recent] = ["old", "recent"].map(|it| policy.with_file_name(it));
    let call = |file: &Path| {
        let files = [&policy, file].map(|it| it.to_str().unwrap());
        byz(["call", &url, "--policy", files[0], "--checkpoint", files[1]])
    };
    assert_eq!(call(&old).code, Some(0));
    aging.pay(150).await;
    assert_eq!(call(&recent).code, Some(0));
    aging.age(&[0, 1, 2, 3]).await;
    aging.restart("keep", keep_fewest_hashes).await;
    all_in(&mut aging.service, 0, 0).await;

    let saved = fs::read(&old).unwrap();
    let expired = call(&old);
    assert!(
        expired.errors.contains("E_CHECKPOINT_EXPIRED"),
        "{expired:?}"
    );
    assert_eq!(fs::read(&old).unwrap(), saved);
    assert_eq!(call(&recent).code, Some(0));
    for (name, status) in [
        ("consistency/43/400", 410),
        ("tile/0/000", 410),
        ("tile/0/001", 200),
    ] {
        assert_eq!(page(&aging.service, 1, name).await.status, status, "{name}");
    }
}

/// Prunes the stopped ledgers as if their volumes had no space for hashes.
fn keep_fewest_hashes(service: &Service) {
    let membership = service.membership();
    for replica in service.replicas() {
        let directory = service.replica_directory(replica);
        let config = Config::load(&directory.join("sidecar.json")).unwrap();
        let (file, first) = (directory.join("ledger/ledger.redb"), membership.clone());
        let ledger = Ledger::open(&file, Arc::new(first), ReplicaId(replica)).unwrap();
        let http = config.http_settings(Behavior::LATEST);
        ledger.sign_by(&Chain::new(membership.clone(), http));
        ledger.bound(1);
        while ledger.prune_entries().unwrap().has_more {}
        ledger.make_durable().unwrap();
        assert_eq!(ledger.oldest_provable_size(), 256);
    }
}
