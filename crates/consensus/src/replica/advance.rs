//! All that a turn's events, or the time, have made possible.

use std::sync::Arc;
use std::time::Duration;

use super::Replica;
use crate::answers::Outside;
use crate::limits::{
    ASK_AFTER, ASK_SOON, INLINE_BYTES, STATUS_INTERVAL, UNCERTIFIED_BYTES,
    UNCERTIFIED_BYTES_AT_MOST,
};
use crate::repair::Lack;
use crate::timeouts::Owed;
use crate::timestamps::Timestamps;
use crate::{
    Abstention, Ask, Batch, BatchId, Certified, Content, Demands, Execution, ExecutionItem,
    Follower, Frame, Give, Judgement, NewView, Notice, Reason, Record, Rejection, ReplicaId,
    Result, Run, Sequence, Signed, Stopped, Suspicions, UnixMillis, ViewChange, Vote, WholeBatch,
    World, ensure,
};

impl Replica {
    /// Takes steps until one brings nothing, and then asks for what is lacking.
    pub(super) fn advance(&mut self, world: &mut dyn World) -> Result<(), Stopped> {
        let tick = self.repair.status_is_due(&self.cx);
        if tick {
            self.tidy();
            self.submit_ticks(world)?;
        }
        if tick && let Some(own) = self.views.suspicion(&self.cx) {
            self.cx.out.broadcast(own);
        }
        let mut before = None;
        while before.replace(self.cx.out.len()) != Some(self.cx.out.len()) {
            self.step(world)?;
        }
        if tick {
            self.cx.out.broadcast(Frame::Status(self.status()));
            self.announce_approval();
        }
        for (lack, asked) in self.repair.due(&self.cx, &self.lacks()) {
            self.ask(lack, asked);
        }
        Ok(())
    }

    pub(super) fn announce_approval(&self) {
        if let Some(approval) = self.succession.announcement(&self.cx) {
            self.cx.out.broadcast(approval);
        }
    }

    /// Any order is safe. In this one, what needs no sync comes first and so does not wait for it.
    fn step(&mut self, world: &mut dyn World) -> Result<(), Stopped> {
        self.batches.gather(|id| self.requests.get(id));
        if let Some(certified) = self.answers.certified(&self.cx) {
            self.certify(certified);
        }
        self.follow_ending();
        self.start_committed(world)?;
        self.follow_outcall(world);
        let quiet_time = world.quiet_time(self.state.calls());
        self.lull.set_quiet_time(quiet_time);
        match (self.takes_part(), self.cx.is_primary()) {
            (true, true) if self.views.is_changing() => self.open_view(),
            (true, true) => self.propose(),
            (false, true) => {}
            (_, false) => self.prepare(),
        }
        self.start_tentatively(world)?;
        self.commit();
        self.vote_on_answers(world);
        self.review_abstention();
        if self.cx.is_member() {
            self.watch_primary();
        }
        Ok(())
    }

    /// Rule 29: a replica that sits out or abstains neither opens a view, proposes, nor prepares.
    const fn takes_part(&self) -> bool {
        self.cx.votes && !self.views.sits_out()
    }

    /// Drops the requests that have lapsed, and the batches that no vote names any more.
    fn tidy(&mut self) {
        self.requests.drop_lapsed(&self.cx, self.state.awaited());
        let named: Vec<BatchId> = self.named().map(|(id, _)| id).collect();
        self.batches.retain(|id| named.contains(id));
    }

    /// The batches that votes name, each with the member that is likeliest to have it.
    /// Rule 73: a carried batch stays between two views, when nothing else names it.
    pub(super) fn named(&self) -> impl Iterator<Item = (BatchId, ReplicaId)> {
        let (cx, primary) = (&self.cx, self.cx.primary());
        let carried = cx.members.carried().filter(|id| id.sequence > cx.certified);
        let ordered = self.order.named(cx).chain(carried);
        let ordered = ordered.map(move |id| (id, primary));
        ordered.chain(self.views.named(cx))
    }

    // Ordering.

    /// Rule 28: proposes what the view demands, and then fresh batches.
    fn propose(&mut self) {
        while let Some(id) = self.next_proposal()
            && let Some(whole) = self.batches.whole(&id).cloned()
        {
            self.vote(&whole);
        }
    }

    fn vote(&mut self, whole: &WholeBatch) {
        self.order.vote(&self.cx, whole);
        self.timestamps.voted(&self.cx, &whole.batch);
        if whole.id.sequence > self.state.started() {
            self.requests.proposed(&whole.batch);
        }
    }

    fn next_proposal(&mut self) -> Option<BatchId> {
        if let Some(demanded) = self.order.next_demand(&self.cx) {
            return (demanded.sequence <= self.cx.last()).then_some(demanded);
        }
        let sequence = self.order.last(&self.cx).next();
        let content = self.fresh_content(sequence)?;
        let id = self.batches.insert(Batch { sequence, content });
        self.batches.gather(|id| self.requests.get(id));
        Some(id)
    }

    /// Rule 21: a RESOLVE once it is due, and no requests while it is wanted. Rule 36: likewise a
    /// RECONFIGURE, once everything before it is certified.
    fn fresh_content(&mut self, sequence: Sequence) -> Option<Content> {
        if let Some(content) = self.continuation(sequence) {
            return Some(content);
        }
        let (cx, agreed) = (&self.cx, self.state.time());
        let idle = sequence == cx.certified.next();
        if let Some(text) = self.succession.wanted(cx).filter(|_| idle) {
            return Some(Content::Reconfigure(text.to_owned()));
        }
        if !self.has_room(sequence) {
            let in_place = sequence == self.state.started().next() && sequence <= cx.last();
            let due = in_place && self.answers.resolve_is_due(cx)?;
            return due.then(|| self.answers.resolutions(cx).map(Content::Resolve))?;
        }
        let pending = sequence.0.saturating_sub(self.state.executed().next().0);
        if self.takes_requests()
            && self.requests.len() > 0
            && !self.timestamps.must_wait(cx, agreed)
            && let Some(ids) = self.requests.next_batch(cx, pending)
        {
            cx.tell(Notice::Proposed(sequence, ids.len()));
            let time = self.timestamps.next(cx, agreed, ids.len());
            return Some(Content::Requests { time, ids });
        }
        if idle && self.requests.len() == 0 && self.lull.wants_empty_batch(cx, sequence) {
            return Some(Content::Empty);
        }
        (idle && self.peers.grant_empty_batch(cx, sequence)).then_some(Content::Empty)
    }

    /// Rules 36 and 46: not while a RECONFIGURE is wanted, and not in a paused configuration.
    fn takes_requests(&self) -> bool {
        !self.cx.members.paused && self.succession.wanted(&self.cx).is_none()
    }

    /// Rule 22: whether there is room for requests at the sequence `next`.
    fn has_room(&self, next: Sequence) -> bool {
        !self.views.is_changing()
            && next < self.cx.last()
            && !self.answers.wants_resolve(&self.cx)
            && !self.answers.is_resolving(&self.cx)
            && self.answer_bytes_before(next) < UNCERTIFIED_BYTES
            && self.is_free_at(next)
    }

    /// What the answers to earlier proposals take of memory, or may take once they have run.
    fn answer_bytes_before(&self, end: Sequence) -> usize {
        let bytes = |id: BatchId| match self.answers.ran(id.sequence) {
            Some(ran) => ran.bytes,
            None => self.batches.whole(&id).map_or(0, |it| it.requests.len()) * INLINE_BYTES,
        };
        let earlier = self.order.proposed().take_while(|id| id.sequence < end);
        earlier.map(bytes).sum()
    }

    fn prepare(&mut self) {
        for (id, came) in self.order.undecided() {
            match self.may_prepare(id, came.unix) {
                Ok(Some(whole)) => self.vote(&whole),
                Ok(None) => {}
                Err(why) => self.order.decline(&self.cx, id.sequence, why),
            }
        }
    }

    /// Rule 7: all that must hold before a backup agrees to the first proposal for a sequence.
    /// It agrees now (the batch), not yet (`None`), or never (an error).
    fn may_prepare(&self, id: BatchId, came: UnixMillis) -> Result<Option<Arc<WholeBatch>>> {
        ensure(!self.batches.is_too_long(&id), Rejection::TooMany)?;
        let demands = self.order.demands().filter(|_| self.takes_part());
        let Some((whole, demands)) = self.batches.whole(&id).zip(demands) else {
            return Ok(None);
        };
        if id.sequence <= demands.last {
            ensure(demands.batches.contains(&id), Rejection::NotReproposed)?;
            return Ok(Some(Arc::clone(whole)));
        }
        let (cx, timeout) = (&self.cx, self.timeouts.timeout(&self.cx));
        let (bound, reserved) = (cx.config.clock_bound, id.sequence == cx.last());
        let fits = || self.answer_bytes_before(cx.last()) < UNCERTIFIED_BYTES_AT_MOST;
        let now = match whole.batch.content {
            Content::Requests { time, .. } => {
                ensure(!cx.members.paused, Rejection::Request)?;
                ensure(time.after(timeout + bound) >= came, Rejection::Clock)?;
                cx.is_within_bound(time) && !reserved && fits()
            }
            Content::Empty => !reserved && fits(),
            Content::Resolve(_) => self.answers.may_resolve(cx, &whole.batch)?,
            // Rule 37: this PREPARE is the member's authorisation.
            Content::Reconfigure(ref text) => {
                self.succession.approves(text) && id.sequence == cx.certified.next()
            }
        };
        Ok((now && self.fits_outcalls(whole)?).then(|| Arc::clone(whole)))
    }

    fn commit(&mut self) {
        for id in self.order.proved(&self.cx) {
            if self.cx.votes && self.batches.whole(&id).is_some() {
                self.batches.journal(&self.cx, &id);
                let own = self.order.commit(&self.cx, id.sequence);
                self.on_commit(self.cx.own(), own);
            }
        }
    }

    pub(super) fn on_commit(&mut self, from: ReplicaId, vote: Vote) {
        if let Some((proposed, voted)) = self.order.on_commit(&self.cx, from, vote) {
            self.timeouts.committed(&self.cx, proposed);
            self.pace.committed(&self.cx, vote.sequence, voted);
        }
    }

    // Running and certifying.

    fn vote_on_answers(&mut self, world: &dyn World) {
        let outside = Outside {
            app_timeout: world.app_timeout(),
            is_absent: &|member| self.peers.is_absent(member) || world.is_idle(member),
        };
        self.answers.vote(&self.cx, &outside);
    }

    /// Rule 9: starts committed batches in the order of their sequences, each once.
    fn start_committed(&mut self, world: &mut dyn World) -> Result<(), Stopped> {
        while let Some(id) = self.order.committed(self.state.started().next())
            && let Some(whole) = self.batches.whole(&id).cloned()
            && self.state.can_judge()
            && !self.answers.is_resolving(&self.cx)
            && self.succession.starts(&self.cx, &whole.batch)
        {
            self.batches.journal(&self.cx, &id);
            let mut execution = self.state.start(&self.cx, &whole, world)?;
            execution.recorded = self.answers.ran(id.sequence).map(|it| it.outcomes.clone());
            let items = execution.items.iter().map(|it| (it.place, it.request_id));
            let items: Vec<_> = items.collect();
            let leaf = self.state.batch_leaf(&self.cx, &whole, items.len());
            let with_leaf = items.iter().map(|(_, id)| *id).collect();
            self.requests.committed(&self.cx, &whole.batch, with_leaf);
            let is_refused = |it: &&ExecutionItem| !matches!(it.judgement, Judgement::Call(_));
            let refused = execution.items.iter().filter(is_refused);
            let refused = refused.map(|it| it.place.index).collect();
            self.run(execution);
            let run = Run {
                whole,
                items,
                refused,
                leaf,
                is_unfinished: self.state.awaited().is_some(),
            };
            self.answers.start(&self.cx, run);
            self.start_reads();
        }
        Ok(())
    }

    /// Rule 12: runs the certified sequences that have not started. Those from the journal are
    /// `recorded`: the app may have run them before.
    pub(super) fn follow(&mut self, certified: &Certified, recorded: bool) {
        let (started, all) = (self.state.started(), certified.sequences.iter());
        for settled in all.filter(|it| it.sequence > started) {
            let behavior = self.cx.members.behavior_at(settled.sequence);
            let times = settled.times(behavior, self.state.time());
            let whole = Batch::decode(&settled.batch).zip(settled.calls(times));
            let (batch, mut calls) = whole.expect("a certified entry with its bodies can be read");
            self.state.follow(settled);
            let with_leaf = settled.answers.iter().map(|it| it.request_id).collect();
            self.requests.committed(&self.cx, &batch, with_leaf);
            calls.recorded.take_if(|_| !recorded);
            self.run(calls);
        }
    }

    /// Rule 39: takes an earlier configuration's RECONFIGURE from its proof. A faulty replica may
    /// have been the only one to certify it.
    fn follow_ending(&mut self) {
        let (members, next) = (&self.cx.members, self.follower.next());
        if let Some((_, ending)) = members.earlier(next).filter(|it| it.1.sequence() == next)
            && let Some(entries) = ending.entries()
            && let Ok(Some(certified)) = self.follower.follow(entries, members, |_| true)
        {
            self.follow(&certified, false);
            self.certify(certified);
        }
    }

    fn run(&mut self, mut execution: Execution) {
        if execution.items.is_empty() {
            return;
        }
        execution.abstains = self.abstention.is_some();
        let mut judgements = execution.items.iter().map(|it| it.judgement);
        if judgements.any(|it| matches!(it, Judgement::Call(_))) {
            self.lull.end(&self.cx, execution.sequence);
        }
        for tick in execution.items.iter().filter_map(|it| it.request.tick()) {
            self.ticks.ran(&self.cx, &tick);
        }
        if execution.recorded.is_none() {
            self.state.running(execution.sequence);
        }
        self.cx.out.act(|world| world.run(execution));
    }

    /// Rule 23: journals what is certified before the window moves. Any vote of the new window
    /// that is on disk then has this before it.
    pub(super) fn certify(&mut self, certified: Certified) {
        let (cx, checkpoint) = (&self.cx, &certified.checkpoint);
        for it in &certified.sequences {
            cx.out.write(Record::Entry(it.sequence, it.entry()));
        }
        cx.out.write(Record::Certified(checkpoint.clone()));
        cx.tell(Notice::Phase("attest", checkpoint.sequence()));
        self.keep(certified);
    }

    /// Rule 16: gives clients and ledger what is certified, and moves the window past it.
    pub(super) fn keep(&mut self, certified: Certified) {
        let end = certified.end();
        self.cx.certified = end.sequence;
        self.succession.certified(&self.cx, &certified);
        self.order.forget(end.sequence);
        self.batches.retain(|id| id.sequence > end.sequence);
        self.follower = Follower::new(&end);
        self.answers.move_log(end);
        self.cx.out.keep(certified);
    }

    fn review_abstention(&mut self) {
        let (others, changing) = (self.peers.statuses(), self.views.is_changing());
        let review = |it: Abstention| it.review(&self.cx, others, changing);
        self.abstention = self.abstention.and_then(review);
        self.cx.votes = self.has_vote();
    }

    // Leaving a primary.

    fn watch_primary(&mut self) {
        let owed = self.owed();
        self.watch_requests(owed.room);
        if !self.views.suspects()
            && let Some(reason) = self.reason_to_suspect(&owed)
        {
            self.views.suspect(&self.cx, reason);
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
        self.requests.show_waiting(cx, self.timeouts.timeout(cx));
        let waits = |id: &_| self.requests.is_waiting(id);
        self.pace.measure(cx, room && idle, waits);
        if let Some((newest, came)) = self.requests.sample()
            && self.pace.wants_sample(cx, came)
            && self.pace.give(cx, newest)
        {
            let sample = Give::Requests(Vec::from_iter(self.requests.submitted(&newest.id)));
            cx.out.send(cx.primary(), Frame::Give(sample));
        }
    }

    /// Rule 25: every reason for which a replica wants its view to end.
    fn reason_to_suspect(&mut self, owed: &Owed) -> Option<Reason> {
        let (cx, primary) = (&self.cx, self.cx.primary());
        if self.peers.is_gone(primary) {
            Some(Reason::Link)
        } else if self.order.primary_equivocated() {
            Some(Reason::Equivocation)
        } else if self.views.sits_out() || self.peers.block_view(cx) {
            Some(Reason::Restart)
        } else if self.abstention.is_some_and(|it| it.awaits_view(cx)) {
            Some(Reason::Abstention)
        } else if self.pace.is_slow(cx) {
            self.pace.suspected(cx);
            Some(Reason::Slow)
        } else if self.succession.is_overdue(cx) {
            Some(Reason::Sequence)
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
            progress: closed.0.saturating_sub(self.state.records()),
            open: closed < self.order.last(&self.cx) || self.continuation(closed.next()).is_some(),
            room: self.has_room(closed.next()) && self.takes_requests(),
            request: self.requests.oldest(&self.cx),
            resolve: self.answers.resolve_is_due(&self.cx),
        }
    }

    /// Rule 28: leaves the view that has ended, and tells all members what had prepared here.
    pub(super) fn change_view(&mut self, suspicions: Suspicions) {
        self.leave_view(suspicions.clone());
        if self.cx.votes {
            // Rule 39: a VIEW-CHANGE without a certificate stands for the configuration's start.
            let (log, start) = (self.answers.log(), self.cx.members.start());
            let own = ViewChange {
                suspicions,
                checkpoint: log.checkpoint.clone().filter(|it| it.sequence() > start),
                prepared: self.order.proofs().collect(),
            };
            self.views.send_view_change(&self.cx, own);
        }
    }

    fn leave_view(&mut self, ended: Suspicions) {
        self.views.leave(&self.cx, ended);
        self.cx.view = self.views.view();
        self.order.leave_view();
        self.timestamps = Timestamps::default();
        self.requests.leave_view(&self.cx);
        self.timeouts.leave_view();
        self.pace.leave_view(&self.cx);
        self.succession.leave_view();
    }

    fn open_view(&mut self) {
        let is_here = |id| self.batches.whole(&id).is_some();
        if let Some(new_view) = self.views.open(&self.cx, is_here) {
            let signed = self.cx.sign(new_view);
            self.cx.out.broadcast(Frame::NewView(signed.clone()));
            self.enter_view(signed);
        }
    }

    /// Enters the view of a valid NEW-VIEW.
    pub(super) fn enter_view(&mut self, signed: Signed<NewView>) {
        if let Some(first) = signed.body.bodies().find(|it| it.view() > self.cx.view) {
            self.leave_view(first.suspicions.clone());
        }
        for checkpoint in signed.body.bodies().filter_map(|it| it.checkpoint.as_ref()) {
            self.answers.learn(&self.cx, &checkpoint.certificate);
        }
        self.demand(signed.body.demands(&self.cx.members));
        self.timeouts.enter_view();
        self.views.enter(&self.cx, signed);
    }

    pub(super) fn demand(&mut self, demands: Demands) {
        self.order.enter_view(demands);
        for id in self.order.named(&self.cx) {
            self.batches.insert_if_empty(id);
        }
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
        let mut lacks: Vec<_> = votes.into_iter().flatten().map(|it| (it, late)).collect();
        if let Some((at, holder)) = self.answers.first_missing() {
            lacks.push((Lack::Answers(at, holder.unwrap_or(cx.own())), ASK_SOON));
        }
        for (id, holder) in self.named() {
            if !self.batches.contains(&id) {
                lacks.push((Lack::Batch(id, holder), ASK_SOON));
            } else if self.batches.missing(&id).next().is_some() {
                lacks.push((Lack::Bodies(id, holder), ASK_SOON));
            }
        }
        lacks.extend(self.lacking_entries(late));
        lacks
    }

    /// Entries are dear, so a replica that is about to certify the sequence itself waits longer.
    fn lacking_entries(&self, late: Duration) -> Option<(Lack, Duration)> {
        let next = self.cx.certified.next();
        let wanted = self.peers.having(next).next().is_some() && self.may_follow();
        let wait = match (next <= self.state.executed(), next <= self.state.started()) {
            (true, _) => late,
            (false, true) => STATUS_INTERVAL,
            (false, false) => ASK_SOON,
        };
        wanted.then_some((Lack::Entries(self.follower.next()), wait))
    }

    /// Rule 31: asks all members for votes, since each gives its own; for all else the likeliest
    /// member first, and then the next.
    fn ask(&mut self, lack: Lack, asked: usize) {
        let out = &self.cx.out;
        let (likeliest, ask) = match lack {
            Lack::NewView(_) => return out.broadcast(Frame::Status(self.status())),
            Lack::Order(_, first) => return out.broadcast(Frame::Ask(Ask::Order(first))),
            Lack::Results(first) => return out.broadcast(Frame::Ask(Ask::Results(first))),
            Lack::Batch(id, by) => (by, Ask::Batch(id)),
            Lack::Bodies(id, by) => (by, Ask::Bodies(id, self.batches.missing(&id).collect())),
            Lack::Answers(at, by) => {
                let places = self.answers.missing(at).map(|(place, _)| place);
                (by, Ask::Answers(at, places.collect()))
            }
            Lack::Entries(next) => return self.ask_for_entries(next),
        };
        if let Some(member) = self.peers.to_ask(&self.cx, likeliest, asked) {
            out.send(member, Frame::Ask(ask));
        }
    }

    /// A member whose ledger ends before `next` is asked for its end: that certificate will do.
    fn ask_for_entries(&mut self, next: Sequence) {
        let having: Vec<_> = self.peers.having(self.cx.certified.next()).collect();
        if let Some(member) = self.repair.next_ledger(&having) {
            let first = next.min(self.peers.statuses()[&member].certified);
            self.cx.out.send(member, Frame::Ask(Ask::Entries(first)));
        }
    }
}
