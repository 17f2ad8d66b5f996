//! The options of `byz run` that describe a service, and how those of two runs combine.

use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_resource::{Application, ByzantineService, DurationText, Http};
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};

use crate::app::options::{DeterminismOption, StateOption};
use crate::data::ServiceRecord;

pub(super) const DEFAULT_PORT: u16 = 15080;

const DEFAULT_STOP_GRACE: Duration = Duration::from_secs(10);

/// The image of a service that has no manifest.
pub(super) const LOCAL_IMAGE: &str = "local";

// Each is stored under the name of its flag. `--crash-safe` is not stored: it also accepts files that
// may lack writes, which must be a decision of each run.
#[derive(Debug, Clone, Default, Args, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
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
    /// The first gateway's port [default: 15080]
    #[arg(long)]
    pub(super) port: Option<u16>,
    /// Where the app keeps its state; not with -f [default: memory]
    #[arg(long, value_enum)]
    pub(super) state: Option<StateOption>,
    /// With --state directory: the number of requests between two snapshots, for each of which the
    /// app is restarted; cannot be changed later [default: 5000]
    #[arg(long, value_name = "N")]
    pub(super) restart_every: Option<u64>,
    /// With --state directory: a pattern of disposable files, such as '*.pid', which are left out of
    /// snapshots and deleted at every start; may be repeated
    #[arg(long = "state-exclude", value_name = "PATTERN")]
    pub(super) state_exclude: Vec<String>,
    /// With --state directory: a pattern of log files, such as '*.log', which are kept but not
    /// compared between replicas; may be repeated
    #[arg(long, value_name = "PATTERN")]
    pub(super) state_logs: Vec<String>,
    /// With --state directory: how long the app may take to exit after SIGTERM before it is killed
    /// [default: 10s]
    #[arg(long, value_name = "DURATION")]
    pub(super) stop_grace: Option<String>,
    /// With --state directory: declare that the app's files hold every acknowledged write at every
    /// moment, so that a snapshot is trusted however the app stopped
    #[arg(long)]
    #[serde(skip)]
    pub(super) crash_safe: bool,
    /// The source of the app's time and random numbers [default: provided with --state memory
    /// or directory, otherwise own]
    #[arg(long, value_enum)]
    pub(super) determinism: Option<DeterminismOption>,
    /// The path at which a durable app reports the last request it stored; ignored with -f
    #[arg(long, value_name = "PATH")]
    pub(super) applied_path: Option<String>,
    /// A path without side effects that returns 2xx while the app is healthy; probes are not
    /// ordered [default: only the port is checked; without provided determinism, any response to
    /// GET / except a 5xx]
    #[arg(long, visible_alias = "path-health", value_name = "PATH")]
    pub(super) health_path: Option<String>,
    /// A path under which GET and HEAD change nothing, so that clients may read without ordering;
    /// needs --determinism own; may be repeated, and replaces the manifest's readOnlyPaths
    #[arg(long = "read-only-path", value_name = "PATH")]
    #[serde(rename = "read-only-path")]
    pub(super) read_only_paths: Vec<String>,
    /// With --state none: call the app before a request commits, which lowers latency; the app may
    /// receive requests that never commit, so it must have no outside effects
    #[arg(long)]
    pub(super) tentative_execution: bool,
    /// What to do when the response to a replayed write differs from the certified one [default:
    /// strict for new services]
    #[arg(long, value_enum)]
    pub(super) replay: Option<ReplayOption>,
    /// A host by which clients reach the service, such as shop.example; may be repeated [default:
    /// loopback]
    #[arg(long = "host", value_name = "HOST")]
    #[serde(rename = "host")]
    pub(super) hosts: Vec<String>,
    /// The size limit of request and response bodies, such as 500MB, up to 1GiB; can be
    /// changed later [default: 128MiB for new services]
    #[arg(long, visible_alias = "max-body", value_name = "SIZE")]
    #[arg(value_parser = crate::byte_size::parse)]
    pub(super) max_body_bytes: Option<u64>,
    /// Verify signed requests on every replica, and give the app the client's key in
    /// Byzantine-Client
    #[arg(long)]
    pub(super) client_signatures: bool,
    /// Serve every request and response to anybody, for `byz audit --replay`; the app's random
    /// numbers become public; cannot be changed later
    #[arg(long)]
    pub(super) public_ledger: bool,
}

/// `--replay`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum ReplayOption {
    /// The replica stays unready and names the request
    Strict,
    /// The replica reports the difference and continues
    Report,
}

/// What a run leaves for the next one.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(super) struct RecordedOptions {
    pub(super) has_manifest: bool,
    pub(super) service: ServiceOptions,
    pub(super) link: Vec<PathBuf>,
    pub(super) in_copy: bool,
    /// The words after `--`.
    pub(super) command: Vec<String>,
}

impl ServiceOptions {
    /// These options, with the `recorded` ones for those that are not given.
    pub(super) fn or(self, mut recorded: Self) -> Self {
        recorded.drop_dependents(&self);
        let list = |given: Vec<String>, recorded| if given.is_empty() { recorded } else { given };
        Self {
            name: self.name.or(recorded.name),
            replicas: self.replicas.or(recorded.replicas),
            faults: self.faults.or(recorded.faults),
            port: self.port.or(recorded.port),
            state: self.state.or(recorded.state),
            restart_every: self.restart_every.or(recorded.restart_every),
            state_exclude: list(self.state_exclude, recorded.state_exclude),
            state_logs: list(self.state_logs, recorded.state_logs),
            stop_grace: self
                .stop_grace
                .or(recorded.stop_grace.filter(|it| is_long_grace(it))),
            crash_safe: self.crash_safe,
            determinism: self.determinism.or(recorded.determinism),
            applied_path: self.applied_path.or(recorded.applied_path),
            health_path: self.health_path.or(recorded.health_path),
            read_only_paths: list(self.read_only_paths, recorded.read_only_paths),
            tentative_execution: self.tentative_execution || recorded.tentative_execution,
            replay: self.replay.or(recorded.replay),
            hosts: list(self.hosts, recorded.hosts),
            max_body_bytes: self.max_body_bytes.or(recorded.max_body_bytes),
            client_signatures: self.client_signatures || recorded.client_signatures,
            public_ledger: self.public_ledger || recorded.public_ledger,
        }
    }

    /// Whether it has an option whose change needs `--reconfigure`.
    pub(super) fn has_reconfigurable(&self) -> bool {
        self.replicas.or(self.faults).is_some()
            || !self.hosts.is_empty()
            || self.client_signatures
            || self.max_body_bytes.is_some()
    }

    /// Whether a service without a manifest has got the size and the HTTP settings that these options
    /// ask for. It has not if a reconfiguration was interrupted.
    pub(super) fn is_applied_in(&self, record: &ServiceRecord) -> bool {
        let size = record.requested_size.unwrap_or(record.identity.size());
        let faults = self.faults.unwrap_or(1);
        let wanted = [faults, self.replicas.unwrap_or(3 * faults + 1)].map(|it| it as usize);
        let http: Http = serde_json::from_str(&record.identity.http).unwrap_or_default();
        let hosts = self.hosts.iter().map(|host| host.to_ascii_lowercase());
        wanted == [size.faults, size.replicas]
            && hosts.eq(http.hosts)
            && self.client_signatures == http.client_signatures
            && self
                .max_body_bytes
                .is_none_or(|it| it == http.max_body_bytes)
    }

    /// Removes the size, the hosts and client signatures.
    pub(super) fn drop_reconfigurable(&mut self) {
        (self.replicas, self.faults) = (None, None);
        (self.hosts, self.client_signatures) = (Vec::new(), false);
    }

    /// Removes the options that only make sense with one that `given` changes.
    fn drop_dependents(&mut self, given: &Self) {
        let changes = |new: Option<u32>, old| new.is_some() && new != old;
        if changes(given.replicas, self.replicas) || changes(given.faults, self.faults.or(Some(1)))
        {
            (self.replicas, self.faults) = (None, None);
        }
        let state = self.state.unwrap_or(StateOption::Memory);
        let changes_state = given.state.is_some_and(|it| it != state);
        if changes_state {
            (self.state_exclude, self.state_logs) = (Vec::new(), Vec::new());
            (self.restart_every, self.stop_grace) = (None, None);
            (self.applied_path, self.replay) = (None, None);
        }
        if changes_state || given.determinism == Some(DeterminismOption::Provided) {
            (self.read_only_paths, self.tentative_execution) = (Vec::new(), false);
        }
    }
}

/// A short grace period is not kept: it could kill an app that is still saving.
fn is_long_grace(text: &str) -> bool {
    let grace = DurationText::new(text).duration();
    grace.is_some_and(|grace| grace > DEFAULT_STOP_GRACE)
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
    use clap::{Command, FromArgMatches as _};

    use super::*;

    fn parse(line: &str) -> ServiceOptions {
        let command = ServiceOptions::augment_args(Command::new("run").no_binary_name(true));
        ServiceOptions::from_arg_matches(&command.get_matches_from(line.split_whitespace()))
            .unwrap()
    }

    #[test]
    fn recorded_options_are_kept_unless_they_are_unsafe_or_depend_on_a_changed_one() {
        for (recorded, given, expected) in [
            (
                "--faults 2 --replicas 8",
                "--faults 2",
                "--faults 2 --replicas 8",
            ),
            ("--faults 2 --replicas 8", "--faults 3", "--faults 3"),
            (
                "--faults 2 --host a",
                "--replicas 4",
                "--replicas 4 --host a",
            ),
            (
                "--state directory --stop-grace 1m",
                "--state none",
                "--state none",
            ),
            ("--stop-grace 1m", "", "--stop-grace 1m"),
            ("--stop-grace 1s", "", ""),
            ("--state directory --crash-safe", "", "--state directory"),
        ] {
            let merged = parse(given).or(parse(recorded));
            assert_eq!(format!("{merged:?}"), format!("{:?}", parse(expected)));
        }
    }

    #[test]
    fn an_interrupted_reconfiguration_is_not_applied() {
        let identity = serde_json::json!({
            "name": "a", "namespace": "b", "domain": "c", "replicas": 7, "faultTolerance": 2,
            "replyQuorum": 5, "state": "Memory", "determinism": "Own", "http": "{}", "command": [],
        });
        let record = serde_json::json!({"identity": identity, "port": 0, "created": 0});
        let record = serde_json::from_value(record).unwrap();
        assert!(parse("--faults 2").is_applied_in(&record));
        for change in [
            "--replicas 8",
            "--host a",
            "--client-signatures",
            "--max-body 9",
        ] {
            assert!(!parse(&format!("--faults 2 {change}")).is_applied_in(&record));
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
