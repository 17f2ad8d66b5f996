//! Finds the rollback journal of a `SQLite` transaction whose process has died.

use std::ffi::OsStr;
use std::fs::{File, OpenOptions};
use std::io::Read as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;

use super::scan::walk;

/// `SQLite` writes it before it changes the database, and removes it at the end of the transaction.
const MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];

const DATABASE_MAGIC: &[u8] = b"SQLite format 3\0";

/// The byte of a database that a process locks while it has a transaction that writes.
const RESERVED: libc::off_t = 0x4000_0001;

/// File times lag behind the clock by up to one tick of the kernel.
const TICK: Duration = Duration::from_millis(10);

/// A journal below `root` that was written after `since`, and must be rolled back before its database
/// can be read. This blocks.
pub(crate) fn hot_journal(root: &Path, since: SystemTime) -> Option<PathBuf> {
    let since = (since - TICK).duration_since(SystemTime::UNIX_EPOCH).ok()?;
    let since = (since.as_secs().cast_signed(), since.subsec_nanos().into());
    let mut found = None;
    // What cannot be listed is not checked.
    let _ = walk(root, |child| {
        let (about, path) = (&child.about, Path::new(OsStr::from_bytes(&child.path)));
        if let Some(database) = child.path.strip_suffix(b"-journal")
            && (about.ctime(), about.ctime_nsec()) >= since
            && open_with_start(&root.join(path), &MAGIC).is_some()
            && open_with_start(&root.join(OsStr::from_bytes(database)), DATABASE_MAGIC)
                .is_some_and(|it| !is_being_written(&it))
        {
            found = Some(path.to_owned());
        }
        Ok(true)
    });
    found
}

fn open_with_start(path: &Path, magic: &[u8]) -> Option<File> {
    let (mut options, mut start) = (OpenOptions::new(), vec![0; magic.len()]);
    options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK);
    let mut file = options.read(true).open(path).ok()?;
    (file.read_exact(&mut start).is_ok() && start == magic).then_some(file)
}

fn is_being_written(database: &File) -> bool {
    let mut wanted = libc::flock {
        l_type: libc::F_RDLCK.try_into().unwrap_or_default(),
        l_whence: 0,
        l_start: RESERVED,
        l_len: 1,
        l_pid: 0,
    };
    fcntl(database, FcntlArg::F_OFD_GETLK(&mut wanted)).is_ok()
        && i32::from(wanted.l_type) != libc::F_UNLCK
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
            std::fs::write(root.path().join(database), DATABASE_MAGIC).unwrap();
        }
        assert_eq!(hot_journal(root.path(), before), None);
        std::fs::write(root.path().join("db-journal"), MAGIC).unwrap();
        assert_eq!(hot_journal(root.path(), before), Some("db-journal".into()));
        assert_eq!(hot_journal(root.path(), later), None);
    }
}
