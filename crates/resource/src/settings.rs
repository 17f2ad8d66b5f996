//! What a sidecar's configuration takes from a manifest, under `byz run` and on Kubernetes.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use byzantine_behavior::Feature;
use byzantine_config::{self as config, Config, ConfigFile, Spelling};

use crate::application::{Application, Replay, State, StateType};
use crate::conversion;
use crate::http::Http;
use crate::proofs::Transport;
use crate::sidecar::LogFormat;
use crate::spec::Spec;
use crate::storage::History;
use crate::text::DurationText;

impl Spec {
    /// A sidecar's configuration with all that the spec and the annotations decide.
    /// Paths, addresses, the readers' processes and the replica's number are empty: they depend on
    /// where it runs.
    ///
    /// `http` may be older than the spec's, because most of it changes for all replicas at once.
    pub fn sidecar_config(
        &self,
        http: &Http,
        annotations: &BTreeMap<String, String>,
    ) -> ConfigFile {
        let state = &self.app.state;
        let mut config = Config::new(app(&self.app));
        config.connections = self.app.connections.into();
        config.http = self.http_section(http);
        config.consensus = config::Consensus {
            request_timeout: duration(&self.consensus.request_timeout),
            checkpoint_interval: self.consensus.checkpoint_interval,
            clock_bound: duration(&self.consensus.clock_bound),
        };
        config.proofs.transport = self.proofs.transport.into();
        config.storage.keep_bodies = duration(&self.storage.ledger.keep_bodies);
        config.ledger.history = self.storage.ledger.history.into();
        config.outbound = (&self.outbound).into();
        config.exact_snapshots = self.app.state.exact_snapshots;
        config.read_paths = config::ReadPaths::new(self.http.read_paths.clone());
        config.replay = state.replay.map(Into::into);
        let has_directory = state.kind == StateType::Directory;
        config.directory = has_directory.then(|| directory(state));
        if let Some(directory) = &mut config.directory {
            directory
                .compare_paths
                .clone_from(&self.rollout.compare_paths);
            directory.confirmed_conversion = conversion::confirmed(annotations);
        }
        if let Some(paths) = self.app.reader_paths() {
            config.readers = Some(config::Readers::new(paths, Vec::new()));
            config.app.read_only_paths.clear();
        }
        config.log.format = self.sidecar.log_format.into();
        config.log.level.clone_from(&self.sidecar.log_level);
        ConfigFile::new(config, self.spelling(http))
    }

    /// The warning that the sidecars will give, if unordered paths share provided random numbers.
    pub fn unordered_paths_warning(&self) -> Option<&'static str> {
        let is_provided = self.app.determinism() == crate::Determinism::Provided;
        (is_provided && !self.http.unordered_paths.is_empty())
            .then_some(config::UNORDERED_PATHS_WARNING)
    }

    /// The name and content of a file beside the secret, by which a new service of this behavior
    /// version gets restart points at idle moments. `None` unless the manifest leaves the rule open
    /// and no earlier release, which would ignore the file, can be a member.
    pub fn restart_record(&self, behavior: u32) -> Option<(&'static str, String)> {
        let state = &self.app.state;
        let is_open = state
            .restart_every
            .or(self.app.state.restart_at_most)
            .is_none();
        let calls = config::StateDirectory::DEFAULT_RESTART_AT_MOST;
        (state.kind == StateType::Directory && is_open && Feature::IdlePoints.is_in(behavior))
            .then(|| (config::StateDirectory::AT_MOST_RECORD, format!("{calls}\n")))
    }

    fn http_section(&self, http: &Http) -> config::Http {
        config::Http {
            max_body_bytes: usize::try_from(http.max_body_bytes).unwrap_or(usize::MAX),
            key_retention: duration(&http.key_retention),
            drop_request_headers: http.drop_request_headers.clone(),
            drop_response_headers: http.drop_response_headers.clone(),
            unordered_paths: http.unordered_paths.clone(),
            hosts: http.hosts.clone(),
            client_signatures: http.client_signatures,
            public_ledger: http.public_ledger,
            // Replicas need not agree on these, so the spec's apply at once.
            cors_allow_origins: self.http.cors.allow_origins.clone(),
            loopback_ports: Vec::new(),
            gateways: Vec::new(),
        }
    }

    fn spelling(&self, http: &Http) -> Spelling {
        Spelling {
            app_timeout: Some(self.app.timeout.to_string()),
            key_retention: Some(http.key_retention.to_string()),
            request_timeout: Some(self.consensus.request_timeout.to_string()),
            clock_bound: Some(self.consensus.clock_bound.to_string()),
            keep_bodies: Some(self.storage.ledger.keep_bodies.to_string()),
            stop_grace: self.app.state.stop_grace.as_ref().map(ToString::to_string),
            states_restart_every: self.app.state.restart_every.is_some(),
        }
    }
}

fn app(app: &Application) -> config::App {
    config::App {
        health_path: app.health_path.clone(),
        timeout: duration(&app.timeout),
        concurrent_reads: app.concurrent_reads,
        read_only_paths: app.read_only_paths.clone(),
        tentative_execution: app.tentative_execution,
        state: config::AppState {
            kind: app.state.kind.into(),
            applied_path: app.state.applied_path.clone(),
            snapshot_path: app.state.snapshot_path.clone(),
        },
        address: String::new(),
        instance_file: None,
        secret: PathBuf::new(),
        determinism: None,
        version: None,
    }
}

fn directory(state: &State) -> config::StateDirectory {
    let mut directory = config::StateDirectory::default();
    directory.exclude.clone_from(&state.exclude);
    directory.logs.clone_from(&state.logs);
    directory.restart_every = state.restart_every.unwrap_or(directory.restart_every);
    directory.restart_at_most = state.restart_at_most;
    directory.quiet_time = state
        .quiet_time
        .as_ref()
        .map_or(directory.quiet_time, duration);
    directory.stop_grace = state
        .stop_grace
        .as_ref()
        .map_or(directory.stop_grace, duration);
    directory.crash_safe = state.crash_safe == Some(true);
    directory
}

/// Validation has refused a text that is no duration.
fn duration(text: &DurationText) -> Duration {
    text.duration().unwrap_or_default()
}

impl From<StateType> for config::StateKind {
    fn from(kind: StateType) -> Self {
        match kind {
            StateType::None => Self::None,
            StateType::Memory => Self::Memory,
            StateType::Durable => Self::Durable,
            StateType::Directory => Self::Directory,
        }
    }
}

impl From<History> for config::History {
    fn from(history: History) -> Self {
        match history {
            History::Keep => Self::Keep,
            History::Bounded => Self::Bounded,
        }
    }
}

impl From<Replay> for config::ReplayCheck {
    fn from(replay: Replay) -> Self {
        match replay {
            Replay::Strict => Self::Strict,
            Replay::Report => Self::Report,
        }
    }
}

impl From<Transport> for config::ProofTransport {
    fn from(transport: Transport) -> Self {
        match transport {
            Transport::Auto => Self::Auto,
            Transport::Inline => Self::Inline,
            Transport::Link => Self::Link,
        }
    }
}

impl From<LogFormat> for config::LogFormat {
    fn from(format: LogFormat) -> Self {
        match format {
            LogFormat::Json => Self::Json,
            LogFormat::Text => Self::Text,
        }
    }
}
