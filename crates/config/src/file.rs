//! Writes a configuration, in the one form that a manifest gives it.
//!
//! The operator hashes this text into each pod's revision, so any change of form replaces every
//! pod. Keys are sorted, absent values are left out, and durations keep the manifest's spelling.

use std::time::Duration;

use serde::ser::Error as _;
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::config::{Config, UNNUMBERED};
use crate::state_directory::DEFAULT_RESTART_EVERY;

/// A configuration that is about to be written. Its writers set the fields of [`Config`]:
///
/// ```
/// fn place(file: &mut byzantine_config::ConfigFile) {
///     file.config.app.instance_file = Some("app.instance".into());
/// }
/// ```
///
/// So a misspelled setting does not compile:
///
/// ```compile_fail,E0609
/// fn place(file: &mut byzantine_config::ConfigFile) {
///     file.config.app.instance_flie = Some("app.instance".into());
/// }
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigFile {
    /// The settings.
    pub config: Config,
    spelling: Spelling,
}

/// How a manifest wrote the settings that have several spellings, such as `90s` and `1m 30s`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Spelling {
    /// `app.timeout`.
    pub app_timeout: Option<String>,
    /// `http.keyRetention`.
    pub key_retention: Option<String>,
    /// `consensus.requestTimeout`.
    pub request_timeout: Option<String>,
    /// `consensus.clockBound`.
    pub clock_bound: Option<String>,
    /// `storage.keepBodies`.
    pub keep_bodies: Option<String>,
    /// `directory.stopGrace`.
    pub stop_grace: Option<String>,
    /// Whether `directory.restartEvery` is written even if it has its default.
    pub states_restart_every: bool,
}

impl ConfigFile {
    /// The file with these settings. A spelling is used while it means its setting's value.
    pub const fn new(config: Config, spelling: Spelling) -> Self {
        Self { config, spelling }
    }

    fn respell(&self, document: &mut Value) {
        let (config, spelling) = (&self.config, &self.spelling);
        let grace = config.directory.as_ref().map(|it| it.stop_grace);
        #[rustfmt::skip]
        let durations: [(_, _, Option<Duration>, _); 6] = [
            ("app", "timeout", Some(config.app.timeout), &spelling.app_timeout),
            ("http", "keyRetention", Some(config.http.key_retention), &spelling.key_retention),
            ("consensus", "requestTimeout", Some(config.consensus.request_timeout), &spelling.request_timeout),
            ("consensus", "clockBound", Some(config.consensus.clock_bound), &spelling.clock_bound),
            ("storage", "keepBodies", Some(config.storage.keep_bodies), &spelling.keep_bodies),
            ("directory", "stopGrace", grace, &spelling.stop_grace),
        ];
        for (section, key, value, text) in durations {
            // A text that is no duration is passed on too, so that the sidecar refuses it.
            if let (Some(value), Some(text)) = (value, text)
                && !humantime::parse_duration(text).is_ok_and(|meant| meant != value)
            {
                document[section][key] = text.as_str().into();
            }
        }
    }

    fn omit_unset(&self, document: &mut Value) {
        let config = &self.config;
        if config.replica == UNNUMBERED {
            document["replica"].take();
        }
        if config.http.loopback_ports.is_empty() {
            document["http"]["loopbackPorts"].take();
        }
        let interval = config.directory.as_ref().map(|it| it.restart_every);
        if interval == Some(DEFAULT_RESTART_EVERY) && !self.spelling.states_restart_every {
            document["directory"]["restartEvery"].take();
        }
        remove_nulls(document);
    }
}

impl Serialize for ConfigFile {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut document = serde_json::to_value(&self.config).map_err(S::Error::custom)?;
        self.respell(&mut document);
        self.omit_unset(&mut document);
        document.serialize(serializer)
    }
}

fn remove_nulls(value: &mut Value) {
    if let Value::Object(fields) = value {
        fields.retain(|_, value| !value.is_null());
        fields.values_mut().for_each(remove_nulls);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "\
app:
  address: a:1
  concurrentReads: false
  secret: s
  state:
    type: Directory
  timeout: 90s
consensus:
  checkpointInterval: 128
  clockBound: 1000ms
  requestTimeout: 2000ms
data: d
directory:
  control: c
  displaced: d
  roots: []
  stopGrace: 10000ms
http:
  corsAllowOrigins: []
  dropRequestHeaders: []
  dropResponseHeaders: []
  keyRetention: 60m
  maxBodyBytes: 1
  unorderedPaths: []
keys: k
listen:
  admin: 0.0.0.0:3
  http: 0.0.0.0:1
  peer: 0.0.0.0:2
log:
  format: json
  level: info
membership: m
peers: []
proofs:
  transport: Auto
storage:
  keepBodies: 24h
";

    fn file() -> ConfigFile {
        let text = |text: &str| Some(text.to_owned());
        let spelling = Spelling {
            app_timeout: text("90s"),
            key_retention: text("60m"),
            request_timeout: text("2000ms"),
            clock_bound: text("1000ms"),
            keep_bodies: text("24h"),
            stop_grace: text("10000ms"),
            states_restart_every: false,
        };
        ConfigFile::new(serde_yaml::from_str(TEXT).unwrap(), spelling)
    }

    #[test]
    fn a_file_keeps_its_spelling_and_gains_no_default() {
        assert_eq!(serde_yaml::to_string(&file()).unwrap(), TEXT);
    }

    #[test]
    fn every_later_assignment_reaches_the_file() {
        let mut file = file();
        file.config.replica = 0;
        file.config.app.timeout = Duration::from_secs(5);
        file.config.http.loopback_ports = vec![8080];
        file.config.directory.as_mut().unwrap().restart_every = 10;
        let text = serde_json::to_string(&file).unwrap();
        assert_eq!(serde_json::from_str::<Config>(&text).unwrap(), file.config);
    }

    #[test]
    fn a_stated_default_is_written_and_an_invalid_duration_is_not_replaced() {
        let mut file = file();
        file.spelling.states_restart_every = true;
        file.spelling.stop_grace = Some("soon".to_owned());
        let directory = &serde_json::to_value(&file).unwrap()["directory"];
        assert_eq!(directory["restartEvery"], DEFAULT_RESTART_EVERY);
        assert_eq!(directory["stopGrace"], "soon");
    }
}
