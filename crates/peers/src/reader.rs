//! Reads a link's frames, on the thread that uses them.
//!
//! Handing each frame from one thread to another would add a wake-up to every round of the protocol.
//! Handshakes, which anybody can begin, stay on the shared runtime. So does a link while it carries
//! large bodies: they would fill its socket whenever the driver waits for the disk, and its peer gives
//! up a link that takes nothing.

use std::io;
use std::os::fd::AsFd as _;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use byzantine_consensus::Frame;
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_rustls::server::TlsStream;

use super::PeerEvent;
use super::framing::{FrameBudget, read_frame};

/// A longer frame counts as a large body.
const LONG_BYTES: usize = 256 << 10;

/// For how long after a large body more of them are expected.
const BODIES_LAST: Duration = Duration::from_secs(10);

/// The runtime that takes the events, once that is known.
pub(super) type Home = Arc<OnceLock<Handle>>;

pub(super) struct Reader {
    stream: BufReader<TlsStream<TcpStream>>,
    events: mpsc::Sender<PeerEvent>,
    budget: Arc<FrameBudget>,
    last_body: Option<Instant>,
}

impl Reader {
    pub(super) fn new(
        stream: TlsStream<TcpStream>,
        events: mpsc::Sender<PeerEvent>,
        budget: Arc<FrameBudget>,
    ) -> Self {
        Self {
            stream: BufReader::with_capacity(64 * 1024, stream),
            events,
            budget,
            last_body: None,
        }
    }

    /// Reads until the link ends, or this future is dropped.
    pub(super) async fn run(mut self, home: Home) {
        while self.pass_on_frame().await {
            let Some(home) = home.get().filter(|_| !self.carries_bodies()) else {
                continue;
            };
            let mut task = JoinSet::new();
            task.spawn_on(self.read_until_body(), home);
            let Some(Ok(Some(returned))) = task.join_next().await else {
                return;
            };
            self = returned;
            self.register_here();
        }
    }

    /// Returns itself unless the link has ended.
    async fn read_until_body(mut self) -> Option<Self> {
        self.last_body = None;
        self.register_here();
        while self.last_body.is_none() {
            self.pass_on_frame().await.then_some(())?;
        }
        Some(self)
    }

    fn carries_bodies(&self) -> bool {
        self.last_body.is_some_and(|it| it.elapsed() < BODIES_LAST)
    }

    /// Has the current runtime watch the socket. Without a free descriptor, the other one goes on.
    fn register_here(&mut self) {
        let (socket, _) = self.stream.get_mut().get_mut();
        let copy = socket.as_fd().try_clone_to_owned();
        if let Ok(registered) = copy.and_then(|it| TcpStream::from_std(it.into())) {
            *socket = registered;
        }
    }

    /// Returns whether another frame may follow.
    async fn pass_on_frame(&mut self) -> bool {
        let event = match read_frame(&mut self.stream, &self.budget).await {
            Ok(Some((bytes, room))) => match Frame::decode(&bytes) {
                Some(frame) => {
                    if matches!(frame, Frame::Blob(_)) || bytes.len() > LONG_BYTES {
                        self.last_body = Some(Instant::now());
                    }
                    PeerEvent::Frame { frame, room }
                }
                None => PeerEvent::Malformed,
            },
            Err(error) if error.kind() == io::ErrorKind::FileTooLarge => PeerEvent::Malformed,
            Ok(None) | Err(_) => return false,
        };
        let is_last = matches!(event, PeerEvent::Malformed);
        self.events.send(event).await.is_ok() && !is_last
    }
}

#[cfg(test)]
mod tests {
    use byzantine_base::runtime::interposer::{Isolation, Outgoing};
    use byzantine_consensus::{Ask, Sequence};
    use byzantine_proof::{Chain, HttpSettings, Membership, ReplicaId, ServiceName};
    use byzantine_store::keystore::Keystore;
    use tokio::net::TcpListener;
    use tokio::runtime::{Builder, Runtime};
    use tokio::time::timeout;

    use super::*;
    use crate::{Neighbourhood, Peers};

    const LONG_WAIT: Duration = Duration::from_mins(1);

    /// Replica 0 once it can send to replica 1, and that with the events of replica 0.
    async fn pair() -> (Peers, Peers, mpsc::Receiver<PeerEvent>) {
        let (directory, ids) = (tempfile::tempdir().unwrap(), [0, 1, 2, 3].map(ReplicaId));
        let keys =
            ids.map(|id| Keystore::generate(&directory.path().join(id.to_string())).unwrap());
        let members = ids.iter().zip(&keys).map(|(id, keys)| keys.member(*id));
        let service = ServiceName::parse("a.b.c").unwrap();
        let membership = Membership::new(service, 0, 1, 3, members.collect()).unwrap();
        let mut listeners = Vec::new();
        for _ in ids {
            listeners.push(TcpListener::bind("127.0.0.1:0").await.unwrap());
        }
        let addresses = listeners
            .iter()
            .map(|it| it.local_addr().unwrap().to_string());
        let addresses: Vec<_> = addresses.collect();
        let [(sender, mut own), (receiver, mut events)] = [0, 1].map(|at| {
            let neighbourhood = Neighbourhood {
                chain: Chain::new(membership.clone(), HttpSettings::placeholder()),
                replica: ids[at],
                addresses: addresses.clone(),
                isolation: Isolation::default(),
                longest_frame: 1 << 20,
            };
            Peers::start(neighbourhood, &keys[at].link, listeners.remove(0)).unwrap()
        });
        assert!(matches!(own[0].1.recv().await, Some(PeerEvent::Connected)));
        // The sender's link ends when nobody takes its events.
        tokio::spawn(async move { while own[0].1.recv().await.is_some() {} });
        (sender, receiver, events.remove(0).1)
    }

    fn next(on: &Runtime, events: &mut mpsc::Receiver<PeerEvent>, wait: Duration) -> Option<Frame> {
        on.block_on(async {
            loop {
                if let PeerEvent::Frame { frame, .. } =
                    timeout(wait, events.recv()).await.ok()??
                {
                    return Some(frame);
                }
            }
        })
    }

    #[test]
    fn a_link_is_read_by_the_driver_unless_it_carries_large_bodies() {
        let shared = Runtime::new().unwrap();
        // It reads only while it is waited on.
        let driver = Builder::new_current_thread().enable_all().build().unwrap();
        let (sender, receiver, mut events) = shared.block_on(pair());
        driver.block_on(async { receiver.read_here() });
        let send = |frame: Frame| {
            sender.send(Outgoing::now(ReplicaId(1), frame.encode()));
            Some(frame)
        };
        let question = |sequence| Frame::Ask(Ask::Entries(Sequence(sequence)));
        let body = Frame::Blob(vec![0; 10_000].into());
        let frames = [question(1), question(2), body, question(3)].map(send);
        assert_eq!(next(&shared, &mut events, LONG_WAIT), frames[0]);
        assert_eq!(next(&shared, &mut events, Duration::from_millis(100)), None);
        assert_eq!(next(&driver, &mut events, LONG_WAIT), frames[1]);
        assert_eq!(next(&driver, &mut events, LONG_WAIT), frames[2]);
        assert_eq!(next(&shared, &mut events, LONG_WAIT), frames[3]);
        let later = send(question(4));
        assert_eq!(next(&shared, &mut events, LONG_WAIT), later);
    }
}
