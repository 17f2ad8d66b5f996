//! Writes the files of a remote source into a new directory.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::Path;
use std::time::{Duration, Instant};

use byzantine_base::error::SnapshotError;
use nix::sys::stat::Mode;

use super::super::anchored_path::AnchoredPath;
use super::super::files::{self, MODE_BITS, failed};
use super::super::listing::{Content, FileTime, Node, Tree};
use super::CopyError;
use super::wire::Remote;

/// Directories inherit this bit from a volume with an `fsGroup`, and keep it.
const SETGID: u32 = 0o2000;

/// The time between two lines of progress.
const PROGRESS: Duration = Duration::from_secs(5);

/// Creates `root` with the remote's files, and syncs it. A file that is the same in the directory
/// `present` is linked, and takes no space.
pub(super) fn receive(
    remote: &Remote,
    root: &Path,
    present: Option<(&Path, &Tree)>,
) -> Result<(), CopyError> {
    fs::create_dir_all(root).map_err(failed(root))?;
    let (total, mut done, mut told) = (remote.inventory.bytes(), 0, Instant::now());
    let mut count = |bytes: u64| {
        done += bytes;
        if told.elapsed() >= PROGRESS {
            eprintln!("copied {done} of {total} bytes");
            told = Instant::now();
        }
    };
    for (path, node) in &remote.inventory.tree {
        let place = AnchoredPath::new(root, path)?;
        let Some(content) = node.content() else {
            create(root, &place, node).map_err(failed(&place))?;
            continue;
        };
        let same = present.filter(|(_, tree)| tree.get(path) == Some(node));
        let link = |(from, _)| fs::hard_link(files::join(from, path), &place).is_ok();
        if same.is_some_and(link) {
            count(content.bytes);
        } else {
            download(remote, path, content, &place, &mut count)?;
        }
    }
    settle(root, &remote.inventory.tree)?;
    eprintln!("copied {total} bytes");
    Ok(sync(root)?)
}

fn download(
    remote: &Remote,
    path: &[u8],
    content: &Content,
    place: &Path,
    count: &mut impl FnMut(u64),
) -> Result<(), CopyError> {
    let mut file = File::create_new(place).map_err(failed(place))?;
    remote.fetch(path, content, |chunk| {
        count(chunk.len() as u64);
        Ok(file.write_all(chunk).map_err(failed(place))?)
    })
}

/// Creates anything but a regular file.
fn create(root: &Path, place: &Path, node: &Node) -> io::Result<()> {
    match node {
        Node::Directory { .. } => fs::create_dir(place),
        Node::HardLink { target } => fs::hard_link(files::join(root, target), place),
        Node::Symlink { target, .. } => symlink(OsStr::from_bytes(target), place),
        Node::Fifo { .. } => Ok(nix::unistd::mkfifo(place, Mode::S_IRUSR)?),
        Node::File { .. } | Node::Removed => Ok(()),
    }
}

/// Gives every entry its listed mode and time. A listing has no times of directories, which must be
/// equal on all replicas, so they get that of the newest file.
pub(super) fn settle(root: &Path, tree: &Tree) -> Result<(), SnapshotError> {
    let newest = tree.values().filter_map(Node::modified).max();
    let newest = newest.unwrap_or_default();
    for (path, node) in tree.iter().rev() {
        let mode = match node {
            Node::HardLink { .. } | Node::Removed => continue,
            Node::Symlink { .. } => None,
            Node::Directory { mode } | Node::File { mode, .. } | Node::Fifo { mode, .. } => {
                Some(*mode)
            }
        };
        let place = AnchoredPath::new(root, path)?;
        correct(&place, mode, node.modified().unwrap_or(newest)).map_err(failed(&place))?;
    }
    correct(root, None, newest).map_err(failed(root))
}

fn correct(place: &Path, mode: Option<u32>, time: FileTime) -> io::Result<()> {
    let about = fs::symlink_metadata(place)?;
    let inherited = if about.is_dir() { SETGID } else { 0 };
    let mode = mode.map(|mode| mode | (about.mode() & inherited));
    if let Some(mode) = mode.filter(|mode| *mode != about.mode() & MODE_BITS) {
        byzantine_files::set_mode(place, mode)?;
    }
    if files::modified(&about) != time {
        files::set_times(place, time)?;
    }
    Ok(())
}

/// Syncs the whole file system that holds `path`.
pub(super) fn sync(path: &Path) -> Result<(), SnapshotError> {
    let synced = File::open(path).and_then(|it| Ok(nix::unistd::syncfs(it)?));
    synced.map_err(failed(path))
}
