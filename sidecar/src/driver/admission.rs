//! Requests of this gateway: who waits for which, and how many are abroad.
//!
//! A request is waiting (not sent yet), abroad (sent, not settled) or answered (settled, not
//! certified). Equal requests share one place. All three together are bounded.

use std::collections::BTreeMap;

use byzantine_consensus::limits::{GATEWAY_BYTES, GATEWAY_REQUESTS};
use byzantine_consensus::{Answer, ReplicaId, Request, RequestId, Settlement, Verdict};
use byzantine_proof::TlogProof;
use tokio::sync::oneshot;

use super::turns::{Turn, Turns};
use crate::limits::WAITING_BYTES;
use crate::submission::{Certified, NotAccepted, Reply, Submission, SubmitError};

/// Requests that may wait until fewer are abroad.
const WAITING: usize = 4096;

/// Clients that may wait for one request.
const REPLIES: usize = 64;

type ReplySender = oneshot::Sender<Reply>;

/// All requests that somebody here waits for.
#[derive(Debug, Default)]
pub(super) struct Admission {
    pending: BTreeMap<RequestId, Pending>,
    waiting: Turns,
    answered: Vec<RequestId>,
    waiting_bytes: usize,
    abroad: usize,
    abroad_bytes: usize,
}

#[derive(Debug)]
struct Pending {
    replies: Vec<ReplySender>,
    length: usize,
    stage: Stage,
}

impl Pending {
    fn is_awaited(&self) -> bool {
        self.replies.iter().any(|reply| !reply.is_closed())
    }
}

#[derive(Debug)]
enum Stage {
    Waiting(Request),
    Abroad(Turn),
    Answered { answer: Answer, position: u64 },
}

impl Admission {
    /// Takes a request whose answer the ledger does not have.
    pub(super) fn accept(&mut self, submission: Submission) {
        let Submission {
            request,
            id,
            client,
            length,
            reply,
            ..
        } = submission;
        if self.is_full() {
            self.drop_unawaited();
        }
        if let Some(pending) = self.pending.get_mut(&id) {
            if pending.replies.len() < REPLIES {
                pending.replies.push(reply);
            } else {
                refuse(reply, NotAccepted::QueueFull);
            }
        } else if !self.is_full() {
            self.waiting.push(client, id, request.body.len());
            self.waiting_bytes += length;
            let pending = Pending {
                replies: vec![reply],
                length,
                stage: Stage::Waiting(request),
            };
            self.pending.insert(id, pending);
        } else {
            refuse(reply, NotAccepted::QueueFull);
        }
    }

    fn is_full(&self) -> bool {
        self.waiting.len() >= WAITING || self.waiting_bytes >= WAITING_BYTES
    }

    /// Those that nobody waits for any more were never sent: they make room.
    fn drop_unawaited(&mut self) {
        let (pending, bytes) = (&mut self.pending, &mut self.waiting_bytes);
        self.waiting.retain(|id| {
            let awaited = pending.get(id).is_some_and(Pending::is_awaited);
            if !awaited {
                *bytes -= pending.remove(id).map_or(0, |pending| pending.length);
            }
            awaited
        });
    }

    /// The requests that may go abroad now.
    pub(super) fn admit(&mut self) -> Vec<Request> {
        let mut admitted = Vec::new();
        while self.has_more() {
            let Some((id, turn)) = self.waiting.pop() else {
                break;
            };
            match self.send(&id, turn) {
                Some(request) => admitted.push(request),
                None => self.waiting.end(turn, 0),
            }
        }
        admitted
    }

    /// A request whose turn it is; `None` where another gateway has had it ordered, or nobody waits
    /// for it any more.
    fn send(&mut self, id: &RequestId, turn: Turn) -> Option<Request> {
        let pending = self.pending.get_mut(id)?;
        self.waiting_bytes -= pending.length;
        if !matches!(pending.stage, Stage::Waiting(_)) {
            return None;
        }
        if !pending.is_awaited() {
            self.pending.remove(id);
            return None;
        }
        let (length, stage) = (pending.length, &mut pending.stage);
        let Stage::Waiting(request) = std::mem::replace(stage, Stage::Abroad(turn)) else {
            return None;
        };
        self.abroad_bytes += length;
        self.abroad += 1;
        Some(request)
    }

    /// Notes the answers of a settled sequence. That another gateway has no room is no answer here:
    /// the request waits on in this one's name.
    pub(super) fn settle(&mut self, own: ReplicaId, settlement: &Settlement) {
        for (settled, position) in settlement.answers.iter().zip(settlement.size_before..) {
            let elsewhere = settled.gateway != own;
            if elsewhere && matches!(settled.verdict, Verdict::Limit(_)) {
                continue;
            }
            let id = settled.request_id;
            let Some(pending) = self.pending.get_mut(&id) else {
                continue;
            };
            let answer = settled.answer.clone();
            let before =
                std::mem::replace(&mut pending.stage, Stage::Answered { answer, position });
            match before {
                Stage::Abroad(turn) => {
                    self.waiting.end(turn, settled.answer.content_length());
                    self.abroad -= 1;
                    self.abroad_bytes -= pending.length;
                }
                Stage::Answered { .. } => continue,
                Stage::Waiting(_) => {}
            }
            self.answered.push(id);
        }
    }

    /// Answers everybody whose leaf `prove` can prove; returns how many.
    pub(super) fn certify<E>(
        &mut self,
        mut prove: impl FnMut(&Answer, u64) -> Result<Option<TlogProof>, E>,
    ) -> Result<u64, E> {
        let mut replied = 0;
        for id in std::mem::take(&mut self.answered) {
            let Some(Pending {
                stage: Stage::Answered { answer, position },
                ..
            }) = self.pending.get(&id)
            else {
                continue;
            };
            let Some(proof) = prove(answer, *position)? else {
                self.answered.push(id);
                continue;
            };
            let (answer, position) = (answer.clone(), *position);
            let certified = Certified {
                answer,
                position,
                proof,
            };
            replied += self.reply(&id, &certified);
        }
        Ok(replied)
    }

    /// Whether more may go abroad now.
    pub(super) fn has_more(&self) -> bool {
        let room = self.abroad < GATEWAY_REQUESTS && self.abroad_bytes < GATEWAY_BYTES;
        room && self.waiting.is_ready()
    }

    /// Requests not sent yet.
    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Requests sent and not settled.
    pub(super) fn abroad(&self) -> usize {
        self.abroad
    }

    /// Requests for which somebody waits.
    pub(super) fn awaited(&self) -> usize {
        let pending = self.pending.values();
        pending.filter(|pending| pending.is_awaited()).count()
    }

    fn reply(&mut self, id: &RequestId, certified: &Certified) -> u64 {
        let Some(pending) = self.pending.remove(id) else {
            return 0;
        };
        let sent = pending.replies.into_iter();
        // A client that has gone is no error.
        let sent = sent.filter_map(|reply| reply.send(Ok(Some(certified.clone()))).ok());
        sent.count() as u64
    }
}

pub(super) fn refuse(reply: ReplySender, cause: NotAccepted) {
    // A client that has gone needs no refusal.
    let _ = reply.send(Err(SubmitError::NotAccepted(cause)));
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use byzantine_consensus::{KeySource, Limit, Sequence, SettledAnswer, UnixMillis};
    use byzantine_proof::Digest;

    type Replied = oneshot::Receiver<Reply>;

    fn submission(key: &str, body: usize) -> (Submission, Replied) {
        let request = Request {
            method: "POST".to_owned(),
            target: "/".to_owned(),
            headers: Vec::new(),
            body: Bytes::from(vec![b'x'; body]).into(),
            key: key.to_owned(),
            key_source: KeySource::Client,
        };
        let (reply, answer) = oneshot::channel();
        let submission = Submission {
            id: request.id(),
            key_hash: request.key_hash().unwrap(),
            client: std::net::Ipv4Addr::LOCALHOST.into(),
            length: request.encode().len(),
            request,
            reply,
        };
        (submission, answer)
    }

    /// A long body, as long as it does not lie apart.
    const BODY: usize = 8_000;

    fn fill(admission: &mut Admission, count: usize, body: usize) -> Vec<Replied> {
        let keys = 0..count;
        let accept = |key: usize| {
            let (submission, reply) = submission(&key.to_string(), body);
            admission.accept(submission);
            reply
        };
        keys.map(accept).collect()
    }

    #[test]
    fn as_many_as_the_quota_go_abroad_and_the_rest_waits() {
        let mut admission = Admission::default();
        let _replies = fill(&mut admission, GATEWAY_REQUESTS + 10, 0);
        assert_eq!(admission.admit().len(), GATEWAY_REQUESTS);
        assert_eq!(
            (admission.abroad(), admission.waiting()),
            (GATEWAY_REQUESTS, 10)
        );
        assert!(admission.admit().is_empty() && !admission.has_more());
    }

    #[test]
    fn beyond_the_limit_requests_are_refused_at_once() {
        let mut admission = Admission::default();
        let mut replies = fill(&mut admission, WAITING + 1, 0);
        let last = replies.pop().unwrap().try_recv().unwrap();
        assert_eq!(last, Err(SubmitError::NotAccepted(NotAccepted::QueueFull)));
        assert!(replies[0].try_recv().is_err());
    }

    #[test]
    fn equal_requests_share_one_place() {
        let mut admission = Admission::default();
        let (first, _one) = submission("k", 0);
        let (second, _two) = submission("k", 0);
        admission.accept(first);
        admission.accept(second);
        assert_eq!(admission.admit().len(), 1);
        assert_eq!(admission.awaited(), 1);
    }

    #[test]
    fn what_nobody_waits_for_is_never_sent() {
        let mut admission = Admission::default();
        drop(fill(&mut admission, 3, 0));
        assert!(admission.admit().is_empty());
        assert_eq!((admission.abroad(), admission.awaited()), (0, 0));
    }

    /// A sequence in which a request meets the limit of a gateway.
    fn limited_by(gateway: ReplicaId, id: RequestId) -> Settlement {
        let limit = Limit {
            gateway,
            keys: 1,
            seconds: 1,
        };
        let answer = Answer {
            leaf: Bytes::new(),
            fields: Bytes::new(),
            content: Bytes::new(),
        };
        let settled = SettledAnswer {
            request_id: id,
            key_hash: Digest::of(b"k"),
            verdict: Verdict::Limit(limit),
            gateway,
            expires: UnixMillis(0),
            answer,
        };
        Settlement {
            sequence: Sequence(1),
            time: UnixMillis(0),
            batch: Bytes::new(),
            requests: vec![],
            commit_certificate: Bytes::new(),
            answers: vec![settled],
            batch_leaf: Bytes::new(),
            size_before: 0,
            size: 2,
            root: Digest::of(b""),
            ordinal: 0,
            forgotten: Sequence(0),
        }
    }

    #[test]
    fn only_the_own_limit_is_an_answer() {
        let mut admission = Admission::default();
        let (submission, _reply) = submission("k", 0);
        let id = submission.id;
        admission.accept(submission);
        assert_eq!(admission.admit().len(), 1);
        admission.settle(ReplicaId(1), &limited_by(ReplicaId(0), id));
        assert_eq!((admission.abroad(), admission.answered.len()), (1, 0));
        admission.settle(ReplicaId(1), &limited_by(ReplicaId(1), id));
        assert_eq!((admission.abroad(), admission.answered.len()), (0, 1));
    }

    #[test]
    fn so_many_bytes_go_abroad_and_the_rest_waits() {
        let mut admission = Admission::default();
        let replies = fill(&mut admission, 2 * GATEWAY_BYTES / BODY, BODY);
        let first = admission.admit().len();
        assert!((GATEWAY_BYTES / BODY - 1..=GATEWAY_BYTES / BODY + 1).contains(&first));
        assert!(admission.waiting() > 0 && !admission.has_more());
        drop(replies);
    }

    #[test]
    fn those_whose_clients_have_gone_make_room() {
        let mut admission = Admission::default();
        drop(fill(&mut admission, WAITING_BYTES / BODY + 1, BODY));
        let (submission, mut reply) = submission("new", 0);
        admission.accept(submission);
        assert!(reply.try_recv().is_err(), "it waits");
        assert_eq!((admission.waiting(), admission.awaited()), (1, 1));
    }
}
