//! The files that keep a replica from changing the rule by which it places restart points.
//!
//! Whoever creates a service may write the default of `restartAtMost` beside the secret. Each new
//! replica pins it beside its keys, and from then on only the pin counts. Each app version also
//! records the rule that it runs with, unless that is the exact one.

use byzantine_base::config::{ConfigError, StateDirectory};
use byzantine_base::error::SidecarError;
use byzantine_config::Config;

use super::directory_snapshots::STORE;
use super::pins::{pinned_number, read, write};
use super::record::may_exist;
use super::versions::{self, OUTCOMES};

const DEFAULT: &str = StateDirectory::AT_MOST_RECORD;

/// In a version's store: `restartEvery` and `restartAtMost`.
const RULE: &str = "restart-rule";

/// No valid record is this long.
const MAX_RECORD_BYTES: u64 = 64;

/// The settings of a `Directory` app, with the `restart_at_most` that counts. Changes nothing on disk.
pub fn settings(config: &Config) -> Result<Option<StateDirectory>, SidecarError> {
    let Some(mut settings) = config.directory.clone() else {
        return Ok(None);
    };
    settings.restart_at_most = settings.forced_after(default_of(config)?);
    Ok(Some(settings))
}

/// Pins the service's default. The replica must not have written any data since it last started.
pub fn pin_default(config: &Config) -> Result<(), SidecarError> {
    let path = config.keys.join(DEFAULT);
    match default_of(config)? {
        Some(calls) if !path.exists() => write(&path, &calls.to_string()),
        _ => Ok(()),
    }
}

/// Records the rule of this sidecar's app version, whose store exists, or refuses a changed one.
pub fn pin_rule(config: &Config) -> Result<(), SidecarError> {
    let Some(settings) = settings(config)? else {
        return Ok(());
    };
    let (every, at_most) = (settings.restart_every, settings.restart_at_most);
    let rule = at_most.map(|at_most| format!("{every} {at_most}"));
    if pin_in_version(config, RULE, rule)? {
        return Ok(());
    }
    Err(SidecarError::Config(ConfigError::Field {
        field: "directory.restartAtMost",
        found: at_most.unwrap_or(every).to_string(),
        rule: "this app version has run with another restart rule, and a replay must find the \
               same restart points; restore its restartEvery and restartAtMost, which its file \
               directory-snapshots/restart-rule names unless the rule was exact",
    }))
}

/// Records a setting in the store of this sidecar's app version. False if it has run with another.
pub(super) fn pin_in_version(
    config: &Config,
    name: &str,
    setting: Option<String>,
) -> Result<bool, SidecarError> {
    let version = versions::directory(&config.data, config.app.label());
    let path = version.join(STORE).join(name);
    match (read(&path, MAX_RECORD_BYTES)?, setting) {
        (None, Some(text)) if !may_exist(&version.join(OUTCOMES)) => {
            write(&path, &text).map(|()| true)
        }
        (recorded, setting) => Ok(recorded == setting),
    }
}

pub(super) fn default_of(config: &Config) -> Result<Option<u64>, SidecarError> {
    pinned_number(config, DEFAULT, MAX_RECORD_BYTES, "a number of calls")
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::{Value, json};

    use super::*;

    struct Replica(tempfile::TempDir);

    impl Replica {
        fn new() -> Self {
            let replica = Self(tempfile::tempdir().unwrap());
            fs::create_dir(replica.0.path().join("keys")).unwrap();
            fs::create_dir_all(replica.0.path().join("data").join(STORE)).unwrap();
            replica
        }

        fn write(&self, name: &str, text: &str) {
            fs::write(self.0.path().join(name), text).unwrap();
        }

        /// Starts with these settings, and returns the `restartAtMost` that counts.
        fn start(&self, mut directory: Value) -> Result<Option<u64>, String> {
            let path = |name: &str| self.0.path().join(name);
            directory["roots"] = json!([]);
            (directory["control"], directory["displaced"]) = (json!("c"), json!("d"));
            let config = json!({
                "replica": 0, "membership": "m", "keys": path("keys"), "data": path("data"),
                "listen": {"http": "127.0.0.1:0", "peer": "127.0.0.1:0", "admin": "127.0.0.1:0"},
                "peers": [], "app": {"address": "127.0.0.1:1", "secret": path("secret")},
                "directory": directory,
            });
            let config = serde_json::from_value(config).unwrap();
            pin_default(&config).map_err(|it| it.to_string())?;
            self.write("data/ledger.redb", "");
            pin_rule(&config).map_err(|it| it.to_string())?;
            self.write("data/outcomes", "");
            Ok(settings(&config).unwrap().unwrap().restart_at_most)
        }
    }

    #[test]
    fn a_new_replica_takes_the_default_beside_the_secret_and_keeps_it() {
        let replica = Replica::new();
        replica.write(DEFAULT, "\u{feff}50000\r\n");
        assert_eq!(replica.start(json!({})), Ok(Some(50_000)));
        fs::remove_file(replica.0.path().join(DEFAULT)).unwrap();
        assert_eq!(replica.start(json!({})), Ok(Some(50_000)));
    }

    #[test]
    fn a_replica_that_has_run_without_a_default_stays_exact() {
        for trace in ["keys/has-voted", "data/ledger.redb"] {
            let replica = Replica::new();
            replica.write(trace, "");
            replica.write(DEFAULT, "50000\n");
            assert_eq!(replica.start(json!({})), Ok(None), "{trace}");
        }
    }

    #[test]
    fn a_version_that_has_run_refuses_another_rule() {
        let exact = json!({"restartEvery": 10});
        let idle = |every, at_most| json!({"restartEvery": every, "restartAtMost": at_most});
        for (first, then, is_same) in [
            (exact.clone(), idle(10, 10), true),
            (idle(10, 30), idle(10, 30), true),
            (exact.clone(), idle(10, 30), false),
            (idle(10, 30), exact, false),
            (idle(10, 30), idle(10, 31), false),
            (idle(10, 30), idle(11, 30), false),
        ] {
            let replica = Replica::new();
            let before = replica.start(first.clone());
            match replica.start(then) {
                Ok(at_most) => assert!(is_same && before == Ok(at_most), "{first}"),
                Err(why) => assert!(!is_same && why.contains("another restart rule"), "{why}"),
            }
            assert_eq!(replica.start(first), before);
        }
    }

    #[test]
    fn an_invalid_default_is_refused() {
        for text in ["", "-1", "many", &"9".repeat(5000)] {
            let replica = Replica::new();
            replica.write(DEFAULT, text);
            let why = replica.start(json!({})).unwrap_err();
            assert!(why.contains("not a number of calls"), "{why}");
        }
    }
}
