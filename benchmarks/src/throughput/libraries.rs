//! Loads a service through the JavaScript or the Python client, which verify every response.

use std::process::Command;
use std::time::Duration;

use byzantine_harness::Service;
use byzantine_harness::installed::{installed, python_packages};
use byzantine_harness::programs::repository;
use serde::Deserialize;

use crate::measuring::tally::Tally;
use crate::throughput::cases::{Case, Kind};

/// What the Python client needs. The client itself is read from its sources.
const PACKAGES: [&str; 3] = ["anyio", "cryptography", "httpx"];

/// A script of `benchmarks/apps/clients`. Each round starts it anew.
pub(crate) struct Library {
    command: Box<dyn Fn(Duration) -> Command>,
}

/// Times are in seconds.
#[derive(Deserialize)]
struct Printed {
    elapsed: f64,
    latencies: Vec<f64>,
    errors: Vec<String>,
}

impl Library {
    pub(crate) fn new(kind: Kind, case: Case, service: &Service) -> Result<Self, String> {
        let (interpreter, script) = if kind == Kind::Python {
            let install = |directory: &_| python_packages(directory, &PACKAGES);
            let environment = installed("python-client", &PACKAGES.join(" "), install);
            let environment = environment.ok_or("the Python client's packages are missing")?;
            (environment.join("bin/python"), "load.py")
        } else {
            ("node".into(), "load.mjs")
        };
        let gateways: Vec<_> = service.replicas().map(|it| service.gateway(it)).collect();
        let (root, policy) = (repository(), service.policy_file());
        let command = move |duration: Duration| {
            let mut command = Command::new(&interpreter);
            command.env("PYTHONPATH", root.join("clients/python/src"));
            command.env("PYTHONDONTWRITEBYTECODE", "1");
            command.arg(root.join("benchmarks/apps/clients").join(script));
            command.arg(&policy).arg(case.clients.to_string());
            command.args([duration.as_millis().to_string(), case.bytes.to_string()]);
            command.args(&gateways);
            command
        };
        let command = Box::new(command);
        Ok(Self { command })
    }

    pub(crate) fn run(&self, duration: Duration) -> Result<Tally, String> {
        let mut command = (self.command)(duration);
        let output = command.output();
        let output = output.map_err(|error| format!("cannot run {command:?}: {error}"))?;
        let printed: Printed = serde_json::from_slice(&output.stdout).map_err(|_| {
            let said = String::from_utf8_lossy(&output.stderr);
            format!("{command:?} has failed: {said}")
        })?;
        let latencies = printed.latencies.into_iter().map(Duration::from_secs_f64);
        let mut tally = Tally {
            latencies: latencies.collect(),
            elapsed: Duration::from_secs_f64(printed.elapsed),
            ..Tally::default()
        };
        for error in printed.errors {
            *tally.errors.entry(error).or_default() += 1;
        }
        Ok(tally)
    }
}
