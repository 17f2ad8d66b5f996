//! Rule 58: a member's vote for voiding calls, in the form of an ordered request.
//!
//! Every release refuses the method TRACE in the same way, so a vote never reaches an app.

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_consensus::{Body, ExecutionItem, OutcallVote, Request};
use byzantine_proof::{Chain, Membership, ReplicaId, SecretKey, Signature};
use byzantine_recovery::{PointRequest, Position, Vote};

use super::point_request::{is_point_request, read_point_request};
use crate::config::limits::VOTE_LIFETIME_MS;
use crate::message::encode;

const METHOD: &str = "TRACE";
const TARGET: &str = "/.well-known/byzantine/void/1";
const DOMAIN: &str = "byzantine-void/v1\n";

/// Why a member votes. Only votes with the same ground add up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Ground {
    /// The call is a read or has failed, and the member's app has done without it.
    Dispensable,
    /// The member's replay cannot get past the call, and its administrator gives it up.
    Approved,
}

/// A vote with its author.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoidVote {
    /// The member that cast the vote.
    pub member: ReplicaId,
    /// Why the member considers the calls fit to be voided.
    pub ground: Ground,
    /// Which calls the member wants voided.
    pub vote: Vote,
}

#[derive(BorshSerialize, BorshDeserialize)]
struct Statement {
    member: u8,
    ground: Ground,
    invites: bool,
    until: u64,
    calls: Vec<(u64, u32)>,
}

/// Whether a request has the outer form of a vote, or of a request for a restart point. It may
/// still be forged.
pub fn is_vote(request: &Request) -> bool {
    has_form(request) || is_point_request(request)
}

/// What an ordered call means for restart points. `None` if it is meant for the app.
pub fn for_sidecars(item: &ExecutionItem, chain: &Chain) -> Option<PointRequest> {
    let has_outcalls = || chain.at(item.place.sequence.0).outcalls().is_some();
    let is_record = OutcallVote::claimed_by(&item.request).is_some() && has_outcalls();
    let other = (is_record || is_vote(&item.request)).then_some(PointRequest::Nothing);
    read_point_request(item, chain).or(other)
}

fn has_form(request: &Request) -> bool {
    request.method == METHOD && request.target == TARGET
}

impl VoidVote {
    /// `nonce` keeps others from taking the request's idempotency key in advance.
    pub fn to_request(&self, of: &Membership, key: &SecretKey, nonce: [u8; 16]) -> Request {
        let calls = self.vote.calls().iter();
        let statement = Statement {
            member: self.member.0,
            ground: self.ground,
            invites: self.vote.invites(),
            until: self.vote.until(),
            calls: calls.map(|it| (it.sequence(), it.index())).collect(),
        };
        let request_key = format!("until-{:013}-void-{}", statement.until, hex::encode(nonce));
        let signature = key.sign(&statement.signed_bytes(of, &request_key));
        Request {
            method: METHOD.to_owned(),
            target: TARGET.to_owned(),
            headers: Vec::new(),
            body: Body::Inline(encode(&(statement, signature)).into()),
            key: request_key,
        }
    }

    /// Rule 58: the vote in a request that was ordered at this time, if a member has signed it.
    pub fn verify(request: &Request, of: &Membership, time: u64) -> Option<Self> {
        let (true, Body::Inline(body)) = (has_form(request), &request.body) else {
            return None;
        };
        let (statement, signature): (Statement, Signature) = borsh::from_slice(body).ok()?;
        let member = of.member(ReplicaId(statement.member))?;
        let signed = statement.signed_bytes(of, &request.key);
        member.vote.verify_strict(&signed, &signature).ok()?;
        let calls = statement.calls.iter();
        let calls = calls.map(|(sequence, index)| Position::new(*sequence, *index));
        let until = statement.until.min(time.saturating_add(VOTE_LIFETIME_MS));
        Some(Self {
            member: member.id,
            ground: statement.ground,
            vote: Vote::new(calls.collect(), statement.invites, until)?,
        })
    }
}

impl Statement {
    /// With the idempotency key among them, rule 11 discards every copy of a vote.
    fn signed_bytes(&self, of: &Membership, request_key: &str) -> Vec<u8> {
        let signed = (of.digest().to_string(), request_key, self);
        [DOMAIN.as_bytes(), &encode(&signed)].concat()
    }
}

#[cfg(test)]
mod tests {
    use byzantine_test_support::members::{key, membership};

    use super::*;

    const NOW: u64 = 1_800_000_000_000;

    fn vote(member: u8, ground: Ground, call: Position, until: u64) -> VoidVote {
        VoidVote {
            member: ReplicaId(member),
            ground,
            vote: Vote::new([call].into(), true, until).unwrap(),
        }
    }

    fn signed_by(signer: u8) -> (VoidVote, Request) {
        let vote = vote(2, Ground::Approved, Position::new(7, 1), NOW + 1000);
        let request = vote.to_request(&membership(0), &key(signer), [9; 16]);
        (vote, request)
    }

    #[test]
    fn a_stored_vote_is_still_read() {
        let (vote, request) = signed_by(2);
        let stored = include_str!("void_vote.hex").trim();
        assert_eq!(hex::encode(request.encode()), stored);
        assert_eq!(VoidVote::verify(&request, &membership(0), NOW), Some(vote));
    }

    #[test]
    fn a_vote_counts_only_with_its_own_signer_key_and_epoch() {
        assert_eq!(VoidVote::verify(&signed_by(3).1, &membership(0), NOW), None);
        let (_, mut request) = signed_by(2);
        assert_eq!(VoidVote::verify(&request, &membership(1), NOW), None);
        request.key.push('x');
        assert_eq!(VoidVote::verify(&request, &membership(0), NOW), None);
    }

    #[test]
    fn no_vote_outlives_the_limit() {
        let vote = VoidVote::verify(&signed_by(2).1, &membership(0), 5).unwrap();
        assert_eq!(vote.vote.until(), 5 + VOTE_LIFETIME_MS);
    }

    #[test]
    fn no_altered_body_is_a_vote() {
        let ((_, original), members) = (signed_by(2), membership(0));
        let Body::Inline(body) = &original.body else {
            unreachable!()
        };
        for seed in 0..1000 {
            let (mut random, mut bytes) = (fastrand::Rng::with_seed(seed), body.to_vec());
            let at = random.usize(..bytes.len());
            match random.u8(..3) {
                0 => bytes[at] ^= random.u8(1..),
                1 => bytes.truncate(at),
                _ => bytes.insert(at, random.u8(..)),
            }
            let request = Request {
                body: Body::Inline(bytes.into()),
                ..original.clone()
            };
            assert_eq!(VoidVote::verify(&request, &members, NOW), None, "{seed}");
        }
    }
}
