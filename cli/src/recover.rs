//! `byz recover`: a new epoch from the survivors of a lost quorum.

mod backup;
mod host;
mod local;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use byzantine_proof::Digest;
use byzantine_sidecar::recover::{MAX_REPORT_BYTES, Plan, Report};
use clap::{Args, Subcommand};

use crate::error::CliError;
use crate::input::parse_digest;
use crate::{files, output};

/// Arguments of `byz recover`.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Use it when so many replicas have lost their keys or data that no quorum is left. It continues the
log of the stopped survivors in a new epoch, in which every member has new keys. It first says what
may be lost, and changes nothing without your consent. The survivors' data is set aside and kept.
If it is interrupted, run it again.

Clients refuse the new epoch until they accept the printed digest with `byz policy`.

Examples:
  byz recover --data .byzantine/wallet
  byz recover --data wallet --backup wallet.age --identity identity --policy policy
  byz recover inspect --config sidecar.json report-0
  byz recover plan --config sidecar.json report-0 report-1 report-2 report-3
  byz recover install --config sidecar.json --accept-recovery DIGEST --from copy report-*"
)]
pub(crate) struct RecoverArguments {
    #[command(subcommand)]
    step: Option<Step>,
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    backup: backup::BackupArguments,
    /// Do not ask, if no acknowledged request can be lost
    #[arg(short, long)]
    yes: bool,
    /// Do not ask, even if acknowledged requests may be lost
    #[arg(long)]
    accept_loss: bool,
}

/// The steps on plain hosts.
#[derive(Debug, Subcommand)]
enum Step {
    /// Write the report of one stopped replica, and generate its new keys; it may have no data
    Inspect {
        #[command(flatten)]
        replica: host::Replica,
        /// The file to write; it holds the latest requests
        #[arg(value_name = "REPORT")]
        report: PathBuf,
    },
    /// Say what a recovery from these reports may lose, and print its digest
    Plan(Decision),
    /// Make one stopped replica a member of the recovered service
    Install {
        #[command(flatten)]
        decision: Decision,
        /// A copy of another survivor's data directory; may be repeated
        #[arg(long, value_name = "DIR")]
        from: Vec<PathBuf>,
        /// Confirm that the data of this replica's Durable app has been moved away
        #[arg(long)]
        app_is_empty: bool,
    },
}

/// What a plan is made from.
#[derive(Debug, Args)]
struct Decision {
    #[command(flatten)]
    replica: host::Replica,
    /// The digest of the recovery to install, or of an earlier one; may be repeated
    #[arg(long, value_name = "DIGEST", value_parser = parse_digest)]
    accept_recovery: Vec<Digest>,
    /// The report of every member
    #[arg(value_name = "REPORT", required = true)]
    reports: Vec<PathBuf>,
}

pub(crate) async fn execute(arguments: &RecoverArguments) -> Result<ExitCode, CliError> {
    arguments.backup.restore(arguments.data.as_deref()).await?;
    match &arguments.step {
        None => local::recover(arguments)?,
        Some(Step::Inspect { replica, report }) => host::inspect(replica, report)?,
        Some(Step::Plan(decision)) => host::plan(decision)?,
        Some(Step::Install {
            decision,
            from,
            app_is_empty,
        }) => host::install(decision, from, *app_is_empty)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn read_report(path: &Path) -> Result<Report, CliError> {
    let report = Report::decode(&files::read_start(path, MAX_REPORT_BYTES)?);
    report.map_err(|source| CliError::Report {
        path: path.to_owned(),
        source,
    })
}

fn refusal(why: impl Into<String>, next: &'static str) -> CliError {
    let why = why.into();
    byzantine_sidecar::recover::RecoveryError::Refused { why, next }.into()
}

/// What is left to do once the replicas are installed.
fn print_next_steps(plan: &Plan) {
    output::print(format_args!(
        "Give clients the digest, by a way that they trust. Each of them runs:\n  byz policy URL \
         --policy FILE --accept-recovery {}",
        plan.digest()
    ));
    if plan.may_lose() {
        output::print(
            "Before that, rotate the secret by raising --secret-generation \
             (spec.app.secretGeneration): a new request can get the random numbers of a lost one.",
        );
    }
}
