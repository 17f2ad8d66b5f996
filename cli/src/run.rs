//! `byz run`: every replica of a service as processes of this machine.
//!
//! A replica is two processes: its sidecar, which is this program again, and its app under a
//! guard. All of them end with this process, however it ends: sidecars and guards stop when
//! their standard input, a pipe from here, ends. See [`guard`] for what an app can do about that.

mod app;
mod backoff;
mod child;
mod command;
mod configuration;
mod console;
mod creation;
mod directory;
mod exposure;
mod guard;
mod instance;
mod log_file;
mod plan;
mod ports;
mod processes;
mod readiness;
mod replay;
mod shared_files;
mod sidecar;
mod supervisor;
mod view;
mod write_log;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use byzantine_adversary::Fault;
use clap::{Args, ValueEnum};
use tokio::sync::watch;

use crate::error::CliError;
use crate::output;
use console::Console;
use directory::Claim;
use plan::Plan;
use supervisor::Phase;

pub(crate) use app::{TEMPORARY, provided};
pub(crate) use command::Template;
pub(crate) use guard::{GuardArguments, execute as guard};
pub(crate) use instance::Instance;
pub(crate) use plan::own_program_directory;
pub(crate) use shared_files::SharedFiles;
pub(crate) use sidecar::{SidecarArguments, execute as sidecar};
pub(crate) use view::{Base, ProjectArguments, View, remove};

/// Arguments of `byz run`.
#[derive(Debug, Args)]
#[command(after_help = "\
Replica i listens on PORT + 10*i for clients, +1 for its peers, +2 for administration, all on
127.0.0.1. Its app gets the environment variables PORT and BYZANTINE_REPLICA, and starts in a
private, writable view of the project directory; {port}, {replica} and {data} (a directory of its
own) in the command are replaced. A program beside byz is found first, then PATH is searched. The
same data directory resumes where it stopped: with --state memory, the app's files are reset and
all requests are replayed.

Examples:
  byz run -- npm start
  byz run -- python manage.py runserver {port}
  byz run -- python3 -m http.server {port} --bind 127.0.0.1 --directory /usr/share/doc
  byz run -f byzantineservice.yaml
  byz run -f byzantineservice.yaml --fault 2=wrong-answer    watch it survive a liar
  byz run --state none --health-path /healthz -- ./my-service --port {port}

Faults: crash, mute, slow, equivocate, wrong-answer, lying-gateway, corrupt-votes,
false-snapshot.")]
pub(crate) struct RunArguments {
    /// The manifest
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The service's name; with several services in a manifest, which one
    #[arg(long)]
    name: Option<String>,
    /// How many replicas; 3f+1 if not given
    #[arg(long, value_name = "N")]
    replicas: Option<u32>,
    /// f: how many of them may fail in any way
    #[arg(long, value_name = "F")]
    faults: Option<u32>,
    /// The first gateway's port
    #[arg(long, default_value_t = 15080)]
    port: u16,
    /// Where everything is kept; .byzantine/NAME if not given
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Give up what the data directory holds and start anew
    #[arg(long)]
    fresh: bool,
    /// Make replica I misbehave; may be repeated
    #[arg(long = "fault", value_name = "I=KIND")]
    misbehaviour: Vec<Misbehaviour>,
    /// What the app remembers between requests, when there is no manifest
    #[arg(long, value_enum)]
    state: Option<StateOption>,
    /// Whose clock and random numbers the app sees; `provided` if not given and its state is in
    /// memory
    #[arg(long, value_enum)]
    determinism: Option<DeterminismOption>,
    /// Where a durable app tells the last ordinal it stored
    #[arg(long, value_name = "PATH")]
    applied_path: Option<String>,
    /// A path without side effects that answers 2xx while the app is well; it is asked often and
    /// outside the order; without one any answer to GET / will do, but for a 5xx
    #[arg(long, visible_alias = "path-health", value_name = "PATH")]
    health_path: Option<String>,
    /// What happens when a replayed write gives another response than the certified one; `strict`
    /// for new services
    #[arg(long, value_enum)]
    replay: Option<ReplayOption>,
    /// A host by which clients reach the service, such as shop.example; may be repeated; loopback
    /// if not given
    #[arg(long = "host", value_name = "HOST")]
    hosts: Vec<String>,
    /// The largest request or response body; 1048576 if not given; can be raised later
    #[arg(long, value_name = "BYTES")]
    max_body_bytes: Option<u64>,
    #[command(flatten)]
    project: ProjectArguments,
    /// What the sidecars log
    #[arg(long, default_value = "warn", value_name = "LEVEL")]
    #[arg(value_parser = ["error", "warn", "info", "debug", "trace"])]
    log_level: String,
    /// Keep the logs in their files only
    #[arg(short, long)]
    quiet: bool,
    /// The app's command
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

/// `--state`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum StateOption {
    /// Nothing
    None,
    /// In memory: a restarted app is fed all requests again
    Memory,
    /// On disk, together with the number of the last request
    Durable,
}

/// `--determinism`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum DeterminismOption {
    /// Those that the replicas agree on, by a library loaded into it; one request at a time
    Provided,
    /// Its own: it reads the headers Byzantine-Time and Byzantine-Seed, or needs neither
    Own,
}

/// `--replay`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ReplayOption {
    /// The replica stays unready and names the request
    Strict,
    /// The replica reports the difference and continues
    Report,
}

/// `--fault I=KIND`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Misbehaviour {
    replica: usize,
    fault: Fault,
}

impl std::str::FromStr for Misbehaviour {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (replica, fault) = text
            .split_once('=')
            .ok_or("write I=KIND, such as 2=equivocate")?;
        let replica = replica.parse().map_err(|_| {
            format!("`{replica}` is not a replica's number; write I=KIND, such as 2=equivocate")
        })?;
        let fault = fault
            .parse()
            .map_err(|error: byzantine_adversary::UnknownFault| error.to_string())?;
        Ok(Self { replica, fault })
    }
}

pub(crate) async fn execute(arguments: RunArguments) -> Result<ExitCode, CliError> {
    let plan = Plan::new(&arguments)?;
    plan.warnings().iter().for_each(output::warn);
    let claim = Claim::new(&plan)?;
    let ports = ports::reserve(&plan)?;
    let directory = claim.establish(&plan)?;
    configuration::write(&plan, &directory, &ports)?;
    let console = Console::start(arguments.quiet);
    let (phase, _) = watch::channel(Phase::Running);
    let phase = Arc::new(phase);
    tokio::spawn(supervisor::stop_on_signals(
        Arc::clone(&phase),
        console.clone(),
    ));
    let watcher = readiness::Watcher::new(&plan, &directory, console.clone());
    let watching = tokio::spawn(watcher.run(phase.subscribe()));
    let apps = (0..plan.replicas()).map(|replica| directory.replica(replica).0);
    let shared = SharedFiles::new(apps.collect());
    tokio::spawn(shared.report(console.clone(), phase.subscribe()));
    let apps = ports.apps.clone();
    tokio::spawn(exposure::report(apps, console.clone()));
    let ended = supervisor::run(&plan, &directory, &ports, &console, &phase).await;
    // The watcher ends with the phase; a panic of its own changes nothing here.
    let _ = watching.await;
    console.end().await;
    ended.map(|()| ExitCode::SUCCESS)
}
