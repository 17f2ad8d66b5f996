//! Links to the other replicas: TLS 1.3 with pinned keys, length-prefixed frames.
//!
//! Both sides dial, and each sends on the connection it dialled, so a pair has two one-way links.
//! Nothing is kept for a link that is down, and one whose peer does not read is cut: a
//! replica asks for what it lacks. Every queue is bounded in
//! frames and bytes; a peer that floods is slowed down by TCP, alone.

mod accept;
mod bodies;
mod dial;
mod framing;
mod identity;
mod lane;
mod pinning;

use std::sync::Arc;

use bytes::Bytes;
use byzantine_consensus::Frame;
use byzantine_proof::{Membership, ReplicaId, SecretKey};
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::task::JoinSet;

use crate::error::SidecarError;
use crate::runtime::interposer::{Isolation, Outgoing};
use crate::storage::blobs::BlobStore;
use identity::Identity;
use lane::Lane;

pub(crate) use bodies::BodyLinks;

/// Events of one peer on their way to the driver.
const EVENT_QUEUE: usize = 1024;

/// What a peer did, as far as its link tells.
#[derive(Debug)]
pub enum PeerEvent {
    /// Frames can be sent to it.
    Connected,
    /// The link to it ended, and no new one came up in time.
    Disconnected,
    /// A frame came.
    Frame {
        /// The frame.
        frame: Frame,
        /// Room in the peer's share of memory, free again when dropped.
        room: OwnedSemaphorePermit,
    },
    /// Bytes came over its authenticated link that are no frame.
    Malformed,
}

/// The events of every other replica, each in a queue of its own.
pub type PeerEvents = Vec<(ReplicaId, mpsc::Receiver<PeerEvent>)>;

/// Which replica this is and where the others are.
pub struct Neighbourhood {
    /// The members, whose link keys are pinned.
    pub membership: Arc<Membership>,
    /// This replica.
    pub replica: ReplicaId,
    /// `host:port` of every replica's peer port, by number.
    pub addresses: Vec<String>,
    /// Cuts all links while it lasts.
    pub isolation: Isolation,
    /// The longest frame that any of them may send.
    pub longest_frame: usize,
}

/// The links to all other replicas; dropping it closes them.
pub struct Peers {
    lanes: Vec<Option<Arc<Lane>>>,
    longest_frame: usize,
    bodies: Option<Arc<BodyLinks>>,
    _tasks: JoinSet<()>,
}

impl Peers {
    /// Starts dialling and accepting. Each other replica's events come in a queue of their own,
    /// so that none can crowd out the rest.
    pub fn start(
        neighbourhood: Neighbourhood,
        link_key: &SecretKey,
        listener: TcpListener,
    ) -> Result<(Self, PeerEvents), SidecarError> {
        Self::start_streaming(neighbourhood, link_key, listener, None)
    }

    /// The same. With a store and the service's body limit, large bodies are streamed.
    pub(crate) fn start_streaming(
        neighbourhood: Neighbourhood,
        link_key: &SecretKey,
        listener: TcpListener,
        store: Option<(Arc<BlobStore>, usize)>,
    ) -> Result<(Self, PeerEvents), SidecarError> {
        let identity = Arc::new(Identity::new(link_key, neighbourhood.membership)?);
        let mut tasks = JoinSet::new();
        let bodies = store.map(|store| {
            let all = identity
                .membership()
                .ids()
                .zip(neighbourhood.addresses.clone());
            let others = all.filter(|(id, _)| *id != neighbourhood.replica);
            let own = (Arc::clone(&identity), neighbourhood.isolation.clone());
            BodyLinks::new(own, others, store, &mut tasks)
        });
        let (mut lanes, mut senders, mut receivers) = (Vec::new(), Vec::new(), Vec::new());
        for (id, address) in identity.membership().ids().zip(neighbourhood.addresses) {
            if id == neighbourhood.replica {
                lanes.push(None);
                senders.push(None);
                continue;
            }
            let (events, received) = mpsc::channel(EVENT_QUEUE);
            let (lane, heard) = (Arc::default(), Arc::default());
            let dialler = dial::Dialler {
                identity: Arc::clone(&identity),
                peer: id,
                address,
                lane: Arc::clone(&lane),
                events: events.clone(),
                heard: Arc::clone(&heard),
                isolation: neighbourhood.isolation.clone(),
            };
            tasks.spawn(dialler.run());
            lanes.push(Some(lane));
            senders.push(Some((events, heard)));
            receivers.push((id, received));
        }
        tasks.spawn(accept::run(
            listener,
            identity,
            senders,
            neighbourhood.isolation,
            neighbourhood.longest_frame,
            bodies.clone(),
        ));
        let peers = Self {
            lanes,
            longest_frame: neighbourhood.longest_frame,
            bodies,
            _tasks: tasks,
        };
        Ok((peers, receivers))
    }

    /// The connections for large bodies, if the service streams any.
    pub(crate) const fn bodies(&self) -> Option<&Arc<BodyLinks>> {
        self.bodies.as_ref()
    }

    /// Sends a frame at once.
    pub fn send(&self, outgoing: Outgoing) {
        self.queue(outgoing);
        self.flush();
    }

    /// Queues a frame until [`Peers::flush`], or drops it when the link is down. A link whose queue
    /// is full is cut.
    pub fn queue(&self, outgoing: Outgoing) {
        let length = outgoing.frame.len();
        if length > self.longest_frame {
            // Its receiver would take it for a lie, and cut the link.
            tracing::error!(
                length,
                "a frame is too long to be sent; this is a bug, please report it"
            );
            return;
        }
        if let Some(lane) = self.lane(outgoing.to) {
            lane.push(outgoing.frame, outgoing.delay);
        }
    }

    /// Has what is queued written, in one piece for each peer.
    pub fn flush(&self) {
        self.lanes.iter().flatten().for_each(|lane| lane.flush());
    }

    /// Sends a frame that its receiver can ask for again, if there is room for it; `false` where
    /// there is none.
    pub fn offer(&self, to: ReplicaId, frame: Bytes) -> bool {
        let fits = self.lane(to).is_some_and(Lane::has_room);
        if fits {
            self.send(Outgoing::now(to, frame));
        }
        fits
    }

    /// Whether the link to a replica stands.
    pub fn is_connected(&self, replica: ReplicaId) -> bool {
        self.lane(replica).is_some_and(Lane::is_open)
    }

    /// Links that were cut because the peer did not read, since the start.
    pub fn dropped_links(&self) -> u64 {
        self.lanes.iter().flatten().map(|lane| lane.cuts()).sum()
    }

    fn lane(&self, replica: ReplicaId) -> Option<&Lane> {
        self.lanes.get(usize::from(replica.0))?.as_deref()
    }
}
