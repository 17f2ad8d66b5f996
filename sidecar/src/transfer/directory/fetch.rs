//! Spreads the chunks of one download over the peers that have the snapshot.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_proof::{Digest, ReplicaId};

use super::{DirectoryMessage, Outbox};
use crate::storage::directory_snapshots::{DirectorySnapshots, Download, Offer};
use crate::storage::snapshots::SnapshotError;

/// After this long, a chunk is requested again.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(5);

/// What each peer is asked for at a time; little enough that votes still pass on the link.
const WINDOW_BYTES: usize = 1 << 20;
const WINDOW_CHUNKS: usize = 16;

/// A download and its open requests.
pub(super) struct Fetch {
    snapshot: Digest,
    for_recovery: bool,
    download: Download,
    asked: BTreeMap<Digest, Request>,
    /// How often each peer let requests expire. Only those with the fewest are asked.
    timeouts: BTreeMap<ReplicaId, u32>,
}

struct Request {
    peer: ReplicaId,
    bytes: usize,
    sent: Instant,
}

impl Fetch {
    pub(super) fn begin(
        store: Arc<DirectorySnapshots>,
        offer: Offer,
        for_recovery: bool,
    ) -> Result<Self, SnapshotError> {
        Ok(Self {
            snapshot: offer.summary.digest(),
            for_recovery,
            download: Download::begin(store, offer)?,
            asked: BTreeMap::new(),
            timeouts: BTreeMap::new(),
        })
    }

    pub(super) const fn snapshot(&self) -> Digest {
        self.snapshot
    }

    /// Whether it began because the executor needed a snapshot.
    pub(super) const fn is_for_recovery(&self) -> bool {
        self.for_recovery
    }

    pub(super) fn is_complete(&self) -> bool {
        self.download.missing().len() == 0
    }

    pub(super) fn abandon(self) -> Result<(), SnapshotError> {
        self.download.abandon()
    }

    /// Returns false if the peer sent wrong content.
    pub(super) fn receive(
        &mut self,
        from: ReplicaId,
        chunk: Digest,
        bytes: &[u8],
    ) -> Result<bool, SnapshotError> {
        // A late chunk is as good as any.
        let valid = self.download.put(chunk, bytes)?;
        if valid || self.asked.get(&chunk).is_some_and(|it| it.peer == from) {
            self.asked.remove(&chunk);
        }
        Ok(valid)
    }

    /// Fills the window of each source.
    pub(super) fn ask(&mut self, sources: &[ReplicaId], now: Instant) -> Outbox {
        self.expire(sources, now);
        let timeouts = |peer: &ReplicaId| self.timeouts.get(peer).copied().unwrap_or(0);
        let fewest = sources.iter().map(timeouts).min();
        let mut outbox = Vec::new();
        let mut missing = self.download.missing();
        for peer in sources.iter().filter(|peer| Some(timeouts(peer)) == fewest) {
            let open = self.asked.values().filter(|request| request.peer == *peer);
            let (mut chunks, mut window) =
                open.fold((0, 0), |(chunks, bytes), it| (chunks + 1, bytes + it.bytes));
            while chunks < WINDOW_CHUNKS
                && window < WINDOW_BYTES
                && let Some((chunk, bytes)) = missing.find(|(it, _)| !self.asked.contains_key(it))
            {
                (chunks, window) = (chunks + 1, window + bytes);
                self.asked.insert(
                    chunk,
                    Request {
                        peer: *peer,
                        bytes,
                        sent: now,
                    },
                );
                outbox.push((
                    *peer,
                    DirectoryMessage::AskChunk {
                        snapshot: self.snapshot,
                        chunk,
                    },
                ));
            }
        }
        outbox
    }

    fn expire(&mut self, sources: &[ReplicaId], now: Instant) {
        for peer in sources {
            let expired = |it: &Request| it.peer == *peer && now >= it.sent + CHUNK_TIMEOUT;
            if self.asked.values().any(expired) {
                *self.timeouts.entry(*peer).or_default() += 1;
                self.asked.retain(|_, request| request.peer != *peer);
            }
        }
        self.asked
            .retain(|_, request| sources.contains(&request.peer));
    }
}
