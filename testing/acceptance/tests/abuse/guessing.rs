//! Keys that are easy to guess, such as an order's number.

use std::time::Duration;

use bytes::Bytes;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::byz;
use byzantine_proof::{Client, IdempotencyKey, key_hash};
use http::Request;
use http_body_util::Full;

use crate::common::target;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
async fn who_guesses_a_key_is_told_nothing() {
    let mut service = target().start().await;
    let login = Request::get(format!("{}/login", service.gateway(0)))
        .header("authorization", "Bearer alices-token")
        .header("idempotency-key", "\"order-17\"")
        .body(Full::<Bytes>::default());
    let login = login.expect("the test's fields are valid");
    let answer = Http::default().send(login, ANSWER_TIMEOUT).await;
    assert_eq!(answer.map(|answer| answer.status), Ok(200));
    let key = IdempotencyKey::new("order-17").expect("it is a key");
    let guessed = key_hash(&Client::Anonymous, &key);
    for replica in service.replicas() {
        let gateway = service.gateway(replica);
        let page = format!("{gateway}/.well-known/byzantine/proof/{guessed}");
        let page = Http::default().get(&page, ANSWER_TIMEOUT).await;
        let page = page.expect("the gateway answers");
        assert_ne!(page.status, 200, "{}", page.text());
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn who_has_an_answer_finds_its_proof() {
    let mut service = target().start().await;
    let (url, policy) = (service.gateway(0) + "/long", service.policy_file());
    let policy = policy.display().to_string();
    let answer = Http::default().get(&url, ANSWER_TIMEOUT).await;
    let answer = answer.expect("the gateway answers");
    assert!(answer.header("link").is_some() && answer.header("byzantine-proof").is_none());
    let called = byz(["call", &url, "--policy", &policy]);
    assert_eq!(called.code, Some(0), "{}", called.errors);
    service.stop().await;
}
