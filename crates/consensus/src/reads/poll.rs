//! A gateway's count of the signatures for one unordered read.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_proof::Signature;

use crate::{
    Answer, Context, Digest, Fallback, ProvedRead, ReadEnd, ReadResult, ReplicaId, Sequence,
};

#[derive(Debug)]
pub(super) struct Poll {
    sequence: Sequence,
    until: Duration,
    /// The own app's answer and the hash of its leaf, or why there is none.
    own: Option<Result<(Answer, Digest), Fallback>>,
    /// Each member's first reply.
    replies: BTreeMap<ReplicaId, Reply>,
}

#[derive(Debug, Clone, Copy)]
enum Reply {
    Unchecked(Digest, Signature),
    Matching(Signature),
    /// A refusal, another leaf or an invalid signature.
    Useless,
}

impl Poll {
    pub(super) const fn new(sequence: Sequence, until: Duration) -> Self {
        Self {
            sequence,
            until,
            own: None,
            replies: BTreeMap::new(),
        }
    }

    pub(super) fn on_result(&mut self, from: ReplicaId, result: ReadResult) {
        if result.sequence == self.sequence {
            let unchecked = |(leaf, signature)| Reply::Unchecked(leaf, signature);
            let reply = result.signed.map_or(Reply::Useless, unchecked);
            self.replies.entry(from).or_insert(reply);
        }
    }

    pub(super) fn on_own(&mut self, cx: &Context, at: Sequence, own: Result<Answer, Fallback>) {
        if at == self.sequence {
            self.own = Some(own.map(|answer| {
                let leaf = answer.leaf_hash();
                let signed = Reply::Matching(cx.members.sign_read(leaf));
                self.replies.insert(cx.own(), signed);
                (answer, leaf)
            }));
        }
    }

    /// Rules 52 and 53: a proof once k members have signed the own leaf, or the reason for ordering
    /// the request. No more signatures are verified than that takes.
    pub(super) fn conclude(&mut self, cx: &Context) -> Option<ReadEnd> {
        let needed = cx.members.cosigners;
        match &self.own {
            Some(Err(why)) => return Some(Err(*why)),
            Some(Ok((answer, leaf))) => {
                let signatures = matching(cx, &mut self.replies, *leaf, needed);
                if signatures.len() >= needed {
                    let answer = answer.clone();
                    return Some(Ok(ProvedRead { answer, signatures }));
                }
            }
            None => {}
        }
        let useless = self
            .replies
            .values()
            .filter(|it| matches!(it, Reply::Useless));
        if useless.count() + needed > cx.members.n {
            return Some(Err(Fallback::Unmatched));
        }
        cx.has_come(self.until).then_some(Err(Fallback::Timeout))
    }
}

/// The first k valid signatures of a leaf, or all if there are fewer.
fn matching(
    cx: &Context,
    replies: &mut BTreeMap<ReplicaId, Reply>,
    own: Digest,
    needed: usize,
) -> Vec<(ReplicaId, Signature)> {
    let is_matching = |it: &&Reply| matches!(it, Reply::Matching(_));
    let mut valid = replies.values().filter(is_matching).count();
    let mut signatures = Vec::new();
    for (by, reply) in replies {
        if let Reply::Unchecked(leaf, signature) = *reply
            && valid < needed
        {
            let matches = leaf == own && cx.members.has_signed_read(*by, own, &signature);
            valid += usize::from(matches);
            *reply = if matches {
                Reply::Matching(signature)
            } else {
                Reply::Useless
            };
        }
        if let Reply::Matching(signature) = *reply {
            signatures.push((*by, signature));
        }
    }
    signatures
}
