//! The top level of the configuration as it was released, which is frozen.
//!
//! The programs use its successor, [`byzantine_config::Config`], which has later sections too.

use std::path::{Path, PathBuf};

use byzantine_config::{
    App, ConfigError, Consensus, Enrolment, Http, Listen, Log, Proofs, ReplayCheck, StateDirectory,
    Storage, UNNUMBERED,
};
use byzantine_proof::HttpSettings;
use serde::{Deserialize, Serialize};

use super::behavior::Behavior;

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
    /// What happens when a replayed write gives another response than the certified one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<ReplayCheck>,
    /// The files of a `Directory` app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<StateDirectory>,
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

impl Config {
    /// Reads and checks a configuration file.
    ///
    /// # Errors
    /// Any [`ConfigError`].
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::load_for(path, None)
    }

    /// Reads and checks a configuration file that all replicas share, for the replica of that
    /// number.
    ///
    /// # Errors
    /// Any [`ConfigError`].
    pub fn load_for(path: &Path, replica: Option<u8>) -> Result<Self, ConfigError> {
        let mut config: Self = byzantine_config::read(path)?;
        config.replica = replica.unwrap_or(config.replica);
        config.check()?;
        Ok(config)
    }

    /// Checks what the types cannot say.
    ///
    /// # Errors
    /// [`ConfigError::Field`] names the first field that cannot work.
    pub fn check(&self) -> Result<(), ConfigError> {
        self.successor().check()
    }

    /// The HTTP settings of configuration 0, for a service of this behavior version.
    pub fn http_settings(&self, behavior: Behavior) -> HttpSettings {
        behavior.http_settings(&self.http)
    }

    pub(crate) fn successor(&self) -> byzantine_config::Config {
        self.clone().into()
    }
}

impl From<Config> for byzantine_config::Config {
    fn from(config: Config) -> Self {
        let mut new = Self::new(config.app);
        new.replica = config.replica;
        new.membership = config.membership;
        new.keys = config.keys;
        new.data = config.data;
        new.listen = config.listen;
        new.peers = config.peers;
        new.http = config.http;
        new.consensus = config.consensus;
        new.proofs = config.proofs;
        new.storage = config.storage;
        new.replay = config.replay;
        new.directory = config.directory;
        new.launcher = config.launcher;
        new.log = config.log;
        new.enrolment = config.enrolment;
        new
    }
}

fn unnumbered() -> u8 {
    UNNUMBERED
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use byzantine_config::{ProofTransport, StateKind};

    use super::*;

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
        Config::load(&path)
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
    fn the_successor_reads_a_released_file_alike_and_a_later_section_is_not_dropped() {
        let later = load(&format!("{LEAST}ledger: {{history: Bounded}}")).unwrap_err();
        assert!(later.to_string().contains("`ledger`"), "{later}");
        let converted = byzantine_config::Config::from(load(LEAST).unwrap());
        assert_eq!(converted, serde_yaml::from_str(LEAST).unwrap());
    }

    #[test]
    fn a_shared_file_is_read_for_one_replica() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("sidecar.yaml");
        std::fs::write(&path, LEAST.replace("replica: 1", "")).unwrap();
        assert_eq!(Config::load_for(&path, Some(3)).unwrap().replica, 3);
        let error = Config::load(&path).unwrap_err().to_string();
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
