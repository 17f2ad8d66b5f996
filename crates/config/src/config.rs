//! The whole configuration, and reading it from a file.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::app::{App, Connections, ReplayCheck};
use crate::enrolment::Enrolment;
use crate::error::{ConfigError, MAX_CONFIG_BYTES};
use crate::ledger::Ledger;
use crate::outbound::Outbound;
use crate::read_paths::ReadPaths;
use crate::readers::{ReaderPaths, Readers};
use crate::sections::{Consensus, Http, Log, Proofs, Storage};
use crate::state_directory::StateDirectory;

/// The number of a replica that was not told its number; no membership is so large.
pub const UNNUMBERED: u8 = u8::MAX;

/// Everything one replica needs to know.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Config {
    /// This replica's number in the membership; may be given with `--replica` instead.
    #[serde(default = "unnumbered")]
    pub replica: u8,
    /// The file with the membership's text; with `enrolment`, where it is kept once learned.
    pub membership: PathBuf,
    /// The directory with the secret keys; with `enrolment`, they are made there at first.
    pub keys: PathBuf,
    /// The directory with journal, ledger and lock; one per replica.
    pub data: PathBuf,
    /// Where to listen.
    pub listen: Listen,
    /// `host:port` of every replica's peer port, by replica number (its own included).
    pub peers: Vec<String>,
    /// The app beside this sidecar.
    pub app: App,
    /// How calls are spread over connections to the app; equal on all replicas of an app version.
    #[serde(default, skip_serializing_if = "Connections::is_default")]
    pub connections: Connections,
    /// How HTTP is treated; equal on all replicas.
    #[serde(default)]
    pub http: Http,
    /// The agreement's clocks; equal on all replicas.
    #[serde(default)]
    pub consensus: Consensus,
    /// How proofs travel.
    #[serde(default)]
    pub proofs: Proofs,
    /// What is kept on disk.
    #[serde(default)]
    pub storage: Storage,
    /// How much of its history the ledger keeps.
    #[serde(default, skip_serializing_if = "Ledger::is_default")]
    pub ledger: Ledger,
    /// The app's connections to other services.
    #[serde(default, skip_serializing_if = "Outbound::is_default")]
    pub outbound: Outbound,
    /// What happens when a replayed write gives another response than the certified one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<ReplayCheck>,
    /// The paths at which a POST only reads.
    #[serde(default, skip_serializing_if = "ReadPaths::is_empty")]
    pub read_paths: ReadPaths,
    /// Whether the snapshots of a `Memory` app with provided randomness hold all of its state, so
    /// that they may replace the requests before them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exact_snapshots: bool,
    /// The files of a `Directory` app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<StateDirectory>,
    /// The processes that serve the reads of such an app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readers: Option<Readers>,
    /// Where the sidecar installs the launcher, the entrypoint of the app's container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub launcher: Option<PathBuf>,
    /// What is logged, and how.
    #[serde(default)]
    pub log: Log,
    /// How to become a member; absent where keys and membership are given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enrolment: Option<Enrolment>,
}

/// The sockets to listen on; port 0 takes a free one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Listen {
    /// The gateway: HTTP/1.1 and h2c for clients.
    pub http: SocketAddr,
    /// The other replicas: TLS 1.3.
    pub peer: SocketAddr,
    /// Read-only administration: metrics, health, status.
    pub admin: SocketAddr,
}

impl Config {
    /// The configuration for this app, with every default. Its paths and addresses are empty.
    pub fn new(app: App) -> Self {
        let nowhere = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        Self {
            replica: UNNUMBERED,
            membership: PathBuf::new(),
            keys: PathBuf::new(),
            data: PathBuf::new(),
            listen: Listen {
                http: nowhere,
                peer: nowhere,
                admin: nowhere,
            },
            peers: Vec::new(),
            app,
            connections: Connections::default(),
            http: Http::default(),
            consensus: Consensus::default(),
            proofs: Proofs::default(),
            storage: Storage::default(),
            ledger: Ledger::default(),
            outbound: Outbound::default(),
            replay: None,
            read_paths: ReadPaths::default(),
            exact_snapshots: false,
            directory: None,
            readers: None,
            launcher: None,
            log: Log::default(),
            enrolment: None,
        }
    }

    /// `replay`, which is `Strict` if replays are blocked: they could otherwise drop acknowledged
    /// writes on all replicas, and go on.
    pub fn replay_check(&self) -> Option<ReplayCheck> {
        let strict = self.outbound.block_replays.then_some(ReplayCheck::Strict);
        self.replay.or(strict)
    }

    /// The requests that run on readers, if there are any.
    pub fn reader_paths(&self) -> Option<&ReaderPaths> {
        self.readers.as_ref().map(|it| &it.paths)
    }

    /// Reads and checks a configuration file. All replicas may share one if `replica` is given.
    ///
    /// # Errors
    /// Any [`ConfigError`].
    pub fn load_for(path: &Path, replica: Option<u8>) -> Result<Self, ConfigError> {
        let mut config: Self = read(path)?;
        config.replica = replica.unwrap_or(config.replica);
        config.check()?;
        Ok(config)
    }
}

/// Reads a configuration file, without checking its values.
///
/// # Errors
/// Any [`ConfigError`] about the file.
pub(crate) fn read<T: DeserializeOwned>(path: &Path) -> Result<T, ConfigError> {
    let unreadable = |source| ConfigError::Unreadable {
        path: path.to_owned(),
        source,
    };
    let bytes = std::fs::metadata(path).map_err(unreadable)?.len();
    if bytes > MAX_CONFIG_BYTES {
        let path = path.to_owned();
        return Err(ConfigError::TooLarge { path, bytes });
    }
    let text = std::fs::read_to_string(path).map_err(unreadable)?;
    let read = match crate::yaml_excess(&text) {
        Some((line, what)) => Err(serde::de::Error::custom(format!("line {line} has {what}"))),
        None => serde_yaml::from_str(&text),
    };
    read.map_err(|source| ConfigError::Malformed {
        path: path.to_owned(),
        source,
    })
}

fn unnumbered() -> u8 {
    UNNUMBERED
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{ProofTransport, StateKind};

    const LEAST: &str = "
replica: 1
membership: m
keys: k
data: d
listen: {http: '127.0.0.1:0', peer: '127.0.0.1:0', admin: '127.0.0.1:0'}
peers: ['a:1', 'b:1', 'c:1', 'd:1']
app: {address: '127.0.0.1:8080', secret: s}
";

    fn load(text: &str) -> Result<Config, ConfigError> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("sidecar.yaml");
        std::fs::write(&path, text).unwrap();
        Config::load_for(&path, None)
    }

    #[test]
    fn absent_fields_have_the_defaults_of_the_resource() {
        let config = load(LEAST).unwrap();
        assert_eq!(config.app.timeout, Duration::from_secs(30));
        assert_eq!(config.app.state.kind, StateKind::Memory);
        assert_eq!(config.consensus.checkpoint_interval, 128);
        assert_eq!(config.http.key_retention, Duration::from_hours(1));
        assert_eq!(config.proofs.transport, ProofTransport::Auto);
    }

    #[test]
    fn json_and_its_own_output_are_read_back() {
        let config = load(LEAST).unwrap();
        let json = serde_json::to_string(&config).unwrap();
        assert_eq!(load(&json).unwrap(), config);
    }

    #[test]
    fn a_shared_file_is_read_for_one_replica() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("sidecar.yaml");
        std::fs::write(&path, LEAST.replace("replica: 1", "")).unwrap();
        assert_eq!(Config::load_for(&path, Some(3)).unwrap().replica, 3);
        let error = Config::load_for(&path, None).unwrap_err().to_string();
        assert!(error.contains("--replica"), "{error}");
    }

    #[test]
    fn wrong_fields_are_named() {
        let cases = [
            ("colour: red", "colour"),
            (
                "consensus: {requestTimeout: soon}",
                "`soon` is not a duration",
            ),
            ("consensus: {requestTimeout: 1us}", "requestTimeout"),
            ("consensus: {checkpointInterval: 1}", "checkpointInterval"),
            ("http: {maxBodyBytes: 0}", "maxBodyBytes"),
            ("http: {maxBodyByte: 9}", "maxBodyByte"),
        ];
        for (line, name) in cases {
            let error = load(&format!("{LEAST}{line}\n")).unwrap_err().to_string();
            assert!(error.contains(name), "{error}");
        }
        let durable = LEAST.replace("secret: s", "secret: s, state: {type: Durable}");
        assert!(
            load(&durable)
                .unwrap_err()
                .to_string()
                .contains("appliedPath")
        );
    }
}
