//! The listing of a snapshot: the changes to each root's base, in one canonical form.
//!
//! A listing may come from a faulty peer. One that parses names only paths inside its roots: every
//! ancestor of an entry is itself listed as a directory, so no path leads through a symbolic link.

use std::collections::{BTreeMap, BTreeSet};

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::config::limits::{
    DIRECTORY_CHUNK_BYTES, DIRECTORY_DEPTH, DIRECTORY_ENTRIES, DIRECTORY_LISTING_BYTES,
    DIRECTORY_PATH_BYTES,
};
use byzantine_proof::Digest;

const MAGIC: &[u8] = b"byzantine-listing/1\n";

/// The limits of Linux for a file name and for the target of a symbolic link.
const NAME_BYTES: usize = 255;
const TARGET_BYTES: usize = 4095;

/// The `-shm` file of `SQLite` grows by this much at a time.
const INDEX_REGION_BYTES: u64 = 32 << 10;

/// Belongs to the file system when it is at the top of a root.
pub(super) const LOST_AND_FOUND: &[u8] = b"lost+found";

/// The mode bits that are recorded.
pub(super) const FILE_MODE: u32 = 0o777;
pub(super) const DIRECTORY_MODE: u32 = 0o1777;

/// Entries by their path relative to a root. A directory sorts before its content.
pub type Tree = BTreeMap<Vec<u8>, Node>;

/// A modification time.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    BorshSerialize,
    BorshDeserialize,
)]
pub struct FileTime {
    /// Seconds since 1970.
    pub seconds: i64,
    /// Less than one second.
    pub nanoseconds: u32,
}

/// The bytes of a file.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Content {
    /// Its length.
    pub bytes: u64,
    /// The SHA-256 digest of each chunk.
    pub chunks: Vec<Digest>,
}

/// What is at a path.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
#[allow(missing_docs, reason = "the fields are those of stat(2)")]
pub enum Node {
    /// Nothing, although the base has something.
    Removed,
    /// A directory. Its modification time is that of the restart point.
    Directory { mode: u32 },
    /// A regular file.
    File {
        mode: u32,
        modified: FileTime,
        content: Content,
    },
    /// Another name of a regular file that is listed earlier in the same root.
    HardLink { target: Vec<u8> },
    /// A symbolic link. The sidecar never follows it.
    Symlink { modified: FileTime, target: Vec<u8> },
    /// A named pipe.
    Fifo { mode: u32, modified: FileTime },
}

/// The changes in each root that has any, by the root's name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Listing(pub BTreeMap<String, Tree>);

/// Why a listing is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum ListingError {
    #[error("it is not in the listing format")]
    Malformed,
    #[error(
        "it has more than {DIRECTORY_ENTRIES} entries or {DIRECTORY_LISTING_BYTES} bytes; delete files, or add them to state.exclude"
    )]
    TooLarge,
    #[error("{path} {problem}")]
    Entry { path: String, problem: &'static str },
}

impl FileTime {
    pub(super) fn from_millis(millis: u64) -> Self {
        Self {
            seconds: i64::try_from(millis / 1000).unwrap_or(i64::MAX),
            nanoseconds: u32::try_from(millis % 1000).unwrap_or(0) * 1_000_000,
        }
    }
}

impl Content {
    /// Each chunk with its length.
    pub fn pieces(&self) -> impl Iterator<Item = (Digest, usize)> + '_ {
        let offsets = (0..self.bytes).step_by(DIRECTORY_CHUNK_BYTES);
        self.chunks.iter().zip(offsets).map(|(digest, offset)| {
            let left = usize::try_from(self.bytes - offset).unwrap_or(usize::MAX);
            (*digest, left.min(DIRECTORY_CHUNK_BYTES))
        })
    }

    /// Whether the number of chunks matches the length in bytes.
    pub fn is_valid(&self) -> bool {
        self.bytes.div_ceil(DIRECTORY_CHUNK_BYTES as u64) == self.chunks.len() as u64
    }
}

impl Node {
    pub(super) const fn is_directory(&self) -> bool {
        matches!(self, Self::Directory { .. })
    }

    /// The content of a regular file, or `None` for any other kind of node.
    pub const fn content(&self) -> Option<&Content> {
        match self {
            Self::File { content, .. } => Some(content),
            _ => None,
        }
    }

    pub(super) const fn modified(&self) -> Option<FileTime> {
        match self {
            Self::File { modified, .. }
            | Self::Symlink { modified, .. }
            | Self::Fifo { modified, .. } => Some(*modified),
            _ => None,
        }
    }
}

impl Listing {
    /// The canonical bytes. They parse only if the listing is valid.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = MAGIC.to_vec();
        // Writing to memory cannot fail, and counts are far below 2^32.
        self.0
            .serialize(&mut bytes)
            .expect("a listing fits into memory");
        bytes
    }

    /// The canonical bytes, if the listing is within its limits.
    pub fn encode_checked(&self) -> Result<Vec<u8>, ListingError> {
        let (bytes, entries) = (self.encode(), self.0.values().map(Tree::len).sum::<usize>());
        let fits = bytes.len() <= DIRECTORY_LISTING_BYTES && entries <= DIRECTORY_ENTRIES;
        fits.then_some(bytes).ok_or(ListingError::TooLarge)
    }

    /// Reads and checks canonical bytes.
    pub fn parse(bytes: &[u8]) -> Result<Self, ListingError> {
        if bytes.len() > DIRECTORY_LISTING_BYTES {
            return Err(ListingError::TooLarge);
        }
        let mut rest = bytes.strip_prefix(MAGIC).ok_or(ListingError::Malformed)?;
        let mut roots = BTreeMap::new();
        let mut remaining = DIRECTORY_ENTRIES;
        for _ in 0..read::<u32>(&mut rest)? {
            let name: String = read(&mut rest)?;
            let count = read::<u32>(&mut rest)? as usize;
            remaining = remaining.checked_sub(count).ok_or(ListingError::TooLarge)?;
            let sorted = roots.last_key_value().is_none_or(|(last, _)| *last < name);
            if count == 0 || !sorted || !is_name(name.as_bytes()) {
                return Err(ListingError::Malformed);
            }
            roots.insert(name, read_tree(&mut rest, count)?);
        }
        rest.is_empty()
            .then_some(Self(roots))
            .ok_or(ListingError::Malformed)
    }

    /// Whether the entry `path` is the `-shm` file of an `SQLite` database. It indexes the write-ahead
    /// log beside it: every reader may change it, and the first connection builds it again.
    pub(crate) fn is_sqlite_index(tree: &Tree, path: &[u8]) -> bool {
        let content = tree.get(path).and_then(Node::content);
        content.is_some_and(|it| it.bytes.is_multiple_of(INDEX_REGION_BYTES))
            && log_of_index(tree, path).is_some()
    }

    /// The same with each `-shm` file empty, and as old as its log. An app still finds every name.
    pub(crate) fn with_empty_indexes(mut self) -> Self {
        for tree in self.0.values_mut() {
            let indexes = tree.keys().filter(|it| Self::is_sqlite_index(tree, it));
            let times = indexes.filter_map(|it| Some((it.clone(), log_of_index(tree, it)?)));
            for (path, time) in times.collect::<Vec<_>>() {
                if let Some(Node::File {
                    modified, content, ..
                }) = tree.get_mut(&path)
                {
                    (*modified, content.bytes) = (time, 0);
                    content.chunks.clear();
                }
            }
        }
        self
    }

    /// The content of every listed file.
    pub fn contents(&self) -> impl Iterator<Item = &Content> {
        self.0
            .values()
            .flat_map(Tree::values)
            .filter_map(Node::content)
    }

    /// Each path at which two listings differ, as printable text with the kind of difference.
    /// A path starts with `/` at its root, so that it can be used as an exclude pattern.
    pub(super) fn differences<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = String> + 'a {
        static EMPTY: Tree = Tree::new();
        let names: BTreeSet<&String> = self.0.keys().chain(other.0.keys()).collect();
        names.into_iter().flat_map(move |name| {
            let [ours, theirs] = [self, other].map(|it| it.0.get(name).unwrap_or(&EMPTY));
            let only_theirs = theirs.keys().filter(|path| !ours.contains_key(*path));
            ours.keys().chain(only_theirs).filter_map(move |path| {
                let kind = difference(ours.get(path), theirs.get(path))?;
                let path = printable(&[b"/", &path[..]].concat());
                Some(format!("{path} ({kind})"))
            })
        })
    }
}

/// The modification time of `NAME-wal`, if `path` is `NAME-shm`.
fn log_of_index(tree: &Tree, path: &[u8]) -> Option<FileTime> {
    match tree.get(&[path.strip_suffix(b"-shm")?, b"-wal"].concat())? {
        Node::File { modified, .. } => Some(*modified),
        _ => None,
    }
}

fn difference(ours: Option<&Node>, theirs: Option<&Node>) -> Option<&'static str> {
    Some(match (ours, theirs) {
        _ if ours == theirs => return None,
        (Some(Node::Removed), _) => "removed here",
        (_, Some(Node::Removed)) => "removed there",
        (_, None) => "written only here",
        (None, _) => "written only there",
        (Some(ours), Some(theirs)) if ours.content() != theirs.content() => "content",
        (Some(ours), Some(theirs)) if ours.modified() != theirs.modified() => "modification time",
        _ => "type, mode or link target",
    })
}

/// The directory that contains `path`; `None` at the top of a root.
pub(super) fn parent(path: &[u8]) -> Option<&[u8]> {
    let slash = path.iter().rposition(|byte| *byte == b'/')?;
    Some(&path[..slash])
}

/// Whether the parent of `path` is the root, or a directory of `tree`.
pub(super) fn has_parent(tree: &Tree, path: &[u8]) -> bool {
    parent(path).is_none_or(|parent| tree.get(parent).is_some_and(Node::is_directory))
}

/// Whether an entry is too deep for a restart point. Kept files may have it.
pub(super) fn is_too_deep(path: &[u8]) -> bool {
    components(path).count() > DIRECTORY_DEPTH
}

/// Whether `name` is one component of a path that leads down.
fn is_name(name: &[u8]) -> bool {
    !matches!(name, b"" | b"." | b"..")
        && name.len() <= NAME_BYTES
        && !name.iter().any(|byte| matches!(byte, 0 | b'/'))
}

/// A path as short text without control characters.
pub(super) fn printable(path: &[u8]) -> String {
    const SHOWN_BYTES: usize = 200;
    let shown = String::from_utf8_lossy(&path[..path.len().min(SHOWN_BYTES)]);
    let cut = if path.len() > SHOWN_BYTES { "..." } else { "" };
    format!("{}{cut}", shown.escape_debug())
}

fn components(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    path.split(|byte| *byte == b'/')
}

fn read<T: BorshDeserialize>(rest: &mut &[u8]) -> Result<T, ListingError> {
    T::deserialize(rest).map_err(|_| ListingError::Malformed)
}

fn read_tree(rest: &mut &[u8], count: usize) -> Result<Tree, ListingError> {
    let mut tree = Tree::new();
    for _ in 0..count {
        let (path, node): (Vec<u8>, Node) = read(rest)?;
        if let Some(problem) = path_problem(&tree, &path).or_else(|| node_problem(&tree, &node)) {
            let path = printable(&path);
            return Err(ListingError::Entry { path, problem });
        }
        tree.insert(path, node);
    }
    Ok(tree)
}

fn path_problem(earlier: &Tree, path: &[u8]) -> Option<&'static str> {
    let last = earlier.last_key_value();
    if path.len() > DIRECTORY_PATH_BYTES {
        Some("is too long")
    } else if !components(path).all(is_name) || path == LOST_AND_FOUND {
        Some("is not a path inside its root")
    } else if last.is_some_and(|(last, _)| last.as_slice() >= path) {
        Some("is listed twice or out of order")
    } else if !has_parent(earlier, path) {
        Some("is not in a listed directory")
    } else {
        None
    }
}

fn node_problem(earlier: &Tree, node: &Node) -> Option<&'static str> {
    const SPECIAL_MODE: &str = "has a setuid, setgid or unknown mode bit";
    match node {
        Node::Directory { mode } if mode & !DIRECTORY_MODE != 0 => Some(SPECIAL_MODE),
        Node::File { mode, .. } | Node::Fifo { mode, .. } if mode & !FILE_MODE != 0 => {
            Some(SPECIAL_MODE)
        }
        Node::File { content, .. } if !content.is_valid() => Some("has a wrong number of chunks"),
        Node::HardLink { target } if earlier.get(target).and_then(Node::content).is_none() => {
            Some("is a hard link to something other than a listed file")
        }
        Node::Symlink { target, .. }
            if target.is_empty() || target.len() > TARGET_BYTES || target.contains(&0) =>
        {
            Some("has an invalid link target")
        }
        _ => {
            let invalid = node
                .modified()
                .filter(|time| time.nanoseconds >= 1_000_000_000);
            invalid.map(|_| "has an invalid time")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(mode: u32, bytes: u64) -> Node {
        let content = Content {
            bytes,
            chunks: Vec::new(),
        };
        Node::File {
            mode,
            modified: FileTime::default(),
            content,
        }
    }

    fn symlink() -> Node {
        Node::Symlink {
            modified: FileTime::default(),
            target: b"/".into(),
        }
    }

    fn hard_link(target: &str) -> Node {
        Node::HardLink {
            target: target.into(),
        }
    }

    /// Encodes entries as they are, sorted or not.
    fn encode(entries: &[(&str, Node)]) -> Vec<u8> {
        [MAGIC, &borsh::to_vec(&vec![("data", entries)]).unwrap()].concat()
    }

    #[test]
    fn entries_that_could_leave_the_root_or_gain_privileges_are_refused() {
        let directory = || Node::Directory { mode: 0o755 };
        let outside = [
            "..",
            "../x",
            "/etc",
            "",
            ".",
            "a/",
            "a//b",
            "a/../b",
            "a\0",
            "lost+found",
        ];
        let mut cases: Vec<_> = outside
            .map(|path| (vec![(path, directory())], "inside its root"))
            .into();
        cases.extend([
            (
                vec![("a", symlink()), ("a/x", directory())],
                "listed directory",
            ),
            (vec![("a/x", directory())], "listed directory"),
            (vec![("a", directory()), ("a", symlink())], "twice"),
            (vec![("b", directory()), ("a", directory())], "out of order"),
            (vec![("a", file(0o4755, 0))], "setuid"),
            (vec![("a", Node::Directory { mode: 0o2755 })], "setgid"),
            (vec![("a", file(0o644, 1))], "number of chunks"),
            (vec![("a", hard_link("../keys"))], "hard link"),
            (vec![("a", symlink()), ("b", hard_link("a"))], "hard link"),
        ]);
        for (entries, problem) in cases {
            let error = Listing::parse(&encode(&entries)).unwrap_err().to_string();
            assert!(error.contains(problem), "{entries:?}: {error}");
        }
        let endless = [MAGIC, &borsh::to_vec(&(1_u32, "data", u32::MAX)).unwrap()].concat();
        assert_eq!(Listing::parse(&endless), Err(ListingError::TooLarge));
    }

    #[test]
    fn a_mutated_listing_is_refused_or_is_canonical_and_stays_inside() {
        let valid = encode(&[
            ("a.", Node::Directory { mode: 0o755 }),
            ("a./.b", file(0o644, 0)),
            ("a./c", hard_link("a./.b")),
            ("b.", symlink()),
            ("b.-x", Node::Removed),
        ]);
        let (mut random, mut accepted) = (fastrand::Rng::with_seed(1), 0);
        for _ in 0..20_000 {
            let mut bytes = valid.clone();
            for _ in 0..random.usize(1..4) {
                let (at, any) = (random.usize(MAGIC.len()..bytes.len()), random.u8(..));
                bytes[at] = random.choice([b'.', b'/', 0, 1, any]).unwrap();
            }
            let Ok(listing) = Listing::parse(&bytes) else {
                continue;
            };
            accepted += 1;
            assert_eq!(listing.encode(), bytes);
            for (tree, path) in listing
                .0
                .values()
                .flat_map(|it| it.keys().map(move |path| (it, path)))
            {
                assert!(components(path).all(|name| !name.is_empty() && name != b".."));
                let mut slashes = (0..path.len()).filter(|at| path[*at] == b'/');
                assert!(slashes.all(|at| tree[&path[..at]].is_directory()));
            }
        }
        assert!((1000..15_000).contains(&accepted), "{accepted}");
    }
}
