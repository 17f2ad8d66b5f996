//! Decides whether to recommend `--crash-safe`.
//!
//! A wrong declaration loses writes, so the recommendation needs two kinds of evidence. A database
//! with a journal is consistent at every moment, and surviving a kill shows that the app commits
//! what it acknowledges.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_cli_base::output::summary;
use byzantine_host::project::ProjectCopy;

use super::logs::is_log;
use super::restart_point::PointEffects;
use crate::commands::doctor::run::private_files::locate;
use crate::commands::doctor::run::settings::Settings;

const SQLITE_HEADER: &[u8] = b"SQLite format 3\0";

/// The files that `SQLite` keeps beside a database.
const SQLITE_ENDINGS: [&str; 3] = ["-wal", "-shm", "-journal"];

/// The files by which the directory of `LevelDB` or `RocksDB`, or that of `PostgreSQL`, is known.
const COMPACTED_MARKS: [&str; 2] = ["CURRENT", "LOCK"];
const DIRECTORY_MARKS: [[&str; 2]; 2] = [COMPACTED_MARKS, ["PG_VERSION", "pg_wal"]];

const BENEFIT: &str = "the repair of a replica from the live ones needs that";

/// What the app has written, other than logs.
#[derive(Debug, Default)]
pub(crate) struct Storage {
    journaled: BTreeSet<PathBuf>,
    others: BTreeSet<PathBuf>,
    /// Whether the app has a database that compacts its files in the background.
    pub(crate) is_compacted: bool,
}

/// Whether the app was shown to be crash-safe, and the reason for the report.
pub(crate) struct CrashSafety {
    pub(crate) is_shown: bool,
    pub(crate) reason: String,
}

impl Storage {
    pub(crate) fn of(copy: &ProjectCopy, written: &BTreeSet<PathBuf>) -> Self {
        let mut storage = Self::default();
        for name in written.iter().filter(|it| !is_log(copy, it)) {
            let (root, inside) = locate(copy, name);
            let is_beside = |mark: &&str| root.join(inside).with_file_name(mark).exists();
            storage.is_compacted |= COMPACTED_MARKS.iter().all(is_beside);
            match database(&root, inside) {
                Some(path) => storage.journaled.insert(path),
                None => storage.others.insert(name.clone()),
            };
        }
        storage
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.journaled.is_empty() && self.others.is_empty()
    }

    /// Returns true if the app should be killed, either to decide the recommendation or to check
    /// the user's `--crash-safe`.
    pub(crate) fn needs_kill(&self, settings: &Settings, point: &PointEffects) -> bool {
        let reads = settings.exchanges.iter().filter(|it| settings.is_read(it));
        let has_both = (1..settings.exchanges.len()).contains(&reads.count());
        let is_journaled = !self.journaled.is_empty() && self.others.is_empty();
        point.has_passed() && (settings.is_crash_safe || is_journaled && has_both)
    }
}

impl CrashSafety {
    pub(crate) fn new(storage: &Storage, survives_kill: Option<bool>, is_declared: bool) -> Self {
        let [journaled, others] = [&storage.journaled, &storage.others]
            .map(|all| summary(&all.iter().map(|it| it.display()).collect::<Vec<_>>()));
        let reason = match survives_kill {
            Some(true) if is_declared => {
                "yes: given with --crash-safe, and these requests survive SIGKILL".to_owned()
            }
            None if is_declared => "given with --crash-safe, and not checked".to_owned(),
            Some(true) => format!(
                "yes: the data is in a database with a journal ({journaled}), and these requests \
                 survive SIGKILL. Declare it with --crash-safe, unless the app turns the journal \
                 off or commits other writes after its response; {BENEFIT}"
            ),
            Some(false) => "no: after SIGKILL the app does not start, or responds otherwise than \
                            after SIGTERM, so do not use --crash-safe"
                .to_owned(),
            None if storage.journaled.is_empty() => format!(
                "unknown: no database with a journal was found. Add --crash-safe only if the files \
                 hold every acknowledged write at every moment; {BENEFIT}"
            ),
            None if !storage.others.is_empty() => format!(
                "unknown: besides a database with a journal ({journaled}), the app writes \
                 {others}. Add --crash-safe if it survives a crash while it writes those, and \
                 completes them before it responds; {BENEFIT}"
            ),
            None => format!(
                "unknown: the data is in a database with a journal ({journaled}), but the check \
                 needs a write, a read of it, and a restart point that loses nothing"
            ),
        };
        Self {
            is_shown: survives_kill == Some(true),
            reason,
        }
    }
}

/// Whether a file that the app has written is a `SQLite` database in WAL mode, or its log.
pub(crate) fn is_in_wal_mode(copy: &ProjectCopy, name: &Path) -> bool {
    let (root, inside) = locate(copy, name);
    let start = database(&root, inside).map(|it| files::read_start(&root.join(it), 20));
    // Bytes 18 and 19 are the format's write and read versions, which are 2 in WAL mode.
    matches!(start, Some(Ok(bytes)) if bytes.get(18..20) == Some(&[2, 2]))
}

/// The database with a journal to which the file `name` in the directory `root` belongs.
fn database(root: &Path, name: &Path) -> Option<PathBuf> {
    let text = name.to_str()?;
    let mut stems = SQLITE_ENDINGS.iter().filter_map(|it| text.strip_suffix(it));
    let file = stems.next().unwrap_or(text);
    let start = files::read_start(&root.join(file), SQLITE_HEADER.len() as u64);
    if start.is_ok_and(|it| it.starts_with(SQLITE_HEADER)) {
        return Some(file.into());
    }
    let is_marked = |directory: &&Path| {
        let has = |mark: &&str| root.join(directory).join(mark).exists();
        DIRECTORY_MARKS.iter().any(|marks| marks.iter().all(has))
    };
    // In the root itself, the database's files cannot be told from the app's others.
    let directories = name.ancestors().skip(1);
    let mut inner = directories.filter(|it| !it.as_os_str().is_empty());
    inner.find(is_marked).map(Path::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_is_known_by_its_content_and_not_by_its_name() {
        let root = tempfile::tempdir().unwrap();
        for (name, content) in [
            ("rows", &b"SQLite format 3\0 and pages"[..]),
            ("json.db", b"[]"),
            ("level/CURRENT", b""),
            ("level/LOCK", b""),
            ("CURRENT", b""),
            ("LOCK", b""),
        ] {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, content).unwrap();
        }
        for (name, expected) in [
            ("rows", Some("rows")),
            ("rows-wal", Some("rows")),
            ("level/000003.log", Some("level")),
            ("json.db", None),
            ("json.db-journal", None),
            ("removed.sqlite3", None),
        ] {
            let found = database(root.path(), Path::new(name));
            assert_eq!(found.as_deref(), expected.map(Path::new), "{name}");
        }
    }
}
