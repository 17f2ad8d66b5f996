//! Keys that name their end, as `byz call` sees them. Proofs go behind links where they can.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use byzantine_harness::programs::{Ran, byz};
use byzantine_harness::{Launch, Service};

#[tokio::test(flavor = "multi_thread")]
async fn a_request_does_not_run_after_the_end_of_its_key() {
    let launch = Launch::wallet_with("  proofs: {transport: Link}");
    let mut service = launch.start().await;
    let (now, minute) = (SystemTime::now(), Duration::from_mins(1));
    let gone = open_account(&service, now - 11 * minute);
    assert!(
        gone.code != Some(0) && gone.errors.contains(": 410 "),
        "{gone:?}"
    );
    // Had any request before it run, the one that is in time would find the account taken.
    for (end, status) in [
        (now - minute, "HTTP/1.1 408"),
        (now + minute, "HTTP/1.1 201"),
    ] {
        for _ in 0..2 {
            let called = open_account(&service, end);
            assert!(called.output.starts_with(status), "{called:?}");
        }
    }
    service.stop().await;
}

fn open_account(service: &Service, end: SystemTime) -> Ran {
    let end = end.duration_since(UNIX_EPOCH).expect("it is after 1970");
    let key = format!("until-{}-ada", end.as_millis());
    let policy = service.policy_file().display().to_string();
    let (url, body) = (
        service.gateway(0) + "/accounts",
        r#"{"owner":"ada","opening":1}"#,
    );
    byz([
        "call",
        &url,
        "--body",
        body,
        "--key",
        &key,
        "--include",
        "--policy",
        &policy,
    ])
}
