//! Serves the connections on which peers send and fetch large bodies.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Blob;
use byzantine_proof::ReplicaId;
use byzantine_store::blobs::{Pinned, Reservation, Sender};
use tokio::io::AsyncReadExt as _;
use tokio::time::timeout;

use super::BodyLinks;
use super::wire::{self, Link, Operation, Status};

/// How long a peer may have a body kept here before a request refers to it.
const HOLD_TIMEOUT: Duration = Duration::from_hours(2);

/// Marks a body as arriving until it is dropped.
struct Arrival<'a>(&'a BodyLinks, Blob);

impl BodyLinks {
    /// Serves one connection of an authenticated peer.
    pub(crate) async fn serve(self: Arc<Self>, peer: ReplicaId, mut link: Link) {
        let member = self.peers.get(&peer);
        let Ok(_slot) = member.map_or(&self.guests, |it| &it.served).try_acquire() else {
            return;
        };
        let served = match wire::read_operation(&mut link).await {
            Ok(Operation::Put(_)) if member.is_none() => {
                wire::write(&mut link, Status::Refused).await
            }
            Ok(Operation::Put(blob)) => self.store(peer, blob, &mut link).await,
            Ok(Operation::Get(blob)) => self.give(blob, &mut link).await,
            Err(error) => Err(error),
        };
        if let Err(error) = served {
            tracing::info!(%peer, %error, "the transfer of a large body failed");
        }
    }

    async fn store(&self, peer: ReplicaId, blob: Blob, link: &mut Link) -> io::Result<()> {
        let _pinned = self.blobs.pin(blob);
        let mut space = None;
        if !self.blobs.contains(&blob) {
            let Some(reserved) = self.reserve(peer, blob) else {
                return wire::write(link, Status::Refused).await;
            };
            wire::write(link, Status::Continue).await?;
            self.receive(link, blob, space.insert(reserved)).await?;
        }
        wire::write(link, Status::Stored).await?;
        // However the connection ends, the peer no longer needs the body here.
        let _ = timeout(HOLD_TIMEOUT, link.read_u8()).await;
        Ok(())
    }

    async fn give(&self, blob: Blob, link: &mut Link) -> io::Result<()> {
        let Some(Ok(body)) = self.blobs.contains(&blob).then(|| self.blobs.reader(&blob)) else {
            return wire::write(link, Status::Refused).await;
        };
        wire::write(link, Status::Continue).await?;
        wire::send(link, body).await
    }

    /// Disk space for a peer's body, unless the service or the disk cannot take it.
    pub(super) fn reserve(&self, peer: ReplicaId, blob: Blob) -> Option<Reservation> {
        if !self.carries(&blob) || blob.length > self.max_body_bytes {
            return None;
        }
        let reserved = self.blobs.quota().reserve(Sender::Peer(peer), blob.length);
        let warn = |_| {
            let bytes = blob.length;
            tracing::warn!(%peer, bytes, "no disk space for a large body; enlarge the ledger volume");
        };
        reserved.map_err(warn).ok()
    }

    pub(super) async fn receive(
        &self,
        link: &mut Link,
        blob: Blob,
        space: &mut Reservation,
    ) -> io::Result<Pinned> {
        *lock(&self.arriving).entry(blob).or_default() += 1;
        let _arrival = Arrival(self, blob);
        wire::receive(link, blob, &self.blobs, space).await
    }
}

impl Drop for Arrival<'_> {
    fn drop(&mut self) {
        let mut arriving = lock(&self.0.arriving);
        if let Some(count @ 2..) = arriving.remove(&self.1) {
            arriving.insert(self.1, count - 1);
        }
    }
}
