//! Chooses the modification times for replicas whose files differ in nothing else.
//!
//! A timer saves a file during another request on each replica, so the file gets another time.
//! A replica offers its snapshot with other times only before its app's next call, and then continues
//! from that snapshot. A replay could otherwise find other times than a certified response has seen.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::MutexGuard;

use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_proof::Digest;

use super::listing::{FileTime, Listing, Node};
use super::{DirectorySnapshots, RestartPoint, Summary};

/// Whether the snapshot that the app has just left may still get other times.
#[derive(Debug, Default)]
pub struct Retiming {
    open_at: Option<RestartPoint>,
    offered: Option<Digest>,
}

impl Retiming {
    /// Allows other times for the snapshot of `point`, and forgets any earlier offer.
    pub const fn open(&mut self, point: RestartPoint) {
        (self.open_at, self.offered) = (Some(point), None);
    }

    /// The restart point whose snapshot may still get other times, if any.
    pub const fn open_at(&self) -> Option<RestartPoint> {
        self.open_at
    }

    /// Forbids further offers with other times. The last offer stays known.
    pub const fn close(&mut self) {
        self.open_at = None;
    }

    /// Closes it. Returns the snapshot with other times that was offered last.
    pub const fn end(&mut self) -> Option<Digest> {
        self.close();
        self.offered.take()
    }
}

impl DirectorySnapshots {
    /// Locks the state of the choice of common modification times.
    pub fn retiming(&self) -> MutexGuard<'_, Retiming> {
        lock(&self.retiming)
    }

    /// The times of a peer's encoded listing, if a local snapshot differs from it in nothing else.
    pub fn other_times(&self, own: &Summary, other: &[u8]) -> Option<OtherTimes> {
        let (own, other) = (self.listing(own).ok()?, Listing::parse(other).ok()?);
        OtherTimes::between(&own.with_empty_indexes(), &other.with_empty_indexes())
    }

    /// Offers a snapshot once more, with empty `-shm` files and [common times](with_common_times).
    pub fn offer_with_common_times(
        &self,
        own: &Summary,
        peers: &[&OtherTimes],
        rank: usize,
    ) -> Result<(), SnapshotError> {
        let listing = with_common_times(self.listing(own)?.with_empty_indexes(), peers, rank);
        let mut retiming = self.retiming();
        if retiming.open_at == Some(own.point) {
            retiming.offered = self.offer_in_place_of(own, &listing)?.or(retiming.offered);
        }
        Ok(())
    }
}

/// The times in which a peer's listing differs from the local one, by root and path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OtherTimes(BTreeMap<(String, Vec<u8>), FileTime>);

impl OtherTimes {
    /// `None` if the listings differ in more than times.
    fn between(own: &Listing, other: &Listing) -> Option<Self> {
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
fn with_common_times(mut own: Listing, peers: &[&OtherTimes], rank: usize) -> Listing {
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
