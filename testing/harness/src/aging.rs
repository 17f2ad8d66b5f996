//! A service that grows old in seconds, so that it prunes bodies, entries and hashes.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::Behavior;
use byzantine_base::config::Config;
use byzantine_proof::{Chain, Checkpoint, ReplicaId, SignedNote};
use byzantine_store::ledger::Ledger;

use crate::client::Refusal;
use crate::eventually::eventually;
use crate::exchange::{Http, Received};
use crate::machine::Machine;
use crate::wallet::Wallet;
use crate::{Call, Client, Launch, Service};

/// A snapshot every 128 sequences, and the shortest retention.
const SPEC: &str = "  http: {keyRetention: 1m}\n  consensus: {checkpointInterval: 8}";

/// More sequences than a window has.
const WINDOW: usize = 36;

/// The wallet on a machine whose clocks can be advanced.
pub struct Aging {
    pub service: Service,
    pub machine: Machine,
    pub client: Arc<Client>,
    pub wallet: Wallet,
    rounds: usize,
    _clocks: tempfile::TempDir,
}

fn launch(machine: &Machine, history: &str) -> Launch {
    let options = ["--no-project", "--history", history];
    Launch::wallet_with(SPEC).with_options(&options).on(machine)
}

impl Aging {
    pub async fn start(history: &str, options: &[&str]) -> Self {
        let clocks = tempfile::tempdir().expect("a temporary directory can be made");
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

    pub async fn pay(&mut self, count: usize) {
        self.rounds += 1;
        self.wallet.pay(&self.rounds.to_string(), count).await;
    }

    /// Adds about 12 MB to each ledger, and then snapshots.
    pub async fn pay_in_bulk(&mut self) {
        self.wallet.set_in_flight(64);
        self.pay(8000).await;
        self.wallet.set_in_flight(1);
        self.pay(100).await;
    }

    pub async fn until_refused(&mut self) {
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
    pub async fn age(&mut self, replicas: &[u8]) -> u64 {
        let status = self.service.status(replicas[0]).await.expect("it answers");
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
    pub async fn pay_until_pruned(&mut self, replica: u8, last: u64) {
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
    pub async fn prune(&mut self, replicas: &[u8]) {
        let last = self.age(replicas).await;
        for replica in replicas {
            let is_past = async || (horizon(&self.service, *replica).await >= last).then_some(());
            eventually("entries are pruned", is_past).await;
        }
    }

    /// Restarts the service after a change to its files or its options.
    pub async fn restart(&mut self, history: &str, change: impl FnOnce(&Service)) {
        self.service.stop().await;
        change(&self.service);
        let manifest = self.service.data().with_file_name("byzantineservice.yaml");
        let launch = launch(&self.machine, history);
        self.service
            .reconfigure(launch.with_options(&["-f", &manifest.display().to_string()]));
        self.service.spawn();
    }
}

pub async fn horizon(service: &Service, replica: u8) -> u64 {
    service.horizon(replica).await.expect("the replica answers")
}

pub async fn page(service: &Service, replica: u8, name: &str) -> Received {
    let url = format!("{}/.well-known/byzantine/{name}", service.gateway(replica));
    let limit = Duration::from_secs(30);
    Http::default()
        .get(&url, limit)
        .await
        .expect("the gateway answers")
}

pub async fn checkpoint(service: &Service, replica: u8) -> Checkpoint {
    let note = page(service, replica, "checkpoint").await.text();
    SignedNote::parse(&note)
        .expect("the page is a signed note")
        .checkpoint
}

/// Prunes the stopped ledgers as if their volumes had no space for hashes.
pub fn keep_fewest_hashes(service: &Service) {
    let membership = service.membership();
    for replica in service.replicas() {
        let directory = service.replica_directory(replica);
        let config = Config::load_for(&directory.join("sidecar.json"), None).expect("it is valid");
        let (file, first) = (directory.join("ledger/ledger.redb"), membership.clone());
        let ledger = Ledger::open(&file, Arc::new(first), ReplicaId(replica));
        let ledger = ledger.expect("a stopped replica's ledger opens");
        let http = Behavior::LATEST.http_settings(&config.http);
        ledger.sign_by(&Chain::new(membership.clone(), http));
        ledger.bound(1);
        while ledger.prune_entries().expect("it prunes").has_more {}
        ledger.make_durable().expect("the disk is writable");
        assert_eq!(ledger.oldest_provable_size(), 256);
    }
}
