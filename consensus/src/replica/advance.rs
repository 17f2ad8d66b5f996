//! All that a turn's events, or the time, have made possible.

use std::time::Duration;

use super::Replica;
use crate::limits::{
    ASK_AFTER, ASK_SOON, INLINE_BYTES, STATUS_INTERVAL, UNCERTIFIED_BYTES,
    UNCERTIFIED_BYTES_AT_MOST,
};
use crate::order::Agreement;
use crate::repair::Lack;
use crate::timeouts::Owed;
use crate::wire::KnownBatch;
use crate::{
    Ask, Batch, BatchId, Certified, Content, Execution, Follower, Frame, Give, NewView, Notice,
    Reason, Record, Rejection, ReplicaId, Sequence, Signed, Stopped, Suspicions, ViewChange, World,
};

impl Replica {
    /// Takes steps until one brings nothing, and then asks for what is lacking.
    pub(super) fn advance(&mut self, world: &mut dyn World) -> Result<(), Stopped> {
        let tick = self.repair.status_is_due(&self.cx);
        if tick {
            self.tidy();
            self.views.repeat_suspicion(&self.cx, &mut self.out);
        }
        let mut before = None;
        while before.replace(self.out.len()) != Some(self.out.len()) {
            self.step(world)?;
        }
        if tick {
            self.out.broadcast(Frame::Status(self.status()));
        }
        for (lack, asked) in self.repair.due(&self.cx, &self.lacks()) {
            self.ask(lack, asked);
        }
        Ok(())
    }

    /// Any order is safe. In this one, what needs no sync comes first and so does not wait for it.
    fn step(&mut self, world: &mut dyn World) -> Result<(), Stopped> {
        self.batches.gather(|id| self.requests.get(id));
        if let Some(certified) = self.answers.certified(&self.cx, &mut self.out) {
            self.certify(certified);
        }
        self.start_committed(world)?;
        match (self.takes_part(), self.cx.is_primary()) {
            (true, true) if self.views.is_changing() => self.open_view(),
            (true, true) => self.propose(),
            (true, false) => self.prepare(),
            (false, _) => {}
        }
        self.commit();
        self.answers.vote(&self.cx, &mut self.out);
        self.review_abstention();
        self.watch_primary();
        Ok(())
    }

    /// Drops the requests that have lapsed, and the batches that no vote names any more.
    fn tidy(&mut self) {
        self.requests.drop_lapsed(&self.cx, &mut self.out);
        let named: Vec<BatchId> = self.named().map(|(id, _)| id).collect();
        self.batches.retain(|id| named.contains(id));
    }

    /// The batches that votes name, each with the member that is likeliest to have it.
    pub(super) fn named(&self) -> impl Iterator<Item = (BatchId, ReplicaId)> {
        let primary = self.cx.primary();
        self.order
            .named(&self.cx)
            .map(move |id| (id, primary))
            .chain(self.views.named(&self.cx))
    }

    // Ordering.

    /// Rule 28: proposes what the view demands, and then fresh batches.
    fn propose(&mut self) {
        while let Some(id) = self
            .order
            .next_demand(&self.cx)
            .or_else(|| self.fresh_batch())
            && let Some(whole) = self
                .batches
                .whole(&id)
                .filter(|_| id.sequence <= self.cx.last())
        {
            self.order.propose(&self.cx, &whole.known, &mut self.out);
            if id.sequence > self.state.started() {
                self.requests.proposed(whole.batch());
            }
        }
    }

    fn fresh_batch(&mut self) -> Option<BatchId> {
        let sequence = self.order.last(&self.cx).next();
        let content = self.fresh_content(sequence)?;
        let known = KnownBatch::of(Batch { sequence, content });
        let (id, requests) = (known.id, known.batch.requests().len());
        if requests > 0 {
            self.out.tell(Notice::Proposed { sequence, requests });
        }
        self.batches.insert(known);
        self.batches.gather(|id| self.requests.get(id));
        Some(id)
    }

    /// Rule 21: a RESOLVE once it is due, and no requests while it is wanted.
    fn fresh_content(&mut self, sequence: Sequence) -> Option<Content> {
        let (cx, room) = (&self.cx, self.has_room(sequence));
        let all_started = sequence == self.state.started().next();
        if !room {
            let due = all_started && sequence <= cx.last() && self.resolve_is_due() == Some(true);
            return due
                .then(|| self.answers.resolutions(cx))?
                .map(Content::Resolve);
        }
        let pending = sequence
            .previous()
            .0
            .saturating_sub(self.state.executed().0);
        if let Some(ids) = self.requests.next_batch(cx, pending) {
            return Some(Content::Requests {
                time: cx.now.unix,
                ids,
            });
        }
        let idle = sequence == cx.certified.next();
        (idle && self.peers.grant_empty_batch(cx, sequence)).then_some(Content::Empty)
    }

    /// Whether a RESOLVE is due, if one is wanted.
    fn resolve_is_due(&self) -> Option<bool> {
        self.answers
            .wants_resolve(&self.cx)
            .then(|| self.answers.can_resolve(&self.cx))
    }

    /// Rule 22: whether there is room for requests at the sequence `next`.
    fn has_room(&self, next: Sequence) -> bool {
        !self.views.is_changing()
            && next < self.cx.last()
            && !self.answers.wants_resolve(&self.cx)
            && self.answer_bytes_before(next) < UNCERTIFIED_BYTES
    }

    /// What the answers to earlier proposals take of memory, or may take once they have run.
    fn answer_bytes_before(&self, sequence: Sequence) -> usize {
        let bytes = |id: BatchId| match self.answers.ran(id.sequence) {
            Some(ran) => ran.bytes,
            None => self
                .batches
                .whole(&id)
                .map_or(0, |it| it.requests.len() * INLINE_BYTES),
        };
        self.order
            .proposed()
            .take_while(|id| id.sequence < sequence)
            .map(bytes)
            .sum()
    }

    fn prepare(&mut self) {
        for id in self.order.undecided() {
            if let Err(why) = self.prepare_one(id) {
                self.order.decline(id.sequence);
                self.out.reject(self.cx.primary(), why, "PRE-PREPARE");
            }
        }
    }

    fn prepare_one(&mut self, id: BatchId) -> Result<(), Rejection> {
        if self.batches.is_too_long(&id) {
            return Err(Rejection::TooMany);
        }
        let (cx, Some(whole)) = (&self.cx, self.batches.whole(&id)) else {
            return Ok(());
        };
        let fits = |batch: &Batch| match batch.content {
            Content::Resolve(_) => self.answers.may_resolve(cx, batch),
            _ => Ok(self.answer_bytes_before(cx.last()) < UNCERTIFIED_BYTES_AT_MOST),
        };
        if self
            .order
            .may_prepare(cx, whole, self.timeouts.timeout(cx), fits)?
        {
            self.order.prepare(cx, &whole.known, &mut self.out);
            if id.sequence > self.state.started() {
                self.requests.proposed(whole.batch());
            }
        }
        Ok(())
    }

    fn commit(&mut self) {
        for id in self.order.proved(&self.cx, &mut self.out) {
            if self.cx.votes && self.batches.whole(&id).is_some() {
                self.batches.journal(&id, &mut self.out);
                let agreement = self.order.commit(&self.cx, id.sequence, &mut self.out);
                self.note_agreement(agreement);
            }
        }
    }

    pub(super) fn note_agreement(&mut self, agreement: Option<Agreement>) {
        let Some(Agreement {
            since_proposal,
            since_own_vote,
        }) = agreement
        else {
            return;
        };
        self.timeouts.committed(&self.cx, since_proposal);
        if let Some(took) = since_own_vote {
            self.pace.agreed(took);
        }
    }

    // Running and certifying.

    /// Rule 9: starts committed batches in the order of their sequences, each once.
    fn start_committed(&mut self, world: &mut dyn World) -> Result<(), Stopped> {
        while let Some(id) = self.order.committed(self.state.started().next())
            && let Some(whole) = self.batches.whole(&id).cloned()
        {
            self.batches.journal(&id, &mut self.out);
            let run = self.state.start(&self.cx, whole, world)?;
            let with_leaf = run.items.iter().map(|it| it.request.id);
            self.requests
                .committed(run.whole.batch(), with_leaf, &mut self.out);
            let recorded = self.answers.ran(id.sequence).map(|it| it.outcomes.clone());
            self.run(run.execution(recorded));
            self.answers.start(&self.cx, run, &mut self.out);
        }
        Ok(())
    }

    /// Rule 12: runs the certified sequences that have not started. Those from the journal are
    /// `recorded`: the app may have run them before.
    pub(super) fn follow(&mut self, certified: &Certified, recorded: bool) {
        let started = self.state.started();
        for settled in certified
            .sequences
            .iter()
            .filter(|it| it.sequence > started)
        {
            let whole = Batch::decode(&settled.batch).zip(settled.calls());
            let (batch, mut calls) = whole.expect("a certified entry with its bodies can be read");
            self.state.follow(settled);
            let with_leaf = settled.answers.iter().map(|it| it.request_id);
            self.requests.committed(&batch, with_leaf, &mut self.out);
            calls.recorded.take_if(|_| !recorded);
            self.run(calls);
        }
    }

    fn run(&mut self, execution: Execution) {
        if execution.items.is_empty() {
            return;
        }
        if execution.recorded.is_none() {
            self.state.running(execution.sequence);
        }
        self.out.run(execution);
    }

    /// Rule 23: journals what is certified before the window moves. Any vote of the new window
    /// that is on disk then has this before it.
    pub(super) fn certify(&mut self, certified: Certified) {
        for settled in &certified.sequences {
            self.out
                .write(Record::Entry(settled.sequence, settled.entry()));
        }
        self.out
            .write(Record::Certified(certified.checkpoint.clone()));
        self.out.phase("attest", certified.checkpoint.sequence());
        self.keep(certified);
    }

    /// Rule 16: gives clients and ledger what is certified, and moves the window past it.
    pub(super) fn keep(&mut self, certified: Certified) {
        let end = certified.end();
        self.cx.certified = end.sequence;
        self.order.forget(end.sequence);
        self.batches.retain(|id| id.sequence > end.sequence);
        self.follower = Follower::new(&end);
        self.answers.move_log(end);
        self.out.keep(certified);
    }

    fn review_abstention(&mut self) {
        let (others, changing) = (self.peers.statuses(), self.views.is_changing());
        self.abstention = self
            .abstention
            .and_then(|it| it.review(&self.cx, others, changing, &mut self.out));
        self.cx.votes = self.abstention.is_none();
    }

    // Leaving a primary.

    fn watch_primary(&mut self) {
        let owed = self.owed();
        self.watch_requests(owed.room);
        if !self.views.suspects()
            && let Some(reason) = self.reason_to_suspect(&owed)
        {
            self.views.suspect(&self.cx, reason, &mut self.out);
        }
        if let Some(ended) = self.views.quorum(&self.cx) {
            self.change_view(ended);
        }
    }

    /// Rule 26: measures the primary, and passes it a request where there is none to measure.
    fn watch_requests(&mut self, room: bool) {
        let cx = &self.cx;
        let idle = self.state.executed() == self.state.started();
        self.requests.set_room(cx, room);
        self.requests
            .show_waiting(cx, self.timeouts.timeout(cx), &mut self.out);
        self.pace
            .measure(cx, room && idle, |id| self.requests.is_waiting(id));
        if let Some((newest, came)) = self.requests.sample()
            && self.pace.wants_sample(cx, came)
            && self.pace.give(cx, newest)
        {
            let sample = Vec::from_iter(self.requests.submitted(&newest.id));
            self.out
                .send(cx.primary(), Frame::Give(Give::Requests(sample)));
        }
    }

    /// Rule 25: every reason for which a replica wants its view to end.
    fn reason_to_suspect(&mut self, owed: &Owed) -> Option<Reason> {
        let (cx, primary) = (&self.cx, self.cx.primary());
        if self.peers.is_gone(primary) {
            Some(Reason::Link)
        } else if self.order.primary_equivocated() {
            Some(Reason::Equivocation)
        } else if self.views.sits_out()
            || self.peers.sits_out(cx, primary)
            || self.peers.are_too_few(cx)
        {
            Some(Reason::Restart)
        } else if self.abstention.is_some_and(|it| it.awaits_view(cx)) {
            Some(Reason::Abstention)
        } else if self.pace.is_slow(cx) {
            self.pace.suspected(cx);
            Some(Reason::Slow)
        } else {
            self.timeouts.expired(cx, owed)
        }
    }

    /// Room is counted from what is closed: proposals that lead nowhere are no excuse.
    fn owed(&self) -> Owed {
        let closed = self.order.closed(&self.cx);
        Owed {
            new_view: self.views.is_changing(),
            closed,
            open: closed < self.order.last(&self.cx),
            room: self.has_room(closed.next()),
            request: self.requests.oldest(&self.cx),
            resolve: self.resolve_is_due(),
        }
    }

    /// Rule 28: leaves the view that has ended, and tells all members what had prepared here.
    pub(super) fn change_view(&mut self, suspicions: Suspicions) {
        self.leave_view(suspicions.clone());
        if self.cx.votes {
            let checkpoint = self.answers.log().checkpoint.clone();
            let prepared = self.order.proofs().collect();
            let own = ViewChange {
                suspicions,
                checkpoint,
                prepared,
            };
            self.views.send_view_change(&self.cx, own, &mut self.out);
        }
    }

    fn leave_view(&mut self, ended: Suspicions) {
        self.views.leave(ended, &mut self.out);
        self.cx.view = self.views.view();
        self.order.leave_view();
        self.requests.leave_view(&self.cx);
        self.timeouts.leave_view();
        self.pace.leave_view(&self.cx);
    }

    fn open_view(&mut self) {
        if let Some(signed) = self
            .views
            .open(&self.cx, |id| self.batches.whole(&id).is_some())
        {
            self.out.broadcast(Frame::NewView(signed.clone()));
            self.enter_view(signed);
        }
    }

    /// Enters the view of a valid NEW-VIEW.
    pub(super) fn enter_view(&mut self, signed: Signed<NewView>) {
        if let Some(first) = signed
            .body
            .bodies()
            .next()
            .filter(|it| it.view() > self.cx.view)
        {
            self.leave_view(first.suspicions.clone());
        }
        for checkpoint in signed.body.bodies().filter_map(|it| it.checkpoint.as_ref()) {
            self.answers.learn(&self.cx, &checkpoint.certificate);
        }
        self.order.enter_view(signed.body.demands());
        self.order
            .named(&self.cx)
            .for_each(|id| self.batches.insert_if_empty(id));
        self.timeouts.enter_view();
        self.views.enter(signed, &mut self.out);
    }

    // Repair.

    /// Rule 31: what this replica waits for, and after how long it first asks. Votes get twice the
    /// time that agreement usually takes, so that a slow network is not made slower.
    fn lacks(&self) -> Vec<(Lack, Duration)> {
        let (cx, closed) = (&self.cx, self.order.closed(&self.cx));
        let late = (self.pace.agreement() * 2).clamp(ASK_AFTER, STATUS_INTERVAL);
        let votes = [
            self.views.is_changing().then_some(Lack::NewView(cx.view)),
            (closed < self.order.last(cx)).then_some(Lack::Order(cx.view, closed.next())),
            (cx.certified < self.state.executed()).then_some(Lack::Results(cx.certified.next())),
        ];
        let answers = self
            .answers
            .first_missing()
            .map(|(at, by)| Lack::Answers(at, by.unwrap_or(cx.own())));
        let data = answers.into_iter().chain(self.lacking_batches());
        let votes = votes.into_iter().flatten().map(|lack| (lack, late));
        votes
            .chain(data.map(|lack| (lack, ASK_SOON)))
            .chain(self.lacking_entries(late))
            .collect()
    }

    fn lacking_batches(&self) -> impl Iterator<Item = Lack> {
        self.named().filter_map(|(id, holder)| {
            if self.batches.contains(&id) {
                self.batches
                    .missing(&id)
                    .next()
                    .map(|_| Lack::Bodies(id, holder))
            } else {
                Some(Lack::Batch(id, holder))
            }
        })
    }

    /// Entries are dear, so a replica that is about to certify the sequence itself waits longer.
    fn lacking_entries(&self, late: Duration) -> Option<(Lack, Duration)> {
        let next = self.cx.certified.next();
        self.peers
            .having(next)
            .next()
            .filter(|_| self.may_follow())?;
        let wait = match (next <= self.state.executed(), next <= self.state.started()) {
            (true, _) => late,
            (false, true) => STATUS_INTERVAL,
            (false, false) => ASK_SOON,
        };
        Some((Lack::Entries(self.follower.next()), wait))
    }

    /// Rule 31: asks all members for votes, since each gives its own; for all else the likeliest
    /// member first, and then the next.
    fn ask(&mut self, lack: Lack, asked: usize) {
        let in_turn = |likeliest| {
            let members = self.peers.beginning_with(&self.cx, likeliest);
            Some(members[asked.checked_rem(members.len())?])
        };
        let (member, ask) = match lack {
            Lack::NewView(_) => return self.out.broadcast(Frame::Status(self.status())),
            Lack::Order(_, first) => return self.out.broadcast(Frame::Ask(Ask::Order(first))),
            Lack::Results(first) => return self.out.broadcast(Frame::Ask(Ask::Results(first))),
            Lack::Batch(id, holder) => (in_turn(holder), Ask::Batch(id)),
            Lack::Bodies(id, holder) => (
                in_turn(holder),
                Ask::Bodies(id, self.batches.missing(&id).collect()),
            ),
            Lack::Answers(at, holder) => {
                (in_turn(holder), Ask::Answers(at, self.answers.missing(at)))
            }
            Lack::Entries(next) => return self.ask_for_entries(next),
        };
        if let Some(member) = member {
            self.out.send(member, Frame::Ask(ask));
        }
    }

    /// A member whose ledger ends before `next` is asked for its end: that certificate will do.
    fn ask_for_entries(&mut self, next: Sequence) {
        if let Some(member) = self
            .repair
            .next_ledger(self.peers.having(self.cx.certified.next()))
        {
            let first = next.min(self.peers.statuses()[&member].certified);
            self.out.send(member, Frame::Ask(Ask::Entries(first)));
        }
    }
}
