//! No gateway answers the retry of a write that ran with a 408 or 422 that verifies for it.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::{Duration, SystemTime};

use byzantine_harness::message::Message;
use byzantine_harness::programs::repository;
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::{Launch, Service};

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_gets_its_first_response() {
    let mut service = journal().start().await;
    let expired = retries_get_the_first_response(&mut service).await;
    assert_eq!(outcome(&service, "/echo", &expired), (410, false));
    let (later, _) = expired_write(&service).await;
    assert_eq!(outcome(&service, "/echo", &later), (422, true));
    service.stop().await;
}

/// Adoption: a replay follows the rules of each version.
#[tokio::test(flavor = "multi_thread")]
async fn gateways_protect_version_3_which_then_adopts_version_4_and_replays_both() {
    let launch = journal().of_version(3);
    let mut service = launch.start().await;
    let expired = retries_get_the_first_response(&mut service).await;
    // The log has a 408 for this request, which the gateway withholds.
    assert_eq!(outcome(&service, "/echo", &expired), (410, false));
    let old = post(&service, "/entries?", "old");
    assert_eq!(old.json()["request"], "POST /entries? HTTP/1.1");

    apply(&service, &["--behavior", "4"]).await;
    all_in(&mut service, 2, 0).await;
    assert_eq!(post(&service, "/entries?", "old").body, old.body);
    let new = post(&service, "/entries?", "new");
    assert_eq!(new.json()["request"], "POST /entries HTTP/1.1");
    let format = std::fs::read_to_string(service.replica_directory(0).join("ledger/FORMAT"));
    assert_eq!(format.unwrap(), "byzantine-data/9 behavior=3\n");

    // The app's state holds every target and header that it received, also `Connection`.
    let state = |service: &Service| {
        let address = service.gateway_address(0);
        let response = Message::request("GET", "/entries", address).send(address);
        response.json()
    };
    let before = state(&service);
    service.kill_everything();
    service.start().await;
    assert_eq!(state(&service), before);
    service.stop().await;
}

/// Retries with an empty query, after the key's expiry, and after a change of the dropped headers.
/// Returns the expired key.
async fn retries_get_the_first_response(service: &mut Service) -> String {
    let first = post(service, "/entries", "plain");
    assert_eq!(post(service, "/entries?", "plain").body, first.body);

    let (key, first) = expired_write(service).await;
    assert_eq!(post(service, "/entries?", &key).body, first.body);
    apply(service, &["--drop-request-headers", "x-trace"]).await;
    all_in(service, 1, 0).await;
    assert_eq!(post(service, "/entries", &key).body, first.body);
    assert_eq!(
        outcome(service, "/entries", &format!("{key}-unused")),
        (408, true)
    );
    key
}

/// A write that ran, with a key that has expired since.
async fn expired_write(service: &Service) -> (String, Message) {
    let now = || SystemTime::UNIX_EPOCH.elapsed().unwrap();
    let mut lifetime = Duration::from_secs(1);
    loop {
        let expiry = now() + lifetime;
        let key = format!("until-{}-a", expiry.as_millis());
        let response = post(service, "/entries", &key);
        if response.status() != 408 {
            assert_eq!(response.status(), 201);
            tokio::time::sleep(expiry.saturating_sub(now()) + Duration::from_millis(10)).await;
            return (key, response);
        }
        lifetime *= 2;
    }
}

fn journal() -> Launch {
    let app = repository().join("testing/acceptance/apps/journal.py");
    Launch::command(&["python3", &app.display().to_string()])
}

/// The response to a POST, and whether it verifies.
fn send(service: &Service, target: &str, key: &str) -> (Message, bool) {
    let address = service.gateway_address(1);
    let request = Message::request("POST", target, address);
    let request = request.with("Idempotency-Key", key).with("X-Trace", "1");
    let response = request.send(address);
    let verified = response.verified(&request, &service.policy(), address);
    (response, verified.is_ok())
}

fn outcome(service: &Service, target: &str, key: &str) -> (u16, bool) {
    let (response, verifies) = send(service, target, key);
    (response.status(), verifies)
}

fn post(service: &Service, target: &str, key: &str) -> Message {
    let (response, verifies) = send(service, target, key);
    assert!(verifies, "{}", response.to_bytes().escape_ascii());
    response
}
