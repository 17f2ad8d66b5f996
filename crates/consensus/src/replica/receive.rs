//! Which event goes to which machine, and how questions are answered.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::Replica;
use crate::limits::WINDOW;
use crate::requests::Source;
use crate::role::is_forged_record;
use crate::{
    Ask, Batch, BatchId, BatchLength, Blob, Dropped, Entries, Entry, Event, Frame, Give,
    KnownRequest, Notice, Ran, Rejection, ReplicaId, Request, RequestId, Result, Sequence, Status,
    Stopped, Submitted, Suspicions, World, ensure,
};

type Handled = Result<(), Failure>;

/// Why a frame was not handled to its end.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
enum Failure {
    Rejected(#[from] Rejection),
    Stopped(#[from] Stopped),
}

impl Replica {
    pub(super) fn handle(&mut self, event: Event, world: &mut dyn World) -> Result<(), Stopped> {
        match event {
            Event::Submitted(requests) => self.on_submitted(&requests, world)?,
            Event::Received { from, frame } => {
                let kind = frame.kind();
                match self.on_frame(from, frame, world) {
                    Ok(()) => {}
                    Err(Failure::Rejected(why)) => self.cx.tell(Notice::Rejected(from, why, kind)),
                    Err(Failure::Stopped(stopped)) => return Err(stopped),
                }
            }
            Event::Ran { sequence, outcomes } => {
                self.state.ran(sequence);
                self.answers.on_ran(sequence, Ran::new(outcomes));
            }
            Event::Connected(member) => self.on_connected(member),
            Event::Disconnected(member) => self.peers.disconnected(member),
            Event::ShuttingDown if self.cx.is_primary() => self.hand_over(),
            Event::ShuttingDown | Event::Renew => {}
            Event::Read(request) => self.on_own_read(&request, world),
            Event::WasRead(ticket, outcome) => self.reads.on_outcome(ticket, outcome),
            Event::Approve(text) => {
                self.succession.approve(text);
                self.announce_approval();
            }
        }
        Ok(())
    }

    fn on_frame(&mut self, from: ReplicaId, frame: Frame, world: &mut dyn World) -> Handled {
        let cx = &self.cx;
        let own_link = frame.speaker().is_none_or(|speaker| speaker == from);
        ensure(own_link && from != cx.own(), Rejection::Signature)?;
        // Rule 35: a guest may ask for entries and be given them, and nothing else.
        let heard = match frame {
            Frame::Ask(Ask::Entries(_)) => true,
            Frame::Status(_) | Frame::Give(Give::Entries(_)) => cx.members.includes(from),
            _ => cx.members.includes(from) && cx.is_member(),
        };
        if !heard {
            return Ok(());
        }
        if let Some(sequence) = frame.counted_at()
            && !cx.in_window(sequence)?
        {
            return Ok(());
        }
        match frame {
            Frame::Requests(all) => self.on_requests(Source::Gateway(from), &all, world)?,
            Frame::PrePrepare(signed, batch) => {
                self.order.on_pre_prepare(cx, signed)?;
                self.pace.on_proposal(cx, from, signed.body.sequence);
                self.on_batch(&batch)?;
            }
            Frame::Prepare(signed) => self.order.on_prepare(cx, signed)?,
            Frame::Commit(vote) => self.on_commit(from, vote),
            Frame::Result(signed) => self.answers.on_result(cx, signed),
            Frame::Promise(signed) => self.answers.on_promise(cx, signed)?,
            Frame::Attest(says) => self.answers.on_attest(cx, from, says),
            Frame::Suspect(signed) => self.views.on_suspect(cx, signed)?,
            Frame::ViewChange(signed) => {
                self.on_suspicions(&signed.body.suspicions)?;
                self.views.on_view_change(&self.cx, *signed)?;
            }
            Frame::NewView(signed) if self.views.may_enter(cx, &signed)? => self.enter_view(signed),
            Frame::Status(status) => self.on_status(from, status),
            Frame::Approve(digest) => self.succession.on_approve(cx, from, digest),
            Frame::Read(read) => self.on_read(from, &read, world)?,
            Frame::ReadResult(result) => self.reads.on_result(from, result),
            Frame::Waiting(ids) => self.on_waiting(from, ids),
            Frame::Ask(ask) => self.on_ask(from, ask, world)?,
            Frame::Give(give) => self.on_give(from, give, world)?,
            Frame::NewView(_) | Frame::State(_) | Frame::Blob(_) => {}
        }
        Ok(())
    }

    fn on_give(&mut self, from: ReplicaId, give: Give, world: &mut dyn World) -> Handled {
        let cx = &self.cx;
        match give {
            Give::Requests(all) => self.on_requests(Source::PassedOnBy(from), &all, world)?,
            Give::Batch(batch) => self.on_batch(&batch)?,
            Give::Bodies(bodies) => self.on_bodies(from, &bodies, world)?,
            Give::Prepared(proof) => self.order.on_prepared(cx, proof)?,
            Give::Results(sequence, all) => self.answers.on_results(cx, sequence, all)?,
            Give::Answers(sequence, all) => {
                for answer in all {
                    ensure(answer.is_consistent(), Rejection::Supply)?;
                    if self.answers.lacks(sequence, &answer) && is_here(answer.blob(), from, world)
                    {
                        self.answers.on_answer(sequence, answer);
                    }
                }
            }
            Give::Suspicions(ended) => self.on_suspicions(&ended)?,
            Give::Entries(entries) => self.on_entries(from, *entries, world)?,
        }
        Ok(())
    }

    /// Rule 1: decodes a request, if it has a form that this service orders. Rule 77: what claims to
    /// be a tick must be one, though it need not be due. Rule 99: likewise a record.
    pub(super) fn admitted(&self, bytes: &Bytes, world: &dyn World) -> Option<KnownRequest> {
        let request = KnownRequest::parse(bytes)?;
        let is_derived = |tick| self.cx.members.schedule_of(&request, &tick).is_some();
        let has_form = !request.extended || world.takes_extended_requests();
        let is_genuine =
            request.tick().is_none_or(is_derived) && !is_forged_record(&self.cx, &request);
        (has_form && is_genuine).then_some(request)
    }

    /// Rule 3: sends the own gateway's requests to all members.
    fn on_submitted(&mut self, requests: &[Request], world: &mut dyn World) -> Result<(), Stopped> {
        let mut taken = Vec::new();
        for request in requests {
            let Some(known) = self.admitted(&request.encode(), world) else {
                self.cx
                    .tell(Notice::Dropped(request.identity(), Dropped::Lapsed));
                continue;
            };
            let found = self.state.find(&self.cx, &known, world)?;
            match found.answer(known.identity, self.state.time()) {
                Some(leaf) if leaf.sequence > self.cx.certified => {}
                Some(_) => self
                    .cx
                    .tell(Notice::Dropped(known.identity, Dropped::Answered)),
                None => taken.extend(self.submit(known)),
            }
        }
        while !taken.is_empty() {
            let fitting = taken.drain(..Give::fitting(taken.iter()).len());
            self.cx.out.broadcast(Frame::Requests(fitting.collect()));
        }
        Ok(())
    }

    fn submit(&mut self, request: KnownRequest) -> Option<Submitted> {
        let (cx, id, own) = (&self.cx, request.id, Source::Gateway(self.cx.own()));
        let identity = request.identity;
        self.pace.give(cx, &request);
        if self.requests.take(cx, request, cx.time.unix, own).is_err() {
            cx.tell(Notice::Dropped(identity, Dropped::Lapsed));
        }
        self.requests.submitted(&id)
    }

    /// Holds another member's requests, but none that is answered: no primary would propose it.
    fn on_requests(&mut self, source: Source, all: &[Submitted], world: &mut dyn World) -> Handled {
        let (Source::Gateway(from) | Source::PassedOnBy(from)) = source;
        for Submitted { since, request } in all {
            self.requests.check_share(source)?;
            let request = self.admitted(request, world).ok_or(Rejection::Request)?;
            let found = self.state.find(&self.cx, &request, world)?;
            let new = found.answer(request.identity, self.state.time()).is_none();
            if new && is_here(request.blob, from, world) {
                self.requests.take(&self.cx, request, *since, source)?;
            }
        }
        Ok(())
    }

    /// Rule 27: asks a member for the requests that wait there and are not here.
    fn on_waiting(&mut self, from: ReplicaId, mut ids: Vec<RequestId>) {
        ids.retain(|id| self.requests.get(id).is_none());
        if !ids.is_empty() {
            self.cx.out.send(from, Frame::Ask(Ask::Requests(ids)));
        }
    }

    /// Keeps a batch that a vote names. It is decoded only then, since it may be long.
    fn on_batch(&mut self, bytes: &[u8]) -> Result {
        let named = self.named().map(|(id, _)| id);
        let lacking: Vec<_> = named.filter(|id| !self.batches.contains(id)).collect();
        if lacking.is_empty() || bytes.is_empty() {
            return Ok(());
        }
        let digest = BatchId::digest_of(bytes);
        if lacking.iter().any(|id| id.digest == digest) {
            let batch = Batch::decode(bytes).ok_or(Rejection::Malformed)?;
            if lacking.contains(&batch.id()) {
                self.batches.insert(batch);
            }
        }
        Ok(())
    }

    fn on_bodies(&mut self, from: ReplicaId, bodies: &[Bytes], world: &mut dyn World) -> Result {
        // The bodies of one GIVE are of one batch, so no more is fetched than fits into one.
        let (mut here, mut length) = (BTreeMap::new(), BatchLength::default());
        for body in bodies {
            let request = self.admitted(body, world).ok_or(Rejection::Request)?;
            ensure(length.takes(&request), Rejection::TooMany)?;
            if self.batches.wants(&request.id) && is_here(request.blob, from, world) {
                here.insert(request.id, request);
            }
        }
        self.batches.gather(|id| here.get(id));
        Ok(())
    }

    /// Rule 28: follows a member that can show that this view, or a later one, has ended.
    fn on_suspicions(&mut self, ended: &Suspicions) -> Result {
        if ended.view >= self.cx.view {
            ended.check(&self.cx.members)?;
            self.change_view(ended.clone());
        }
        Ok(())
    }

    /// Rule 32: takes certified entries with all their bodies, and runs them on the app.
    fn on_entries(&mut self, from: ReplicaId, given: Entries, world: &mut dyn World) -> Result {
        if !self.may_follow() || given.checkpoint.sequence() <= self.cx.certified {
            return Ok(());
        }
        ensure(given.entries.iter().all(Entry::is_whole), Rejection::Supply)?;
        let has = |blob: &_| world.has(blob, from);
        if let Some(certified) = self.follower.follow(given, &self.cx.members, has)? {
            self.cx
                .tell(Notice::CaughtUp(certified.checkpoint.sequence()));
            self.follow(&certified, false);
            self.certify(certified);
        }
        Ok(())
    }

    /// Whether the app is near enough to be given more: what it has not run takes memory. The log
    /// of this configuration ends with its RECONFIGURE.
    pub(super) fn may_follow(&self) -> bool {
        self.cx.certified < self.state.executed() + WINDOW && self.ending().is_none()
    }

    /// Rules 4 and 31: tells a member at once what it may have missed.
    fn on_connected(&mut self, member: ReplicaId) {
        self.peers.connected(member);
        let own = Give::fitting(self.requests.own());
        let requests = (!own.is_empty()).then_some(Frame::Requests(own));
        self.cx.out.send(member, Frame::Status(self.status()));
        for frame in self.views.suspicion(&self.cx).into_iter().chain(requests) {
            self.cx.out.send(member, frame);
        }
    }

    /// Rule 29: a primary that is being shut down sits out its view, and says so.
    fn hand_over(&mut self) {
        self.views.sit_out();
        self.cx.out.broadcast(Frame::Status(self.status()));
    }

    /// Rule 27: shows a member that stands still the votes that it may not know of.
    fn on_status(&mut self, from: ReplicaId, status: Status) {
        let (cx, stalled) = (&self.cx, self.peers.on_status(from, status));
        if !self.repair.may_give(cx, from) {
            return;
        }
        let mut frames = Vec::from_iter(self.views.show(cx, from, &status));
        if stalled && status.certified >= cx.certified {
            if status.view == cx.view {
                frames.extend(self.show_order(from, status.closed.next()));
            }
            frames.extend(self.answers.show(cx, from, status.certified.next()));
        }
        self.repair.give(cx, from, frames);
    }

    /// Rule 31: gives a member all that is here of what it asks for. Where the ledger has that by
    /// now, a STATUS says so.
    fn on_ask(&mut self, from: ReplicaId, ask: Ask, world: &mut dyn World) -> Result<(), Stopped> {
        if !self.repair.may_give(&self.cx, from) {
            return Ok(());
        }
        let passed = ask.sequence().is_some_and(|at| at <= self.cx.certified);
        let mut frames = match ask {
            Ask::Order(first) => self.show_order(from, first),
            Ask::Results(first) => self.answers.show(&self.cx, from, first),
            Ask::Entries(first) if first <= self.cx.certified => {
                let entries = world.entries(from, first.max(Sequence(1)))?;
                Vec::from_iter(entries.map(|it| Frame::Give(Give::Entries(Box::new(it)))))
            }
            other => Vec::from_iter(self.look_up(&other, world).map(Frame::Give)),
        };
        frames.extend(passed.then(|| Frame::Status(self.status())));
        self.repair.give(&self.cx, from, frames);
        Ok(())
    }

    fn look_up(&self, ask: &Ask, world: &dyn World) -> Option<Give> {
        Some(match ask {
            Ask::Requests(ids) => Give::Requests(Give::fitting(
                ids.iter().filter_map(|id| self.requests.submitted(id)),
            )),
            Ask::Batch(id) => Give::Batch(self.batches.whole(id)?.bytes.clone()),
            Ask::Bodies(id, places) => {
                let all = (0..=u8::MAX).zip(&self.batches.whole(id)?.requests);
                let asked = all.filter(|(place, _)| places.contains(place));
                Give::Bodies(asked.map(|(_, it)| it.bytes.clone()).collect())
            }
            Ask::Answers(sequence, places) => {
                let ran = self.answers.ran(*sequence).map(|it| &it.outcomes[..]);
                let all = (0..=u8::MAX).zip(ran.or_else(|| world.outcomes(*sequence))?);
                let asked = all.filter_map(|(at, it)| it.as_ref().filter(|_| places.contains(&at)));
                Give::Answers(*sequence, Give::fitting(asked.cloned()))
            }
            _ => return None,
        })
    }

    fn show_order(&self, to: ReplicaId, first: Sequence) -> Vec<Frame> {
        let mut frames = self.order.show(&self.cx, to, first);
        for frame in &mut frames {
            if let Frame::PrePrepare(signed, batch) = frame
                && let Some(whole) = self.batches.whole(&signed.body.batch())
            {
                *batch = whole.if_short();
            }
        }
        frames
    }
}

/// Whether a long body is here, if there is one. If not, it is fetched from `holder`.
fn is_here(blob: Option<Blob>, holder: ReplicaId, world: &mut dyn World) -> bool {
    blob.is_none_or(|blob| world.has(&blob, holder))
}
