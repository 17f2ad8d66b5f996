//! Unordered reads of the wallet: current, without a trace, and safe from a replica that lies.

use std::process::Stdio;
use std::time::Duration;

use byzantine_adversary::Fault;
use byzantine_harness::eventually::eventually;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::{Ran, byz, program, repository};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::{Launch, Service};
use byzantine_proof::{PROOF_HEADER, READ_HEADER};
use http_body_util::Full;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};

const LIAR: u8 = 3;
const TIMEOUT: Duration = Duration::from_mins(1);

#[tokio::test(flavor = "multi_thread")]
async fn reads_are_current_beside_a_replica_whose_app_lies() {
    let mut service = Launch::wallet()
        .with_fault(LIAR, Fault::WrongAnswer)
        .start()
        .await;
    open(&service);
    let mut paid = 0;
    for gateway in 0..LIAR {
        let read = pay_until_unordered(&service, gateway, &mut paid).await;
        assert_eq!(read["signers"], json!([0, 1, 2]), "{read}");
    }
    let at_liar = call(
        &service,
        &[LIAR],
        "/accounts/receiver",
        &["--unordered-reads"],
    );
    assert_eq!(
        (balance(&at_liar), &at_liar["unordered"]),
        (paid, &Value::Null)
    );
    others_are_ordered(&service).await;
    the_proxy_asks_too(&service, paid).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lying_gateway_is_passed_over_and_reads_go_on_with_new_keys() {
    let launch = Launch::wallet().with_fault(LIAR, Fault::LyingGateway);
    let mut service = launch.start().await;
    open(&service);
    let mut paid = 0;
    eventually("the liar alters an unordered read", async || {
        pay_until_unordered(&service, 0, &mut paid).await;
        let before = count(&service, LIAR, "served").await;
        let read = call(
            &service,
            &[LIAR, 1],
            "/accounts/receiver",
            &["--unordered-reads"],
        );
        assert_eq!(balance(&read), paid, "{read}");
        let alone = run(&service, &[LIAR], "/total", &["--unordered-reads"]);
        assert_eq!(alone.code, Some(1), "{alone:#?}");
        (count(&service, LIAR, "served").await > before).then_some(())
    })
    .await;
    apply(&service, &["--rotate", "all"]).await;
    all_in(&mut service, 1, 1).await;
    let read = pay_until_unordered(&service, 1, &mut paid).await;
    assert!(
        read["origin"].as_str().is_some_and(|it| it.contains("/1-")),
        "{read}"
    );
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_is_too_slow_runs_beside_no_other_request() {
    let app = repository().join("testing/acceptance/apps/overlap.py");
    let launch = Launch::command(&["python3", &app.display().to_string()]);
    let options = "--no-project --determinism own --read-only-path /slow";
    let options: Vec<_> = options.split(' ').collect();
    let mut service = launch.with_options(&options).start().await;
    eventually("a read times out", async || {
        let read = call(&service, &[0], "/slow", &["--unordered-reads"]);
        assert!(read["position"].is_u64(), "{read}");
        (count(&service, 0, "timeout").await > Some(0.0)).then_some(())
    })
    .await;
    assert_eq!(call(&service, &[0], "/most", &[])["body"], "1");
    service.stop().await;
}

fn run(service: &Service, gateways: &[u8], path: &str, options: &[&str]) -> Ran {
    let urls: Vec<_> = gateways
        .iter()
        .map(|it| service.gateway(*it) + path)
        .collect();
    let policy = service.policy_file().display().to_string();
    let common = ["call", "--output", "json", "--policy", &policy];
    let urls = urls.iter().map(String::as_str);
    byz(common
        .into_iter()
        .chain(options.iter().copied())
        .chain(urls))
}

fn call(service: &Service, gateways: &[u8], path: &str, options: &[&str]) -> Value {
    let ran = run(service, gateways, path, options);
    assert_eq!(ran.code, Some(0), "{ran:#?}");
    serde_json::from_str(&ran.output).expect("byz prints JSON")
}

fn open(service: &Service) {
    for (owner, opening) in [("payer", 100_000), ("receiver", 0)] {
        let body = json!({"owner": owner, "opening": opening}).to_string();
        assert_eq!(
            call(service, &[0], "/accounts", &["--json", &body])["status"],
            201
        );
    }
}

fn balance(response: &Value) -> u64 {
    let account = serde_json::from_str::<Value>(response["body"].as_str().unwrap_or_default());
    let balance = account.ok().and_then(|it| it["balance"].as_u64());
    balance.unwrap_or_else(|| panic!("no balance in {response}"))
}

/// Each read must show the payment before it. On a busy machine some are ordered.
async fn pay_until_unordered(service: &Service, gateway: u8, paid: &mut u64) -> Value {
    eventually("a read is not ordered", async || {
        let payment = r#"{"from":"payer","to":"receiver","amount":1}"#;
        let written = call(service, &[0], "/payments", &["--json", payment]);
        *paid += 1;
        let read = call(
            service,
            &[gateway],
            "/accounts/receiver",
            &["--unordered-reads"],
        );
        assert_eq!(balance(&read), *paid, "{read}");
        assert!(read["sequence"].as_u64() >= written["sequence"].as_u64());
        (read["unordered"] == true).then_some(read)
    })
    .await
}

/// A count of the gateway's reads, as its metrics print it.
async fn count(service: &Service, replica: u8, outcome: &str) -> Option<f64> {
    let series = format!("byzantine_unordered_reads_total{{outcome=\"{outcome}\"}}");
    service.metrics(replica).await?.value(&series)
}

async fn others_are_ordered(service: &Service) {
    for (path, options) in [
        ("/total", &[][..]),
        ("/total", &["-H", "Byzantine-Read: 1"]),
        ("/total", &["--unordered-reads", "--key", "mine"]),
        ("/healthz", &["--unordered-reads"]),
    ] {
        let response = call(service, &[2], path, options);
        assert!(response["position"].is_u64(), "{options:?}: {response}");
    }
    let keyless = http::Request::get(service.gateway(2) + "/total").header(READ_HEADER, "1");
    let keyless = keyless.body(Full::default()).expect("its parts are valid");
    let response = Http::default().send(keyless, TIMEOUT).await;
    assert!(response.is_ok_and(|it| it.header(PROOF_HEADER).is_some()));
    assert_eq!(count(service, 2, "ineligible").await, Some(2.0));
}

async fn the_proxy_asks_too(service: &Service, paid: u64) {
    let mut command = tokio::process::Command::new(program("byz"));
    command.args([
        "proxy",
        "--unordered-reads",
        "--listen",
        "127.0.0.1:0",
        "--policy",
    ]);
    command.arg(service.policy_file()).arg(service.gateway(1));
    let proxy = command.stdout(Stdio::piped()).kill_on_drop(true).spawn();
    let mut proxy = proxy.expect("byz starts");
    let mut lines = BufReader::new(proxy.stdout.take().expect("it is piped")).lines();
    let line = lines
        .next_line()
        .await
        .ok()
        .flatten()
        .expect("the proxy listens");
    let url = line.replace("listening on ", "") + "/accounts/receiver";
    let before = count(service, 1, "served").await;
    eventually("a read through the proxy is not ordered", async || {
        let response = Http::default()
            .get(&url, TIMEOUT)
            .await
            .expect("the proxy responds");
        assert_eq!(balance(&json!({"body": response.text()})), paid);
        (count(service, 1, "served").await > before).then_some(())
    })
    .await;
}
