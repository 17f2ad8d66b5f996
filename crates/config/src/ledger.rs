//! How much of its history a ledger keeps.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::error::{ConfigError, refused};
use crate::sections::Http;

/// The section `ledger`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Ledger {
    /// Whether old entries are deleted.
    pub history: History,
    /// The directory to which entries are written before they are deleted; one per replica.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive: Option<PathBuf>,
}

/// Whether a ledger deletes old entries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum History {
    /// Every entry stays.
    #[default]
    Keep,
    /// Entries are deleted once no replay and no retry can need them.
    Bounded,
}

impl Ledger {
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn check(&self, http: &Http) -> Result<(), ConfigError> {
        match (self.history, &self.archive) {
            (History::Bounded, _) if http.public_ledger => {
                let rule = "http.publicLedger publishes every entry from the first, so use Keep";
                Err(refused("ledger.history", &"Bounded", rule))
            }
            (History::Keep, Some(archive)) => {
                let rule = "only deleted entries are archived; set ledger.history to Bounded, or \
                            remove the field";
                Err(refused("ledger.archive", &archive.display(), rule))
            }
            (_, Some(archive)) if archive.as_os_str().is_empty() => {
                let rule = "name a directory, or remove the field";
                Err(refused("ledger.archive", &"empty", rule))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Config;

    const LEAST: &str = "
replica: 1
membership: m
keys: k
data: d
listen: {http: '127.0.0.1:0', peer: '127.0.0.1:0', admin: '127.0.0.1:0'}
peers: []
app: {address: '127.0.0.1:8080', secret: s}
";

    fn config(more: &str) -> Config {
        serde_yaml::from_str(&format!("{LEAST}{more}")).unwrap()
    }

    #[test]
    fn the_section_is_written_only_if_it_is_used() {
        let written = |more| serde_json::to_value(config(more)).unwrap();
        assert_eq!(config("").ledger.history, History::Keep);
        assert_eq!(written("ledger: {history: Keep}").get("ledger"), None);
        let bounded = written("ledger: {history: Bounded}");
        assert_eq!(bounded["ledger"].to_string(), r#"{"history":"Bounded"}"#);
    }

    #[test]
    fn settings_that_contradict_each_other_are_refused() {
        let archived = config("ledger: {history: Bounded, archive: a}");
        archived.check().unwrap();
        config("http: {publicLedger: true}").check().unwrap();
        let cases = [
            ("ledger: {archive: a}", "set ledger.history to Bounded"),
            (
                "ledger: {history: Bounded, archive: ''}",
                "name a directory",
            ),
            (
                "ledger: {history: Bounded}\nhttp: {publicLedger: true}",
                "use Keep",
            ),
        ];
        for (more, advice) in cases {
            let error = config(more).check().unwrap_err().to_string();
            assert!(error.contains(advice), "{error}");
        }
    }
}
