//! Recognizes the files of databases, and keeps those that `state.exclude` removes from a root.
//!
//! They cannot stay in the root or enter a snapshot: replicas of earlier releases delete them, and
//! all replicas must continue from the same files.

use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};

use byzantine_base::config::limits::{EXCLUDED_BYTES, EXCLUDED_POINTS};
use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_proof::Digest;

use super::displaced::Displaced;
use super::scan::walk;
use super::{DirectorySnapshots, Listing, Offer, Summary};

const ENDINGS: [&str; 12] = [
    "-wal", "-journal", ".wal", ".aof", ".rdb", ".ldb", ".sst", ".mdb", ".ibd", ".db", ".sqlite",
    ".sqlite3",
];

const BEGINNINGS: [&str; 5] = [
    "MANIFEST-0",
    "ib_logfile",
    "ibdata",
    "#ib_redo",
    "WiredTiger",
];

impl DirectorySnapshots {
    /// Offers a snapshot once more, with empty `-shm` files. Replicas whose snapshots differ in nothing
    /// else then have the same one. A capture itself leaves those files as they are, because replicas
    /// of earlier releases do, and must get the same digest.
    pub fn offer_with_empty_indexes(&self, own: &Summary) -> Result<(), SnapshotError> {
        let listing = self.listing(own)?.with_empty_indexes();
        self.offer_in_place_of(own, &listing).map(drop)
    }

    /// Offers a second snapshot at the point of `own`, with the same content. Returns its digest if it is new.
    pub(super) fn offer_in_place_of(
        &self,
        own: &Summary,
        listing: &Listing,
    ) -> Result<Option<Digest>, SnapshotError> {
        let mut staging = self.chunks.stage("indexes");
        let summary = Summary {
            point: own.point,
            bytes: listing.contents().map(|it| it.bytes).sum(),
            listing: staging.put_all(&listing.encode())?,
        };
        staging.commit()?;
        // An outvoted replica may have discarded it meanwhile.
        let mut catalog = lock(&self.catalog);
        let (digest, certified) = (summary.digest(), false);
        if !catalog.is_clean(own.digest()) || catalog.is_clean(digest) {
            return Ok(None);
        }
        catalog.insert(Offer { summary, certified })?;
        Ok(Some(digest))
    }

    /// Whether a snapshot has the files of a kept copy, whose `-shm` files are empty.
    pub(super) fn has_files_of(&self, snapshot: &Summary, copy: &Listing) -> bool {
        let listing = self.listing(snapshot);
        listing.is_ok_and(|it| it.with_empty_indexes() == *copy)
    }
}

/// The path of a database file with content that is the entry `path`, or lies below it.
pub(super) fn find(place: &Path, path: &[u8], about: &Metadata) -> Option<Vec<u8>> {
    if !about.is_dir() {
        return is_database(path, about).then(|| path.to_vec());
    }
    let mut found = None;
    // What cannot be listed is not recognized.
    let _ = walk(place, |child| {
        if found.is_none() && is_database(&child.path, &child.about) {
            found = Some([path, b"/", &child.path].concat());
        }
        Ok(found.is_none() && child.about.is_dir())
    });
    found
}

fn is_database(path: &[u8], about: &Metadata) -> bool {
    about.is_file() && about.len() > 0 && has_database_name(path)
}

pub(super) fn has_database_name(path: &[u8]) -> bool {
    let path = String::from_utf8_lossy(path);
    is_database_name(path.rsplit('/').next().unwrap_or(""))
}

/// Whether a known database gives this name to one of its files.
pub fn is_database_name(name: &str) -> bool {
    // LevelDB and RocksDB count from 000001, and Kafka pads further. A date begins with its century.
    let is_numbered_log = name.strip_suffix(".log").is_some_and(|number| {
        let is_counter = match number.len() {
            ..6 => false,
            6 | 7 => true,
            8 | 9 => !number.starts_with("20"),
            _ => number.starts_with('0'),
        };
        is_counter && number.bytes().all(|it| it.is_ascii_digit())
    });
    let is_postgres_log = name.len() == 24
        && name.starts_with("0000")
        && name.bytes().all(|it| it.is_ascii_hexdigit());
    is_numbered_log
        || is_postgres_log
        || ENDINGS.iter().any(|ending| name.ends_with(ending))
        || BEGINNINGS.iter().any(|start| name.starts_with(start))
}

/// Receives the excluded database files of one restart point.
pub(super) struct SetAside {
    directory: PathBuf,
    files: Displaced,
    /// The first of them, as `root/path`.
    first: Option<String>,
}

impl SetAside {
    pub(super) fn new(displaced: &Path, ordinal: u64) -> Self {
        let directory = displaced.join("excluded");
        Self {
            files: Displaced::named(&directory, ordinal.to_string()),
            directory,
            first: None,
        }
    }

    /// Moves the entry `path`, which is or contains `database`, out of its root.
    pub(super) fn take(
        &mut self,
        from: &Path,
        root: &str,
        path: &[u8],
        database: &[u8],
    ) -> Result<(), SnapshotError> {
        self.first
            .get_or_insert_with(|| format!("{root}/{}", database.escape_ascii()));
        self.files.take(from, root, path)
    }

    /// Enforces the limits. Returns a warning if anything was set aside, which names what was not kept.
    pub(super) fn finish(self) -> Option<String> {
        let first = self.first.as_ref()?;
        let mut deleted: Vec<String> = self.files.lost().into_iter().map(String::from).collect();
        deleted.extend(self.remove_surplus());
        let mut fate = format!("Such files are moved to {}", self.directory.display());
        if !deleted.is_empty() {
            let (deleted, gibibytes) = (deleted.join(", "), EXCLUDED_BYTES >> 30);
            fate = format!(
                "{fate}, but {deleted} had to be deleted: it holds at most {EXCLUDED_POINTS} \
                 restart points and {gibibytes} GiB, and needs free space. Copy what you need"
            );
        }
        Some(format!(
            "state.exclude (--state-exclude) matches {first}, which belongs to a database: the \
             app has lost any writes that were only in it. {fate}. Change the pattern so that it \
             matches no file of a database; for logs, use --state-logs or \
             spec.app.state.logs instead"
        ))
    }

    /// Deletes restart points from the middle, and names them. The first and the latest always stay.
    fn remove_surplus(&self) -> Vec<String> {
        let entries = fs::read_dir(&self.directory).into_iter().flatten();
        let mut points: Vec<(u64, u64)> = entries
            .flatten()
            .filter(|it| it.path().is_dir())
            .filter_map(|it| Some((it.file_name().to_str()?.parse().ok()?, size(&it.path()))))
            .collect();
        points.sort_unstable();
        let bytes = |points: &[(u64, u64)]| points.iter().map(|(_, bytes)| bytes).sum::<u64>();
        let mut deleted = Vec::new();
        while points.len() > EXCLUDED_POINTS || points.len() > 2 && bytes(&points) > EXCLUDED_BYTES
        {
            let (point, bytes) = points.remove(points.len() / 2);
            let path = self.directory.join(point.to_string());
            // Logged first, so that a crash cannot hide it.
            tracing::warn!(
                ?path,
                bytes,
                "deleting excluded database files at their limit"
            );
            // The next restart point tries again.
            let _ = byzantine_files::remove_all(&path);
            deleted.push(format!("excluded/{point}"));
        }
        deleted
    }
}

/// The total length of the files below a directory, as far as it can be listed.
fn size(directory: &Path) -> u64 {
    let mut bytes = 0_u64;
    let _ = walk(directory, |child| {
        if child.about.is_file() {
            bytes = bytes.saturating_add(child.about.len());
        }
        Ok(true)
    });
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory_snapshots::tests::{Replica, point};
    use crate::serving_record::Extent;

    #[test]
    fn a_kept_copy_does_not_depend_on_an_index() {
        let copies = [1, 2].map(|mark| {
            let replica = Replica::new();
            replica.write("db-wal", "rows");
            replica.write("db-shm", vec![0; 32 << 10]);
            replica.capture(1);
            replica.write("db-shm", vec![mark; 32 << 10]);
            let extent = Extent {
                finished: 150,
                ..Extent::default()
            };
            replica.store.keep(extent, point(2).time, false).unwrap();
            replica.store.kept().unwrap()
        });
        assert_eq!(copies[0], copies[1]);
        // The app has saved nothing since the snapshot.
        assert_eq!(copies[0].extent.finished, point(1).ordinal);
    }

    #[test]
    fn databases_are_told_from_logs() {
        for name in [
            "000003.log",
            "1000000.log",
            "12345678.log",
            "a.db-wal",
            "a-journal",
            "000000010000000000000001",
        ] {
            assert!(is_database_name(name), "{name}");
        }
        for name in ["app.log", "20260131.log", "1.log", "a.db-shm", "app.pid"] {
            assert!(!is_database_name(name), "{name}");
        }
    }
}
