//! Keeps edits of the project out of the databases of a `Directory` app.
//!
//! A snapshot has only what the app has changed, and is laid over the project. A file of another
//! database would mix with the app's own: `SQLite` applies any write-ahead log that it finds.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Read as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use byzantine_sidecar::storage::directory_snapshots::is_database_name;

use super::super::store::digest_of;
use super::super::tree::{Content, Tree};
use super::super::{DATA, PROJECT};

/// What `SQLite` and `DuckDB` append to the name of a database for the files that belong to it.
const JOURNALS: [&str; 4] = ["-wal", "-journal", ".wal", INDEX];

/// It has no data, and reading alone creates it.
const INDEX: &str = "-shm";

/// The beginnings of the names that `LevelDB` and `RocksDB` use beside those of their data files.
const LEVELDB_NAMES: [&str; 5] = ["CURRENT", "IDENTITY", "LOCK", "LOG", "OPTIONS-"];

const SQLITE_HEADER: &[u8; 16] = b"SQLite format 3\0";

/// Gives each path of the app's databases the entry with which the service last served, and returns
/// the paths that this changes. `recorded` has the tree of the last start and that of the last one
/// that served. Each replica's directory comes with whether its app has served from those files.
pub(super) fn revert_edits(
    project: &mut Tree,
    recorded: [&Tree; 2],
    replicas: impl Iterator<Item = (PathBuf, bool)>,
) -> Vec<PathBuf> {
    let [last, served] = recorded;
    let (mut roots, mut shows_all_writes) = (Vec::new(), false);
    for (replica, has_served) in replicas {
        let mut places = [PROJECT, DATA].into_iter().map(|it| replica.join(it));
        let root = places.find(|it| it.is_dir());
        shows_all_writes |= has_served && root.is_some();
        roots.extend(root);
    }
    let content = |tree: &Tree, path: &Path| tree.entry(path).map(|it| it.content.clone());
    let differs = |tree, path: &Path| content(project, path) != content(tree, path);
    let is_data = |path: &&Path| {
        roots.iter().any(|it| is_written(it, path, recorded))
            // After a recovery, a restore or a failed replay, any database may have been written.
            || (!shows_all_writes && has_database_name(path) && differs(last, path))
    };
    let paths = project.entries().chain(served.entries()).map(|it| it.0);
    let data = paths.filter(|it| differs(served, it)).filter(is_data);
    let data: BTreeSet<_> = data.map(Path::to_owned).collect();
    for path in &data {
        project.revert(path, served);
    }
    Vec::from_iter(data)
}

/// Whether a path belongs to a database that the app in `root` has written.
fn is_written(root: &Path, path: &Path, recorded: [&Tree; 2]) -> bool {
    // These databases write to their directories whenever they are opened.
    let has = |directory: &Path, name| root.join(directory).join(name).is_file();
    let is_leveldb = |it: &Path| has(it, "CURRENT") && has(it, "LOCK");
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_of_leveldb =
        is_database_name(&name) || LEVELDB_NAMES.iter().any(|it| name.starts_with(it));
    let mut directories = path.ancestors().filter(|it| !it.as_os_str().is_empty());
    if directories.any(|it| has(it, "PG_VERSION"))
        || (is_of_leveldb && path.parent().is_some_and(is_leveldb))
    {
        return true;
    }
    let is_changed = |file: &Path| {
        // Reading alone leaves an empty write-ahead log.
        let has_content =
            fs::metadata(root.join(file)).is_ok_and(|it| it.is_file() && it.len() > 0);
        let digest = has_content
            .then(|| digest_of(&root.join(file)).ok())
            .flatten();
        digest.map(Content::File).is_some_and(|now| {
            let has_it = |tree: &&Tree| tree.entry(file).is_some_and(|it| it.content == now);
            !recorded.iter().any(has_it)
        })
    };
    let main = without_journal_suffix(path);
    let with = |suffix| PathBuf::from([main.as_os_str(), suffix].join(OsStr::new("")));
    (has_database_name(path) || is_sqlite(&root.join(main)))
        && JOURNALS
            .into_iter()
            .filter(|it| *it != INDEX)
            .chain([""])
            .any(|it| is_changed(&with(OsStr::new(it))))
}

fn has_database_name(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    is_database_name(&name) || name.ends_with(".duckdb") || without_journal_suffix(path) != path
}

fn without_journal_suffix(path: &Path) -> &Path {
    let bytes = path.as_os_str().as_bytes();
    let main = JOURNALS
        .iter()
        .find_map(|it| bytes.strip_suffix(it.as_bytes()));
    Path::new(OsStr::from_bytes(main.unwrap_or(bytes)))
}

fn is_sqlite(file: &Path) -> bool {
    let mut header = [0; SQLITE_HEADER.len()];
    // Opening a pipe would wait for a writer.
    let opened = file.is_file().then(|| File::open(file).ok()).flatten();
    opened.is_some_and(|mut it| it.read_exact(&mut header).is_ok()) && header == *SQLITE_HEADER
}

#[cfg(test)]
mod tests {
    use super::super::super::tree::Entry;
    use super::*;

    type Files<'a> = &'a [(&'a str, &'a str)];

    fn write(root: &Path, files: Files<'_>) {
        fs::create_dir_all(root).unwrap();
        for (path, text) in files {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), text).unwrap();
        }
    }

    fn tree(files: Files<'_>) -> Tree {
        let (place, mut tree) = (tempfile::tempdir().unwrap(), Tree::default());
        write(place.path(), files);
        let paths = files.iter().flat_map(|it| Path::new(it.0).ancestors());
        for path in paths.chain([Path::new("")]) {
            let digest = digest_of(&place.path().join(path)).ok();
            let entry = Entry {
                content: digest.map_or(Content::Directory, Content::File),
                mode: 0o755,
                modified: (0, 0),
            };
            tree.insert(path.to_owned(), entry);
        }
        tree
    }

    /// The project that the replicas get, if one has the files `replica`.
    fn taken(recorded: Files<'_>, replica: Option<Files<'_>>, project: Files<'_>) -> Tree {
        let place = tempfile::tempdir().unwrap();
        replica.inspect(|it| write(&place.path().join(DATA), it));
        let (recorded, mut project) = (tree(recorded), tree(project));
        let replicas = [(place.path().to_owned(), true)].into_iter();
        revert_edits(&mut project, [&recorded; 2], replicas);
        project
    }

    #[test]
    fn another_database_is_left_out_and_the_code_arrives() {
        let sqlite = "SQLite format 3\0own";
        let cases: [(Files<'_>, Files<'_>); 5] = [
            (
                &[("a.duckdb", "own")],
                &[("a.duckdb", "x"), ("a.duckdb.wal", "x")],
            ),
            (
                &[("a.db", "own")],
                &[("a.db", "x"), ("a.db-wal", "x"), ("a.db-shm", "x")],
            ),
            (
                &[("store", sqlite)],
                &[("store", "x"), ("store-journal", "x")],
            ),
            (
                &[("kv/CURRENT", "own"), ("kv/LOCK", "")],
                &[
                    ("kv/CURRENT", "x"),
                    ("kv/000009.log", "x"),
                    ("kv/LOG.old", "x"),
                ],
            ),
            (
                &[("pg/PG_VERSION", "15")],
                &[("pg/base/1/9", "x"), ("pg/postmaster.pid", "x")],
            ),
        ];
        for (own, other) in cases {
            let replica = [own, &[("app.py", "written by a stale copy")]].concat();
            let project = [other, &[("app.py", "new")]].concat();
            let taken = taken(&[("app.py", "old")], Some(&replica), &project);
            let mut files = taken
                .entries()
                .filter(|it| it.1.content != Content::Directory);
            let code = tree(&[("app.py", "new")]);
            assert_eq!(files.next(), code.entries().last(), "{own:?}");
            assert_eq!(files.next(), None, "{own:?}");
        }
    }

    #[test]
    fn a_database_stays_under_the_log_that_has_its_writes() {
        let recorded = &[("data/a.db", "first")];
        let replica = &[("data/a.db", "first"), ("data/a.db-wal", "writes")];
        for project in [&[("data/a.db", "migrated")][..], &[], &[("data", "a file")]] {
            assert_eq!(taken(recorded, Some(replica), project), tree(recorded));
        }
    }

    #[test]
    fn a_database_that_the_app_only_reads_is_updated() {
        let replica = &[
            ("geo.db", "first"),
            ("geo.db-wal", ""),
            ("geo.db-shm", "index"),
        ];
        let project = &[("geo.db", "second")];
        assert_eq!(
            taken(&[("geo.db", "first")], Some(replica), project),
            tree(project)
        );
    }

    #[test]
    fn code_beside_the_files_of_leveldb_is_updated() {
        let replica = &[
            ("db/CURRENT", "own"),
            ("db/LOCK", ""),
            ("db/schema.py", "old"),
        ];
        let project = &[("db/schema.py", "new")];
        assert_eq!(taken(&replica[2..], Some(replica), project), tree(project));
    }

    /// The replica's files are those of a replay that has not finished.
    fn after_a_failed_start(last: &str, replica: &str, project: &str) -> Tree {
        let place = tempfile::tempdir().unwrap();
        write(&place.path().join(DATA), &[("a.db", replica)]);
        let [last, served, mut project] = [last, "served", project].map(|it| tree(&[("a.db", it)]));
        let replicas = [(place.path().to_owned(), false)].into_iter();
        revert_edits(&mut project, [&last, &served], replicas);
        project
    }

    #[test]
    fn a_failed_start_neither_admits_another_database_nor_prevents_a_return() {
        for (last, replica, project, expected) in [
            ("served", "served", "local", "served"),
            ("second", "second, written", "served", "served"),
            ("second", "second", "second", "second"),
        ] {
            let taken = after_a_failed_start(last, replica, project);
            assert_eq!(taken, tree(&[("a.db", expected)]), "{last}, {project}");
        }
    }

    #[test]
    fn without_the_files_of_a_replica_no_database_is_taken() {
        let project = &[("a.db", "x"), ("a.db-wal", "x"), ("app.py", "new")];
        assert_eq!(taken(&[], None, project), tree(&[("app.py", "new")]));
    }
}
