//! A view change between prepare and commit, at a replica whose app has executed the request.

use std::sync::Arc;
use std::time::Duration;

use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::relayed::Relayed;
use byzantine_harness::{Call, Client};
use serde_json::Value;
use tokio::task::JoinHandle;

const STATELESS: &[&str] = &["--state", "none", "--tentative-execution"];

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
    async fn new(options: &[&str], call: Call) -> Self {
        let relayed = Relayed::start(Relayed::launch(options), Duration::ZERO).await;
        let (service, client) = (relayed.service(), relayed.service().client());
        let sequence = client.call(&post("/first"), 0).await.verified.leaf.sequence;
        let before = eventually("all have executed it in one view", async || {
            // The sequences in a status can lag behind its ordinal.
            let first = service
                .status(0)
                .await
                .filter(|it| it.executed_sequence >= sequence)?;
            for replica in service.replicas() {
                let status = service.status(replica).await?;
                let votes = status.view == first.view && !status.sits_out && !status.in_view_change;
                let is_idle =
                    status.ordinal == 1 && status.executed_sequence == status.settled_sequence;
                (votes && is_idle && status.ledger_root == first.ledger_root).then_some(())?;
            }
            Some(first)
        })
        .await;
        let roles = [0, 1, 2, 3].map(|it| (before.primary + it) % 4);
        let [primary, _, voter, early] = roles;
        let open = [(primary, voter), (primary, early), (voter, early)];
        relayed.keep_links(|from, to| open.contains(&(from, to)));

        let at_primary = tokio::spawn(ask(Arc::clone(&client), call.clone(), primary));
        let responses = async || relayed.app(early).responses(&call.target).pop();
        let tentative = eventually("the app is called", responses).await;
        let client = tokio::spawn(ask(client, call.clone(), early));
        let status = async || service.status(early).await.unwrap_or_default();
        let after = until("it leaves the view", status, |it| it.view > before.view).await;
        assert_eq!(after.executed_sequence, before.executed_sequence);
        assert!(!client.is_finished() && !at_primary.is_finished());
        assert_eq!(relayed.app(voter).responses(&call.target).len(), 0);
        at_primary.abort();
        Self {
            relayed,
            roles,
            tentative,
            client,
        }
    }
}

fn post(target: &str) -> Call {
    Call {
        method: "POST",
        ..Call::get(target, target.replace('/', "key-"))
    }
}

/// The verified response of one gateway.
async fn ask(client: Arc<Client>, call: Call, gateway: u8) -> Value {
    // Without `eventually`, whose future cannot be spawned.
    let attempts = async {
        loop {
            match client.once(&call, gateway.into()).await {
                Ok(verified) => return verified,
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
    };
    let verified = tokio::time::timeout(Duration::from_mins(2), attempts).await;
    let verified = verified.expect("the gateway responds");
    serde_json::from_slice(&verified.body).expect("the app responds with JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn the_response_to_a_replaced_batch_never_leaves() {
    let mut stalled = Stalled::new(STATELESS, post("/early")).await;
    let ([primary, next, voter, early], relayed) = (stalled.roles, &mut stalled.relayed);
    // Both forget the proposal, so the next view has no trace of it.
    relayed.kill(primary);
    relayed.kill(voter);
    relayed.keep_links(|from, to| from != early && to != early);
    relayed.restart(primary);
    relayed.restart(voter);
    let other = ask(relayed.service().client(), post("/other"), next).await;
    assert_eq!(other["ordinal"], stalled.tentative["ordinal"]);
    assert!(!stalled.client.is_finished());

    relayed.keep_links(|_, _| true);
    let response = stalled.client.await.expect("the client does not panic");
    assert_eq!(response["ordinal"], "3");
    assert_ne!(response["seed"], stalled.tentative["seed"]);
    let calls = async || relayed.app(early).responses("/early");
    until("it executes again", calls, |it| {
        it.last() == Some(&response)
    })
    .await;
    assert_eq!(relayed.app(early).responses("/other"), [other]);
    assert!(relayed.tentative_calls(early, "discarded").await >= 1.0);
}
