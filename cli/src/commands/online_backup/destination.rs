//! Where a backup is stored. A file gets its name only when it is complete and durable.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use byzantine_cli_base::files::{self, read_error, write_error};
use byzantine_cli_base::output;
use tempfile::NamedTempFile;

use super::replicas::Service;
use crate::error::CliError;

/// Begins the name of a file that is being written.
const PART: &str = ".byz-backup-";

/// No backup takes this long, so an older part is that of a killed process.
const ABANDONED: Duration = Duration::from_hours(24);

/// The time in a file's name, with a zero for each digit. Such names sort by age.
const TIME: &str = "00000000T000000.000Z";

pub(super) struct Destination {
    directory: PathBuf,
    /// Absent if the name is generated.
    file: Option<PathBuf>,
    keep: Option<u32>,
}

impl Destination {
    pub(super) fn new(path: &Path, keep: Option<u32>) -> Result<Self, CliError> {
        let refused = |problem: &str, next| CliError::Usage {
            problem: format!("{} {problem}", path.display()),
            next,
        };
        let (directory, file) = if path.is_dir() {
            (path.to_owned(), None)
        } else if path.symlink_metadata().is_ok() {
            return Err(refused("exists", "name a new file, or a directory"));
        } else if keep.is_some() || path.to_string_lossy().ends_with(std::path::is_separator) {
            return Err(refused("is not a directory", "create it first"));
        } else {
            let parent = Path::new(".").join(path.with_file_name(""));
            (parent, Some(path.to_owned()))
        };
        remove_abandoned(&directory);
        Ok(Self {
            directory,
            file,
            keep,
        })
    }

    /// A file that is removed unless it is finished.
    pub(super) fn begin(&self) -> Result<NamedTempFile, CliError> {
        let part = NamedTempFile::with_prefix_in(PART, &self.directory);
        Ok(part.map_err(write_error(&self.directory))?)
    }

    pub(super) fn finish(
        &self,
        part: NamedTempFile,
        service: &Service,
    ) -> Result<PathBuf, CliError> {
        let time = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
        let time = time.replace(['-', ':'], "");
        let name = format!("{}-{time}-{}.age", service.name, service.id);
        let path = self.file.clone();
        let path = path.unwrap_or_else(|| self.directory.join(name));
        let synced = part.as_file().sync_all();
        synced
            .and_then(|()| part.persist_noclobber(&path).map_err(|it| it.error))
            .and_then(|_| byzantine_files::sync_directory(&self.directory))
            .map_err(write_error(&path))?;
        Ok(path)
    }

    /// Applies `--keep`, and adds each file to `deleted`, also if a later one fails. The `new` one
    /// stays even if the clock has gone back.
    pub(super) fn remove_old(
        &self,
        service: &Service,
        new: &Path,
        deleted: &mut Vec<String>,
    ) -> Result<(), CliError> {
        let Some(keep) = self.keep else {
            return Ok(());
        };
        let entries = fs::read_dir(&self.directory).map_err(read_error(&self.directory))?;
        let (mut others, mut unknown) = (Vec::new(), Vec::new());
        let ending = format!("-{}.age", service.id);
        for entry in entries.flatten().filter(|it| it.path() != new) {
            let name = entry.file_name().to_string_lossy().into_owned();
            if is_named(&name, &service.name, &ending) {
                others.push(entry.path());
            } else if is_named(&name, &service.name, ".age") {
                unknown.push(name);
            }
        }
        if !unknown.is_empty() {
            unknown.sort_unstable();
            output::warn(format_args!(
                "--keep leaves backups without an ID in their names, which may be of another \
                 service: {}\n  next: delete or move them when you no longer need them here",
                output::summary(&unknown)
            ));
        }
        others.sort_unstable();
        for old in &others[..others.len().saturating_sub(keep as usize - 1)] {
            files::remove(old)?;
            deleted.push(old.display().to_string());
        }
        Ok(())
    }
}

/// Parts may have filled the disk, so this does not wait for a backup to succeed.
fn remove_abandoned(directory: &Path) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
        if entry.file_name().to_string_lossy().starts_with(PART) && age() > Some(ABANDONED) {
            files::remove(&entry.path()).unwrap_or_else(output::warn);
        }
    }
}

/// Whether `name` consists of the service's name, a time and `ending`.
fn is_named(name: &str, service: &str, ending: &str) -> bool {
    let time = name
        .strip_prefix(service)
        .and_then(|it| it.strip_prefix('-'));
    let time = time.and_then(|it| it.strip_suffix(ending));
    time.is_some_and(|it| it.replace(|letter: char| letter.is_ascii_digit(), "0") == TIME)
}
