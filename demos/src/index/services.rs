//! The providers and indexes of the demo, each under `byz run`.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_harness::programs::repository;
use byzantine_harness::{Launch, Service};
use serde_json::{Value, json};

use super::shown;

/// The cheap provider's edit of `factor.py`.
const SHORTCUT: (&str, &str) = ("while divisor * divisor <= number:", "while divisor <= 5:");

pub(crate) struct Providers {
    /// Runs an edited app.
    pub(crate) cheap: Service,
    pub(crate) honest: Service,
    /// Publishes no ledger.
    pub(crate) closed: Service,
}

pub(crate) fn example(path: &str) -> PathBuf {
    repository().join("examples/index").join(path)
}

impl Providers {
    pub(crate) async fn start(home: &Path) -> Self {
        let (genuine, edited) = (example("factor"), home.join("cheap"));
        let source = fs::read_to_string(genuine.join("factor.py")).expect("the app can be read");
        assert!(source.contains(SHORTCUT.0), "factor.py has changed");
        let source = source.replace(SHORTCUT.0, SHORTCUT.1);
        let written = fs::create_dir(&edited);
        let written = written.and_then(|()| fs::write(edited.join("factor.py"), source));
        written.expect("the temporary directory can be written");
        let (cheap, honest, closed) = tokio::join!(
            provider(&edited, &["--name", "cheap", "--public-ledger"]),
            provider(&genuine, &["--name", "honest", "--public-ledger"]),
            provider(&genuine, &["--name", "closed"]),
        );
        Self {
            cheap,
            honest,
            closed,
        }
    }
}

/// The index from its manifest, on one replica or on four.
pub(crate) async fn index(auditors: &str, replicas: u8) -> Service {
    let manifest = shown(&example("byzantineservice.yaml"));
    let launch = Launch::command(&["index", "--auditor", auditors]);
    let options = ["-f", &manifest, "--no-project"];
    start(launch.with_options(&options), replicas).await
}

/// A report for which nothing was replayed.
pub(crate) fn false_report(provider: &Service, result: &str) -> Value {
    let membership = provider.membership();
    let service = membership.service().to_string();
    let finding = (result == "wrong").then(|| json!({"kind": "response", "sequence": 1}));
    json!({
        "app": "factor", "membership": membership.to_text(), "gateways": [provider.gateway(0)],
        "audit": {"result": result, "service": service, "leaves": 1000, "finding": finding},
    })
}

async fn provider(project: &Path, options: &[&str]) -> Service {
    let launch = Launch::command(&["python3", "factor.py"]).with_options(options);
    let launch = launch.with_options(&["--state", "none", "--project", &shown(project)]);
    start(launch, 1).await
}

async fn start(launch: Launch, replicas: u8) -> Service {
    let launch = launch.with_options(&["--faults", &(replicas / 3).to_string()]);
    let mut service = launch.prepare().await;
    service.expect_replicas(replicas);
    service.start().await;
    service
}
