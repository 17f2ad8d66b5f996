//! Rules 82 and 85: the ordered request that makes a restart point, with the members' signatures.
//!
//! It is complete in itself, so its meaning does not depend on where a reader of the log began.
//! Every release refuses the method TRACE in the same way, so it never reaches an app.

use std::collections::BTreeMap;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_behavior::Feature;
use byzantine_consensus::{Body, ExecutionItem, Judgement, Request};
use byzantine_proof::{Chain, Configuration, Membership, ReplicaId, SecretKey, Signature};
use byzantine_recovery::PointRequest;
use byzantine_recovery::directory::Statement;

use crate::message::encode;

const METHOD: &str = "TRACE";
const TARGET: &str = "/.well-known/byzantine/point/1";
const DOMAIN: &str = "byzantine-point/v1\n";

/// A statement with the signature of a member.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Signed {
    /// What the member has signed.
    pub statement: Statement,
    signature: Signature,
}

/// Whether a configuration has requested restart points and agreed skips.
pub fn has_requested_points(configuration: &Configuration) -> bool {
    configuration.http().has(Feature::RequestedPoints)
}

/// Whether a request has the outer form of one for a restart point. It may still be forged.
pub fn is_point_request(request: &Request) -> bool {
    request.method == METHOD && request.target == TARGET
}

/// The request that carries these statements. `nonce` keeps others from taking its key in advance.
pub fn to_request(by_member: &BTreeMap<u8, Signed>, until: u64, nonce: [u8; 16]) -> Request {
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
    let votes = statements.iter().filter_map(Statement::vote).collect();
    Some(PointRequest::Votes(votes, members.weak_quorum()))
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

fn signed_bytes(statement: &Statement, of: &Membership) -> Vec<u8> {
    [DOMAIN.as_bytes(), &encode(&(of.digest(), statement))].concat()
}

impl Signed {
    /// Signs `statement` for the membership `of` with a member's vote key.
    pub fn new(statement: Statement, of: &Membership, key: &SecretKey) -> Self {
        Self {
            statement,
            signature: key.sign(&signed_bytes(&statement, of)),
        }
    }

    /// Whether the signature verifies with the vote key that `member` has in `of`.
    pub fn is_by(&self, member: ReplicaId, of: &Membership) -> bool {
        of.member(member).is_some_and(|it| {
            let signed = signed_bytes(&self.statement, of);
            it.vote.verify_strict(&signed, &self.signature).is_ok()
        })
    }
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::{Place, Sequence, UnixMillis};
    use byzantine_proof::{Digest, HttpSettings};
    use byzantine_recovery::PointVote;
    use byzantine_test_support::members::{key, membership};

    use super::*;

    fn body(request: Request) -> Vec<u8> {
        let Body::Inline(body) = request.body else {
            panic!("the body is short")
        };
        body.to_vec()
    }

    fn adoption(after: u64) -> Statement {
        Statement::Adoption {
            digest: Digest::of(b"files"),
            finished: 5,
            after,
        }
    }

    /// Each statement is signed with the key of its place in `signers`.
    fn request(statements: &[Statement], signers: &[u8], epoch: u64) -> Request {
        let signed = statements.iter().zip(signers);
        let signed = signed.map(|(it, signer)| Signed::new(*it, &membership(epoch), &key(*signer)));
        to_request(&(0..).zip(signed).collect(), 1, [0; 16])
    }

    /// As the call with the ordinal 8.
    fn read(request: Request) -> PointRequest {
        read_of_version(request, byzantine_behavior::LATEST)
    }

    fn read_of_version(request: Request, behavior: u32) -> PointRequest {
        let item = ExecutionItem {
            place: Place {
                sequence: Sequence(3),
                index: 0,
                time: UnixMillis(1),
                until: UnixMillis(2),
            },
            request_id: request.identity(),
            request,
            judgement: Judgement::Call(8),
        };
        let mut http = HttpSettings::placeholder();
        http.behavior = behavior;
        read_point_request(&item, &Chain::new(membership(0), http)).unwrap()
    }

    fn with_body(body: Vec<u8>) -> Request {
        Request {
            body: Body::Inline(body.into()),
            ..request(&[], &[], 0)
        }
    }

    /// Old data: logs of earlier versions have such requests too.
    #[test]
    fn an_adoption_needs_a_quorum_for_its_exact_place_in_any_behavior_version() {
        let adopted = PointRequest::Adoption(Digest::of(b"files"));
        let right = request(&[adoption(7); 3], &[0, 1, 2], 0);
        assert_eq!(read_of_version(right.clone(), 3), adopted);
        assert_eq!(read(right), adopted);
        let wrong = [
            request(&[adoption(7); 2], &[0, 1], 0),
            request(&[adoption(6); 3], &[0, 1, 2], 0),
            request(&[adoption(8); 3], &[0, 1, 2], 0),
            request(&[adoption(7), adoption(7), adoption(6)], &[0, 1, 2], 0),
            request(&[adoption(7); 3], &[0, 1, 1], 0),
            request(&[adoption(7); 3], &[0, 1, 2], 1),
        ];
        for request in wrong {
            assert_eq!(read_of_version(request.clone(), 3), PointRequest::Nothing);
            assert_eq!(read(request), PointRequest::Votes(Vec::new(), 2));
        }
    }

    /// Old data: votes in a log of version 4 make no point.
    #[test]
    fn votes_count_once_for_each_member_and_only_from_behavior_version_5() {
        let votes = [PointVote::demand(4), PointVote::repair(2)];
        let request = request(&votes.map(Statement::Vote), &[0, 1], 0);
        let counted = PointRequest::Votes(votes.to_vec(), 2);
        assert_eq!(read(request.clone()), counted);
        assert_eq!(read_of_version(request, 4), PointRequest::Nothing);

        let signed = Signed::new(Statement::Vote(votes[0]), &membership(0), &key(0));
        let twice = with_body(encode(&vec![(0_u8, signed); 2]));
        assert_eq!(read(twice), PointRequest::Votes(Vec::new(), 2));
    }

    #[test]
    fn the_bytes_in_logs_never_change() {
        let [demand, repair] = [PointVote::demand(4), PointVote::repair(2)].map(Statement::Vote);
        let written = body(request(&[demand, repair, adoption(7)], &[0, 1, 2], 0));
        assert_eq!(
            hex::encode(written),
            include_str!("point_request.hex").trim()
        );
    }

    #[test]
    fn no_edit_of_an_adoption_counts() {
        let mut random = fastrand::Rng::with_seed(7);
        let intact = body(request(&[adoption(7); 3], &[0, 1, 2], 0));
        for _ in 0..300 {
            let (mut body, place) = (intact.clone(), random.usize(..intact.len()));
            match random.u8(..3) {
                0 => body[place] ^= random.u8(1..),
                1 => body.truncate(place),
                _ => body.insert(place, random.u8(..)),
            }
            assert_eq!(read(with_body(body)), PointRequest::Votes(Vec::new(), 2));
        }
    }
}
