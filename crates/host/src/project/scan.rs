//! Lists a directory within limits, and decides which parts of a project are copied.

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::paths::LOCK_FILE;
use byzantine_cli_base::files::paths::{ARCHIVE_MARK, DEFAULT_PARENT, SERVICE_FILE};
use byzantine_cli_base::files::read_error;
use nix::unistd::{AccessFlags, access};
use walkdir::DirEntry;

use crate::credential::Credential;
use crate::project::ProjectError;

/// The most files and directories that are copied for each replica.
const MAX_ENTRIES: usize = 100_000;

/// The most bytes that are copied for each replica.
const MAX_BYTES: u64 = 1 << 30;

/// The directories of version control systems.
const REPOSITORIES: [&str; 3] = [".git", ".hg", ".svn"];

/// Files that mark a Python or conda environment, a cache, or Cargo's `target`. Cargo writes
/// `CACHEDIR.TAG` only into a directory that it creates itself.
const LINKED_MARKERS: [&str; 4] = [
    "pyvenv.cfg",
    "conda-meta",
    "CACHEDIR.TAG",
    ".rustc_info.json",
];

/// What is being listed.
pub(super) enum Source<'a> {
    Project {
        /// Directories that the user wants linked.
        linked: &'a [PathBuf],
    },
    /// Everything in it is copied.
    Seed,
}

/// A path relative to the listed directory.
pub(super) struct Found {
    pub(super) path: PathBuf,
    pub(super) metadata: Metadata,
    pub(super) linked: bool,
}

/// The contents of a directory, including the directory itself.
#[derive(Default)]
pub(super) struct Listing {
    pub(super) found: Vec<Found>,
    /// Sockets, pipes, devices and unreadable files.
    pub(super) skipped: Vec<PathBuf>,
    bytes: u64,
}

/// Lists `root` without the data directory `own`, each directory before its entries. Both paths
/// are canonical. No symbolic link is followed.
pub(super) fn list(root: &Path, own: &Path, source: &Source<'_>) -> Result<Listing, ProjectError> {
    let mut listing = Listing::default();
    let mut walk = crate::walk(root).sort_by_file_name().into_iter();
    // The directory whose entries come next.
    let mut entered = PathBuf::new();
    while let Some(entry) = walk.next() {
        let entry = match entry {
            Ok(entry) => entry,
            Err(error) if error.path() == Some(entered.as_path()) => {
                let source = error.into_io_error().unwrap_or(ErrorKind::Other.into());
                return Err(read_error(&entered)(source).into());
            }
            // An editor's temporary file may be gone already.
            Err(_) => continue,
        };
        let found = listing.examine(&entry, root, own, source);
        if entry.file_type().is_dir() {
            if found
                .as_ref()
                .is_some_and(|it| it.metadata.is_dir() && !it.linked)
            {
                entered = entry.into_path();
            } else {
                walk.skip_current_dir();
            }
        }
        let Some(found) = found else {
            continue;
        };
        listing.bytes += size(&found.metadata);
        listing.found.push(found);
        listing.check_limits(root, source)?;
    }
    Ok(listing)
}

impl Source<'_> {
    /// Data directories of `byz run` hold keys. Its archives and Python's caches change with every run.
    fn omits(&self, directory: &Path) -> bool {
        let is_data =
            || directory.join(SERVICE_FILE).exists() && directory.join(LOCK_FILE).exists();
        matches!(self, Self::Project { .. })
            && (directory.ends_with(DEFAULT_PARENT)
                || directory.ends_with("__pycache__")
                || directory.join(ARCHIVE_MARK).exists()
                || is_data())
    }

    fn links(&self, directory: &Path) -> bool {
        let Self::Project { linked } = self else {
            return false;
        };
        linked.iter().any(|wanted| wanted == directory)
            || directory.ends_with("node_modules")
            || is_repository(directory)
            || LINKED_MARKERS
                .iter()
                .any(|name| directory.join(name).exists())
    }
}

impl Listing {
    /// Fails if one of these files would be copied from `root` under any name, or any file with its key.
    pub(super) fn refuse_any_of(
        &self,
        root: &Path,
        credentials: &[PathBuf],
    ) -> Result<(), ProjectError> {
        let identity = |it: &Metadata| (it.dev(), it.ino());
        for source in credentials {
            // The doctor needs no credential, and `byz run` has checked that each can be read.
            let credential = source
                .is_file()
                .then(|| Credential::read(source).ok())
                .flatten();
            let own = source.metadata().ok().map(|it| identity(&it));
            for found in &self.found {
                let (file, directory) = (root.join(&found.path), root.to_owned());
                if Some(identity(&found.metadata)) == own {
                    return Err(ProjectError::Credential { file, directory });
                }
                // The app reads through a link too. A file that has just vanished is not copied.
                let has = |it: &Credential| file.is_file() && it.is_in_file(&file).unwrap_or(false);
                if credential.as_ref().is_some_and(has) {
                    let credential = source.clone();
                    return Err(ProjectError::CopiedCredential { file, credential });
                }
            }
        }
        Ok(())
    }

    /// What to record of an entry. One that cannot be copied is noted as skipped.
    fn examine(
        &mut self,
        entry: &DirEntry,
        root: &Path,
        own: &Path,
        source: &Source<'_>,
    ) -> Option<Found> {
        let (absolute, is_root) = (entry.path(), entry.depth() == 0);
        let path = absolute.strip_prefix(root).unwrap_or(absolute).to_owned();
        let metadata = absolute.symlink_metadata().ok()?;
        let is_subdirectory = metadata.is_dir() && !is_root;
        if is_subdirectory && (absolute == own || source.omits(absolute)) {
            return None;
        }
        if !is_root && !can_copy(absolute, &metadata) {
            self.skipped.push(path);
            return None;
        }
        Some(Found {
            path,
            metadata,
            linked: is_subdirectory && source.links(absolute),
        })
    }

    fn check_limits(&self, root: &Path, source: &Source<'_>) -> Result<(), ProjectError> {
        let (limit, largest) = if self.found.len() > MAX_ENTRIES {
            (format!("{MAX_ENTRIES} files"), self.largest(|_| 1))
        } else if self.bytes > MAX_BYTES {
            (format!("{} GiB", MAX_BYTES >> 30), self.largest(size))
        } else {
            return Ok(());
        };
        Err(ProjectError::TooLargeToCopy {
            directory: root.to_owned(),
            limit,
            largest,
            next: match source {
                Source::Project { .. } => {
                    "use a large directory in place with --link DIR, choose a smaller project \
                     with --project DIR, or run without one with --no-project"
                }
                Source::Seed => "move read-only data into the project and use --link DIR for it",
            },
        })
    }

    /// The top-level name with the greatest weight.
    fn largest(&self, weight: impl Fn(&Metadata) -> u64) -> PathBuf {
        let mut totals = BTreeMap::<PathBuf, u64>::new();
        for found in &self.found {
            let top = found.path.components().take(1).collect();
            *totals.entry(top).or_default() += weight(&found.metadata);
        }
        let largest = totals.into_iter().max_by_key(|(_, total)| *total);
        largest.map_or_default(|(path, _)| path)
    }
}

pub(crate) fn is_repository(directory: &Path) -> bool {
    REPOSITORIES.iter().any(|name| directory.ends_with(name))
}

fn size(metadata: &Metadata) -> u64 {
    if metadata.is_file() {
        metadata.len()
    } else {
        0
    }
}

fn can_copy(path: &Path, metadata: &Metadata) -> bool {
    let permits = |flags| access(path, flags).is_ok();
    metadata.is_symlink()
        || (metadata.is_file() && permits(AccessFlags::R_OK))
        || (metadata.is_dir() && permits(AccessFlags::R_OK | AccessFlags::X_OK))
}
