//! What `/proc` shows of the processes of an app.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::unistd::{Pid, getpgid};

/// The most descriptors of one process that are looked at.
const MAX_DESCRIPTORS: usize = 1024;

/// An app's first process and the rest of its process group.
pub(super) struct ProcessGroup {
    first: Pid,
    group: Pid,
}

impl ProcessGroup {
    /// The running app whose `app.pid` is in `directory`.
    pub(super) fn of(directory: &Path) -> Option<Self> {
        let recorded = fs::read_to_string(directory.join("app.pid")).ok()?;
        let first = Pid::from_raw(recorded.trim().parse().ok()?);
        let group = getpgid(Some(first)).ok()?;
        Some(Self { first, group })
    }

    /// The regular files that are open for writing now, by the paths that the app sees.
    pub(super) fn written_files(&self) -> Vec<PathBuf> {
        let links = self.descriptors();
        links.filter_map(|link| written_file(&link)).collect()
    }

    /// The links in `/proc` to all that is open now.
    pub(super) fn descriptors(&self) -> impl Iterator<Item = PathBuf> {
        let group_of = |name: &str| getpgid(Some(Pid::from_raw(name.parse().ok()?))).ok();
        let all = fs::read_dir("/proc").into_iter().flatten().flatten();
        let members = all
            .filter(move |entry| entry.file_name().to_str().and_then(group_of) == Some(self.group));
        let tables = members.filter_map(|entry| fs::read_dir(entry.path().join("fd")).ok());
        let links = tables.flat_map(|table| table.flatten().take(MAX_DESCRIPTORS));
        links.map(|link| link.path())
    }

    /// Whether the app's `path` lies in the directory that this process finds there too. It does
    /// not if a mount makes the directory private. The file itself need not exist any more.
    pub(super) fn shares_directory_of(&self, path: &Path) -> bool {
        let identity = |path: &Path| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
        let root = PathBuf::from(format!("/proc/{}/root", self.first));
        path.parent().is_some_and(|parent| {
            let inside = root.join(parent.strip_prefix("/").unwrap_or(parent));
            identity(parent).is_some_and(|outside| identity(&inside) == Some(outside))
        })
    }

    /// Whether the app's `path` is in its private `/tmp`, which ends with it.
    pub(super) fn loses(&self, path: &Path) -> bool {
        let device = |path: &Path| fs::metadata(path).ok().map(|it| it.dev());
        let inside =
            |path: &Path| device(format!("/proc/{}/root{}", self.first, path.display()).as_ref());
        let temporary = Path::new("/tmp");
        let private = inside(temporary).filter(|it| Some(*it) != device(temporary));
        private.is_some() && inside(path) == private
    }
}

/// The path behind `/proc/PID/fd/N`, whose permissions show how the file was opened.
fn written_file(link: &Path) -> Option<PathBuf> {
    let target = fs::read_link(link).ok().filter(|path| path.is_absolute())?;
    let writable = fs::symlink_metadata(link).ok()?.mode() & 0o200 != 0;
    let file = writable.then(|| fs::metadata(link).ok())??;
    (file.is_file() && file.nlink() > 0).then_some(target)
}
