//! Real HTTP clients make the same calls directly and through the relay. The app and the upstreams must
//! see the same, apart from the differences that the reference lists.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod upstream;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{DEADLINE, eventually};
use byzantine_harness::exchange::Http;
use byzantine_harness::group::Group;
use byzantine_harness::installed::{installed_app, run};
use byzantine_harness::programs::repository;
use byzantine_harness::{Launch, outcalls};
use serde_json::json;
use upstream::Upstream;

const KEY: &str = "Bearer the-key-of-the-first-upstream";

/// The calls of each case that must not differ. `FIRST` has the path `/v1` and a credential.
const SAME: [&str; 9] = [
    "GET FIRST /a\nHEAD FIRST /a\nPOST FIRST /a\nPUT FIRST /a\nPATCH FIRST /a\nDELETE FIRST /a\nOPTIONS FIRST /a",
    "POST FIRST \nGET FIRST ?a=1\nPOST SECOND \nGET SECOND /",
    "GET FIRST /a%2Fb\nGET FIRST /a//b\nGET FIRST /%C3%A9?a=%20&b[]=1&c=/../\nGET FIRST /a;b=c/\nGET FIRST /a..b",
    "POST FIRST /login\nGET FIRST /cards/7\nGET FIRST /users\nGET FIRST /v2\nGET FIRST /a\nGET SECOND /v1/cards",
    "POST SECOND /login\nGET SECOND /v1/cards\nGET FIRST /cards",
    "HEAD FIRST /packed\nGET SECOND /packed\nGET FIRST /chunked\nGET FIRST /fields",
    "GET FIRST /status-204\nGET FIRST /status-304\nPOST FIRST /status-429\nPOST FIRST /status-500",
    "GET FIRST /busy-1",
    "GET FIRST /absolute-302\nHEAD FIRST /rooted-301\nPUT FIRST /relative-308",
];

/// The calls that may differ, each with the beginning of its row in the reference.
const DIFFERENT: [(&str, &str); 10] = [
    ("POST FIRST /outside-307", "A redirect to"),
    ("POST FIRST /keyed-302", "A redirect within"),
    ("POST FIRST /wide\nGET FIRST /a", "Cookies whose paths"),
    ("GET FIRST /busy-2", "A `Retry-After`"),
    ("POST FIRST /hang-up", "A failed connection"),
    ("GET FIRST /packed", "A compressed response"),
    ("GET FIRST /", "The path `/`"),
    ("GET FIRST /a/..%2Fb", "A path that"),
    ("GET FIRST /%FF", "A path that"),
    ("TRACE FIRST /a", "TRACE and CONNECT"),
];

#[tokio::test(flavor = "multi_thread")]
async fn for_python() {
    let Some(installation) = installed_app("callers") else {
        return;
    };
    let python = installation.join("bin/python").display().to_string();
    let project = project(|it| {
        fs::copy(source("app.py"), it.join("app.py"))
            .map(drop)
            .unwrap();
    });
    compare(
        project.path(),
        &[&python, "app.py"],
        &["urllib", "requests", "urllib3"],
        &[],
    )
    .await;
}

/// Without determinism, the app gets its variables from `byz run`, and not from the library.
#[tokio::test(flavor = "multi_thread")]
async fn for_python_without_the_library() {
    let Some(installation) = installed_app("callers") else {
        return;
    };
    let python = installation.join("bin/python").display().to_string();
    let project = project(|it| {
        fs::copy(source("app.py"), it.join("app.py"))
            .map(drop)
            .unwrap();
    });
    compare(
        project.path(),
        &[&python, "app.py"],
        &["requests"],
        &["--determinism=own"],
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn for_node() {
    let project = project(|it| {
        fs::copy(source("app.mjs"), it.join("app.mjs"))
            .map(drop)
            .unwrap();
    });
    compare(project.path(), &["node", "app.mjs"], &["fetch"], &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn for_go() {
    let project = project(|it| {
        let mut go = Command::new("go");
        run(go
            .args(["build", "-o"])
            .arg(it.join("app"))
            .arg(source("main.go")))
        .unwrap();
    });
    compare(project.path(), &["./app"], &["http"], &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn for_java() {
    let project = project(|it| {
        run(Command::new("javac")
            .arg("-d")
            .arg(it)
            .arg(source("Caller.java")))
        .unwrap();
    });
    let clients = ["HttpURLConnection", "HttpClient"];
    compare(
        project.path(),
        &["java", "-cp", ".", "Caller"],
        &clients,
        &[],
    )
    .await;
}

#[test]
fn the_reference_lists_each_difference() {
    let reference = fs::read_to_string(repository().join("docs/reference/outcalls.md")).unwrap();
    for (_, row) in DIFFERENT {
        assert!(reference.contains(&format!("\n| {row}")), "{row}");
    }
}

fn source(name: &str) -> std::path::PathBuf {
    repository()
        .join("testing/acceptance/apps/callers")
        .join(name)
}

fn project(fill: impl FnOnce(&Path)) -> tempfile::TempDir {
    let project = tempfile::tempdir().unwrap();
    fill(project.path());
    project
}

fn same_cases() -> Vec<String> {
    let redirects = [301, 302, 303, 307, 308].map(|status| {
        let calls =
            ["absolute", "rooted", "relative"].map(|it| format!("POST FIRST /{it}-{status}"));
        calls.join("\n")
    });
    SAME.map(str::to_owned)
        .into_iter()
        .chain(redirects)
        .collect()
}

/// Two upstreams on different hosts, and a proxy that must get nothing.
struct Outside([Upstream; 3]);

impl Outside {
    fn urls(&self) -> [String; 3] {
        let [first, second, proxy] = self.0.each_ref().map(|it| format!("http://{}", it.address));
        [first + "/v1", second, proxy]
    }

    /// What the app at `url` says of the calls, and what each server has got.
    async fn observe(&self, url: &str, client: &str, calls: &str) -> String {
        let request = http::Request::post(format!("{url}/{client}"));
        let request = request.body(calls.to_owned().into()).unwrap();
        let response = Http::default().send(request, DEADLINE).await.unwrap();
        let mut seen = response.text();
        assert_eq!(
            seen.lines().count(),
            calls.lines().count(),
            "{client}: {calls}: {seen}"
        );
        for (number, upstream) in self.0.iter().enumerate() {
            for request in upstream.take() {
                writeln!(seen, "{number}: {request}").unwrap();
            }
        }
        seen
    }

    async fn start_bare(&self, project: &Path, command: &[&str]) -> (Group, String) {
        let address = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        let ([first, second, _], mut app) = (self.urls(), Command::new("env"));
        app.args(command).current_dir(project).env("no_proxy", "*");
        app.envs([
            ("FIRST", first),
            ("SECOND", second),
            ("KEY", KEY.to_owned()),
        ]);
        let app = Group::start(app.env("PORT", address.port().to_string()));
        let listens = async || std::net::TcpStream::connect(address).ok();
        eventually("the bare app listens", listens).await;
        (app, format!("http://{address}"))
    }

    fn launch(&self, home: &Path, command: &[&str]) -> Launch {
        let ([first, second, proxy], file) = (self.urls(), home.join("manifest.json"));
        let credential = json!({"header": "Authorization", "file": "key"});
        let upstreams = json!([
            {"name": "first", "env": "FIRST", "url": first, "timeout": "30s", "credential": credential},
            {"name": "second", "env": "SECOND", "url": second, "timeout": "30s"},
        ]);
        let manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1", "kind": "ByzantineService", "metadata": {"name": "caller"},
            "spec": {"app": {"image": "caller", "timeout": "2m"}, "outbound": {"paths": ["/"], "upstreams": upstreams}},
        });
        fs::write(home.join("key"), KEY).unwrap();
        fs::write(&file, manifest.to_string()).unwrap();
        let launch = Launch::command(command).with_options(&["-f", file.to_str().unwrap()]);
        let variables = [
            ("KEY", "Bearer placeholder"),
            ("http_proxy", &proxy),
            ("HTTP_PROXY", &proxy),
            ("no_proxy", ""),
            ("NO_PROXY", "other.test"),
            ("NODE_USE_ENV_PROXY", "1"),
        ];
        variables
            .into_iter()
            .fold(launch, |it, (name, value)| it.with_variable(name, value))
    }
}

async fn compare(project: &Path, command: &[&str], clients: &[&str], options: &[&str]) {
    let outside = Outside(["127.0.0.21", "127.0.0.22", "127.0.0.23"].map(Upstream::start));
    let (home, (_bare, url)) = (
        tempfile::tempdir().unwrap(),
        outside.start_bare(project, command).await,
    );
    let launch = outside.launch(home.path(), command).with_options(options);
    let mut service = launch.in_project(project).prepare().await;
    outcalls::start(&mut service).await;
    let (gateway, mut unexpected, mut listed) =
        (service.gateway(0), String::new(), BTreeSet::new());
    let cases = same_cases().into_iter().map(|it| (it, None));
    for (calls, row) in cases.chain(DIFFERENT.map(|(calls, row)| (calls.to_owned(), Some(row)))) {
        for client in clients {
            let direct = outside.observe(&url, client, &calls).await;
            let relayed = outside.observe(&gateway, client, &calls).await;
            match row {
                _ if direct == relayed => {}
                None => write!(
                    unexpected,
                    "{client}:\n{calls}\ndirectly:\n{direct}relayed:\n{relayed}\n"
                )
                .unwrap(),
                Some(row) => {
                    let sent = Vec::from_iter(relayed.lines().filter(|it| it.contains(" [(")));
                    let is_sent_once = BTreeSet::from_iter(&sent).len() == sent.len();
                    assert!(
                        is_sent_once && !relayed.contains("/v2/"),
                        "{client}: {relayed}"
                    );
                    listed.insert(row);
                    let [direct, relayed] =
                        [&direct, &relayed].map(|it| it.lines().next().unwrap());
                    println!("{client}: {calls:?}: {direct} directly, {relayed} relayed ({row}…)");
                }
            }
        }
    }
    assert!(unexpected.is_empty(), "{unexpected}");
    assert!(listed.contains("A redirect to"), "{listed:?}");

    service.kill_everything();
    outcalls::start(&mut service).await;
    for replica in service.replicas() {
        caught_up(&mut service, replica).await;
        assert_eq!(
            service
                .status(replica)
                .await
                .unwrap()
                .app
                .replay_differences,
            None
        );
    }
    assert!(
        outside.0.iter().all(|it| it.take().is_empty()),
        "a replay has called"
    );
    service.stop().await;
}
