//! Operations on an app's files. None follows a symbolic link in the last component of its path.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use nix::fcntl::{AT_FDCWD, OFlag};
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;

const OWNER_ALL: u32 = 0o700;
const MODE_BITS: u32 = 0o7777;

/// Removes a file or a whole directory, if it exists, including read-only subdirectories.
pub fn remove_all(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(path).or_else(|_| {
            unlock_all(path)?;
            fs::remove_dir_all(path)
        }),
        _ => fs::remove_file(path),
    }
}

/// Gives the owner full access to a directory and to all directories below it.
pub fn unlock_all(top: &Path) -> io::Result<()> {
    let mut pending = vec![top.to_owned()];
    while let Some(directory) = pending.pop() {
        let mode = fs::symlink_metadata(&directory)?.mode();
        if mode & OWNER_ALL != OWNER_ALL {
            set_mode(&directory, mode | OWNER_ALL)?;
        }
        for entry in fs::read_dir(&directory)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                pending.push(entry.path());
            }
        }
    }
    Ok(())
}

/// Sets the permission bits. Fails for a symbolic link.
pub fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    // `chmod` follows links, and `fchmod` rejects an `O_PATH` descriptor, so go through /proc.
    let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW;
    let file = File::options()
        .read(true)
        .custom_flags(flags.bits())
        .open(path)?;
    if file.metadata()?.is_symlink() {
        return Err(nix::Error::ELOOP.into());
    }
    fs::set_permissions(
        format!("/proc/self/fd/{}", file.as_raw_fd()),
        Permissions::from_mode(mode & MODE_BITS),
    )
}

/// Sets the modification time and the access time, counted from the Unix epoch.
pub fn set_times(path: &Path, seconds: i64, nanoseconds: i64) -> io::Result<()> {
    let time = TimeSpec::new(seconds, nanoseconds);
    let flags = UtimensatFlags::NoFollowSymlink;
    Ok(utimensat(AT_FDCWD, path, &time, &time, flags)?)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn read_only_directories_are_unlocked_and_removed_but_not_the_targets_of_links() {
        let home = tempfile::tempdir().unwrap();
        let [top, inner, outside] = ["top", "top/inner", "outside"].map(|it| home.path().join(it));
        fs::create_dir_all(&inner).unwrap();
        fs::create_dir(&outside).unwrap();
        symlink(&outside, inner.join("link")).unwrap();
        let mode = |path: &Path| path.metadata().unwrap().mode() & MODE_BITS;
        for directory in [&inner, &outside] {
            set_mode(directory, 0o550).unwrap();
        }
        unlock_all(&top).unwrap();
        assert_eq!((mode(&inner), mode(&outside)), (0o750, 0o550));

        set_mode(&inner, 0o500).unwrap();
        remove_all(&top).unwrap();
        assert!(!top.exists() && outside.exists());
        remove_all(&top).unwrap();
    }

    #[test]
    fn the_target_of_a_link_keeps_its_mode_and_time() {
        let home = tempfile::tempdir().unwrap();
        let [target, link] = ["target", "link"].map(|it| home.path().join(it));
        fs::write(&target, "").unwrap();
        symlink(&target, &link).unwrap();
        let before = target.metadata().unwrap();
        set_mode(&link, 0o777).unwrap_err();
        set_times(&link, 7, 9).unwrap();
        let (after, link) = (target.metadata().unwrap(), link.symlink_metadata().unwrap());
        assert_eq!((link.mtime(), link.mtime_nsec()), (7, 9));
        assert_eq!(
            (after.mode(), after.mtime()),
            (before.mode(), before.mtime())
        );
    }
}
