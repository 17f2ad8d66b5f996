//! `byz audit --replay`: one ledger, against the auditor's own copy of the app.
//!
//! `source` supplies the ledger, which is verified and judged as it is copied. `apps` prepares the
//! app's versions, `rerun` makes the calls again, and `report` prints what `outcome` describes.

mod app;
mod apps;
mod connections;
mod contacts;
mod outcome;
mod progress;
mod reader;
mod report;
mod rerun;
mod source;
mod witness;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use apps::{Apps, Commands};
use byzantine_base::config::StateKind;
use byzantine_cli_base::output::OutputFormat;
use byzantine_consensus::Sequence;
use byzantine_host::app::interruption::interruptible;
use byzantine_host::app::opt_outs::OptOuts;
use byzantine_host::app::outbound::OutboundOptions;
use byzantine_host::project::ProjectArguments;
use byzantine_host::scratch::Scratch;
use byzantine_store::ledger_copy::LedgerCopy;
use clap::Args;
use connections::VersionConnections;
use outcome::{Cause, Stop};
use progress::Progress;
use report::Report;
use rerun::Replays;
use source::Source;

use crate::error::CliError;
use crate::local::timing::TimingOption;

/// Arguments of `byz audit --replay`.
#[derive(Debug, Args)]
pub(super) struct ReplayArguments {
    /// Replay the ledger against the app: that of the gateway at URL, or else that in --data
    #[arg(long, value_name = "URL")]
    #[allow(clippy::option_option, reason = "the flag's value is optional")]
    replay: Option<Option<String>>,
    /// Replay the ledger of the stopped sidecar with this configuration, instead of that in --data
    #[arg(
        long,
        value_name = "FILE",
        requires = "replay",
        conflicts_with = "data"
    )]
    config: Option<PathBuf>,
    /// The membership that the service was created with, from a source that you trust; required
    /// with a URL [default: the one beside the ledger]
    #[arg(long, value_name = "FILE", requires = "replay")]
    membership: Option<PathBuf>,
    /// The digest of a recovery since that membership, from the same source; may be repeated
    #[arg(long, value_name = "DIGEST", requires = "membership", value_parser = crate::client::input::parse_digest)]
    accept_recovery: Vec<byzantine_proof::Digest>,
    /// The archive of a bounded ledger: one replica's, or a directory of several; may be repeated
    /// [default: those that the replicas' configurations name]
    #[arg(long, value_name = "DIR", requires = "replay")]
    archive: Vec<PathBuf>,
    /// A manifest that supplies the app's command and variables
    #[arg(short, long, value_name = "FILE", requires = "replay")]
    file: Option<PathBuf>,
    /// The service to take from a manifest that has several
    #[arg(long, requires = "file")]
    name: Option<String>,
    /// The command of a later version of the app, such as 'v2-1a2b3c4d=./app-2'; may be repeated
    #[arg(long, value_name = "LABEL=COMMAND", requires = "replay")]
    app_version: Vec<String>,
    /// Run the project and seed that are recorded in the data directory; only if you trust it
    #[arg(long, requires = "replay", conflicts_with_all = ["config", "no_project", "seed_dir"])]
    recorded_base: bool,
    /// How long the app may take for one call, and a gateway for one response [default: 30s]
    #[arg(long, value_name = "DURATION", requires = "replay")]
    timeout: Option<humantime::Duration>,
    #[command(flatten)]
    project: ProjectArguments,
    #[command(flatten)]
    outbound: OutboundOptions,
    #[command(flatten)]
    timing: TimingOption,
    /// The connections of an earlier version of the app, such as 'initial=per-call' or
    /// 'v2-1a2b3c4d=reuse'; may be repeated [default: those of the newest version]
    #[arg(long, value_name = "LABEL=MODE", requires = "replay")]
    connections: Vec<VersionConnections>,
    #[command(flatten)]
    opt_outs: OptOuts,
    /// The command of the app's first version, with {port} and {data}
    #[arg(last = true, value_name = "COMMAND", requires = "replay")]
    command: Vec<String>,
}

impl ReplayArguments {
    /// Whether `--replay` was given.
    pub(super) fn is_wanted(&self) -> Result<bool, CliError> {
        let given = match self.replay {
            Some(_) => return Ok(true),
            None if self.project.is_given() => "an option for the app's files",
            None if self.outbound.is_given() => "an option for the app's connections",
            None if self.opt_outs != OptOuts::default() => "an option for the app's process",
            None => return Ok(false),
        };
        let missing = "--replay";
        Err(CliError::Lacks { given, missing })
    }

    fn url(&self) -> Option<&str> {
        self.replay.as_ref()?.as_deref()
    }

    fn timeout(&self) -> std::time::Duration {
        self.timeout
            .map_or(std::time::Duration::from_secs(30), Into::into)
    }

    fn check(&self, data: Option<&Path>) -> Result<(), CliError> {
        let usage = |problem: &str, next| {
            let problem = problem.to_owned();
            Err(CliError::Usage { problem, next })
        };
        if !(10..=86_400_000).contains(&self.timeout().as_millis()) {
            return usage("--timeout is out of range", "choose from 10ms to 1day");
        }
        match (self.url(), &self.membership) {
            (Some(_), _) if data.is_some() || self.config.is_some() || self.recorded_base => usage(
                "--data, --config and --recorded-base are for a stopped ledger, not for a URL",
                "remove the option, or the URL",
            ),
            (Some(_), _) if !self.archive.is_empty() => usage(
                "--archive is for a stopped ledger: a public one prunes nothing",
                "remove the option, or the URL",
            ),
            (Some(_), None) => usage(
                "no membership: a gateway cannot vouch for its own keys",
                "add --membership FILE, with the file that lies beside the service's policy",
            ),
            _ => Ok(()),
        }
    }
}

/// The files that the options of `byz audit` name.
#[derive(Clone, Copy)]
pub(super) struct Files<'a> {
    pub(super) data: Option<&'a Path>,
    pub(super) checkpoints: &'a [PathBuf],
}

pub(super) async fn execute(
    arguments: &ReplayArguments,
    files: Files<'_>,
    format: OutputFormat,
) -> Result<ExitCode, CliError> {
    arguments.check(files.data)?;
    let (commands, mut report) = (Commands::new(arguments)?, Report::default());
    let auditing = async {
        let (directory, _scratch) = private_directory()?;
        Box::pin(audit(arguments, files, commands, &directory, &mut report)).await
    };
    match interruptible(auditing).await {
        Err(code) => Ok(code),
        Ok(Err(Stop::Usage(error))) => Err(*error),
        Ok(ended) => Ok(report.print(ended.err().as_ref(), format)),
    }
}

/// A directory for the service's secret and requests, and its canonical path.
fn private_directory() -> Result<(PathBuf, Scratch), Stop> {
    let private = Permissions::from_mode(0o700);
    let created = tempfile::Builder::new().permissions(private).tempdir();
    let created = created.and_then(|it| Ok((it.path().canonicalize()?, Scratch::new(it))));
    created.map_err(|error| {
        Stop::undecided(
            Cause::Error,
            format!("cannot create a temporary directory: {error}"),
            "set TMPDIR to a writable directory",
        )
    })
}

async fn audit(
    arguments: &ReplayArguments,
    files: Files<'_>,
    commands: Commands,
    directory: &Path,
    report: &mut Report,
) -> Result<(), Stop> {
    let (source, description, membership) = Source::open(arguments, files.data).await?;
    commands.check_service(&membership)?;
    let settings = &description.settings;
    report.describe(&membership, &description);
    let config = settings.config(directory, 0, arguments.timeout());
    let http = settings.behavior().http_settings(&config.http);
    let chain = source.chain(arguments, membership, http).await?;
    let witnesses = files.checkpoints.iter().map(|it| witness::read(it, &chain));
    let witnesses = witnesses.collect::<Result<_, _>>()?;
    let (first, last) = (description.first_bodies, description.sequence);
    let is_stateless = settings.state.kind == StateKind::None;
    if first > 1 && !(is_stateless && source.has_pruned_entries()) {
        return Err(outcome::pruned(first));
    }
    let apps = Apps::new(arguments, commands, &source, settings, &chain, directory)?;
    std::fs::create_dir(&config.data).map_err(|source| CliError::Runtime { source })?;
    let range = (Sequence(first), Sequence(last));
    let mut copy = LedgerCopy::create(&config, chain, range, witnesses)?;
    let copied = fill(&mut copy, &source, Sequence(first), Sequence(last)).await;
    report.checked = copy.checked();
    let replays = Replays::new(&copy, &source, &apps, settings);
    let replayed = replays.compare(&mut report.counts).await;
    // The replay ends where the copy does, so what it finds is earlier.
    match (replayed, copied) {
        (Err(Stop::Undecided { .. }), Err(wrong @ Stop::Wrong(_))) => Err(wrong),
        (replayed, copied) => replayed.and(copied),
    }?;
    match copy.unreached_witness() {
        Some(size) => Err(witness::unreached(size)),
        None if first > 1 => Err(outcome::pruned(copy.checked().pruned.0.0 + 1)),
        None => Ok(()),
    }
}

async fn fill(
    copy: &mut LedgerCopy,
    source: &Source,
    first_bodies: Sequence,
    last: Sequence,
) -> Result<(), Stop> {
    let mut progress = Progress::new("verifying", last.0, "sequences");
    while let Some(next) = copy.wanted() {
        copy.take(source.entries(next, next >= first_bodies).await?)?;
        progress.show(copy.checked().sequence.0);
        // A stopped ledger is read without waiting, and Ctrl-C must still be noticed.
        tokio::task::yield_now().await;
    }
    Ok(())
}
