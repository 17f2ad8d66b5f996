//! After a rotation, a member that kept the old secret and gets every request predicts nothing.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use byzantine_determinism::{Behavior, Key, Page, Secret, Start};
use byzantine_harness::eventually::eventually;
use byzantine_harness::group::Group;
use byzantine_harness::ports::free_block;
use byzantine_harness::programs::byz;
use byzantine_harness::raw::exchange_raw;
use byzantine_harness::unmodified::Unmodified;
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::public_seeds;

/// V8 seeds `Math.random` once, and `randomBytes` ends in `getrandom`.
const APP: &str = "const { randomBytes } = require('node:crypto')
let calls = 0
Math.random()
require('node:http').createServer((request, response) => {
  if (request.url !== '/snapshot') {
    return response.end(`${++calls} ${Math.random()} ${randomBytes(16).toString('hex')}`)
  }
  if (request.method === 'GET') return response.end(String(calls))
  request.on('data', text => { calls = Number(text) }).on('end', () => response.end())
}).listen(process.env.PORT)";

const REQUESTS: usize = 3;

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_with_the_old_secret_predicts_nothing_after_a_rotation() {
    // Where npm may be missing, so may node.
    if Unmodified::install("express").is_none() {
        return;
    }
    let project = TempDir::new().unwrap();
    let launch = launch(project.path());
    let mut service = launch.clone().start().await;
    let before = draw(&service, 0).await;
    service.stop().await;
    service.reconfigure(launch.with_options(&["--secret-generation", "1", "--switch"]));
    service.spawn();
    service.printed("switched: version v2").await;
    let after = draw(&service, REQUESTS).await;
    let label = service.status(0).await.unwrap().configuration.unwrap().app;
    service.stop().await;

    let secret = |file: &str| Secret::read(&service.data().join(file)).unwrap();
    let (old, new, log) = (
        secret("secret"),
        secret("secret-g1e0"),
        public_seeds(&service),
    );
    assert_eq!(log.len(), 2 * REQUESTS);
    let (earlier, later) = log.split_at(REQUESTS);
    let mut kept = Copy::start(project.path(), old.start_key()).await;
    assert_eq!(kept.draw(&old, earlier), before);
    let mut restarted = Copy::start(project.path(), old.of_version(&label).start_key()).await;
    for guess in [kept.draw(&old, later), restarted.draw(&old, later)].concat() {
        assert!(!after.contains(&guess), "{guess}");
    }
    // This is the right way to compute it.
    let mut member = Copy::start(project.path(), new.of_version(&label).start_key()).await;
    assert_eq!(member.draw(&new, later), after);

    assert_eq!(audit(&service, project.path(), &label)["result"], "passed");
    fs::remove_file(service.data().join("secret-g1e0")).unwrap();
    let report = audit(&service, project.path(), &label);
    assert!(report.to_string().contains("secret is missing"), "{report}");
}

fn launch(project: &Path) -> Launch {
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "dice"},
        "spec": {"app": {
            "image": "dice", "local": {"command": ["node", "app.js"]},
            "state": {"snapshotPath": "/snapshot"},
        }},
    });
    fs::write(project.join("app.js"), APP).unwrap();
    fs::write(project.join("dice.json"), manifest.to_string()).unwrap();
    let launch = Launch::command(&[]).with_options(&["-f", "dice.json"]);
    launch.in_project(project)
}

/// The numbers in the responses to the calls after the `done` ones.
async fn draw(service: &Service, done: usize) -> Vec<String> {
    let mut drawn = Vec::new();
    for number in done + 1..=done + REQUESTS {
        let call = Call::post("/", &Value::Null, format!("draw-{number}"));
        let answer = service.client().call(&call, 0).await;
        let text = String::from_utf8(answer.verified.body).unwrap();
        let mut words = text.split(' ').map(str::to_owned);
        assert_eq!(words.next(), Some(number.to_string()), "the state is kept");
        drawn.extend(words);
    }
    drawn
}

fn audit(service: &Service, project: &Path, label: &str) -> Value {
    let (data, version) = (service.data(), format!("{label}=node app.js"));
    let options = ["audit", "--replay", "--output", "json", "--app-version"];
    let [data, project] = [data.as_path(), project].map(|it| it.to_str().unwrap());
    let rest = [&version, "--data", data, "--project", project];
    let ran = byz([&options[..], &rest, &["--", "node", "app.js"]].concat());
    serde_json::from_str(&ran.output).unwrap_or_else(|_| panic!("{ran:?}"))
}

/// The app, run by somebody who plays its sidecar.
struct Copy {
    _app: Group,
    page: Page,
    address: SocketAddr,
    _directory: TempDir,
}

impl Copy {
    async fn start(project: &Path, key: Key) -> Self {
        let directory = TempDir::new().unwrap();
        let [file, library] = ["page", "library.so"].map(|it| directory.path().join(it));
        let (start, timeout) = (Start::Agreed { time: 1, key }, Duration::from_secs(30));
        let page = Page::open(&file, &start, timeout, Behavior::LATEST).unwrap();
        byzantine_determinism::install(&library).unwrap();
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_block(1)));
        let mut node = Command::new("node");
        node.arg(project.join("app.js"))
            .envs(byzantine_determinism::environment(&library, &file, None))
            .env("PORT", address.port().to_string());
        let app = Group::start(&mut node);
        eventually("the copy listens", async || {
            TcpStream::connect(address).ok()
        })
        .await;
        Self {
            _app: app,
            page,
            address,
            _directory: directory,
        }
    }

    fn draw(&mut self, secret: &Secret, log: &[[u8; 32]]) -> Vec<String> {
        let request =
            b"GET / HTTP/1.1\r\nbyzantine-time: 1\r\nhost: a\r\nconnection: close\r\n\r\n";
        let mut drawn = Vec::new();
        for public in log {
            self.page.begin(1, &secret.key(public)).unwrap();
            let text = String::from_utf8(exchange_raw(self.address, request)).unwrap();
            let (_, content) = text.split_once("\r\n\r\n").unwrap();
            drawn.extend(content.split(' ').skip(1).map(str::to_owned));
        }
        drawn
    }
}
