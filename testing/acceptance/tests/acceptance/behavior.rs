//! From behavior version 3 on, a retry with another deadline or attempt number is the same request.

use byzantine_base::config::Behavior;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::{Launch, Service};

const FIRST: [&str; 2] = ["grpc-timeout: 9S", "amz-sdk-request: attempt=1"];
const RETRY: [&str; 3] = [
    "grpc-timeout: 4S",
    "amz-sdk-request: attempt=2",
    "grpc-previous-rpc-attempts: 1",
];

fn journal() -> Launch {
    let app = repository().join("testing/acceptance/apps/journal.py");
    Launch::command(&["python3", &app.display().to_string()])
}

/// The verified body of a successful response at `/entries`.
fn entries(service: &Service, gateway: u8, words: &[&str]) -> Option<String> {
    let policy = service.policy_file().display().to_string();
    let url = format!("{}/entries", service.gateway(gateway));
    let call = ["call", "-q", "-f", &url, "--policy", &policy];
    let ran = byz(call.iter().chain(words).copied());
    (ran.code == Some(0)).then_some(ran.output)
}

fn post(service: &Service, gateway: u8, key: &str, headers: &[&str]) -> Option<String> {
    let mut words = vec!["-d", "text", "--key", key];
    words.extend(headers.iter().flat_map(|header| ["-H", header]));
    entries(service, gateway, &words)
}

fn assert_retry_gets_the_first_response(service: &Service, key: &str) {
    let first = post(service, 0, key, &FIRST).expect("the first attempt runs");
    assert_eq!(post(service, 1, key, &RETRY).as_ref(), Some(&first));
    assert!(
        !first.contains("grpc-") && !first.contains("amz-"),
        "{first}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_service_gives_a_retry_with_another_deadline_its_first_response() {
    let mut service = journal().start().await;
    assert_retry_gets_the_first_response(&service, "a");
    let status = service.status(0).await.expect("it is ready");
    assert_eq!(status.behavior, Behavior::LATEST.number());
    service.stop().await;
}

/// Adoption: several versions at once.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_of_version_3_adopts_version_5_in_one_step() {
    adopts(3, 5, "byzantine-data/10 behavior=3\n").await;
}

/// Adoption: a version that changes no HTTP rule.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_of_version_6_adopts_version_7() {
    adopts(6, 7, "byzantine-data/12 behavior=6\n").await;
}

/// Adoption: the current version.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_of_version_7_adopts_the_current_one() {
    let latest = byzantine_behavior::Version::of(Behavior::LATEST.number());
    let format = format!("byzantine-data/{} behavior=7\n", latest.data_format);
    adopts(7, latest.number, &format).await;
}

/// The data format rises, and still names the version that decides the app's time and randomness.
/// Adoption: a retry and a replay find the earlier responses.
async fn adopts(created: u32, adopted: u32, raised_format: &str) {
    let launch = journal().of_version(created);
    let mut service = launch.start().await;
    let first = post(&service, 0, "old", &FIRST).expect("the first attempt runs");
    apply(&service, &["--behavior", &adopted.to_string()]).await;
    all_in(&mut service, 1, 0).await;
    assert_eq!(post(&service, 1, "old", &RETRY), Some(first));
    assert_retry_gets_the_first_response(&service, "new");

    let state = entries(&service, 0, &[]).expect("the state can be read");
    service.stop().await;
    let format = std::fs::read_to_string(service.replica_directory(0).join("ledger/FORMAT"));
    let format = format.expect("the data directory names its format");
    assert_eq!(format, raised_format);
    service.start().await;
    let status = service.status(0).await.expect("it is ready");
    assert_eq!(status.behavior, adopted);
    assert_eq!(entries(&service, 0, &[]), Some(state));
    service.stop().await;
}

/// Adoption: a replay follows the rules of each version.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_keeps_version_2_until_it_adopts_version_3_and_replays_both() {
    let launch = journal().of_version(2);
    let mut service = launch.start().await;
    let first = post(&service, 0, "old", &FIRST).expect("the first attempt runs");
    assert!(first.contains("grpc-timeout"), "{first}");
    assert_eq!(post(&service, 1, "old", &RETRY), None);

    apply(&service, &["--behavior", "3"]).await;
    all_in(&mut service, 1, 0).await;
    assert_eq!(post(&service, 2, "old", &FIRST), Some(first));
    assert_retry_gets_the_first_response(&service, "new");

    // The app's state holds every header that it received.
    let state = entries(&service, 0, &[]).expect("the state can be read");
    service.stop().await;
    service.start().await;
    assert_eq!(entries(&service, 0, &[]), Some(state));
    assert_retry_gets_the_first_response(&service, "later");
    service.stop().await;
}
