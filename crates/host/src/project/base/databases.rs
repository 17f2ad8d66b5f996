//! Recognizes the files that belong to a database which an app has written.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;

use byzantine_store::directory_snapshots::{SQLITE_HEADER, is_database_name};

use super::super::journals;
use super::super::store::digest_of;
use super::super::tree::{Content, Tree};

/// The beginnings of the names that `LevelDB` and `RocksDB` use beside those of their data files.
const LEVELDB_NAMES: [&str; 5] = ["CURRENT", "IDENTITY", "LOCK", "LOG", "OPTIONS-"];

/// Whether a path belongs to a database that the app in `root` has written.
pub(super) fn is_written(root: &Path, path: &Path, recorded: [&Tree; 2]) -> bool {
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
    let main = journals::database_of(path).unwrap_or(path);
    (has_database_name(path) || is_sqlite(&root.join(main)))
        && journals::SUFFIXES
            .into_iter()
            .filter(|it| *it != journals::INDEX)
            .chain([""])
            .any(|it| is_changed(&journals::with_suffix(main, it)))
}

/// Whether a file has the name or the content of a database.
pub(crate) fn is_database(file: &Path) -> bool {
    has_database_name(file) || is_sqlite(file)
}

pub(super) fn has_database_name(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    is_database_name(&name) || name.ends_with(".duckdb") || journals::database_of(path).is_some()
}

pub(crate) fn is_sqlite(file: &Path) -> bool {
    let mut header = [0; SQLITE_HEADER.len()];
    // Opening a pipe would wait for a writer.
    let opened = file.is_file().then(|| File::open(file).ok()).flatten();
    opened.is_some_and(|mut it| it.read_exact(&mut header).is_ok()) && header == *SQLITE_HEADER
}
