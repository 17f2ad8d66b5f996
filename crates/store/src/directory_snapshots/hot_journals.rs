//! Finds the rollback journal of a `SQLite` transaction whose process has died.

use std::ffi::OsStr;
use std::fs::OpenOptions;
use std::io::Read as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use nix::libc;

use super::scan::walk;

/// `SQLite` writes it before it changes the database, and removes it at the end of the transaction.
const MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];

/// File times lag behind the clock by up to one tick of the kernel.
const TICK: Duration = Duration::from_millis(10);

/// A journal below `root` that was written after `since`, and must be rolled back before its database
/// can be read. This blocks.
pub fn hot_journal(root: &Path, since: SystemTime) -> Option<PathBuf> {
    let since = (since - TICK).duration_since(SystemTime::UNIX_EPOCH).ok()?;
    let since = (since.as_secs().cast_signed(), since.subsec_nanos().into());
    let mut found = None;
    // What cannot be listed is not checked.
    let _ = walk(root, |child| {
        let (about, path) = (&child.about, Path::new(OsStr::from_bytes(&child.path)));
        if let Some(database) = child.path.strip_suffix(b"-journal")
            && (about.ctime(), about.ctime_nsec()) >= since
            && is_hot(&root.join(path))
            && root.join(OsStr::from_bytes(database)).is_file()
        {
            found = Some(path.to_owned());
        }
        Ok(true)
    });
    found
}

fn is_hot(path: &Path) -> bool {
    let (mut options, mut start) = (OpenOptions::new(), [0; MAGIC.len()]);
    options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK);
    let file = options.read(true).open(path);
    file.and_then(|mut it| it.read_exact(&mut start)).is_ok() && start == MAGIC
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_journal_with_a_header_and_a_database_is_hot() {
        let (root, began) = (tempfile::tempdir().unwrap(), SystemTime::now());
        let (before, later) = (began - 100 * TICK, began + Duration::from_hours(1));
        std::fs::write(root.path().join("persistent-journal"), [0; 512]).unwrap();
        std::fs::write(root.path().join("upload-journal"), MAGIC).unwrap();
        for database in ["db", "persistent"] {
            std::fs::write(root.path().join(database), []).unwrap();
        }
        assert_eq!(hot_journal(root.path(), before), None);
        std::fs::write(root.path().join("db-journal"), MAGIC).unwrap();
        assert_eq!(hot_journal(root.path(), before), Some("db-journal".into()));
        assert_eq!(hot_journal(root.path(), later), None);
    }
}
