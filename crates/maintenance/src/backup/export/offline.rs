//! Exports without a sidecar: from the directory of a stopped replica, or from an unpacked backup.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_config::{Config, StateRoot};
use byzantine_proof::{Chain, ReplicaId};
use byzantine_recovery::Floor;
use byzantine_store::directory::{self, LEDGER};
use byzantine_store::ledger::Ledger;
use byzantine_store::serving_record::{Held, ServingRecord};
use byzantine_store::versions::Versions;

use super::Exporter;
use crate::backup::contents::{BASES, DATA, SEED, SHARED};
use crate::backup::error::{failed, invalid, refused};
use crate::backup::{Result, Unpacked};

impl Exporter {
    /// Opens the data directory of a stopped replica, whose configurations are `chain`. It blocks.
    pub fn of_stopped(config: Config, chain: &Chain) -> Result<Self> {
        directory::check(&config.data)?;
        let held = ServingRecord::open(&config.data, chain.current().app()).held();
        let mut exporter = Self::open_stores(config, chain)?;
        // After a crash, the last writes may be only in the journal.
        let last = exporter.ledger.tip().ordinal;
        exporter.has_all_writes =
            matches!(held, Held::Served(it) if it.begun.is_some_and(|call| call <= last));
        Ok(exporter)
    }

    /// Opens a backup that was unpacked into `directory`. `fill` is called with the names of the
    /// roots and the directory of their bases, and adds those that the backup has in another form.
    pub fn of_backup<E: From<crate::backup::BackupError>>(
        directory: &Path,
        backup: &Unpacked,
        fill: impl FnOnce(&[&str], &Path) -> std::result::Result<(), E>,
    ) -> std::result::Result<Self, E> {
        let directory = fs::canonicalize(directory).map_err(failed(directory))?;
        let text = fs::read(directory.join(SHARED).join("sidecar.json")).unwrap_or_default();
        let mut config: Config = serde_json::from_slice(&text)
            .map_err(|error| invalid(format!("its sidecar.json cannot be read: {error}")))?;
        let seed = config.data.with_file_name(SEED);
        (config.data, config.replica) = (directory.join(DATA), backup.replica.0);
        if let Some(settings) = &mut config.directory {
            let names: Vec<&str> = settings.roots.iter().map(|it| it.name.as_str()).collect();
            fill(&names, &directory.join(BASES))?;
            for (number, root) in settings.roots.iter_mut().enumerate() {
                root.base = base_of(root, &seed, &directory)?;
                // The store does not touch it.
                root.path = directory.join(format!("root-{number}"));
            }
        }
        Ok(Self::open_stores(config, &backup.chain)?)
    }

    fn open_stores(config: Config, chain: &Chain) -> Result<Self> {
        let file = config.data.join(LEDGER);
        // Opening would create it.
        fs::metadata(&file).map_err(failed(&file))?;
        let first = Arc::new(chain.at(0).membership().clone());
        let ledger = Ledger::open(&file, first, ReplicaId(config.replica))?;
        let snapshots = Versions::new(&config).snapshots(chain.current().app())?;
        if let Some(floor) = Floor::of(chain) {
            snapshots.set_floor(floor)?;
        }
        Ok(Self::new(Arc::new(config), Arc::new(ledger), snapshots))
    }
}

/// Where an unpacked backup has a root's base. Its replica chose the names, so no link or `..` in
/// them may lead to other files of this machine.
fn base_of(root: &StateRoot, seed: &Path, directory: &Path) -> Result<Option<PathBuf>> {
    let Some(original) = &root.base else {
        return Ok(None);
    };
    let in_seed = original.strip_prefix(seed).ok();
    let places = [directory.join(BASES).join(&root.name)].into_iter();
    let places = places.chain(in_seed.map(|it| directory.join(SEED).join(it)));
    let mut places = places.filter_map(|it| it.canonicalize().ok());
    let found = places.find(|it| it.starts_with(directory));
    found.map(Some).ok_or_else(|| {
        let why = format!(
            "the backup lacks the base of the directory \"{}\", which its replica had in \"{}\"; \
             the snapshot holds only the changes to those files",
            root.name.escape_debug(),
            original.to_string_lossy().escape_debug(),
        );
        refused(why, "export from the service, or use another backup")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_base_is_found_only_inside_the_backup() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path().canonicalize().unwrap();
        let backup = home.join("backup");
        for name in ["backup/bases/app", "backup/seed/files", "private"] {
            fs::create_dir_all(home.join(name)).unwrap();
        }
        std::os::unix::fs::symlink(home.join("private"), backup.join("seed/link")).unwrap();
        let find = |name: &str, base: &str| {
            let root = StateRoot::new(name, PathBuf::new(), Some(base.into()));
            base_of(&root, Path::new("/v/seed"), &backup).map_err(|it| it.to_string())
        };
        assert_eq!(find("app", "/image"), Ok(Some(backup.join("bases/app"))));
        let seed = Some(backup.join("seed/files"));
        assert_eq!(find("data", "/v/seed/files"), Ok(seed));
        for (name, base) in [
            ("data", "/image"),
            ("data", "/v/seed/link"),
            ("data", "/v/seed/../../private"),
            ("../../private", "/image"),
        ] {
            let error = find(name, base).unwrap_err();
            assert!(error.contains("lacks the base") && error.contains(base));
        }
    }
}
