//! What the replicas of a service report at `/status`.

use std::time::{Duration, Instant};

use byzantine_harness::eventually::within;
use byzantine_harness::exchange::Http;
use serde_json::Value;

use crate::Service;
use crate::forward::Forward;
use crate::node::Node;
use crate::service::{ADMIN_PORT, LIMIT};

/// The administration port of one pod.
#[derive(Debug)]
pub struct Admin(Forward);

impl Admin {
    pub fn of(service: &Service, replica: u64) -> Self {
        let pod = format!("pod/{}", service.pod(replica));
        Self(Forward::to(service.namespace(), &pod, ADMIN_PORT).expect("the pod runs"))
    }

    /// The first status that satisfies `wanted`.
    pub async fn until(&self, what: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        let url = format!("http://127.0.0.1:{}/status", self.0.port());
        let http = Http::default();
        let seen = async || {
            let page = http.get(&url, LIMIT).await.ok()?;
            serde_json::from_slice(&page.body).ok().filter(&wanted)
        };
        within(LIMIT, what, seen).await
    }

    pub async fn status(&self) -> Value {
        self.until("the sidecar responds", |_| true).await
    }
}

pub fn number(status: &Value, pointer: &str) -> u64 {
    let value = status.pointer(pointer).and_then(Value::as_u64);
    value.unwrap_or_default()
}

/// How a replica came back after its app was killed.
#[derive(Debug)]
pub struct Recovery {
    pub time: Duration,
    pub replayed: u64,
}

/// Sends SIGKILL to the app of a replica that has calls to replay, and waits until it is ready.
pub async fn kill_app(service: &Service, node: &Node, replica: u64, program: &str) -> Recovery {
    let (admin, pod) = (Admin::of(service, replica), service.pod_uid(replica));
    let replayed = |status: &Value| number(status, "/past/replayedCalls");
    let is_ready = |status: &Value| status["ready"] == true;
    let before = replayed(&admin.until("no replay is running", is_ready).await);
    node.kill(&pod, program);
    let killed = Instant::now();
    let rebuilt = |status: &Value| replayed(status) > before && is_ready(status);
    let status = admin.until("the app is rebuilt", rebuilt).await;
    Recovery {
        time: killed.elapsed(),
        replayed: replayed(&status) - before,
    }
}

/// Checks that every replica, and not only a quorum, has given the certified responses so far.
pub async fn all_agree(service: &Service) {
    let admins = [0, 1, 2, 3].map(|replica| Admin::of(service, replica));
    let mut settled = 0;
    for admin in &admins {
        settled = settled.max(number(&admin.status().await, "/settledSequence"));
    }
    for admin in &admins {
        let caught_up = |status: &Value| number(status, "/executedSequence") >= settled;
        let status = admin.until("the replica catches up", caught_up).await;
        let agrees = status["divergences"].as_array().is_some_and(Vec::is_empty);
        let replays = status["app"]["replayDifferences"].is_null();
        assert!(agrees && replays, "{status:#}");
    }
}
