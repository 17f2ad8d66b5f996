//! The RESULTs and PROMISEs of one sequence: one of each from a member.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;

use crate::context::Context;
use crate::limits::{PROMISE_BYTES, PROMISED_FIELDS};
use crate::outbox::Outbox;
use crate::run::Ran;
use crate::wire::{agreed_leaves, length, support};
use crate::{
    Digest, Evidence, Frame, Notice, Promise, PromisedAnswer, Record, Rejection, ReplicaId,
    ResultVote, Results, Sequence, Signed,
};

#[derive(Debug, Default)]
pub(super) struct Tally {
    own: Option<Signed<ResultVote>>,
    /// These came on their senders' links. They are checked one by one, until enough agree.
    unchecked: VecDeque<Signed<ResultVote>>,
    /// Checked, of distinct members. They never change once they agree.
    results: Vec<Signed<ResultVote>>,
    /// The leaves on which they agree, and since when.
    agreed: Option<(Vec<Digest>, Duration)>,
    /// Since when n−f are here.
    enough_since: Option<Duration>,
    promises: Vec<Signed<Promise>>,
}

impl Tally {
    /// Rule 13: sends RESULT once the answers are on disk. After a restart it is made from these,
    /// so it never differs.
    pub(super) fn send_result(
        &mut self,
        cx: &Context,
        sequence: Sequence,
        ran: &Ran,
        out: &mut Outbox,
    ) {
        if self.own.is_some() || !cx.votes {
            return;
        }
        let signed = cx.sign(ResultVote {
            sequence,
            leaves: ran.leaves.clone(),
        });
        out.bind(
            Record::Ran(sequence, ran.outcomes.clone()),
            Frame::Result(signed.clone()),
        );
        if self.result_of(cx.own()).is_none() {
            self.unchecked.push_front(signed.clone());
        }
        self.own = Some(signed);
    }

    pub(super) fn on_result(&mut self, signed: Signed<ResultVote>, out: &mut Outbox) {
        match self.result_of(signed.sender) {
            None => self.unchecked.push_back(signed),
            Some(first) if *first == signed.body => {}
            Some(_) => out.equivocated(signed.sender, signed.body.sequence, "RESULT"),
        }
    }

    fn result_of(&self, member: ReplicaId) -> Option<&ResultVote> {
        let mut all = self.results.iter().chain(&self.unchecked);
        all.find(|it| it.sender == member).map(|it| &it.body)
    }

    /// Takes RESULTs that agree in place of those that are here: a liar may have told this replica
    /// something else than it told the others.
    pub(super) fn replace(&mut self, results: Results) {
        self.unchecked.clear();
        self.results = results.0;
    }

    /// Checks RESULTs until they agree on so many answers, and journals those that do.
    pub(super) fn count(
        &mut self,
        cx: &Context,
        sequence: Sequence,
        answers: usize,
        out: &mut Outbox,
    ) {
        while self.agreed.is_none() {
            if let Some(leaves) = agreed_leaves(&self.results, answers, cx.members.quorum()) {
                self.agreed = Some((leaves, cx.now.monotonic));
                out.write(Record::Results(sequence, Results(self.results.clone())));
            } else if let Some(next) = self.unchecked.pop_front() {
                match (next.sender != cx.own()).then(|| cx.members.check(&next)) {
                    Some(Err(why)) => out.reject(next.sender, why, "RESULT"),
                    _ => self.results.push(next),
                }
            } else {
                return;
            }
        }
    }

    pub(super) fn agreed(&self) -> Option<&[Digest]> {
        self.agreed.as_ref().map(|(leaves, _)| &leaves[..])
    }

    /// Rule 17: sends PROMISE if n−f RESULTs have not agreed for long, or never can.
    pub(super) fn promise_if_stuck(
        &mut self,
        cx: &Context,
        sequence: Sequence,
        ran: &Ran,
        out: &mut Outbox,
    ) {
        let stuck = self.agreed.is_none() && self.results.len() >= cx.members.correct();
        if !stuck || self.own.is_none() || self.promise_of(cx.own()).is_some() {
            return;
        }
        let since = *self.enough_since.get_or_insert(cx.now.monotonic);
        let missing = cx.members.all() - self.results.len();
        let hopeless =
            (0..ran.leaves.len()).any(|at| self.most(at) + missing < cx.members.quorum());
        if hopeless || cx.has_come(since + cx.short_timeout()) {
            let (leaves, answers) = (ran.leaves.clone(), self.open_answers(cx, ran));
            let signed = cx.sign(Promise {
                sequence,
                leaves,
                answers,
            });
            out.bind(
                Record::Promised(signed.clone()),
                Frame::Promise(signed.clone()),
            );
            out.tell(Notice::Promised { sequence });
            self.promises.push(signed);
        }
    }

    /// How many RESULTs name the commonest leaf of an answer.
    fn most(&self, index: usize) -> usize {
        support(&self.results, index)
            .map(|(_, count)| count)
            .max()
            .unwrap_or(0)
    }

    fn open_answers(&self, cx: &Context, ran: &Ran) -> Vec<PromisedAnswer> {
        let open = (0..=u8::MAX)
            .zip(&ran.outcomes)
            .filter_map(|(index, outcome)| {
                let answer = outcome
                    .answer()
                    .filter(|_| self.most(index.into()) < cx.members.quorum())?;
                let short = answer.fields.len() <= PROMISED_FIELDS;
                let fields = if short {
                    answer.fields.clone()
                } else {
                    Bytes::new()
                };
                Some(PromisedAnswer {
                    index,
                    leaf: answer.leaf.clone(),
                    fields,
                })
            });
        let mut bytes = 0;
        let fits = |answer: &PromisedAnswer| {
            bytes += length(answer);
            bytes <= PROMISE_BYTES
        };
        open.take_while(fits).collect()
    }

    pub(super) fn on_promise(
        &mut self,
        cx: &Context,
        signed: Signed<Promise>,
        out: &mut Outbox,
    ) -> Result<(), Rejection> {
        match self.promise_of(signed.sender) {
            Some(first) if first.body == signed.body => {}
            Some(_) => out.equivocated(signed.sender, signed.body.sequence, "PROMISE"),
            None if !signed.body.is_sound() => return Err(Rejection::Malformed),
            None => {
                cx.members.check(&signed)?;
                self.promises.push(signed);
            }
        }
        Ok(())
    }

    pub(super) fn restore_promise(&mut self, own: Signed<Promise>) {
        self.promises = vec![own];
    }

    pub(super) fn promise_of(&self, member: ReplicaId) -> Option<&Signed<Promise>> {
        self.promises.iter().find(|it| it.sender == member)
    }

    /// Rule 21: whether the sequence needs a RESOLVE. Where RESULTs agree, a certificate gets some
    /// time first, so a liar's PROMISE costs nothing.
    pub(super) fn wants_resolve(&self, cx: &Context) -> bool {
        let overdue = |(_, since): &(_, Duration)| cx.has_come(*since + cx.short_timeout());
        self.promises.len() >= cx.members.correct()
            || (!self.promises.is_empty() && self.agreed.as_ref().is_some_and(overdue))
    }

    pub(super) fn has_evidence(&self, cx: &Context) -> bool {
        self.agreed.is_some() || self.promises.len() >= cx.members.correct()
    }

    pub(super) fn evidence(&self, cx: &Context) -> Option<Evidence> {
        let promises = || Some(self.promises.get(..cx.members.correct())?.to_vec());
        self.agreeing()
            .map(Evidence::Results)
            .or_else(|| promises().map(Evidence::Promises))
    }

    pub(super) fn agreeing(&self) -> Option<Results> {
        self.agreed.is_some().then(|| Results(self.results.clone()))
    }

    /// A member whose app gave this leaf.
    pub(super) fn holder(&self, index: usize, leaf: Digest) -> Option<ReplicaId> {
        let names = |it: &&Signed<ResultVote>| it.body.leaves.get(index) == Some(&Some(leaf));
        self.results.iter().find(names).map(|it| it.sender)
    }

    pub(super) const fn own_result(&self) -> Option<&Signed<ResultVote>> {
        self.own.as_ref()
    }
}
