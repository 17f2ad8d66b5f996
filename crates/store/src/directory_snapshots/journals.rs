//! Rule 95: moves the journals of `SQLite` into their databases, in the snapshot of a purge.
//!
//! A write-ahead log has the pages from before a `VACUUM` until it is truncated, and its database has
//! them until a checkpoint. A persistent rollback journal has them too. Only `SQLite` knows which part of
//! a journal counts, so it gets a private copy of both files. The app's own stay as they are.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;

use byzantine_base::error::SnapshotError;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags};

use super::anchored_path::AnchoredPath;
use super::chunks::Staging;
use super::contents::{SQLITE_HEADER, database_of};
use super::files::{self, failed};
use super::hashes::hash;
use super::{Content, DirectorySnapshots, Listing, Node, Summary, Tree};

/// In the store, while a database is worked on.
const SCRATCH: &str = "database-copy";

const COPY: &str = "database";

impl DirectorySnapshots {
    /// Stores `snapshot`, which the roots still equal, with each journal empty and its content in its
    /// database. A journal that is unchanged since `bases` counts too.
    pub(super) fn without_journals(
        &self,
        snapshot: &Summary,
        bases: &Listing,
    ) -> Result<Summary, SnapshotError> {
        let (mut listing, mut staging) = (self.listing(snapshot)?, self.chunks.stage("journals"));
        for root in &self.settings.roots {
            let mut all = bases.0.get(&root.name).cloned().unwrap_or_default();
            all.extend(listing.0.get(&root.name).cloned().unwrap_or_default());
            for (database, journals) in journals_in(&all) {
                let root_path = root.path.join(".");
                let Some(merged) = self.merge(&root_path, (database, &journals), &mut staging)?
                else {
                    continue;
                };
                let tree = listing.0.entry(root.name.clone()).or_default();
                tree.insert(database.to_vec(), with_content(&all[database], merged));
                for journal in journals {
                    let (bytes, chunks) = (0, Vec::new());
                    let empty = with_content(&all[journal], Content { bytes, chunks });
                    tree.insert(journal.to_vec(), empty);
                }
            }
        }
        let listing = listing.with_empty_indexes();
        let summary = Summary {
            point: snapshot.point,
            bytes: listing.contents().map(|it| it.bytes).sum(),
            listing: staging.put_all(&listing.encode_checked()?)?,
        };
        staging.commit()?;
        Ok(summary)
    }

    /// Stages a database with all that its journals add. `None` if `SQLite` cannot know the file, as
    /// when it is encrypted.
    fn merge(
        &self,
        root: &Path,
        (database, journals): (&[u8], &[&[u8]]),
        staging: &mut Staging,
    ) -> Result<Option<Content>, SnapshotError> {
        let (place, mut start) = (AnchoredPath::new(root, database)?, Vec::new());
        let header = |it: File| it.take(SQLITE_HEADER.len() as u64).read_to_end(&mut start);
        files::open(&place)
            .and_then(header)
            .map_err(failed(&place))?;
        if start != SQLITE_HEADER {
            return Ok(None);
        }
        let scratch = self.directory.join(SCRATCH);
        let clear = || byzantine_files::remove_all(&scratch).map_err(failed(&scratch));
        clear()?;
        let mut staged = || {
            fs::create_dir(&scratch).map_err(failed(&scratch))?;
            for path in journals.iter().chain([&database]) {
                let name = [COPY.as_bytes(), &path[database.len()..]].concat();
                let (from, to) = (AnchoredPath::new(root, path)?, files::join(&scratch, &name));
                let mut from = files::open(&from).map_err(failed(&from))?;
                let copied = File::create(&to).and_then(|mut it| io::copy(&mut from, &mut it));
                copied.map_err(failed(&to))?;
            }
            let (copy, mut stored) = (scratch.join(COPY), Ok(()));
            let refused =
                |error| io::Error::other(format!("SQLite cannot apply its journal: {error}"));
            checkpoint(&copy).map_err(refused).map_err(failed(&place))?;
            let content = hash(&copy, &mut |digest, bytes| {
                if stored.is_ok() {
                    stored = staging.put(digest, bytes);
                }
            });
            stored.and(content.map_err(failed(&copy)))
        };
        let content = staged();
        clear()?;
        content.map(Some)
    }
}

/// Each file that has a journal with content, and those journals.
fn journals_in(tree: &Tree) -> Vec<(&[u8], Vec<&[u8]>)> {
    let has_content = |path: &[u8]| {
        tree.get(path)
            .and_then(Node::content)
            .is_some_and(|it| it.bytes > 0)
    };
    let mut found = std::collections::BTreeMap::<_, Vec<_>>::new();
    for journal in tree.keys().filter(|it| has_content(it)) {
        if let Some(database) = database_of(journal).filter(|it| has_content(it)) {
            found.entry(database).or_default().push(&journal[..]);
        }
    }
    found.into_iter().collect()
}

fn with_content(file: &Node, new: Content) -> Node {
    let mut file = file.clone();
    if let Node::File { content, .. } = &mut file {
        *content = new;
    }
    file
}

/// Rolls back an unfinished transaction, and copies a write-ahead log into the database. Both only move
/// pages, so the result is the same on every replica.
fn checkpoint(database: &Path) -> rusqlite::Result<()> {
    let connection = Connection::open_with_flags(database, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false)?;
    // The schema may be one that only the app's own build of SQLite can parse.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)?;
    // Without shared memory, it works on any file system.
    connection.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
    connection.pragma_query(None, "schema_version", |_| Ok(()))?;
    let is_busy = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |it| it.get(0))?;
    if is_busy {
        return Err(rusqlite::Error::InvalidQuery);
    }
    connection.close().map_err(|(_, error)| error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory_snapshots::handover::Erasure;
    use crate::directory_snapshots::tests::{Replica, point};

    const ERASED: &[u8] = b"erased-person";

    #[test]
    fn a_purge_keeps_every_committed_row_and_no_deleted_one() {
        for mode in ["WAL", "PERSIST"] {
            let [replica, other] = [(); 2].map(|()| Replica::new());
            replica.write("encrypted", [7; 4096]);
            replica.write("encrypted-wal", "rows");
            let app = Connection::open(replica.path("db")).unwrap();
            app.execute_batch(&format!(
                "PRAGMA journal_mode = {mode}; CREATE TABLE people (name);
                 INSERT INTO people VALUES ('erased-person'); PRAGMA wal_checkpoint;
                 DELETE FROM people; INSERT INTO people VALUES ('kept'); VACUUM;
                 PRAGMA cache_size = 1; BEGIN; INSERT INTO people VALUES (zeroblob(99999))"
            ))
            .unwrap();
            let before = replica.view();
            let erasure = Erasure {
                is_whole: false,
                empties_journals: true,
            };
            let snapshot = replica.store.export_with(point(1), erasure).unwrap();
            assert_eq!(replica.view(), before);

            let permit = byzantine_recovery::directory::Permit::for_scratch_files();
            let source = Some((&*replica.store, &snapshot));
            other.store.replace_roots(permit, source).unwrap();
            for file in fs::read_dir(other.path("")).unwrap().flatten() {
                let bytes = fs::read(file.path()).unwrap_or_default();
                assert!(
                    !bytes.windows(ERASED.len()).any(|it| it == ERASED),
                    "{mode} {file:?}"
                );
            }
            assert_eq!(fs::read(other.path("encrypted-wal")).unwrap(), b"rows");
            let names = Connection::open(other.path("db")).unwrap();
            let names =
                names.query_row("SELECT group_concat(name) FROM people", [], |it| it.get(0));
            assert_eq!(names, Ok("kept".to_owned()), "{mode}");
        }
    }
}
