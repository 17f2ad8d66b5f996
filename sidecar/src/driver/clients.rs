//! Requests of this gateway: who waits for which, and how many are in flight.
//!
//! A request waits, or is in flight until it is certified or dropped. Equal requests share one
//! place. Both kinds are bounded.

use std::collections::BTreeMap;

use byzantine_base::config::limits::{ABANDONED_BYTES, ADMITTED_BYTES};
use byzantine_consensus::limits::{GATEWAY_BYTES, GATEWAY_REQUESTS};
use byzantine_consensus::{Answer, Blob, Dropped, Request, RequestId, Settled};
use byzantine_submission::{NotAccepted, Proved, Reply, Submission, SubmitError};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::queue::{Queue, Share};

/// Requests that may wait until fewer are in flight. The gateway admits fewer than these limits.
const WAITING: usize = 4096;
const WAITING_BYTES: usize = ADMITTED_BYTES;

/// Clients that may wait for one request.
const REPLIES: usize = 1024;

type ReplySender = oneshot::Sender<Reply>;

/// All requests that somebody here waits for.
#[derive(Debug, Default)]
pub(super) struct Clients {
    pending: BTreeMap<RequestId, Pending>,
    waiting: Queue,
    waiting_bytes: usize,
    /// Bytes that were queued since abandoned requests were last removed.
    unswept_bytes: usize,
    in_flight: usize,
    in_flight_bytes: usize,
}

#[derive(Debug)]
struct Pending {
    replies: Vec<ReplySender>,
    /// Of the clients whose request still waits here.
    dispatched: Vec<oneshot::Sender<()>>,
    length: usize,
    stage: Stage,
    submitted: Instant,
}

impl Pending {
    fn is_awaited(&self) -> bool {
        self.replies.iter().any(|reply| !reply.is_closed())
    }

    /// Adds a client that sent the same request.
    fn join(&mut self, reply: ReplySender, dispatched: oneshot::Sender<()>) {
        self.replies.retain(|reply| !reply.is_closed());
        self.dispatched.retain(|dispatched| !dispatched.is_closed());
        if self.replies.len() >= REPLIES {
            return refuse(reply, NotAccepted::QueueFull);
        }
        self.replies.push(reply);
        self.dispatched.push(dispatched);
        if matches!(self.stage, Stage::InFlight(_)) {
            self.dispatch();
        }
    }

    /// Tells the clients that their request is being sent; false if all of them have given up.
    fn dispatch(&mut self) -> bool {
        let told = self.dispatched.drain(..).map(|client| client.send(()));
        told.flatten().count() > 0
    }
}

#[derive(Debug)]
enum Stage {
    Waiting(Request),
    InFlight(Share),
}

impl Clients {
    /// Takes a request whose answer the ledger does not have.
    pub(super) fn accept(&mut self, submission: Submission) {
        let Submission {
            request,
            id,
            client,
            length,
            reply,
            dispatched,
            ..
        } = submission;
        if self.is_full() || self.unswept_bytes >= ABANDONED_BYTES {
            self.drop_unawaited();
        }
        if let Some(pending) = self.pending.get_mut(&id) {
            pending.join(reply, dispatched);
        } else if !self.is_full() {
            self.waiting.push(client, id, request.body.length());
            self.waiting_bytes += length;
            self.unswept_bytes += length;
            let pending = Pending {
                replies: vec![reply],
                dispatched: vec![dispatched],
                length,
                stage: Stage::Waiting(request),
                submitted: Instant::now(),
            };
            self.pending.insert(id, pending);
        } else {
            refuse(reply, NotAccepted::QueueFull);
        }
    }

    fn is_full(&self) -> bool {
        self.waiting.len() >= WAITING || self.waiting_bytes >= WAITING_BYTES
    }

    /// Makes room by dropping the unsent requests that nobody waits for any more.
    fn drop_unawaited(&mut self) {
        self.unswept_bytes = 0;
        let (pending, bytes) = (&mut self.pending, &mut self.waiting_bytes);
        self.waiting.retain(|id| {
            let waiting = pending
                .get(id)
                .filter(|it| matches!(it.stage, Stage::Waiting(_)));
            let awaited = waiting.map(Pending::is_awaited);
            if awaited == Some(false) {
                *bytes -= pending.remove(id).map_or(0, |pending| pending.length);
            }
            awaited == Some(true)
        });
    }

    /// Rule 4: the requests that may be in flight now.
    pub(super) fn take_ready(&mut self) -> Vec<Request> {
        let mut ready = Vec::new();
        while self.has_more()
            && let Some((id, share)) = self.waiting.pop()
        {
            match self.send(&id, share) {
                Some(request) => ready.push(request),
                None => self.waiting.end(share, 0),
            }
        }
        ready
    }

    /// The request that is next; `None` where another gateway has had it ordered, or no client waits
    /// for it any more.
    fn send(&mut self, id: &RequestId, share: Share) -> Option<Request> {
        let pending = self
            .pending
            .get_mut(id)
            .filter(|it| matches!(it.stage, Stage::Waiting(_)))?;
        self.waiting_bytes -= pending.length;
        let wanted = pending.dispatch();
        match std::mem::replace(&mut pending.stage, Stage::InFlight(share)) {
            Stage::Waiting(request) if wanted => {
                self.in_flight_bytes += pending.length;
                self.in_flight += 1;
                Some(request)
            }
            _ => {
                self.pending.remove(id);
                None
            }
        }
    }

    /// The answers in these sequences to requests of this gateway, with their places in the tree.
    pub(super) fn awaited_in(&self, sequences: &[Settled]) -> Vec<(RequestId, Answer, u64)> {
        let answers = sequences
            .iter()
            .flat_map(|it| it.answers.iter().zip(it.size_before..));
        let awaited = answers.filter(|(it, _)| self.pending.contains_key(&it.request_id));
        awaited
            .map(|(it, position)| (it.request_id, it.answer.clone(), position))
            .collect()
    }

    /// When this gateway's requests in a sequence were submitted.
    pub(super) fn submitted(&self, settled: &Settled) -> impl Iterator<Item = Instant> {
        let answers = settled.answers.iter();
        answers.filter_map(|it| Some(self.pending.get(&it.request_id)?.submitted))
    }

    /// Ends a request that makes no new leaf.
    pub(super) fn dropped(&mut self, id: &RequestId, why: Dropped) {
        let reply = match why {
            Dropped::Answered => Ok(None),
            Dropped::Lapsed => Err(SubmitError::Undecided),
            Dropped::Gone => Err(SubmitError::Gone),
        };
        self.reply(id, reply);
    }

    /// Ends a request; returns how many of its clients were still there.
    pub(super) fn reply(&mut self, id: &RequestId, reply: Reply) -> u64 {
        let Some(pending) = self.pending.remove(id) else {
            return 0;
        };
        if let Stage::InFlight(share) = pending.stage {
            let lengths = reply.iter().flatten().map(Proved::content_length);
            self.waiting.end(share, lengths.sum());
            self.in_flight -= 1;
            self.in_flight_bytes -= pending.length;
        } else {
            self.waiting_bytes -= pending.length;
        }
        let copies = std::iter::repeat_n(reply, pending.replies.len()).zip(pending.replies);
        copies.filter_map(|(reply, to)| to.send(reply).ok()).count() as u64
    }

    /// The long bodies of requests that the core does not know yet.
    pub(super) fn blobs(&self) -> impl Iterator<Item = Blob> {
        self.pending
            .values()
            .filter_map(|pending| match &pending.stage {
                Stage::Waiting(request) => request.body.blob(),
                Stage::InFlight(_) => None,
            })
    }

    /// Whether more may be sent now.
    pub(super) fn has_more(&self) -> bool {
        let room = self.in_flight < GATEWAY_REQUESTS && self.in_flight_bytes < GATEWAY_BYTES;
        room && self.waiting.is_ready()
    }

    /// Requests not sent yet.
    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Requests sent and not certified.
    pub(super) fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// Requests for which somebody waits.
    pub(super) fn awaited(&self) -> usize {
        let pending = self.pending.values();
        pending.filter(|pending| pending.is_awaited()).count()
    }
}

pub(super) fn refuse(reply: ReplySender, cause: NotAccepted) {
    // A client that has gone needs no refusal.
    let _ = reply.send(Err(SubmitError::NotAccepted(cause)));
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_consensus::Body;

    use super::*;

    /// What a client waits on.
    struct Replied {
        answer: oneshot::Receiver<Reply>,
        dispatch: oneshot::Receiver<()>,
    }

    impl Replied {
        fn try_recv(&mut self) -> Result<Reply, oneshot::error::TryRecvError> {
            self.answer.try_recv()
        }
    }

    fn submission(key: &str, body: usize) -> (Submission, Replied) {
        let request = Request {
            method: "POST".to_owned(),
            target: "/".to_owned(),
            headers: Vec::new(),
            body: Body::of(Bytes::from(vec![b'x'; body])),
            key: key.to_owned(),
        };
        let (reply, answer) = oneshot::channel();
        let (dispatched, dispatch) = oneshot::channel();
        let submission = Submission {
            dispatched,
            id: request.id(),
            key_hash: request.key_hash().unwrap(),
            client: std::net::Ipv4Addr::LOCALHOST.into(),
            length: request.encode().len(),
            request,
            reply,
        };
        (submission, Replied { answer, dispatch })
    }

    /// A long body, as long as it does not lie apart.
    const BODY: usize = 8_000;

    fn fill(clients: &mut Clients, count: usize, body: usize) -> Vec<Replied> {
        let keys = 0..count;
        let accept = |key: usize| {
            let (submission, reply) = submission(&key.to_string(), body);
            clients.accept(submission);
            reply
        };
        keys.map(accept).collect()
    }

    #[test]
    fn as_many_as_the_limit_are_sent_and_the_rest_waits() {
        let mut clients = Clients::default();
        let _replies = fill(&mut clients, GATEWAY_REQUESTS + 10, 0);
        assert_eq!(clients.take_ready().len(), GATEWAY_REQUESTS);
        assert_eq!(
            (clients.in_flight(), clients.waiting()),
            (GATEWAY_REQUESTS, 10)
        );
        assert!(clients.take_ready().is_empty() && !clients.has_more());
    }

    #[test]
    fn beyond_the_limit_requests_are_refused_at_once() {
        let mut clients = Clients::default();
        let mut replies = fill(&mut clients, WAITING + 1, 0);
        let last = replies.pop().unwrap().try_recv().unwrap();
        assert_eq!(last, Err(SubmitError::NotAccepted(NotAccepted::QueueFull)));
        assert!(replies[0].try_recv().is_err());
    }

    #[test]
    fn equal_requests_share_one_place() {
        let mut clients = Clients::default();
        let (first, _one) = submission("k", 0);
        let (second, _two) = submission("k", 0);
        clients.accept(first);
        clients.accept(second);
        assert_eq!(clients.take_ready().len(), 1);
        assert_eq!(clients.awaited(), 1);
    }

    #[test]
    fn a_client_learns_when_its_request_is_sent_and_can_withdraw_it_until_then() {
        let mut clients = Clients::default();
        let mut replies = fill(&mut clients, 2, 0);
        assert!(replies[0].dispatch.try_recv().is_err());
        replies[1].dispatch.close();
        assert_eq!(clients.take_ready().len(), 1);
        assert_eq!(replies[0].dispatch.try_recv(), Ok(()));
        let mut repeated = fill(&mut clients, 1, 0);
        assert_eq!(repeated[0].dispatch.try_recv(), Ok(()));
    }

    #[test]
    fn what_nobody_waits_for_is_never_sent() {
        let mut clients = Clients::default();
        drop(fill(&mut clients, 3, 0));
        assert!(clients.take_ready().is_empty());
        assert_eq!((clients.in_flight(), clients.awaited()), (0, 0));
    }

    #[test]
    fn a_request_that_ends_frees_its_place_whether_it_was_sent_or_not() {
        let mut clients = Clients::default();
        let [(sent, mut gone), (waits, mut answered)] = ["a", "b"].map(|key| submission(key, 0));
        let ids = (sent.id, waits.id);
        clients.accept(sent);
        assert_eq!(clients.take_ready().len(), 1);
        clients.accept(waits);
        clients.dropped(&ids.0, Dropped::Gone);
        clients.dropped(&ids.1, Dropped::Answered);
        assert_eq!(gone.try_recv(), Ok(Err(SubmitError::Gone)));
        assert_eq!(answered.try_recv(), Ok(Ok(None)));
        assert!(clients.take_ready().is_empty());
        assert_eq!(
            (
                clients.in_flight,
                clients.in_flight_bytes,
                clients.waiting_bytes
            ),
            (0, 0, 0)
        );
    }

    #[test]
    fn so_many_bytes_are_sent_and_the_rest_waits() {
        let mut clients = Clients::default();
        let replies = fill(&mut clients, 2 * GATEWAY_BYTES / BODY, BODY);
        let first = clients.take_ready().len();
        assert!((GATEWAY_BYTES / BODY - 1..=GATEWAY_BYTES / BODY + 1).contains(&first));
        assert!(clients.waiting() > 0 && !clients.has_more());
        drop(replies);
    }

    #[test]
    fn those_whose_clients_have_gone_make_room() {
        let mut clients = Clients::default();
        let count = ABANDONED_BYTES.div_ceil(submission("100", BODY).0.length);
        let replies = fill(&mut clients, count, BODY);
        assert_eq!(clients.waiting(), count);
        drop(replies);
        let (submission, mut reply) = submission("new", 0);
        clients.accept(submission);
        assert!(reply.try_recv().is_err(), "it waits");
        assert_eq!((clients.waiting(), clients.awaited()), (1, 1));
    }
}
