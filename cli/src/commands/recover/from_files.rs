//! `byz recover --from-files`: a `Directory` service whose replays or files differ continues from files.
//!
//! The command only chooses and approves. The sidecars fetch, try and adopt the files.

mod adoption;
mod choices;
mod gathering;
mod pause;
mod plan;
mod reach;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use adoption::{Adoption, Progress};
use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output;
use byzantine_cli_base::output::prompt;
use byzantine_proof::Digest;
use byzantine_status::{KEPT_FILES_FILE, KeptFiles, Reports};
use byzantine_store::behavior_record;
use choices::Choices;
use clap::Args;
use plan::{Choice, Plan, excused, named};
use reach::Reach;

use super::RecoverArguments;
use super::consent::Consent;
use crate::client::input::parse_digest;
use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::activity;
use crate::service::data::ServiceRecord;
use crate::service::target::{Replicas, ServiceArguments, TargetArguments};

const PERIOD: Duration = Duration::from_millis(500);

/// Until then a refusal may be that of an earlier approval.
const NOTICING: Duration = Duration::from_secs(3);

/// How long the others are awaited once a quorum is ready.
const STRAGGLERS: Duration = Duration::from_secs(10);

/// The default of `--timeout`, unless the command has paused the service.
const TIMEOUT: Duration = Duration::from_mins(10);

const RECOVERED: &str = "recovered: the service continues from these files";

/// The options of `--from-files`.
#[derive(Debug, Args)]
pub(super) struct FromFilesArguments {
    /// Continue from the files that the apps had, if the replays or the files of a Directory app differ
    #[arg(long, conflicts_with_all = ["backup", "image", "scratch_on_nodes"])]
    pub(super) from_files: bool,
    /// With --from-files: the configuration file of your own sidecar, on its machine
    #[arg(long, value_name = "FILE", requires = "from_files", conflicts_with_all = ["name", "data"])]
    config: Option<PathBuf>,
    /// With --from-files: continue from this replica's files. With --config: your own replica's
    /// number, if that file does not set it
    #[arg(long, value_name = "I", requires = "from_files")]
    replica: Option<u8>,
    /// With --from-files: approve only the files with this digest, as other administrators have
    #[arg(long, value_parser = parse_digest, requires = "from_files")]
    digest: Option<Digest>,
    /// With --from-files: how long to wait until the replicas are ready [default: 10m, or 2m if the
    /// command pauses the service]
    #[arg(long, value_name = "DURATION", requires = "from_files")]
    timeout: Option<humantime::Duration>,
}

impl FromFilesArguments {
    fn timeout_or(&self, default: Duration) -> Duration {
        self.timeout.map_or(default, Into::into)
    }
}

pub(super) async fn execute(arguments: &RecoverArguments) -> Result<ExitCode, CliError> {
    let (replicas, files) = (Replicas::find(&service(arguments)).await?, &arguments.files);
    let choice = Choice {
        without: &arguments.without,
        digest: files.digest,
        replica: files.replica.filter(|_| files.config.is_none()),
        service: &replicas.words,
    };
    choice.check(&replicas.numbers().collect::<Vec<_>>())?;
    let stopped = replicas.directory.as_deref();
    if let Some(directory) = stopped.filter(|it| !activity::is_running(it)) {
        approve(
            &replicas,
            &of_stopped(directory, &replicas, &choice)?,
            arguments.consent,
        )
        .await?;
        output::print(
            "approved\n  next: start the service with `byz run`. It continues from these files \
             once its replay has differed again",
        );
        return Ok(ExitCode::SUCCESS);
    }
    let statuses = gathering::ask(&replicas).await?;
    let choices = Choices::new(&statuses, &replicas.words);
    match choice.replica {
        Some(chosen) if choices.needs_pause()? => {
            pause::choose(&replicas, &choice, (chosen, &statuses), arguments).await?;
            return Ok(ExitCode::SUCCESS);
        }
        None if choices.are_open() => return Err(choices.ask_for_one()),
        _ => {}
    }
    let statuses = gathering::gather(&replicas, statuses, &choice, arguments).await?;
    let plan = choice.of_running(&statuses)?;
    let reach = || Reach::new(&plan, &choice);
    reach().confirm(&replicas, &statuses).await?;
    let approvers = approve(&replicas, &plan, arguments.consent).await?;
    let adoption = Adoption::new(&plan, approvers, &statuses);
    wait(&replicas, &adoption, reach(), files.timeout_or(TIMEOUT)).await?;
    output::print(RECOVERED);
    Ok(ExitCode::SUCCESS)
}

fn of_stopped(
    directory: &Path,
    replicas: &Replicas,
    choice: &Choice<'_>,
) -> Result<Plan, CliError> {
    let faults = ServiceRecord::read(directory)?.identity.fault_tolerance;
    let copies = replicas.numbers().filter_map(|it| read_kept(directory, it));
    let members = replicas.numbers().count();
    #[cfg(target_os = "linux")]
    let behavior =
        behavior_record::read(directory)?.map_or(0, byzantine_base::config::Behavior::number);
    #[cfg(not(target_os = "linux"))]
    let behavior = 0;
    let quorum = usize::midpoint(members, faults) + 1;
    let copies = excused(copies.collect(), behavior, quorum);
    choice.of_stopped(copies, members, faults + 1)
}

fn service(arguments: &RecoverArguments) -> ServiceArguments {
    ServiceArguments {
        name: arguments.name.clone(),
        kubectl: arguments.kubectl.clone(),
        local: TargetArguments {
            config: arguments.files.config.clone(),
            replica: (arguments.files.replica).filter(|_| arguments.files.config.is_some()),
            data: arguments.data.clone(),
        },
    }
}

/// A file that cannot be read leaves out only its own replica.
fn read_kept(directory: &Path, replica: usize) -> Option<KeptFiles> {
    let file = ReplicaDirectory::of(directory, replica).ledger();
    let file = file.join(KEPT_FILES_FILE);
    let read = std::fs::read(&file).and_then(|text| Ok(serde_json::from_slice(&text)?));
    let mut kept: KeptFiles = match read {
        Ok(kept) => kept,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return None,
        Err(error) => {
            output::warn(format_args!("{} is left out: {error}", file.display()));
            return None;
        }
    };
    kept.replica = replica.try_into().ok()?;
    Some(kept)
}

/// Shows the plan and asks. Returns the replicas that have the approval.
async fn approve(
    replicas: &Replicas,
    plan: &Plan,
    consent: Consent,
) -> Result<Vec<usize>, CliError> {
    output::print(&plan.text);
    let refused = |next| Err(failure("nothing is approved", next));
    if plan.may_lose && !consent.accept_loss {
        return refused(if plan.loses {
            "a corrected app loses nothing, so try that first; to give up these writes, add \
             --accept-loss"
        } else {
            "a corrected app loses nothing, so try that first; to continue although a loss cannot \
             be ruled out, add --accept-loss"
        });
    }
    let is_given = consent.yes || consent.accept_loss;
    if !is_given && prompt::confirm("Continue from these files?", None) != Some(true) {
        return refused("to continue from these files, add --yes");
    }
    replicas.give(plan.order(), |it| plan.is_for(it)).await
}

async fn wait(
    replicas: &Replicas,
    adoption: &Adoption,
    mut reach: Reach<'_>,
    timeout: Duration,
) -> Result<(), CliError> {
    let (began, mut shown, mut enough) = (Instant::now(), Vec::new(), None);
    loop {
        // A sidecar may be restarting.
        let statuses = gathering::ask(replicas).await.unwrap_or_default();
        let reports: Vec<_> = statuses.asked().collect();
        let lines = adoption.lines(&reports);
        for line in lines.iter().filter(|it| !shown.contains(*it)) {
            output::print(line);
        }
        shown = lines;
        let is_late = began.elapsed() >= timeout;
        match adoption.progress(&reports) {
            Progress::Ready { missing } => {
                let waited = enough.get_or_insert_with(Instant::now).elapsed();
                if missing == 0 || waited >= STRAGGLERS || is_late {
                    return Ok(());
                }
            }
            Progress::Refused if began.elapsed() >= NOTICING => {
                return Err(failure(
                    "too many replicas refuse these files",
                    "see their reasons above. Correct the app, or choose other files with \
                     --without I",
                ));
            }
            _ if is_late => return Err(too_late(&statuses, &reach, timeout)),
            Progress::Refused | Progress::Waiting => reach.check(&statuses)?,
        }
        tokio::time::sleep(PERIOD).await;
    }
}

fn too_late(statuses: &Reports, reach: &Reach<'_>, timeout: Duration) -> CliError {
    let timeout = humantime::format_duration(timeout);
    let why = format!("too few replicas are ready after {timeout}");
    let fetching = statuses.present().filter(|it| reach.is_fetching(it));
    let fetching: Vec<u8> = fetching.map(|it| it.replica).collect();
    if fetching.is_empty() {
        return failure(
            why,
            "adoption needs a moment without new requests, so stop the clients of any replica that \
             still serves. Other administrators must approve the same digest, and their replicas \
             must hear one that has the files; your approval stands until your app serves",
        );
    }
    failure(
        format!("{why}: the files have not arrived on {}", named(&fetching)),
        format!(
            "large files need a longer --timeout. If they are not large, {}",
            reach.advice(statuses)
        ),
    )
}
