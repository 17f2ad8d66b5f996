//! Apps that call other services directly: the calls are refused and named, or allowed and kept from
//! replays.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::installed::installed_app;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};

const ALLOW: [&str; 2] = ["--outbound-direct", "allow"];
const BLOCK: [&str; 4] = [ALLOW[0], ALLOW[1], "--outbound-replays", "block"];

/// Another service, which counts its requests and gives each the same payment.
struct Provider {
    port: String,
    requests: Arc<AtomicUsize>,
}

impl Provider {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port().to_string();
        let requests = Arc::<AtomicUsize>::default();
        let counter = Arc::clone(&requests);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let counter = Arc::clone(&counter);
                std::thread::spawn(move || serve(&stream, &counter));
            }
        });
        Self { port, requests }
    }

    fn requests(&self) -> usize {
        self.requests.load(Ordering::SeqCst)
    }
}

fn serve(mut stream: &TcpStream, requests: &AtomicUsize) -> std::io::Result<()> {
    let (mut reader, mut length) = (BufReader::new(stream), 0);
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 {
            return Ok(());
        }
        if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().unwrap();
        } else if line == "\r\n" {
            reader.read_exact(&mut vec![0; std::mem::take(&mut length)])?;
            requests.fetch_add(1, Ordering::SeqCst);
            let body = r#"{"id": "pi_1", "object": "payment_intent"}"#;
            let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}", body.len());
            stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;
        }
    }
}

/// Returns once every replica has executed the request.
async fn post(service: &mut Service, path: &str, key: &str) -> Value {
    let call = Call::post(path, &json!({}), key);
    let response = service.client().call(&call, 0).await;
    for replica in service.replicas() {
        caught_up(service, replica).await;
    }
    response.json()
}

fn mailer(ports: &[&str]) -> Launch {
    let project = repository().join("testing/acceptance/apps/projects/mailer");
    Launch::command(&[&["python3", "-S", "app.py"], ports].concat()).in_project(&project)
}

/// Pays for each order, and listens on all interfaces.
const SHOP: &str = "
import http.server, os, sys, urllib.request
class Shop(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(404)
    def do_POST(self):
        self.rfile.read(int(self.headers['content-length']))
        try:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1], b'').read()
            body = b'true'
        except OSError:
            body = b'false'
        self.send_response(200)
        self.send_header('content-length', str(len(body)))
        self.end_headers()
        self.wfile.write(body)
http.server.HTTPServer(('0.0.0.0', int(os.environ['PORT'])), Shop).serve_forever()
";

#[tokio::test(flavor = "multi_thread")]
async fn by_default_a_direct_call_is_refused_and_the_app_listens_only_on_loopback() {
    let (provider, project) = (Provider::start(), tempfile::tempdir().unwrap());
    let address = format!("127.0.0.1:{}", provider.port);
    let command = ["python3", "-S", "-c", SHOP, &format!("http://{address}")];
    let launch = Launch::command(&command).in_project(project.path());
    let mut service = launch
        .clone()
        .with_options(&["--state", "directory", "--crash-safe"])
        .start()
        .await;
    assert_eq!(post(&mut service, "/", "first").await, false);
    service
        .printed(&format!("refused the app's connection to {address}: "))
        .await;
    let data = service.data().display().to_string();
    let status = byz(["status", "--data", &data]).output;
    for part in [&address, "spec.outbound.upstreams", "spec.outbound.direct"] {
        assert!(status.contains(part), "{status}");
    }
    for replica in service.replicas() {
        let home = service.replica_directory(replica);
        let config = std::fs::read(home.join("sidecar.json")).unwrap();
        let config: Value = serde_json::from_slice(&config).unwrap();
        let app = config["app"]["address"].as_str().unwrap();
        TcpStream::connect(app).unwrap();
        assert!(TcpStream::connect(app.replace("127.0.0.1", "127.0.0.2")).is_err());
        let log = async || std::fs::read_to_string(home.join("sidecar.log")).unwrap();
        until("it is logged", log, |it| {
            it.contains("refused the app's connection")
        })
        .await;
    }
    service.stop().await;

    // The old version replays the order, which must not be paid now.
    service.reconfigure(
        launch
            .clone()
            .with_options(&ALLOW)
            .with_options(&["--switch"]),
    );
    service.spawn();
    service.printed("switched: version v2").await;
    assert_eq!(provider.requests(), 0);
    assert_eq!(post(&mut service, "/", "second").await, true);
    service.stop().await;

    service.reconfigure(launch);
    service.start().await;
    assert_eq!(
        post(&mut service, "/", "third").await,
        true,
        "the option is recorded"
    );
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_replay_trial_or_audit_reaches_anything_but_the_database() {
    let (provider, database) = (Provider::start(), Provider::start());
    let ports = [&*provider.port, &database.port];
    let launch = mailer(&ports).with_options(&BLOCK);
    let launch = launch.with_options(&["--database-port", &database.port]);
    let mut service = launch.start().await;
    assert_eq!(post(&mut service, "/", "first").await, 1);
    let (sent, address) = (provider.requests(), format!("localhost:{}", provider.port));
    assert!((3..=4).contains(&sent), "{sent}");
    service
        .printed(&format!("the app connects to {address}\n"))
        .await;
    let data = service.data().display().to_string();
    let status = byz(["status", "--data", &data]).output;
    let line = format!("  - {address} (connections: {sent} allowed, ");
    assert!(status.contains(&line), "{status}");
    assert!(
        !status.contains(&format!("localhost:{}", database.port)),
        "{status}"
    );

    // One replica fetches the history from the others.
    service.stop().await;
    std::fs::remove_dir_all(service.replica_directory(3).join("ledger")).unwrap();
    service.start().await;
    caught_up(&mut service, 3).await;
    assert_eq!(provider.requests(), sent);

    // The options are not repeated, and the edited command is tried by a replay.
    service.kill_everything();
    let stored = database.requests();
    service.reconfigure(mailer(&[ports[1], ports[0]]).with_options(&["--switch"]));
    service.spawn();
    service.printed("switched: version v2").await;
    service
        .printed(&format!("blocked the app's connection to {address} "))
        .await;
    assert_eq!(provider.requests(), sent);
    assert!(database.requests() > stored + 4, "the replays reach it");
    assert_eq!(post(&mut service, "/", "second").await, 2);
    assert!(provider.requests() >= sent + 3, "new calls connect");
    service.stop().await;
    audits_follow_the_setting(&service, &provider, &database);
}

fn audits_follow_the_setting(service: &Service, provider: &Provider, database: &Provider) {
    let (ports, data) = (
        [&*provider.port, &database.port],
        service.data().display().to_string(),
    );
    let address = format!("localhost:{}", provider.port);
    let project = repository().join("testing/acceptance/apps/projects/mailer");
    let (project, console) = (project.display().to_string(), service.console());
    let label = console.split("switched: version ").nth(1).unwrap();
    let label = label.split([' ', ',', ';']).next().unwrap();
    let command = ["python3", "-S", "app.py", ports[0], ports[1]];
    let version = format!("{label}={}", command.join(" "));
    for (options, repeated, said) in [
        (&[][..], false, "blocked the app's connections to"),
        (
            &["--outbound-replays", "allow"],
            true,
            "has repeated the app's calls to",
        ),
    ] {
        let sent = provider.requests();
        let stored = database.requests();
        let audit = ["audit", "--replay", "--data", &data, "--project", &project];
        let more = ["--app-version", &version, "--"];
        let ran = byz([&audit[..], options, &more, &command].concat());
        assert_eq!(ran.code, Some(0), "{ran:?}");
        assert!(ran.errors.contains(&format!("{said} {address}")), "{ran:?}");
        assert_eq!(provider.requests() > sent, repeated);
        assert!(database.requests() > stored);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_that_needs_its_provider_stays_unready_until_replays_are_allowed() {
    let Some(installation) = installed_app("shop") else {
        return;
    };
    let (provider, project) = (Provider::start(), tempfile::tempdir().unwrap());
    let address = format!("127.0.0.1:{}", provider.port);
    let [python, shop] = ["bin/python", "shop.py"].map(|it| installation.join(it));
    let (python, shop) = (python.to_str().unwrap(), shop.to_str().unwrap());
    let variable = format!("PROVIDER=http://{address}");
    let launch = Launch::command(&["env", &variable, python, shop]).in_project(project.path());
    let mut service = launch.clone().with_options(&BLOCK).start().await;
    assert!(!service.console().contains("the app connects to"));
    let order = post(&mut service, "/orders", "order").await;
    assert_eq!(order, json!({"payment": "pi_1"}));
    service
        .printed(&format!("the app connects to {address}\n"))
        .await;
    let charged = provider.requests();

    for replica in service.replicas() {
        service.kill(replica, Part::App);
    }
    for replica in service.replicas() {
        let status = async || {
            service
                .status(replica)
                .await
                .filter(|it| it.app.replay_mismatch)
        };
        eventually("the replay differs", status).await;
    }
    service
        .printed(&format!("blocked the app's connection to {address} "))
        .await;
    service
        .printed(&format!(
            "stays unready: The replay could not connect to {address}. "
        ))
        .await;
    service.stop().await;
    assert_eq!(provider.requests(), charged);

    service.reconfigure(launch.with_options(&["--outbound-replays", "allow"]));
    service.start().await;
    let orders = service
        .client()
        .call(&Call::get("/orders", "list"), 0)
        .await;
    assert_eq!(orders.json(), json!(["pi_1"]));
    let requests = async || provider.requests();
    until("each replay charges", requests, |it| *it >= charged + 4).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_restart_and_no_replay_makes_a_call_that_was_refused() {
    let provider = Provider::start();
    let mut service = mailer(&[&provider.port]).start().await;
    assert_eq!(post(&mut service, "/", "first").await, 1);
    service.stop().await;
    for (switch, said) in [
        (&[][..], "outbound.direct (--outbound-direct)"),
        (&["--switch"], "would make the calls that were refused"),
    ] {
        service.reconfigure(
            mailer(&[&provider.port])
                .with_options(&ALLOW)
                .with_options(switch),
        );
        service.spawn();
        service.printed(said).await;
        service.kill_everything();
    }
    service.reconfigure(
        mailer(&[&provider.port])
            .with_options(&BLOCK)
            .with_options(&["--switch"]),
    );
    service.spawn();
    service.printed("switched: version v2").await;
    assert_eq!(provider.requests(), 0);
    assert_eq!(post(&mut service, "/", "second").await, 2);
    assert!(provider.requests() >= 3, "new calls connect");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_the_library_does_not_reach_serves_only_if_its_owner_says_so() {
    let (provider, project) = (Provider::start(), tempfile::tempdir().unwrap());
    let url = format!("http://127.0.0.1:{}", provider.port);
    let command = ["env", "-u", "LD_PRELOAD", "python3", "-S", "-c", SHOP, &url];
    let launch = Launch::command(&command).in_project(project.path());
    for state in ["memory", "directory"] {
        let mut service = launch
            .clone()
            .with_options(&["--state", state])
            .prepare()
            .await;
        service.spawn();
        let data = service.data().display().to_string();
        let status = async || byz(["status", "--data", &data]).output;
        let parts = [
            "The app is refused",
            "spec.app.launcher",
            "--determinism own",
        ];
        until("the cause is named", status, |it| {
            parts.iter().all(|part| it.contains(part))
        })
        .await;
        service.printed("The app is refused").await;
        assert!(!service.is_ready(0).await);
        service.kill_everything();
    }
    for way_on in ["--determinism=own", "--outbound-direct=allow"] {
        let mut service = launch.clone().with_options(&[way_on]).start().await;
        assert_eq!(post(&mut service, "/", "first").await, true);
        service.stop().await;
    }
}
