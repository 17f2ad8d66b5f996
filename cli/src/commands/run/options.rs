//! The options of `byz run` that describe a service.

use std::path::{Path, PathBuf};

use byzantine_host::app::opt_outs::OptOuts;
use byzantine_host::app::options::{ConnectionsOption, DeterminismOption, StateOption};
use byzantine_host::app::outbound::OutboundOptions;
use byzantine_host::app::read_paths::ReadPathOptions;
use byzantine_resource::{Application, ByzantineService, Schedule, Spec};
use clap::{Args, ValueEnum};
use serde::Serialize;
use serde_json::{Value, json};

use super::RunArguments;
use crate::local::settings::{self, Form, SETTINGS};
use crate::local::timing::TimingOption;

/// The image of a service that has no manifest.
pub(super) const LOCAL_IMAGE: &str = "local";

/// Each is serialized under its long name, with the value that its field of the manifest gets.
#[derive(Debug, Clone, Args, Serialize)]
#[serde(rename_all = "kebab-case")]
#[allow(clippy::struct_excessive_bools, reason = "independent flags")]
pub(super) struct ServiceOptions {
    /// The service's name; with -f, selects one of several services [default: the program's name]
    #[arg(long)]
    pub(super) name: Option<String>,
    /// The number of replicas [default: 3f+1]
    #[arg(long, value_name = "N")]
    pub(super) replicas: Option<u32>,
    /// The number of faulty replicas to tolerate, f; 0 runs a single provider [default: 1]
    #[arg(long, value_name = "F")]
    pub(super) faults: Option<u32>,
    /// The first gateway's port
    #[arg(long, default_value_t = 15080)]
    pub(super) port: u16,
    /// Where the app keeps its state; not with -f [default: memory]
    #[arg(long, value_enum)]
    pub(super) state: Option<StateOption>,
    /// With --state directory: the number of requests between two snapshots, for each of which the
    /// app is restarted; a switch can change it [default: 5000]
    #[arg(long, value_name = "N")]
    restart_every: Option<u64>,
    /// With --state directory: a pattern of disposable files, such as '*.pid', which are left out of
    /// snapshots and deleted at every start; may be repeated
    #[arg(long, value_name = "PATTERN")]
    state_exclude: Vec<String>,
    /// With --state directory: a pattern of log files, such as '*.log', which are kept but not
    /// compared between replicas, or `database:/PATH` for a database of logs; may be repeated
    #[arg(long, value_name = "PATTERN")]
    state_logs: Vec<String>,
    /// With --state directory: how long the app may take to exit after SIGTERM before it is killed
    /// [default: 10s]
    #[arg(long, value_name = "DURATION")]
    stop_grace: Option<String>,
    /// With --state directory: declare that the app's files hold every acknowledged write at every
    /// moment, so that a snapshot is trusted however the app stopped
    #[arg(long)]
    crash_safe: bool,
    /// The source of the app's time and random numbers [default: provided with --state memory
    /// or directory, otherwise own]
    #[arg(long, value_enum)]
    determinism: Option<DeterminismOption>,
    #[command(flatten)]
    #[serde(flatten)]
    pub(super) timing: TimingOption,
    /// How calls are spread over connections to the app; reuse is faster under load, and `byz doctor`
    /// says whether the app's server suits it; a change is a switch [default: per-call]
    #[arg(long, value_enum)]
    connections: Option<ConnectionsOption>,
    /// The path at which a durable app reports the last request it stored; ignored with -f
    #[arg(long, value_name = "PATH")]
    applied_path: Option<String>,
    /// A path without side effects that returns 2xx once the app has started; probes are not
    /// ordered [default: only the port is checked; without provided determinism, any response to
    /// GET / except a 5xx]
    #[arg(long, visible_alias = "path-health", value_name = "PATH")]
    health_path: Option<String>,
    /// A path under which GET and HEAD change nothing, so that clients may read without ordering;
    /// needs --determinism own. With --readers: a path that they serve, or as '!/PATH' one that they
    /// do not, with either determinism. May be repeated, and replaces the manifest's readOnlyPaths
    #[arg(long, value_name = "PATH")]
    read_only_path: Vec<String>,
    /// With --state none: call the app before a request commits, which lowers latency; the app may
    /// receive requests that never commit, so it must have no outside effects
    #[arg(long)]
    tentative_execution: bool,
    /// What to do when the response to a replayed write differs from the certified one [default:
    /// strict for new services]
    #[arg(long, value_enum)]
    replay: Option<ReplayOption>,
    /// A host by which clients reach the service, such as shop.example; may be repeated [default:
    /// loopback]
    #[arg(long, value_name = "HOST")]
    host: Vec<String>,
    /// An origin whose pages may call the service from a browser, such as http://localhost:5173, or
    /// '*' for all, without cookies; may be repeated [default: none]
    #[arg(long, value_name = "ORIGIN")]
    #[allow(clippy::doc_markdown, rustdoc::bare_urls, reason = "it is a help text")]
    cors_origin: Vec<String>,
    /// The size limit of request and response bodies, such as 500MB, up to 1GiB; can be
    /// changed later [default: 128MiB for new services]
    #[arg(long, visible_alias = "max-body", value_name = "SIZE")]
    #[arg(value_parser = crate::local::byte_size::parse)]
    max_body_bytes: Option<u64>,
    /// Verify signed requests on every replica, and give the app the client's key in
    /// Byzantine-Client
    #[arg(long)]
    client_signatures: bool,
    /// Serve every request and response to anybody, for `byz audit --replay`; the app's random
    /// numbers become public; cannot be changed later
    #[arg(long)]
    public_ledger: bool,
    /// Whether old entries of the ledger are deleted; can be changed later [default: keep]
    #[arg(long, value_enum)]
    pub(super) history: Option<HistoryOption>,
    /// With --history bounded: write entries to a directory per replica below DIR before they are
    /// deleted
    #[arg(long, value_name = "DIR")]
    #[serde(skip)]
    pub(super) archive: Option<PathBuf>,
    /// Stop writing to the archive of an earlier run or of the manifest
    #[arg(long, conflicts_with = "archive")]
    pub(super) no_archive: bool,
    /// With --state directory: let a snapshot that is due wait for an idle moment, until N requests
    /// have passed since the last one [default: 50000 for a new service without --restart-every;
    /// otherwise it does not wait]
    #[arg(long, value_name = "N")]
    restart_at_most: Option<u64>,
    /// With --state directory and --crash-safe: serve GET and HEAD in parallel on N more processes
    /// of the app per replica, up to 16, which see its files read-only and must cache nothing in
    /// memory; a change from or to 0 is a switch [default: 0]
    #[arg(long, value_name = "N")]
    pub(super) readers: Option<u32>,
    /// With a manifest's snapshotPath: declare that the app keeps no random numbers and no seeded
    /// generator between requests, so that its snapshots may replace the earlier requests
    #[arg(long)]
    exact_snapshots: bool,
    /// Increase to replace the secret from which the app's random numbers are derived, by a switch
    /// [default: 0]
    #[arg(long, value_name = "N")]
    secret_generation: Option<u64>,
    /// In a switch from --state memory to directory: a path whose response to GET must survive a
    /// restart of the app; may be repeated, and replaces the manifest's comparePaths
    #[arg(long, value_name = "PATH")]
    compare_path: Vec<String>,
    #[command(flatten)]
    #[serde(flatten)]
    reads: ReadPathOptions,
    /// Remove all read paths, also those of the manifest and of an earlier run
    #[arg(long, conflicts_with = "read_paths")]
    no_read_paths: bool,
    #[command(flatten)]
    #[serde(flatten)]
    pub(super) outbound: OutboundOptions,
    /// A job, as 'NAME=CRON [METHOD] PATH [DEADLINE]' in UTC, such as 'invoices=0 3 * * *
    /// /jobs/invoices'; may be repeated, and replaces the manifest's schedules
    #[arg(long, value_name = "JOB")]
    #[allow(rustdoc::broken_intra_doc_links, reason = "it is a help text")]
    schedule: Vec<Schedule>,
    /// Remove all schedules, also those of the manifest and of byz reconfigure
    #[arg(long, conflicts_with = "schedule")]
    pub(super) no_schedules: bool,
    #[command(flatten)]
    #[serde(flatten)]
    opt_outs: OptOuts,
    /// Remove all shared paths, also those of the manifest and of an earlier run
    #[arg(long, conflicts_with = "shared_path")]
    no_shared_paths: bool,
}

/// `--replay`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub(super) enum ReplayOption {
    /// The replica stays unready and names the request
    Strict,
    /// The replica reports the difference and continues
    Report,
}

/// `--history`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub(super) enum HistoryOption {
    /// Every entry stays, so the disk eventually fills up
    Keep,
    /// Entries are deleted once no replay and no retry can need them
    Bounded,
}

impl RunArguments {
    /// The options by their long names, as [`Setting::given`](settings::Setting::given) takes them.
    pub(super) fn options(&self) -> Value {
        let mut options = self.service.clone();
        options
            .host
            .iter_mut()
            .for_each(|it| it.make_ascii_lowercase());
        options.applied_path.take_if(|_| self.file.is_some());
        let patterns = self.service.state_logs.iter();
        let patterns = patterns.flat_map(|it| it.split([',', '\n'])).map(str::trim);
        options.state_logs = patterns
            .filter(|it| !it.is_empty())
            .map(str::to_owned)
            .collect();
        let mut all = json!(options);
        all["max-pause"] = json!(self.changes.max_pause);
        all["confirm-conversion"] = json!(self.changes.confirm_conversion);
        all
    }

    /// Sets the fields for which an option was given.
    pub(super) fn apply(&self, service: &mut ByzantineService) {
        self.service.adapt_size(&mut service.spec);
        let options = self.options();
        for setting in SETTINGS {
            let Some(mut value) = setting.given(&options) else {
                continue;
            };
            if setting.form == Some(Form::Additive)
                && let Value::Array(given) = &mut value
                && let Value::Array(listed) = settings::get(&json!(service), setting.field)
            {
                given.splice(..0, listed.iter().cloned());
            }
            *service = with(service, setting.field, value);
        }
    }
}

impl ServiceOptions {
    /// Changes the sizes of a manifest that do not fit a given one.
    fn adapt_size(&self, spec: &mut Spec) {
        if self.faults.or(self.replicas).is_some() {
            (spec.replicas, spec.consensus.reply_quorum) = (None, None);
        }
        if let Some(replicas) = self.replicas.filter(|it| *it >= 4) {
            spec.fault_tolerance = spec.fault_tolerance.min((replicas - 1) / 3);
        }
    }
}

/// The service with another value in a field. Null stands for the default.
pub(super) fn with(service: &ByzantineService, field: &str, value: Value) -> ByzantineService {
    let mut manifest = json!(service);
    settings::set(&mut manifest, field, value);
    serde_json::from_value(manifest).expect("an option has the type of its field")
}

/// A service's name from its program's.
pub(super) fn name_of(program: &str) -> String {
    let stem = Path::new(program)
        .file_stem()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    let allowed = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let words: Vec<&str> = stem.split(|letter| !allowed(letter)).collect();
    let name: String = words.join("-").trim_matches('-').chars().take(30).collect();
    let mut service = ByzantineService::new(name.clone(), Application::new(LOCAL_IMAGE));
    // The name decides the data directory, so these keep the suffix that releases gave them.
    let last = name.rsplit_once('-').map_or("", |(_, last)| last);
    let is_numbered = !last.is_empty() && last.bytes().all(|it| it.is_ascii_digit());
    if !is_numbered && service.problems().is_empty() {
        return name;
    }
    service.metadata.name = format!("{name}-service");
    if service.problems().is_empty() {
        service.metadata.name
    } else {
        "service".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use clap::FromArgMatches as _;

    use super::*;

    /// The options of `byz run` that set no field of the manifest.
    const OTHERS: &str = "file port data fresh fault project no-project link seed-dir view \
        reconfigure switch no-switch refuse-writes log-level quiet";

    fn command() -> clap::Command {
        RunArguments::augment_args(clap::Command::new("run"))
    }

    #[test]
    fn the_table_has_exactly_the_flags_that_are_settings() {
        let command = command();
        let flags = command.get_arguments().filter_map(clap::Arg::get_long);
        let flags = flags.filter(|it| !OTHERS.split(' ').any(|other| other == *it));
        let flags: BTreeSet<_> = flags.map(|it| format!("--{it}")).collect();
        let rows = SETTINGS.iter().flat_map(|it| [Some(it.flag), it.reset]);
        assert_eq!(flags, rows.flatten().map(str::to_owned).collect());
    }

    /// Tries values of all types, so that a new setting needs no case here.
    #[test]
    fn each_flag_changes_its_field() {
        let values = "77 /a 1s directory own report bounded block reuse".split(' ');
        let values: Vec<_> = values
            .chain(["a=0 3 * * * /a"])
            .map(Some)
            .chain([None])
            .collect();
        let usual = ByzantineService::new("a", Application::new(LOCAL_IMAGE));
        for setting in SETTINGS.iter().filter(|it| it.flag != "--archive") {
            let mut lines = values.iter().filter_map(|value| {
                let words = ["run", setting.flag].into_iter().chain(*value);
                command().try_get_matches_from(words).ok()
            });
            let line = lines.next().expect(setting.flag);
            let mut service = usual.clone();
            RunArguments::from_arg_matches(&line)
                .unwrap()
                .apply(&mut service);
            let field = |it| settings::get(&json!(it), setting.field).clone();
            assert_ne!(field(&service), field(&usual), "{}", setting.flag);
        }
    }

    #[test]
    fn names_come_from_programs() {
        let cases = [
            ("./target/debug/wallet", "wallet"),
            ("python3", "python3"),
            ("My_App.py", "my-app"),
            ("app-2", "app-2-service"),
            ("42", "service"),
            ("…", "service"),
        ];
        for (program, name) in cases {
            assert_eq!(name_of(program), name, "{program}");
        }
    }
}
