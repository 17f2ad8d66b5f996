//! Fetches the chunks of one directory snapshot.

use std::sync::Arc;

use byzantine_proof::{Digest, ReplicaId};
use byzantine_recovery::Downloader;
use byzantine_store::directory_snapshots::{DirectorySnapshots, Download, Offer};
use byzantine_store::snapshots::SnapshotError;
use tokio::time::Instant;

use super::{DirectoryMessage, Outbox};

/// Why a snapshot is fetched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The executor cannot go on without one.
    Recovery,
    /// The executor has chosen it at a restart point.
    Choice,
    /// A later restore may need it.
    Reserve,
}

/// A download and its open requests.
pub(super) struct Fetch {
    snapshot: Digest,
    purpose: Purpose,
    download: Download,
    downloader: Downloader<ReplicaId, Digest>,
    began: Instant,
}

impl Fetch {
    pub(super) fn begin(
        store: Arc<DirectorySnapshots>,
        offer: Offer,
        purpose: Purpose,
        now: Instant,
    ) -> Result<Self, SnapshotError> {
        Ok(Self {
            snapshot: offer.summary.digest(),
            purpose,
            download: Download::begin(store, offer)?,
            downloader: Downloader::default(),
            began: now,
        })
    }

    pub(super) const fn snapshot(&self) -> Digest {
        self.snapshot
    }

    pub(super) const fn purpose(&self) -> Purpose {
        self.purpose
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
        if valid {
            self.downloader.received(from, chunk);
        }
        Ok(valid)
    }

    /// Fills the window of each source.
    pub(super) fn ask(&mut self, sources: &[ReplicaId], now: Instant) -> Outbox {
        let (snapshot, now) = (self.snapshot, now.duration_since(self.began));
        let requests = self
            .downloader
            .requests(sources, self.download.missing(), now);
        let ask = |(peer, chunk)| (peer, DirectoryMessage::AskChunk { snapshot, chunk });
        requests.into_iter().map(ask).collect()
    }
}
