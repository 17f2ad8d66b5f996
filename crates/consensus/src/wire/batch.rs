//! Batches: what one sequence orders. The digest never covers a view, so that a batch keeps its
//! name when a new primary proposes it again.

use std::collections::BTreeSet;
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_proof::MAX_CONFIGURATION_BYTES;

use crate::limits::{BATCH_BLOB_BYTES, BATCH_BYTES, BATCH_REQUESTS, LIST_FRAME, SEQUENCES};
use crate::{Digest, KnownRequest, RequestId, Resolution, Sequence, UnixMillis, at_most};

/// What one sequence orders.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Batch {
    /// Its place in the order.
    pub sequence: Sequence,
    /// What happens there.
    pub content: Content,
}

/// The four forms of a batch.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Content {
    /// Nothing: the null request of OSDI'99 §4.4.
    Empty,
    /// Requests by id.
    Requests {
        /// The primary's clock, or a little later.
        time: UnixMillis,
        /// One at least, none twice.
        #[borsh(deserialize_with = "at_most::<_, _, BATCH_REQUESTS>")]
        ids: Vec<RequestId>,
    },
    /// The operation RESOLVE: evidence for earlier sequences, ascending.
    Resolve(#[borsh(deserialize_with = "at_most::<_, _, SEQUENCES>")] Vec<Resolution>),
    /// The operation RECONFIGURE: the text of the next configuration.
    Reconfigure(String),
}

/// The name of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, BorshSerialize, BorshDeserialize)]
pub struct BatchId {
    /// Its sequence.
    pub sequence: Sequence,
    /// The digest of its canonical bytes.
    pub digest: Digest,
}

impl BatchId {
    /// The digest of an encoded batch.
    pub fn digest_of(bytes: &[u8]) -> Digest {
        Digest::tagged("byzantine-ordered/v2", &[bytes])
    }
}

impl Batch {
    /// The batch that fills a gap.
    pub const fn empty(sequence: Sequence) -> Self {
        let content = Content::Empty;
        Self { sequence, content }
    }

    /// The canonical bytes.
    pub fn encode(&self) -> Bytes {
        super::encode(self)
    }

    /// Reads canonical bytes; `None` when they are not a well-formed batch.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        borsh::from_slice(bytes).ok().filter(Self::is_valid)
    }

    /// The name by which PRE-PREPARE, PREPARE and COMMIT know it.
    pub fn id(&self) -> BatchId {
        let (sequence, digest) = (self.sequence, BatchId::digest_of(&self.encode()));
        BatchId { sequence, digest }
    }

    /// Its requests, in order.
    pub fn requests(&self) -> &[RequestId] {
        match &self.content {
            Content::Requests { ids, .. } => ids,
            _ => &[],
        }
    }

    /// Its evidence, if it is a RESOLVE.
    pub fn resolutions(&self) -> &[Resolution] {
        match &self.content {
            Content::Resolve(resolutions) => resolutions,
            _ => &[],
        }
    }

    /// The text in an encoded RECONFIGURE. Other batches are not decoded.
    pub(crate) fn successor(bytes: &[u8]) -> Option<String> {
        // The sequence, and then the variant's place in `Content`.
        bytes.get(size_of::<Sequence>()).filter(|it| **it == 3)?;
        match Self::decode(bytes)?.content {
            Content::Reconfigure(text) => Some(text),
            _ => None,
        }
    }

    /// Rule 5: the form of a batch, as far as it shows without the bodies.
    fn is_valid(&self) -> bool {
        match &self.content {
            Content::Empty => true,
            Content::Requests { ids, .. } => {
                !ids.is_empty() && ids.iter().collect::<BTreeSet<_>>().len() == ids.len()
            }
            Content::Resolve(all) => {
                all.is_sorted_by(|one, next| one.sequence < next.sequence)
                    && all.last().is_some_and(|it| it.sequence < self.sequence)
            }
            Content::Reconfigure(text) => text.len() <= MAX_CONFIGURATION_BYTES,
        }
    }
}

/// A batch with its name, its bytes, and all the requests that it names, in order.
#[derive(Debug)]
pub(crate) struct WholeBatch {
    pub(crate) id: BatchId,
    pub(crate) bytes: Bytes,
    pub(crate) batch: Batch,
    pub(crate) requests: Vec<KnownRequest>,
}

impl WholeBatch {
    pub(crate) fn new(id: BatchId, batch: Batch, requests: Vec<KnownRequest>) -> Arc<Self> {
        Arc::new(Self {
            id,
            bytes: batch.encode(),
            batch,
            requests,
        })
    }

    /// Its bytes as backups pass them on. All of them do, so a long batch has to be asked for.
    pub(crate) fn if_short(&self) -> Bytes {
        super::if_short(&self.bytes, LIST_FRAME)
    }

    pub(crate) fn bodies(&self) -> Vec<Bytes> {
        self.requests.iter().map(|it| it.bytes.clone()).collect()
    }
}

/// How long a batch is so far.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct BatchLength {
    requests: usize,
    bytes: usize,
    blobs: u64,
}

impl BatchLength {
    /// Rule 5: adds a request, unless the batch is too long with it. The first always fits.
    pub(crate) fn takes(&mut self, request: &KnownRequest) -> bool {
        let with = Self {
            requests: self.requests + 1,
            bytes: self.bytes + request.bytes.len(),
            blobs: self.blobs + request.blob.map_or(0, |blob| blob.length),
        };
        let short = with.bytes <= BATCH_BYTES && with.blobs <= BATCH_BLOB_BYTES;
        let fits = with.requests == 1 || (short && with.requests <= BATCH_REQUESTS);
        if fits {
            *self = with;
        }
        fits
    }
}
