//! Leaves an app nothing to write to but its replica's own files and the paths that the user shares.
//!
//! Every other mount of its namespace becomes read-only. Each temporary directory is covered by a new
//! one in memory, which shows the earlier entries read-only and ends with the app. So a replay never
//! finds what an earlier process has left there.

use std::fs::{self, DirEntry, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{OpenOptionsExt as _, symlink};
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;
use nix::mount::{MsFlags, mount};
use serde::{Deserialize, Serialize};

use super::mounts::{bind, descriptor_path, points_below};
use super::read_only::{protect, protect_mount};

/// The directories whose new entries are private, besides that of `TMPDIR`.
const TEMPORARY: [&str; 2] = ["/tmp", "/dev/shm"];

/// Interfaces of the kernel, which hold no files.
const KERNEL: [&str; 4] = ["/proc", "/sys", "/dev/pts", "/dev/mqueue"];

/// Each entry of a temporary directory takes a mount, of which Linux allows 100,000.
const MAX_ENTRIES: usize = 20_000;

/// What a guard leaves writable.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Confinement {
    /// The replica's directory, as the app sees it.
    pub(crate) replica: PathBuf,
    /// The app's other private directories, as it sees them. They need not exist.
    pub(crate) own: Vec<PathBuf>,
    /// Canonical paths at which the app gets the machine's own files.
    pub(crate) shared: Vec<PathBuf>,
}

/// A confinement that waits for the mounts of the project and the home directory.
pub(crate) struct Prepared {
    confinement: Confinement,
    /// The shared paths, which those mounts may cover.
    sources: Vec<File>,
}

impl Confinement {
    /// The option that makes `byz guard` apply it.
    pub(crate) fn option(&self) -> io::Result<String> {
        Ok(format!("--confine={}", serde_json::to_string(self)?))
    }

    /// Call in a new mount namespace, before anything else is mounted or opened.
    pub(crate) fn prepare(self) -> io::Result<Prepared> {
        // The guard writes there, and a mount with a file that is open for writing cannot be changed.
        bind(&self.replica, &self.replica)?;
        let sources = self.shared.iter().map(|it| open_place(it));
        Ok(Prepared {
            sources: sources.collect::<io::Result<_>>()?,
            confinement: self,
        })
    }
}

impl Prepared {
    /// Makes `repositories` read-only too, unless they are shared.
    pub(crate) fn apply(self, repositories: &[PathBuf]) -> io::Result<()> {
        let (confinement, working) = (&self.confinement, std::env::current_dir()?);
        repositories.iter().try_for_each(|it| protect(it))?;
        let mut writable = vec![confinement.replica.canonicalize()?];
        for own in confinement.own.iter().flat_map(fs::canonicalize) {
            if !is_below(&own, &writable) {
                bind(&own, &own)?;
                writable.push(own);
            }
        }
        let mut shared = Vec::from_iter(confinement.shared.iter().zip(&self.sources));
        // Parents come first, so that they cover neither a path below them nor its protection.
        shared.sort_by_key(|(path, _)| *path);
        for (path, source) in shared {
            if path.parent().is_some() {
                bind(descriptor_path(source).as_ref(), path).map_err(at(path))?;
            }
            let below = repositories.iter().filter(|it| it.starts_with(path));
            below
                .filter(|it| *it != path)
                .try_for_each(|it| protect(it))?;
            writable.push(path.clone());
        }
        let root = Path::new("/");
        for point in [root.to_owned()].into_iter().chain(points_below(root)?) {
            if !is_below(&point, &writable) && !is_below(&point, &KERNEL) {
                protect_mount(&point)?;
            }
        }
        for directory in temporary_directories() {
            if !is_below(&directory, &writable) {
                cover(&directory).map_err(at(&directory))?;
            }
        }
        std::env::set_current_dir(working)
    }
}

/// The directories whose new entries are private, parents first.
pub(crate) fn temporary_directories() -> Vec<PathBuf> {
    let named = std::env::var_os("TMPDIR").map(PathBuf::from);
    let all = TEMPORARY.map(PathBuf::from).into_iter().chain(named);
    let mut all: Vec<_> = all.flat_map(fs::canonicalize).collect();
    all.retain(|it| it.is_dir() && it.parent().is_some());
    all.sort();
    all.dedup();
    all
}

/// Mounts a new file system on `directory`, with a mount of each entry that it has now.
fn cover(directory: &Path) -> io::Result<()> {
    let covered = open_place(directory)?;
    let entries = match fs::read_dir(descriptor_path(&covered)) {
        // Some systems let users create entries there, but not list them.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Vec::new(),
        listed => listed?.flatten().take(MAX_ENTRIES + 1).collect(),
    };
    if entries.len() > MAX_ENTRIES {
        return Err(io::Error::other(format!(
            "it has more than {MAX_ENTRIES} entries; remove some, or name it with --shared-path"
        )));
    }
    let (kind, flags) = (Some("tmpfs"), MsFlags::MS_NOSUID | MsFlags::MS_NODEV);
    mount(kind, directory, kind, flags, Some("mode=1777"))?;
    for entry in entries {
        let target = directory.join(entry.file_name());
        // It may be gone by now, or be a mount that this user cannot enter.
        if show(&entry, &target).is_err() {
            let _ = fs::remove_dir(&target).or_else(|_| fs::remove_file(&target));
        }
    }
    Ok(())
}

/// The new mount is read-only, like that of the entry. Those below it stay as they are.
fn show(entry: &DirEntry, target: &Path) -> io::Result<()> {
    let kind = entry.file_type()?;
    if kind.is_symlink() {
        return symlink(fs::read_link(entry.path())?, target);
    }
    if kind.is_dir() {
        fs::create_dir(target)?;
    } else {
        File::create_new(target)?;
    }
    bind(&entry.path(), target)
}

/// Needs no permission, and works for a socket too.
fn open_place(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    let options = options.read(true).custom_flags(OFlag::O_PATH.bits());
    options.open(path).map_err(at(path))
}

fn is_below(path: &Path, roots: &[impl AsRef<Path>]) -> bool {
    roots.iter().any(|root| path.starts_with(root))
}

fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::other(format!("{}: {error}", path.display()))
}
