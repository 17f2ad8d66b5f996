//! A service whose app makes outcalls, and the upstream that counts them.
//!
//! The app is `testing/acceptance/apps/projects/payer/app.py`, which describes its requests. Only those
//! to `/pay` may call.

mod upstream;

use std::fs;
use std::path::PathBuf;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::eventually::{DEADLINE, eventually};
use crate::programs::repository;
use crate::{Call, Launch, Service, group};
pub use upstream::{Charge, Upstream};

/// What only the relay has, and sends after `Bearer `.
pub const CREDENTIAL: &str = "sk_test_only_the_relay_has_this";

/// The app's project, manifest and credential, and its upstream `payments`.
pub struct Payer {
    pub upstream: Upstream,
    /// What [`Payer::launch`] writes.
    pub manifest: Value,
    home: TempDir,
}

/// The relay that `byz run` supervises.
pub struct SupervisedRelay(PathBuf);

impl Payer {
    /// `state` is its `app.state.type`. The upstream's timeout is the longest that is allowed.
    pub fn new(state: &str) -> Self {
        let (upstream, home) = (
            Upstream::start(),
            tempfile::tempdir().expect("it can be made"),
        );
        let command = ["python3", "-S", "app.py", &upstream.url()];
        let mut manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "payer"},
            "spec": {
                "app": {
                    "image": "payer", "local": {"command": command}, "state": {"type": state},
                    "timeout": "60s",
                },
                "outbound": {
                    "paths": ["/pay"],
                    "upstreams": [{
                        "name": "payments", "env": "PAYMENTS_URL", "url": upstream.url(),
                        "timeout": "30s",
                        "credential": {"header": "Authorization", "file": "credential"},
                    }],
                },
            },
        });
        if state == "Directory" {
            manifest["spec"]["app"]["state"]["crashSafe"] = json!(true);
        }
        let payer = Self {
            upstream,
            manifest,
            home,
        };
        let app = repository().join("testing/acceptance/apps/projects/payer/app.py");
        fs::create_dir(payer.project()).expect("it is new");
        fs::copy(app, payer.project().join("app.py")).expect("the app exists");
        let credential = payer.home.path().join("credential");
        fs::write(credential, format!("Bearer {CREDENTIAL}\n")).expect("it can be written");
        payer
    }

    pub fn project(&self) -> PathBuf {
        self.home.path().join("project")
    }

    /// Beside the project and the credential.
    pub fn manifest_file(&self) -> PathBuf {
        self.home.path().join("byzantineservice.yaml")
    }

    pub fn launch(&self) -> Launch {
        let file = self.manifest_file();
        fs::write(&file, self.manifest.to_string()).expect("it can be written");
        let launch = Launch::command(&[]).in_project(&self.project());
        launch.with_options(&["-f", &file.display().to_string()])
    }
}

impl SupervisedRelay {
    pub fn of(service: &Service) -> Self {
        Self(service.data().join("relay"))
    }

    /// Waits until it runs.
    pub async fn pid(&self) -> Pid {
        let file = self.0.join("relay.pid");
        eventually("the relay runs", async || group::in_file(&file)).await
    }

    /// SIGKILL. `byz run` starts it again.
    pub async fn kill(&self) {
        end(self.pid().await);
    }

    /// Kills it, and makes its starts fail until [`SupervisedRelay::bring_back`] or the next run.
    pub async fn keep_down(&self) {
        let pid = self.pid().await;
        self.rename("manifest.json", "manifest.hidden");
        end(pid);
    }

    /// Waits until it listens again.
    pub async fn bring_back(&self) {
        let starts = || self.log().matches("listening on").count();
        let before = starts();
        self.rename("manifest.hidden", "manifest.json");
        eventually("the relay listens", async || {
            (starts() > before).then_some(())
        })
        .await;
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.0.join("relay.log")).unwrap_or_default()
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.0.join(from), self.0.join(to)).expect("the relay has a manifest");
    }
}

/// Starts a service, or starts it again, and waits until its app can make outcalls. The gateways are
/// ready before that.
pub async fn start(service: &mut Service) {
    let announced = |service: &Service| service.console().matches(" is serving on ").count();
    let before = announced(service);
    service.start().await;
    let is_ready = async || (announced(service) > before).then_some(());
    eventually("byz run says that it is ready", is_ready).await;
}

/// Posts an order to `/pay`, and returns the result of each outcall.
pub async fn pay(service: &Service, order: &Value, key: &str) -> Value {
    let call = Call::post("/pay", order, key);
    service.following(None).call(&call, 0).await.json()
}

/// The status of each result, or 0 if the app has got no response.
pub fn statuses(results: &Value) -> Vec<u64> {
    let results = results.as_array().expect("the app returns a list").iter();
    results
        .map(|it| it["status"].as_u64().unwrap_or(0))
        .collect()
}

fn end(pid: Pid) {
    kill(pid, Signal::SIGKILL).expect("a process of ours takes signals");
    group::wait_for_end(pid, DEADLINE);
}
