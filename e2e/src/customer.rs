//! A background client: it accepts only responses that verify, retries everything else with the
//! same key on a new connection, and counts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_harness::client::{Acknowledged, Refusal};
use byzantine_harness::{Call, Client};
use byzantine_proof::Policy;
use serde_json::json;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::endpoint::Endpoint;

/// A request that no gateway answers for so long has failed.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

/// Between two tries, and between two requests.
const PAUSE: Duration = Duration::from_millis(100);

/// What came of a customer's requests.
#[derive(Debug, Default)]
pub struct Tally {
    /// Requests with an answer that verified.
    pub acknowledged: usize,
    /// Tries that were not believed, by why.
    pub refusals: BTreeMap<Refusal, usize>,
    /// Requests that were given up.
    pub failed: Vec<String>,
    pub longest: Duration,
}

impl Tally {
    /// How many answers had a proof that does not verify, or none.
    pub fn unverified(&self) -> usize {
        let refusals = self.refusals.iter();
        let unverified = refusals.filter(|(refusal, _)| matches!(refusal, Refusal::Unverified(_)));
        unverified.map(|(_, count)| count).sum()
    }
}

/// A customer that opens one account after the other.
#[derive(Debug)]
pub struct Customer {
    stop: watch::Sender<bool>,
    progress: watch::Receiver<usize>,
    task: JoinHandle<Tally>,
}

impl Customer {
    /// Starts; accounts are named after `name`, which no other customer of the service may have.
    pub fn start(endpoint: Arc<Endpoint>, policy: Policy, name: &str) -> Self {
        let (stop, stopped) = watch::channel(false);
        let (counter, progress) = watch::channel(0);
        let name = name.to_owned();
        let task = tokio::spawn(shop(endpoint, policy, name, stopped, counter));
        Self {
            stop,
            progress,
            task,
        }
    }

    /// How many requests were acknowledged so far.
    pub fn so_far(&self) -> usize {
        *self.progress.borrow()
    }

    /// Waits until so many more requests are acknowledged.
    pub async fn more(&mut self, count: usize) {
        let target = self.so_far() + count;
        let reached = self.progress.wait_for(|done| *done >= target).await;
        assert!(
            reached.is_ok(),
            "the customer ended before {target} requests"
        );
    }

    /// Stops after the current request.
    pub async fn leave(self) -> Tally {
        self.stop.send_replace(true);
        self.task.await.expect("the customer keeps count")
    }

    /// Stops, and checks what every test demands: no request failed, every answer verified.
    pub async fn satisfied(self) -> Tally {
        let tally = self.leave().await;
        println!(
            "    customer: {} requests, none failed; longest wait {:.1} s; tries repeated: {:?}",
            tally.acknowledged,
            tally.longest.as_secs_f64(),
            tally.refusals
        );
        assert!(
            tally.failed.is_empty(),
            "requests failed: {:?}",
            tally.failed
        );
        assert_eq!(
            tally.unverified(),
            0,
            "answers that do not verify: {:?}",
            tally.refusals
        );
        assert!(tally.acknowledged > 0, "nothing was asked");
        tally
    }
}

async fn shop(
    endpoint: Arc<Endpoint>,
    policy: Policy,
    name: String,
    stopped: watch::Receiver<bool>,
    counter: watch::Sender<usize>,
) -> Tally {
    let mut tally = Tally::default();
    while !*stopped.borrow() && tally.failed.is_empty() {
        let owner = format!("{name}-{}", tally.acknowledged);
        let body = json!({"owner": owner, "opening": 10});
        let call = Call::post("/accounts", &body, owner);
        let started = Instant::now();
        match persist(&endpoint, &policy, &call, &mut tally.refusals).await {
            Ok(answer) if answer.status() == 201 => tally.acknowledged += 1,
            Ok(answer) => tally.failed.push(format!("{call:?}: {}", answer.status())),
            Err(last) => tally.failed.push(format!("{call:?}: {last:?}")),
        }
        tally.longest = tally.longest.max(started.elapsed());
        counter.send_replace(tally.acknowledged);
        tokio::time::sleep(PAUSE).await;
    }
    tally
}

/// Sends a request until an answer verifies.
pub async fn persist(
    endpoint: &Endpoint,
    policy: &Policy,
    call: &Call,
    refusals: &mut BTreeMap<Refusal, usize>,
) -> Result<Acknowledged, Refusal> {
    let started = Instant::now();
    for tries in 1.. {
        // A fresh client, and so a fresh connection: a kept one leads to the same replica again.
        let client = Client::new(vec![endpoint.url()], policy.clone());
        let refusal = match client.once(call, 0).await {
            Ok(verified) => {
                return Ok(Acknowledged {
                    verified,
                    gateway: 0,
                    tries,
                    waited: started.elapsed(),
                });
            }
            Err(refusal) => refusal,
        };
        *refusals.entry(refusal.clone()).or_default() += 1;
        if started.elapsed() > REQUEST_TIMEOUT {
            return Err(refusal);
        }
        endpoint.fail_over();
        tokio::time::sleep(PAUSE).await;
    }
    unreachable!("the loop ends with an answer or the deadline")
}
