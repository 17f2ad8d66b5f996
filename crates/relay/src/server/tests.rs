//! Which votes make a relay send an outcall.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use byzantine_base::message::outcall::Recorded;
use byzantine_consensus::{BatchId, Outcall, Sequence};
use byzantine_proof::{Digest, Member, ServiceName};
use futures_util::future::join_all;
use tokio_rustls::TlsConnector;

use super::*;

const EPOCH: u64 = 5;
const RELAY: u8 = 200;

/// Member `i` has the link key `i`.
fn key(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}

#[derive(Default)]
struct Observer {
    sent: AtomicUsize,
    lines: Mutex<Vec<String>>,
}

impl Surroundings for Observer {
    async fn membership(&self, _: u64) -> Option<Membership> {
        let member = |id| Member {
            id: ReplicaId(id),
            vote: key(id + 10).public_key(),
            cosigner: key(id + 20).public_key(),
            link: key(id).public_key(),
        };
        let service = ServiceName::parse("a.b.c").unwrap();
        Membership::new(service, EPOCH, 1, 3, (0..4).map(member).collect()).ok()
    }

    async fn send(&self, _: OutcallRequest) -> Result<OutcallResponse, OutcallFailure> {
        self.sent.fetch_add(1, SeqCst);
        Err(OutcallFailure::TimedOut)
    }

    fn report(&self, line: &str) {
        lock(&self.lines).push(line.to_owned());
    }
}

struct Scene {
    address: SocketAddr,
    observer: Arc<Observer>,
}

impl Scene {
    async fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, observer) = (listener.local_addr().unwrap(), Arc::<Observer>::default());
        let stop = std::future::pending();
        tokio::spawn(serve(listener, key(RELAY), Arc::clone(&observer), stop));
        Self { address, observer }
    }

    /// Returns the reply, unless the relay has closed the connection without one.
    async fn vote(
        &self,
        voter: u8,
        epoch: u64,
        sequence: u64,
        body: &'static str,
    ) -> Option<Reply> {
        let credential = Credential::new(&key(voter)).unwrap();
        let config = credential.client(Some(key(RELAY).public_key()), &[PROTOCOL]);
        let stream = TcpStream::connect(self.address).await.unwrap();
        let connector = TlsConnector::from(Arc::new(config.unwrap()));
        let link = connector.connect("byzantine".try_into().unwrap(), stream);
        let mut link = link.await.unwrap();
        let outcall = Outcall::first(BatchId {
            sequence: Sequence(sequence),
            digest: Digest::of(b"batch"),
        });
        let (head, ()) = http::Request::post("/").body(()).unwrap().into_parts();
        let request = OutcallRequest::new("pay", &head, body.into());
        let messages = [frame(&Greeting { epoch, outcall }), frame(&request)];
        link.write_all(&messages.concat()).await.unwrap();
        link.flush().await.unwrap();
        read(&mut link, OUTCALL_BYTES).await.ok()
    }

    fn sent(&self) -> usize {
        self.observer.sent.load(SeqCst)
    }

    fn has_reported(&self, words: &str) -> bool {
        let lines = lock(&self.observer.lines);
        lines.iter().any(|it| it.contains(words))
    }
}

#[tokio::test]
async fn a_quorum_sends_once_and_later_votes_get_the_same_record() {
    let (scene, mut sequence) = (Scene::new().await, 0);
    let mut replies = Vec::new();
    // On a busy machine, a vote may expire before the others arrive.
    while scene.sent() == 0 {
        sequence += 1;
        replies = join_all((0..3).map(|it| scene.vote(it, EPOCH, sequence, "a"))).await;
    }
    for voter in 0..4 {
        replies.push(scene.vote(voter, EPOCH, sequence, "a").await);
    }
    for reply in replies {
        let Some(Reply::Record(record, body)) = reply else {
            panic!("{reply:?}");
        };
        assert!(OutcallVote::is_signed(&record, &key(RELAY).public_key()));
        assert_eq!(
            borsh::from_slice(&body).ok(),
            Some(Recorded::Err(OutcallFailure::TimedOut))
        );
    }
    assert_eq!(scene.sent(), 1);
}

#[tokio::test]
async fn no_other_vote_completes_a_quorum() {
    let scene = Scene::new().await;
    let votes = [
        (0, EPOCH, 1, "a"),
        (1, EPOCH, 1, "a"),
        (1, EPOCH, 1, "a"),
        (2, EPOCH, 1, "b"),
        (3, EPOCH, 2, "a"),
        (3, EPOCH - 1, 1, "a"),
        (3, EPOCH + 1, 1, "a"),
        (4, EPOCH, 1, "a"),
    ];
    let replies =
        votes.map(|(voter, epoch, sequence, body)| scene.vote(voter, epoch, sequence, body));
    let replies = join_all(replies).await;
    let (members, others) = replies.split_at(5);
    // A member's second vote ends the connection of its first.
    let is_expired = |it: &Reply| matches!(it, Reply::NoQuorum);
    assert!(
        members.iter().flatten().filter(|it| is_expired(it)).count() >= 4,
        "{replies:?}"
    );
    let is_refused = |it: &Option<Reply>| matches!(it, Some(Reply::NoMember(Some(EPOCH))));
    assert!(others.iter().all(is_refused), "{replies:?}");
    assert!(scene.has_reported("has no quorum") && scene.has_reported("refused a vote"));
    assert_eq!(scene.sent(), 0);
}
