//! Makes a root equal to a tree, in place, and rewrites only what differs.
//!
//! Nothing is synced, and an interrupted run leaves a mixture: the root is restored again before
//! the app starts.

use std::collections::{HashMap, HashSet};
use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, FileTypeExt as _, MetadataExt as _, symlink};
use std::path::Path;

use byzantine_base::config::limits::DIRECTORY_CHUNK_BYTES;
use byzantine_base::error::SnapshotError;
use nix::sys::stat::Mode;

use super::anchored_path::{AnchoredPath, Child, children};
use super::base::Base;
use super::chunks::Chunks;
use super::databases::{self, SetAside};
use super::displaced::Displaced;
use super::exclude::Exclude;
use super::files::{self, MODE_BITS, Unlocked, failed};
use super::hashes::Hashes;
use super::listing::{Content, FileTime, Node, Tree};
use super::logs::Logs;
use super::scan::link_target;

/// Directories inherit this bit, which Kubernetes sets on a volume with `fsGroup`.
const SETGID: u32 = 0o2000;

/// The preloaded library stores a file's agreed inode number as an access time beyond 2038.
const NUMBERED_ATIME: i64 = i32::MAX as i64;

/// The name under which a file is copied before the copy replaces it.
const COPY: &str = ".byzantine-copy";

/// One run over one root.
pub(super) struct Apply<'a> {
    pub(super) name: &'a str,
    pub(super) root: &'a Path,
    pub(super) base: &'a Base,
    pub(super) exclude: &'a Exclude,
    pub(super) logs: &'a Logs,
    pub(super) chunks: &'a Chunks,
    pub(super) hashes: &'a mut Hashes,
    pub(super) leftovers: Leftovers<'a>,
}

/// Where the entries go that do not belong in a root. All others are deleted.
pub(super) enum Leftovers<'a> {
    /// A restore keeps all but the disposable ones.
    Restore(&'a mut Displaced),
    /// A capture keeps the excluded files of databases.
    Capture(&'a mut SetAside),
}

impl Leftovers<'_> {
    pub(super) fn reborrow(&mut self) -> Leftovers<'_> {
        match self {
            Self::Restore(displaced) => Leftovers::Restore(displaced),
            Self::Capture(aside) => Leftovers::Capture(aside),
        }
    }
}

impl Apply<'_> {
    /// Gives the root the content of its base with `changes`. Changed directories get `time`.
    pub(super) fn run(mut self, changes: &Tree, time: FileTime) -> Result<(), SnapshotError> {
        let tree = self.base.with(changes, self.exclude);
        let top = files::inspect(self.root)?;
        let mut unlocked = Unlocked::new(self.root);
        let mut unlocked_root = Unlocked::new(self.root);
        unlocked_root.unlock(b"", &top)?;
        let kept = self.clear(&tree, &mut unlocked)?;
        for (path, node) in tree
            .iter()
            .filter(|(path, _)| !kept.contains(path.as_slice()))
        {
            self.create(path, node, &tree)?;
        }
        self.settle_directories(&tree, changes, time, top.mode() & SETGID)?;
        unlocked.keep();
        let time = if changes.is_empty() {
            self.base.directory_time(b"")
        } else {
            time
        };
        // A mount point may belong to another user.
        let _ = files::set_times(self.root, time);
        Ok(())
    }

    /// Removes what is not as in `tree`, except logs, and returns the paths that need not be created.
    fn clear<'t>(
        &mut self,
        tree: &'t Tree,
        unlocked: &mut Unlocked<'_>,
    ) -> Result<HashSet<&'t [u8]>, SnapshotError> {
        let mut kept = HashSet::new();
        let mut linked: HashMap<u64, Vec<(&[u8], u64)>> = HashMap::new();
        let mut pending = vec![(Vec::new(), false)];
        while let Some((directory, in_excluded)) = pending.pop() {
            for child in children(self.root, &directory)? {
                let Child { path, place, about } = child?;
                let excluded = in_excluded || self.exclude.matches(&path, about.is_dir());
                let is_log = !excluded && self.logs.has_file(&path, &about);
                let Some((path, node)) = tree.get_key_value(&path) else {
                    if !excluded && about.is_dir() && self.logs.has_directory(&path) {
                        unlocked.unlock(&path, &about)?;
                        pending.push((path, false));
                    } else if !is_log {
                        self.evict(&path, &about, excluded)?;
                    }
                    continue;
                };
                let is_its_link =
                    |it: &Node| matches!(it, Node::HardLink { target } if target == path);
                if is_log && matches!(node, Node::File { .. }) && !tree.values().any(is_its_link) {
                    kept.insert(path.as_slice());
                } else if !self.is_reusable(&place, &about, file_of(node, tree))? {
                    self.evict(path, &about, excluded)?;
                } else if about.is_dir() {
                    unlocked.unlock(path, &about)?;
                    pending.push((path.clone(), excluded));
                    kept.insert(path.as_slice());
                } else if about.is_file() && about.nlink() > 1 {
                    linked
                        .entry(about.ino())
                        .or_default()
                        .push((path, about.nlink()));
                } else if matches!(node, Node::HardLink { .. }) {
                    fs::remove_file(&place).map_err(failed(&place))?;
                } else {
                    self.settle(&place, &about, node)?;
                    kept.insert(path.as_slice());
                }
            }
        }
        for names in linked.into_values() {
            self.check_links(&names, tree, &mut kept)?;
        }
        Ok(kept)
    }

    /// Keeps the names of one inode if they are all its names and belong together. Otherwise each
    /// file gets its own copy, and the links are made again.
    fn check_links<'t>(
        &mut self,
        names: &[(&'t [u8], u64)],
        tree: &Tree,
        kept: &mut HashSet<&'t [u8]>,
    ) -> Result<(), SnapshotError> {
        let first = names
            .iter()
            .map(|(path, _)| *path)
            .min()
            .unwrap_or_default();
        let intact = names.iter().all(|(path, links)| {
            let fits = match &tree[*path] {
                Node::HardLink { target } => target == first,
                _ => *path == first,
            };
            fits && *links == names.len() as u64
        });
        for (path, _) in names {
            let (place, node) = (AnchoredPath::new(self.root, path)?, &tree[*path]);
            let is_link = matches!(node, Node::HardLink { .. });
            if is_link && !intact {
                fs::remove_file(&place).map_err(failed(&place))?;
                continue;
            }
            if !intact {
                unshare(&place).map_err(failed(&place))?;
            }
            if !is_link {
                self.refresh(&place, node)?;
            }
            kept.insert(path);
        }
        Ok(())
    }

    /// Whether at most the mode and the time differ.
    fn is_reusable(
        &mut self,
        place: &Path,
        about: &Metadata,
        node: &Node,
    ) -> Result<bool, SnapshotError> {
        Ok(match node {
            Node::Directory { .. } => about.is_dir(),
            Node::File { content, .. } => {
                about.is_file()
                    && about.len() == content.bytes
                    && self
                        .hashes
                        .content(place, about, &mut |_, _| {})
                        .is_ok_and(|it| it == *content)
            }
            Node::Symlink { target, .. } => about.is_symlink() && link_target(place)? == *target,
            Node::Fifo { .. } => about.file_type().is_fifo(),
            Node::HardLink { .. } | Node::Removed => false,
        })
    }

    fn evict(
        &mut self,
        path: &[u8],
        about: &Metadata,
        excluded: bool,
    ) -> Result<(), SnapshotError> {
        let place = AnchoredPath::new(self.root, path)?;
        let database = excluded.then(|| databases::find(&place, path, about));
        let is_disposable = excluded || about.file_type().is_socket();
        match (&mut self.leftovers, database.flatten()) {
            (Leftovers::Restore(displaced), database) if !is_disposable || database.is_some() => {
                displaced.take(&place, self.name, path)
            }
            (Leftovers::Capture(aside), Some(database)) => {
                aside.take(&place, self.name, path, &database)
            }
            _ => byzantine_files::remove_all(&place).map_err(failed(&place)),
        }
    }

    fn create(&mut self, path: &[u8], node: &Node, tree: &Tree) -> Result<(), SnapshotError> {
        let place = AnchoredPath::new(self.root, path)?;
        match node {
            Node::Removed => return Ok(()),
            Node::Directory { .. } => return fs::create_dir(&place).map_err(failed(&place)),
            Node::File { content, .. } => self.write(path, &place, content)?,
            Node::HardLink { target } => {
                fs::hard_link(AnchoredPath::new(self.root, target)?, &place)
                    .map_err(failed(&place))?;
            }
            Node::Symlink { target, .. } => {
                symlink(OsStr::from_bytes(target), &place).map_err(failed(&place))?;
            }
            Node::Fifo { .. } => {
                let made = nix::unistd::mkfifo(&*place, Mode::S_IRUSR);
                made.map_err(|errno| failed(&place)(errno.into()))?;
            }
        }
        self.refresh(&place, file_of(node, tree))
    }

    fn write(&self, path: &[u8], place: &Path, content: &Content) -> Result<(), SnapshotError> {
        let mut file = File::create_new(place).map_err(failed(place))?;
        if let Some(original) = self.base.file_with(path, content) {
            let mut source = File::open(&original).map_err(failed(&original))?;
            return io::copy(&mut source, &mut file)
                .map(drop)
                .map_err(failed(place));
        }
        let offsets = (0..).step_by(DIRECTORY_CHUNK_BYTES);
        for (digest, offset) in content.chunks.iter().zip(offsets) {
            let chunk = self.chunks.read(digest)?;
            // A sparse file stays sparse.
            if chunk.iter().any(|byte| *byte != 0) {
                file.write_all_at(&chunk, offset).map_err(failed(place))?;
            }
        }
        file.set_len(content.bytes).map_err(failed(place))
    }

    /// Settles something that was just changed, and whose content is known to be right.
    fn refresh(&mut self, place: &Path, node: &Node) -> Result<(), SnapshotError> {
        let about = files::inspect(place)?;
        if let Some(content) = node.content() {
            self.hashes.remember(&about, content);
        }
        self.settle(place, &about, node)
    }

    /// Corrects the mode and the times of anything but a directory.
    fn settle(&mut self, place: &Path, about: &Metadata, node: &Node) -> Result<(), SnapshotError> {
        let mode = match node {
            Node::File { mode, .. } | Node::Fifo { mode, .. } => Some(*mode),
            _ => None,
        };
        let time = node.modified().unwrap_or_default();
        let corrected = correct(place, about, mode, time).map_err(failed(place))?;
        if let Some(content) = node.content().filter(|_| corrected) {
            self.hashes.remember(&files::inspect(place)?, content);
        }
        Ok(())
    }

    /// Corrects the directories, each after its content, because its mode may deny access.
    fn settle_directories(
        &self,
        tree: &Tree,
        changes: &Tree,
        time: FileTime,
        inherited: u32,
    ) -> Result<(), SnapshotError> {
        for (path, node) in tree.iter().rev() {
            let Node::Directory { mode } = node else {
                continue;
            };
            let time = if changes.contains_key(path) {
                time
            } else {
                self.base.directory_time(path)
            };
            let place = AnchoredPath::new(self.root, path)?;
            let about = files::inspect(&place)?;
            correct(&place, &about, Some(mode | inherited), time).map_err(failed(&place))?;
        }
        Ok(())
    }
}

/// The file that a hard link names, or else the node itself.
fn file_of<'t>(node: &'t Node, tree: &'t Tree) -> &'t Node {
    match node {
        Node::HardLink { target } => &tree[target],
        node => node,
    }
}

/// Sets the mode and the time, and clears the agreed inode number, so that the library numbers the
/// file by its path. Returns whether anything had to change.
fn correct(place: &Path, about: &Metadata, mode: Option<u32>, time: FileTime) -> io::Result<bool> {
    let mode = mode.filter(|mode| *mode != about.mode() & MODE_BITS);
    if let Some(mode) = mode {
        byzantine_files::set_mode(place, mode)?;
    }
    let numbered = about.atime() >= NUMBERED_ATIME && about.atime() != time.seconds;
    let retimed = numbered || files::modified(about) != time;
    if retimed {
        files::set_times(place, time)?;
    }
    Ok(retimed || mode.is_some())
}

/// Replaces one name of a file with a copy.
fn unshare(place: &Path) -> io::Result<()> {
    let copy = place.with_file_name(COPY);
    let mut file = File::create_new(&copy)?;
    let copied = files::open(place).and_then(|mut source| io::copy(&mut source, &mut file));
    let replaced = copied.and_then(|_| fs::rename(&copy, place));
    replaced.or_else(|error| fs::remove_file(&copy).and(Err(error)))
}
