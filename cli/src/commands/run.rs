//! `byz run`: every replica of a service as processes of this machine.
//!
//! A replica is two processes: its sidecar, which is this program again, and its app under a
//! guard. Each reader is one more, under a guard of its own, and so is the relay. All of them end
//! with this process, however it ends: sidecars and guards stop when their standard input, a pipe from
//! here, ends. See [`byzantine_host::app::guard`] for what an app can do about that.

mod archive;
mod backoff;
mod changes;
mod command;
mod configuration;
mod creation;
mod credentials;
mod databases;
mod directory;
mod error;
mod flags;
mod isolation;
mod last_run;
mod launch;
mod legacy;
mod monitor;
mod options;
mod outbound;
mod plan;
mod ports;
mod purging;
mod quarantine;
mod readers;
mod readiness;
mod reconciler;
mod relay;
mod replay;
mod responses;
mod restart;
#[cfg(test)]
mod restart_cases;
mod sealing;
mod shared;
mod sidecar;
mod sightings;
mod supervisor;
mod upstreams;
mod variables;
mod version;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use byzantine_adversary::Fault;
use byzantine_cli_base::output;
use byzantine_host::console::Console;
use byzantine_host::project::{Base, ProjectArguments};
use byzantine_proof::Configuration;
use byzantine_resource::StateType;
use changes::Changes;
use clap::Args;
use directory::{Claim, Established, RunDirectory};
use options::ServiceOptions;
use plan::{Consent, Plan};
use reconciler::Reconciler;
use relay::Relay;
use shared::{Phase, Shared};
pub(crate) use sidecar::{SidecarArguments, execute as sidecar};
use supervisor::Supervisor;
use tokio::sync::watch;
use tokio::task::block_in_place;
use version::{Intent, Version};

use crate::error::CliError;
use crate::local::reconfiguration::invalid_outcalls;

/// Arguments of `byz run`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "\
Replica i listens on 127.0.0.1: on --port + 10*i for clients, on the next port for peers, and on
the one after that for administration.

Each replica starts its own copy of the app in a private, writable view of the project directory,
with the environment variables PORT and BYZANTINE_REPLICA. In the command, {port}, {replica} and
{data} (a private directory) are replaced. The program is looked up next to byz, then on PATH.
The project's repository and all files outside the project are read-only, except with --shared-path.

A run with the same data directory resumes the service. With --state memory, the app's files are
reset and the stored requests are replayed. With --state directory, they are restored from the last
snapshot, and only the later requests are replayed. Without -f, it need not repeat --name, --state,
--restart-every, --restart-at-most, --applied-path, --determinism, --public-ledger, --history,
--secret-generation, --connections, --outbound-direct, --compare-path, --read-path, --schedule,
--max-body-bytes or --readers, nor with readers --crash-safe or --read-only-path. The size,
--host and --client-signatures are kept too, unless --reconfigure is given. --archive, --own-ports,
--own-pids, --shared-home and --shared-path are kept with and without -f.

If the manifest has spec.outbound.upstreams, a relay is started too, and only it gets their
credentials. Its key and its log are in the directory `relay` of the data directory.

If the options, the command or the project have changed since the last run, a terminal is asked
whether to change the service; --reconfigure and --switch answer in advance.

Examples:
  byz run -- npm start
  byz run --state directory -- python manage.py runserver {port}
  byz run --state directory --crash-safe --readers 4 -- python manage.py runserver {port}
  byz run -- python3 -m http.server {port} --bind 127.0.0.1 --directory /usr/share/doc
  byz run --state directory --switch -- sh start.sh
  byz run -f byzantineservice.yaml
  byz run -f byzantineservice.yaml --fault 2=wrong-answer
  byz run --state none --health-path /healthz -- ./my-service --port {port}")]
pub(crate) struct RunArguments {
    /// The service's manifest, in YAML or JSON
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    service: ServiceOptions,
    /// The data directory [default: .byzantine/NAME]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Delete the service's data and keys, and create a new service
    #[arg(long)]
    fresh: bool,
    /// Inject a fault into replica I: crash, mute, slow, equivocate, wrong-answer, lying-gateway,
    /// corrupt-votes or false-snapshot; may be repeated
    #[arg(long = "fault", visible_alias = "inject-fault", value_name = "I=KIND")]
    injected_faults: Vec<InjectedFault>,
    #[command(flatten)]
    project: ProjectArguments,
    #[command(flatten)]
    changes: ChangeArguments,
    /// The sidecars' log level
    #[arg(long, default_value = "warn", value_name = "LEVEL")]
    #[arg(value_parser = ["error", "warn", "info", "debug", "trace"])]
    log_level: String,
    /// Write logs only to their files, not to the terminal
    #[arg(short, long)]
    quiet: bool,
    /// The app's command
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

/// How an existing service is changed.
#[derive(Debug, Clone, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
struct ChangeArguments {
    /// Apply a changed size or changed HTTP settings to the existing service
    #[arg(long, conflicts_with = "fresh")]
    reconfigure: bool,
    /// If the command or the project has changed, start the old version, try the new one on one
    /// replica, and then switch all replicas; the old version keeps serving if that fails
    #[arg(long, conflicts_with = "fresh")]
    switch: bool,
    /// Start an edited project in place of the old one, without asking
    #[arg(long, conflicts_with = "switch")]
    no_switch: bool,
    /// Let a switch make repositories and files outside the project read-only, although a version from
    /// an earlier release has written to them
    #[arg(long, conflicts_with = "fresh")]
    refuse_writes: bool,
    /// How long a switch may pause the service before it is undone [default: 2m]
    #[arg(long, value_name = "TIME")]
    max_pause: Option<String>,
    /// After a switch from --state memory to directory: let the requests before it be pruned, which
    /// ends the way back; `byz status` shows the version's label
    #[arg(long, value_name = "LABEL", conflicts_with = "fresh")]
    confirm_conversion: Option<String>,
}

impl ChangeArguments {
    fn consent(&self) -> Consent {
        Consent {
            reconfigure: self.reconfigure.then_some(true),
            switch: (self.switch || self.no_switch).then_some(self.switch),
            refuses_writes: self.refuse_writes,
        }
    }
}

/// `--fault I=KIND`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct InjectedFault {
    replica: usize,
    fault: Fault,
}

impl std::str::FromStr for InjectedFault {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (replica, fault) = text
            .split_once('=')
            .ok_or("write I=KIND, such as 2=equivocate")?;
        let replica = replica.parse().map_err(|_| {
            format!("`{replica}` is not a replica number; write I=KIND, such as 2=equivocate")
        })?;
        let fault = fault
            .parse()
            .map_err(|error: byzantine_adversary::UnknownFault| error.to_string())?;
        Ok(Self { replica, fault })
    }
}

pub(crate) async fn execute(arguments: RunArguments) -> Result<ExitCode, CliError> {
    let plan = migrated_plan(&arguments)?;
    plan.warnings().iter().for_each(output::warn);
    readers::check_support(&plan)?;
    let claim = Claim::new(&plan)?;
    let intent = Intent::of(&plan, claim.changes(), &arguments.changes)?;
    let plan = match claim.changes() {
        Some(changes) => Plan {
            removed_upstreams: upstreams::removed(&plan)?,
            ..changes.settled(&plan)
        },
        None => plan,
    };
    ports::await_earlier_sidecars(&plan).await;
    let ports = ports::reserve(&plan)?;
    let Established {
        run,
        mut scan,
        changes,
    } = claim.establish(&plan)?;
    let variables = scan
        .as_mut()
        .and_then(|it| variables::compare(&plan, run.path(), it));
    let suspects = Vec::from_iter(variables.into_iter().chain(replay::exemptions(&plan)));
    let (serving, next) = Version::choose(&plan, &run, scan, &intent, changes.as_ref())?;
    if plan.service.spec.http.public_ledger {
        Base::publish_digests(run.path())?;
    }
    if let Some(warning) = launch::launcher_warning(next.as_ref().unwrap_or(&serving))? {
        output::warn(warning);
    }
    let is_memory =
        |version: &Version| version.plan.service.spec.app.state.kind == StateType::Memory;
    if is_memory(&serving) {
        let (observed, members) = (databases::Observed::default(), run.membership());
        for replica in 0..members.n() {
            block_in_place(|| observed.add(&serving.run, replica, members))?;
        }
    }
    let is_unstated = !plan.has_manifest && arguments.service.state.is_none();
    let started = Start {
        suggests_directory: is_unstated && next.is_none() && is_memory(&serving),
        plan,
        run,
        ports,
        serving,
        next,
        changes,
        suspects,
    };
    Box::pin(supervise(started, arguments.quiet)).await
}

/// What a run has decided before it starts any process.
struct Start {
    plan: Plan,
    run: RunDirectory,
    ports: ports::Ports,
    serving: Version,
    next: Option<Version>,
    changes: Option<Changes>,
    /// Sentences about what could make a replay differ.
    suspects: Vec<String>,
    /// Whether the app has the state type `Memory` only by default.
    suggests_directory: bool,
}

/// Runs the processes until the run ends.
async fn supervise(start: Start, is_quiet: bool) -> Result<ExitCode, CliError> {
    let Start {
        plan,
        run,
        ports,
        changes,
        ..
    } = start;
    let relay = Relay::prepare(&plan, &run)?;
    let outcalls = relay
        .as_ref()
        .map_or(Ok(None), |it| it.outbound.agreed(it.key));
    let outcalls = outcalls.map_err(|it| invalid_outcalls(&it))?;
    let current = current_configuration(&plan, &run, changes.as_ref());
    let console = Console::start(is_quiet);
    let phase = Arc::new(watch::Sender::new(Phase::Running));
    let members = watch::Sender::new(current.membership().clone());
    tokio::spawn(supervisor::stop_on_signals(
        Arc::clone(&phase),
        console.clone(),
    ));
    let watcher = readiness::Watcher::new(&plan, &run, console.clone(), members.subscribe());
    let shared = Shared::new(
        console.clone(),
        Arc::clone(&phase),
        watcher.ready(),
        members.subscribe(),
    );
    let relaying = relay.map(|it| it.run(members.subscribe(), console.clone(), phase.subscribe()));
    let (relaying, announceable) = (relaying.map(tokio::spawn), watcher.announceable());
    let copy = start.serving.run.project_copy(0);
    if let Some(copy) = copy.filter(|_| start.suggests_directory) {
        tokio::spawn(databases::suggest_directory(
            copy,
            watcher.calls(),
            console.clone(),
        ));
    }
    let watching = tokio::spawn(watcher.run(start.suspects, phase.subscribe()));
    isolation::watch(&plan, &run, ports.apps(), &console, phase.subscribe());
    let supervisor = Supervisor::new(shared, ports);
    let (serving, next) = (start.serving, start.next);
    let reconciler = Reconciler::new(supervisor, console.clone(), serving, next, current, members);
    let mut reconciler = reconciler.calling(outcalls, announceable);
    let started = reconciler.start().await;
    if started.is_ok() {
        let mut phase = phase.subscribe();
        tokio::select! {
            () = reconciler.run(changes) => {}
            _ = phase.wait_for(|phase| *phase > Phase::Running) => {}
        }
    }
    let ended = Box::pin(reconciler.finish()).await;
    for task in relaying.into_iter().chain([watching]) {
        // It ends with the phase; a panic of its own changes nothing here.
        let _ = task.await;
    }
    console.end().await;
    started.and(ended).map(|()| ExitCode::SUCCESS)
}

/// `changes` is absent for a new service.
fn current_configuration(
    plan: &Plan,
    run: &RunDirectory,
    changes: Option<&Changes>,
) -> Configuration {
    if let Some(changes) = changes {
        return changes.current.clone();
    }
    let behavior = byzantine_base::config::Behavior::goal().number();
    let http = changes::settings(&plan.service.spec.http, behavior);
    Configuration::initial(run.membership().clone(), http)
}

/// The plan, after data of release `ab6b100` has been migrated.
fn migrated_plan(arguments: &RunArguments) -> Result<Plan, CliError> {
    let mut plan = Plan::new(arguments)?;
    if plan.fresh {
        return Ok(plan);
    }
    if crate::local::legacy::migrate_if_old(&plan.directory, |summary| output::note(summary))? {
        // A plan takes settings from the service's record, which can only be read now.
        plan = Plan::new(arguments)?;
    }
    crate::local::legacy::adopt_defaults(&plan.directory, &plan.service.spec)?;
    Ok(plan)
}
