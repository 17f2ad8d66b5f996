//! Names the writes that an app's [confinement](crate::project::Confinement) has refused.
//!
//! The preloaded library and the launcher record them, in the table of
//! `crates/determinism/library/common/refused_writes.c`.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use byzantine_cli_base::output::foreign::line;
use nix::fcntl::OFlag;
use tokio::sync::watch;

use crate::console::Console;
use crate::project::{is_database, is_repository, temporary_directories};

const SLOTS: usize = 32;
const SLOT_BYTES: usize = 1024;

/// In a slot: where the word that marks it as complete begins, and where the path does.
const COMPLETE: usize = 4;
const PATH: usize = 8;

/// The time between two looks at a table.
const PERIOD: Duration = Duration::from_millis(200);

/// The most refusals that one run of `byz` names.
const MAX_NAMED: usize = 64;

/// What programs print for `EROFS`, in lower case.
const PHRASES: [&str; 2] = ["read-only file system", "readonly database"];

/// For an app without the library, whose output is the only sign of a refusal.
pub(super) const UNNAMED: &str = "the app reports a read-only file or database: the project's \
    repository and all files outside the project are read-only, because every replica would repeat \
    each write there\n  next: move the file into the project or into {data}, where each replica has \
    its own. If repeated writes do no harm, name its directory with --shared-path \
    (spec.app.local.sharedPaths)";

const MOVE_FILE: &str = "move it into the project or into {data}, where each replica has its own. \
    If repeated writes do no harm, name its directory with --shared-path \
    (spec.app.local.sharedPaths)";

const REMOVE_FILE: &str = "if it, a directory above it or the file that it was to replace is left \
    over from another run, rename that: what the app creates in a temporary directory is private, and \
    lasts until it stops. Move data into the project or into {data}. If \
    repeated writes do no harm, name it with --shared-path (spec.app.local.sharedPaths)";

const MOVE_DATABASE: &str = "move it into the project or into {data}, where each replica has its \
    own. --shared-path (spec.app.local.sharedPaths) would allow the writes, but store each of them \
    several times";

const MOVE_REPOSITORY: &str = "keep the app's repository in {data}, which --seed-dir can fill. If \
    every replica may write to this one, name it with --shared-path (spec.app.local.sharedPaths)";

/// The directories whose refusals this run has named. All replicas have the same ones.
static NAMED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// How the refused writes of a process become known.
#[derive(Debug, Clone)]
pub enum Refusals {
    /// It is not confined.
    Unwatched,
    /// From the table that the preloaded library and the launcher write.
    Recorded(Table),
    /// Only from what it prints.
    Printed,
}

/// The table beside an app's page.
#[derive(Debug, Clone)]
pub struct Table(PathBuf);

/// A path that the app could not write, as it sees it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Refusal(PathBuf);

impl Refusals {
    /// Call before each start. Returns the new process's table, if it has one.
    pub fn renew(&self) -> Option<Table> {
        match self {
            // A full disk must not keep the app from starting.
            Self::Recorded(table) => table.renew().ok().map(|()| table.clone()),
            Self::Unwatched | Self::Printed => None,
        }
    }
}

impl Table {
    /// The table that belongs to `page`: the same path with `.refused` appended.
    pub fn beside(page: &Path) -> Self {
        Self(page.with_added_extension("refused"))
    }

    /// Gives the next process an empty table. Those of an earlier one keep theirs.
    fn renew(&self) -> io::Result<()> {
        byzantine_files::ignore_missing(fs::remove_file(&self.0))?;
        let written = fs::write(&self.0, vec![0; SLOTS * SLOT_BYTES])
            // The app may become another user.
            .and_then(|()| fs::set_permissions(&self.0, Permissions::from_mode(0o666)));
        // The app would die of SIGBUS beyond the end of a short one.
        written.inspect_err(|_| drop(fs::remove_file(&self.0)))
    }

    /// The first refusal in each directory, in the order in which they happened.
    pub fn read(&self) -> Vec<Refusal> {
        // The app could put a link there, or a pipe that nobody writes to.
        let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
        let (mut options, mut bytes) = (File::options(), vec![0; SLOTS * SLOT_BYTES]);
        let file = options.read(true).custom_flags(flags.bits()).open(&self.0);
        if file.and_then(|mut it| it.read_exact(&mut bytes)).is_err() {
            return Vec::new();
        }
        let complete = bytes.chunks(SLOT_BYTES).filter(|it| it[COMPLETE] != 0);
        let paths = complete.filter_map(|slot| slot[PATH..].split(|it| *it == 0).next());
        let all = paths.map(|it| Refusal(Path::new(OsStr::from_bytes(it)).components().collect()));
        let mut seen = BTreeSet::new();
        all.filter(|it| seen.insert(it.group())).collect()
    }

    /// Warns of each new refusal, until the process `has_ended`.
    pub(super) async fn watch(self, console: Console, mut has_ended: watch::Receiver<bool>) {
        let mut is_last = false;
        while !is_last {
            let ended = tokio::time::timeout(PERIOD, has_ended.changed());
            is_last = ended.await.is_ok();
            for refusal in self.read() {
                if is_first(refusal.group()) {
                    console.warn(refusal.explain()).await;
                }
            }
        }
    }
}

impl Refusal {
    /// The path that the app was not allowed to write.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Whether the path looks like a database file, and is not in a repository.
    pub fn is_database(&self) -> bool {
        !self.is_in_repository() && is_database(&self.0)
    }

    /// What was refused, and why.
    pub fn problem(&self) -> String {
        let path = line(self.0.display());
        if self.is_in_repository() {
            return format!(
                "the app cannot write {path}: the repository is read-only, because no snapshot \
                 holds it, and a restart would lose the write"
            );
        }
        let what = self.is_database().then_some(", a shared database");
        format!(
            "the app cannot write {path}{}: files outside the project are read-only, because every \
             replica would repeat each write there, and again at each start",
            what.unwrap_or_default()
        )
    }

    /// The next step to show to the user, which depends on the kind of path.
    pub fn advice(&self) -> &'static str {
        if self.is_in_repository() {
            MOVE_REPOSITORY
        } else if self.may_be_left_over() {
            REMOVE_FILE
        } else if self.is_database() {
            MOVE_DATABASE
        } else {
            MOVE_FILE
        }
    }

    /// The problem and the advice.
    pub fn explain(&self) -> String {
        format!("{}\n  next: {}", self.problem(), self.advice())
    }

    /// A database further down is more likely a user's only copy.
    fn may_be_left_over(&self) -> bool {
        let is_in = |it: &PathBuf| {
            self.0.parent() == Some(it) || (self.0.starts_with(it) && !self.is_database())
        };
        temporary_directories().iter().any(is_in)
    }

    fn is_in_repository(&self) -> bool {
        self.0.ancestors().any(is_repository)
    }

    /// Equal for the refusals that one message stands for. A log must not hide a database.
    fn group(&self) -> PathBuf {
        let repository = self.0.ancestors().find(|it| is_repository(it));
        let directory = repository.or(self.0.parent()).unwrap_or(&self.0);
        directory.join(if self.is_database() { "database" } else { "" })
    }
}

/// Whether `line` is the first of this run in which an app reports a read-only file.
pub(super) fn is_first_report(line: &str) -> bool {
    let has = |phrase: &&str| {
        let mut parts = line.as_bytes().windows(phrase.len());
        parts.any(|it| it.eq_ignore_ascii_case(phrase.as_bytes()))
    };
    PHRASES.iter().any(has) && is_first(PathBuf::new())
}

fn is_first(group: PathBuf) -> bool {
    let mut named = NAMED.lock().unwrap_or_else(PoisonError::into_inner);
    named.len() < MAX_NAMED && named.insert(group)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_directory_is_named_once_and_a_database_is_never_hidden() {
        let directory = tempfile::tempdir().unwrap();
        let table = Table::beside(&directory.path().join("page"));
        table.renew().unwrap();
        assert_eq!(table.read(), []);
        let paths =
            "/a/log /a/pid /a/./x.db /a/x.db-wal /p/.git/index /p/.git/refs/x.db /b/\n /c/d";
        let mut bytes = fs::read(&table.0).unwrap();
        for (slot, path) in bytes.chunks_mut(SLOT_BYTES).zip(paths.split(' ')) {
            slot[COMPLETE] = u8::from(path != "/c/d");
            slot[PATH..][..path.len()].copy_from_slice(path.as_bytes());
        }
        fs::write(&table.0, bytes).unwrap();
        let problems: Vec<_> = table.read().iter().map(Refusal::problem).collect();
        let [log, database, repository, odd] = &problems[..] else {
            panic!("{problems:?}");
        };
        assert!(log.contains("/a/log: files outside"), "{log}");
        assert!(database.contains("/a/x.db, a shared database"));
        assert!(repository.contains("/p/.git/index: the repository"));
        assert!(!odd.contains('\n'));
    }
}
