//! Whose app answered otherwise, and how. Agreement does not rest on this: it tells people, and
//! tells a sidecar that its own app has gone wrong.
//!
//! A certificate does not wait for the last member, so sequences are kept here for a while after.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::context::Context;
use crate::limits::{COMPARED_BYTES, COMPARED_SEQUENCES, DIFFERENCES};
use crate::outbox::Outbox;
use crate::run::Ran;
use crate::{
    Answer, Ask, Digest, Execution, Frame, Notice, Outcome, ReplicaId, ResultVote, Sequence,
    Settled,
};

#[derive(Debug, Default)]
pub(crate) struct Divergence {
    sequences: BTreeMap<Sequence, Compared>,
}

#[derive(Debug, Default)]
struct Compared {
    /// Place, method and target of each request that the own app was given.
    requests: Vec<(u32, String)>,
    /// Its outcomes, by place.
    ours: Option<Arc<Ran>>,
    /// The certified leaves; `None` for a certified 502, which outvotes no member.
    certified: Option<Vec<Option<Digest>>>,
    /// The first of each member.
    claims: Vec<Claim>,
}

#[derive(Debug)]
struct Claim {
    member: ReplicaId,
    leaves: Vec<Option<Digest>>,
    /// The places at which it differs from ours and its answer was asked for.
    asked: Option<Vec<u8>>,
    judged: bool,
}

impl Divergence {
    pub(crate) fn started(&mut self, execution: &Execution) {
        let lines = execution.items.iter().map(|it| {
            (
                it.index,
                [&it.request.method, " ", &it.request.target].concat(),
            )
        });
        self.sequences
            .entry(execution.sequence)
            .or_default()
            .requests = lines.collect();
    }

    pub(crate) fn on_ran(
        &mut self,
        cx: &Context,
        sequence: Sequence,
        ran: Arc<Ran>,
        out: &mut Outbox,
    ) {
        if let Some(compared) = self.sequences.get_mut(&sequence) {
            let ours = compared.by_place(ran);
            compared.claim(cx.own(), &ours.leaves);
            compared.ours = Some(ours);
            compared.compare(sequence, out);
        }
        self.bound_answers();
    }

    pub(crate) fn on_result(
        &mut self,
        cx: &Context,
        from: ReplicaId,
        result: &ResultVote,
        out: &mut Outbox,
    ) {
        if result.sequence <= cx.last() && result.sequence + COMPARED_SEQUENCES > cx.certified {
            let compared = self.sequences.entry(result.sequence).or_default();
            compared.claim(from, &result.leaves);
            compared.compare(result.sequence, out);
        }
    }

    pub(crate) fn certified(&mut self, settled: &Settled, out: &mut Outbox) {
        let compared = self.sequences.entry(settled.sequence).or_default();
        let leaves = settled
            .answers
            .iter()
            .enumerate()
            .map(|(at, it)| compared.leaf(at, &it.answer));
        compared.certified = Some(leaves.collect());
        compared.compare(settled.sequence, out);
        let old = |at: &Sequence| *at + COMPARED_SEQUENCES <= settled.sequence;
        while let Some(oldest) = self.sequences.first_entry().filter(|it| old(it.key())) {
            oldest.remove();
        }
    }

    /// Tells what differs, if a consistent answer is one that was asked for.
    pub(crate) fn on_answer(
        &mut self,
        from: ReplicaId,
        sequence: Sequence,
        theirs: &Answer,
        out: &mut Outbox,
    ) {
        let compared = self.sequences.get_mut(&sequence);
        if let Some(notice) = compared.and_then(|it| it.difference(from, sequence, theirs)) {
            out.tell(notice);
        }
    }

    pub(crate) fn ours(&self, sequence: Sequence) -> Option<&Arc<Ran>> {
        self.sequences.get(&sequence)?.ours.as_ref()
    }

    fn bound_answers(&mut self) {
        let mut bytes = 0;
        for compared in self.sequences.values_mut().rev() {
            bytes += compared.ours.as_ref().map_or(0, |it| it.bytes);
            compared.ours.take_if(|_| bytes > COMPARED_BYTES);
        }
    }
}

impl Compared {
    /// Spreads the outcomes of a followed sequence, whose 408s and 422s the app was not given.
    fn by_place(&self, ran: Arc<Ran>) -> Arc<Ran> {
        let places = self
            .requests
            .last()
            .map_or(0, |(last, _)| *last as usize + 1);
        if places == ran.outcomes.len() {
            return ran;
        }
        let mut outcomes = vec![Outcome::Lost; places];
        for ((place, _), outcome) in self.requests.iter().zip(&ran.outcomes) {
            outcomes[*place as usize] = outcome.clone();
        }
        Ran::new(outcomes)
    }

    fn claim(&mut self, member: ReplicaId, leaves: &[Option<Digest>]) {
        if self.claims.iter().all(|it| it.member != member) {
            self.claims.push(Claim {
                member,
                leaves: leaves.to_vec(),
                asked: None,
                judged: false,
            });
        }
    }

    fn leaf(&self, index: usize, certified: &Answer) -> Option<Digest> {
        match &self.ours {
            Some(ours)
                if ours
                    .answer(index)
                    .is_some_and(|it| it.leaf == certified.leaf) =>
            {
                ours.leaves[index]
            }
            _ => (!certified.is_verdict()).then(|| certified.leaf_hash()),
        }
    }

    /// Holds each claim once against the own answers, and once against the certified ones.
    fn compare(&mut self, sequence: Sequence, out: &mut Outbox) {
        for claim in &mut self.claims {
            let replica = claim.member;
            if let (Some(ours), None) = (&self.ours, &claim.asked) {
                let places: Vec<u8> = claim.differences(&ours.leaves).take(DIFFERENCES).collect();
                if !places.is_empty() {
                    out.send(replica, Frame::Ask(Ask::Answers(sequence, places.clone())));
                }
                claim.asked = Some(places);
            }
            if let (Some(certified), false) = (&self.certified, claim.judged) {
                claim.judged = true;
                if let Some(index) = claim.differences(certified).next().map(u32::from) {
                    out.tell(Notice::Outvoted {
                        replica,
                        sequence,
                        index,
                    });
                }
            }
        }
    }

    fn difference(
        &mut self,
        replica: ReplicaId,
        sequence: Sequence,
        theirs: &Answer,
    ) -> Option<Notice> {
        let claim = self.claims.iter_mut().find(|it| it.member == replica)?;
        let (asked, leaf) = (claim.asked.as_mut()?, Some(theirs.leaf_hash()));
        let place = asked.remove(
            asked
                .iter()
                .position(|at| claim.leaves[usize::from(*at)] == leaf)?,
        );
        let (index, request) = self
            .requests
            .iter()
            .find(|(at, _)| *at == u32::from(place))?
            .clone();
        let (ours, theirs) = (
            self.ours.as_ref()?.answer(place.into())?.clone(),
            theirs.clone(),
        );
        Some(Notice::Differs {
            replica,
            sequence,
            index,
            request,
            ours,
            theirs,
        })
    }
}

impl Claim {
    fn differences(&self, others: &[Option<Digest>]) -> impl Iterator<Item = u8> {
        let pairs = (0..=u8::MAX).zip(self.leaves.iter().zip(others));
        pairs.filter_map(|(at, (one, other))| ((*one)? != (*other)?).then_some(at))
    }
}
