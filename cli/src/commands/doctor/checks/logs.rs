//! Recognizes logs among the app's files, and builds their patterns for `--state-logs`.
//!
//! A log is left out of snapshots, so a new replica does not get it. A file therefore counts only
//! if it is evidently a log.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_config::StateDirectory;
use byzantine_host::project::ProjectCopy;
use byzantine_store::directory_snapshots::is_database_name;

use crate::commands::doctor::run::private_files::locate;

/// How much of a file is looked at.
const SAMPLE_BYTES: u64 = 1 << 20;

/// The pattern for the file `name` in the directory `root`, if it is a log.
fn pattern(root: &Path, name: &Path) -> Option<String> {
    let text = name.to_str()?;
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "/._-".contains(it);
    if !text.chars().all(is_plain) {
        return None;
    }
    let mut files = StateDirectory::DATABASE_FILES.into_iter();
    let database = files.find_map(|ending| text.strip_suffix(ending));
    let database = database.unwrap_or(text);
    if holds_only_logs(&root.join(database)) {
        return Some(format!("{}/{database}", StateDirectory::LOG_DATABASE));
    }
    let file = name.file_name()?.to_str()?;
    let is_named = name.extension().is_some_and(|it| it == "log") && !is_database_name(file);
    (is_named && !sample(&root.join(name))?.contains(&0)).then(|| format!("/{text}"))
}

fn sample(path: &Path) -> Option<Vec<u8>> {
    files::read_start(path, SAMPLE_BYTES).ok()
}

/// Returns true for an `SQLite` database whose only table, apart from its migrations, is one of
/// logs. The schema is stored as text, so reading the whole file shows all tables.
fn holds_only_logs(path: &Path) -> bool {
    let mut bytes = Vec::new();
    for file in [path.to_owned(), format!("{}-wal", path.display()).into()] {
        match sample(&file) {
            Some(part) if part.len() as u64 == SAMPLE_BYTES => return false,
            part => bytes.extend(part.unwrap_or_default()),
        }
    }
    if !bytes.starts_with(b"SQLite format 3\0") {
        return false;
    }
    let text = String::from_utf8_lossy(&bytes).to_lowercase();
    let is_in_name = |it: char| it.is_ascii_alphanumeric() || it == '_';
    let statements = text.split("create ").skip(1);
    let tables =
        statements.filter_map(|it| it.trim_start_matches("virtual ").strip_prefix("table"));
    let names = tables.filter_map(|it| it.split(|it| !is_in_name(it)).find(|it| !it.is_empty()));
    let names = names.map(|name| name.trim_start_matches('_'));
    let is_data = |name: &&str| !name.starts_with("sqlite_") && *name != "migrations";
    names.filter(is_data).collect::<BTreeSet<_>>() == BTreeSet::from(["logs"])
}

/// The patterns for `--state-logs` that cover the logs among the `differing` files. A file that is
/// equal may be state, whatever it is called, unless it is the log of a web server.
pub(crate) fn log_patterns(
    copy: &ProjectCopy,
    written: &[PathBuf],
    differing: &[PathBuf],
) -> BTreeSet<String> {
    // A pattern applies in all directories, and another file of that name may be data.
    let roots = BTreeSet::from([
        copy.working_directory(),
        copy.data_directory(),
        copy.home_layer(),
    ]);
    let is_unique = |path: &Path| roots.iter().filter(|it| it.join(path).exists()).count() == 1;
    let of_server = written.iter().filter(|it| it.ends_with("access.log"));
    let places = differing
        .iter()
        .chain(of_server)
        .map(|name| locate(copy, name));
    let places = places.filter(|(_, inside)| is_unique(inside));
    places
        .filter_map(|(root, inside)| pattern(&root, inside))
        .collect()
}

/// Whether one of the `patterns` covers a file that the app has written.
pub(crate) fn is_covered(copy: &ProjectCopy, name: &Path, patterns: &BTreeSet<String>) -> bool {
    let (root, inside) = locate(copy, name);
    pattern(&root, inside).is_some_and(|it| patterns.contains(&it))
}

/// Whether a file that the app has written is evidently a log.
pub(crate) fn is_log(copy: &ProjectCopy, name: &Path) -> bool {
    let (root, inside) = locate(copy, name);
    pattern(&root, inside).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_evident_logs_get_a_pattern() {
        let database = |tables: &[&str]| {
            let create = |table| format!("\0CREATE TABLE {table} (id)");
            let schema: String = tables.iter().map(create).collect();
            format!("SQLite format 3\0{schema}")
        };
        let root = tempfile::tempdir().unwrap();
        for (name, content, expected) in [
            ("app.log", "started\n".to_owned(), Some("/app.log")),
            ("000003.log", "text".to_owned(), None),
            ("commits.log", "\0\x01".to_owned(), None),
            ("[a].log", "text".to_owned(), None),
            ("items.json", "[]".to_owned(), None),
            (
                "a.db",
                database(&["`_logs`", "_migrations"]),
                Some("database:/a.db"),
            ),
            ("a.db-shm", String::new(), Some("database:/a.db")),
            ("b.db", database(&["logs", "\"orders\""]), None),
            ("c.db", database(&["audit_logs"]), None),
            ("d.db", database(&["logs"]), Some("database:/d.db")),
            ("d.db-wal", database(&["orders"]), None),
        ] {
            std::fs::write(root.path().join(name), content).unwrap();
            let found = pattern(root.path(), Path::new(name));
            assert_eq!(found.as_deref(), expected, "{name}");
        }
    }
}
