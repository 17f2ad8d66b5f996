//! Replaces the content of a volume, such that no interruption loses the old or the new files.
//!
//! The root of a volume cannot be renamed, so entries move one by one. The name of the directory
//! with the new files records how far that is:
//!
//! | Name | State | A new process |
//! |---|---|---|
//! | `partial` | The volume is untouched | Starts over |
//! | `complete` | The new files are synced, and the old ones move to `old` | Continues |
//! | `installing` | The new files move to the root | Continues |

use std::fs;
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;
use nix::errno::Errno;
use nix::unistd::{AccessFlags, Gid, access, getegid, geteuid, getgroups};

use super::super::files::{self, failed};
use super::super::listing::{LOST_AND_FOUND, Node, Tree};
use super::CopyError;
use super::receive::{receive, settle, sync};
use super::source::Source;
use super::wire::Remote;

/// The working directory, in the root.
const WORK: &str = ".byzantine-release";

/// The start of the name under which the old files stay if they changed after they were adopted.
const KEPT: &str = ".byzantine-original-";

const OWNER_WRITE: u32 = 0o200;
const GROUP_WRITE: u32 = 0o020;
const OTHER_WRITE: u32 = 0o002;

/// The replacement of the files in one directory.
pub struct Replacement {
    root: PathBuf,
    work: PathBuf,
}

/// Fails if this user could not replace the files that were read from `root`. It may be mounted
/// read-only.
pub fn check_replaceable(root: &Path, source: &Source) -> Result<(), CopyError> {
    let directories = source.inventory.tree.iter();
    let directories = directories.filter(|(_, node)| node.is_directory());
    let inner = directories.map(|(path, _)| files::join(root, path));
    for path in inner.chain([root.to_owned()]) {
        let about = fs::metadata(&path).map_err(failed(&path))?;
        let can_unlock = path != root && about.uid() == geteuid().as_raw();
        let is_denied = match access(&path, AccessFlags::W_OK) {
            Err(Errno::EACCES) => true,
            // If the file system itself is read-only, the kernel has not checked permissions.
            Err(Errno::EROFS) => !is_writable(&about) && is_on_read_only_file_system(&path),
            _ => false,
        };
        if is_denied && !can_unlock {
            return Err(CopyError::ReadOnly { path });
        }
    }
    Ok(())
}

/// Whether the mode lets this user write. Pods have no capability that overrides it.
fn is_writable(about: &fs::Metadata) -> bool {
    let group = Gid::from_raw(about.gid());
    let bit = if about.uid() == geteuid().as_raw() {
        OWNER_WRITE
    } else if group == getegid() || getgroups().is_ok_and(|all| all.contains(&group)) {
        GROUP_WRITE
    } else {
        OTHER_WRITE
    };
    about.mode() & bit != 0
}

/// A read-only mount of a writable file system also gives `EROFS`, but only after the kernel has
/// found the permission, which may come from an ACL. Only the file system's options tell them apart.
fn is_on_read_only_file_system(path: &Path) -> bool {
    let options = || {
        let file = fs::File::open(path).ok()?;
        let about = fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd())).ok()?;
        let id = about
            .lines()
            .find_map(|it| it.strip_prefix("mnt_id:"))?
            .trim();
        let mounts = fs::read_to_string("/proc/self/mountinfo").ok()?;
        let mount = mounts.lines().find(|it| it.split(' ').next() == Some(id))?;
        // The type, the source and the options follow the separator.
        Some(mount.split_once(" - ")?.1.split(' ').nth(2)?.to_owned())
    };
    options().is_none_or(|it| it.starts_with("ro"))
}

impl Replacement {
    /// Prepares to replace the content of the volume at `root`. Changes no file yet.
    pub fn new(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
            work: root.join(WORK),
        }
    }

    /// Replaces the files with the remote's. `original` is the digest that they had when they were
    /// adopted. If the replacement has already happened, nothing is moved.
    pub fn run(&self, remote: &Remote, original: Digest) -> Result<(), CopyError> {
        if self.stage(remote, original)? {
            while self.step()? {}
        }
        Ok(())
    }

    /// Completes a replacement whose copy is on the volume; false if there is none.
    pub fn resume(&self) -> Result<bool, CopyError> {
        let was_interrupted = self.step()?;
        while self.step()? {}
        Ok(was_interrupted)
    }

    /// Copies the new files to the volume, unless it has them already.
    pub(super) fn stage(&self, remote: &Remote, original: Digest) -> Result<bool, CopyError> {
        byzantine_files::remove_all(&self.work).map_err(failed(&self.work))?;
        let present = Source::directory(&self.root)?;
        let (tree, digest) = (&present.inventory.tree, present.digest());
        if contents(tree).eq(contents(&remote.inventory.tree)) {
            // The files may belong to another user, and their content is what matters.
            let _ = settle(&self.root, &remote.inventory.tree);
            return Ok(false);
        }
        let [partial, old, keep] = ["partial", "old", "keep"].map(|it| self.work.join(it));
        receive(remote, &partial, Some((&self.root, tree)))?;
        fs::create_dir(&old).map_err(failed(&old))?;
        if digest != original {
            let name = format!("{KEPT}{:.8}", digest.to_string());
            eprintln!("the volume has changed since it was adopted; its files are kept in {name}");
            fs::write(&keep, name).map_err(failed(&keep))?;
        }
        self.advance(&partial, "complete")?;
        Ok(true)
    }

    /// Makes one move, or ends a stage; false if nothing is left to do.
    pub(super) fn step(&self) -> Result<bool, SnapshotError> {
        let [complete, installing, old] =
            ["complete", "installing", "old"].map(|it| self.work.join(it));
        if complete.exists() {
            if !move_one(&self.root, &old)? {
                self.advance(&complete, "installing")?;
            }
        } else if !installing.exists() {
            return Ok(false);
        } else if !move_one(&installing, &self.root)? {
            let kept = fs::read_to_string(self.work.join("keep")).ok();
            if let Some(name) = kept.filter(|_| old.exists()) {
                fs::rename(&old, self.root.join(name)).map_err(failed(&old))?;
            }
            sync(&self.root)?;
            byzantine_files::remove_all(&self.work).map_err(failed(&self.work))?;
            sync(&self.root)?;
        }
        Ok(true)
    }

    /// Renames the directory with the new files, once everything before is durable.
    fn advance(&self, from: &Path, to: &str) -> Result<(), SnapshotError> {
        sync(&self.root)?;
        fs::rename(from, self.work.join(to)).map_err(failed(from))?;
        sync(&self.root)
    }
}

/// The entries without modes and times, which the kubelet may change, and without kept originals.
fn contents(tree: &Tree) -> impl Iterator<Item = (&Vec<u8>, impl PartialEq)> {
    let entries = tree.iter();
    let entries = entries.filter(|(path, _)| !path.starts_with(KEPT.as_bytes()));
    entries.map(|(path, node)| {
        let (node, target) = match node {
            Node::HardLink { target } => (&tree[target], None),
            Node::Symlink { target, .. } => (node, Some(target)),
            _ => (node, None),
        };
        (path, (node.is_directory(), node.content(), target))
    })
}

/// Moves one entry to another directory; false if there is none.
fn move_one(from: &Path, to: &Path) -> Result<bool, SnapshotError> {
    for entry in fs::read_dir(from).map_err(failed(from))? {
        let name = entry.map_err(failed(from))?.file_name();
        if name != WORK && name.as_encoded_bytes() != LOST_AND_FOUND {
            let path = from.join(&name);
            relocate(&path, &to.join(&name)).map_err(failed(&path))?;
            return Ok(true);
        }
    }
    Ok(false)
}

/// A directory can change its parent only while it is writable.
fn relocate(from: &Path, to: &Path) -> io::Result<()> {
    let about = fs::symlink_metadata(from)?;
    if !about.is_dir() || about.mode() & OWNER_WRITE != 0 {
        return fs::rename(from, to);
    }
    byzantine_files::set_mode(from, about.mode() | OWNER_WRITE)?;
    fs::rename(from, to)?;
    byzantine_files::set_mode(to, about.mode())
}
