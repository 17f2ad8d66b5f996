//! The three phases: each sequence's PRE-PREPARE, PREPAREs and COMMITs. (OSDI'99 §4.2)

mod votes;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use self::votes::Votes;
use crate::context::Context;
use crate::outbox::Outbox;
use crate::wire::{Demands, KnownBatch, WholeBatch};
use crate::{
    Batch, BatchId, Content, Digest, Frame, Give, Prepared, Record, Rejection, ReplicaId, Sequence,
    Signed, Time, Vote,
};

#[derive(Debug)]
pub(crate) struct Order {
    /// Sequences of the window.
    slots: BTreeMap<Sequence, Slot>,
    /// `None` between two views.
    demands: Option<Demands>,
}

#[derive(Debug, Default)]
struct Slot {
    /// Of the current view.
    proposal: Option<Proposal>,
    votes: Votes,
    /// A proof of the current view that waits for its batch.
    proved: Option<Prepared>,
    /// The proof behind the newest own COMMIT. It is in the journal, with batch and bodies.
    prepared: Option<Prepared>,
    /// Never changes once it is set.
    committed: Option<Digest>,
    committed_in_view: bool,
}

#[derive(Debug)]
struct Proposal {
    signed: Signed<Vote>,
    came: Time,
    stance: Stance,
    /// Whether the primary is known to have proposed another batch as well.
    contradicted: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stance {
    Undecided,
    Declined,
    AgreedAt(Duration),
}

/// How long it took until a batch committed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Agreement {
    pub(crate) since_proposal: Duration,
    pub(crate) since_own_vote: Option<Duration>,
}

impl Order {
    /// View 0 is open from the start, and demands nothing.
    pub(crate) fn new() -> Self {
        Self {
            slots: BTreeMap::new(),
            demands: Some(Demands::default()),
        }
    }

    fn slot(&mut self, sequence: Sequence) -> &mut Slot {
        self.slots.entry(sequence).or_default()
    }

    /// Sends the primary's PRE-PREPARE.
    pub(crate) fn propose(&mut self, cx: &Context, known: &KnownBatch, out: &mut Outbox) {
        let signed = vote_for(cx, known, out);
        let slot = self.slot(known.id.sequence);
        slot.accept(cx, signed, out);
        slot.decide(Stance::AgreedAt(cx.now.monotonic));
        out.broadcast(Frame::PrePrepare(signed, known.bytes.clone()));
    }

    /// Takes a PRE-PREPARE of this view, from any member.
    pub(crate) fn on_pre_prepare(
        &mut self,
        cx: &Context,
        signed: Signed<Vote>,
        out: &mut Outbox,
    ) -> Result<(), Rejection> {
        if signed.sender != cx.members.primary(signed.body.view) {
            return Err(Rejection::NotPrimary);
        }
        let known = self
            .proposal(signed.body.sequence)
            .is_some_and(|it| it.signed.body == signed.body);
        if !known && is_current(cx, signed.body)? {
            cx.members.check(&signed)?;
            self.slot(signed.body.sequence).accept(cx, signed, out);
        }
        Ok(())
    }

    pub(crate) fn on_prepare(
        &mut self,
        cx: &Context,
        signed: Signed<Vote>,
        out: &mut Outbox,
    ) -> Result<(), Rejection> {
        if signed.sender == cx.members.primary(signed.body.view) {
            return Err(Rejection::NotPrimary);
        }
        if cx.in_window(signed.body.sequence)? {
            let slot = self.slot(signed.body.sequence);
            slot.votes.add_prepare(cx, signed, out);
        }
        Ok(())
    }

    /// Takes a proof that another member gave, unless one of this view is here.
    pub(crate) fn on_prepared(
        &mut self,
        cx: &Context,
        proof: Prepared,
        out: &mut Outbox,
    ) -> Result<(), Rejection> {
        if is_current(cx, proof.vote)? {
            let slot = self.slot(proof.vote.sequence);
            if slot.proof(cx).is_none() {
                slot.accept(cx, proof.check(&cx.members)?, out);
                slot.proved = Some(proof);
            }
        }
        Ok(())
    }

    pub(crate) fn on_commit(
        &mut self,
        cx: &Context,
        from: ReplicaId,
        vote: Vote,
        out: &mut Outbox,
    ) -> Result<Option<Agreement>, Rejection> {
        let kept = cx.in_window(vote.sequence)?;
        Ok(kept
            .then(|| self.slot(vote.sequence).count_commit(cx, from, vote, out))
            .flatten())
    }

    /// The proposals that this replica has neither agreed to nor declined.
    pub(crate) fn undecided(&self) -> Vec<BatchId> {
        let undecided = self.proposals().filter(|it| it.stance == Stance::Undecided);
        undecided.map(|it| it.signed.body.batch()).collect()
    }

    /// Rule 7: whether a backup agrees to the first proposal for a sequence of its window, once
    /// the batch is whole: now, not yet, or never. `timeout` is its T, and `fits` says the same
    /// of a fresh batch for the answers before it.
    pub(crate) fn may_prepare(
        &self,
        cx: &Context,
        whole: &WholeBatch,
        timeout: Duration,
        fits: impl FnOnce(&Batch) -> Result<bool, Rejection>,
    ) -> Result<bool, Rejection> {
        let (BatchId { sequence, digest }, batch) = (whole.known.id, whole.batch());
        let (Some(demands), Some(proposal)) = (&self.demands, self.proposal(sequence)) else {
            return Ok(false);
        };
        if sequence <= demands.last() {
            let demanded = demands.batches.get(&sequence) == Some(&digest);
            return demanded.then_some(true).ok_or(Rejection::NotReproposed);
        }
        let bound = cx.config.clock_bound;
        if batch
            .time()
            .is_some_and(|time| time.after(timeout + bound) < proposal.came.unix)
        {
            return Err(Rejection::Clock);
        }
        let ahead = batch
            .time()
            .is_some_and(|time| time > cx.now.unix.after(bound));
        let reserved = sequence == cx.last() && batch.resolutions().is_empty();
        Ok(!ahead && !reserved && fits(batch)?)
    }

    /// Rule 7: sends a backup's PREPARE, and passes the proposal on. So a primary gains nothing by
    /// leaving out some backups, and is convicted if it tells them different things.
    pub(crate) fn prepare(&mut self, cx: &Context, known: &KnownBatch, out: &mut Outbox) {
        let (signed, slot) = (vote_for(cx, known, out), self.slot(known.id.sequence));
        slot.decide(Stance::AgreedAt(cx.now.monotonic));
        slot.votes.add_prepare(cx, signed, out);
        if let Some(proposal) = &slot.proposal {
            out.broadcast(Frame::PrePrepare(proposal.signed, known.if_short()));
        }
        out.broadcast(Frame::Prepare(signed));
        out.phase("pre_prepare", known.id.sequence);
    }

    pub(crate) fn decline(&mut self, sequence: Sequence) {
        self.slot(sequence).decide(Stance::Declined);
    }

    /// The batches that have a proof in this view, and no own COMMIT yet.
    pub(crate) fn proved(&mut self, cx: &Context, out: &mut Outbox) -> Vec<BatchId> {
        self.slots
            .values_mut()
            .filter_map(|slot| slot.prove(cx, out))
            .collect()
    }

    /// Rule 8: sends COMMIT once the proof is on disk, also for what committed in an earlier view:
    /// COMMITs cannot be shown, so others may need new ones.
    pub(crate) fn commit(
        &mut self,
        cx: &Context,
        sequence: Sequence,
        out: &mut Outbox,
    ) -> Option<Agreement> {
        let slot = self.slot(sequence);
        let proof = slot.proved.take()?;
        let vote = proof.vote;
        out.bind(Record::Prepared(proof.clone()), Frame::Commit(vote));
        out.phase("prepare", sequence);
        slot.prepared = Some(proof);
        slot.count_commit(cx, cx.own(), vote, out)
    }

    pub(crate) fn committed(&self, sequence: Sequence) -> Option<BatchId> {
        let digest = self.slots.get(&sequence)?.committed?;
        Some(BatchId { sequence, digest })
    }

    /// Rule 25: up to where all is certified, or committed in this view.
    pub(crate) fn closed(&self, cx: &Context) -> Sequence {
        let mut closed = cx.certified;
        while self
            .slots
            .get(&closed.next())
            .is_some_and(|it| it.is_closed(cx))
        {
            closed = closed.next();
        }
        closed
    }

    pub(crate) fn primary_equivocated(&self) -> bool {
        self.proposals().any(|it| it.contradicted)
    }

    /// The last sequence that is certified, demanded or proposed.
    pub(crate) fn last(&self, cx: &Context) -> Sequence {
        let proposed = self
            .proposals()
            .next_back()
            .map(|it| it.signed.body.sequence);
        let demanded = self.demands.as_ref().map(Demands::last);
        proposed.max(demanded).unwrap_or_default().max(cx.certified)
    }

    /// The first batch that the view demands, and that is neither certified nor proposed.
    pub(crate) fn next_demand(&self, cx: &Context) -> Option<BatchId> {
        self.demanded(cx)
            .find(|id| self.proposal(id.sequence).is_none())
    }

    fn demanded(&self, cx: &Context) -> impl Iterator<Item = BatchId> {
        let above = self
            .demands
            .iter()
            .flat_map(|it| it.batches.range(cx.certified.next()..));
        above.map(|(&sequence, &digest)| BatchId { sequence, digest })
    }

    /// The batches that this replica has or needs for its window. One may come several times.
    pub(crate) fn named(&self, cx: &Context) -> impl Iterator<Item = BatchId> {
        let slots = self.slots.iter().flat_map(|(&sequence, slot)| {
            slot.digests()
                .map(move |digest| BatchId { sequence, digest })
        });
        slots.chain(self.demanded(cx))
    }

    /// The batches that this view's primary proposed.
    pub(crate) fn proposed(&self) -> impl Iterator<Item = BatchId> {
        self.proposals().map(|it| it.signed.body.batch())
    }

    fn proposal(&self, sequence: Sequence) -> Option<&Proposal> {
        self.slots.get(&sequence)?.proposal.as_ref()
    }

    fn proposals(&self) -> impl DoubleEndedIterator<Item = &Proposal> {
        self.slots
            .values()
            .filter_map(|slot| slot.proposal.as_ref())
    }

    /// Rules 27 and 31: the votes of this view, from `first` on, that a member may lack.
    pub(crate) fn show(
        &self,
        cx: &Context,
        to: ReplicaId,
        first: Sequence,
        batch: impl Fn(&BatchId) -> Bytes,
    ) -> Vec<Frame> {
        self.slots
            .range(first..)
            .flat_map(|(_, slot)| slot.show(cx, to, &batch))
            .flatten()
            .collect()
    }

    /// Rule 28: forgets the proposals of the view that is left, so no vote in it follows.
    pub(crate) fn leave_view(&mut self) {
        self.demands = None;
        for slot in self.slots.values_mut() {
            (slot.proposal, slot.proved, slot.committed_in_view) = (None, None, false);
        }
    }

    pub(crate) fn enter_view(&mut self, demands: Demands) {
        self.demands = Some(demands);
    }

    /// For each sequence the proof behind the newest own COMMIT.
    pub(crate) fn proofs(&self) -> impl Iterator<Item = Prepared> {
        self.slots.values().filter_map(|slot| slot.prepared.clone())
    }

    pub(crate) fn forget(&mut self, certified: Sequence) {
        self.slots.retain(|sequence, _| *sequence > certified);
    }

    /// Takes a proof from the journal. One of the current view counts as proposal and own COMMIT.
    pub(crate) fn restore_proof(&mut self, cx: &Context, proof: Prepared, out: &mut Outbox) {
        let slot = self.slot(proof.vote.sequence);
        if let Some(signed) = proof
            .proposal(&cx.members)
            .filter(|it| it.body.view == cx.view)
        {
            slot.accept(cx, signed, out);
            slot.count_commit(cx, cx.own(), proof.vote, out);
        }
        slot.prepared = Some(proof);
    }

    pub(crate) fn restore_committed(&mut self, id: BatchId) {
        self.slot(id.sequence).committed = Some(id.digest);
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = Record> {
        let committed = self.slots.keys().filter_map(|at| self.committed(*at));
        self.proofs()
            .map(Record::Prepared)
            .chain(committed.map(Record::Committed))
    }

    pub(crate) fn sequences(&self) -> impl Iterator<Item = Sequence> {
        self.slots.keys().copied()
    }
}

impl Slot {
    /// Keeps the first PRE-PREPARE of the view. A second one convicts the primary.
    fn accept(&mut self, cx: &Context, signed: Signed<Vote>, out: &mut Outbox) {
        let first = self.proposal.get_or_insert(Proposal {
            signed,
            came: cx.now,
            stance: Stance::Undecided,
            contradicted: false,
        });
        if first.signed.body != signed.body {
            first.contradicted = true;
            out.equivocated(signed.sender, signed.body.sequence, "PRE-PREPARE");
        }
    }

    fn decide(&mut self, stance: Stance) {
        if let Some(proposal) = &mut self.proposal {
            proposal.stance = stance;
        }
    }

    /// Not before the own COMMIT is sent: the q that came here may include a liar's that others lack.
    fn is_closed(&self, cx: &Context) -> bool {
        let sent = self
            .prepared
            .as_ref()
            .is_some_and(|it| it.vote.view == cx.view);
        self.committed_in_view && (sent || !cx.votes)
    }

    /// The proof of the current view.
    fn proof(&self, cx: &Context) -> Option<&Prepared> {
        self.proved
            .iter()
            .chain(&self.prepared)
            .find(|it| it.vote.view == cx.view)
    }

    fn prove(&mut self, cx: &Context, out: &mut Outbox) -> Option<BatchId> {
        if self.proof(cx).is_none() {
            self.proved = self.votes.prove(cx, &self.proposal.as_ref()?.signed, out);
        }
        self.proved.as_ref().map(|proof| proof.vote.batch())
    }

    /// Rule 9: q COMMITs of one view commit a batch, whichever view that is.
    fn count_commit(
        &mut self,
        cx: &Context,
        from: ReplicaId,
        vote: Vote,
        out: &mut Outbox,
    ) -> Option<Agreement> {
        if self.votes.add_commit(from, vote, out) < cx.members.quorum() || self.committed_in_view {
            return None;
        }
        if self.committed.is_none() {
            self.committed = Some(vote.digest);
            out.write(Record::Committed(vote.batch()));
            out.phase("commit", vote.sequence);
        }
        self.committed_in_view = vote.view == cx.view;
        let proposal = self.proposal.as_mut().filter(|_| self.committed_in_view)?;
        proposal.contradicted |= proposal.signed.body != vote;
        Some(proposal.agreement(cx))
    }

    fn digests(&self) -> impl Iterator<Item = Digest> {
        let proposed = self.proposal.as_ref().map(|it| it.signed.body.digest);
        let proved = self
            .proved
            .iter()
            .chain(&self.prepared)
            .map(|it| it.vote.digest);
        let others = proved
            .chain(self.committed)
            .filter(move |it| Some(*it) != proposed);
        proposed.into_iter().chain(others)
    }

    /// A member that sent COMMIT has a proof, and one that voted at all has the proposal.
    fn show(
        &self,
        cx: &Context,
        to: ReplicaId,
        batch: impl Fn(&BatchId) -> Bytes,
    ) -> [Option<Frame>; 3] {
        let prepare = |by| {
            self.votes
                .prepare_of(by)
                .filter(|it| it.body.view == cx.view)
        };
        let commit = |by| self.votes.commit_of(by).filter(|it| it.view == cx.view);
        let own_commit = commit(cx.own()).map(Frame::Commit);
        if commit(to).is_some() {
            return [None, None, own_commit];
        }
        let proposal = self
            .proposal
            .as_ref()
            .filter(|_| prepare(to).is_none() && to != cx.primary());
        let proof = self
            .proof(cx)
            .map(|it| Frame::Give(Give::Prepared(it.clone())));
        [
            proposal.map(|it| Frame::PrePrepare(it.signed, batch(&it.signed.body.batch()))),
            proof.or_else(|| prepare(cx.own()).map(Frame::Prepare)),
            own_commit,
        ]
    }
}

impl Proposal {
    fn agreement(&self, cx: &Context) -> Agreement {
        let since = |moment| cx.now.monotonic.saturating_sub(moment);
        Agreement {
            since_proposal: since(self.came.monotonic),
            since_own_vote: match self.stance {
                Stance::AgreedAt(moment) => Some(since(moment)),
                _ => None,
            },
        }
    }
}

fn is_current(cx: &Context, vote: Vote) -> Result<bool, Rejection> {
    if vote.view != cx.view {
        return Err(Rejection::WrongView);
    }
    cx.in_window(vote.sequence)
}

/// Rule 23: signs a PRE-PREPARE or PREPARE, which waits for the disk only if it relies on a
/// certificate that is not there yet. Were that lost, the batch could stand in the window's last
/// place with a dispute before it, and no RESOLVE would fit any more.
fn vote_for(cx: &Context, known: &KnownBatch, out: &mut Outbox) -> Signed<Vote> {
    let BatchId { sequence, digest } = known.id;
    out.sync_certificate(match known.batch.content {
        Content::Resolve(_) => cx.certified,
        _ => Sequence(sequence.next().0.saturating_sub(cx.config.window)),
    });
    cx.sign(Vote {
        view: cx.view,
        sequence,
        digest,
    })
}
