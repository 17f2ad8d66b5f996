//! Connections that peers dialled: only those that prove a member's key are read.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use byzantine_base::runtime::connection_limit::ConnectionSlots;
use byzantine_base::runtime::interposer::Isolation;
use byzantine_base::runtime::listeners::accept;
use byzantine_base::runtime::tasks::lock;
use byzantine_proof::ReplicaId;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, mpsc};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout_at};
use tokio_rustls::server::TlsStream;

use super::bodies::BodyLinks;
use super::framing::FrameBudget;
use super::identity::Identity;
use super::pinning::member_of;
use super::reader::{Home, Reader};
use super::{PeerEvent, proofs};

/// Handshakes at one time. Strangers can occupy these and nothing more, and give them up when a
/// peer comes from another address.
const HANDSHAKES: usize = 64;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Where the frames of one replica go.
#[derive(Clone)]
pub(super) struct Inbound {
    events: mpsc::Sender<PeerEvent>,
    /// Wakes its dialler.
    pub(super) heard: Arc<Notify>,
    /// Whether it has ever dialed a link here.
    has_dialed: Arc<AtomicBool>,
    budget: Arc<FrameBudget>,
}

/// The inbound links of the other members and of the guests.
pub(super) type Inbounds = Arc<Mutex<BTreeMap<ReplicaId, Inbound>>>;

impl Inbound {
    pub(super) fn new(events: mpsc::Sender<PeerEvent>, longest_frame: usize) -> Self {
        Self {
            events,
            heard: Arc::default(),
            has_dialed: Arc::default(),
            budget: Arc::new(FrameBudget::new(longest_frame)),
        }
    }

    pub(super) fn has_dialed(&self) -> bool {
        self.has_dialed.load(Ordering::Relaxed)
    }
}

/// Accepts until it is dropped.
pub(super) async fn run(
    listener: Arc<TcpListener>,
    identity: Arc<Identity>,
    inbounds: Inbounds,
    isolation: Isolation,
    bodies: Option<Arc<BodyLinks>>,
    home: Home,
) {
    let (mut handshakes, mut readers) = (JoinSet::new(), Readers::default());
    let mut transfers = JoinSet::new();
    let slots = ConnectionSlots::new(HANDSHAKES, HANDSHAKE_TIMEOUT);
    loop {
        tokio::select! {
            (stream, address) = accept(&listener, "a peer's connection") => {
                if isolation.lasts() {
                    continue;
                }
                let Some(slot) = slots.take(address) else { continue };
                let handshake = handshake(stream, Arc::clone(&identity));
                handshakes.spawn(slot.hold(handshake));
            }
            Some(_) = transfers.join_next() => {}
            Some(done) = handshakes.join_next() => {
                let Ok(Some(Some((peer, stream)))) = done else { continue };
                let protocol = stream.get_ref().1.alpn_protocol();
                let inbound = lock(&inbounds).get(&peer).filter(|_| protocol.is_some()).cloned();
                if protocol == Some(super::identity::BODY_PROTOCOL) {
                    if let Some(bodies) = bodies.clone() {
                        let served = bodies.serve(peer, stream.into());
                        transfers.spawn(until_isolated(served, isolation.clone()));
                    }
                } else if let Some(Inbound { events, heard, has_dialed, budget }) = inbound {
                    has_dialed.store(true, Ordering::Relaxed);
                    heard.notify_one();
                    let reading = Reader::new(stream, events, budget).run(Arc::clone(&home));
                    readers.replace(peer, until_isolated(reading, isolation.clone()));
                }
            }
        }
    }
}

/// At most one reader a peer: a new connection means that the old one is dead or given up.
#[derive(Default)]
struct Readers {
    tasks: JoinSet<()>,
    current: BTreeMap<ReplicaId, AbortHandle>,
}

impl Readers {
    fn replace(&mut self, peer: ReplicaId, reader: impl Future<Output = ()> + Send + 'static) {
        while self.tasks.try_join_next().is_some() {}
        let new = self.tasks.spawn(reader);
        if let Some(old) = self.current.insert(peer, new) {
            old.abort();
        }
    }
}

async fn until_isolated(reading: impl Future<Output = ()>, mut isolation: Isolation) {
    tokio::select! {
        biased;
        () = isolation.begun() => {}
        () = reading => {}
    }
}

async fn handshake(
    stream: TcpStream,
    identity: Arc<Identity>,
) -> Option<(ReplicaId, TlsStream<TcpStream>)> {
    stream.set_nodelay(true).ok()?;
    let address = stream.peer_addr().ok()?;
    let deadline = Instant::now() + HANDSHAKE_TIMEOUT;
    if timeout_at(deadline, proofs::is_request(&stream))
        .await
        .ok()?
        .ok()?
    {
        // Whoever asked tries again.
        let _ = timeout_at(deadline, proofs::serve(stream, identity.chain())).await;
        return None;
    }
    let accepted = timeout_at(deadline, identity.acceptor().ok()?.accept(stream)).await;
    let accepted = accepted
        .map_err(io::Error::from)
        .and_then(|accepted| accepted);
    match accepted {
        Ok(stream) => {
            let certificate = stream.get_ref().1.peer_certificates()?.first()?;
            let peer = member_of(&identity.known(), certificate)?;
            Some((peer, stream))
        }
        Err(error) => {
            tracing::debug!(%address, %error, "refused a connection to the peer port");
            None
        }
    }
}
