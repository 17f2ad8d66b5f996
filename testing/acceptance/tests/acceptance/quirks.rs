//! What ordinary apps and clients do works behind a gateway.

use std::time::Duration;

use byzantine_harness::message::Message;
use byzantine_harness::programs::repository;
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
