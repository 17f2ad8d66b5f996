//! What the processes of an app have open, according to `/proc`.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::unistd::{Pid, getpgid};

/// The most descriptors of one process that are looked at.
const MAX_DESCRIPTORS: usize = 1024;

/// An open file or socket.
pub(super) struct Descriptor {
    /// `/proc/PID/fd/N`.
    link: PathBuf,
    /// A path, or a name such as `socket:[1234]`.
    pub(super) target: PathBuf,
}

/// The descriptors of the app whose `app.pid` is in `directory`, and of its process group.
pub(super) fn descriptors(directory: &Path) -> Vec<Descriptor> {
    let id = |text: &str| text.trim().parse().ok().map(Pid::from_raw);
    let group_of = |text: &str| getpgid(Some(id(text)?)).ok();
    let recorded = fs::read_to_string(directory.join("app.pid")).unwrap_or_default();
    let Some(group) = group_of(&recorded) else {
        return Vec::new();
    };
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let members =
        processes.filter(|entry| entry.file_name().to_str().and_then(group_of) == Some(group));
    let tables = members.filter_map(|entry| fs::read_dir(entry.path().join("fd")).ok());
    let links = tables.flat_map(|table| table.flatten().take(MAX_DESCRIPTORS));
    let descriptor = |link: PathBuf| {
        let target = fs::read_link(&link).ok()?;
        Some(Descriptor { link, target })
    };
    links.filter_map(|link| descriptor(link.path())).collect()
}

impl Descriptor {
    /// Whether it writes to the regular file that this process finds at the same path. A file in a
    /// mounted view is a different one.
    pub(super) fn writes_visible_file(&self) -> bool {
        let is_same = || {
            let (open, named) = (
                fs::metadata(&self.link).ok()?,
                fs::metadata(&self.target).ok()?,
            );
            Some(open.is_file() && (open.dev(), open.ino()) == (named.dev(), named.ino()))
        };
        // The permissions of the link show how the file was opened.
        self.target.is_absolute()
            && fs::symlink_metadata(&self.link).is_ok_and(|link| link.mode() & 0o200 != 0)
            && is_same() == Some(true)
    }
}
