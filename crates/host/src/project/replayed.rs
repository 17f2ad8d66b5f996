//! Resets the view of a `Memory` app, and keeps the files of the last instance that served.
//!
//! If the next replay differs, those files may be all that is left of the state. The sidecar records
//! whether an instance has served, and the files of any other never take their place.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_executor::{APP_INPUTS, SERVED_AFTER_DIFFERENCES, SERVED_RECORD};
use byzantine_proof::Digest;
use walkdir::os::unix::MetadataExt as _;
use walkdir::{DirEntry, Metadata};

use super::base::is_sqlite;
use super::tree::Tree;
use super::{ProjectCopy, ProjectError, journals};

/// The most entries of a directory among which a written file is looked for.
const MAX_ENTRIES: usize = 200_000;

impl ProjectCopy {
    /// As [`ProjectCopy::reset`], but the files of an instance that never served go to
    /// `NAME.unserved`, and those of one whose replay differed to `NAME.differed`.
    pub fn reset_for_replay(&self) -> Result<(), ProjectError> {
        let record = self.directory.join(SERVED_RECORD);
        let extension = match fs::read(&record) {
            Ok(text) if text.is_empty() => Some("unserved"),
            Ok(text) if text == SERVED_AFTER_DIFFERENCES.as_bytes() => Some("differed"),
            // Earlier releases keep no record.
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(files::read_error(&record)(error).into());
            }
            _ => None,
        };
        self.displace_all(extension)?;
        // After a crash, the new copy of the base must not pass for what the last instance wrote.
        files::write_atomically(&record, b"")?;
        self.fill_empty_directories()
    }

    /// Records the base and the app's `other` inputs for the instance that starts next.
    pub fn record_inputs(&self, other: &str) -> Result<(), ProjectError> {
        let trees: Vec<_> = self.trees().collect();
        let text = serde_json::to_vec(&(trees, other)).expect("a tree is always valid JSON");
        let path = self.directory.join(APP_INPUTS);
        Ok(files::write_atomically(
            &path,
            Digest::of(&text).as_bytes(),
        )?)
    }

    /// A file other than a log or a cache that was written after the file `start`.
    pub fn written_after(&self, start: &Path) -> Option<PathBuf> {
        self.written(start).next().map(|(_, path)| path)
    }

    /// The `SQLite` databases that were written after the file `start`, by their paths from
    /// [`ProjectCopy::directory`].
    pub fn databases_written_after(&self, start: &Path) -> Vec<PathBuf> {
        let has_content = |path: &Path| fs::metadata(path).is_ok_and(|about| about.len() > 0);
        let database = |(name, path): (&str, PathBuf)| {
            let path = Path::new(name).join(path);
            let database = journals::database_of(&path).unwrap_or(&path);
            // Reading alone creates an index and an empty write-ahead log.
            let is_written = has_content(&self.directory.join(&path))
                && journals::with_suffix(database, journals::INDEX) != path;
            (is_written && is_sqlite(&self.directory.join(database))).then(|| database.to_owned())
        };
        let all: BTreeSet<PathBuf> = self.written(start).filter_map(database).collect();
        all.into_iter().collect()
    }

    /// Any `SQLite` database in the app's directories, whether the project has it or the app wrote it.
    pub fn any_database(&self) -> Option<PathBuf> {
        self.trees().find_map(|(name, _)| {
            let root = self.directory.join(name);
            let (path, _) = files_in(root.clone()).find(|(path, _)| is_sqlite(&root.join(path)))?;
            Some(path)
        })
    }

    /// Each such file, with the name of its directory.
    fn written(&self, start: &Path) -> impl Iterator<Item = (&'static str, PathBuf)> {
        let start = fs::metadata(start).ok();
        let since = start.map(|start| (start.mtime(), start.mtime_nsec()));
        self.trees().flat_map(move |(name, base)| {
            let is_recent = move |(path, about): &(PathBuf, Metadata)| {
                since.is_some_and(|since| is_written(path, about, base, since))
            };
            let written = files_in(self.directory.join(name)).filter(is_recent);
            written.map(move |(path, _)| (name, path))
        })
    }
}

/// The change time is the kernel's, unlike the modification time. A copy of the data directory
/// renews only the first, and an edit of the project only the `base`.
fn is_written(path: &Path, about: &Metadata, base: &Tree, since: (i64, i64)) -> bool {
    let modified = (about.mtime(), about.mtime_nsec());
    let is_of_base = base.entry(path).is_some_and(|it| it.modified == modified);
    (about.ctime(), about.ctime_nsec()) > since && !is_of_base
}

/// The files below `root` that are no log and no cache, by their relative paths.
fn files_in(root: PathBuf) -> impl Iterator<Item = (PathBuf, Metadata)> {
    let may_be_state = |entry: &DirEntry| {
        let name = Path::new(entry.file_name());
        name != "__pycache__" && name.extension().is_none_or(|it| it != "log")
    };
    let entries = crate::walk(&root).into_iter().filter_entry(may_be_state);
    entries
        .take(MAX_ENTRIES)
        .flatten()
        .filter_map(move |entry| {
            let about = entry.metadata().ok().filter(Metadata::is_file)?;
            Some((entry.path().strip_prefix(&root).ok()?.to_owned(), about))
        })
}
