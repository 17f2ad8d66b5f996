//! Rules 82 and 85: the ordered request that makes a restart point, with the members' signatures.
//!
//! It is complete in itself, so its meaning does not depend on where a reader of the log began.
//! Every release refuses the method TRACE in the same way, so it never reaches an app.

use std::collections::BTreeMap;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_consensus::{Body, ExecutionItem, Judgement, Request};
use byzantine_proof::{Chain, Configuration, Digest, Membership, ReplicaId, SecretKey, Signature};
use byzantine_recovery::{PointRequest, Wish};

const METHOD: &str = "TRACE";
const TARGET: &str = "/.well-known/byzantine/point/1";
const DOMAIN: &str = "byzantine-point/v1\n";

/// The first behavior version with requested restart points and agreed skips.
const REQUESTED_POINTS: u32 = 5;

/// What a member signs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(crate) enum Statement {
    Wish(Wish),
    /// The service continues from kept files. It counts only as the call after `after`, so no
    /// write can be acknowledged between the signer's check and the adoption.
    Adoption {
        digest: Digest,
        finished: u64,
        after: u64,
    },
}

/// A statement with the signature of a member.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(crate) struct Signed {
    pub(crate) statement: Statement,
    signature: Signature,
}

/// Whether a configuration has requested restart points and agreed skips.
pub(crate) fn has_requested_points(configuration: &Configuration) -> bool {
    configuration.http().behavior >= REQUESTED_POINTS
}

/// Whether a request has the outer form of one for a restart point. It may still be forged.
pub(crate) fn is_point_request(request: &Request) -> bool {
    request.method == METHOD && request.target == TARGET
}

/// The request that carries these statements. `nonce` keeps others from taking its key in advance.
pub(crate) fn to_request(by_member: &BTreeMap<u8, Signed>, until: u64, nonce: [u8; 16]) -> Request {
    Request {
        method: METHOD.to_owned(),
        target: TARGET.to_owned(),
        headers: Vec::new(),
        body: Body::Inline(encode(&Vec::from_iter(by_member)).into()),
        key: format!("until-{until:013}-point-{}", hex::encode(nonce)),
    }
}

/// Rules 82 and 85: what an ordered call means for restart points. `None` if it is no request for one.
pub fn read_point_request(item: &ExecutionItem, chain: &Chain) -> Option<PointRequest> {
    if !is_point_request(&item.request) {
        return None;
    }
    let configuration = chain.at(item.place.sequence.0);
    let members = configuration.membership();
    let statements = statements(&item.request, members).unwrap_or_default();
    if let Some(first @ Statement::Adoption { digest, after, .. }) = statements.first()
        && item.judgement == Judgement::Call(after.saturating_add(1))
        && statements.iter().filter(|it| *it == first).count() >= members.order_quorum()
    {
        return Some(PointRequest::Adoption(*digest));
    }
    if !has_requested_points(configuration) {
        return Some(PointRequest::Nothing);
    }
    let wishes = statements.iter().filter_map(Statement::wish).collect();
    Some(PointRequest::Wishes(wishes, members.weak_quorum()))
}

/// One statement for each member that has signed one. `None` if anything in the request is wrong.
fn statements(request: &Request, of: &Membership) -> Option<Vec<Statement>> {
    let Body::Inline(body) = &request.body else {
        return None;
    };
    let all: Vec<(u8, Signed)> = borsh::from_slice(body).ok()?;
    let is_valid = all.is_sorted_by(|one, next| one.0 < next.0)
        && all.iter().all(|(id, it)| it.is_by(ReplicaId(*id), of));
    is_valid.then(|| all.iter().map(|(_, it)| it.statement).collect())
}

impl Statement {
    pub(crate) const fn wish(&self) -> Option<Wish> {
        match self {
            Self::Wish(wish) => Some(*wish),
            Self::Adoption { .. } => None,
        }
    }

    pub(crate) fn sign(self, of: &Membership, key: &SecretKey) -> Signed {
        Signed {
            statement: self,
            signature: key.sign(&self.signed_bytes(of)),
        }
    }

    fn signed_bytes(&self, of: &Membership) -> Vec<u8> {
        [DOMAIN.as_bytes(), &encode(&(of.digest(), self))].concat()
    }
}

impl Signed {
    pub(crate) fn is_by(&self, member: ReplicaId, of: &Membership) -> bool {
        of.member(member).is_some_and(|it| {
            let signed = self.statement.signed_bytes(of);
            it.vote.verify_strict(&signed, &self.signature).is_ok()
        })
    }
}

fn encode(value: &impl BorshSerialize) -> Vec<u8> {
    borsh::to_vec(value).expect("writing to memory cannot fail")
}
