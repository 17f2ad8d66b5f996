//! Keeps the files that a restore replaces: those of the first restore, and those of the latest.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use byzantine_base::config::limits::DISPLACED_COPY_BYTES;
use byzantine_base::error::SnapshotError;

use super::anchored_path::shown;
use super::files::{self, failed};

const FIRST: &str = "first";
const LATEST: &str = "latest";

/// The name of `first` until its restore has finished, which may take several attempts.
const UNFINISHED: &str = "first.partial";

/// How many edited files a warning names.
const NAMED_EDITS: usize = 5;

/// Receives the displaced files of one restore.
pub(super) struct Displaced {
    directory: PathBuf,
    name: String,
    started: bool,
    /// Whether the files may predate the service, so that no replay can reproduce them.
    irreplaceable: bool,
    /// How much more may be copied from another file system.
    budget: u64,
    /// The first entry that was deleted because it could not be kept, as `root/path`.
    lost: Option<String>,
    /// The first entries that lack an agreed time, as `root/path`.
    edited: Vec<String>,
}

impl Displaced {
    pub(super) fn new(directory: &Path, has_snapshots: bool) -> Self {
        let is_first = !directory.join(FIRST).exists();
        let irreplaceable = is_first && !has_snapshots;
        Self {
            directory: directory.to_owned(),
            name: if is_first { UNFINISHED } else { LATEST }.to_owned(),
            started: false,
            lost: None,
            edited: Vec::new(),
            irreplaceable,
            budget: if irreplaceable {
                u64::MAX
            } else {
                DISPLACED_COPY_BYTES
            },
        }
    }

    /// Keeps files in `directory/name`, beside any that are there.
    pub(super) fn named(directory: &Path, name: String) -> Self {
        Self {
            name,
            ..Self::new(directory, true)
        }
    }

    /// Moves `from` out of its root. A replaceable file that cannot be kept is deleted.
    pub(super) fn take(
        &mut self,
        from: &Path,
        root: &str,
        path: &[u8],
    ) -> Result<(), SnapshotError> {
        let to = files::join(&self.directory.join(&self.name).join(root), path);
        // The preloaded library stamps what the app writes, except through a memory map.
        let is_unstamped = |it: fs::Metadata| files::modified(&it) == files::changed(&it);
        if self.edited.len() <= NAMED_EDITS
            && !path.ends_with(b"-shm")
            && files::inspect(from).is_ok_and(is_unstamped)
        {
            self.edited.push(format!("{root}/{}", path.escape_ascii()));
        }
        if let Err(source) = self.keep(from, &to) {
            // A partial copy would pass for a complete one.
            let _ = byzantine_files::remove_all(&to);
            if self.irreplaceable {
                return Err(SnapshotError::Displace {
                    from: shown(from),
                    to,
                    source,
                });
            }
            tracing::warn!(path = ?shown(from), error = %source, "a displaced file is not kept");
            self.lost
                .get_or_insert_with(|| format!("{root}/{}", path.escape_ascii()));
        }
        byzantine_files::remove_all(from).map_err(failed(from))
    }

    pub(super) fn lost(&self) -> Option<&str> {
        self.lost.as_deref()
    }

    /// Returns a sentence about the entries that may have been edited by hand, if there are any.
    pub(super) fn finish(mut self) -> Result<Option<String>, SnapshotError> {
        let mut kept = self.directory.join(&self.name);
        if self.name == UNFINISHED && kept.exists() {
            let first = self.directory.join(FIRST);
            fs::rename(&kept, &first).map_err(failed(&first))?;
            kept = first;
        }
        if self.started {
            tracing::info!(directory = %kept.display(), "files that the restore replaced were moved");
        }
        if let Some(surplus) = self.edited.get_mut(NAMED_EDITS) {
            "and more".clone_into(surplus);
        }
        let (names, place) = (self.edited.join(", "), kept.display());
        Ok((!names.is_empty()).then(|| format!("{names}. They are now in {place}")))
    }

    fn keep(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        if !std::mem::replace(&mut self.started, true) && self.name == LATEST {
            byzantine_files::remove_all(&self.directory.join(LATEST))?;
        }
        // An earlier attempt may have left something here, perhaps a link.
        let top = self.directory.join(&self.name);
        let mut parents: Vec<&Path> = to.ancestors().skip(1).take_while(|it| *it != top).collect();
        fs::create_dir_all(&top)?;
        while let Some(parent) = parents.pop() {
            match fs::symlink_metadata(parent) {
                Ok(about) if about.is_dir() => {}
                Ok(_) => return Ok(()),
                Err(_) => fs::create_dir(parent)?,
            }
        }
        if fs::symlink_metadata(to).is_ok() {
            return Ok(());
        }
        if fs::symlink_metadata(from)?.is_dir() {
            byzantine_files::unlock_all(from)?;
        }
        match fs::rename(from, to) {
            Err(error) if error.kind() == ErrorKind::CrossesDevices => {
                self.copy_and_rename(from, to)
            }
            moved => moved,
        }
    }

    fn copy_and_rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let copy = self.directory.join("copy.partial");
        byzantine_files::remove_all(&copy)?;
        let copied = self.copy(from, &copy).and_then(|()| {
            if self.irreplaceable {
                nix::unistd::syncfs(File::open(&self.directory)?)?;
            }
            fs::rename(&copy, to)
        });
        copied.or_else(|error| byzantine_files::remove_all(&copy).and(Err(error)))
    }

    fn copy(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let about = fs::symlink_metadata(from)?;
        if about.is_dir() {
            fs::create_dir(to)?;
            for entry in fs::read_dir(from)? {
                let name = entry?.file_name();
                self.copy(&from.join(&name), &to.join(&name))?;
            }
        } else if about.is_symlink() {
            symlink(fs::read_link(from)?, to)?;
        } else {
            let mut copy = File::create(to)?;
            // A pipe or a socket leaves an empty file.
            if about.is_file() {
                let left = self.budget.checked_sub(about.len());
                self.budget = left.ok_or(ErrorKind::QuotaExceeded)?;
                io::copy(&mut files::open(from)?, &mut copy)?;
            }
            copy.set_permissions(about.permissions())?;
        }
        Ok(())
    }
}
