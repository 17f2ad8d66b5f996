//! Calls that release `ab6b100` executed, as a migration stores them in the ledger.
//!
//! A replay must send the app what that release sent, so the request's context holds the seed and
//! the host of that time. A faulty gateway could have a request with such a context ordered, so
//! live execution refuses it, and a replay sends it only if its certified leaf is not that refusal.

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_consensus::{Answer, Execution, ExecutionItem, Request, Settled};
use byzantine_proof::{Digest, FieldBlock, RequestBase};

use crate::message::diff::leaf;
use crate::message::problem::{Problem, ProblemKind};

/// Begins the context. A gateway's context begins with the byte 0 or 1.
const MARK: &[u8] = b"ab6b100 ";

/// What the old release told the app besides the request, its time and its ordinal.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct MigratedCall {
    /// The value of `Byzantine-Seed`.
    pub seed: Digest,
    /// The value of `Host`.
    pub host: String,
}

impl MigratedCall {
    /// The values in a request's context; `None` for an ordinary request.
    pub fn of(request: &Request) -> Option<Self> {
        borsh::from_slice(request.context()?.strip_prefix(MARK)?).ok()
    }

    /// Stores these values in a request.
    pub fn mark(&self, request: Request) -> Request {
        let values = borsh::to_vec(self).expect("writing to memory cannot fail");
        request.with_context([MARK, &values].concat())
    }

    /// The `request` line of the leaf of a refused request: the digest of its bytes.
    pub fn refused_digest(request: &Request) -> Digest {
        Digest::of(&request.encode())
    }

    /// The digests of a migrated call that the app executed, from its certified answer. `None` for
    /// any other request.
    pub fn base(request: &Request, certified: &Answer) -> Option<RequestBase> {
        Self::of(request)?;
        let digest = leaf(certified)?.request;
        let block = FieldBlock::parse(std::str::from_utf8(&certified.fields).ok()?).ok()?;
        (digest != Self::refused_digest(request)).then(|| RequestBase {
            text: String::new(),
            digest,
            fields: block.request_fields().clone(),
        })
    }

    /// Keeps such a request from being executed as a new one.
    pub(in crate::message) fn refuse(request: &Request) -> Result<(), Problem> {
        let detail = "The request claims to have been migrated from an earlier release.";
        let refusal = |_| Err(Problem::new(ProblemKind::MalformedRequest, detail));
        Self::of(request).map_or(Ok(()), refusal)
    }
}

/// The digests of a call that release `ab6b100` admitted; today's rules do not apply to it.
pub fn migrated_base(batch: &Execution, item: &ExecutionItem) -> Option<RequestBase> {
    MigratedCall::of(&item.request)?;
    let mut certified = batch.items.iter().zip(batch.recorded.as_ref()?);
    let (_, answer) = certified.find(|(it, _)| it.place == item.place)?;
    MigratedCall::base(&item.request, answer.as_ref()?)
}

/// Whether a sequence has a call that was executed as a migrated one, and not just refused as one.
pub fn is_migrated(settled: &Settled) -> bool {
    let requests = settled.requests.iter().filter_map(|it| Request::decode(it));
    let mut marked = requests.filter(|it| MigratedCall::of(it).is_some());
    marked.any(|request| {
        let (id, mut answers) = (request.identity(), settled.answers.iter());
        let own = answers.find(|it| it.request_id == id);
        own.is_some_and(|it| MigratedCall::base(&request, &it.answer).is_some())
    })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_consensus::{Body, Place, Sequence, UnixMillis};
    use byzantine_proof::{FieldNames, ServiceName};

    use super::*;
    use crate::message::request::RequestRules;
    use crate::message::response::Responder;

    /// Old data: a migrated service has version 1.
    #[test]
    fn a_newly_ordered_request_with_a_chosen_seed_is_neither_executed_nor_replayed() {
        let rules =
            RequestRules::new(FieldNames::default(), 1000).of_version(crate::config::Behavior::V1);
        let responder = Responder::new(ServiceName::parse("a.b.c").unwrap(), rules, []);
        let place = Place {
            sequence: Sequence(1),
            index: 0,
            time: UnixMillis(1),
            until: UnixMillis(2),
        };
        let ordinary = Request {
            method: "POST".into(),
            target: "/".into(),
            headers: Vec::new(),
            body: Body::of(Bytes::new()),
            key: "k".into(),
        };
        assert!(responder.admit(place, &ordinary).is_ok());
        let (seed, host) = (Digest::of(b"chosen"), "a.b".to_owned());
        let forged = MigratedCall { seed, host }.mark(ordinary);
        let refusal = responder.admit(place, &forged).unwrap_err();
        assert_eq!(MigratedCall::base(&forged, &refusal), None);
    }
}
