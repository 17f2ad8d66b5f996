//! A member that says whatever a test wants, with the keys of a replica that stands still.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::runtime::interposer::Isolation;
use byzantine_consensus::{Frame, Keys, Members, Signed, Statement};
use byzantine_peers::{Neighbourhood, PeerEvent, Peers};
use byzantine_proof::{Cosignature, Digest, ReplicaId};
use byzantine_store::configurations::Configurations;
use byzantine_store::keystore::Keystore;
use nix::sys::signal::{Signal, kill};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::eventually::eventually;
use crate::service::{Part, Service};

/// Between two tries to send where a peer does not read as fast.
const PAUSE: Duration = Duration::from_millis(5);

/// A faulty replica's link to all others.
pub struct Liar {
    id: ReplicaId,
    others: Vec<ReplicaId>,
    peers: Peers,
    members: Members,
    _heard: JoinSet<()>,
}

impl Liar {
    /// Takes the place of a replica whose sidecar was paused.
    pub async fn in_place_of(service: &Service, replica: u8) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await;
        Self::start(service, replica, listener.expect("a port is free"), |_| {}).await
    }

    /// Kills a replica's sidecar and takes its port too, so that it hears what the others send.
    pub async fn replacing(service: &Service, replica: u8) -> (Self, Arc<Mutex<Vec<Frame>>>) {
        let listener = eventually("its port is free", async || {
            if let Some(pid) = service.pid(replica, Part::Sidecar) {
                // It may have ended by itself.
                let _ = kill(pid, Signal::SIGKILL);
            }
            TcpListener::bind(service.peer_address(replica)).await.ok()
        });
        let listener = listener.await;
        let heard = Arc::new(Mutex::new(Vec::new()));
        let shared = Arc::clone(&heard);
        let hear = move |frame| shared.lock().expect("no holder panics").push(frame);
        (Self::start(service, replica, listener, hear).await, heard)
    }

    async fn start(
        service: &Service,
        replica: u8,
        listener: TcpListener,
        hear: impl Fn(Frame) + Clone + Send + 'static,
    ) -> Self {
        let id = ReplicaId(replica);
        let membership = service.membership();
        let keys = service.data().join(format!("replica-{replica}/keys"));
        let other = service.replicas().find(|it| *it != replica);
        let other = other.expect("a liar has peers");
        let current = async || service.configuration(other).await;
        let http = eventually("a peer responds", current).await.http().clone();
        let chain = Configurations::new(&keys).load(membership.clone(), http);
        let keys = Keystore::load(&keys).expect("a replica has keys");
        let neighbourhood = Neighbourhood {
            chain: chain.expect("the proofs are valid"),
            replica: id,
            addresses: service
                .replicas()
                .map(|other| service.peer_address(other))
                .collect(),
            isolation: Isolation::default(),
            longest_frame: usize::MAX >> 8,
        };
        let started = Peers::start(neighbourhood, &keys.link, listener);
        let (peers, events) = started.expect("a link key makes an identity");
        let mut heard = JoinSet::new();
        for (_, mut events) in events {
            let hear = hear.clone();
            heard.spawn(async move {
                while let Some(event) = events.recv().await {
                    if let PeerEvent::Frame { frame, .. } = event {
                        hear(frame);
                    }
                }
            });
        }
        let others: Vec<_> = membership.ids().filter(|other| *other != id).collect();
        for other in &others {
            let linked = async || peers.is_connected(*other).then_some(());
            eventually("the others let it in", linked).await;
        }
        let keys = Keys::new(membership.clone(), keys.vote, keys.cosigner);
        Self {
            id,
            others,
            peers,
            members: Members::new(&membership, Arc::new(keys)),
            _heard: heard,
        }
    }

    pub fn sign<T: Statement>(&self, body: T) -> Signed<T> {
        self.members.sign(self.id, body)
    }

    pub fn cosign(&self, size: u64, root: &Digest) -> Cosignature {
        self.members.cosign((size, *root), 1)
    }

    /// Sends a frame to every other replica, as fast as each reads.
    pub async fn send(&self, bytes: &Bytes) -> usize {
        for other in &self.others {
            while self.peers.is_connected(*other) && !self.peers.offer(*other, bytes.clone()) {
                tokio::time::sleep(PAUSE).await;
            }
        }
        bytes.len() * self.others.len()
    }
}
