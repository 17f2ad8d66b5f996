//! Reads the archives of one or more replicas as one.

use std::cmp::Reverse;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::{Blob, Entries, Sequence};
use byzantine_proof::Membership;

use super::segment::{self, Segment};
use super::{BODIES, directory_of};

/// The archives of a service. What it returns is not verified.
#[derive(Default)]
pub struct LedgerArchive {
    directories: Vec<PathBuf>,
    /// Each with its directory's place in that list. The most recently written one is first, since
    /// a restore from a backup may have replaced the end of the log.
    segments: Vec<(Segment, usize)>,
    /// The pieces of the file that was read last.
    current: Mutex<Option<(Segment, Vec<Entries>)>>,
}

impl LedgerArchive {
    /// The files of a service in `roots`, each a replica's archive or a directory of those. `first`
    /// is the membership of epoch 0.
    pub fn open(roots: &[PathBuf], first: &Membership) -> io::Result<Self> {
        let mut archive = Self::default();
        for root in roots {
            let children = fs::read_dir(root).map_err(|it| at(root, &it))?;
            let replicas = children.flatten().map(|it| it.path()).chain([root.clone()]);
            let directories = replicas.map(|it| directory_of(&it, first));
            archive
                .directories
                .extend(directories.filter(|it| it.is_dir()));
        }
        for (place, directory) in archive.directories.iter().enumerate() {
            let segments = Segment::list(directory).map_err(|it| at(directory, &it))?;
            archive
                .segments
                .extend(segments.into_iter().map(|it| (it, place)));
        }
        archive.segments.sort_by_cached_key(|(segment, place)| {
            let metadata = fs::metadata(segment.path(&archive.directories[*place]));
            Reverse(metadata.and_then(|it| it.modified()).ok())
        });
        Ok(archive)
    }

    /// Whether it has no file of the service.
    pub fn is_empty(&self) -> bool {
        self.segments.is_empty()
    }

    /// The lowest sequence from which it has every entry below `end`, with its bodies if `whole`.
    pub fn reaches(&self, end: Sequence, whole: bool) -> Sequence {
        let segments = self.segments.iter().map(|(it, _)| it);
        let mut segments: Vec<_> = segments.filter(|it| it.is_whole || !whole).collect();
        segments.sort_unstable_by_key(|it| Reverse(it.last));
        let joins = |first: Sequence, it: &Segment| it.last.next() >= first;
        let extend = |first, it| {
            if joins(first, it) {
                it.first.min(first)
            } else {
                first
            }
        };
        segments.into_iter().fold(end, extend)
    }

    /// The piece that has a sequence. If a file is corrupt, that of another replica is used.
    pub fn piece(&self, sequence: Sequence, whole: bool) -> io::Result<Entries> {
        let fits = |it: &Segment| it.has(sequence) && (it.is_whole || !whole);
        let has =
            |it: &&Entries| (it.first..it.first + it.entries.len() as u64).contains(&sequence);
        let mut current = lock(&self.current);
        let cached = current.as_ref().filter(|(segment, _)| fits(segment));
        if let Some(piece) = cached.and_then(|(_, pieces)| pieces.iter().find(has)) {
            return Ok(piece.clone());
        }
        let mut failure = io::Error::new(
            ErrorKind::NotFound,
            format!("the archive lacks sequence {sequence}"),
        );
        for (segment, place) in self.segments.iter().filter(|(it, _)| fits(it)) {
            let path = segment.path(&self.directories[*place]);
            match segment::read(&path) {
                Ok(pieces) => {
                    if let Some(piece) = pieces.iter().find(has).cloned() {
                        *current = Some((*segment, pieces));
                        return Ok(piece);
                    }
                }
                Err(error) => failure = at(&path, &error),
            }
        }
        Err(failure)
    }

    /// The files that may be a large body.
    pub fn bodies(&self, body: &Blob) -> impl Iterator<Item = PathBuf> {
        let name = body.digest.to_string();
        let directories = self.directories.iter();
        directories.map(move |it| it.join(BODIES).join(&name))
    }
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    let text = format!("cannot read {}: {error}", path.display());
    io::Error::new(error.kind(), text)
}
