//! The messages of state transfer. `Frame::State` carries them, unsigned.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_consensus::{Entries, Sequence};
use byzantine_proof::Digest;
use byzantine_store::snapshots::Manifest;

use super::DirectoryMessage;

/// The most snapshots that one replica offers.
pub(crate) const MAX_OFFERS: usize = 4;

/// One thing said.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Message {
    /// Which entries, bodies apart, do you have from here on?
    AskEntries(Sequence),
    /// What was asked for is too old: bodies begin here.
    Bodies {
        /// The first sequence with bodies.
        first: Sequence,
    },
    /// Entries without bodies, some of those asked for.
    Entries(Box<Entries>),
    /// Which snapshots do you have?
    AskSnapshots,
    /// These.
    Snapshots(Vec<Manifest>),
    /// A chunk of a snapshot.
    AskChunk {
        /// The digest of the manifest.
        snapshot: Digest,
        /// The place of the chunk.
        index: u32,
    },
    /// This one.
    Chunk {
        /// The digest of the manifest.
        snapshot: Digest,
        /// The place of the chunk.
        index: u32,
        /// Its bytes.
        bytes: Bytes,
    },
    /// A message about directory snapshots. Only the replicas of a `Directory` app send them.
    Directory(DirectoryMessage),
}

impl Message {
    /// The canonical bytes.
    pub fn encode(&self) -> Bytes {
        // Writing to memory cannot fail, and lengths are far below 2^32.
        Bytes::from(borsh::to_vec(self).expect("a message fits into memory"))
    }

    /// Reads canonical bytes.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        borsh::from_slice(bytes).ok()
    }
}
