//! Which event goes to which machine, and how questions are answered.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::Replica;
use crate::limits::WINDOW;
use crate::requests::Source;
use crate::run::Ran;
use crate::wire::KnownBatch;
use crate::{
    Answer, Ask, BatchId, Dropped, Entries, Entry, Event, Frame, Give, KnownRequest, Notice,
    Outcome, Rejection, ReplicaId, Request, RequestId, Sequence, Status, Stopped, Submitted,
    Suspicions, World,
};

/// Why a frame was not handled to its end.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error(transparent)]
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
                    Err(Failure::Rejected(why)) => self.out.reject(from, why, kind),
                    Err(Failure::Stopped(stopped)) => return Err(stopped),
                }
            }
            Event::Ran { sequence, outcomes } => self.on_ran(sequence, outcomes),
            Event::Connected(member) => self.on_connected(member),
            Event::Disconnected(member) => self.peers.disconnected(member),
            Event::ShuttingDown if self.cx.is_primary() => self.hand_over(),
            Event::ShuttingDown | Event::Renew => {}
        }
        Ok(())
    }

    fn on_frame(
        &mut self,
        from: ReplicaId,
        frame: Frame,
        world: &mut dyn World,
    ) -> Result<(), Failure> {
        let (cx, out) = (&self.cx, &mut self.out);
        if from == cx.own() || frame.speaker().is_some_and(|speaker| speaker != from) {
            return Err(Rejection::Signature.into());
        }
        match frame {
            Frame::Requests(all) => self.on_requests(Source::Gateway(from), &all, world)?,
            Frame::PrePrepare(signed, batch) => {
                self.order.on_pre_prepare(cx, signed, out)?;
                self.on_batch(batch)?;
            }
            Frame::Prepare(signed) => self.order.on_prepare(cx, signed, out)?,
            Frame::Commit(vote) => {
                let agreement = self.order.on_commit(cx, from, vote, out)?;
                self.note_agreement(agreement);
            }
            Frame::Result(signed) => self.answers.on_result(cx, signed, out)?,
            Frame::Promise(signed) => self.answers.on_promise(cx, signed, out)?,
            Frame::Attest(says) => self.answers.on_attest(cx, from, says, out)?,
            Frame::Suspect(signed) => self.views.on_suspect(cx, signed)?,
            Frame::ViewChange(signed) => {
                self.on_suspicions(&signed.body.suspicions)?;
                self.views.on_view_change(&self.cx, *signed)?;
            }
            Frame::NewView(signed) if self.views.may_enter(cx, &signed)? => self.enter_view(signed),
            Frame::Status(status) => self.on_status(from, status),
            Frame::Waiting(ids) => self.on_waiting(from, ids),
            Frame::Ask(ask) => self.on_ask(from, ask, world)?,
            Frame::Give(give) => self.on_give(from, give, world)?,
            Frame::NewView(_) | Frame::State(_) | Frame::Blob(_) => {}
        }
        Ok(())
    }

    fn on_give(
        &mut self,
        from: ReplicaId,
        give: Give,
        world: &mut dyn World,
    ) -> Result<(), Failure> {
        let (cx, out) = (&self.cx, &mut self.out);
        match give {
            Give::Requests(all) => self.on_requests(Source::PassedOnBy(from), &all, world)?,
            Give::Batch(batch) => self.on_batch(batch)?,
            Give::Bodies(bodies) => self.on_bodies(from, &bodies, world)?,
            Give::Prepared(proof) => self.order.on_prepared(cx, proof, out)?,
            Give::Results(sequence, all) => self.answers.on_results(cx, sequence, all, out)?,
            Give::Answers(sequence, all) => self.on_answers(from, sequence, &all, world)?,
            Give::Suspicions(ended) => self.on_suspicions(&ended)?,
            Give::Entries(entries) => self.on_entries(from, *entries, world)?,
        }
        Ok(())
    }

    /// Rule 3: sends the own gateway's requests to all members.
    fn on_submitted(&mut self, requests: &[Request], world: &mut dyn World) -> Result<(), Stopped> {
        let mut taken = Vec::new();
        for request in requests {
            match KnownRequest::parse(&request.encode()) {
                Some(known) => taken.extend(self.submit(known, world)?),
                None => self
                    .out
                    .tell(Notice::Dropped(request.id(), Dropped::Lapsed)),
            }
        }
        while !taken.is_empty() {
            let fitting = Give::fitting(taken.iter()).len();
            self.out
                .broadcast(Frame::Requests(taken.drain(..fitting).collect()));
        }
        Ok(())
    }

    fn submit(
        &mut self,
        request: KnownRequest,
        world: &mut dyn World,
    ) -> Result<Option<Submitted>, Stopped> {
        let (cx, id) = (&self.cx, request.id);
        if let Some(sequence) = self.state.answered(&request, world)? {
            if sequence <= cx.certified {
                self.out.tell(Notice::Dropped(id, Dropped::Answered));
            }
            return Ok(None);
        }
        self.pace.give(cx, &request);
        if self
            .requests
            .take(cx, request, cx.now.unix, Source::Gateway(cx.own()))
            .is_err()
        {
            self.out.tell(Notice::Dropped(id, Dropped::Lapsed));
        }
        Ok(self.requests.submitted(&id))
    }

    /// Holds another member's requests, but none that is answered: no primary would propose it.
    fn on_requests(
        &mut self,
        source: Source,
        all: &[Submitted],
        world: &mut dyn World,
    ) -> Result<(), Failure> {
        let (Source::Gateway(from) | Source::PassedOnBy(from)) = source;
        for Submitted { since, request } in all {
            self.requests.check_share(source)?;
            let request = KnownRequest::parse(request).ok_or(Rejection::Request)?;
            let new = self.state.answered(&request, world)?.is_none();
            if new && request.blob.is_none_or(|blob| world.has(&blob, from)) {
                self.requests.take(&self.cx, request, *since, source)?;
            }
        }
        Ok(())
    }

    /// Rule 27: asks a member for the requests that wait there and are not here.
    fn on_waiting(&mut self, from: ReplicaId, mut ids: Vec<RequestId>) {
        ids.retain(|id| self.requests.get(id).is_none());
        if !ids.is_empty() {
            self.out.send(from, Frame::Ask(Ask::Requests(ids)));
        }
    }

    /// Keeps a batch that a vote names. It is decoded only then, since it may be long.
    fn on_batch(&mut self, bytes: Bytes) -> Result<(), Rejection> {
        let lacking = self
            .named()
            .map(|(id, _)| id)
            .filter(|id| !self.batches.contains(id));
        let lacking: Vec<BatchId> = lacking.collect();
        if lacking.is_empty() || bytes.is_empty() {
            return Ok(());
        }
        let digest = BatchId::digest_of(&bytes);
        if lacking.iter().any(|id| id.digest == digest) {
            let known = KnownBatch::parse(bytes).ok_or(Rejection::Malformed)?;
            if lacking.contains(&known.id) {
                self.batches.insert(known);
            }
        }
        Ok(())
    }

    fn on_bodies(
        &mut self,
        from: ReplicaId,
        bodies: &[Bytes],
        world: &mut dyn World,
    ) -> Result<(), Rejection> {
        // The bodies of one GIVE are of one batch, so no more is fetched than fits into one.
        let (mut here, mut length) = (BTreeMap::new(), crate::wire::BatchLength::default());
        for body in bodies {
            let request = KnownRequest::parse(body).ok_or(Rejection::Request)?;
            if !length.takes(&request) {
                return Err(Rejection::TooMany);
            }
            if self.batches.wants(&request.id) && request.blob.is_none_or(|it| world.has(&it, from))
            {
                here.insert(request.id, request);
            }
        }
        self.batches.gather(|id| here.get(id));
        Ok(())
    }

    fn on_ran(&mut self, sequence: Sequence, outcomes: Vec<Outcome>) {
        let ran = Ran::new(outcomes);
        self.state.ran(sequence);
        self.answers.on_ran(sequence, ran);
    }

    fn on_answers(
        &mut self,
        from: ReplicaId,
        sequence: Sequence,
        all: &[Answer],
        world: &mut dyn World,
    ) -> Result<(), Rejection> {
        for answer in all {
            if !answer.is_consistent() {
                return Err(Rejection::Supply);
            }
            self.answers
                .on_answer(sequence, answer, |blob| world.has(blob, from));
        }
        Ok(())
    }

    /// Rule 28: follows a member that can show that this view, or a later one, has ended.
    fn on_suspicions(&mut self, ended: &Suspicions) -> Result<(), Rejection> {
        if ended.view >= self.cx.view {
            ended.check(&self.cx.members)?;
            self.change_view(ended.clone());
        }
        Ok(())
    }

    /// Rule 32: takes certified entries with all their bodies, and runs them on the app.
    fn on_entries(
        &mut self,
        from: ReplicaId,
        given: Entries,
        world: &mut dyn World,
    ) -> Result<(), Rejection> {
        if !self.may_follow() || given.checkpoint.sequence() <= self.cx.certified {
            return Ok(());
        }
        if !given.entries.iter().all(Entry::is_whole) {
            return Err(Rejection::Supply);
        }
        let has = |blob: &_| world.has(blob, from);
        if let Some(certified) = self.follower.follow_with(given, &self.cx.members, has)? {
            self.out
                .tell(Notice::CaughtUp(certified.checkpoint.sequence()));
            self.follow(&certified, false);
            self.certify(certified);
        }
        Ok(())
    }

    /// Whether the app is near enough to be given more: what it has not run takes memory.
    pub(super) fn may_follow(&self) -> bool {
        self.cx.certified < self.state.executed() + WINDOW
    }

    /// Rules 4 and 31: tells a member at once what it may have missed.
    fn on_connected(&mut self, member: ReplicaId) {
        self.peers.connected(member);
        let own = Give::fitting(self.requests.own());
        let requests = (!own.is_empty()).then_some(Frame::Requests(own));
        let frames = [
            Some(Frame::Status(self.status())),
            self.views.suspicion(&self.cx),
            requests,
        ];
        for frame in frames.into_iter().flatten() {
            self.out.send(member, frame);
        }
    }

    /// Rule 29: a primary that is being shut down sits out its view, and says so.
    fn hand_over(&mut self) {
        self.views.sit_out();
        self.out.broadcast(Frame::Status(self.status()));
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
        self.repair.give(cx, from, frames, &mut self.out);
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
            other => Vec::from_iter(self.look_up(&other).map(Frame::Give)),
        };
        frames.extend(passed.then(|| Frame::Status(self.status())));
        self.repair.give(&self.cx, from, frames, &mut self.out);
        Ok(())
    }

    fn look_up(&self, ask: &Ask) -> Option<Give> {
        Some(match ask {
            Ask::Requests(ids) => Give::Requests(Give::fitting(
                ids.iter().filter_map(|id| self.requests.submitted(id)),
            )),
            Ask::Batch(id) => Give::Batch(self.batches.whole(id)?.known.bytes.clone()),
            Ask::Bodies(id, places) => {
                let all = (0..=u8::MAX).zip(&self.batches.whole(id)?.requests);
                let asked = all.filter(|(place, _)| places.contains(place));
                Give::Bodies(asked.map(|(_, it)| it.bytes.clone()).collect())
            }
            Ask::Answers(sequence, places) => {
                let ran = self.answers.ran(*sequence)?;
                let asked = places.iter().filter_map(|at| ran.answer(usize::from(*at)));
                Give::Answers(*sequence, Give::fitting(asked.cloned()))
            }
            _ => return None,
        })
    }

    fn show_order(&self, to: ReplicaId, first: Sequence) -> Vec<Frame> {
        self.order.show(&self.cx, to, first, |id| {
            self.batches
                .whole(id)
                .map(|it| it.known.if_short())
                .unwrap_or_default()
        })
    }
}
