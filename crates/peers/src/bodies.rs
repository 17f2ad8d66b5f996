//! Streams large bodies between replicas, each on a TLS connection of its own, so that neither
//! consensus messages nor the driver wait for them.
//!
//! A gateway sends a body to its peers before its request is ordered. A replica that lacks a body
//! later fetches it from the peer that referred to it. The receiver checks the digest.

mod fetch;
mod serve;
mod wire;

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use byzantine_base::config::limits::{COPIED_BODIES, MEMORY_WAIT, buffered_bytes};
use byzantine_base::runtime::interposer::Isolation;
use byzantine_consensus::Blob;
use byzantine_proof::ReplicaId;
use byzantine_store::blobs::BlobStore;
use fetch::Wanted;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use wire::{Link, Operation, Status};

use super::identity::{BODY_PROTOCOL, Identity};

/// Bodies that are sent to one peer at a time, including those that it is late with.
const SENT_BODIES: usize = COPIED_BODIES + 2;

/// Connections that one peer may have open here: its bodies, its fetch, and some that are closing.
const SERVED_BODIES: usize = SENT_BODIES + 4;

/// The shortest wait for the remaining peers once a quorum has a body.
const STRAGGLER_WAIT: Duration = Duration::from_secs(1);

/// Where streamed bodies are kept, and how long they may be.
pub struct BodyStore {
    /// Stores the received bodies, and supplies the bodies to send.
    pub blobs: Arc<BlobStore>,
    /// The size of the longest body that is accepted from a peer.
    pub max_body_bytes: usize,
}

/// The transfers of one replica.
pub struct BodyLinks {
    identity: Arc<Identity>,
    isolation: Isolation,
    blobs: Arc<BlobStore>,
    max_body_bytes: u64,
    buffered_bytes: usize,
    peers: BTreeMap<ReplicaId, Peer>,
    /// Connections that all guests together may have open.
    guests: Semaphore,
    copies: Arc<Semaphore>,
    /// What is being received, and on how many connections.
    arriving: Mutex<BTreeMap<Blob, usize>>,
}

struct Peer {
    address: String,
    sent: Arc<Semaphore>,
    served: Semaphore,
    wanted: Wanted,
}

/// Keeps the peers' copies of a body until it is dropped.
pub struct Copies {
    _held: watch::Sender<()>,
    _turn: OwnedSemaphorePermit,
}

impl BodyLinks {
    pub(super) fn new(
        identity: Arc<Identity>,
        isolation: Isolation,
        addresses: impl Iterator<Item = (ReplicaId, String)>,
        BodyStore {
            blobs,
            max_body_bytes,
        }: BodyStore,
        tasks: &mut JoinSet<()>,
    ) -> Arc<Self> {
        let peer = |address| Peer {
            address,
            sent: Arc::new(Semaphore::new(SENT_BODIES)),
            served: Semaphore::new(SERVED_BODIES),
            wanted: Wanted::default(),
        };
        let links = Arc::new(Self {
            identity,
            isolation,
            blobs,
            max_body_bytes: max_body_bytes as u64,
            buffered_bytes: buffered_bytes(max_body_bytes),
            peers: addresses.map(|(id, it)| (id, peer(it))).collect(),
            guests: Semaphore::new(SERVED_BODIES),
            copies: Arc::new(Semaphore::new(COPIED_BODIES)),
            arriving: Mutex::default(),
        });
        for id in links.peers.keys() {
            tasks.spawn(Arc::clone(&links).fetch_from(*id));
        }
        links
    }

    /// Whether a body travels here, and not in a frame.
    pub const fn carries(&self, blob: &Blob) -> bool {
        blob.length > self.buffered_bytes as u64
    }

    /// The longest body that travels in a frame.
    pub const fn framed_bytes(&self) -> usize {
        self.buffered_bytes
    }

    /// Sends a stored body to all peers; `None` if too few have taken it.
    ///
    /// Once a quorum has it, the others get as much time again. A primary that lacked the body
    /// would be suspected, but a faulty peer must not hold the request back for long.
    pub async fn copy(self: &Arc<Self>, blob: Blob) -> Option<Copies> {
        let turn = timeout(MEMORY_WAIT, Arc::clone(&self.copies).acquire_owned());
        let turn = turn.await.ok()?.ok()?;
        let (started, (held, _)) = (Instant::now(), watch::channel(()));
        let (stored, mut confirmations) = mpsc::channel(self.peers.len().max(1));
        for id in self.peers.keys() {
            let copy = Arc::clone(self).copy_to(*id, blob, stored.clone(), held.subscribe());
            tokio::spawn(copy);
        }
        drop(stored);
        for _ in 1..self.identity.membership().order_quorum() {
            confirmations.recv().await?;
        }
        let others = async { while confirmations.recv().await.is_some() {} };
        // A peer that is later than this goes on receiving.
        let _ = timeout(started.elapsed().max(STRAGGLER_WAIT), others).await;
        Some(Copies {
            _held: held,
            _turn: turn,
        })
    }

    /// The peer keeps the body for as long as the connection is open.
    async fn copy_to(
        self: Arc<Self>,
        peer: ReplicaId,
        blob: Blob,
        stored: mpsc::Sender<()>,
        mut held: watch::Receiver<()>,
    ) {
        let Ok(_slot) = Arc::clone(&self.peers[&peer].sent).try_acquire_owned() else {
            return;
        };
        match self.put(peer, blob).await {
            Ok(mut link) => {
                // Either fails only when the gateway no longer waits for the request.
                let _ = stored.try_send(());
                drop(stored);
                let _ = held.changed().await;
                let _ = timeout(STRAGGLER_WAIT, link.shutdown()).await;
            }
            Err(error) => tracing::info!(%peer, %error, "cannot send a large body to a peer"),
        }
    }

    async fn put(&self, peer: ReplicaId, blob: Blob) -> io::Result<Link> {
        let body = self.blobs.reader(&blob)?;
        let (mut link, mut status) = self.open(peer, Operation::Put(blob)).await?;
        if status == Status::Continue {
            wire::send(&mut link, body).await?;
            status = wire::read_status(&mut link).await?;
        }
        if status == Status::Stored {
            return Ok(link);
        }
        Err(io::Error::other("it is busy or short of disk space"))
    }

    async fn open(&self, peer: ReplicaId, operation: Operation) -> io::Result<(Link, Status)> {
        if self.isolation.lasts() {
            return Err(io::ErrorKind::NetworkUnreachable.into());
        }
        let connector = self.identity.connector_for(peer, &[BODY_PROTOCOL]);
        let connector = connector.map_err(io::Error::other)?;
        wire::open(&connector, &self.peers[&peer].address, operation).await
    }
}
