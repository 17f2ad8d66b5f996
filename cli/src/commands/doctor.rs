//! `byz doctor`: predicts what would go wrong with a program under `byz run`.
//!
//! `steps` runs the steps of docs/reference/doctor.md in order. `run` starts and calls instances of
//! the app, and `checks` has a module for each thing that the steps look for. `report` turns the
//! observations into problems (clients would get an error or a wrong response) and warnings (they
//! might), and prints them with the recommended command and manifest.

mod checks;
mod comparison;
mod given_manifest;
mod problem;
mod report;
mod response;
mod run;
mod shell;
mod steps;
mod warning;

use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_base::config::MAX_BODY_LIMIT;
use byzantine_cli_base::files::named_path;
use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_host::app::interruption::interruptible;
use byzantine_host::app::opt_outs::OptOuts;
use byzantine_host::app::options::{ConnectionsOption, DeterminismOption, StateOption};
use byzantine_host::app::outbound::OutboundOptions;
use byzantine_host::app::read_paths::ReadPathOptions;
use byzantine_host::project::{Base, ProjectArguments, ProjectCopy};
use byzantine_host::scratch::Scratch;
use clap::Args;
use given_manifest::GivenManifest;
use report::Report;
use report::recommendation::Recommendation;
use run::orphans::Orphans;
use run::reader_options::ReaderOptions;
use run::recorder::Recorder;
use run::recording::Recording;
use run::settings::Settings;
use steps::Observations;

use crate::error::CliError;
use crate::local::timing::TimingOption;

/// Arguments of `byz doctor`.
#[derive(Debug, Args)]
#[command(after_help = "\
Two instances of the program get the same requests, first with their own time and randomness, then
with the agreed values that `byz run` provides. The doctor adds errors, a HEAD and concurrent
clients. One instance is then restarted and gets all of it again, at another speed.
The report shows statuses, responses that differ, shared files, a rejected host, work done after the
response, timers, calls to other services, event streams and static binaries. It covers only the
requests that were sent, so list the important ones with --request: a write first, then a read of
its result. For an app that passes, it ends with a manifest and the `byz run` command.

With --state none or durable, the restarted instance keeps its files and gets only later requests.
With --state directory, it must also exit cleanly on SIGTERM, and lose nothing at a restart point.
With --readers, a reader that has served the reads before must show the result of each write.
With a manifest that has upstreams, each outcall gets a 504, and nothing is sent. The instances must
ask for the same bytes, one outcall at a time, and only in writes at spec.outbound.paths.

Examples:
  byz doctor -- ./my-service --port {port}
  byz doctor --request 'POST /accounts {\"name\":\"a\"}' --request 'GET /accounts' -- ./my-service
  byz doctor --record ../requests.json -- ./my-service
  byz doctor -f shop.yaml --request 'POST /payments {\"cents\":100}'

Exit codes:
  0  nothing found, or only warnings
  1  a response differed, a request failed, or the time limit was reached
  2  invalid usage")]
pub(crate) struct DoctorArguments {
    /// The service's manifest, for its command, variables, settings and upstreams; options take
    /// precedence
    #[arg(short, long, value_name = "MANIFEST", value_parser = named_path())]
    file: Option<PathBuf>,
    /// The service to use, if the manifest has several
    #[arg(long, requires = "file")]
    name: Option<String>,
    /// A request to send: METHOD PATH [BODY]; may be repeated [default: GET /]
    #[arg(long = "request", value_name = "REQUEST")]
    requests: Vec<String>,
    /// Serve your own client until you press Enter, then save its requests in this new file and
    /// examine them
    #[arg(long, value_name = "FILE")]
    record: Option<PathBuf>,
    /// With --record: the loopback port for your client; 0 takes a free one
    #[arg(long, requires = "record", default_value_t = 15080)]
    port: u16,
    /// Examine the requests that --record has saved in this file
    #[arg(long, value_name = "FILE", conflicts_with = "record")]
    recording: Option<PathBuf>,
    /// A header field for every request, such as 'Accept: application/json'; may be repeated
    #[arg(short = 'H', long = "header", value_name = "NAME: VALUE")]
    headers: Vec<String>,
    /// The Host that the app receives; with https://, it also gets X-Forwarded-Proto: https
    /// [default: 127.0.0.1:15080, or the address of the recording]
    #[arg(long, value_name = "[SCHEME://]HOST[:PORT]")]
    host: Option<String>,
    /// The app's health path: compared like a request, and also probed at each start
    #[arg(long, visible_alias = "path-health", value_name = "PATH")]
    health_path: Option<String>,
    /// Where the app keeps its state, as in `byz run`; decides how a restart is checked [default:
    /// checked as memory; directory is chosen if the app's files survive a restart point]
    #[arg(long, value_enum)]
    state: Option<StateOption>,
    /// Count every stop as clean, as in `byz run`, and check that the app survives a kill; implies
    /// --state directory
    #[arg(long)]
    crash_safe: bool,
    /// The source of the app's time and random numbers, as in `byz run` [default: provided with
    /// --state memory or directory, otherwise own]
    #[arg(long, value_enum)]
    determinism: Option<DeterminismOption>,
    #[command(flatten)]
    timing: TimingOption,
    /// Whether the calls of a batch share a connection, as in `byz run`; with reuse, the doctor warns
    /// unless it would advise that [default: per-call]
    #[arg(long, value_enum)]
    connections: Option<ConnectionsOption>,
    #[command(flatten)]
    reads: ReadPathOptions,
    #[command(flatten)]
    readers: ReaderOptions,
    /// A path that is served without ordering, like spec.http.unorderedPaths in a manifest; its
    /// requests must not affect the others; may be repeated
    #[arg(long = "unordered-path", value_name = "PATH")]
    unordered_paths: Vec<String>,
    /// A response header to ignore, like spec.http.dropResponseHeaders in a manifest; may be repeated
    #[arg(long, value_name = "NAME")]
    drop_response_header: Vec<String>,
    /// How long to watch for background work after each response
    #[arg(long, value_name = "DURATION", default_value = "500ms")]
    pause: humantime::Duration,
    /// How long to leave an instance without requests, to find timers that are not agreed; up to 24h,
    /// and 0s skips the check of timers [default: 25s, or 0s with --pause 0s]
    #[arg(long, value_name = "DURATION")]
    idle: Option<humantime::Duration>,
    /// How long a response may take, like spec.app.timeout in a manifest
    #[arg(long, value_name = "DURATION", default_value = "30s")]
    timeout: humantime::Duration,
    /// How long the examination may take, without the recording; up to 48h [default: 15m, plus the
    /// idle period and the pauses]
    #[arg(long, value_name = "DURATION")]
    time_limit: Option<humantime::Duration>,
    /// The size limit of response bodies, as in `byz run`
    #[arg(
        long,
        visible_alias = "max-body",
        value_name = "SIZE",
        default_value = "128MiB"
    )]
    #[arg(value_parser = body_limit)]
    max_body_bytes: usize,
    #[command(flatten)]
    outbound: OutboundOptions,
    #[command(flatten)]
    opt_outs: OptOuts,
    #[command(flatten)]
    project: ProjectArguments,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
    /// The app's command, with {port}, {replica} and {data}
    #[arg(last = true, required_unless_present = "file", value_name = "COMMAND")]
    command: Vec<String>,
    #[arg(skip)]
    given: Option<GivenManifest>,
}

fn body_limit(text: &str) -> Result<usize, String> {
    let bytes = usize::try_from(crate::local::byte_size::parse(text)?).ok();
    let bytes = bytes.filter(|bytes| (1..=MAX_BODY_LIMIT).contains(bytes));
    bytes.ok_or_else(|| "choose from 1 byte to 1GiB".to_owned())
}

pub(crate) async fn execute(mut arguments: DoctorArguments) -> Result<ExitCode, CliError> {
    if let Some(file) = arguments.file.clone() {
        arguments.given = Some(GivenManifest::apply(&file, &mut arguments)?);
    }
    let (settings, observations) = match interruptible(Box::pin(examine(&arguments))).await {
        Ok(examined) => examined?,
        Err(code) => return Ok(code),
    };
    let report = Report::new(&settings, &observations);
    let recommendation = Recommendation::new(&arguments, &settings, &report);
    let recommended = recommendation.as_ref();
    match arguments.output {
        OutputFormat::Json => output::print_json(&report::json::render(&report, recommended)),
        OutputFormat::Text => output::print(report::text::render(&settings, &report, recommended)),
    }
    Ok(ExitCode::from(u8::from(!report.problems.is_empty())))
}

/// Records requests if `--record` was given, and runs the steps. The returned settings include the
/// recorded requests.
async fn examine(arguments: &DoctorArguments) -> Result<(Settings, Observations), CliError> {
    let recorder = match &arguments.record {
        Some(file) => Some(Recorder::bind(file, arguments.port).await?),
        None => None,
    };
    let saved = arguments.recording.as_deref().map(Recording::read);
    let mut recording = saved
        .transpose()?
        .or(recorder.as_ref().map(Recorder::blank));
    let mut settings = Settings::new(arguments, recording.as_ref())?;
    let (scratch, layout) = (Scratch::create()?, settings.template.layout());
    let base = Base::record(&arguments.project, scratch.path(), layout)?;
    // `orphans` is dropped after the instances, and before their files are deleted.
    let orphans = Orphans::adopt()?;
    if let (Some(recorder), Some(recording)) = (recorder, &mut recording) {
        let copy = ProjectCopy::new(&base, &scratch.path().join("replica-0"));
        recorder.record(&settings, &copy, recording).await?;
        settings = Settings::new(arguments, Some(recording))?;
    }
    let observations = steps::examine(&mut settings, &base, scratch.path(), &orphans).await?;
    Ok((settings, observations))
}
