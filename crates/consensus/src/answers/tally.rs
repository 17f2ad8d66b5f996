//! The RESULTs and PROMISEs of one sequence: one of each from a member.

use std::collections::VecDeque;
use std::time::Duration;

use super::wait::{Outside, Unreliable, Wait};
use crate::limits::PROMISE_BYTES;
use crate::{
    Context, Digest, Evidence, Frame, Give, Notice, Promise, PromisedAnswer, Ran, Record,
    Rejection, ReplicaId, Result, ResultVote, Results, Sequence, Signed, ensure, length,
};

#[derive(Debug, Default)]
pub(super) struct Tally {
    own: Option<Signed<ResultVote>>,
    /// These came on their senders' links. They are checked one by one, until enough agree.
    unchecked: VecDeque<Signed<ResultVote>>,
    /// Checked, of distinct members. They never change once they agree.
    results: Results,
    /// The leaves on which they agree, and since when.
    agreed: Option<(Vec<Digest>, Duration)>,
    /// There once n−f are here that do not agree.
    wait: Option<Wait>,
    promises: Vec<Signed<Promise>>,
}

impl Tally {
    /// Rule 13: sends RESULT once the answers are on disk. After a restart it is made from these,
    /// so it never differs.
    pub(super) fn send_result(&mut self, cx: &Context, sequence: Sequence, ran: &Ran) {
        if self.own.is_some() || !cx.votes {
            return;
        }
        let leaves = ran.leaves.clone();
        let signed = cx.sign(ResultVote { sequence, leaves });
        cx.out
            .bind(ran.record(sequence), Frame::Result(signed.clone()));
        if self.result_of(cx.own()).is_none() {
            self.unchecked.push_front(signed.clone());
        }
        self.own = Some(signed);
    }

    pub(super) fn on_result(&mut self, cx: &Context, signed: Signed<ResultVote>) {
        match self.result_of(signed.sender) {
            None => self.unchecked.push_back(signed),
            Some(first) if *first == signed.body => {}
            Some(_) => cx.equivocated(signed.sender, signed.body.sequence, "RESULT"),
        }
    }

    fn result_of(&self, member: ReplicaId) -> Option<&ResultVote> {
        let mut all = self.results.0.iter().chain(&self.unchecked);
        all.find(|it| it.sender == member).map(|it| &it.body)
    }

    /// Takes RESULTs that agree in place of those that are here: a faulty replica may have told
    /// this replica something else than it told the others.
    pub(super) fn replace(&mut self, results: Results) {
        self.unchecked.clear();
        self.results = results;
    }

    /// Checks RESULTs until they agree on so many answers, and journals those that do.
    pub(super) fn count(&mut self, cx: &Context, sequence: Sequence, answers: usize) {
        while self.agreed.is_none() {
            if let Some(leaves) = self.results.agreed(answers, cx.members.quorum) {
                self.agreed = Some((leaves, cx.now()));
                cx.out
                    .write(Record::Results(sequence, self.results.clone()));
            } else if let Some(next) = self.unchecked.pop_front() {
                match (next.sender != cx.own()).then(|| cx.members.check(&next)) {
                    Some(Err(why)) => cx.tell(Notice::Rejected(next.sender, why, "RESULT")),
                    _ => self.results.0.push(next),
                }
            } else {
                return;
            }
        }
    }

    pub(super) fn agreed(&self) -> Option<&[Digest]> {
        self.agreed.as_ref().map(|(leaves, _)| &leaves[..])
    }

    /// Rule 17: sends PROMISE if n−f RESULTs do not agree, and the wait for others is over.
    pub(super) fn promise_if_stuck(
        &mut self,
        cx: &Context,
        ran: &Ran,
        outside: &Outside<'_>,
        unreliable: &mut Unreliable,
    ) {
        let stuck = self.agreed.is_none() && self.results.0.len() >= cx.members.correct;
        let due = stuck && self.promise_of(cx.own()).is_none();
        let Some(sequence) = self.own.as_ref().filter(|_| due).map(|it| it.body.sequence) else {
            return;
        };
        let wait = self.wait.get_or_insert_with(|| Wait::new(cx));
        let is_over = if cx.members.has_marks() {
            wait.review(cx, &self.results, &ran.leaves, unreliable);
            if self.promises.len() > cx.members.f {
                wait.urge(cx);
            }
            wait.is_over(cx, outside, unreliable)
        } else {
            wait.is_over_without_marks(cx, &self.results, ran.leaves.len())
        };
        if is_over {
            let own = cx.sign(self.promise(cx, sequence, ran));
            self.promises.push(own.clone());
            cx.out
                .bind(Record::Promised(own.clone()), Frame::Promise(own));
            cx.tell(Notice::Promised(sequence));
        }
    }

    /// Rule 87: the own leaves, but a marked one wherever q RESULTs are equal.
    fn promise(&self, cx: &Context, sequence: Sequence, ran: &Ran) -> Promise {
        let mut promise = Promise {
            sequence,
            leaves: ran.leaves.clone(),
            answers: self.open_answers(cx, ran),
        };
        if !cx.members.has_marks() {
            return promise;
        }
        let (results, quorum) = (&self.results, cx.members.quorum);
        for (index, leaf) in promise.leaves.iter_mut().enumerate() {
            *leaf = results.leaf(index, quorum).or(*leaf);
        }
        promise.with_findings((0..ran.leaves.len()).map(|at| results.finding(at, quorum)))
    }

    /// Rule 88: starts the wait over if RESULTs have just ended that of an earlier sequence, and
    /// tells whether they have ended that one or this one.
    pub(super) fn note_progress(&mut self, cx: &Context, before: bool) -> bool {
        if self.agreed.is_some() {
            return self.wait.take().is_some() || before;
        }
        if let Some(wait) = self.wait.as_mut().filter(|_| before) {
            wait.start_over(cx);
        }
        before
    }

    fn open_answers(&self, cx: &Context, ran: &Ran) -> Vec<PromisedAnswer> {
        let all = (0..=u8::MAX).zip(&ran.outcomes);
        let open = all.filter(|(at, _)| self.results.most(usize::from(*at)) < cx.members.quorum);
        let open = open.filter_map(|(at, it)| Some(PromisedAnswer::new(at, it.as_ref()?)));
        let mut bytes = 0;
        let fits = |answer: &PromisedAnswer| {
            bytes += length(answer);
            bytes <= PROMISE_BYTES
        };
        open.take_while(fits).collect()
    }

    pub(super) fn on_promise(&mut self, cx: &Context, signed: Signed<Promise>) -> Result {
        match self.promise_of(signed.sender) {
            Some(first) if first.body == signed.body => {}
            Some(_) => cx.equivocated(signed.sender, signed.body.sequence, "PROMISE"),
            None => {
                ensure(
                    signed.body.is_sound_among(&cx.members),
                    Rejection::Malformed,
                )?;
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
    /// time first, so a faulty replica's PROMISE costs nothing.
    pub(super) fn wants_resolve(&self, cx: &Context) -> bool {
        let overdue = |(_, since): &(_, Duration)| cx.has_come(*since + cx.short_timeout());
        self.promises.len() >= cx.members.correct
            || (!self.promises.is_empty() && self.agreed.as_ref().is_some_and(overdue))
    }

    /// Whether a RESOLVE could settle the sequence.
    pub(super) fn has_evidence(&self, cx: &Context) -> bool {
        self.agreed.is_some() || self.promises.len() >= cx.members.correct
    }

    pub(super) fn promisers(&self) -> impl Iterator<Item = ReplicaId> {
        self.promises.iter().map(|it| it.sender)
    }

    /// The RESULTs that agree, or else the PROMISEs of these members.
    pub(super) fn evidence(&self, panel: &[ReplicaId]) -> Option<Evidence> {
        let promises = panel.iter().map(|it| self.promise_of(*it).cloned());
        let results = self.agreeing().map(Evidence::Results);
        results.or_else(|| promises.collect::<Option<_>>().map(Evidence::Promises))
    }

    pub(super) fn agreeing(&self) -> Option<Results> {
        self.agreed.is_some().then(|| self.results.clone())
    }

    /// A member whose app gave this leaf.
    pub(super) fn holder(&self, index: usize, leaf: Digest) -> Option<ReplicaId> {
        let names = |it: &&Signed<ResultVote>| it.body.leaves.get(index) == Some(&Some(leaf));
        self.results.0.iter().find(names).map(|it| it.sender)
    }

    /// The RESULTs that agree, or else the own one.
    pub(super) fn show(&self, sequence: Sequence) -> Option<Frame> {
        match self.agreeing() {
            Some(results) => Some(Frame::Give(Give::Results(sequence, results))),
            None => self.own.clone().map(Frame::Result),
        }
    }
}
