//! Takes the members' votes, has each outcall with a quorum sent, and signs its record.

#[cfg(test)]
mod tests;

use std::io;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_base::message::encode;
use byzantine_base::message::outcall::{
    OUTCALL_BYTES, OutcallFailure, OutcallRequest, OutcallResponse,
};
use byzantine_base::runtime::connection_limit::{ConnectionSlots, Visitor};
use byzantine_base::runtime::listeners::accept;
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::limits::VOTE_LIFETIME;
use byzantine_consensus::{Body, OutcallVote, VoteCount};
use byzantine_peers::{Credential, Pins, member_of};
use byzantine_proof::{Membership, ReplicaId, SecretKey};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::wire::{GREETING_BYTES, Greeting, PROTOCOL, Reply, frame, read};

/// Connections at a time. Each correct member has one.
const CONNECTIONS: usize = 128;

/// How long a sidecar may take to send its vote, and again to read the reply.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

/// How long after one report of a refused voter the next may follow.
const REFUSAL_INTERVAL: Duration = Duration::from_secs(10);

/// What a relay needs besides its votes.
pub trait Surroundings: Send + Sync + 'static {
    /// The newest verified membership, after a look for a newer one if it is older than `epoch`. Anybody
    /// can name any epoch. `None` until a gateway has been reached.
    fn membership(&self, epoch: u64) -> impl Future<Output = Option<Membership>> + Send;

    /// Sends an outcall once, without retries or redirects, and within the upstream's timeout.
    fn send(
        &self,
        request: OutcallRequest,
    ) -> impl Future<Output = Result<OutcallResponse, OutcallFailure>> + Send;

    /// Logs a line about votes.
    fn report(&self, line: &str);
}

struct Relay<S> {
    surroundings: Arc<S>,
    key: SecretKey,
    acceptor: TlsAcceptor,
    started: Instant,
    /// With the epoch whose votes it counts.
    votes: Mutex<Option<(u64, SharedVotes)>>,
    refused: Mutex<Option<Instant>>,
    /// Closes when the last task has ended.
    _alive: mpsc::Sender<()>,
}

type SharedVotes = Arc<Mutex<Votes>>;

struct Votes {
    count: VoteCount<Voter>,
    /// The last outcall that has ended, for the members that vote after the quorum.
    last: Option<(OutcallVote, Arc<OutcallRequest>, Bytes)>,
}

struct Voter {
    request: Arc<OutcallRequest>,
    reply: oneshot::Sender<Bytes>,
}

/// Serves until `stop` resolves, and then until the outcalls under way have their records.
///
/// # Errors
/// If the key cannot be used for TLS.
pub async fn serve(
    listener: TcpListener,
    key: SecretKey,
    surroundings: Arc<impl Surroundings>,
    stop: impl Future<Output = ()>,
) -> io::Result<()> {
    let credential = Credential::new(&key).map_err(io::Error::other)?;
    let config = credential.server(Pins::Any, &[PROTOCOL]);
    let (alive, mut ended) = mpsc::channel(1);
    let relay = Arc::new(Relay {
        surroundings,
        key,
        acceptor: Arc::new(config.map_err(io::Error::other)?).into(),
        started: Instant::now(),
        votes: Mutex::default(),
        refused: Mutex::default(),
        _alive: alive,
    });
    let (slots, mut stop) = (
        ConnectionSlots::new(CONNECTIONS, TRANSFER_TIMEOUT),
        pin!(stop),
    );
    loop {
        let (stream, address) = tokio::select! {
            accepted = accept(&listener, "a vote") => accepted,
            () = &mut stop => break,
        };
        if let Some(slot) = slots.take(address) {
            let visitor = slot.visitor().clone();
            tokio::spawn(slot.hold(Arc::clone(&relay).converse(stream, visitor)));
        }
    }
    drop((listener, relay));
    ended.recv().await;
    Ok(())
}

impl<S: Surroundings> Relay<S> {
    /// A connection that fails is only a vote that is missing.
    async fn converse(self: Arc<Self>, stream: TcpStream, visitor: Visitor) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let greet = async {
            let mut link = self.acceptor.accept(stream).await?;
            let greeting: Greeting = read(&mut link, GREETING_BYTES).await?;
            io::Result::Ok((link, greeting))
        };
        let (mut link, greeting) = timeout(TRANSFER_TIMEOUT, greet).await??;
        let membership = self.surroundings.membership(greeting.epoch).await;
        let current = membership
            .as_ref()
            .filter(|it| it.epoch() == greeting.epoch);
        let reply = if let Some((member, votes)) = current.and_then(|it| self.admit(it, &link)) {
            let request = timeout(TRANSFER_TIMEOUT, read(&mut link, OUTCALL_BYTES)).await??;
            let _work = visitor.work();
            self.count(&votes, member, &greeting, request).await?
        } else {
            let known = membership.map(|it| it.epoch());
            self.report_refusal(&visitor, greeting.epoch, known);
            frame(&Reply::NoMember(known)).into()
        };
        let answer = async {
            link.write_all(&reply).await?;
            link.shutdown().await?;
            // Closing with unread bytes would reset the connection, and discard the reply.
            tokio::io::copy(&mut link, &mut tokio::io::sink()).await
        };
        timeout(TRANSFER_TIMEOUT, answer).await?.map(drop)
    }

    /// The member whose key the connection has proved, and the votes of its epoch.
    fn admit(
        &self,
        membership: &Membership,
        link: &TlsStream<TcpStream>,
    ) -> Option<(ReplicaId, SharedVotes)> {
        let certificate = link.get_ref().1.peer_certificates()?.first()?;
        let member = member_of(membership.members(), certificate)?;
        let (mut current, epoch) = (lock(&self.votes), membership.epoch());
        current.take_if(|(counted, _)| *counted < epoch);
        let (counted, votes) = current.get_or_insert_with(|| {
            let (count, last) = (VoteCount::new(membership), None);
            (epoch, Arc::new(Mutex::new(Votes { count, last })))
        });
        (*counted == epoch).then(|| (member, Arc::clone(votes)))
    }

    /// Rule 99: counts a vote, and returns the reply to it.
    async fn count(
        self: &Arc<Self>,
        votes: &SharedVotes,
        member: ReplicaId,
        greeting: &Greeting,
        request: OutcallRequest,
    ) -> io::Result<Bytes> {
        let (vote, request) = (greeting.outcall.vote(request.digest()), Arc::new(request));
        let (reply, mut replied) = oneshot::channel();
        {
            let mut locked = lock(votes);
            if let Some((.., reply)) = locked.last.as_ref().filter(|it| it.0 == vote) {
                return Ok(reply.clone());
            }
            let own = Voter {
                request: Arc::clone(&request),
                reply,
            };
            if locked.count.add(member, vote, own, self.started.elapsed()) {
                // In a task of its own, so that no voter can interrupt it.
                tokio::spawn(Arc::clone(self).send(Arc::clone(votes), vote, request));
            }
        }
        tokio::select! {
            reply = &mut replied => return reply.map_err(io::Error::other),
            () = sleep(VOTE_LIFETIME) => self.expire(&mut lock(votes), member, vote),
        }
        replied.await.map_err(io::Error::other)
    }

    async fn send(
        self: Arc<Self>,
        votes: SharedVotes,
        vote: OutcallVote,
        request: Arc<OutcallRequest>,
    ) {
        let recorded = self
            .surroundings
            .send(OutcallRequest::clone(&request))
            .await;
        let body = Bytes::from(encode(&recorded));
        let record = vote.record(Body::of(body.clone()), &self.key);
        let reply = Bytes::from(frame(&Reply::Record(record, body)));
        let mut votes = lock(&votes);
        for voter in votes.count.finish(vote) {
            // One voter that still listens is enough.
            let _ = voter.reply.send(reply.clone());
        }
        votes.last = Some((vote, request, reply));
    }

    /// The lifetime of this member's vote is over.
    fn expire(&self, votes: &mut Votes, member: ReplicaId, vote: OutcallVote) {
        let held = || votes.count.held().filter(|it| it.1.outcall == vote.outcall);
        if let Some((.., own)) = held().find(|it| it.0 == member) {
            let sent = votes.last.iter().filter(|it| it.0.outcall == vote.outcall);
            let others = sent.map(|it| &it.1).chain(held().map(|it| &it.2.request));
            let difference = others.into_iter().find_map(|it| own.request.difference(it));
            let why = difference.map_or_else(
                || format!("only {} voted within 2 s", held().count()),
                |part| format!("other votes differ in {part}"),
            );
            let (sequence, number) = (vote.outcall.batch.sequence, vote.outcall.number);
            self.surroundings.report(&format!(
                "the vote of replica {member} for outcall {number} of request {sequence}.0 has no \
                 quorum: {why}"
            ));
        }
        let reply = Bytes::from(frame(&Reply::NoQuorum));
        for voter in votes.count.expire(self.started.elapsed()) {
            let _ = voter.reply.send(reply.clone());
        }
    }

    fn report_refusal(&self, visitor: &Visitor, epoch: u64, known: Option<u64>) {
        let mut last = lock(&self.refused);
        if last.is_some_and(|it| it.elapsed() < REFUSAL_INTERVAL) {
            return;
        }
        *last = Some(Instant::now());
        let why = match known {
            None => "no gateway has been reached yet".to_owned(),
            Some(known) if known == epoch => "its key is no member's; check the policy".to_owned(),
            Some(known) => format!("it is for epoch {epoch}, and the policy has led to {known}"),
        };
        let from = visitor.address();
        (self.surroundings).report(&format!("refused a vote from {from}: {why}"));
    }
}
