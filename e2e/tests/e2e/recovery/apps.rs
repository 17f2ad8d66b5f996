//! An app of each state type, and what a client has seen of it.

use std::sync::atomic::{AtomicUsize, Ordering};

use byzantine_e2e::payer::Follower;
use byzantine_e2e::service::wallet;
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::Call;
use serde_json::{Value, json};

/// Counts writes, in a file if it is given one. Its state begins with the time and a random number.
const COUNTER: &str = "
    const fs = require('fs'), file = process.argv[1];
    const state = file && fs.existsSync(file)
        ? JSON.parse(fs.readFileSync(file))
        : {started: Date.now(), dice: Math.random(), writes: 0};
    process.on('SIGTERM', () => process.exit());
    require('http').createServer((request, response) => {
        if (request.method === 'POST') {
            state.writes++;
            if (file) fs.writeFileSync(file, JSON.stringify(state));
        }
        request.resume().on('end', () => response.end(JSON.stringify(state)));
    }).listen(process.env.PORT, '127.0.0.1');";

pub(super) fn memory() -> Value {
    let mut manifest = wallet("", "memory");
    // The image has Node.js.
    let image = "registry.invalid/byzantine/json-server:dev";
    let app = json!({"image": image, "command": ["/usr/bin/node", "-e", COUNTER]});
    manifest["spec"] = json!({"app": app});
    manifest
}

pub(super) fn directory() -> Value {
    let mut manifest = memory();
    manifest["metadata"]["name"] = json!("directory");
    manifest["spec"]["consensus"] = json!({"checkpointInterval": 16});
    let app = &mut manifest["spec"]["app"];
    app["args"] = json!(["/data/state.json"]);
    app["state"] = json!({"type": "Directory", "path": "/data", "restartEvery": 16});
    app["securityContext"] = json!({"runAsUser": 1000, "runAsGroup": 1000});
    manifest
}

pub(super) fn durable() -> Value {
    let mut manifest = wallet("", "durable");
    manifest["spec"]["storage"]["retention"] = json!("Retain");
    manifest["spec"]["app"]["state"]["snapshotPath"] = json!("/byzantine/snapshot");
    manifest
}

/// A service, with its policy and state as a client saw them.
pub(super) struct App {
    pub(super) manifest: Value,
    pub(super) service: Service,
    policy: String,
    state: Vec<String>,
}

impl App {
    /// Starts them together, and writes to each.
    pub(super) async fn start<const N: usize>(namespace: &Namespace, all: [Value; N]) -> Vec<Self> {
        let applied = all.map(|mut manifest| {
            manifest["metadata"]["namespace"] = json!(namespace.name());
            (Service::apply(namespace.cluster(), &manifest), manifest)
        });
        let mut apps = Vec::new();
        for (service, manifest) in applied {
            service.full_strength();
            // More than a checkpoint interval of the Directory app.
            let owners = (0..20).map(|it| format!("n{it}"));
            write(&service, owners.chain(["ada".to_owned()])).await;
            apps.push(Self::seen(service, manifest).await);
        }
        apps
    }

    pub(super) async fn seen(service: Service, manifest: Value) -> Self {
        Self {
            policy: service.policy().to_string(),
            state: state(&service).await,
            manifest,
            service,
        }
    }

    pub(super) async fn is_unchanged(&self, after: &str) {
        let (service, name) = (&self.service, self.service.name());
        assert_eq!(service.policy().to_string(), self.policy, "{name}, {after}");
        assert_eq!(state(service).await, self.state, "{name}, {after}");
        println!(
            "  {name}, {after}: same policy, same state {}",
            self.state[0]
        );
    }
}

pub(super) async fn write(service: &Service, owners: impl IntoIterator<Item = String>) {
    let mut client = Follower::of(service);
    for owner in owners {
        let call = Call::post("/accounts", &json!({"owner": owner, "opening": 70}), key());
        let status = client.call(&call).await.leaf.status;
        assert!((200..300).contains(&status), "{owner}: {status}");
    }
}

async fn state(service: &Service) -> Vec<String> {
    let (mut client, mut bodies) = (Follower::of(service), Vec::new());
    for path in ["/accounts/ada", "/accounts/late"] {
        let body = client.call(&Call::get(path, key())).await.body;
        bodies.push(String::from_utf8_lossy(&body).into_owned());
    }
    bodies
}

/// A key that was not used before, so that no stored response is repeated.
fn key() -> String {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    format!("recovery-{}", NEXT.fetch_add(1, Ordering::Relaxed))
}
