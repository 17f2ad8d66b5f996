//! The release's clients verify a new service in every kind of exchange that they supported.
//!
//! The same exchanges run against a service of the release, which shows that they were supported.

mod continuity;

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use byzantine_base::config::Behavior;
use byzantine_harness::eventually::eventually;
use byzantine_harness::group::Group;
use byzantine_harness::installed::{installed, python_packages};
use byzantine_harness::ports::free_block;
use byzantine_harness::programs::{program, repository};
use byzantine_harness::{Launch, Service};
use serde_json::json;

use crate::request::Request;
use crate::{RELEASED_BEHAVIOR, journal_app, released_byz, released_source};

/// The status and body that a client accepted, or its error.
type Outcome = Result<(u16, String), String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Client {
    Call,
    Proxy,
    Verify,
    JavaScript,
    Python,
}

#[tokio::test]
async fn verify_a_new_service() {
    check(&program("byz"), Behavior::LATEST.number(), "Auto").await;
}

#[tokio::test]
async fn verify_a_new_service_with_linked_proofs() {
    check(&program("byz"), Behavior::LATEST.number(), "Link").await;
}

#[tokio::test]
async fn verify_a_service_of_their_own_release() {
    check(&released_byz(), RELEASED_BEHAVIOR, "Auto").await;
    check(&released_byz(), RELEASED_BEHAVIOR, "Link").await;
}

/// Keys begin with `prefix`. The first two requests are an attempt and its retry.
fn requests(prefix: &str, origin: &str) -> Vec<Request> {
    let write = |method| Request::new(method, "/entries", 201).body("text");
    let (key, quoted) = (format!("{prefix}-1"), format!("\"{prefix} 2\""));
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_millis();
    let expiring = |expiry: u128| format!("until-{expiry}-{prefix}");
    let cookie = format!("session={}", "c".repeat(4000));
    vec![
        write("POST")
            .key(&key)
            .header("x-stainless-retry-count", "0"),
        write("POST")
            .key(&key)
            .header("x-stainless-retry-count", "1"),
        Request::new("POST", "/entries", 422)
            .key(&key)
            .body("other"),
        write("POST").key(&quoted),
        write("POST").key(&expiring(now + 600_000)),
        Request::new("POST", "/entries", 408).key(&expiring(now - 60_000)),
        write("PUT")
            .header("content-type", "text/plain")
            .header("authorization", "Bearer a"),
        write("PATCH")
            .header("cookie", &cookie)
            .header("x-tenant", "a"),
        write("DELETE"),
        write("POST").body(&"long ".repeat(4000)),
        Request::new("POST", "/entries", 201),
        write("POST")
            .header("origin", origin)
            .header("referer", &format!("{origin}/form")),
        write("POST")
            .header("x-forwarded-host", "localhost:8443")
            .header("x-forwarded-proto", "https"),
        write("POST")
            .header("x-amzn-trace-id", "Root=1")
            .header("x-scheme", "https"),
        write("POST")
            .header("cache-control", "no-cache")
            .header("x-request-id", "1"),
        Request::new("GET", "/echo?a=1&b=%C3%BC", 200).header("if-none-match", "\"1\""),
        Request::new("GET", "/echo", 200).header("origin", origin),
        Request::new("HEAD", "/echo", 200),
        Request::new("OPTIONS", "/echo", 200),
        Request::new("GET", "/empty", 204),
        Request::new("GET", "/redirect", 303),
        Request::new("POST", "/redirect", 303),
        Request::new("GET", "/cookies", 200),
        Request::new("GET", "/long-header?3850", 200),
        Request::new("GET", "/missing", 404),
        Request::new("POST", "/error", 500),
        Request::new("POST", "/brotli", 502),
        Request::new("POST", "/replica", 502),
    ]
}

/// `behavior` is what the service must report.
async fn check(byz: &Path, behavior: u32, transport: &str) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("byzantineservice.yaml");
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "journal"},
        "spec": {"app": {"image": "journal"}, "proofs": {"transport": transport}},
    });
    std::fs::write(&file, manifest.to_string()).unwrap();
    let launch = Launch::command(&[&journal_app()]).with_options(&["-f", file.to_str().unwrap()]);
    let launch = launch.in_project(directory.path());
    let mut service = launch.run_by(byz).start().await;
    assert_eq!(service.status(0).await.unwrap().behavior, behavior);

    let mut failures = String::new();
    for client in [
        Client::Call,
        Client::Proxy,
        Client::Verify,
        Client::JavaScript,
        Client::Python,
    ] {
        let requests = requests(&format!("{client:?}"), &service.gateway(0));
        let outcomes = client.run(&service, &requests).await;
        assert_eq!(outcomes.len(), requests.len());
        let before = failures.len();
        for (request, outcome) in requests.iter().zip(&outcomes) {
            let expected = client.status_for(request);
            if !outcome
                .as_ref()
                .is_ok_and(|(status, _)| *status == expected)
            {
                writeln!(failures, "{client:?}, {request}: {outcome:.400?}").unwrap();
            }
        }
        if outcomes[0] != outcomes[1] {
            writeln!(failures, "{client:?}: the retry got another response").unwrap();
        }
        if failures.len() == before {
            println!(
                "  {client:?}, transport {transport}: {} exchanges verified",
                requests.len()
            );
        }
    }
    assert!(failures.is_empty(), "{failures}");
    service.stop().await;
}

impl Client {
    /// The libraries follow redirects.
    fn status_for(self, request: &Request) -> u16 {
        let follows = matches!(self, Self::JavaScript | Self::Python);
        if follows && request.status == 303 {
            200
        } else {
            request.status
        }
    }

    async fn run(self, service: &Service, requests: &[Request]) -> Vec<Outcome> {
        match self {
            Self::Call => requests.iter().map(|it| call(service, it)).collect(),
            Self::Proxy => proxy(service, requests).await,
            Self::Verify => requests
                .iter()
                .map(|it| save_and_verify(service, it))
                .collect(),
            Self::JavaScript => script(&mut javascript(), service, requests),
            Self::Python => script(python().arg(driver("client.py")), service, requests),
        }
    }
}

fn call(service: &Service, request: &Request) -> Outcome {
    let mut command = byz("call", service, request);
    command.args([
        "--include",
        "--quiet",
        request.method,
        &url(service, request),
    ]);
    status_and_body(&output(&mut command)?)
}

/// The proxy passes on only what it has verified, and answers everything else with `unverified`.
async fn proxy(service: &Service, requests: &[Request]) -> Vec<Outcome> {
    let address = format!("127.0.0.1:{}", free_block(1));
    let mut command = Command::new(released_byz());
    command
        .args(["proxy", "--quiet", "--listen", &address, "--policy"])
        .arg(service.policy_file());
    let _proxy = Group::start(command.args(gateways(service)));
    let listens = async || std::net::TcpStream::connect(&address).ok();
    eventually("the proxy listens", listens).await;
    let (origin, mut outcomes) = (format!("http://{address}"), Vec::new());
    for mut request in requests.iter().cloned() {
        for (_, value) in &mut request.headers {
            *value = value.replace(&service.gateway(0), &origin);
        }
        let received = request.send(&origin).await;
        let unverified = received.text().contains("problems/unverified");
        outcomes.push(if unverified {
            Err(received.text())
        } else {
            Ok((received.status, received.text()))
        });
    }
    outcomes
}

/// Saves the response with curl, and the proof too if the response links to it.
fn save_and_verify(service: &Service, request: &Request) -> Outcome {
    let (saved, proof) = (
        service.data().with_file_name("response"),
        service.data().with_file_name("proof"),
    );
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--include", &url(service, request), "--output"])
        .arg(&saved);
    match request.method {
        "HEAD" => curl.arg("--head"),
        method => curl.args(["--request", method]),
    };
    if request
        .headers
        .iter()
        .all(|(name, _)| name != "content-type")
    {
        curl.args(["--header", "content-type:"]);
    }
    if let Some(key) = &request.key {
        curl.args(["--header", &format!("idempotency-key: {key}")]);
    }
    output(
        curl.args(["--header", "accept:", "--header", "user-agent:"])
            .args(content(request)),
    )?;
    let response = String::from_utf8_lossy(&std::fs::read(&saved).unwrap()).into_owned();

    let mut command = byz("verify", service, request);
    command.args([
        "--all-headers",
        "-X",
        request.method,
        "--url",
        &url(service, request),
    ]);
    if let Some((_, rest)) = response.split_once("\nlink: <") {
        let link = format!("{}{}", service.gateway(0), rest.split_once('>').unwrap().0);
        output(
            Command::new("curl")
                .args(["--silent", "--fail", &link, "--output"])
                .arg(&proof),
        )?;
        command.arg("--proof").arg(&proof);
    }
    output(command.arg(&saved))?;
    status_and_body(&response)
}

/// Runs a driver that takes one JSON argument and prints the outcomes as JSON.
fn script(command: &mut Command, service: &Service, requests: &[Request]) -> Vec<Outcome> {
    let input = json!({"servers": gateways(service), "policy": service.policy_file(), "requests": requests});
    let printed = output(command.arg(input.to_string())).unwrap();
    serde_json::from_str(&printed).unwrap()
}

/// The driver with the release's JavaScript client.
fn javascript() -> Command {
    let mut command = Command::new("node");
    command.args([
        driver("client.mjs"),
        released_source("clients/js/byzantine.js"),
    ]);
    command
}

/// A Python with the release's client and the versions of its dependencies that the release pinned.
fn python() -> Command {
    let pinned =
        std::fs::read_to_string(released_source("clients/python/tests/requirements.txt")).unwrap();
    let needed = |line: &&str| {
        ["anyio=", "cryptography=", "httpx="]
            .iter()
            .any(|it| line.starts_with(it))
    };
    let packages: Vec<&str> = pinned.lines().filter(needed).collect();
    let install = |directory: &Path| python_packages(directory, &packages);
    let environment = installed("released-python-client", &packages.join(" "), install);
    let mut command = Command::new(environment.expect("PyPI can be reached").join("bin/python"));
    command.env("PYTHONPATH", released_source("clients/python/src"));
    command
}

fn driver(name: &str) -> std::path::PathBuf {
    repository()
        .join("testing/acceptance/tests/releases")
        .join(name)
}

fn byz(subcommand: &str, service: &Service, request: &Request) -> Command {
    let mut command = Command::new(released_byz());
    command
        .args([subcommand, "--policy"])
        .arg(service.policy_file());
    command.args(request.key.iter().flat_map(|key| ["--key", key]));
    command.args(content(request));
    command
}

/// Header fields and body as arguments of curl and `byz`.
fn content(request: &Request) -> Vec<String> {
    let headers = request.headers.iter();
    let headers =
        headers.flat_map(|(name, value)| ["--header".to_owned(), format!("{name}: {value}")]);
    let body =
        (!request.body.is_empty()).then(|| ["--data-binary".to_owned(), request.body.clone()]);
    headers.chain(body.into_iter().flatten()).collect()
}

fn gateways(service: &Service) -> Vec<String> {
    service.replicas().map(|it| service.gateway(it)).collect()
}

fn url(service: &Service, request: &Request) -> String {
    format!("{}{}", service.gateway(0), request.target)
}

fn output(command: &mut Command) -> Result<String, String> {
    let output = command.output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(text(&output.stderr) + &text(&output.stdout))
    }
}

fn status_and_body(response: &str) -> Outcome {
    let response = response.replace("\r\n", "\n");
    let status = response
        .split_whitespace()
        .nth(1)
        .and_then(|it| it.parse().ok());
    let body = response.split_once("\n\n").map(|(_, body)| body.to_owned());
    status.zip(body).ok_or(response)
}
