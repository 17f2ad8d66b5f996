//! Copies and compares the files of a stopped replica's app, so that another replica can continue
//! from them.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, lchown, symlink};
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::{FileError, read_error, write_error};
use byzantine_proof::Digest;
use rustix::fs::{XattrFlags, lgetxattr, lsetxattr};
use sha2::{Digest as _, Sha256};

use super::home::{self, OPAQUE, is_whiteout, make_whiteout};
use super::{APP_FILES, APPLIED, digest_of};

/// The names of the app's files in a replica's directory, without those that each start makes anew.
pub fn names() -> impl Iterator<Item = PathBuf> {
    let lasting = APP_FILES.into_iter().filter(|it| *it != home::MOUNTED);
    lasting.map(PathBuf::from)
}

/// Copies those of `names` that the directory `from` has into `to`, with their modes and times, and
/// without sockets and pipes. Links into `from` then lead into `place`, where the copy will be used.
pub fn copy(names: &[PathBuf], from: &Path, (to, place): (&Path, &Path)) -> Result<(), FileError> {
    for name in names {
        let all = entries(from, name)?;
        for (path, about) in &all {
            let (source, copy) = (from.join(path), to.join(path));
            let relocate = |target: PathBuf| match target.strip_prefix(from) {
                Ok(inside) => place.join(inside),
                Err(_) => target,
            };
            create(&source, &copy, about, relocate).map_err(write_error(&copy))?;
        }
        // A directory may be read-only, and a new entry changes its time.
        for (path, about) in all.iter().rev() {
            let copy = to.join(path);
            finish(&copy, about).map_err(write_error(&copy))?;
        }
    }
    Ok(())
}

/// Covers the names and contents of the app's files in a replica's directory, without caches.
pub fn digest(replica: &Path) -> Result<Digest, FileError> {
    let is_cached = |path: &Path| {
        path.iter().any(|it| it == "__pycache__")
            || path.strip_prefix(home::LAYER).is_ok_and(home::is_cached)
    };
    let mut hasher = Sha256::new();
    for name in names().filter(|it| it != Path::new(APPLIED)) {
        for (path, about) in entries(replica, &name)? {
            let file = replica.join(&path);
            // A layer has directories only because of the files in them, which may be caches.
            if is_cached(&path) || about.is_dir() && path.starts_with(home::LAYER) {
                continue;
            }
            let content = if about.is_file() {
                digest_of(&file).map(PathBuf::from)
            } else if about.is_symlink() {
                let target = fs::read_link(&file);
                target.map(|it| it.strip_prefix(replica).unwrap_or(&it).to_owned())
            } else {
                Ok(PathBuf::new())
            };
            hasher.update(about.mode().to_be_bytes());
            for part in [path, content.map_err(read_error(&file))?] {
                hasher.update(part.as_os_str().as_bytes());
                hasher.update([0]);
            }
        }
    }
    Ok(Digest::of(&hasher.finalize()))
}

/// What can be copied at and below `name`, relative to `root`, and parents first.
fn entries(root: &Path, name: &Path) -> Result<Vec<(PathBuf, Metadata)>, FileError> {
    let (top, mut all) = (root.join(name), Vec::new());
    if top
        .symlink_metadata()
        .is_err_and(|it| it.kind() == io::ErrorKind::NotFound)
    {
        return Ok(all);
    }
    let failed = |error: walkdir::Error| {
        let path = error.path().unwrap_or(&top).to_owned();
        read_error(&path)(error.into())
    };
    let walk = crate::walk(&top).follow_root_links(false);
    let mut walk = walk.sort_by_file_name().into_iter();
    while let Some(entry) = walk.next() {
        let entry = entry.map_err(failed)?;
        let about = fs::symlink_metadata(entry.path()).map_err(read_error(entry.path()))?;
        let path = entry.path().strip_prefix(root).unwrap_or(name);
        if about.is_dir() && is_overlay_work(path, &about) {
            walk.skip_current_dir();
        } else if about.is_dir() || about.is_file() || about.is_symlink() || is_whiteout(&about) {
            all.push((path.to_owned(), about));
        }
    }
    Ok(all)
}

/// The kernel's own directory of a layer, which nobody may read.
fn is_overlay_work(path: &Path, about: &Metadata) -> bool {
    path.starts_with(super::LAYERS) && path.ends_with("work") && about.mode() & 0o700 == 0
}

fn create(
    source: &Path,
    copy: &Path,
    about: &Metadata,
    relocate: impl FnOnce(PathBuf) -> PathBuf,
) -> io::Result<()> {
    fs::create_dir_all(copy.with_file_name(""))?;
    if about.is_dir() {
        fs::create_dir(copy)?;
        let mut value = [0_u8; 1];
        if lgetxattr(source, OPAQUE, &mut value[..]).is_ok() {
            lsetxattr(copy, OPAQUE, &value, XattrFlags::empty())?;
        }
        Ok(())
    } else if about.is_symlink() {
        symlink(relocate(fs::read_link(source)?), copy)
    } else if about.is_file() {
        fs::copy(source, copy).map(drop)
    } else {
        make_whiteout(copy)
    }
}

fn finish(copy: &Path, about: &Metadata) -> io::Result<()> {
    // Only root can, and its app may run as another user.
    let _ = lchown(copy, Some(about.uid()), Some(about.gid()));
    if !about.is_symlink() {
        fs::set_permissions(copy, about.permissions())?;
    }
    byzantine_files::set_times(copy, about.mtime(), about.mtime_nsec())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn a_copy_has_the_digest_modes_and_times_and_no_link_into_the_original() {
        let place = tempfile::tempdir().unwrap();
        let [from, to] = ["0", "1"].map(|it| place.path().join(it));
        fs::create_dir_all(from.join("app/sealed")).unwrap();
        fs::write(from.join("app/sealed/rows"), "1").unwrap();
        fs::write(from.join("app.log"), "not the app's").unwrap();
        symlink(from.join("app/sealed/rows"), from.join("app/link")).unwrap();
        let _socket = UnixListener::bind(from.join("app/socket")).unwrap();
        byzantine_files::set_times(&from.join("app/sealed"), 7, 0).unwrap();
        fs::set_permissions(from.join("app/sealed"), fs::Permissions::from_mode(0o500)).unwrap();

        copy(&names().collect::<Vec<_>>(), &from, (&to, &to)).unwrap();
        let sealed = fs::metadata(to.join("app/sealed")).unwrap();
        assert_eq!((sealed.mode() & 0o777, sealed.mtime()), (0o500, 7));
        assert!(!to.join("app.log").exists() && !to.join("app/socket").exists());
        fs::create_dir_all(to.join("home/.npm")).unwrap();
        fs::write(to.join("home/.npm/log"), "a cache").unwrap();
        assert_eq!(digest(&to).unwrap(), digest(&from).unwrap());

        fs::write(to.join("app/link"), "2").unwrap();
        assert_eq!(fs::read(from.join("app/link")).unwrap(), b"1");
        assert_ne!(digest(&to).unwrap(), digest(&from).unwrap());
        byzantine_files::unlock_all(place.path()).unwrap();
    }
}
