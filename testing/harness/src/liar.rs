//! A member that says whatever a test wants, with the keys of a replica that stands still.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::{Keys, Members, Signed, Statement};
use byzantine_proof::{Cosignature, Digest, ReplicaId};
use byzantine_sidecar::peers::{Neighbourhood, Peers};
use byzantine_sidecar::runtime::interposer::Isolation;
use byzantine_sidecar::storage::keystore::Keystore;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::eventually::eventually;
use crate::service::Service;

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
        let id = ReplicaId(replica);
        let membership = service.membership();
        let keys = service.data().join(format!("replica-{replica}/keys"));
        let keys = Keystore::load(&keys).expect("a replica has keys");
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port is free");
        let neighbourhood = Neighbourhood {
            membership: Arc::new(membership.clone()),
            replica: id,
            addresses: service
                .replicas()
                .map(|other| service.peer_address(other))
                .collect(),
            isolation: Isolation::default(),
            longest_frame: usize::MAX >> 8,
        };
        let (peers, events) = Peers::start(neighbourhood, &keys.link, listener)
            .expect("a link key makes an identity");
        let mut heard = JoinSet::new();
        for (_, mut events) in events {
            // What the others say is nothing to it.
            heard.spawn(async move { while events.recv().await.is_some() {} });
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
