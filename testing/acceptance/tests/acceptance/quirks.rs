//! What ordinary apps and clients do works behind a gateway, and one request harms no other.

use std::time::Duration;

use byzantine_harness::message::Message;
use byzantine_harness::programs::repository;
use byzantine_harness::service::Part;
use byzantine_harness::{Launch, Service};
use serde_json::Value;

#[tokio::test(flavor = "multi_thread")]
async fn the_app_sees_what_its_client_sent() {
    let mut service = start().await;
    the_host_is_the_clients_if_it_is_listed(&service);
    only_the_own_site_is_passed_as_origin_and_referer(&service);
    the_address_is_the_one_that_a_proxy_names(&service);
    a_key_arrives_as_it_was_spelled(&service);
    a_retry_elsewhere_with_another_counter_gets_the_first_response(&service);
    no_request_arrives_outside_the_order(&service).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_ledger_has_no_clients_address() {
    let options = ["--public-ledger", "--faults=0"];
    let mut service = launch().with_options(&options).prepare().await;
    service.expect_replicas(1);
    service.start().await;
    let remote = request(&service, "GET", "/").with("X-Forwarded-For", "203.0.113.9");
    let fields = &seen(&service, &remote)["fields"];
    assert_eq!(fields["x-forwarded-for"], "192.88.99.1");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_request_costs_its_own_client_only() {
    let mut service = start().await;
    let apps = || {
        service
            .replicas()
            .map(|it| service.pid(it, Part::App))
            .collect::<Vec<_>>()
    };
    let before = apps();
    for (method, target, status, cause) in [
        ("GET", "/throw", 502, "no-response"),
        ("POST", "/throw", 502, "no-response"),
        ("GET", "/stream", 405, "event-stream"),
        ("GET", "/debug-page", 502, "application-error"),
        ("GET", "/replica", 502, "replicas-differ"),
    ] {
        assert_problem(&service, (method, target), status, cause);
    }
    let events = call(&service, 0, &request(&service, "GET", "/events"));
    assert_eq!(
        (events.status(), &events.body[..]),
        (200, &b"data: all\n\n"[..])
    );
    let state = seen(&service, &request(&service, "GET", "/"));
    assert_eq!(
        (state["requests"].as_u64(), state["writes"].as_u64()),
        (Some(7), Some(1))
    );
    assert_eq!(apps(), before, "no app was restarted");

    // The replay meets the same failures.
    service.stop().await;
    service.start().await;
    assert_eq!(
        seen(&service, &request(&service, "GET", "/"))["requests"],
        8
    );
    let status = service.status(0).await.expect("it is ready");
    assert_eq!(status.app.replay_differences, None);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_ends_the_app_is_left_out_and_the_next_one_is_not() {
    for target in ["/die", "/exit"] {
        let mut service = start().await;
        assert_problem(&service, ("POST", target), 502, "no-response");
        let next = seen(&service, &request(&service, "POST", "/"));
        assert_eq!(next["writes"], 1, "after {target}");
        service.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endless_stream_on_post_is_closed_after_the_timeout() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let manifest = directory.path().join("service.yaml");
    let text = "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\n\
                metadata: {name: quirks}\nspec: {app: {image: unused, timeout: 2s}}\n";
    std::fs::write(&manifest, text).expect("the directory is writable");
    let options = ["-f", &manifest.display().to_string()];
    let mut service = launch().with_options(&options).start().await;
    assert_problem(&service, ("POST", "/stream"), 502, "no-response");
    assert_eq!(seen(&service, &request(&service, "POST", "/"))["writes"], 2);
    service.stop().await;
    service.start().await;
    assert_eq!(seen(&service, &request(&service, "POST", "/"))["writes"], 3);
    service.stop().await;
}

fn launch() -> Launch {
    let app = repository().join("testing/acceptance/apps/quirks.py");
    Launch::command(&["python3", &app.display().to_string()])
}

async fn start() -> Service {
    launch()
        .with_options(&["--host", "https://shop.example"])
        .start()
        .await
}

fn request(service: &Service, method: &str, target: &str) -> Message {
    Message::request(method, target, service.gateway_address(0))
}

/// The verified response of a gateway.
fn call(service: &Service, gateway: u8, request: &Message) -> Message {
    let address = service.gateway_address(gateway);
    let response = request.send(address);
    let verified = response.verified(request, &service.policy(), address);
    verified.unwrap_or_else(|error| panic!("{error}: {}", response.to_bytes().escape_ascii()));
    response
}

/// What the app says that it received.
fn seen(service: &Service, request: &Message) -> Value {
    let response = call(service, 0, request);
    assert_eq!(response.status(), 200, "{}", response.json());
    response.json()
}

fn assert_problem(service: &Service, (method, target): (&str, &str), status: u16, cause: &str) {
    let response = call(service, 0, &request(service, method, target));
    let problem = response.json();
    assert_eq!(response.status(), status, "{target}: {problem}");
    assert_eq!(
        problem["type"],
        format!("https://byzantine.dev/problems/{cause}"),
        "{problem}"
    );
    let blamed = problem.to_string().contains("not deterministic");
    assert_eq!(blamed, cause == "replicas-differ", "{problem}");
}

fn the_host_is_the_clients_if_it_is_listed(service: &Service) {
    for gateway in service.replicas() {
        let address = service.gateway_address(gateway);
        let response = call(
            service,
            gateway,
            &Message::request("GET", "/folder", address),
        );
        let expected = format!("http://{address}/folder/");
        assert_eq!(response.values("location"), [expected.as_bytes()]);
    }
    let own = service.gateway(0);
    for (host, scheme, site) in [
        ("shop.example", "https", "https://shop.example"),
        ("localhost:8080", "http", "http://localhost:8080"),
        ("other.example", "http", &own),
    ] {
        let forwarded = request(service, "GET", "/").with("X-Forwarded-Host", host);
        assert_eq!(
            seen(service, &forwarded.with("X-Forwarded-Proto", scheme))["site"],
            site
        );
    }
}

fn the_address_is_the_one_that_a_proxy_names(service: &Service) {
    let address = |sent: &Message| seen(service, sent)["fields"]["x-forwarded-for"].clone();
    assert_eq!(address(&request(service, "GET", "/")), Value::Null);
    let remote = request(service, "GET", "/").with("X-Forwarded-For", "::1, 203.0.113.9");
    assert_eq!(address(&remote), "::1, 203.0.113.9");
}

fn only_the_own_site_is_passed_as_origin_and_referer(service: &Service) {
    let own = service.gateway(0);
    let from = |site: &str| {
        let sent = request(service, "GET", "/").with("Origin", site);
        let fields = &seen(service, &sent.with("Referer", format!("{site}/page?a")))["fields"];
        [&fields["origin"], &fields["referer"]].map(|it| it.as_str().map(str::to_owned))
    };
    assert_eq!(from(&own), [Some(own.clone()), Some(format!("{own}/"))]);
    assert_eq!(from("https://other.example"), [None, None]);
}

fn a_key_arrives_as_it_was_spelled(service: &Service) {
    for key in [
        "pay-1",
        "order:17",
        "a+b/c==",
        "\"in quotes\"",
        &"k".repeat(255),
    ] {
        let sent = request(service, "POST", "/").with("Idempotency-Key", key);
        let fields = &seen(service, &sent)["fields"];
        assert_eq!(
            (&fields["idempotency-key"], &fields["content-length"]),
            (&key.into(), &"0".into())
        );
    }
}

fn a_retry_elsewhere_with_another_counter_gets_the_first_response(service: &Service) {
    let attempt = |gateway: u8, key: &str, counter: &str| {
        let sent = Message::request("POST", "/", service.gateway_address(gateway))
            .with("Idempotency-Key", key)
            .with("Sentry-Trace", format!("span-{gateway}"))
            .with(counter, gateway.to_string());
        call(service, gateway, &sent).json()
    };
    let first = attempt(0, "retried", "X-Stainless-Retry-Count");
    assert_eq!(first["site"], service.gateway(0));
    assert_eq!(attempt(1, "retried", "X-Stainless-Retry-Count"), first);
    assert_eq!(attempt(2, "\"retried\"", "Retry-Attempt"), first);
}

/// A probe would use up random numbers that an app has drawn in advance.
async fn no_request_arrives_outside_the_order(service: &Service) {
    // Longer than the interval of health checks.
    tokio::time::sleep(Duration::from_millis(2500)).await;
    let last = seen(service, &request(service, "GET", "/"));
    assert_eq!(
        last["requests"].to_string(),
        last["fields"]["byzantine-ordinal"]
    );
}
