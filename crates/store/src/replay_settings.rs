//! What a replay needs besides the log, and the document in which a public gateway states it.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_base::config::{
    App, AppState, Behavior, Config, ConfigError, Determinism, Http, StateDirectory, StateRoot,
};
use byzantine_base::error::SidecarError;
use byzantine_behavior::LibraryVersion;
use byzantine_config::{Connections, ReaderPaths, Seal};
use byzantine_determinism::Secret;
use byzantine_proof::Digest;
use serde::{Deserialize, Serialize};

use super::directory_snapshots::SkippedPoints;
use super::ledger::Ledger;
use super::{inputs_record, reader_record, restart_record, version_settings, versions};
use crate::behavior_record;

/// Beside the secret: the digests of the project and of the seed, if `byz run` has recorded them.
pub const BASE_DIGESTS: &str = "base-digests";

/// The secret of every service with a public ledger.
pub const PUBLIC_SECRET: [u8; 32] = [0; 32];

/// The longest description of a ledger.
pub const MAX_DESCRIPTION_BYTES: usize = 64 << 10;

/// Where a ledger ends, and how its calls were made. Nobody has signed any of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LedgerDescription {
    /// The last sequence.
    pub sequence: u64,
    /// The first sequence whose requests and responses are kept.
    pub first_bodies: u64,
    /// The settings.
    pub settings: ReplaySettings,
}

/// The settings that decide what an app receives, as of configuration 0. An unknown one is refused,
/// because a replay without it could blame a correct service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReplaySettings {
    /// The behavior version that the service was created with.
    pub behavior: u32,
    /// The agreed time of the app's first start, if its time and randomness are provided.
    pub start: Option<u64>,
    /// What the app keeps.
    pub state: AppState,
    /// The path of its health checks.
    pub health_path: Option<String>,
    /// The calls after which a restart point of a `Directory` app is due.
    pub restart_every: Option<u64>,
    /// The calls after which it waits no longer for an idle moment; `None` under the exact rule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_at_most: Option<u64>,
    /// The files that are deleted at a restart point.
    pub exclude: Vec<String>,
    /// The HTTP settings.
    pub http: Http,
    /// The digests of the project and of the seed, in hexadecimal.
    pub base: Option<[String; 2]>,
    /// The restart points at which the app was not restarted, by their last calls.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped_points: Vec<RangeInclusive<u64>>,
    /// Present if the other settings are those of a version with a seal: the seal that the versions
    /// without one would have had, or nothing if that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_seal: Option<String>,
    /// Present if the other settings are those of a version with a seal: the `restartAtMost` of the
    /// versions whose seals state none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_at_most: Option<u64>,
    /// The requests that run on readers, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reader_paths: Option<ReaderPaths>,
    /// The reader paths of other versions, as far as the replica knows them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    other_reader_paths: Vec<ReaderPaths>,
    /// How the replica's current version spreads calls over connections. No label states it, so it is
    /// assumed for the other versions too.
    #[serde(default, skip_serializing_if = "is_per_call")]
    pub connections: Connections,
    /// The data directory that records the skipped points, if it is local.
    #[serde(skip)]
    data: Option<PathBuf>,
}

impl LedgerDescription {
    /// Describes a ledger as it is now.
    pub fn new(ledger: &Ledger, mut settings: ReplaySettings) -> Self {
        let sequence = ledger.sequence().0;
        if let Some(data) = settings.data.take() {
            let skipped = |it: PathBuf| SkippedPoints::load(&it).runs().to_vec();
            settings.skipped_points = versions::directories(&data).flat_map(skipped).collect();
        }
        Self {
            sequence,
            first_bodies: ledger.first_bodies().0.max(1),
            settings,
        }
    }

    /// Reads the document that [`LedgerDescription::to_json`] writes.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        if bytes.len() > MAX_DESCRIPTION_BYTES {
            return Err(format!("it is longer than {MAX_DESCRIPTION_BYTES} bytes"));
        }
        let description: Self = serde_json::from_slice(bytes).map_err(|it| it.to_string())?;
        let settings = &description.settings;
        if Behavior::from_number(settings.behavior).is_none() {
            return Err(format!("behavior version {} is unknown", settings.behavior));
        }
        let mut config = settings.config(Path::new(""), 0, Duration::from_secs(1));
        if let Some(directory) = &mut config.directory {
            // The roots are the auditor's own, and the check needs one.
            directory.roots = vec![StateRoot::new("app", "app".into(), None)];
        }
        let paths = (settings.reader_paths.iter()).chain(&settings.other_reader_paths);
        let checks = paths.map(ReaderPaths::check).chain([config.check()]);
        (checks.collect::<Result<(), _>>()).map_err(|error| error.to_string())?;
        Ok(description)
    }

    /// The document.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("text and numbers always serialise")
    }
}

impl ReplaySettings {
    /// The settings of the replica with this configuration. Changes nothing on disk.
    pub fn of(config: &Config) -> Result<Self, SidecarError> {
        let config = inputs_record::apply(config.clone())?;
        let directory = restart_record::settings(&config)?;
        let (directory, seal) = (directory.as_ref(), Seal::of_label(config.app.label()));
        let mut other_reader_paths = reader_record::known(&config.data);
        other_reader_paths.retain(|it| Some(it) != config.reader_paths());
        Ok(Self {
            reader_paths: config.reader_paths().cloned(),
            other_reader_paths,
            connections: config.connections,
            behavior: behavior_record::of(&config)?.number(),
            start: config.app.determinism.as_ref().map(|it| it.start),
            restart_every: directory.map(|it| it.restart_every),
            restart_at_most: directory.and_then(|it| it.restart_at_most),
            exclude: directory.map_or_default(|it| it.exclude.clone()),
            base: base_digests(&config.app.secret.with_file_name(BASE_DIGESTS)),
            skipped_points: Vec::new(),
            default_at_most: restart_record::default_of(&config)?.filter(|_| seal.is_some()),
            first_seal: seal.map(|_| {
                let seal = version_settings::first_seal(&config.data);
                seal.map_or_default(|it| it.to_string())
            }),
            data: directory.map(|_| config.data.clone()),
            state: config.app.state,
            health_path: config.app.health_path,
            http: config.http,
        })
    }

    /// The settings that a gateway publishes. A service with a secret of its own was not created
    /// with a public ledger, and its clients have not agreed to one.
    pub fn published(config: &Config) -> Result<Option<Self>, SidecarError> {
        if !config.http.public_ledger {
            return Ok(None);
        }
        if *Secret::read(&config.app.secret)?.to_hex() != *Secret::new(PUBLIC_SECRET).to_hex() {
            return Err(SidecarError::Config(ConfigError::Field {
                field: "http.publicLedger",
                found: true.to_string(),
                rule: "only a service that was created with it may publish its ledger; remove it, \
                       or create a new service whose app.secret is 64 zeros",
            }));
        }
        Self::of(config).map(Some)
    }

    /// The seal of the version with this label, if it has one or would have had a known one.
    pub fn seal_of(&self, label: &str) -> Option<Seal> {
        Seal::of_label(label).or_else(|| Seal::parse(self.first_seal.as_ref()?))
    }

    /// The settings of the version with this label; `None` if they may be other ones.
    pub fn of_version(&self, label: &str) -> Option<Self> {
        let mut settings = self.clone();
        let Some(seal) = self.seal_of(label) else {
            let is_certain = self.first_seal.is_none() || !self.state.kind.is_replayed();
            return is_certain.then_some(settings);
        };
        settings.state.kind = seal.kind();
        settings.restart_every = seal.restarts().map(|(every, _)| every);
        settings.restart_at_most = None;
        let mut known = self.reader_paths.iter().chain(&self.other_reader_paths);
        settings.reader_paths = match seal.readers() {
            Some(named) => Some(known.find(|it| it.fingerprint() == named)?.clone()),
            None => None,
        };
        if let Some((every, at_most)) = seal.restarts() {
            let mut stated = StateDirectory::default();
            (stated.restart_every, stated.restart_at_most) = (every, at_most);
            settings.restart_at_most = stated.forced_after(self.default_at_most);
            settings.state.snapshot_path = None;
        }
        Some(settings)
    }

    /// The library of the version with this label.
    pub fn library(&self, label: &str) -> LibraryVersion {
        self.behavior().library(label)
    }

    /// The behavior version that the service was created with.
    pub const fn behavior(&self) -> Behavior {
        match Behavior::from_number(self.behavior) {
            Some(known) => known,
            None => Behavior::LATEST,
        }
    }

    /// The configuration of a replay that has its files in `place`, and an app on a local port. A
    /// `Directory` app has no roots yet.
    pub fn config(&self, place: &Path, port: u16, timeout: Duration) -> Config {
        let determinism = |start| Determinism {
            library: place.join("libbyzantine.so"),
            page: place.join("page"),
            start,
        };
        let app = App {
            address: format!("127.0.0.1:{port}"),
            instance_file: Some(place.join("instance")),
            health_path: self.health_path.clone(),
            timeout,
            concurrent_reads: false,
            read_only_paths: Vec::new(),
            tentative_execution: false,
            secret: place.join("secret"),
            determinism: self.start.map(determinism),
            state: self.state.clone(),
            version: None,
        };
        Config {
            replica: 0,
            membership: place.join("membership"),
            keys: place.join("keys"),
            data: place.join("ledger"),
            http: self.http.clone(),
            directory: self.restart_every.map(|restart_every| {
                let mut directory = StateDirectory {
                    control: place.join("control.sock"),
                    displaced: place.join("displaced"),
                    ..StateDirectory::default()
                };
                directory.exclude.clone_from(&self.exclude);
                directory.restart_every = restart_every;
                directory.restart_at_most = self.restart_at_most;
                directory
            }),
            ..Config::new(app)
        }
    }
}

#[allow(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_per_call(connections: &Connections) -> bool {
    *connections == Connections::PerCall
}

fn base_digests(path: &Path) -> Option<[String; 2]> {
    let metadata = std::fs::metadata(path).ok();
    metadata.filter(|it| it.is_file() && it.len() <= 256)?;
    let text = std::fs::read_to_string(path).ok()?;
    let (project, seed) = text.trim().split_once(' ')?;
    let valid = Digest::from_hex(project).and(Digest::from_hex(seed));
    valid.map(|_| [project.to_owned(), seed.to_owned()])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Old data: the description of a ledger from an earlier service.
    const DOCUMENT: &str = r#"{"sequence":7,"firstBodies":1,"settings":{"behavior":2,"start":5,
        "state":{"type":"Directory"},"healthPath":"/up","restartEvery":10,"exclude":["*.log"],
        "http":{"maxBodyBytes":99,"publicLedger":true},"base":null}}"#;

    /// Old data: edits of that description.
    #[test]
    fn settings_that_no_sidecar_accepts_are_refused() {
        assert!(LedgerDescription::parse(DOCUMENT.as_bytes()).is_ok());
        for (from, to, cause) in [
            ("\"behavior\":2", "\"behavior\":0", "version 0 is unknown"),
            ("\"behavior\":2", "\"behavior\":99", "version 99 is unknown"),
            ("\"restartEvery\":10", "\"restartEvery\":0", "restartEvery"),
            ("\"restartEvery\":10", "\"restartEvery\":null", "Directory"),
            (":10,", ":10,\"restartAtMost\":9,", "restartAtMost"),
            ("99", "0", "maxBodyBytes"),
            ("/up", "up", "healthPath"),
            ("\"base\"", "\"newer\"", "unknown field `newer`"),
            ("null", &" ".repeat(MAX_DESCRIPTION_BYTES), "longer than"),
        ] {
            let error = LedgerDescription::parse(DOCUMENT.replace(from, to).as_bytes());
            assert!(error.clone().unwrap_err().contains(cause), "{error:?}");
        }
    }

    #[test]
    fn each_version_has_the_settings_of_its_seal_or_none() {
        let mut settings = LedgerDescription::parse(DOCUMENT.as_bytes())
            .unwrap()
            .settings;
        let interval = |it: &ReplaySettings, label| Some(it.of_version(label)?.restart_every);
        assert_eq!(interval(&settings, "initial"), Some(Some(10)));
        assert_eq!(interval(&settings, "v2.dir-20-s1a2b3c4d"), Some(Some(20)));
        settings.first_seal = Some("memory-s1a2b3c4d".to_owned());
        assert_eq!(interval(&settings, "initial"), Some(None));
        settings.first_seal = Some(String::new());
        assert_eq!(interval(&settings, "initial"), None);
    }

    #[test]
    fn a_version_with_readers_has_the_paths_that_its_seal_names_or_no_settings() {
        let known = r#""readerPaths":["/a"],"otherReaderPaths":[["/"]],"base""#;
        let document = DOCUMENT.replace("\"base\"", known);
        let read = LedgerDescription::parse(document.as_bytes()).unwrap();
        let paths = |label| Some(read.settings.of_version(label)?.reader_paths);
        let all = Some(ReaderPaths::default());
        assert_eq!(paths("v2.dir-20-r8a5eda-s1a2b3c4d"), Some(all));
        assert_eq!(paths("v2.dir-20-s1a2b3c4d"), Some(None));
        assert_eq!(paths("v2.dir-20-r000000-s1a2b3c4d"), None);
    }

    #[test]
    fn connections_are_stated_only_if_they_are_reused() {
        let mut read = LedgerDescription::parse(DOCUMENT.as_bytes()).unwrap();
        assert!(!read.to_json().contains("connections"));
        read.settings.connections = Connections::Reuse;
        assert_eq!(
            LedgerDescription::parse(read.to_json().as_bytes()),
            Ok(read)
        );
    }

    #[test]
    fn a_mutated_document_is_refused_or_survives_a_round_trip() {
        let (mut random, mut accepted) = (fastrand::Rng::with_seed(38), 0);
        for _ in 0..5000 {
            let mut bytes = DOCUMENT.as_bytes().to_vec();
            for _ in 0..random.usize(1..3) {
                let place = random.usize(..bytes.len());
                bytes[place] = random.choice(*b"019 \"{}[],:-a/").unwrap();
            }
            if let Ok(read) = LedgerDescription::parse(&bytes) {
                let again = LedgerDescription::parse(read.to_json().as_bytes());
                assert_eq!(again, Ok(read));
                accepted += 1;
            }
        }
        assert!((50..2500).contains(&accepted), "{accepted}");
    }
}
