//! `byz reconfigure`: proposing, approving and withdrawing a change of a running service.

mod change;
mod progress;
mod target;

use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_cli_base::output::prompt;
use byzantine_cli_base::{files, output};
use byzantine_proof::{Configuration, ProofError};
use change::ChangeArguments;
use clap::{Args, Subcommand};
use target::Target;

use crate::error::{CliError, CommandError};
use crate::local::reconfiguration::{describe, fetch_configuration, refusal};
use crate::service::target::TargetArguments;

/// Arguments of `byz reconfigure`.
#[derive(Debug, Args)]
#[command(after_help = "\
One step changes either the members, their addresses, the HTTP settings, the schedules, the outcalls
or the app's version. It takes effect once a quorum of members has approved the same text. On
Kubernetes, edit the ByzantineService instead.

Examples:
  byz reconfigure apply --replace 2              under byz run, in one step
  byz reconfigure propose --config sidecar.yaml --replace 2=r2.pub > next
  byz reconfigure approve --config sidecar.yaml next")]
pub(crate) struct ReconfigureArguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Print the configuration that makes a change, for the members to approve
    Propose(ProposeArguments),
    /// Approve a proposed configuration, and wait until it takes effect
    Approve(ApproveArguments),
    /// Withdraw an approval; a change that a quorum has prepared still takes effect
    Withdraw(TargetArguments),
    /// Propose and approve a change of a service of `byz run`
    Apply(ApplyArguments),
}

#[derive(Debug, Args)]
#[command(after_help = "\
KEYS is a file with the output of `byz keygen`. Omit it for a service of `byz run`, whose keys are
generated in its data directory.

Examples:
  byz reconfigure propose --config sidecar.yaml --replace 2=r2.pub --address 2=r2.example:7001
  byz reconfigure propose --config sidecar.yaml --rotate 0=r0.pub --rotate 1=r1.pub
  byz reconfigure propose --config sidecar.yaml --faults 1
  byz reconfigure propose --config sidecar.yaml --outcalls byzantineservice.yaml
  byz reconfigure propose --admin http://127.0.0.1:15082 --max-body-bytes 500MB")]
struct ProposeArguments {
    #[command(flatten)]
    target: TargetArguments,
    /// Read the current configuration from this admin address instead
    #[arg(long, value_name = "URL", conflicts_with_all = ["config", "data"])]
    admin: Option<String>,
    #[command(flatten)]
    change: ChangeArguments,
}

#[derive(Debug, Args)]
#[command(after_help = "\
The file may have been mailed: line breaks, quoting and surrounding text are ignored. Compare the
printed digest with the other administrators over a channel that you trust. On a terminal, the
command asks before it approves. The approval stands if the command is interrupted.")]
#[expect(clippy::struct_excessive_bools, reason = "independent flags")]
struct ApproveArguments {
    /// The output of `byz reconfigure propose`, or - for standard input
    file: PathBuf,
    #[command(flatten)]
    target: TargetArguments,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
    /// Let joining replicas catch up, or a new app version be tried, without approving yet
    #[arg(long, requires = "config")]
    prepare: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Return without waiting for the change to take effect
    #[arg(long)]
    no_wait: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "\
`byz run` must be running. It starts the replicas that join, and stops those that leave.

Examples:
  byz reconfigure apply --replace 2
  byz reconfigure apply --rotate all
  byz reconfigure apply --faults 2
  byz reconfigure apply --max-body-bytes 500MB --drop-request-headers x-trace")]
struct ApplyArguments {
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    change: ChangeArguments,
    /// Return without waiting for the change to take effect
    #[arg(long)]
    no_wait: bool,
}

pub(crate) async fn execute(arguments: ReconfigureArguments) -> Result<ExitCode, CliError> {
    match arguments.action {
        Action::Propose(arguments) => propose(&arguments).await?,
        Action::Approve(arguments) => approve(&arguments).await?,
        Action::Withdraw(arguments) => withdraw(&Target::find(&arguments)?)?,
        Action::Apply(arguments) => apply(&arguments).await?,
    }
    Ok(ExitCode::SUCCESS)
}

async fn propose(arguments: &ProposeArguments) -> Result<(), CliError> {
    arguments.change.check()?;
    let (current, target) = if let Some(admin) = &arguments.admin {
        (
            fetch_configuration(std::slice::from_ref(admin)).await?,
            None,
        )
    } else {
        let target = Target::find(&arguments.target)?;
        (target.current().await?, Some(target))
    };
    let local = target.as_ref().and_then(Target::local);
    let next = arguments.change.successor(&current, local)?;
    output::note(describe(&current, &next));
    output::print_bytes(next.to_text().as_bytes());
    Ok(())
}

async fn approve(arguments: &ApproveArguments) -> Result<(), CliError> {
    let next = Configuration::from_bytes(&files::read(&arguments.file)?);
    let next = next.map_err(|source| IncompleteCopy {
        path: arguments.file.clone(),
        what: "a proposed configuration",
        command: "byz reconfigure propose",
        source,
    })?;
    let target = Target::find(&arguments.target)?;
    let current = target.current().await?;
    if target.has_reached(&next)? == Some(true) {
        output::print(format_args!("{} has already taken effect", name(&next)));
        return Ok(());
    }
    target.check(&current, &next)?;
    output::print(describe(&current, &next));
    if arguments.dry_run {
        return Ok(());
    }
    if !arguments.yes && prompt::confirm("Approve?", None) == Some(false) {
        return Err(refusal("it was not approved", "answer y to approve it"));
    }
    if arguments.prepare {
        target.prepare(&next)?;
        output::print("prepared, but not approved; `byz status` shows the progress");
        return Ok(());
    }
    commit(&target, &next, arguments.no_wait).await
}

async fn apply(arguments: &ApplyArguments) -> Result<(), CliError> {
    arguments.change.check()?;
    let target = Target::run(arguments.data.as_deref())?;
    let current = target.current().await?;
    if arguments.change.is_adopted(&current) {
        let behavior = current.http().behavior;
        output::print(format_args!("behavior version {behavior} is in effect"));
        return Ok(());
    }
    let next = arguments.change.successor(&current, target.local())?;
    target.check(&current, &next)?;
    output::print(describe(&current, &next));
    commit(&target, &next, arguments.no_wait).await
}

async fn commit(target: &Target, next: &Configuration, no_wait: bool) -> Result<(), CliError> {
    target.approve(next)?;
    if no_wait {
        output::print("approved; `byz status` shows the progress");
        return Ok(());
    }
    output::print("approved; waiting until it takes effect (Ctrl-C keeps the approval)");
    progress::wait(target, next).await
}

fn withdraw(target: &Target) -> Result<(), CliError> {
    match target.withdraw()? {
        Some(next) => output::print(format_args!(
            "withdrew {}; it can still take effect if a quorum has already prepared it",
            name(&next)
        )),
        None => output::print("nothing is approved"),
    }
    Ok(())
}

fn name(configuration: &Configuration) -> String {
    format!("configuration {}", configuration.number())
}

#[derive(Debug, thiserror::Error)]
#[error(
    "cannot read {what} from {}: {source}\n  next: ask for the complete output of `{command}`",
    .path.display()
)]
struct IncompleteCopy {
    path: PathBuf,
    what: &'static str,
    command: &'static str,
    source: ProofError,
}

impl CommandError for IncompleteCopy {
    fn exit_code(&self) -> u8 {
        3
    }
}
