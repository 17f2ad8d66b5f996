//! A client takes the answer to an unordered read: only if it asked for one, and with k signatures.

use byzantine_consensus::{Authority, Membership, ProvedRead, Sequence, Subject, UnixMillis};
use byzantine_proof::ResponseLeaf;

use super::{Clients, Disbelief, Returned};

/// What a gateway tells a client about an unordered read.
#[derive(Debug, Clone)]
pub struct ReadReply {
    pub call: usize,
    pub read: ProvedRead,
    /// The gateway's configuration. A client may hold the policy of any.
    pub configuration: usize,
}

impl Clients {
    pub fn read_reply(
        &mut self,
        reply: &ReadReply,
        now: u64,
        (membership, authority): (&Membership, &dyn Authority),
    ) -> Result<&'static str, Disbelief> {
        let (call, answer) = (&mut self.calls[reply.call], &reply.read.answer);
        if self.waiting[call.client] != Some(reply.call) {
            return Err(Disbelief::Stale);
        }
        let leaf = ResponseLeaf::parse(&String::from_utf8_lossy(&answer.leaf)).ok();
        let is_own = |it: &ResponseLeaf| it.request == call.id.0 && it.key == call.key;
        let leaf = leaf.filter(|it| call.unordered && is_own(it) && answer.is_consistent());
        let leaf = leaf.ok_or(Disbelief::Foreign)?;
        let (subject, signatures) = (Subject::Read(answer.leaf_hash()), &reply.read.signatures);
        if signatures.len() != membership.reply_quorum()
            || !signatures.is_sorted_by(|left, right| left.0 < right.0)
            || !signatures
                .iter()
                .all(|(by, it)| authority.verify(*by, subject, it))
        {
            return Err(Disbelief::Cosignatures);
        }
        call.returned = Some(Returned {
            at: now,
            content: String::from_utf8_lossy(&answer.content).into_owned(),
            kind: leaf.kind,
            position: 0,
            read_at: Some((Sequence(leaf.sequence), UnixMillis(leaf.time_ms))),
        });
        self.waiting[call.client] = None;
        let known = &mut self.known[call.client];
        known.good = Some(known.asked);
        Ok("read served")
    }
}
