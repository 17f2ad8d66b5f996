//! Chooses the modification times for replicas whose files differ in nothing else.
//!
//! A timer saves a file during another request on each replica, so the file gets another time.

use std::collections::{BTreeMap, BTreeSet};

use super::listing::{FileTime, Listing, Node};

/// The times in which a peer's listing differs from the local one, by root and path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct OtherTimes(BTreeMap<(String, Vec<u8>), FileTime>);

impl OtherTimes {
    /// `None` if the listings differ in more than times.
    pub(super) fn between(own: &Listing, other: &Listing) -> Option<Self> {
        let (mut times, mut retimed) = (Self::default(), own.clone());
        for (root, tree) in &mut retimed.0 {
            for (path, node) in tree {
                let theirs = other.0.get(root)?.get(path)?.modified();
                if let Some((ours, theirs)) = time_of(node).zip(theirs)
                    && *ours != theirs
                {
                    *ours = theirs;
                    times.0.insert((root.clone(), path.clone()), theirs);
                }
            }
        }
        (retimed == *other).then_some(times)
    }
}

/// Gives each entry the time that is in place `rank`, counted from 1 and from the latest, among its
/// own and those of the `peers`. With rank f+1 among at least 2f+1 replicas, a time that all correct
/// ones share stays, and so does one that a quorum has.
pub(super) fn with_common_times(mut own: Listing, peers: &[&OtherTimes], rank: usize) -> Listing {
    let differing: BTreeSet<_> = peers.iter().flat_map(|it| it.0.keys()).collect();
    for key @ (root, path) in differing {
        let node = own.0.get_mut(root).and_then(|it| it.get_mut(path));
        let Some(ours) = node.and_then(time_of) else {
            continue;
        };
        let theirs = peers.iter().map(|it| *it.0.get(key).unwrap_or(ours));
        let mut times: Vec<FileTime> = theirs.chain([*ours]).collect();
        times.sort_unstable_by(|one, other| other.cmp(one));
        *ours = *times.get(rank - 1).unwrap_or(ours);
    }
    own
}

const fn time_of(node: &mut Node) -> Option<&mut FileTime> {
    match node {
        Node::File { modified, .. }
        | Node::Symlink { modified, .. }
        | Node::Fifo { modified, .. } => Some(modified),
        _ => None,
    }
}
