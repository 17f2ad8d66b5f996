//! `byz export`: writes the app's files on which f+1 replicas agree, or those of an online backup.

mod agreement;
mod destination;
mod fetch;
mod report;
mod sources;

use std::path::PathBuf;
use std::process::ExitCode;

use agreement::Agreement;
use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_maintenance::backup::export::Request;
use byzantine_store::directory_snapshots::{Content, Listing};
use clap::Args;
use destination::Destination;
use report::{Progress, Report};
use sources::Sources;

use crate::client::input;
use crate::commands::snapshot;
use crate::error::CliError;
use crate::kubernetes::kubectl::{Kubectl, failure};
use crate::service::projects;
use crate::service::target::{Replicas, ServiceArguments};
use crate::signals::Interruptions;

/// The exit code for files that may lack a write from before the command.
const OUT_OF_DATE: u8 = 4;

/// Arguments of `byz export`.
#[derive(Debug, Args)]
#[command(after_help = "\
For a Directory app it first takes a snapshot, as `byz snapshot` does. It then writes the newest files
that f+1 replicas describe identically, and checks every byte against that description. It says which
request they are from, and how many later writes they lack. A stopped `byz run` can be exported too.

For an app with a snapshotPath, it writes the newest such snapshot to DIR/snapshot.

With --backup, it verifies the backup in a temporary directory, as `byz verify-backup` does, and trusts
the replica that made it.

Exit codes: 0 the files have every write from before the command, or --no-snapshot was given;
1 nothing was exported; 2 usage error; 3 the service or a file was not found; 4 files were exported,
but may lack such a write.

Examples:
  byz export ../wallet-data
  byz export wallet-data wallet -n shop
  byz export ../wallet-data --backup wallet.age --identity identity --policy policy")]
#[command(mut_args(|it| Kubectl::needing_name(it, ["data", "config", "backup"])))]
pub(crate) struct ExportArguments {
    /// The directory to write, which must be new or empty
    #[arg(value_name = "DIR", value_parser = byzantine_cli_base::files::named_path())]
    directory: PathBuf,
    #[command(flatten)]
    service: ServiceArguments,
    /// Take no snapshot, and so do not restart the app, and accept files that lack later writes
    #[arg(long)]
    no_snapshot: bool,
    /// How long to wait for the snapshot before an earlier one is used
    #[arg(long, value_name = "DURATION", default_value = "5m")]
    timeout: humantime::Duration,
    /// Export from this file of `byz online-backup`
    #[arg(long, value_name = "FILE", value_parser = byzantine_cli_base::files::named_path())]
    #[arg(requires = "identity", conflicts_with_all = ["name", "data", "config"])]
    backup: Option<PathBuf>,
    /// The file of age-keygen that decrypts the backup, or - for standard input
    #[arg(short, long, value_name = "FILE", requires = "backup")]
    #[arg(conflicts_with_all = ["name", "data", "config"])]
    identity: Option<PathBuf>,
    /// The trusted policy, of the backup's epoch or an earlier one
    #[arg(long, env = "BYZANTINE_POLICY", value_name = "FILE")]
    policy: Option<PathBuf>,
    /// The output format
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT")]
    output: OutputFormat,
}

pub(crate) async fn execute(arguments: ExportArguments) -> Result<ExitCode, CliError> {
    destination::check(&arguments.directory)?;
    let data = arguments.service.local.data();
    projects::refuse_inside(&arguments.directory, "the export", data)?;
    let sources = match arguments
        .backup
        .as_deref()
        .zip(arguments.identity.as_deref())
    {
        Some(files) => {
            let policy = input::read_policy(arguments.policy.as_deref())?;
            Sources::of_backup(files, policy).await?
        }
        None => Sources::of_service(&arguments.service).await?,
    };
    let mut interruptions = Interruptions::catch()?;
    let (report, snapshot) = interruptions.guard(export(&arguments, &sources)).await?;
    report.print(arguments.output);
    let goal = snapshot.as_ref().and_then(|it| it.as_ref().ok());
    if arguments.no_snapshot || report.is_current(goal.copied()) {
        return Ok(ExitCode::SUCCESS);
    }
    output::complain(&out_of_date(snapshot, &sources));
    Ok(ExitCode::from(OUT_OF_DATE))
}

/// What the request for a snapshot has given, if there was one: its last call, or why there is none.
type Snapshot = Option<Result<u64, CliError>>;

fn out_of_date(snapshot: Snapshot, sources: &Sources) -> CliError {
    const WHAT: &str = "the exported files may be out of date";
    let (why, next) = match snapshot {
        Some(Err(error)) => {
            let error = error.to_string();
            let parts = error.split_once("\n  next: ");
            let (why, next) = parts.unwrap_or((&error, "see `byz status`"));
            return failure(
                format_args!("{WHAT}, because no snapshot was taken: {why}"),
                next,
            );
        }
        Some(Ok(_)) => (
            "too few replicas have offered the new snapshot",
            "see `byz status`, and export again",
        ),
        None if sources.is_backup => (
            "the backup's newest snapshot is older than its log",
            "run `byz snapshot` before a backup, or restore this one and export the service",
        ),
        None => (
            "only a running Directory app takes a snapshot on request",
            "export again once the service runs and has a newer snapshot",
        ),
    };
    let next = format_args!("{next}; or accept earlier files with --no-snapshot");
    failure(format_args!("{WHAT}: {why}"), next)
}

async fn export(
    arguments: &ExportArguments,
    sources: &Sources,
) -> Result<(Report, Snapshot), CliError> {
    let mut snapshot = None;
    if sources.takes_snapshots && !arguments.no_snapshot {
        snapshot = Some(take_snapshot(arguments).await);
    }
    let agreed = Agreement::reach(sources).await?;
    let listing = fetch_listing(sources, &agreed).await?;
    let mut destination =
        Destination::create(&arguments.directory, &listing, agreed.exact.is_some())?;
    let report = Report::new(
        &arguments.directory,
        sources,
        &agreed,
        (&listing, destination.places()),
    );
    let mut progress = Progress::begin(&report);
    let chunks: Vec<_> = listing.contents().flat_map(Content::pieces).collect();
    let (call, (of, holders)) = (agreed.call, &agreed.plain);
    let request = |first| Request::Files {
        call,
        of: of.clone(),
        first,
    };
    fetch::chunks(sources.numbered(holders), request, &chunks, |chunk| {
        progress.advance(chunk.len());
        destination.write(chunk)
    })
    .await?;
    destination.finish()?;
    Ok((report, snapshot))
}

async fn take_snapshot(arguments: &ExportArguments) -> Result<u64, CliError> {
    let replicas = Replicas::find(&arguments.service).await?;
    snapshot::take(&replicas, *arguments.timeout).await
}

async fn fetch_listing(sources: &Sources, agreed: &Agreement) -> Result<Listing, CliError> {
    let (of, holders) = agreed.exact.as_ref().unwrap_or(&agreed.plain);
    let invalid = |why: String| {
        let why = format!("the listing of the files is invalid: {why}");
        failure(why, "use the byz of the sidecars' release")
    };
    let content = of.content();
    let content = content.ok_or_else(|| invalid("its description is malformed".to_owned()))?;
    let (chunks, mut bytes) = (content.pieces().collect::<Vec<_>>(), Vec::new());
    let request = |first| Request::Listing {
        call: agreed.call,
        of: of.clone(),
        first,
    };
    fetch::chunks(sources.numbered(holders), request, &chunks, |chunk| {
        bytes.extend_from_slice(chunk);
        Ok(())
    })
    .await?;
    Listing::parse(&bytes).map_err(|error| invalid(error.to_string()))
}
