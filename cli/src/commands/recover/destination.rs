//! The data directory into which a backup is restored. It is filled in place, because a link or a
//! mount point cannot be replaced, and may be on another disk than its parent.

use std::fs::{self, File, Permissions, TryLockError};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::paths::SERVICE_FILE;
use byzantine_cli_base::files::{self, write_error};

use super::host::refusal;
use crate::error::CliError;
use crate::service::error::ServiceError;

/// The subdirectory in which the backup is unpacked.
const WORKPLACE: &str = ".restoring";

/// The subdirectory of the workplace that has an empty file for each entry that is being installed.
const INSTALLED: &str = "installed";

/// Every new file system has it.
const LOST_AND_FOUND: &str = "lost+found";

/// An empty directory that no other restore uses.
pub(super) struct Destination<'a> {
    directory: &'a Path,
    is_created: bool,
    _lock: File,
}

impl<'a> Destination<'a> {
    /// Creates the directory, or removes from it what an interrupted restore has left.
    pub(super) fn claim(directory: &'a Path) -> Result<Self, CliError> {
        let is_created = !directory.exists();
        if is_created && directory.components().as_path().is_symlink() {
            let why = format!("{} is a link to nothing", directory.display());
            return Err(refusal(why, "create its target, or name a new directory"));
        }
        let lock = fs::create_dir_all(directory).and_then(|()| File::open(directory));
        let lock = lock.map_err(write_error(directory))?;
        // NFS cannot lock a directory.
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            let directory = directory.to_owned();
            return Err(ServiceError::DataInUse { directory }.into());
        }
        let destination = Self {
            directory,
            is_created,
            _lock: lock,
        };
        destination.clean_up().map_err(write_error(directory))?;
        if names(directory)
            .map_err(write_error(directory))?
            .iter()
            .any(|it| it != Path::new(LOST_AND_FOUND))
        {
            return Err(refusal(
                format!("{} is not empty", directory.display()),
                "to recover from what it has, which may be newer than the backup, omit --backup; \
                 otherwise name a new directory",
            ));
        }
        Ok(destination)
    }

    pub(super) fn workplace(&self) -> PathBuf {
        self.directory.join(WORKPLACE)
    }

    /// Moves the entries of `service` in. The file by which commands recognize a service comes last.
    pub(super) fn install(self, service: &Path) -> Result<(), CliError> {
        let install = || -> io::Result<()> {
            fs::set_permissions(self.directory, Permissions::from_mode(0o700))?;
            let installed = self.workplace().join(INSTALLED);
            fs::create_dir(&installed)?;
            let mut entries = names(service)?;
            entries.sort_by_key(|name| name == Path::new(SERVICE_FILE));
            for name in entries {
                byzantine_files::write_atomically(&installed.join(&name), b"")?;
                byzantine_files::rename_durably(&service.join(&name), &self.directory.join(&name))?;
            }
            Ok(())
        };
        install().map_err(write_error(self.directory))?;
        Ok(files::ignore_in_git(self.directory)?)
    }

    /// Removes the workplace, and what was installed from it unless that is a whole service.
    fn clean_up(&self) -> io::Result<()> {
        let installed = self.workplace().join(INSTALLED);
        if installed.is_dir() && !self.directory.join(SERVICE_FILE).try_exists()? {
            for name in names(&installed)? {
                byzantine_files::remove_all(&self.directory.join(name))?;
            }
        }
        byzantine_files::remove_all(&self.workplace())
    }
}

impl Drop for Destination<'_> {
    /// The next restore repeats a cleanup that fails.
    fn drop(&mut self) {
        let _ = self.clean_up();
        if self.is_created && files::is_empty(self.directory) {
            let _ = fs::remove_dir(self.directory);
        }
    }
}

fn names(directory: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(directory)?
        .map(|entry| Ok(entry?.file_name().into()))
        .collect()
}
