//! The mount namespace in which an app sees its view at the project's own path.
//!
//! The app's guard enters the namespace before it starts the app. No privilege is needed where
//! the kernel allows user namespaces, and no process outside the namespace sees the mounts.

use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use byzantine_cli_base::files::remove_all;
use byzantine_cli_base::output;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{getegid, geteuid};
use serde::{Deserialize, Serialize};

use super::scan::is_repository;
use crate::executable;

pub(super) const NOTHING: Option<&str> = None;

/// What a guard mounts.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Mounts {
    pub(super) project: PathBuf,
    pub(super) view: PathBuf,
    /// The replica's directory. It may lie inside the project, which the view hides.
    pub(super) replica: PathBuf,
    /// Where the app finds the replica's directory instead.
    pub(super) point: PathBuf,
    pub(super) layers: Vec<Layer>,
}

/// A linked directory, with a private layer for what the app writes there.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Layer {
    /// Relative to the project.
    pub(super) path: PathBuf,
    pub(super) storage: PathBuf,
}

/// An empty directory with the same path in every run of this user.
pub(super) struct MountPoint {
    pub(super) path: PathBuf,
    /// `systemd-tmpfiles` does not remove a locked directory. Its removal would undo the mounts.
    _lock: File,
}

impl Mounts {
    /// The arguments that make `byz guard` enter the namespace.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let without_layers = Self {
            layers: Vec::new(),
            ..self.clone()
        };
        // One argument has a limit of 128 KiB, which the layers of a large project could exceed.
        let parts = std::iter::once(serde_json::to_string(&without_layers))
            .chain(self.layers.iter().map(serde_json::to_string));
        let arguments = parts.flatten().map(|part| format!("--mount={part}"));
        arguments.collect()
    }

    /// Reads the values of [`Mounts::arguments`].
    pub(crate) fn parse(values: &[String]) -> io::Result<Option<Self>> {
        let Some((first, layers)) = values.split_first() else {
            return Ok(None);
        };
        let layers = layers.iter().map(|layer| serde_json::from_str(layer));
        Ok(Some(Self {
            layers: layers.collect::<Result<_, _>>()?,
            ..serde_json::from_str(first)?
        }))
    }

    /// The linked repositories, as the app sees them.
    pub(crate) fn repositories(&self) -> Vec<PathBuf> {
        let linked = self.layers.iter().map(|it| self.project.join(&it.path));
        linked
            .filter(|it| is_repository(it) && it.is_dir())
            .collect()
    }

    /// Moves this process, which has called [`enter_namespace`], into the view.
    pub(crate) fn enter(&self) -> io::Result<()> {
        bind(&self.replica, &self.point)?;
        for layer in &self.layers {
            let (lower, target) = (self.project.join(&layer.path), self.view.join(&layer.path));
            // Without overlayfs the directory is shared. It may also be gone by now.
            if lower.is_dir()
                && let Err(error) = overlay(&lower, &layer.storage, &target)
            {
                output::warn(format_args!(
                    "all replicas share {}, and can change it: no overlay can be mounted ({error})",
                    lower.display()
                ));
                bind(&lower, &target)?;
            }
        }
        bind(&self.view, &self.project)?;
        std::env::set_current_dir(&self.project)
    }
}

impl MountPoint {
    /// Checks in a child process that a view kept in `directory` can be mounted over `project`.
    pub(super) fn probe(project: &Path, directory: &Path) -> io::Result<Self> {
        let point = Self::create()?;
        if point.path.starts_with(project) || project.starts_with(&point.path) {
            let path = point.path.display();
            return Err(io::Error::other(format!("the project overlaps {path}")));
        }
        if project.to_str().and(directory.to_str()).is_none() {
            return Err(io::Error::other("the path is not UTF-8"));
        }
        let trial = Mounts {
            project: project.to_owned(),
            view: directory.to_owned(),
            replica: directory.to_owned(),
            point: point.path.clone(),
            layers: Vec::new(),
        };
        probe_guard(&trial.arguments()).map(|()| point)
    }

    fn create() -> io::Result<Self> {
        let user = geteuid().as_raw();
        let path = fs::canonicalize("/tmp")?.join(format!("byzantine-{user}"));
        let created = DirBuilder::new().mode(0o700).create(&path);
        let metadata =
            fs::symlink_metadata(&path).map_err(|error| created.err().unwrap_or(error))?;
        if !metadata.is_dir() || metadata.uid() != user {
            let path = path.display();
            return Err(io::Error::other(format!("{path} belongs to another user")));
        }
        let lock = File::open(&path)?;
        lock.lock_shared()?;
        Ok(Self { path, _lock: lock })
    }
}

/// Checks in a child process that a guard can set up the namespaces that `options` describe.
pub(crate) fn probe_guard(options: &[String]) -> io::Result<()> {
    let mut guard = Command::new(executable::path());
    guard.arg("guard").args(options);
    guard.args(["--probe", "--pid-file", "-", "--", "-"]);
    let output = guard.stdin(Stdio::null()).output()?;
    if output.status.success() {
        return Ok(());
    }
    let reason = String::from_utf8_lossy(&output.stdout);
    Err(io::Error::other(reason.trim().to_owned()))
}

/// Moves this process, which must have one thread, into a new mount namespace.
pub(crate) fn enter_namespace() -> io::Result<()> {
    unshare_mounts()?;
    let receive_only = MsFlags::MS_REC | MsFlags::MS_SLAVE;
    Ok(mount(NOTHING, "/", NOTHING, receive_only, NOTHING)?)
}

/// Root needs no user namespace, and in one its app could not switch to another user.
fn unshare_mounts() -> io::Result<()> {
    if unshare(CloneFlags::CLONE_NEWNS).is_ok() {
        return Ok(());
    }
    let (user, group) = (geteuid(), getegid());
    unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNS)?;
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{group} {group} 1"))
}

pub(super) fn bind(source: &Path, target: &Path) -> io::Result<()> {
    let flags = MsFlags::MS_BIND | MsFlags::MS_REC;
    Ok(mount(Some(source), target, NOTHING, flags, NOTHING)?)
}

/// The mount points of this namespace that lie below `root`, parents first.
pub(super) fn points_below(root: &Path) -> io::Result<Vec<PathBuf>> {
    let table = fs::read("/proc/self/mountinfo")?;
    let lines = table.split(|byte| *byte == b'\n');
    let points = lines.filter_map(|line| line.split(|byte| *byte == b' ').nth(4));
    let mut points: Vec<_> = points.map(unescape).collect();
    points.retain(|it| it.starts_with(root) && it != root);
    points.sort();
    Ok(points)
}

/// The table has three octal digits after each backslash.
fn unescape(field: &[u8]) -> PathBuf {
    let mut parts = field.split(|byte| *byte == b'\\');
    let mut bytes = parts.next().unwrap_or_default().to_vec();
    for (digits, rest) in parts.filter_map(<[u8]>::split_first_chunk::<3>) {
        bytes.push(digits.iter().fold(0, |byte, it| (byte << 3) | (it & 7)));
        bytes.extend(rest);
    }
    OsString::from_vec(bytes).into()
}

fn overlay(lower: &Path, storage: &Path, target: &Path) -> io::Result<()> {
    let (upper, work) = (storage.join("upper"), storage.join("work"));
    // A volatile mount marks its work directory as used.
    remove_all(&work).map_err(io::Error::other)?;
    fs::create_dir_all(&upper)?;
    fs::create_dir(&work)?;
    // The mounted directory shows the mode and time of the upper one.
    let recorded = fs::metadata(target)?;
    fs::set_permissions(&upper, recorded.permissions())?;
    byzantine_files::set_times(&upper, recorded.mtime(), recorded.mtime_nsec())?;
    mount_overlay([lower, &upper, &work], target, Writes::Volatile)
}

/// What `fsync` does on an overlay.
#[derive(Clone, Copy)]
pub(super) enum Writes {
    /// Nothing.
    Volatile,
    /// It works, and every exit of the app syncs the whole file system.
    Synced,
}

/// Takes the lower, the upper and the work directory.
pub(super) fn mount_overlay(parts: [&Path; 3], target: &Path, writes: Writes) -> io::Result<()> {
    let [lower, upper, work] = parts.map(File::open);
    // Descriptors avoid escaping commas and colons in the paths.
    let opened = [lower?, upper?, work?];
    let [lower, upper, work] = opened.each_ref().map(descriptor_path);
    // An index would tie the upper directory to one lower directory, and to one mount at a time.
    let mut options =
        format!("lowerdir={lower},upperdir={upper},workdir={work},userxattr,index=off");
    if matches!(writes, Writes::Volatile) {
        options.push_str(",volatile");
    }
    let (kind, flags) = (Some("overlay"), MsFlags::empty());
    mount(kind, target, kind, flags, Some(options.as_str()))?;
    // The kernel gives these no permissions, so their owner could not copy or remove the data directory.
    let mut path = PathBuf::from(work);
    for name in ["work", "incompat", "volatile", "dirty"] {
        path.push(name);
        // Not every mount has all of them.
        let _ = fs::set_permissions(&path, Permissions::from_mode(0o700));
    }
    Ok(())
}

pub(super) fn descriptor_path(file: &File) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}
