//! The files that say which requests the versions of an app have left to readers.
//!
//! Each version records the fingerprint of its paths, because a replay with other ones would send the
//! main process other calls. The data directory also lists the paths themselves, for audits.

use std::path::Path;

use byzantine_base::config::ConfigError;
use byzantine_base::error::SidecarError;
use byzantine_config::{Config, ReaderPaths};

use super::pins::{read, write};
use super::restart_record::pin_in_version;

/// In a version's store, the fingerprint; in the data directory, the list.
const RECORD: &str = "reader-paths";

/// The most bytes of the list, from which the oldest paths are dropped.
const MAX_LIST_BYTES: u64 = 32 << 10;

/// Records the paths of this sidecar's app version, whose store exists, or refuses changed ones.
pub fn pin(config: &Config) -> Result<(), SidecarError> {
    let paths = config.reader_paths();
    if !pin_in_version(config, RECORD, paths.map(ReaderPaths::fingerprint))? {
        let entries = paths.map(|it| it.entries().collect::<Vec<_>>().join(" "));
        return Err(SidecarError::Config(ConfigError::Field {
            field: "readers.paths",
            found: entries.unwrap_or_else(|| "nothing".to_owned()),
            rule: "this app version has run with other paths for readers, or without readers, and a \
                   replay must skip the same calls; restore the earlier setting, and change it by a \
                   switch to a new version",
        }));
    }
    let mut all = known(&config.data);
    let Some(paths) = paths.filter(|it| !all.contains(it)) else {
        return Ok(());
    };
    all.push(paths.clone());
    let text = |all: &[ReaderPaths]| serde_json::json!(all).to_string();
    let mut ends = (0..all.len()).map(|first| text(&all[first..]));
    let list = ends.find(|it| (it.len() as u64) < MAX_LIST_BYTES);
    write(&config.data.join(RECORD), &list.unwrap_or_default())
}

/// The paths that this replica has run with, the oldest first.
pub(super) fn known(data: &Path) -> Vec<ReaderPaths> {
    let text = read(&data.join(RECORD), MAX_LIST_BYTES).ok().flatten();
    serde_json::from_str(&text.unwrap_or_default()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::{Value, json};

    use super::*;
    use crate::directory_snapshots::STORE;
    use crate::versions::{self, OUTCOMES};

    /// Starts a version, which then executes calls.
    fn run(data: &Path, label: &str, paths: Option<Value>) -> Result<(), String> {
        let config = json!({
            "membership": "m", "keys": "k", "data": data, "peers": [],
            "listen": {"http": "[::]:1", "peer": "[::]:2", "admin": "[::]:3"},
            "app": {"address": "a:1", "secret": "s", "version": label},
            "readers": paths.map(|it| json!({"paths": it, "processes": []})),
        });
        let version = versions::directory(data, label);
        fs::create_dir_all(version.join(STORE)).unwrap();
        pin(&serde_json::from_value(config).unwrap()).map_err(|it| it.to_string())?;
        fs::write(version.join(OUTCOMES), "").unwrap();
        Ok(())
    }

    #[test]
    fn only_a_new_version_may_have_other_paths() {
        let choices = [None, Some(json!([])), Some(json!(["!/a"]))];
        for first in &choices {
            for second in &choices {
                let data = tempfile::tempdir().unwrap();
                run(data.path(), "initial", first.clone()).unwrap();
                let again = run(data.path(), "initial", second.clone());
                assert_eq!(again.is_ok(), first == second, "{first:?} {second:?}");
                run(data.path(), "v2", second.clone()).unwrap();
            }
        }
    }

    #[test]
    fn the_list_keeps_the_newest_paths_that_fit() {
        let data = tempfile::tempdir().unwrap();
        let long = |letter: &str| vec![format!("/{}", letter.repeat(12_000))];
        for letter in ["a", "b", "c"] {
            run(data.path(), letter, Some(json!(long(letter)))).unwrap();
        }
        let newest = ["b", "c"].map(|it| ReaderPaths::new(long(it)));
        assert_eq!(known(data.path()), newest);
    }
}
