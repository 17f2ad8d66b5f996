//! Rule 95: removes the copies of the app's data that lie beside the stores, and that nothing reads.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use byzantine_config::{CommandResult, Config};
use byzantine_status::EXCERPTS_FILE;

use super::directory::JOURNAL;

/// How their names in the data directory begin. A crash may have left them with an ending.
const BEGINNINGS: [&str; 8] = [
    "damaged",
    "before-recovery-",
    "recovery.new",
    "migration",
    "ab6b100.new",
    "failed-in-pause",
    EXCERPTS_FILE,
    CommandResult::FILE,
];

/// The data of release `ab6b100`, and the files among them by which its proofs are verified.
const MIGRATED: &str = "ab6b100";
const MIGRATED_KEYS: [&str; 2] = ["membership", "policy"];

/// The adopted files, beside a pod's data directory.
const SEED: &str = "seed";

/// Removes what quarantines, recoveries, migrations, commands and differing responses have left.
pub fn remove_from_data(data: &Path) -> io::Result<()> {
    remove_entries(data, |name| {
        let name = name.trim_start_matches('.');
        BEGINNINGS.iter().any(|it| name.starts_with(it))
    })?;
    remove_entries(&data.join(JOURNAL), |name| name.ends_with(".damaged"))?;
    remove_entries(&data.join(MIGRATED), |name| !MIGRATED_KEYS.contains(&name))
}

/// The directory of a pod's adopted files, if its version no longer starts from them.
pub fn unused_seed(config: &Config) -> Option<PathBuf> {
    let mut roots = config.directory.as_ref()?.roots.iter();
    let is_unused = config.enrolment.is_some() && roots.all(|it| it.base.is_none());
    is_unused.then(|| config.data.with_file_name(SEED))
}

/// Durably removes some entries of a directory, if that exists. An error names the path.
pub fn remove_entries(directory: &Path, is_old: impl Fn(&str) -> bool) -> io::Result<()> {
    let at = |path: &Path, error: io::Error| {
        io::Error::new(error.kind(), format!("{}: {error}", path.display()))
    };
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(|error| at(directory, error))?,
    };
    for entry in entries {
        let entry = entry.map_err(|error| at(directory, error))?;
        if is_old(&entry.file_name().to_string_lossy()) {
            let removed = byzantine_files::remove_all(&entry.path());
            byzantine_files::ignore_missing(removed).map_err(|error| at(&entry.path(), error))?;
        }
    }
    byzantine_files::sync_directory(directory).map_err(|error| at(directory, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_go_and_what_the_replica_needs_stays() {
        let data = tempfile::tempdir().unwrap();
        let half_written = byzantine_files::temporary_path(Path::new(EXCERPTS_FILE));
        let old = [
            "damaged/ledger.redb",
            "before-recovery-0123/blobs/a",
            "journal/0001.damaged",
            "ab6b100/ledger.redb",
            CommandResult::FILE,
            half_written.to_str().unwrap(),
        ];
        let needed = [
            "ledger.redb",
            "journal/0002",
            "ab6b100/policy",
            "evidence/a",
            "FORMAT",
        ];
        for path in old.iter().chain(&needed).map(|it| data.path().join(it)) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "data").unwrap();
        }
        remove_from_data(data.path()).unwrap();
        let all = old.into_iter().chain(needed);
        let left: Vec<_> = all.filter(|it| data.path().join(it).exists()).collect();
        assert_eq!(left, needed);
    }
}
