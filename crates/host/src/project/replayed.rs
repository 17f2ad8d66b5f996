//! Resets the view of a `Memory` app, and keeps the files of the last instance that served.
//!
//! If the next replay differs, those files may be all that is left of the state. The sidecar records
//! whether an instance has served, and the files of any other never take their place.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_executor::{SERVED_AFTER_DIFFERENCES, SERVED_RECORD};
use walkdir::DirEntry;
use walkdir::os::unix::MetadataExt as _;

use super::tree::Tree;
use super::{ProjectCopy, ProjectError};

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

    /// A file other than a log or a cache that was written after the file `start`.
    pub fn written_after(&self, start: &Path) -> Option<PathBuf> {
        let start = fs::metadata(start).ok()?;
        let since = (start.mtime(), start.mtime_nsec());
        self.trees()
            .find_map(|(name, tree)| written_in(&self.directory.join(name), tree, since))
    }
}

/// The change time is the kernel's, unlike the modification time. A copy of the data directory
/// renews only the first, and an edit of the project only the `base`.
fn written_in(root: &Path, base: &Tree, since: (i64, i64)) -> Option<PathBuf> {
    let may_be_state = |entry: &DirEntry| {
        let name = Path::new(entry.file_name());
        name != "__pycache__" && name.extension().is_none_or(|it| it != "log")
    };
    let entries = crate::walk(root).into_iter().filter_entry(may_be_state);
    entries.take(MAX_ENTRIES).flatten().find_map(|entry| {
        let (path, about) = (
            entry.path().strip_prefix(root).ok()?,
            entry.metadata().ok()?,
        );
        let modified = (about.mtime(), about.mtime_nsec());
        let is_of_base = base.entry(path).is_some_and(|it| it.modified == modified);
        let is_recent = (about.ctime(), about.ctime_nsec()) > since;
        (about.is_file() && is_recent && !is_of_base).then(|| path.to_owned())
    })
}
