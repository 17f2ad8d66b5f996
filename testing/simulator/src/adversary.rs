//! Liars: replicas that run the production core and alter what leaves it.
//!
//! One attack drives all liars of a run, so they collude. A liar signs whatever it wants with its
//! own key, sees everything that reaches it, and can forge nothing. Its frames are such as a link
//! would decode: no list in them is longer than its limit.

mod answers;
mod catalogue;
mod false_entries;
mod false_records;
mod false_ticks;
mod forge_client;
mod forged_views;
mod heard;
mod hoard_certificates;
mod late_copies;
mod near_valid;
mod noise;
mod prepare_at_one;
mod proposals;
mod requests;
mod resolutions;
mod rewriting;
mod sides;
mod simple;
mod spoiled_requests;
mod stale_reads;
mod successors;
mod unasked;
mod views;
mod votes;
mod withheld;

use bytes::Bytes;
use byzantine_consensus::{
    Batch, Frame, Members, Outcome, ReplicaId, Sequence, Signed, Statement, Submitted, UnixMillis,
    View, Vote,
};
use byzantine_proof::Configuration;

use crate::ledger::Proven;
use crate::node::Sent;
use crate::plan::Plan;
use crate::random::Random;
use crate::world::replica_id;

pub use catalogue::AttackKind;
pub use heard::Heard;

/// One way to lie. Whatever is not overridden is honest.
pub trait Attack {
    /// Alters the frames that leave together for one recipient.
    fn frames(&mut self, _: &mut Scene<'_>, _to: ReplicaId, _: &mut Vec<Frame>) {}

    /// How long they are held back, in microseconds.
    fn delay(&mut self, _: &mut Scene<'_>) -> u64 {
        0
    }

    /// How long one of them is held back beyond that.
    fn holds(&mut self, _: &mut Scene<'_>, _: &Frame) -> u64 {
        0
    }

    /// Says more than the core wanted to; called after a turn.
    fn inject(&mut self, _: &mut Scene<'_>) -> Sent {
        Vec::new()
    }

    /// Alters what the liar's own app answered.
    fn outcomes(&mut self, _: &mut Scene<'_>, _: &mut [Outcome]) {}

    /// Alters or withholds what the liar's gateway tells a client.
    fn reply(&mut self, _: &mut Scene<'_>, proven: Proven) -> Option<Proven> {
        Some(proven)
    }

    /// Whether the liar gives a reconfiguration proof to a replica that asks for it.
    fn gives_proof(&mut self, _: &mut Scene<'_>, _to: ReplicaId) -> bool {
        true
    }
}

/// What a liar knows as it speaks.
pub struct Scene<'a> {
    pub me: ReplicaId,
    /// The plan, with the sizes of the configuration that the liar is in.
    pub plan: &'a Plan,
    pub configuration: &'a Configuration,
    /// The texts of the successors that administrators have offered.
    pub offered: Vec<&'a str>,
    /// Where its own core stands.
    pub view: View,
    pub certified: Sequence,
    pub keys: &'a Members,
    pub random: &'a mut Random,
    pub heard: &'a Heard,
    pub clock: UnixMillis,
}

impl Scene<'_> {
    fn primary(&self) -> ReplicaId {
        self.view.primary(self.plan.options.members)
    }

    fn is_primary(&self) -> bool {
        self.primary() == self.me
    }

    fn is_liar(&self, member: ReplicaId) -> bool {
        self.plan.liars.contains(&usize::from(member.0))
    }

    /// The members that do not lie.
    fn honest(&self) -> impl Iterator<Item = ReplicaId> + Clone {
        (0..self.plan.options.members)
            .map(replica_id)
            .filter(|id| !self.is_liar(*id))
    }

    /// One of them, the same for the same number.
    fn chosen(&self, number: u64) -> ReplicaId {
        let place = usize::from(number.to_le_bytes()[0]) % self.honest().count();
        self.honest()
            .nth(place)
            .expect("the place is below their count")
    }

    fn anyone(&mut self) -> ReplicaId {
        let number = self.random.number();
        self.chosen(number)
    }

    fn sign<T: Statement>(&self, body: T) -> Signed<T> {
        self.keys.sign(self.me, body)
    }

    /// Puts a valid signature under an altered frame, if that is in this liar's name.
    fn sign_again(&self, frame: &mut Frame) {
        match frame {
            Frame::PrePrepare(signed, _) | Frame::Prepare(signed) => self.own(signed),
            Frame::Suspect(signed) => self.own(signed),
            Frame::Result(signed) => self.own(signed),
            Frame::Promise(signed) => self.own(signed),
            Frame::ViewChange(signed) => self.own(signed),
            Frame::NewView(signed) => self.own(signed),
            _ => {}
        }
    }

    fn own<T: Statement + Clone>(&self, signed: &mut Signed<T>) {
        if signed.sender == self.me {
            *signed = self.sign(signed.body.clone());
        }
    }

    /// A PRE-PREPARE in this liar's view.
    fn propose(&self, batch: &Batch) -> Frame {
        let (view, sequence, digest) = (self.view, batch.sequence, batch.id().digest);
        Frame::PrePrepare(
            self.sign(Vote {
                view,
                sequence,
                digest,
            }),
            batch.encode(),
        )
    }

    /// Requests as if clients had brought them just now.
    fn submitted(&self, requests: impl IntoIterator<Item = Bytes>) -> Vec<Submitted> {
        let since = self.clock;
        requests
            .into_iter()
            .map(|request| Submitted { since, request })
            .collect()
    }

    fn requests(&self, requests: impl IntoIterator<Item = Bytes>) -> Frame {
        Frame::Requests(self.submitted(requests))
    }
}

/// Whether a member is in the half that an equivocating liar tells something else.
const fn second_half(member: ReplicaId) -> bool {
    member.0 % 2 == 1
}

/// What a PRE-PREPARE, PREPARE or COMMIT is for.
const fn vote_of(frame: &mut Frame) -> Option<&mut Vote> {
    match frame {
        Frame::PrePrepare(signed, _) | Frame::Prepare(signed) => Some(&mut signed.body),
        Frame::Commit(vote) => Some(vote),
        _ => None,
    }
}
