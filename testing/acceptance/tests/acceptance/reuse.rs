//! `--connections reuse` with a server that enforces its framing, and an app that sees where its
//! connections begin. `raising.rs` has the servers that do not.

use std::process::Command;

use byzantine_harness::comeback::{caught_up, ledgers_are_equal};
use byzantine_harness::installed::run;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use futures_util::future::join_all;
use serde_json::json;

const CLIENTS: usize = 24;

/// Requests that are sent at once share a batch nearly always, so this is far more than it takes.
const MAX_ROUNDS: usize = 200;

const ENDED: &str = "closed a connection without notice";

#[tokio::test(flavor = "multi_thread")]
async fn replicas_and_replays_share_the_same_connections_before_and_after_a_reset() {
    let directory = tempfile::tempdir().unwrap();
    let program = directory.path().join("sessions");
    let mut go = Command::new("go");
    go.args(["build", "-o"]).arg(&program);
    run(go.arg(repository().join("testing/acceptance/apps/sessions/main.go"))).unwrap();
    let launch = Launch::command(&[program.to_str().unwrap()]);
    let options = ["--no-project", "--connections", "reuse"];
    let mut service = launch.with_options(&options).start().await;

    let mut sent = Sent::default();
    while round(&service, &mut sent, "/").await == 1 {}
    // A request that Go refuses or drops costs only itself.
    let apps = || Vec::from_iter(service.replicas().map(|it| service.pid(it, Part::App)));
    let before = apps();
    for target in ["/%zz", "/panic"].repeat(4) {
        while round(&service, &mut sent, target).await == 1 {}
    }
    assert_eq!(apps(), before);
    service.kill_everything();
    service.start().await;
    while !status(&service).contains(ENDED) {
        round(&service, &mut sent, "/reset").await;
    }
    assert_eq!(round(&service, &mut sent, "/reset").await, 1);

    service.kill_everything();
    service.start().await;
    assert_eq!(round(&service, &mut sent, "/").await, 1);
    assert!(status(&service).contains(ENDED));
    let last = Call::post("/", &json!({}), "last");
    assert_eq!(
        service.client().call(&last, 0).await.json()["total"],
        sent.handled + 1
    );
    for replica in service.replicas() {
        caught_up(&mut service, replica).await;
        let status = service.status(replica).await.unwrap();
        assert!(status.divergences.is_empty(), "{:?}", status.divergences);
        assert_eq!(status.app.replay_differences, None);
    }
    service.stop().await;
    ledgers_are_equal(&service);
    let data = service.data().display().to_string();
    let audited = byz([
        "audit",
        "--data",
        &data,
        "--replay",
        "--no-project",
        "--",
        program.to_str().unwrap(),
    ]);
    assert_eq!(
        audited.code,
        Some(0),
        "{}{}",
        audited.output,
        audited.errors
    );
}

#[derive(Default)]
struct Sent {
    all: usize,
    /// Those that have reached a handler.
    handled: usize,
}

/// Sends requests at once, every eighth to `odd`, and returns the most calls that one connection has carried.
async fn round(service: &Service, sent: &mut Sent, odd: &str) -> u64 {
    assert!(sent.all < MAX_ROUNDS * CLIENTS, "no connection was reused");
    let client = &service.client();
    let calls = (sent.all..sent.all + CLIENTS).map(|number| async move {
        let target = if number % 8 == 5 { odd } else { "/" };
        let status = match target {
            "/" => 200,
            "/%zz" => 400,
            _ => 502,
        };
        let call = Call::post(target, &json!({}), format!("call-{number}"));
        let response = client.call(&call, number).await;
        assert_eq!(response.status(), status, "{target}");
        (status == 200).then(|| response.json()["position"].as_u64())?
    });
    sent.all += CLIENTS;
    sent.handled += CLIENTS - usize::from(odd == "/%zz") * CLIENTS / 8;
    join_all(calls)
        .await
        .into_iter()
        .flatten()
        .max()
        .expect("most succeed")
}

fn status(service: &Service) -> String {
    byz(["status", "--data", &service.data().display().to_string()]).output
}
