//! Fetches the large bodies that this replica lacks, one at a time from each peer.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Blob;
use byzantine_consensus::limits::NAMES;
use byzantine_proof::ReplicaId;
use byzantine_store::blobs::Pinned;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::BodyLinks;
use super::wire::{Operation, Status};

/// How long a fetched body waits for the core to look for it again.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(30);

/// Between two looks at a body that arrives on another connection, and after a failure.
const PAUSE: Duration = Duration::from_millis(100);

/// The rate that is expected of that other connection, in bytes per second.
const EXPECTED_RATE: u64 = 8 << 20;

/// What is to be fetched from one peer, oldest first.
#[derive(Default)]
pub(super) struct Wanted {
    queue: Mutex<VecDeque<Blob>>,
    added: Notify,
}

impl Wanted {
    async fn next(&self) -> Blob {
        loop {
            if let Some(blob) = lock(&self.queue).pop_front() {
                return blob;
            }
            self.added.notified().await;
        }
    }
}

impl BodyLinks {
    /// Starts fetching a body. The core repeats its wish until the body is here, so one that does
    /// not fit into the queue is dropped.
    pub fn want(&self, holder: ReplicaId, blob: Blob) {
        let Some(wanted) = self.peers.get(&holder).map(|peer| &peer.wanted) else {
            return;
        };
        let mut queue = lock(&wanted.queue);
        if blob.length <= self.max_body_bytes && queue.len() < NAMES && !queue.contains(&blob) {
            queue.push_back(blob);
            wanted.added.notify_one();
        }
    }

    /// Runs until it is dropped.
    pub(super) async fn fetch_from(self: Arc<Self>, peer: ReplicaId) {
        // A faulty peer can refer to bodies that nothing needs, so few are held for it.
        let mut fetched = VecDeque::new();
        loop {
            let Ok(blob) = timeout(CLAIM_TIMEOUT, self.peers[&peer].wanted.next()).await else {
                fetched.clear();
                continue;
            };
            let pinned = self.blobs.pin(blob);
            if let Err(error) = self.fetch(peer, blob).await {
                tracing::debug!(%peer, %error, "cannot fetch a large body");
                sleep(PAUSE).await;
                continue;
            }
            fetched.push_front(pinned);
            let mut bytes = 0;
            fetched.truncate(NAMES);
            fetched.retain(|pinned: &Pinned| {
                bytes += pinned.blob().length;
                bytes <= 2 * self.max_body_bytes
            });
        }
    }

    /// Gives a transfer that is already running a head start. It may be a faulty peer's, so the
    /// wait is limited, and then the faster one wins.
    async fn fetch(&self, peer: ReplicaId, blob: Blob) -> io::Result<()> {
        let patience = Instant::now() + Duration::from_secs(1 + blob.length / EXPECTED_RATE);
        while lock(&self.arriving).contains_key(&blob) && Instant::now() < patience {
            sleep(PAUSE).await;
        }
        let arrived = async {
            while !self.blobs.contains(&blob) {
                sleep(PAUSE).await;
            }
        };
        tokio::select! {
            biased;
            () = arrived => Ok(()),
            result = self.get(peer, blob) => result,
        }
    }

    async fn get(&self, peer: ReplicaId, blob: Blob) -> io::Result<()> {
        let mut space = self.reserve(peer, blob).ok_or(io::ErrorKind::StorageFull)?;
        match self.open(peer, Operation::Get(blob)).await? {
            (mut link, Status::Continue) => {
                self.receive(&mut link, blob, &mut space).await.map(drop)
            }
            _ => Err(io::ErrorKind::NotFound.into()),
        }
    }
}
