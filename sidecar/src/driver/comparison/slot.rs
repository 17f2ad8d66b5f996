//! The answers of one sequence. Each member's claim is held once against the own answers, and once
//! against the certified ones.

mod splits;

use std::collections::BTreeMap;

use byzantine_base::message::diff::{differ_only_in_order, differences, leaf};
use byzantine_base::message::request::is_safe;
use byzantine_base::telemetry::status::Divergence;
use byzantine_consensus::{Answer, Ask, ExecutionItem, Frame, Judgement, Outcome, Sequence};
use byzantine_proof::{Digest, LeafKind, ReplicaId};
use byzantine_recovery::differences::Event;

use super::Effect;

/// The most answers of one member that are fetched to show people what differs.
pub(super) const DIFFERENCES: usize = 8;

/// Hashes by place; `None` where there is nothing to compare.
type Leaves = Vec<Option<Digest>>;

pub(super) struct Slot {
    own: ReplicaId,
    sequence: Sequence,
    reported: splits::Reported,
    /// Place, method and target of each request that the own app was given.
    requests: Vec<(u32, String)>,
    /// Those that are calls.
    calls: Vec<Call>,
    /// Once a member has differed from the own answers: how many claims have been reviewed.
    reviewed: Option<usize>,
    /// The places of those that ran on readers.
    reads: Vec<u32>,
    /// Its outcomes, by place.
    ours: Vec<Outcome>,
    /// What they take of memory.
    bytes: usize,
    certified: Option<Leaves>,
    /// The first of each member.
    claims: BTreeMap<ReplicaId, Claim>,
    /// The places at which a member's answer differs from ours and has not come yet.
    awaited: BTreeMap<ReplicaId, Vec<u8>>,
}

struct Call {
    place: usize,
    ordinal: u64,
    is_write: bool,
    /// How many members have shown another response than a 5xx, if the own one is that.
    executed_by: usize,
}

impl Call {
    fn on_write(&self) -> Option<Event> {
        self.is_write.then_some(Event::OnWrite(self.ordinal))
    }
}

struct Claim {
    leaves: Leaves,
    judged: bool,
}

impl Slot {
    pub(super) fn new(own: ReplicaId, sequence: Sequence) -> Self {
        Self {
            own,
            sequence,
            reported: splits::Reported::default(),
            requests: Vec::new(),
            calls: Vec::new(),
            reviewed: None,
            reads: Vec::new(),
            ours: Vec::new(),
            bytes: 0,
            certified: None,
            claims: BTreeMap::new(),
            awaited: BTreeMap::new(),
        }
    }

    pub(super) fn started(&mut self, items: &[ExecutionItem], reads: Vec<u32>) {
        self.reads = reads;
        let line = |it: &ExecutionItem| [&it.request.method, " ", &it.request.target].concat();
        self.requests = items.iter().map(|it| (it.place.index, line(it))).collect();
        let call = |it: &ExecutionItem| match it.judgement {
            Judgement::Call(ordinal) => Some(Call {
                place: it.place.index as usize,
                ordinal,
                is_write: !is_safe(&it.request.method),
                executed_by: 0,
            }),
            _ => None,
        };
        self.calls = items.iter().filter_map(call).collect();
    }

    /// Puts outcomes in their places. Of a followed sequence the app is not given 408s and 422s.
    pub(super) fn ran(&mut self, outcomes: &[Outcome]) {
        self.ours = Vec::with_capacity(outcomes.len());
        for ((place, _), outcome) in self.requests.iter().zip(outcomes) {
            self.ours.resize(*place as usize, None);
            self.ours.push(outcome.clone());
        }
        self.bytes = self.ours.iter().flatten().map(length).sum();
    }

    pub(super) fn claim(&mut self, member: ReplicaId, leaves: Leaves) {
        let judged = false;
        self.claims
            .entry(member)
            .or_insert(Claim { leaves, judged });
    }

    /// Hashes the own leaves, unless a RESULT has named them.
    pub(super) fn claim_ours(&mut self) {
        if !self.ours.is_empty() && !self.claims.contains_key(&self.own) {
            self.claim(
                self.own,
                self.ours
                    .iter()
                    .map(|it| it.as_ref().map(Answer::leaf_hash))
                    .collect(),
            );
        }
    }

    pub(super) fn certified<'a>(&mut self, answers: impl Iterator<Item = &'a Answer>) {
        self.claim_ours();
        let leaves = answers.enumerate().map(|(at, it)| self.hash(at, it));
        self.certified = Some(leaves.collect());
    }

    /// Asks members for answers that differ from ours.
    pub(super) fn ask(&mut self, effects: &mut Vec<Effect>) {
        let Some(ours) = self.claims.get(&self.own).filter(|_| !self.ours.is_empty()) else {
            return;
        };
        for (member, claim) in &self.claims {
            self.awaited.entry(*member).or_insert_with(|| {
                let places: Vec<u8> = claim.differences(&ours.leaves).take(DIFFERENCES).collect();
                if !places.is_empty() {
                    self.reviewed.get_or_insert(0);
                    let ask = Ask::Answers(self.sequence, places.clone());
                    effects.push(Effect::Send(*member, Frame::Ask(ask)));
                }
                places
            });
        }
    }

    /// Rule 89: holds the own answers against the members', and once against the certified ones.
    pub(super) fn review(&mut self, weak_quorum: usize, findings: &mut Vec<Event>) {
        let Some(ours) = self.claims.get(&self.own) else {
            return;
        };
        let leaf = |of: &Leaves, call: &Call| *of.get(call.place)?;
        let differs = |of: &Leaves, call: &Call| {
            let both = leaf(of, call).zip(leaf(&ours.leaves, call));
            both.is_some_and(|(theirs, ours)| theirs != ours)
        };
        let mut tell = |event| findings.push(event);
        let claims = self.claims.len();
        if (self.reviewed.as_mut()).is_some_and(|it| std::mem::replace(it, claims) < claims) {
            for call in &self.calls {
                let opposed = self.opposed(call, weak_quorum);
                if opposed & bit(self.own) != 0 {
                    tell(Event::Opposed(call.ordinal));
                    call.on_write().into_iter().for_each(&mut tell);
                }
                if opposed != 0 {
                    tell(Event::Split(call.ordinal, opposed, weak_quorum));
                }
            }
        }
        let certified = self.certified.as_ref().filter(|_| !ours.judged);
        let (Some(certified), Some(first), Some(last)) =
            (certified, self.calls.first(), self.calls.last())
        else {
            return;
        };
        let is_given =
            |it| leaf(certified, it).is_none_or(|hash| leaf(&ours.leaves, it) == Some(hash));
        tell(Event::Compared(
            first.ordinal,
            last.ordinal,
            self.calls.iter().all(is_given),
        ));
        for call in self.calls.iter().filter(|it| differs(certified, it)) {
            tell(Event::Outvoted(call.ordinal));
            call.on_write().into_iter().for_each(&mut tell);
        }
    }

    /// A bit for each member from whose response to this call f+1 differ.
    fn opposed(&self, call: &Call, weak_quorum: usize) -> u64 {
        let claims = self.claims.iter();
        let given =
            claims.filter_map(|(member, it)| Some((*member, (*it.leaves.get(call.place)?)?)));
        let others = |leaf| given.clone().filter(|it| it.1 != leaf).count();
        let opposed = given.clone().filter(|it| others(it.1) >= weak_quorum);
        opposed.fold(0, |all, it| all | bit(it.0))
    }

    /// Rule 93: counts a member's differing answer at this index, and tells once that f+1 members have
    /// executed a write which the own app has answered with a 5xx.
    pub(super) fn failure(
        &mut self,
        index: u32,
        theirs: &Answer,
        weak_quorum: usize,
    ) -> Option<Event> {
        let has_failed = |it: &Answer| leaf(it).is_some_and(|it| it.status >= 500);
        let place = index as usize;
        let is_lacking = self.answer(place).is_some_and(has_failed) && !has_failed(theirs);
        let mut writes = self.calls.iter_mut().filter(|it| it.is_write && is_lacking);
        let call = writes.find(|it| it.place == place)?;
        call.executed_by += 1;
        (call.executed_by == weak_quorum).then_some(Event::Failed(call.ordinal))
    }

    /// Names the members whose answers are not the certified ones.
    pub(super) fn judge(&mut self, effects: &mut Vec<Effect>) {
        let Some(certified) = &self.certified else {
            return;
        };
        for (member, claim) in self.claims.iter_mut().filter(|(_, it)| !it.judged) {
            claim.judged = true;
            let places = || claim.differences(certified).map(u32::from);
            let blames_app = |at: &u32| *member != self.own || !self.reads.contains(at);
            effects.extend(match places().find(blames_app) {
                Some(at) => Some(Effect::Outvoted(*member, self.sequence, at)),
                None => (places().next()).map(|at| Effect::ReaderOutvoted(self.sequence, at)),
            });
        }
    }

    /// What differs, if the answer is one that was asked for.
    pub(super) fn difference(&mut self, member: ReplicaId, theirs: &Answer) -> Option<Divergence> {
        let place = self.take_awaited(member, theirs)?;
        let (index, request) = self.requests.iter().find(|it| it.0 == u32::from(place))?;
        let found = differences(self.answer(place.into())?, theirs);
        Some(Divergence {
            replica: member.0,
            sequence: self.sequence.0,
            index: *index,
            request: request.clone(),
            settled: false,
            differs: found.into_iter().next()?,
        })
    }

    /// Whether a member's answer at this index has the parts of the own one in another order.
    pub(super) fn is_reordered(&self, index: u32, theirs: &Answer) -> bool {
        let ours = self.answer(index as usize);
        ours.is_some_and(|ours| differ_only_in_order(ours, theirs))
    }

    pub(super) fn outcomes(&self) -> &[Outcome] {
        &self.ours
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn drop_answers(&mut self) {
        (self.ours, self.bytes) = (Vec::new(), 0);
    }

    fn answer(&self, place: usize) -> Option<&Answer> {
        self.ours.get(place)?.as_ref()
    }

    /// The hash of a certified leaf; `None` for a certified 502, which outvotes no member.
    fn hash(&self, place: usize, certified: &Answer) -> Option<Digest> {
        if self
            .answer(place)
            .is_some_and(|it| it.leaf == certified.leaf)
        {
            return *self.claims.get(&self.own)?.leaves.get(place)?;
        }
        (leaf(certified)?.kind != LeafKind::Verdict).then(|| certified.leaf_hash())
    }

    fn take_awaited(&mut self, member: ReplicaId, theirs: &Answer) -> Option<u8> {
        let awaited = self.awaited.get_mut(&member).filter(|it| !it.is_empty())?;
        let (claimed, hash) = (&self.claims.get(&member)?.leaves, Some(theirs.leaf_hash()));
        let found = awaited
            .iter()
            .position(|at| claimed[usize::from(*at)] == hash)?;
        theirs.is_consistent().then(|| awaited.remove(found))
    }
}

fn bit(member: ReplicaId) -> u64 {
    1_u64.checked_shl(member.0.into()).unwrap_or(0)
}

impl Claim {
    fn differences(&self, others: &[Option<Digest>]) -> impl Iterator<Item = u8> {
        let pairs = (0..=u8::MAX).zip(self.leaves.iter().zip(others));
        pairs.filter_map(|(at, (one, other))| ((*one)? != (*other)?).then_some(at))
    }
}

fn length(answer: &Answer) -> usize {
    borsh::object_length(answer).expect("counting bytes cannot fail")
}
