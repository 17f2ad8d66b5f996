//! The section `app`: the app beside a sidecar.

use std::path::PathBuf;
use std::time::Duration;

use byzantine_proof::INITIAL_VERSION;
use serde::{Deserialize, Serialize};

/// The environment variable that names a directory on a `Durable` app's volume, whose free space is
/// then watched. It is not a field, because earlier sidecars refuse those that they do not know.
pub const APP_VOLUME_VARIABLE: &str = "BYZANTINE_APP_VOLUME";

/// The app beside this sidecar.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct App {
    /// `host:port` of the app's HTTP server.
    pub address: String,
    /// A file whose content changes with every start of the app process.
    #[serde(default)]
    pub instance_file: Option<PathBuf>,
    /// A path without side effects that answers 2xx when the app is well. Without one, whatever the
    /// app answers to `GET /` says that it is, but for a 5xx.
    #[serde(default)]
    pub health_path: Option<String>,
    /// After this long a response counts as lost on this replica.
    #[serde(default = "default_app_timeout", with = "crate::duration_text")]
    pub timeout: Duration,
    /// Whether safe requests may run on the app at the same time.
    #[serde(default)]
    pub concurrent_reads: bool,
    /// Paths under which GET and HEAD requests change no state; see [`App::declares_read_only`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub read_only_paths: Vec<String>,
    /// Whether a stateless app without outside effects may receive requests before they commit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tentative_execution: bool,
    /// The file with the secret that all replicas share and nobody else has: 64 hexadecimal digits.
    /// All that the app takes for random is made with it.
    pub secret: PathBuf,
    /// How an app that reads no `Byzantine-` headers gets its time and randomness; absent where it
    /// has its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub determinism: Option<Determinism>,
    /// What the app keeps, and how it is brought up to date after a restart.
    #[serde(default)]
    pub state: AppState,
    /// The label of the app's version; absent for the one that the service was created with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

impl App {
    /// The label of the app's version.
    pub fn label(&self) -> &str {
        self.version.as_deref().unwrap_or(INITIAL_VERSION)
    }
}

/// How an unmodified app sees the agreed time and randomness.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Determinism {
    /// Where the library goes that the app is started with.
    pub library: PathBuf,
    /// The file through which that library is told.
    pub page: PathBuf,
    /// What an app with its state in memory takes for the time when it starts, in milliseconds
    /// since 1970; equal on all replicas, and at each start.
    pub start: u64,
}

/// What the app keeps.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AppState {
    /// The kind of state.
    #[serde(default, rename = "type")]
    pub kind: StateKind,
    /// Where a durable app tells the last ordinal it applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_path: Option<String>,
    /// Where the app gives (GET) and takes (PUT) its whole state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_path: Option<String>,
}

/// What happens when a replayed write gives another response than the certified one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplayCheck {
    /// The replica stays unready. The default.
    Strict,
    /// The difference is reported, and the replay continues.
    Report,
}

/// How calls are spread over connections to the app.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Connections {
    /// Each call has a connection of its own.
    #[default]
    PerCall,
    /// The calls of a batch share one. The app's server must enforce the framing of its responses.
    Reuse,
}

impl Connections {
    #[allow(
        clippy::trivially_copy_pass_by_ref,
        reason = "serde passes a reference"
    )]
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// How an app keeps its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum StateKind {
    /// It keeps none.
    None,
    /// In memory: it is rebuilt by replaying all calls.
    #[default]
    Memory,
    /// On disk, with the ordinal of the last call and its response.
    Durable,
    /// In files: it is rebuilt from a snapshot of them, and by replaying the later calls.
    Directory,
}

impl StateKind {
    /// Whether each new process of the app starts from a known state and is sent the later calls.
    pub const fn is_replayed(self) -> bool {
        matches!(self, Self::Memory | Self::Directory)
    }
}

fn default_app_timeout() -> Duration {
    Duration::from_secs(30)
}
