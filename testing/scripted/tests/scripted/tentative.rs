//! A view change between prepare and commit, at a replica whose app has executed the request.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::relay::Relay;
use byzantine_harness::{Call, Client};
use byzantine_scripted::{Launch, Process, Reply, Request, Service, run};
use serde_json::{Value, json};
use tokio::task::{JoinHandle, spawn_local};

/// A service whose peer links pass through relays. Its app responds with the target, ordinal and
/// seed of each call.
struct Relayed {
    service: Service,
    /// By dialer and listener. A replica sends on the connection that it dialed.
    relays: BTreeMap<(u8, u8), Relay>,
    /// Each response, with the replica whose app gave it.
    said: Rc<RefCell<Vec<(u8, Value)>>>,
}

impl Relayed {
    async fn start(kind: &str, settings: Value) -> Self {
        let said = Rc::new(RefCell::new(Vec::new()));
        let record = Rc::clone(&said);
        let app = async move |process: Process| {
            let handler = async |request: Request| {
                let seed = request.headers.get("byzantine-seed");
                let body =
                    json!({"target": request.path, "ordinal": request.ordinal(), "seed": seed});
                record.borrow_mut().push((process.replica, body.clone()));
                Reply::json(200, &body)
            };
            process.serve_at_most(usize::MAX, handler).await.code()
        };
        let launch = Launch::new(kind, app).with(json!({"app": {"determinism": null}}));
        let (service, mut relays) = (launch.with(settings).prepare(), BTreeMap::new());
        for from in service.replicas() {
            for to in service.replicas() {
                let relay = Relay::start(service.config(to).listen.peer, Duration::ZERO).await;
                relays.insert((from, to), relay);
            }
        }
        let mut relayed = Self {
            service,
            relays,
            said,
        };
        (0..4).for_each(|replica| relayed.spawn(replica));
        relayed.service.start().await;
        relayed
    }

    fn spawn(&mut self, from: u8) {
        let peers = [0, 1, 2, 3].map(|to| self.relays[&(from, to)].address());
        self.service.reconfigure(json!({"peers": peers}));
        self.service.spawn_replica(from);
    }

    /// Mutes the links for which `open`, given sender and receiver, is false, and opens the others.
    fn keep_links(&self, open: impl Fn(u8, u8) -> bool) {
        for ((from, to), relay) in &self.relays {
            relay.mute(!open(*from, *to));
        }
    }

    /// The responses of a replica's app to the calls for a target, oldest first.
    fn responses(&self, replica: u8, target: &str) -> Vec<Value> {
        let said = self.said.borrow();
        let matching =
            (said.iter()).filter(|(app, body)| *app == replica && body["target"] == target);
        matching.map(|(_, body)| body.clone()).collect()
    }

    /// How many tentative calls a replica has counted as `used` or as `discarded`.
    async fn tentative_calls(&self, replica: u8, outcome: &str) -> f64 {
        let series = format!("byzantine_tentative_executions_total{{outcome=\"{outcome}\"}}");
        let metrics = self.service.metrics(replica).await.unwrap();
        metrics.value(&series).unwrap()
    }
}

/// A service in which one replica alone has prepared a request, and has then left the view.
struct Stalled {
    relayed: Relayed,
    /// The primary, the next one, a backup that has voted, and the replica that has prepared.
    roles: [u8; 4],
    /// What the app of the last has responded.
    tentative: Value,
    /// A client that waits at its gateway.
    client: JoinHandle<Value>,
}

impl Stalled {
    async fn new(relayed: Relayed, call: Call) -> Self {
        let (service, client) = (&relayed.service, relayed.service.client());
        let sequence = client.call(&post("/first"), 0).await.verified.leaf.sequence;
        let idle = async || idle_after(service, sequence).await;
        let before = eventually("all have executed it in one view", idle).await;
        let roles = [0, 1, 2, 3].map(|offset| (before.primary + offset) % 4);
        let [primary, _, voter, early] = roles;
        let open = [(primary, voter), (primary, early), (voter, early)];
        relayed.keep_links(|from, to| open.contains(&(from, to)));

        let at_primary = spawn_local(ask(Arc::clone(&client), call.clone(), primary));
        let responses = async || relayed.responses(early, &call.target).pop();
        let tentative = eventually("the app is called", responses).await;
        let client = spawn_local(ask(client, call.clone(), early));
        let status = async || service.status(early).await.unwrap_or_default();
        let after = until("it leaves the view", status, |now| now.view > before.view).await;
        assert_eq!(after.executed_sequence, before.executed_sequence);
        assert!(!client.is_finished() && !at_primary.is_finished());
        assert_eq!(relayed.responses(voter, &call.target).len(), 0);
        at_primary.abort();
        Self {
            relayed,
            roles,
            tentative,
            client,
        }
    }
}

/// The status of replica 0, if all replicas vote in one view and have settled their only call.
async fn idle_after(service: &Service, sequence: u64) -> Option<Status> {
    let first = service.status(0).await?;
    // The sequences in a status can lag behind its ordinal.
    (first.executed_sequence >= sequence).then_some(())?;
    for replica in service.replicas() {
        let status = service.status(replica).await?;
        let votes = status.view == first.view && !status.sits_out && !status.in_view_change;
        let is_idle = status.ordinal == 1 && status.executed_sequence == status.settled_sequence;
        (votes && is_idle && status.ledger_root == first.ledger_root).then_some(())?;
    }
    Some(first)
}

fn post(target: &str) -> Call {
    Call {
        method: "POST",
        ..Call::get(target, target.replace('/', "key-"))
    }
}

/// The verified response of one gateway.
async fn ask(client: Arc<Client>, call: Call, gateway: u8) -> Value {
    let attempt = async || client.once(&call, gateway.into()).await.ok();
    serde_json::from_slice(&eventually("the gateway responds", attempt).await.body).unwrap()
}

#[test]
fn a_write_executes_under_the_ordinal_of_a_discarded_read() {
    run(async {
        let relayed = Relayed::start("Memory", json!({"app": {"readOnlyPaths": ["/early"]}})).await;
        let mut stalled = Stalled::new(relayed, Call::get("/early", "read")).await;
        let ([primary, next, voter, early], relayed) = (stalled.roles, &mut stalled.relayed);
        // Both forget the proposal, so the next view has no trace of it.
        relayed.service.kill_replicas([primary, voter]).await;
        relayed.keep_links(|from, to| from != early && to != early);
        relayed.spawn(primary);
        relayed.spawn(voter);
        let other = ask(relayed.service.client(), post("/other"), next).await;
        assert_eq!(other["ordinal"], stalled.tentative["ordinal"]);
        assert!(!stalled.client.is_finished());

        relayed.keep_links(|_, _| true);
        let response = stalled.client.await.unwrap();
        assert_eq!(response["ordinal"], 3);
        assert_ne!(response["seed"], stalled.tentative["seed"]);
        let last = async || relayed.responses(early, "/early").pop().unwrap();
        until("it executes again", last, |last| *last == response).await;
        assert_eq!(relayed.responses(early, "/other"), [other]);
        assert!(relayed.tentative_calls(early, "discarded").await >= 1.0);
    });
}

#[test]
fn the_response_to_a_surviving_batch_leaves_after_its_commit_without_a_second_call() {
    run(async {
        let relayed = Relayed::start("None", json!({"app": {"tentativeExecution": true}})).await;
        let mut stalled = Stalled::new(relayed, post("/early")).await;
        let ([primary, .., early], relayed) = (stalled.roles, &mut stalled.relayed);
        let used = relayed.tentative_calls(early, "used").await;
        // Every quorum now includes the replica that has the proof.
        relayed.service.kill_replicas([primary]).await;
        relayed.keep_links(|_, _| true);
        assert_eq!(stalled.client.await.unwrap(), stalled.tentative);
        assert_eq!(relayed.responses(early, "/early"), [stalled.tentative]);
        assert!(relayed.tentative_calls(early, "used").await > used);
    });
}
