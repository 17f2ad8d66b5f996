//! A background client that pays continuously. It starts with the policy of epoch 0, follows later
//! epochs by their proofs, and checks in the end that each acknowledged payment happened once.

use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_harness::client::Refusal;
use byzantine_harness::exchange::Http;
use byzantine_harness::{Call, Client};
use byzantine_proof::{Policy, Reconfiguration, Verified};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::endpoint::Endpoint;
use crate::service::{LIMIT, Service};

const OPENING: u64 = 1_000_000;

/// Between two tries, and between two payments.
const PAUSE: Duration = Duration::from_millis(100);

/// A client that follows epochs.
#[derive(Debug)]
pub struct Follower {
    endpoint: Arc<Endpoint>,
    policy: Policy,
}

/// A running payer.
#[derive(Debug)]
pub struct Payer {
    stop: watch::Sender<bool>,
    /// How long each acknowledged payment took.
    waits: watch::Receiver<Vec<Duration>>,
    task: JoinHandle<Follower>,
}

impl Follower {
    /// A client that has only the policy of epoch 0.
    pub fn of(service: &Service) -> Self {
        Self {
            endpoint: service.endpoint(),
            policy: service.policy(),
        }
    }

    /// Sends a request until a response verifies. Only one of another epoch may fail to verify.
    pub async fn call(&mut self, call: &Call) -> Verified {
        let started = Instant::now();
        loop {
            let refusal = match self.once(call).await {
                Ok(verified) => return verified,
                Err(refusal) => refusal,
            };
            assert!(started.elapsed() < LIMIT, "{}: {refusal:?}", call.key);
            if let Refusal::Unverified(error) = refusal {
                assert_eq!(error, "E_ORIGIN", "{}", call.key);
                self.follow().await;
            }
            self.endpoint.fail_over();
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Sends a request once, on a new connection.
    pub async fn once(&self, call: &Call) -> Result<Verified, Refusal> {
        let client = Client::new(vec![self.endpoint.url()], self.policy.clone());
        client.once(call, 0).await
    }

    async fn follow(&mut self) {
        let epoch = self.policy.origin().epoch().expect("it has an epoch");
        let url = format!(
            "{}/.well-known/byzantine/epoch/{epoch}",
            self.endpoint.url()
        );
        let page = Http::default().get(&url, Duration::from_secs(5)).await;
        if let Some(page) = page.ok().filter(|page| page.status == 200) {
            let proof = Reconfiguration::parse(&page.text()).expect("the proof parses");
            self.policy = proof.next_policy(&self.policy).expect("the proof verifies");
        }
    }

    async fn balance(&mut self, owner: &str) -> Value {
        let call = Call::get(format!("/accounts/{owner}"), format!("final-{owner}"));
        let account = self.call(&call).await.body;
        let mut account: Value = serde_json::from_slice(&account).expect("an account is JSON");
        account["balance"].take()
    }
}

impl Payer {
    /// Opens two accounts, and starts to pay from one to the other.
    pub async fn start(service: &Service) -> Self {
        let mut client = Follower::of(service);
        for owner in ["payer", "payee"] {
            let account = json!({"owner": owner, "opening": OPENING});
            let opened = client.call(&Call::post("/accounts", &account, owner)).await;
            assert_eq!(opened.leaf.status, 201);
        }
        let (stop, stopped) = watch::channel(false);
        let (record, waits) = watch::channel(Vec::new());
        let task = tokio::spawn(async move {
            let payment = json!({"from": "payer", "to": "payee", "amount": 1});
            for number in (0_u64..).take_while(|_| !*stopped.borrow()) {
                let call = Call::post("/payments", &payment, format!("payment-{number}"));
                let started = Instant::now();
                let status = client.call(&call).await.leaf.status;
                assert!((200..300).contains(&status), "payment {number}: {status}");
                record.send_modify(|waits| waits.push(started.elapsed()));
                tokio::time::sleep(PAUSE).await;
            }
            client
        });
        Self { stop, waits, task }
    }

    /// The number of acknowledged payments.
    pub fn so_far(&self) -> usize {
        self.waits.borrow().len()
    }

    /// Waits for ten more payments, and returns the longest wait since payment number `first`.
    pub async fn longest_since(&mut self, first: usize) -> Duration {
        let target = self.so_far() + 10;
        let waits = self.waits.wait_for(|waits| waits.len() >= target).await;
        let waits = waits.expect("the payer goes on");
        waits[first..].iter().copied().max().unwrap_or_default()
    }

    /// Stops, and checks that the balances show each acknowledged payment exactly once.
    pub async fn settle(self) {
        self.stop.send_replace(true);
        let mut client = self.task.await.expect("no payment failed");
        let paid = u64::try_from(self.waits.borrow().len()).expect("they are few");
        assert_eq!(client.balance("payer").await, OPENING - paid);
        assert_eq!(client.balance("payee").await, OPENING + paid);
        let origin = client.policy.origin();
        println!("    {paid} verified payments, none lost or repeated; last origin {origin}");
    }
}
