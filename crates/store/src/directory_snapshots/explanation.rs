//! Finds out why files differ from a peer's, from the chunks in which they do.

use std::collections::VecDeque;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use byzantine_base::message::order::{COMPARED_BYTES, is_reordered};
use byzantine_determinism::threaded_start;
use byzantine_proof::Digest;
use byzantine_status::{ExplainedFile, FileCause};

use super::DirectorySnapshots;
use super::listing::{Listing, Node, printable};

/// The examination of the files that differ between two snapshots.
#[derive(Default)]
pub struct Explanation {
    explained: Vec<ExplainedFile>,
    pending: VecDeque<Pending>,
}

/// A file of equal length.
struct Pending {
    path: Vec<u8>,
    /// The own and the peer's chunk wherever they differ, with their length.
    awaited: VecDeque<(Digest, Digest, usize)>,
    /// The content of those that have arrived.
    sides: [Vec<u8>; 2],
}

impl Explanation {
    /// Covers those of the first `limit` changed files that fit into [`COMPARED_BYTES`].
    pub(super) fn of(own: &Listing, other: &Listing, limit: usize) -> Self {
        let (mut this, mut room) = (Self::default(), COMPARED_BYTES);
        let pairs = own.0.iter().flat_map(|(root, tree)| {
            let theirs = move |path| other.0.get(root)?.get(path);
            let entries = tree.iter();
            entries.filter_map(move |(path, ours)| Some((path, ours, theirs(path)?)))
        });
        for (path, ours, theirs) in pairs.filter(|it| it.1 != it.2).take(limit) {
            let (Some(our), Some(their)) = (ours.content(), theirs.content()) else {
                continue;
            };
            if our == their && mode(ours) == mode(theirs) {
                this.explain(path, FileCause::FileTime);
            } else if our != their && our.bytes == their.bytes {
                let pieces = our.pieces().zip(&their.chunks);
                let pieces = pieces.map(|((our, length), their)| (our, *their, length));
                let awaited: VecDeque<_> = pieces.filter(|it| it.0 != it.1).collect();
                if let Some(left) = room.checked_sub(awaited.iter().map(|it| it.2).sum()) {
                    room = left;
                    this.pending.push_back(Pending {
                        path: path.clone(),
                        awaited,
                        sides: Default::default(),
                    });
                }
            }
        }
        this
    }

    /// What is known so far.
    pub fn explained(&self) -> &[ExplainedFile] {
        &self.explained
    }

    /// The peer's chunk that is needed next.
    pub fn awaited(&self) -> Option<Digest> {
        Some(self.pending.front()?.awaited.front()?.1)
    }

    /// Takes the content of that chunk.
    pub fn receive(&mut self, store: &DirectorySnapshots, theirs: &[u8]) {
        let Some(mut file) = self.pending.pop_front() else {
            return;
        };
        let ours = file.awaited.pop_front();
        let ours = ours.and_then(|it| store.chunks.read(&it.0).ok());
        let Some(ours) = ours.filter(|it| it.len() == theirs.len()) else {
            return;
        };
        file.sides[0].extend(ours);
        file.sides[1].extend(theirs);
        if !file.awaited.is_empty() {
            return self.pending.push_front(file);
        }
        let name = Path::new(OsStr::from_bytes(&file.path)).file_name();
        let record = store.app_page.get().zip(name);
        let is_of_start = record.is_some_and(|(it, name)| threaded_start::has_written(it, name));
        let is_reordered = is_reordered(&file.sides[0], &file.sides[1]);
        if let Some(cause) = FileCause::of_content(is_reordered, is_of_start) {
            self.explain(&file.path, cause);
        }
    }

    fn explain(&mut self, path: &[u8], cause: FileCause) {
        let mut file = ExplainedFile::default();
        (file.path, file.cause) = (printable(&[b"/", path].concat()), cause);
        self.explained.push(file);
    }
}

const fn mode(node: &Node) -> Option<u32> {
    match node {
        Node::File { mode, .. } => Some(*mode),
        _ => None,
    }
}
