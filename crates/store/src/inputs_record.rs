//! The files that bind a replica's data to the inputs that its app ran with: the start time and the
//! shared secret. With other inputs, a replay would build another state.
//!
//! Whoever creates a service may write the start time beside the secret. Each replica pins it
//! beside its keys, and from then on only the pin counts.

use std::path::Path;

use byzantine_base::error::SidecarError;
use byzantine_config::{Config, Seal};
use byzantine_determinism::Secret;
use byzantine_proof::Digest;

use crate::pins::{self, shared};

/// The start time in milliseconds since 1970, beside the secret and beside the keys.
const START: &str = "start";

/// Beside the keys: the fingerprint of the secret.
const FINGERPRINT: &str = "secret-fingerprint";

/// Beside the secret: the fingerprint of a lost secret that it is meant to replace.
const REPLACES: &str = "replaces";

/// No valid record is this long.
const MAX_RECORD_BYTES: u64 = 128;

/// Replaces the configuration's start time with the one that counts. Changes nothing on disk.
pub fn apply(mut config: Config) -> Result<Config, SidecarError> {
    let meaning = "a time in milliseconds since 1970";
    let start = pins::pinned_number(&config, START, MAX_RECORD_BYTES, meaning)?;
    if let Some((determinism, start)) = config.app.determinism.as_mut().zip(start) {
        determinism.start = start;
    }
    Ok(config)
}

/// Pins the start time. A replica that enrols also pins the secret, because an operator generates a
/// new one if it finds none. A label with a seal is the pin of its version's secret.
pub fn pin(config: &Config) -> Result<(), SidecarError> {
    if let Some(determinism) = &config.app.determinism {
        keep(&config.keys.join(START), &determinism.start.to_string())?;
    }
    if config.enrolment.is_some() && !is_sealed(config) {
        let fingerprint = fingerprint(&config.app.secret)?;
        keep(&config.keys.join(FINGERPRINT), &fingerprint)?;
    }
    Ok(())
}

/// Why the replica must not run with its secret, if it has run with another.
pub fn foreign_secret(config: &Config) -> Result<Option<String>, SidecarError> {
    let pinned = read(&config.keys.join(FINGERPRINT))?;
    let Some(pinned) = pinned.filter(|_| !is_sealed(config)) else {
        return Ok(None);
    };
    if pinned == fingerprint(&config.app.secret)? || replaces(config, &pinned)? {
        return Ok(None);
    }
    Ok(Some(format!(
        "the randomness secret differs from the one that this volume was written with \
         (fingerprint {pinned}), so a replay would build another state. Next: restore the \
         service's original Secret while all its pods are stopped"
    )))
}

/// Whether the secret is declared to replace the lost one with this fingerprint.
pub(super) fn replaces(config: &Config, fingerprint: &str) -> Result<bool, SidecarError> {
    Ok(read(&shared(config).join(REPLACES))?.as_deref() == Some(fingerprint))
}

fn is_sealed(config: &Config) -> bool {
    Seal::of_label(config.app.label()).is_some()
}

/// Identifies a secret without revealing it or anything that is derived from it.
fn fingerprint(secret: &Path) -> Result<String, SidecarError> {
    let purpose = Digest::of(b"byzantine secret fingerprint");
    let seed = Secret::read(secret)?.seed(purpose.as_bytes());
    Ok(Digest::of(&seed).to_string())
}

fn read(path: &Path) -> Result<Option<String>, SidecarError> {
    pins::read(path, MAX_RECORD_BYTES)
}

fn keep(path: &Path, text: &str) -> Result<(), SidecarError> {
    if read(path)?.as_deref() == Some(text) {
        return Ok(());
    }
    pins::write(path, text)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::json;

    use super::*;

    struct Replica(tempfile::TempDir);

    impl Replica {
        fn new() -> Self {
            let replica = Self(tempfile::tempdir().unwrap());
            fs::create_dir(replica.0.path().join("keys")).unwrap();
            replica.write("secret", &"5".repeat(64));
            replica
        }

        fn write(&self, name: &str, text: &str) {
            fs::write(self.0.path().join(name), text).unwrap();
        }

        fn config(&self, start: u64) -> Config {
            let path = |name: &str| self.0.path().join(name);
            let config = json!({
                "replica": 0, "membership": "m", "keys": path("keys"), "data": path("data"),
                "listen": {"http": "127.0.0.1:0", "peer": "127.0.0.1:0", "admin": "127.0.0.1:0"},
                "peers": [],
                "app": {
                    "address": "127.0.0.1:1", "secret": path("secret"),
                    "determinism": {"library": "l", "page": "p", "start": start},
                },
                "enrolment": {"url": "u", "caFile": "c", "tokenFile": "t", "service": "a.b.c"},
            });
            serde_json::from_value(config).unwrap()
        }

        /// Starts with that time in the configuration, and returns the time that the app sees.
        fn start(&self, configured: u64) -> u64 {
            let config = apply(self.config(configured)).unwrap();
            pin(&config).unwrap();
            config.app.determinism.unwrap().start
        }
    }

    #[test]
    fn a_new_replica_takes_the_time_beside_the_secret_and_keeps_it() {
        let replica = Replica::new();
        replica.write(START, "\u{feff}100\r\n");
        assert_eq!(replica.start(7), 100);
        replica.write(START, "200\n");
        assert_eq!(replica.start(8), 100);
    }

    #[test]
    fn a_replica_of_an_earlier_release_keeps_the_time_of_its_configuration() {
        for trace in ["keys/has-voted", "data/ledger.redb"] {
            let replica = Replica::new();
            fs::create_dir(replica.0.path().join("data")).unwrap();
            replica.write(trace, "");
            replica.write(START, "100\n");
            assert_eq!((replica.start(7), replica.start(8)), (7, 7), "{trace}");
        }
    }

    #[test]
    fn an_invalid_time_is_refused() {
        for text in ["", "-1", "2026-01-01", &"9".repeat(5000)] {
            let replica = Replica::new();
            replica.write(START, text);
            let error = apply(replica.config(7)).unwrap_err().to_string();
            assert!(error.contains("not a time in milliseconds"), "{error}");
        }
    }

    #[test]
    fn an_aborted_rotation_leaves_the_pin_of_the_first_secret() {
        let replica = Replica::new();
        replica.start(7);
        replica.write("secret-g1e0", &"6".repeat(64));
        let mut rotated = replica.config(7);
        rotated.app.secret.set_file_name("secret-g1e0");
        assert!(foreign_secret(&rotated).unwrap().is_some());
        rotated.app.version = Some("v2.g1e0.memory-s1a2b3c4d".to_owned());
        assert_eq!(foreign_secret(&rotated).unwrap(), None);
        pin(&rotated).unwrap();
        assert_eq!(foreign_secret(&replica.config(7)).unwrap(), None);
    }

    #[test]
    fn another_secret_is_refused_unless_it_names_the_one_that_it_replaces() {
        let replica = Replica::new();
        let foreign = || foreign_secret(&replica.config(7)).unwrap();
        replica.start(7);
        assert_eq!(foreign(), None);
        let original = fingerprint(&replica.0.path().join("secret")).unwrap();

        replica.write("secret", &"6".repeat(64));
        replica.write(REPLACES, "anything");
        assert!(foreign().unwrap().contains(&original));
        replica.write(REPLACES, &original);
        assert_eq!(foreign(), None);

        replica.start(7);
        replica.write(REPLACES, "");
        assert_eq!(foreign(), None);
    }
}
