//! Takes a server through its stages: a first start, a killed app, and a restart of everything.

use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;
use std::time::Duration;

use super::proxy::Proxy;
use super::workspace::Workspace;
use super::{Server, files};
use crate::comeback::caught_up;
use crate::eventually::{eventually, until, within};
use crate::group::Group;
use crate::ports::free_block;
use crate::service::Part;
use crate::{Launch, Service};

pub const STAGES: [&str; 3] = ["started", "killed", "restarted"];

/// Client rounds in each stage: one at a gateway and one through `byz proxy`.
pub const ROUNDS: usize = 2;

/// The replica whose app is killed.
const VICTIM: u8 = 1;

/// For four servers to start and replay at once. Django hashes a password in many of its calls.
const START_DEADLINE: Duration = Duration::from_mins(5);

/// How far a server got. It is filled in as the run proceeds, so it also describes a failed run.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The client rounds that passed, over all stages.
    pub rounds: usize,
    /// Calls that a replica replayed after the restart.
    pub replayed: u64,
    /// The most replayed reads whose responses differed, in any replay.
    pub changed_reads: u64,
    /// The files that differ at the last restart point, if that was reached.
    pub differing: Option<Vec<String>>,
}

impl Server {
    /// Runs the server behind `byz run`; none if it is not installed and may be skipped.
    ///
    /// # Panics
    /// When a client fails, the data are wrong, or the replicas do not agree.
    pub async fn check(self, outcome: &mut Outcome) -> Option<()> {
        self.check_with(self.options, outcome).await
    }

    pub(super) async fn check_with(self, options: &[&str], outcome: &mut Outcome) -> Option<()> {
        let workspace = Workspace::create(self)?;
        let project_files = workspace.project_files();
        let launch = self.launch(&workspace).with_options(options);
        match self.files {
            Some(files) => files::check(launch, files, &workspace, outcome).await,
            None => check_memory(launch, &workspace, outcome).await,
        }
        let files = workspace.project_files();
        assert_eq!(files, project_files, "the project directory was modified");
        Some(())
    }

    /// Runs the server without `byz`, which tells a fault of the client script from one of ours.
    ///
    /// # Panics
    /// When the client fails or the data are wrong.
    pub async fn check_bare(self, outcome: &mut Outcome) -> Option<()> {
        let (workspace, port) = (Workspace::create(self)?, free_block(1));
        let words = workspace.server_command().into_iter();
        let words: Vec<_> = words
            .map(|word| word.replace("{port}", &port.to_string()))
            .collect();
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).current_dir(workspace.project());
        let _server = Group::start(command.stdout(std::io::stderr()));
        let connect = async || TcpStream::connect((Ipv4Addr::LOCALHOST, port)).ok();
        eventually("the server listens", connect).await;
        for _ in 0..ROUNDS {
            play(&workspace, &format!("http://127.0.0.1:{port}"));
            outcome.rounds += 1;
        }
        Some(())
    }

    fn launch(self, workspace: &Workspace) -> Launch {
        let command = workspace.server_command();
        let words: Vec<_> = command.iter().map(String::as_str).collect();
        let launch = Launch::command(&words).in_project(&workspace.project());
        launch
            .sharing(&workspace.home())
            .with_options(&["--name", self.name])
    }
}

async fn check_memory(launch: Launch, workspace: &Workspace, outcome: &mut Outcome) {
    let mut service = launch.prepare().await;
    service.spawn();
    for replica in service.replicas() {
        await_app(&service, replica, 0).await;
    }
    let proxy = Proxy::start(&service).await;
    play_stage(workspace, &mut service, &proxy, 0, outcome).await;

    service.kill(VICTIM, Part::App);
    await_app(&service, VICTIM, 1).await;
    play_stage(workspace, &mut service, &proxy, VICTIM, outcome).await;

    service.stop().await;
    service.spawn();
    for replica in service.replicas() {
        outcome.replayed = await_app(&service, replica, 1).await;
    }
    play_stage(workspace, &mut service, &proxy, 2, outcome).await;
    service.stop().await;
}

pub(super) async fn play_stage(
    workspace: &Workspace,
    service: &mut Service,
    proxy: &Proxy,
    gateway: u8,
    outcome: &mut Outcome,
) {
    for url in [service.gateway(gateway), proxy.url()] {
        play(workspace, &url);
        let changed_reads = assert_agreement(service).await;
        outcome.changed_reads = outcome.changed_reads.max(changed_reads);
        outcome.rounds += 1;
    }
}

fn play(workspace: &Workspace, url: &str) {
    if let Err(error) = workspace.play(url) {
        panic!("the client failed at {url}: {error}");
    }
}

/// Waits until a replica is ready and has replayed at least `calls`; returns how many it replayed.
pub(super) async fn await_app(service: &Service, replica: u8, calls: u64) -> u64 {
    let what = format!("replica {replica} is ready, with {calls} or more calls replayed");
    within(START_DEADLINE, &what, async || {
        let status = service.status(replica).await?;
        assert!(!status.app.replay_mismatch, "{}", status.app.detail);
        let replayed = status.past.replayed_calls;
        (status.ready && replayed >= calls).then_some(replayed)
    })
    .await
}

/// Checks that every app gave every certified response, and returns how many replayed reads
/// differed. A replayed write that differs keeps its replica unready.
async fn assert_agreement(service: &mut Service) -> u64 {
    let (mut last, mut changed_reads) = (0, 0);
    for replica in service.replicas() {
        let status = service.status(replica).await.unwrap_or_default();
        last = last.max(status.settled_sequence);
    }
    for replica in service.replicas() {
        let current = async || service.status(replica).await.unwrap_or_default();
        let status = until("the app has executed every request", current, |status| {
            let executed =
                status.ready && status.executed_sequence.min(status.settled_sequence) >= last;
            executed || !status.divergences.is_empty()
        });
        let status = status.await;
        let (app, divergences) = (&status.app, &status.divergences);
        let agrees = divergences.is_empty() && !app.diverged && !app.replay_mismatch;
        assert!(agrees, "replica {replica}: {app:#?} {divergences:#?}");
        if let Some(differences) = status.app.replay_differences {
            eprintln!("replica {replica}: {}", differences.first);
            changed_reads = changed_reads.max(differences.count);
        }
    }
    caught_up(service, VICTIM).await;
    changed_reads
}
