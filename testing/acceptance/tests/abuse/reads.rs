//! Requests that reach the app otherwise than in their turn.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::repository;
use byzantine_harness::{Acknowledged, Call, Client, Launch};
use tokio::task::JoinSet;

use crate::common::target;
use crate::slow::start_with;

/// How many requests are sent at once: more than one batch has room for beside others.
const AT_ONCE: usize = 60;

#[tokio::test(flavor = "multi_thread")]
async fn reads_that_change_something_run_one_after_the_other() {
    let mut service = target().start().await;
    let client = service.client();
    for round in 0..4 {
        for answer in hits(&client, round).await {
            assert_eq!(answer.status(), 200, "{:?}", answer.verified);
        }
    }
    let console = service.console();
    assert!(!console.contains("; restarting it"), "{console}");
    service.stop().await;
}

async fn hits(client: &Arc<Client>, round: usize) -> Vec<Acknowledged> {
    let mut calls = JoinSet::new();
    for number in 0..AT_ONCE {
        let client = Arc::clone(client);
        let call = Call::get("/hit", format!("hit-{round}-{number}"));
        calls.spawn(async move { client.call(&call, number).await });
    }
    calls.join_all().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_body_that_the_app_leaves_unread_is_no_request() {
    let app = repository().join("testing/acceptance/apps/hasty.py");
    let command = ["python3", &app.display().to_string()];
    let mut service = Launch::command(&command).start().await;
    let client = service.client();
    let smuggled = Call {
        method: "POST",
        target: "/unread".to_owned(),
        body: Bytes::from_static(b"GET /hit HTTP/1.1\r\nhost: x\r\n\r\n"),
        key: "smuggled".to_owned(),
    };
    assert_eq!(client.call(&smuggled, 0).await.status(), 200);
    let count = client.call(&Call::get("/count", "count"), 1).await;
    assert_eq!(&count.verified.body[..], b"0\n");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_request_that_the_app_refuses_unread_leaves_no_doubt() {
    let spec = "http: {maxBodyBytes: 8000000}\n  app: {image: local, healthPath: /}";
    let mut service = start_with(spec).await;
    let client = service.client();
    for number in 0..3 {
        let large = Call {
            method: "POST",
            target: "/refused".to_owned(),
            body: Bytes::from(vec![b'x'; 7_900_000]),
            key: format!("large-{number}"),
        };
        let answer = client.call(&large, number).await;
        assert_eq!(answer.status(), 200, "{:?}", answer.verified);
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_path_without_order_is_answered_by_one_app_and_proves_nothing() {
    let spec = "http: {unorderedPaths: [/count]}\n  app: {image: local, healthPath: /}";
    let mut service = start_with(spec).await;
    let http = Http::default();
    for (path, certified) in [("/count", false), ("/", true)] {
        let url = format!("{}{path}", service.gateway(0));
        let answer = http
            .get(&url, Duration::from_secs(9))
            .await
            .expect("an answer");
        let proof = answer.header("byzantine-proof").is_some();
        assert_eq!((answer.status, proof), (200, certified), "{path}");
    }
    service.stop().await;
}
