//! The app behind the sidecars.

use std::collections::BTreeMap;

use byzantine_config::ReaderPaths;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::connections::Connections;
use crate::local::LocalApp;
use crate::security_context::SecurityContext;
use crate::text::DurationText;

/// `spec.app`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Application {
    /// Container image. Pin it by digest so that all replicas run the same one. Required
    /// without `spec.template.spec` or `spec.workloadRef`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(extend("format" = "image"))]
    pub image: String,
    /// Entrypoint. Defaults to that of the image. Required with `launcher` or `Directory` state.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub command: Vec<String>,
    /// Arguments to the entrypoint.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub args: Vec<String>,
    /// Environment variables. `PORT` and `BYZANTINE_REPLICA` are set unless listed here.
    #[serde(default)]
    #[schemars(length(max = 64), extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["name"]))]
    pub env: Vec<EnvironmentVariable>,
    /// Config maps and secrets whose keys all become variables, unless `env` has them. The content of a
    /// config map is part of the app's version. `byz run` ignores this field.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub env_from: Vec<EnvironmentSource>,
    /// Files to mount read-only, each from a config map or a secret. The content of a config map
    /// is part of the app's version.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub files: Vec<FileMount>,
    /// Port that the app listens on. The sidecar uses 15080, 15081 and 15082.
    #[serde(default = "default_port")]
    #[schemars(range(min = 1, max = 65_535))]
    pub port: u32,
    /// Path that returns a 2xx status once the app has started. Health checks bypass consensus and
    /// must not change state. If unset, an app with `Provided` determinism only has to accept
    /// connections (from behavior version 2), and any other must respond to `GET /` with a status
    /// below 500.
    #[serde(default)]
    #[schemars(extend("format" = "path"))]
    pub health_path: Option<String>,
    /// Compute resources of the app container.
    #[serde(default)]
    #[schemars(schema_with = "crate::text::kubernetes_object")]
    pub resources: BTreeMap<String, Value>,
    /// Security settings of the app container.
    #[serde(default)]
    pub security_context: SecurityContext,
    /// How long a replica waits for its app to respond to one request.
    #[serde(default = "default_timeout")]
    #[schemars(extend("format" = "duration from 10ms to 24h"))]
    pub timeout: DurationText,
    /// Whether up to 16 GET and HEAD requests may run at once. They must not change state or affect
    /// each other. Rejected with `Provided` determinism, which is the default for `Memory` and
    /// `Directory` state, and has no effect with `Durable` state.
    #[serde(default)]
    pub concurrent_reads: bool,
    /// Paths under which GET and HEAD requests change no state; each covers the paths below it.
    /// Clients may ask for these to be answered without ordering, and the app then receives
    /// `Byzantine-Ordinal: 0` and must store nothing. Requires `Own` determinism. With `readers`,
    /// they instead select the requests that run on readers, which are always ordered: the default
    /// is `/`, an entry such as `!/logout` excludes a path, either determinism is allowed, and a
    /// change is applied by a switch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::format::prefixes")]
    pub read_only_paths: Vec<String>,
    /// Whether the app may receive requests before they commit, which lowers latency. It can then
    /// receive requests that never commit, so it must have no outside effects. Requires `None`
    /// state and `Own` determinism.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tentative_execution: bool,
    /// Source of the app's wall clock and random numbers.
    #[serde(default)]
    pub determinism: Option<Determinism>,
    /// Whether the launcher starts `command`, which extends `Provided` determinism to Go programs
    /// and statically linked programs. Apps with `Directory` state always use the launcher.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub launcher: bool,
    /// Where the app keeps its state, and how that is restored after a restart.
    #[serde(default)]
    pub state: State,
    /// Whether to hide each replica's speed from the app: a request waits until the app is idle, and
    /// durations that the app measures are equal on all replicas. Adds at least 5 ms to each request.
    /// Requires `Provided` determinism. A change is applied by a switch. Defaults to false.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub agreed_timing: Option<bool>,
    /// How calls are spread over connections to the app. With `PerCall`, the default, each has its own.
    /// `Reuse` lets the calls of a batch share one, which is faster under load. It declares that the
    /// app's server enforces the framing of its responses: otherwise surplus bytes can be taken for
    /// the next response. A change is applied by a switch.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub connections: Connections,
    /// How `byz run` starts the app without a container. The operator ignores this section.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub local: LocalApp,
    /// Number of extra processes of the app on each replica that serve GET and HEAD requests in
    /// parallel and see its files read-only. They must keep no state in memory: a cached response
    /// can be certified although it is stale. Requires `state.crashSafe`. A change from
    /// or to 0, the default, is applied by a switch.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    #[schemars(range(min = 0, max = 16))]
    pub readers: u32,
    /// Increase to replace the secret from which the app's random numbers are derived. The change
    /// is applied by a switch. Defaults to 0.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    #[schemars(range(min = 0, max = 1_000_000))]
    pub secret_generation: u64,
    /// Directories in the container in which the app writes files that are not state, such as
    /// `/var/cache/nginx`. `/tmp` is always writable. `byz run` ignores this field.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    #[schemars(schema_with = "crate::format::directories")]
    pub writable_paths: Vec<String>,
}

impl Application {
    /// An app of that image with every default.
    pub fn new(image: impl Into<String>) -> Self {
        let given = json!({"image": image.into()});
        serde_json::from_value(given).expect("an image is all that an app needs")
    }

    /// Where its clock and random numbers come from.
    pub fn determinism(&self) -> Determinism {
        self.determinism.unwrap_or(match self.state.kind {
            StateType::Memory | StateType::Directory => Determinism::Provided,
            StateType::None | StateType::Durable => Determinism::Own,
        })
    }

    /// The requests that run on readers, if it has any.
    pub fn reader_paths(&self) -> Option<ReaderPaths> {
        (self.readers > 0).then(|| ReaderPaths::new(self.read_only_paths.clone()))
    }

    /// Whether the launcher is the entrypoint of the app's container.
    pub fn uses_launcher(&self) -> bool {
        self.launcher || self.state.kind == StateType::Directory
    }

    /// The directory that the launcher empties before each start, so that a replay does not find
    /// the temporary files of an earlier process.
    pub fn scratch_directory(&self) -> Option<&'static str> {
        let replayed = matches!(self.state.kind, StateType::Memory | StateType::Directory);
        (replayed && self.uses_launcher()).then_some("/tmp")
    }
}

fn default_port() -> u32 {
    8080
}

fn default_timeout() -> DurationText {
    DurationText::new("30s")
}

/// Source of the app's wall clock and random numbers. `Provided`: a preloaded library gives all
/// replicas the same values, and requests run one at a time. `Own`: the app uses the
/// `Byzantine-Time` and `Byzantine-Seed` request headers, or needs neither. Defaults to `Provided`
/// for `Memory` and `Directory` state and to `Own` otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Determinism {
    /// The replicas give every app the same ones, by a library that is loaded into it. It gets one
    /// request after the other.
    Provided,
    /// The app's own: it must use the request headers `Byzantine-Time` and `Byzantine-Seed`, or
    /// neither time nor randomness.
    Own,
}

/// A variable of the app's environment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EnvironmentVariable {
    /// Name of the variable.
    #[schemars(extend("format" = "variable"))]
    pub name: String,
    /// Value of the variable.
    #[serde(default)]
    pub value: Option<String>,
    /// Source of the value. Cannot be combined with `value`.
    #[serde(default)]
    #[schemars(schema_with = "crate::text::kubernetes_object")]
    pub value_from: Option<Value>,
}

/// Variables that Kubernetes takes from a `ConfigMap` or a Secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EnvironmentSource {
    /// The config map. Set either this or `secretRef`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_map_ref: Option<ObjectName>,
    /// The secret. Set either this or `configMapRef`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<ObjectName>,
    /// Text that is put before each variable's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub prefix: Option<String>,
}

/// An object in the service's namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ObjectName {
    /// Its name.
    #[schemars(extend("format" = "object-name"))]
    pub name: String,
    /// Whether the app starts without it. Defaults to false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub optional: Option<bool>,
}

/// Files that Kubernetes mounts from a `ConfigMap` or a Secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FileMount {
    /// Name of the config map. Set either this or `secret`.
    #[serde(default)]
    #[schemars(length(max = 253))]
    pub config_map: Option<String>,
    /// Name of the secret. Set either this or `configMap`.
    #[serde(default)]
    #[schemars(length(max = 253))]
    pub secret: Option<String>,
    /// Directory in which the files appear.
    #[schemars(extend("format" = "path"))]
    pub mount_path: String,
}

/// `spec.app.state`: what the app remembers, and how it is brought back after a restart.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct State {
    /// `None`: the app is stateless. `Memory`: state is lost on restart and rebuilt by replaying
    /// requests; that replay is its only copy. `Directory`: the app keeps its state in one
    /// directory, which is snapshotted at restart points. `Durable`: the app stores its state on a
    /// volume, together with the ordinal of the last request applied.
    #[serde(rename = "type")]
    pub kind: StateType,
    /// Path that returns `{"ordinal": N}`, the last request whose effect is stored. Required for
    /// `Durable` state and not allowed otherwise.
    #[schemars(extend("format" = "path"))]
    pub applied_path: Option<String>,
    /// Path at which `GET` returns the whole state and `PUT` replaces it. Snapshots shorten replays
    /// and allow old bodies to be dropped. Not allowed for `None` or `Directory` state.
    #[schemars(extend("format" = "path"))]
    pub snapshot_path: Option<String>,
    /// Where the app's volume is mounted. Required for `Durable` state and not allowed otherwise.
    #[schemars(extend("format" = "path"))]
    pub mount_path: Option<String>,
    /// What happens when a replayed write does not reproduce the certified response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replay: Option<Replay>,
    /// Directory in the container in which the app keeps its state. It starts empty. Required for
    /// `Directory` state on Kubernetes and not allowed for other types. `byz run` ignores it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "directory"))]
    pub path: Option<String>,
    /// Patterns of disposable files, such as `*.pid` or `cache/**`. They are left out of snapshots
    /// and deleted at every start of the app. Only for `Directory` state.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::format::patterns")]
    pub exclude: Vec<String>,
    /// Number of calls to the app between restart points, at which every replica stops its app,
    /// snapshots the directory and starts the app again. Defaults to 5000. Only for `Directory`
    /// state.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 10, max = 1_000_000_000))]
    pub restart_every: Option<u64>,
    /// Declares that the app's files hold every acknowledged write at every moment, so that a
    /// snapshot is trusted however the app stopped. `byz doctor` tests this. Only for `Directory`
    /// state. Defaults to false.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub crash_safe: Option<bool>,
    /// Declares that a `Memory` app with `Provided` determinism keeps no random numbers and no
    /// seeded generator between requests, other than in its snapshots. Without it, the requests
    /// before a snapshot are not pruned. Requires `snapshotPath`.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub exact_snapshots: bool,
    /// Patterns of log files, such as `*.log`, or `database:/PATH` for a database of logs. These
    /// files are kept, but are in no snapshot and are not compared between replicas. Only for
    /// `Directory` state.
    #[serde(skip_serializing_if = "crate::is_default")]
    #[schemars(schema_with = "crate::format::patterns")]
    pub logs: Vec<String>,
    /// How long the service must be without requests before a restart point that waits for an idle
    /// moment is placed. Only for `Directory` state. Defaults to `30s`.
    #[serde(skip_serializing_if = "crate::is_default")]
    #[schemars(extend("format" = "duration from 10ms to 1h"))]
    pub quiet_time: Option<DurationText>,
    /// If set, a restart point that is due after `restartEvery` calls waits for an idle moment, but
    /// for no more than this number of calls in all. Only for `Directory` state.
    #[serde(skip_serializing_if = "crate::is_default")]
    #[schemars(range(min = 10, max = 1_000_000_000))]
    pub restart_at_most: Option<u64>,
    /// How long the app may take to exit after SIGTERM before it is killed. Only for `Directory`
    /// state. Defaults to `10s`.
    #[serde(skip_serializing_if = "crate::is_default")]
    #[schemars(extend("format" = "duration from 100ms to 10m"))]
    pub stop_grace: Option<DurationText>,
}

/// What happens when a replayed write does not reproduce the certified response. `Strict`: the
/// replica stays unready and names the request. `Report`: it reports the difference and continues.
/// Defaults to `Strict`. Not allowed for `None` state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Replay {
    /// The replica stays unready and names the request.
    Strict,
    /// The replica reports the difference and continues.
    Report,
}

/// Where an app's state lives.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum StateType {
    /// The app is stateless.
    None,
    /// In its memory: a restarted app is rebuilt by replay.
    #[default]
    Memory,
    /// On its disk, stored together with the request's ordinal.
    Durable,
    /// In a directory, which is snapshotted at restart points.
    Directory,
}

impl State {
    /// The default of `restartEvery`.
    pub const DEFAULT_RESTART_EVERY: u64 = 5000;

    /// Takes the rules for stopping a `Directory` app, and its log files, from `other`.
    pub fn copy_directory_settings(&mut self, other: &Self) {
        self.crash_safe = other.crash_safe;
        self.logs.clone_from(&other.logs);
        self.quiet_time.clone_from(&other.quiet_time);
        self.stop_grace.clone_from(&other.stop_grace);
    }
}

impl StateType {
    /// Whether each replica's app has a persistent volume.
    pub fn has_volume(self) -> bool {
        matches!(self, Self::Durable | Self::Directory)
    }

    /// The word in the manifest.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "None",
            Self::Memory => "Memory",
            Self::Durable => "Durable",
            Self::Directory => "Directory",
        }
    }
}
