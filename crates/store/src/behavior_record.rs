//! The files that record a service's behavior version.
//!
//! There are two records. Whoever creates a service writes one beside the shared secret. Each
//! replica pins the version beside its keys before it has any data, and from then on only the pin
//! counts. Releases without versions wrote neither, so data without a record has [`Behavior::V1`].

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use byzantine_base::config::Behavior;
use byzantine_base::error::SidecarError;
use byzantine_config::Config;

use crate::directory::{self, VOTE_MARK};
use crate::pins::shared;
use crate::record::may_exist;

/// The name of both records.
const RECORD: &str = "behavior";

/// Reads the record in `directory`, if there is one.
///
/// # Errors
/// [`SidecarError::BehaviorRecord`] if it is unreadable or names an unknown version.
pub fn read(directory: &Path) -> Result<Option<Behavior>, SidecarError> {
    let path = directory.join(RECORD);
    let text = match std::fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(unusable(path, source)),
    };
    let number = text.trim_start_matches('\u{feff}').trim();
    let mut known = Behavior::ALL.into_iter();
    let found = known.find(|version| version.to_string() == number);
    found.map(Some).ok_or_else(|| {
        let shown: String = number.chars().take(20).collect();
        let latest = Behavior::LATEST;
        let why = format!("it says {shown:?}, and this release knows versions 1 to {latest}");
        unusable(path, io::Error::new(ErrorKind::InvalidData, why))
    })
}

/// Writes the record in `directory`, atomically and durably.
pub fn write(behavior: Behavior, directory: &Path) -> Result<(), SidecarError> {
    let path = directory.join(RECORD);
    let written = byzantine_files::write_atomically(&path, format!("{behavior}\n").as_bytes());
    written.map_err(|source| unusable(path, source))
}

/// The version that a replica with this configuration runs. Changes nothing on disk.
pub fn of(config: &Config) -> Result<Behavior, SidecarError> {
    let known = of_replica(shared(config), &config.keys, &config.data)?;
    Ok(known.unwrap_or_default())
}

/// Like [`of`], but an empty replica on a plain host must be told. A new service would get
/// version 1, and any other guess would replay an old one wrongly. The operator writes the record
/// for every new service.
pub fn to_start(config: &Config) -> Result<Behavior, SidecarError> {
    let known = of_replica(shared(config), &config.keys, &config.data)?;
    let implied = config.enrolment.as_ref().map(|_| Behavior::V1);
    known
        .or(implied)
        .ok_or_else(|| SidecarError::NoBehaviorRecord {
            path: shared(config).join(RECORD),
        })
}

fn of_replica(service: &Path, keys: &Path, data: &Path) -> Result<Option<Behavior>, SidecarError> {
    if let Some(pinned) = read(keys)? {
        return Ok(Some(pinned));
    }
    if let Some(stored) = directory::behavior(data) {
        return Ok(Some(stored));
    }
    if may_exist(&keys.join(VOTE_MARK)) {
        // It ran under a release that pinned nothing, and has lost its ledger since.
        return Ok(Some(Behavior::V1));
    }
    read(service)
}

/// Records the version beside a replica's keys, unless it is there.
pub fn pin(behavior: Behavior, keys: &Path) -> Result<(), SidecarError> {
    match read(keys)? {
        Some(_) => Ok(()),
        None => write(behavior, keys),
    }
}

fn unusable(path: PathBuf, source: io::Error) -> SidecarError {
    SidecarError::BehaviorRecord { path, source }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    struct Replica(tempfile::TempDir);

    impl Replica {
        fn of_service(record: Option<Behavior>) -> Self {
            let replica = Self(tempfile::tempdir().unwrap());
            fs::create_dir(replica.path("keys")).unwrap();
            if let Some(record) = record {
                write(record, replica.0.path()).unwrap();
            }
            replica
        }

        fn path(&self, name: &str) -> PathBuf {
            self.0.path().join(name)
        }

        fn behavior(&self) -> Result<Behavior, SidecarError> {
            self.known().map(Option::unwrap)
        }

        fn known(&self) -> Result<Option<Behavior>, SidecarError> {
            of_replica(self.0.path(), &self.path("keys"), &self.path("data"))
        }
    }

    /// Old data: a new replica joins a service of an earlier version.
    #[test]
    fn a_new_replica_follows_the_record_of_its_service() {
        let new = Replica::of_service(Some(Behavior::V2));
        assert_eq!(new.behavior().unwrap(), Behavior::V2);
        assert_eq!(Replica::of_service(None).known().unwrap(), None);
    }

    /// Old data: a replica stays with the version that it was created with.
    #[test]
    fn the_pin_outlives_the_ledger_and_the_service_record() {
        let replica = Replica::of_service(Some(Behavior::V2));
        pin(Behavior::V2, &replica.path("keys")).unwrap();
        fs::write(replica.path("keys").join(VOTE_MARK), "").unwrap();
        fs::remove_file(replica.path(RECORD)).unwrap();
        assert_eq!(replica.behavior().unwrap(), Behavior::V2);
    }

    /// Old data: a replica of a release without versions.
    #[test]
    fn a_replica_with_data_and_no_pin_is_old_whatever_the_service_record_says() {
        let replica = Replica::of_service(Some(Behavior::V2));
        drop(directory::claim(&replica.path("data"), Behavior::V1).unwrap());
        fs::write(replica.path("data").join(directory::LEDGER), "").unwrap();
        assert_eq!(replica.behavior().unwrap(), Behavior::V1);

        fs::remove_dir_all(replica.path("data")).unwrap();
        fs::write(replica.path("keys").join(VOTE_MARK), "").unwrap();
        assert_eq!(replica.behavior().unwrap(), Behavior::V1);
    }

    /// Old data: what each version has written.
    #[test]
    fn each_version_has_its_own_record_and_data_format() {
        for (behavior, record, format) in [
            (Behavior::V2, "2\n", "byzantine-data/5\n"),
            (Behavior::V3, "3\n", "byzantine-data/7\n"),
            (Behavior::V4, "4\n", "byzantine-data/9 behavior=4\n"),
            (Behavior::V5, "5\n", "byzantine-data/10 behavior=5\n"),
            (Behavior::V6, "6\n", "byzantine-data/11 behavior=6\n"),
            (Behavior::V7, "7\n", "byzantine-data/12 behavior=7\n"),
            (Behavior::V8, "8\n", "byzantine-data/13 behavior=8\n"),
            (Behavior::V9, "9\n", "byzantine-data/14 behavior=9\n"),
        ] {
            let replica = Replica::of_service(Some(behavior));
            let read = |name| fs::read_to_string(replica.path(name)).unwrap();
            drop(directory::claim(&replica.path("data"), behavior).unwrap());
            assert_eq!([read(RECORD), read("data/FORMAT")], [record, format]);

            // Without a pin, the data counts for more than a record that was made again.
            fs::write(replica.path("data").join(directory::LEDGER), "").unwrap();
            for other in Behavior::ALL {
                write(other, replica.0.path()).unwrap();
                assert_eq!(replica.behavior().unwrap(), behavior);
            }
        }
    }

    /// Old data: a record of version 2.
    #[test]
    fn an_edited_record_is_read_and_an_unknown_version_is_refused() {
        let replica = Replica::of_service(None);
        fs::write(replica.path(RECORD), "\u{feff}2\r\n").unwrap();
        assert_eq!(replica.behavior().unwrap(), Behavior::V2);
        fs::write(replica.path(RECORD), "99\n").unwrap();
        let message = replica.behavior().unwrap_err().to_string();
        assert!(message.contains("it says \"99\""), "{message}");
    }
}
