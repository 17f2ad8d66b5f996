//! Runs a server as a `Directory` app, and measures its restarts and restart points.

use std::time::{Duration, Instant};

use serde_json::json;

use super::Server;
use super::proxy::Proxy;
use super::stages::{Outcome, await_app, play_stage};
use super::workspace::Workspace;
use crate::comeback::caught_up;
use crate::eventually::{until, within};
use crate::service::Part;
use crate::{Call, Launch, Load, Service};

/// The replica whose app is killed.
const VICTIM: u8 = 1;

const IN_FLIGHT: usize = 64;

/// Requests between two progress lines.
const STEP: u64 = 5000;

/// Bodies are kept for a minute, and pruned at a later checkpoint.
const PRUNING_DEADLINE: Duration = Duration::from_mins(4);

/// The requests between two restart points whose pauses are measured.
const PAUSE_EVERY: u64 = 20;

/// What a run measured.
#[derive(Debug)]
pub struct RestartReport {
    pub restarts: Vec<Restart>,
    /// The load's requests that failed, or needed a second attempt.
    pub failed: usize,
    /// The longest time that one of them waited.
    pub longest_wait: Duration,
    pub restart_points: f64,
    /// The mean durations of a restart point's phases in seconds: stop, snapshot and start.
    pub phases: [f64; 3],
    /// The first sequence whose bodies are kept, and the last sequence.
    pub bodies: (u64, u64),
}

/// The restart points of one service.
#[derive(Debug, Default)]
pub struct PauseReport {
    /// The longest wait of a request at each.
    pub waits: Vec<Duration>,
    /// As in [`RestartReport`].
    pub phases: [f64; 3],
}

/// One kill of an app.
#[derive(Debug)]
pub struct Restart {
    /// The requests executed before it.
    pub history: u64,
    pub replayed: u64,
    pub until_ready: Duration,
}

impl Server {
    /// Sends `GET path` until the history has each of the `lengths`, and kills one app there. The
    /// server's own client runs before and afterwards. None if the server may be skipped.
    ///
    /// # Panics
    /// When a client fails, the replicas do not agree, or no body is pruned.
    pub async fn measure_restarts(
        self,
        path: &str,
        lengths: &[u64],
        restart_every: u64,
    ) -> Option<RestartReport> {
        let workspace = Workspace::create(self)?;
        let mut service = self
            .launch_directory(&workspace, restart_every)
            .prepare()
            .await;
        service.spawn();
        for replica in service.replicas() {
            await_app(&service, replica, 0).await;
        }
        let (proxy, mut outcome) = (Proxy::start(&service).await, Outcome::default());
        play_stage(&workspace, &mut service, &proxy, 0, &mut outcome).await;

        let (mut restarts, mut failed, mut longest_wait) = (Vec::new(), 0, Duration::ZERO);
        for &length in lengths {
            let mut done = executed(&mut service).await;
            while done < length {
                let end = length.min(done + STEP);
                let calls = (done..end).map(|number| Call::get(path, format!("load-{number}")));
                let load = Load::start(&service.client(), calls.collect(), IN_FLIGHT);
                for (_, response) in load.finish().await {
                    failed += usize::from(response.tries > 1 || response.status() >= 400);
                    longest_wait = longest_wait.max(response.waited);
                }
                done = end;
                eprintln!("{}: {done} of {length} requests", self.name);
            }
            restarts.push(kill_and_wait(&mut service).await);
        }
        play_stage(&workspace, &mut service, &proxy, VICTIM, &mut outcome).await;

        let bodies = await_pruning(&service, path).await;
        let (restart_points, phases) = restart_points(&service).await;
        service.stop().await;
        Some(RestartReport {
            restarts,
            failed,
            longest_wait,
            restart_points,
            phases,
            bodies,
        })
    }

    /// Runs one service for each number of `replicas`. In turns, one client takes each through a
    /// restart point with `GET path`. None if the server may be skipped.
    ///
    /// # Panics
    /// When a request fails, or a service passes another number of restart points.
    pub async fn measure_pauses(
        self,
        path: &str,
        replicas: &[u8],
        points: u8,
    ) -> Option<Vec<PauseReport>> {
        let (workspace, mut services) = (Workspace::create(self)?, Vec::new());
        for &count in replicas {
            let launch = self.launch_directory(&workspace, PAUSE_EVERY);
            let launch = launch.with_options(&["--faults", &((count - 1) / 3).to_string()]);
            let mut service = launch.prepare().await;
            service.expect_replicas(count);
            service.start().await;
            // So that each turn has a point in its middle.
            longest_wait(&service, path, PAUSE_EVERY / 2).await;
            services.push((service, PauseReport::default()));
        }
        for point in 1..=points {
            for (service, report) in &mut services {
                let wait = longest_wait(service, path, PAUSE_EVERY).await;
                let count = service.replicas().len();
                eprintln!("point {point}, {count} replicas: {wait:.2?}");
                report.waits.push(wait);
            }
        }
        let mut reports = Vec::new();
        for (service, report) in services {
            let (passed, phases) = restart_points(&service).await;
            assert!((passed - f64::from(points)).abs() < 0.5, "{passed} points");
            reports.push(PauseReport { phases, ..report });
        }
        Some(reports)
    }

    /// Default settings, except that bodies expire within the run.
    fn launch_directory(self, workspace: &Workspace, restart_every: u64) -> Launch {
        let state = json!({"type": "Directory", "restartEvery": restart_every});
        let manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": self.name},
            "spec": {
                "app": {"image": "unused", "state": state},
                "http": {"keyRetention": "1m"},
                "storage": {"ledger": {"keepBodies": "0s"}},
            },
        });
        let path = workspace.project().with_file_name("manifest.json");
        std::fs::write(&path, manifest.to_string()).expect("the workspace is writable");
        let command = workspace.server_command();
        let words: Vec<_> = command.iter().map(String::as_str).collect();
        let launch = Launch::command(&words).in_project(&workspace.project());
        launch
            .sharing(&workspace.home())
            .with_options(&["-f", &path.display().to_string()])
    }
}

/// How many replica 0 has passed, and the mean durations of their phases.
async fn restart_points(service: &Service) -> (f64, [f64; 3]) {
    let metrics = service.metrics(0).await.expect("replica 0 is running");
    let value = |part: &str, phase: &str| {
        let series = format!("byzantine_restart_point_seconds_{part}{{phase=\"{phase}\"}}");
        metrics.value(&series).expect("a restart point was passed")
    };
    let count = value("count", "start");
    let phases = ["stop", "snapshot", "start"].map(|it| value("sum", it) / count);
    (count, phases)
}

/// Sends requests one after the other, and returns when every replica has executed them.
async fn longest_wait(service: &Service, path: &str, requests: u64) -> Duration {
    let ordinal = async |replica| service.status(replica).await.unwrap_or_default().ordinal;
    let (client, first, mut longest) = (service.client(), ordinal(0).await, Duration::ZERO);
    for number in first..first + requests {
        let call = Call::get(path, format!("pause-{number}"));
        let response = client.call(&call, 0).await;
        assert!(response.status() < 400, "{response:?}");
        longest = longest.max(response.waited);
    }
    for replica in service.replicas() {
        let (what, current) = ("the app has had every request", async || {
            ordinal(replica).await
        });
        until(what, current, |it| *it >= first + requests).await;
    }
    longest
}

/// The number of requests executed, once every replica has them.
async fn executed(service: &mut Service) -> u64 {
    caught_up(service, VICTIM).await;
    service
        .status(0)
        .await
        .expect("replica 0 is running")
        .ordinal
}

async fn kill_and_wait(service: &mut Service) -> Restart {
    let history = executed(service).await;
    let status = async || service.status(VICTIM).await.unwrap_or_default();
    let idle = until("the app has executed every request", status, |status| {
        status.ready && status.executed_sequence >= status.settled_sequence
    });
    let before = idle.await.past.replayed_calls;
    let killed = Instant::now();
    service.kill(VICTIM, Part::App);
    let replayed = await_app(service, VICTIM, before + 1).await - before;
    Restart {
        history,
        replayed,
        until_ready: killed.elapsed(),
    }
}

/// Keeps the log moving until replica 0 has pruned bodies.
async fn await_pruning(service: &Service, path: &str) -> (u64, u64) {
    let (client, mut number) = (service.client(), 0);
    within(PRUNING_DEADLINE, "old bodies are pruned", async || {
        number += 1;
        client
            .call(&Call::get(path, format!("idle-{number}")), 0)
            .await;
        let status = service.status(0).await?;
        let first = status.past.first_bodies;
        (first > 1).then_some((first, status.settled_sequence))
    })
    .await
}
