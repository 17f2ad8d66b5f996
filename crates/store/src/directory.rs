//! A replica's data directory: one process uses it, and only in the format that it was made with.

mod legacy;
mod raising;

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::Path;

use byzantine_base::config::Behavior;
use byzantine_base::error::SidecarError;
use byzantine_behavior::Version;

use super::record::may_exist;
pub use legacy::allow_reconfiguration;
pub use raising::allow;

/// The ledger's file.
pub const LEDGER: &str = "ledger.redb";

/// The journal's directory.
pub const JOURNAL: &str = "journal";

/// The file beside the keys that records that this replica has voted.
pub const VOTE_MARK: &str = "has-voted";

/// Locked while a process uses the directory.
pub const LOCK: &str = "LOCK";

/// Begins the name of the directory in which a recovery has prepared the new data.
pub const RECOVERING: &str = "recovering-";

/// The file that names the format. The first version wrote none.
const FORMAT_FILE: &str = "FORMAT";

/// The format that introduced schedules. It and all later ones name the behavior version.
const SCHEDULES_FORMAT: u32 = 8;

/// Each format with each behavior version that a service in it can have been created with. All
/// formats have the same files.
fn formats() -> impl Iterator<Item = (u32, Behavior)> {
    let latest = Version::of(byzantine_behavior::LATEST).data_format;
    let all = Behavior::ALL.into_iter().flat_map(move |behavior| {
        let first = Version::of(behavior.number()).data_format;
        let raised = first.max(SCHEDULES_FORMAT)..=latest;
        raised.chain([first]).map(move |it| (it, behavior))
    });
    all.chain([legacy::RECONFIGURED])
}

/// The content of [`FORMAT_FILE`].
fn name(format: u32, behavior: Behavior) -> String {
    match format {
        ..SCHEDULES_FORMAT => format!("byzantine-data/{format}\n"),
        _ => format!("byzantine-data/{format} behavior={behavior}\n"),
    }
}

fn parse(named: &[u8]) -> Option<(u32, Behavior)> {
    formats().find(|(format, behavior)| name(*format, *behavior).as_bytes() == named)
}

fn has_data(path: &Path) -> bool {
    may_exist(&path.join(LEDGER)) || may_exist(&path.join(JOURNAL))
}

/// The behavior version that the directory's data was written with; `None` if it has no data.
/// [`check`] refuses a directory whose format is unreadable.
pub fn behavior(path: &Path) -> Option<Behavior> {
    let named = fs::read(path.join(FORMAT_FILE)).unwrap_or_default();
    (path.is_dir() && has_data(path)).then(|| parse(&named).map_or_default(|it| it.1))
}

/// Checks that a directory is new or of this version, and changes nothing. Opening the journal or
/// the ledger would: both mend what they take for damage.
pub fn check(path: &Path) -> Result<(), SidecarError> {
    let usable = match fs::read(path.join(FORMAT_FILE)) {
        Ok(named) => parse(&named).is_some(),
        Err(error) if error.kind() == ErrorKind::NotFound => !has_data(path),
        Err(error) => return Err(unusable(path, error)),
    };
    let path = path.to_owned();
    usable
        .then_some(())
        .ok_or(SidecarError::DataFormat { path })
}

/// Checks that no recovery is between preparing a directory and completing it.
pub fn check_not_recovering(path: &Path) -> Result<(), SidecarError> {
    let mut entries = fs::read_dir(path).into_iter().flatten().flatten();
    let found = entries.find(|it| it.file_name().to_string_lossy().starts_with(RECOVERING));
    found.map_or(Ok(()), |it| {
        Err(SidecarError::Recovering { path: it.path() })
    })
}

/// Takes a directory for this process, as long as the returned file is open.
pub fn claim(path: &Path, behavior: Behavior) -> Result<File, SidecarError> {
    check_not_recovering(path)?;
    check(path)?;
    let failed = |source| unusable(path, source);
    fs::create_dir_all(path).map_err(failed)?;
    let lock = File::create(path.join(LOCK)).map_err(failed)?;
    lock.try_lock().map_err(|error| match error {
        TryLockError::WouldBlock => SidecarError::DataDirectoryInUse { path: path.into() },
        TryLockError::Error(source) => failed(source),
    })?;
    if !has_data(path) {
        let named = name(Version::of(behavior.number()).data_format, behavior);
        byzantine_files::write_atomically(&path.join(FORMAT_FILE), named.as_bytes())
            .map_err(failed)?;
    }
    Ok(lock)
}

fn unusable(path: &Path, source: io::Error) -> SidecarError {
    let path = path.to_owned();
    SidecarError::DataDirectory { path, source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_of_another_version_is_refused_and_left_as_it_is() {
        for name in [LEDGER, JOURNAL, FORMAT_FILE] {
            let data = tempfile::tempdir().unwrap();
            fs::write(data.path().join(name), "old").unwrap();
            let error = claim(data.path(), Behavior::LATEST)
                .unwrap_err()
                .to_string();
            assert!(
                error.contains("another version") && error.contains("--fresh"),
                "{error}"
            );
            assert_eq!(fs::read_dir(data.path()).unwrap().count(), 1);
            assert_eq!(fs::read(data.path().join(name)).unwrap(), b"old");
        }
    }

    #[test]
    fn an_own_directory_is_taken_by_one_process_at_a_time() {
        let data = tempfile::tempdir().unwrap();
        let first = claim(data.path(), Behavior::LATEST).unwrap();
        fs::write(data.path().join(LEDGER), "").unwrap();
        assert!(matches!(
            claim(data.path(), Behavior::LATEST),
            Err(SidecarError::DataDirectoryInUse { .. })
        ));
        drop(first);
        claim(data.path(), Behavior::LATEST).unwrap();
    }
}
