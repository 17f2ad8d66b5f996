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
use super::super::update::JOURNALS;
use super::super::{DATA, PROJECT};

/// A directory with one of these files is a database of `PostgreSQL`, or of `LevelDB` and its relatives.
const MARKERS: [&[&str]; 2] = [&["PG_VERSION"], &["CURRENT", "LOCK"]];

const SQLITE_HEADER: &[u8; 16] = b"SQLite format 3\0";

/// Gives each edited path of the app's databases its earlier entry, and returns those paths.
/// `recorded` has the last recorded tree and the last one that served; a replica has one of them.
pub(super) fn revert_edits(
    project: &mut Tree,
    recorded: [&Tree; 2],
    replicas: impl Iterator<Item = PathBuf>,
) -> Vec<PathBuf> {
    let working = |it: PathBuf| [PROJECT, DATA].map(|name| it.join(name));
    let roots = replicas.filter_map(|it| working(it).into_iter().find(|it| it.is_dir()));
    let roots: Vec<_> = roots.collect();
    let content = |tree: &Tree, path| tree.entry(path).map(|it| it.content.clone());
    let paths = project.entries().chain(recorded[0].entries());
    let edited = paths.filter(|(path, _)| content(project, path) != content(recorded[0], path));
    let edited: BTreeSet<_> = edited.map(|(path, _)| path.to_owned()).collect();
    let is_data = |path: &PathBuf| match &roots[..] {
        // After a recovery or a restore, nothing tells which ones the app has written.
        [] => has_database_name(path),
        _ => roots.iter().any(|it| is_written(it, path, recorded)),
    };
    let data: Vec<_> = edited.into_iter().filter(is_data).collect();
    for path in &data {
        project.revert(path, recorded[0]);
    }
    data
}

/// Whether a path belongs to a database that the app in `root` has written.
fn is_written(root: &Path, path: &Path, recorded: [&Tree; 2]) -> bool {
    let is_database = |it: &Path| {
        let has = |name: &&str| root.join(it).join(name).is_file();
        MARKERS.iter().any(|names| names.iter().all(has))
    };
    let mut directories = path.ancestors().filter(|it| !it.as_os_str().is_empty());
    if directories.any(is_database) {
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
        && ["", "-wal", "-journal"]
            .into_iter()
            .any(|it| is_changed(&with(OsStr::new(it))))
}

fn has_database_name(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    is_database_name(&name) || without_journal_suffix(path) != path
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
        let replicas = [place.path().to_owned()].into_iter();
        revert_edits(&mut project, [&recorded; 2], replicas);
        project
    }

    #[test]
    fn another_database_is_left_out_and_the_code_arrives() {
        let sqlite = "SQLite format 3\0own";
        let cases: [(Files<'_>, Files<'_>); 4] = [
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
            assert_eq!(taken, tree(&[("app.py", "new")]), "{own:?}");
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
    fn without_the_files_of_a_replica_no_database_is_taken() {
        let project = &[("a.db", "x"), ("a.db-wal", "x"), ("app.py", "new")];
        assert_eq!(taken(&[], None, project), tree(&[("app.py", "new")]));
    }
}
