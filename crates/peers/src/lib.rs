//! Links to the other replicas: TLS 1.3 with pinned keys, length-prefixed frames.
//!
//! Both sides dial, and each sends on the connection it dialled, so a pair has two one-way links.
//! Nothing is kept for a link that is down, and one whose peer does not read is cut: a
//! replica asks for what it lacks. Every queue is bounded in
//! frames and bytes; a peer that floods is slowed down by TCP, alone.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

mod accept;
mod bodies;
mod credential;
mod dial;
mod framing;
mod identity;
mod lane;
mod pinning;
mod proofs;
mod reader;
#[cfg(test)]
mod tests;
mod writer;

use std::collections::BTreeMap;
use std::sync::Arc;

use accept::{Inbound, Inbounds};
pub use bodies::{BodyLinks, BodyStore};
use bytes::Bytes;
use byzantine_base::error::SidecarError;
use byzantine_base::runtime::interposer::{Isolation, Outgoing};
use byzantine_base::runtime::tasks::lock;
use byzantine_behavior::Version;
use byzantine_consensus::Frame;
use byzantine_proof::{Chain, Member, ReplicaId, SecretKey};
pub use credential::Credential;
use identity::Identity;
use lane::Lane;
pub use pinning::{Pins, member_of};
pub use proofs::fetch_proofs;
use reader::Home;
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::task::JoinSet;

/// The numbers of guests start here, above those of all members.
const FIRST_GUEST: u8 = 128;

/// The number under which a replica is known until it has joined as `future`.
pub const fn guest_id(future: ReplicaId) -> ReplicaId {
    ReplicaId(future.0 | FIRST_GUEST)
}

/// Whether `id` is in the range for guests, which lies above the numbers of all members.
pub const fn is_guest(id: ReplicaId) -> bool {
    id.0 >= FIRST_GUEST
}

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
        /// The frame's part of the peer's memory budget, released when dropped.
        room: OwnedSemaphorePermit,
    },
    /// Bytes came over its authenticated link that are no frame.
    Malformed,
}

/// The events of every other replica, each in a queue of its own.
pub type PeerEvents = Vec<(ReplicaId, mpsc::Receiver<PeerEvent>)>;

/// Which replica this is and where the others are.
pub struct Neighbourhood {
    /// The configurations so far. The links are those of the newest.
    pub chain: Chain,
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
    identity: Arc<Identity>,
    isolation: Isolation,
    lanes: BTreeMap<ReplicaId, Arc<Lane>>,
    inbound: Inbounds,
    longest_frame: usize,
    bodies: Option<Arc<BodyLinks>>,
    runtime: Handle,
    home: Home,
    tasks: JoinSet<()>,
    guest_tasks: JoinSet<()>,
}

impl Peers {
    /// Starts dialling and accepting, in the newest configuration of a chain. Each other replica's
    /// events come in a queue of their own, so that none can crowd out the rest.
    pub fn start(
        neighbourhood: Neighbourhood,
        link_key: &SecretKey,
        listener: TcpListener,
    ) -> Result<(Self, PeerEvents), SidecarError> {
        Self::start_in(neighbourhood, link_key, Arc::new(listener), None)
    }

    /// Like `start`. With a store, large bodies are streamed.
    pub fn start_in(
        neighbourhood: Neighbourhood,
        link_key: &SecretKey,
        listener: Arc<TcpListener>,
        store: Option<BodyStore>,
    ) -> Result<(Self, PeerEvents), SidecarError> {
        let identity = Arc::new(Identity::new(link_key, neighbourhood.chain)?);
        let all = identity.membership().ids().zip(neighbourhood.addresses);
        let others: Vec<_> = all.filter(|(id, _)| *id != neighbourhood.replica).collect();
        let (isolation, mut tasks) = (neighbourhood.isolation, JoinSet::new());
        let bodies = store.map(|store| {
            BodyLinks::new(
                Arc::clone(&identity),
                isolation.clone(),
                others.iter().cloned(),
                store,
                &mut tasks,
            )
        });
        let mut peers = Self {
            identity,
            isolation,
            lanes: BTreeMap::new(),
            inbound: Inbounds::default(),
            longest_frame: neighbourhood.longest_frame,
            bodies,
            runtime: Handle::current(),
            home: Home::default(),
            tasks,
            guest_tasks: JoinSet::new(),
        };
        let events = others
            .into_iter()
            .map(|(id, address)| peers.link(id, address))
            .collect();
        peers.tasks.spawn(accept::run(
            listener,
            Arc::clone(&peers.identity),
            Arc::clone(&peers.inbound),
            peers.isolation.clone(),
            peers.bodies.clone(),
            Arc::clone(&peers.home),
        ));
        Ok((peers, events))
    }

    /// Has the links read on the current runtime, which must outlive them.
    pub fn read_here(&self) {
        self.home.get_or_init(Handle::current);
    }

    /// Starts dialling a replica, and accepts its connections from now on.
    fn link(&mut self, peer: ReplicaId, address: String) -> (ReplicaId, mpsc::Receiver<PeerEvent>) {
        let (events, received) = mpsc::channel(EVENT_QUEUE);
        let inbound = Inbound::new(events.clone(), self.longest_frame);
        let dialler = dial::Dialler {
            identity: Arc::clone(&self.identity),
            peer,
            address,
            lane: Arc::clone(self.lanes.entry(peer).or_default()),
            events,
            heard: Arc::clone(&inbound.heard),
            isolation: self.isolation.clone(),
        };
        lock(&self.inbound).insert(peer, inbound);
        let tasks = if is_guest(peer) {
            &mut self.guest_tasks
        } else {
            &mut self.tasks
        };
        tasks.spawn_on(dialler.run(), &self.runtime);
        (peer, received)
    }

    /// Rule 35: links to the replicas that are about to join, in place of any earlier ones.
    pub fn admit(&mut self, joining: Vec<(Member, String)>) -> PeerEvents {
        self.guest_tasks = JoinSet::new();
        self.lanes.retain(|id, _| !is_guest(*id));
        lock(&self.inbound).retain(|id, _| !is_guest(*id));
        let guests = joining.iter().map(|(member, _)| Member {
            id: guest_id(member.id),
            ..member.clone()
        });
        self.identity.set_guests(guests.collect());
        let link = |(member, address): (Member, _)| self.link(guest_id(member.id), address);
        joining.into_iter().map(link).collect()
    }

    /// The guests that are admitted.
    pub fn guests(&self) -> impl Iterator<Item = ReplicaId> {
        self.lanes
            .range(ReplicaId(FIRST_GUEST)..)
            .map(|(id, _)| *id)
    }

    /// Rule 56: the members and guests whose sidecar lacked a version when it was last reached.
    pub fn lacking(&self, version: Version) -> impl Iterator<Item = ReplicaId> {
        let lacks = move |lane: &Lane| lane.link().is_some_and(|it| it < version.link);
        let lanes = self.lanes.iter().filter(move |(_, lane)| lacks(lane));
        lanes.map(|(id, _)| *id)
    }

    /// The connections for large bodies, if the service streams any.
    pub const fn bodies(&self) -> Option<&Arc<BodyLinks>> {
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
        self.lanes.values().for_each(|lane| lane.flush());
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

    /// Whether a replica has dialed this one in the current configuration.
    pub fn was_dialed_by(&self, replica: ReplicaId) -> bool {
        let inbound = lock(&self.inbound);
        inbound.get(&replica).is_some_and(Inbound::has_dialed)
    }

    /// Links that were cut because the peer did not read, since the start.
    pub fn dropped_links(&self) -> u64 {
        self.lanes.values().map(|lane| lane.cuts()).sum()
    }

    fn lane(&self, replica: ReplicaId) -> Option<&Lane> {
        self.lanes.get(&replica).map(AsRef::as_ref)
    }
}
