//! The mount namespace of a reader: a copy of the main process's, in which the app's files are read-only.
//!
//! Mounting the same directories again would not do, because a second overlay does not show what is
//! written through the first.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns};
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::{Pid, getpgid};
use serde::{Deserialize, Serialize};

use super::mounts::{NOTHING, bind, descriptor_path, enter_namespace, points_below, probe_guard};

/// What a reader's guard mounts. All paths but `main` are those that the app sees.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReadOnlyView {
    /// The file with the id of the main process. A probe has none.
    pub(crate) main: Option<PathBuf>,
    /// The directories that become read-only, with all that is mounted below them.
    pub(crate) state: Vec<PathBuf>,
    /// The reader's writable directory. It is mounted over its parent, so that all readers see one path.
    pub(crate) own: PathBuf,
    pub(crate) working: PathBuf,
}

impl ReadOnlyView {
    /// Checks in a child process that the kernel allows such a view of `directory`, which has a
    /// subdirectory `own`.
    pub(crate) fn probe(directory: &Path, own: &Path) -> io::Result<()> {
        let trial = Self {
            main: None,
            state: vec![directory.to_owned()],
            own: own.to_owned(),
            working: directory.to_owned(),
        };
        probe_guard(&[trial.option()?])
    }

    /// The option that makes `byz guard` enter it.
    pub(crate) fn option(&self) -> io::Result<String> {
        Ok(format!("--reader={}", serde_json::to_string(self)?))
    }

    /// Moves this process, which must have one thread, into the view.
    pub(crate) fn enter(&self) -> io::Result<()> {
        if let Some(pid_file) = &self.main {
            let gone = |error| io::Error::other(format!("cannot join the main process: {error}"));
            join(pid_file).map_err(gone)?;
        }
        enter_namespace()?;
        if fs::read_link("/proc/self").is_err() {
            // It shows the PID namespace of the main process.
            umount2("/proc", MntFlags::MNT_DETACH)?;
        }
        let writable = File::open(&self.own)?;
        for directory in &self.state {
            protect(&fs::canonicalize(directory)?)?;
        }
        let place = self.own.parent().ok_or(io::ErrorKind::InvalidInput)?;
        bind(descriptor_path(&writable).as_ref(), place)?;
        std::env::set_current_dir(&self.working)
    }
}

/// Enters the namespaces of the guard that leads the main process's group.
fn join(pid_file: &Path) -> io::Result<()> {
    let first = fs::read_to_string(pid_file)?.trim().parse();
    let guard = getpgid(Some(Pid::from_raw(first.map_err(io::Error::other)?)))?;
    let mut others = Vec::new();
    for kind in ["user", "mnt"] {
        let theirs = File::open(format!("/proc/{guard}/ns/{kind}"))?;
        if theirs.metadata()?.ino() != fs::metadata(format!("/proc/self/ns/{kind}"))?.ino() {
            others.push(theirs);
        }
    }
    let enter = |namespace| Ok(setns(namespace, CloneFlags::empty())?);
    others.into_iter().try_for_each(enter)
}

/// Covers `root` with a read-only copy of its mounts. What is open already stays writable.
pub(super) fn protect(root: &Path) -> io::Result<()> {
    bind(root, root)?;
    remount(root)?;
    let below = points_below(root)?;
    below.iter().try_for_each(|it| protect_mount(it))
}

/// Makes a mount read-only, unless another one hides it, which must be read-only by now.
pub(super) fn protect_mount(point: &Path) -> io::Result<()> {
    if statvfs(point).is_ok_and(|it| !it.flags().contains(FsFlags::ST_RDONLY)) {
        remount(point)?;
    }
    Ok(())
}

fn remount(point: &Path) -> io::Result<()> {
    // In a user namespace, the kernel refuses a remount that would clear one of these.
    const KEPT: [(FsFlags, MsFlags); 3] = [
        (FsFlags::ST_NOSUID, MsFlags::MS_NOSUID),
        (FsFlags::ST_NODEV, MsFlags::MS_NODEV),
        (FsFlags::ST_NOEXEC, MsFlags::MS_NOEXEC),
    ];
    let present = statvfs(point)?.flags();
    let kept = KEPT.into_iter().filter(|(it, _)| present.contains(*it));
    let flags = MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_RDONLY;
    let flags = kept.fold(flags, |all, (_, one)| all | one);
    mount(NOTHING, point, NOTHING, flags, NOTHING)
        .map_err(|errno| io::Error::other(format!("{} stays writable: {errno}", point.display())))
}
