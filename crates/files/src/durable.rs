//! Writes and renames that survive a crash or a power failure.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// Replaces a file whole or not at all, also across a power failure.
///
/// It writes and syncs [`temporary_path`], renames it, and syncs the directory. Only one writer may
/// use a path at a time.
pub fn write_atomically(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = temporary_path(path);
    write_and_sync(File::create(&temporary)?, bytes)?;
    rename_durably(&temporary, path)
}

/// Replaces a file so that readers never see a part of it, without waiting for the disk.
///
/// A power failure can leave the file empty, so this is only for content that can be lost.
pub fn write_unsynced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = temporary_path(path);
    fs::write(&temporary, bytes)?;
    fs::rename(&temporary, path)
}

/// Writes and syncs a file that must not exist yet, such as a key. See [`create_with_mode`].
///
/// The caller syncs the directory.
pub fn write_new(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    write_and_sync(create_with_mode(path, mode)?, bytes)
}

/// Creates a file that must not exist yet, and that never has a wider mode than `mode`.
///
/// On Windows, the file has the rights of its directory.
pub fn create_with_mode(path: &Path, mode: u32) -> io::Result<File> {
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, mode);
    #[cfg(not(unix))]
    let _ = mode;
    options.write(true).create_new(true).open(path)
}

/// Renames a file or directory whose content is synced, and syncs the directory of `to`.
pub fn rename_durably(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_parent(to)
}

/// Like [`rename_durably`], but also syncs the directory of `from`, so the old name cannot return.
pub fn move_durably(from: &Path, to: &Path) -> io::Result<()> {
    rename_durably(from, to)?;
    sync_parent(from)
}

/// Makes the names in a directory durable. Does nothing on Windows, which cannot open a directory
/// as a file.
pub fn sync_directory(directory: &Path) -> io::Result<()> {
    if cfg!(unix) {
        File::open(directory)?.sync_all()?;
    }
    Ok(())
}

/// Syncs the directory that contains `path`.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    sync_directory(parent.unwrap_or(Path::new(".")))
}

/// Where a file or directory is prepared before it is renamed to `path`: `NAME.new`.
///
/// Startup code, also that of earlier releases, recognizes leftovers by this name.
pub fn temporary_path(path: &Path) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".new");
    path.with_file_name(name)
}

fn write_and_sync(mut file: File, bytes: &[u8]) -> io::Result<()> {
    file.write_all(bytes)?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_replaces_the_file_and_the_leftover_of_a_crash() {
        for write in [write_atomically, write_unsynced] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("record.json");
            let leftover = directory.path().join("record.json.new");
            fs::write(&path, "old").unwrap();
            fs::write(&leftover, "a longer leftover").unwrap();
            write(&path, b"new").unwrap();
            assert_eq!(fs::read(&path).unwrap(), b"new");
            assert!(!leftover.exists());
        }
    }

    #[test]
    fn a_failed_write_keeps_the_old_content() {
        for write in [write_atomically, write_unsynced] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("record");
            fs::write(&path, "old").unwrap();
            fs::create_dir(temporary_path(&path)).unwrap();
            write(&path, b"new").unwrap_err();
            assert_eq!(fs::read(&path).unwrap(), b"old");
        }
    }

    #[test]
    fn the_parent_of_a_bare_name_is_the_working_directory() {
        sync_parent(Path::new("name")).unwrap();
    }

    #[cfg(unix)]
    #[test]
    fn a_secret_has_its_mode_and_is_never_overwritten() {
        use std::os::unix::fs::MetadataExt as _;
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("key");
        write_new(&path, b"first", 0o600).unwrap();
        let error = write_new(&path, b"second", 0o600).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read(&path).unwrap(), b"first");
        assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o600);
    }
}
