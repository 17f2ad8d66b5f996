//! The short description of a snapshot, which replicas compare.

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::config::limits::DIRECTORY_LISTING_BYTES;
use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_proof::Digest;
use byzantine_recovery::RestartPlace;

use super::listing::Content;

/// A position in the log at which every replica restarts its app.
#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct RestartPoint {
    /// A batch up to which all calls are in the snapshot. Two points may share it.
    pub sequence: Sequence,
    /// The last call in the snapshot.
    pub ordinal: u64,
    /// The agreed time, in milliseconds, with which the app starts there.
    pub time: u64,
}

/// Identifies a snapshot. Its digest covers the listing, and through it all content.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Summary {
    /// Where it was taken.
    pub point: RestartPoint,
    /// The total size of the listed files.
    pub bytes: u64,
    /// The encoded listing, which is stored and transferred like a file.
    pub listing: Content,
}

/// A snapshot that a replica has, with all its content.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Offer {
    /// The snapshot.
    pub summary: Summary,
    /// Whether that replica knows that a quorum reported it.
    pub certified: bool,
}

impl From<RestartPlace> for RestartPoint {
    fn from(place: RestartPlace) -> Self {
        Self {
            sequence: place.sequence,
            ordinal: place.ordinal,
            time: place.time.0,
        }
    }
}

impl From<RestartPoint> for RestartPlace {
    fn from(point: RestartPoint) -> Self {
        Self::new(point.ordinal, point.sequence, UnixMillis(point.time))
    }
}

impl Summary {
    /// The digest that a quorum must report.
    pub fn digest(&self) -> Digest {
        // Writing to memory cannot fail.
        let bytes = borsh::to_vec(self).expect("a summary fits into memory");
        Digest::tagged("byzantine-directory-snapshot/v1", &[&bytes])
    }

    /// Whether the listing is within its limit and has the right number of chunks.
    pub fn is_valid(&self) -> bool {
        self.listing.bytes <= DIRECTORY_LISTING_BYTES as u64 && self.listing.is_valid()
    }
}
