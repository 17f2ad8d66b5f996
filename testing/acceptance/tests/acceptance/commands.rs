//! What `byz` promises its user: one answer a key, no lie on the screen, nothing left behind.

use byzantine_adversary::Fault;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::byz;
use byzantine_harness::service::Part;
use byzantine_harness::{Launch, Service};

/// `byz call` at these gateways, and the JSON that it prints.
fn call(service: &Service, gateways: &[u8]) -> (Option<i32>, serde_json::Value, String) {
    let (urls, policy) = (gateways.iter(), service.policy_file().display().to_string());
    let urls: Vec<String> = urls
        .map(|gateway| service.gateway(*gateway) + "/total")
        .collect();
    let options = ["--policy", &policy, "--output", "json", "--key", "one"];
    let ran = byz(["call"]
        .into_iter()
        .chain(urls.iter().map(String::as_str))
        .chain(options));
    let told = serde_json::from_str(&ran.output).unwrap_or_default();
    (ran.code, told, ran.errors)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lie_is_passed_over_and_never_printed() {
    let launch = Launch::wallet().with_fault(0, Fault::LyingGateway);
    let mut service = launch.start().await;
    let (code, told, errors) = call(&service, &[0, 1]);
    let body = told["body"].as_str().unwrap_or_default();
    assert!(
        code == Some(0) && body.starts_with("{\"total\":0"),
        "{told}"
    );
    let liar = service.gateway(0);
    assert!(errors.contains(&liar) && errors.contains("E_"), "{errors}");
    let (_, again, _) = call(&service, &[2]);
    assert_eq!(again["sequence"], told["sequence"], "one key, one answer");
    let (code, told, _) = call(&service, &[0]);
    assert_eq!((code, told), (Some(1), serde_json::Value::Null));
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_outlives_a_killed_run() {
    let service = Launch::wallet().start().await;
    service.kill_run();
    let running = async || {
        let replicas = service.replicas();
        let parts =
            replicas.flat_map(|replica| [Part::Sidecar, Part::App].map(|part| (replica, part)));
        let alive = parts.filter(|(replica, part)| service.pid(*replica, *part).is_some());
        alive.collect::<Vec<_>>()
    };
    until("all processes have ended", running, Vec::is_empty).await;
}
