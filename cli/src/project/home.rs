//! Gives an app a private home directory: the user's own, under a layer that takes all writes.
//!
//! The layer is one of the app's directories, so it is reset, kept and snapshotted with the others.

mod layer;

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::mounts::{Writes, bind, descriptor_path, mount_overlay};
use crate::files::{FileError, remove_all};

pub(crate) use layer::{is_cache, kept_file};

/// The layer's name in a replica's directory, and in snapshots.
pub(crate) const LAYER: &str = "home";

/// Exists from a mount until the layer is packed. A file in it names the user's home directory.
const MOUNTED: &str = "home.mounted";
const LOWER: &str = "lower";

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
    /// This process must have a mount namespace of its own.
    pub(crate) fn mount(&self) -> io::Result<()> {
        let (upper, mounted) = (self.replica.join(LAYER), self.replica.join(MOUNTED));
        let work = mounted.join("work");
        remove_all(&mounted).map_err(io::Error::other)?;
        fs::create_dir_all(&work)?;
        fs::create_dir_all(&upper)?;
        fs::write(mounted.join(LOWER), self.path.as_os_str().as_bytes())?;
        fs::set_permissions(&upper, fs::metadata(&self.path)?.permissions())?;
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
        std::env::set_current_dir(working)
    }
}

/// Makes the layer in a `replica`'s directory fit for a snapshot, unless it is. No process of the app
/// may be alive.
pub(crate) fn pack(replica: &Path) -> Result<(), FileError> {
    let mounted = replica.join(MOUNTED);
    let Ok(lower) = fs::read(mounted.join(LOWER)) else {
        return Ok(());
    };
    layer::pack(&replica.join(LAYER), OsStr::from_bytes(&lower).as_ref())?;
    remove_all(&mounted)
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
    let escape = |letter: char| match letter {
        ' ' | '\t' | '\n' | '\\' => format!("\\{:03o}", u32::from(letter)),
        _ => letter.to_string(),
    };
    let prefix: String = home.join("").to_str()?.chars().map(escape).collect();
    let table = fs::read("/proc/self/mountinfo").ok()?;
    let table = String::from_utf8_lossy(&table);
    let mut points = table.lines().filter_map(|line| line.split(' ').nth(4));
    points.find(|it| it.starts_with(&prefix)).map(str::to_owned)
}
