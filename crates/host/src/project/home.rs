//! Gives an app a private home directory: the user's own, under a layer that takes all writes.
//!
//! The layer is one of the app's directories, so it is reset, kept and snapshotted with the others.

mod layer;

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::{FileError, remove_all, write_atomically};
pub use layer::is_cached;
pub(super) use layer::{OPAQUE, is_whiteout, make_whiteout};
use layer::{Packing, kept_file};
use serde::{Deserialize, Serialize};

use super::mounts::{Writes, bind, descriptor_path, mount_overlay, points_below};

/// The layer's name in a replica's directory, and in snapshots.
pub(crate) const LAYER: &str = "home";

/// Exists from a mount until the layer is packed. A file in it names the user's home directory.
pub(super) const MOUNTED: &str = "home.mounted";
const LOWER: &str = "lower";

/// Names a file that the app has stored in the layer. It stays when the layer is reset.
const USED: &str = "home.used";

/// Locked while the layer is mounted. The app's own locks do not reach from one mount to another.
const LOCK: &str = "home.lock";

/// What a guard mounts over the home directory.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Home {
    /// The user's home directory, without symbolic links.
    pub(crate) path: PathBuf,
    /// The replica's directory, as the guard reaches it.
    pub(crate) replica: PathBuf,
    /// A directory that stays as it is, even if it lies in the home directory.
    pub(crate) kept: PathBuf,
    /// Whether `fsync` must work there, which makes each exit of the app sync the file system.
    pub(crate) is_durable: bool,
}

impl Home {
    /// This process must have a mount namespace of its own. It waits for an earlier app of the replica,
    /// and must keep the returned file open while its own app runs.
    pub(crate) fn mount(&self) -> io::Result<File> {
        fs::create_dir_all(&self.replica)?;
        let lock = File::create(self.replica.join(LOCK))?;
        lock.lock()?;
        let (upper, mounted) = (self.replica.join(LAYER), self.replica.join(MOUNTED));
        let work = mounted.join("work");
        remove_all(&mounted).map_err(io::Error::other)?;
        fs::create_dir_all(&work)?;
        fs::create_dir_all(&upper)?;
        fs::write(mounted.join(LOWER), self.path.as_os_str().as_bytes())?;
        let real = fs::metadata(&self.path)?;
        fs::set_permissions(&upper, real.permissions())?;
        // Only root can, and it may have the HOME of the user that its app becomes.
        let _ = chown(&upper, Some(real.uid()), Some(real.gid()));
        layer::unpack(&upper, &self.path).map_err(io::Error::other)?;

        let (working, kept) = (std::env::current_dir()?, fs::canonicalize(&self.kept)?);
        let uncovered = File::open(&kept)?;
        let writes = if self.is_durable {
            Writes::Synced
        } else {
            Writes::Volatile
        };
        mount_overlay([&self.path, &upper, &work], &self.path, writes)?;
        if kept.starts_with(&self.path) {
            bind(descriptor_path(&uncovered).as_ref(), &kept)?;
        }
        std::env::set_current_dir(working).map(|()| lock)
    }
}

/// Makes the layer in a `replica`'s directory fit for a snapshot, unless it is. No process of the app
/// may be alive.
pub fn pack(replica: &Path) -> Result<(), FileError> {
    let mounted = replica.join(MOUNTED);
    let Ok(lower) = fs::read(mounted.join(LOWER)) else {
        return Ok(());
    };
    let (upper, lower) = (&replica.join(LAYER), OsStr::from_bytes(&lower).as_ref());
    if !replica.join(USED).exists()
        && let Some(file) = stored_file(replica)
    {
        write_atomically(&replica.join(USED), file.as_os_str().as_bytes())?;
    }
    if upper.exists() {
        Packing { upper, lower }.run()?;
    }
    remove_all(&mounted)
}

/// A file that a `replica`'s app has, or once had, in its private home directory. Without that, a
/// replay would write and delete in the user's own.
pub(crate) fn stored_file(replica: &Path) -> Option<PathBuf> {
    let recorded = fs::read(replica.join(USED)).map(|it| OsStr::from_bytes(&it).into());
    recorded
        .ok()
        .or_else(|| kept_file(&replica.join(LAYER), Path::new("")))
}

/// The user's home directory, unless it is missing or holds the temporary directory, as `/` does.
pub(crate) fn of_user() -> Option<PathBuf> {
    let given = PathBuf::from(std::env::var_os("HOME")?);
    let path = given.canonicalize().ok()?;
    let holds_temporary = fs::canonicalize("/tmp").is_ok_and(|it| it.starts_with(&path));
    (given.is_absolute() && path.is_dir() && !holds_temporary).then_some(path)
}

/// A mount point below `home`, which an overlay would hide.
pub(crate) fn mount_inside(home: &Path) -> Option<String> {
    Some(points_below(home).ok()?.first()?.display().to_string())
}
