//! The three phases: each sequence's PRE-PREPARE, PREPAREs and COMMITs. (OSDI'99 §4.2)

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use crate::role::Role;
use crate::{
    BatchId, Content, Context, Demands, Frame, Give, Notice, Prepared, Record, Rejection,
    ReplicaId, Result, Sequence, Signed, Time, Vote, Votes, WholeBatch, ensure,
};

#[derive(Debug, Default)]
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
    /// Of each member that of its newest view.
    prepares: Votes<Signed<Vote>>,
    commits: Votes<Vote>,
    /// A proof of the current view that waits for its batch.
    proved: Option<Prepared>,
    /// The proof behind the newest own COMMIT. It is in the journal, with batch and bodies.
    prepared: Option<Prepared>,
    /// Never changes once it is set.
    committed: Option<BatchId>,
    committed_in_view: bool,
}

#[derive(Debug)]
struct Proposal {
    signed: Signed<Vote>,
    came: Time,
    /// Whether this replica has voted for it, or never will; and when it voted.
    decided: bool,
    voted: Option<Duration>,
    /// Whether the primary is known to have proposed another batch as well.
    contradicted: bool,
}

/// When a committed batch was proposed, and when this replica voted for it.
type Timing = (Duration, Option<Duration>);

impl Order {
    fn slot(&mut self, sequence: Sequence) -> &mut Slot {
        self.slots.entry(sequence).or_default()
    }

    /// Rule 7: sends the primary's PRE-PREPARE, or a backup's PREPARE. A backup passes the proposal
    /// on, so a primary gains nothing by leaving out some.
    pub(crate) fn vote(&mut self, cx: &Context, whole: &WholeBatch) {
        let (own, slot, out) = (vote_for(cx, whole), self.slot(whole.id.sequence), &cx.out);
        if cx.is_primary() {
            slot.accept(cx, own);
            out.broadcast(Frame::PrePrepare(own, whole.bytes.clone()));
        } else if let Some(Proposal { signed, .. }) = slot.proposal {
            slot.add_prepare(cx, own);
            out.broadcast(Frame::PrePrepare(signed, whole.if_short()));
            out.broadcast(Frame::Prepare(own));
            cx.tell(Notice::Phase("pre_prepare", whole.id.sequence));
        }
        slot.decide(Some(cx.now()));
    }

    /// Takes a PRE-PREPARE of this view, from any member.
    pub(crate) fn on_pre_prepare(&mut self, cx: &Context, signed: Signed<Vote>) -> Result {
        let (vote, primary) = (signed.body, signed.body.view.primary(cx.members.n));
        ensure(signed.sender == primary, Rejection::NotPrimary)?;
        let first = self.proposal(vote.sequence).map(|it| it.signed.body);
        if first != Some(vote) && is_current(cx, vote)? {
            cx.members.check(&signed)?;
            self.slot(vote.sequence).accept(cx, signed);
        }
        Ok(())
    }

    pub(crate) fn on_prepare(&mut self, cx: &Context, signed: Signed<Vote>) -> Result {
        let (vote, primary) = (signed.body, signed.body.view.primary(cx.members.n));
        ensure(signed.sender != primary, Rejection::NotPrimary)?;
        if cx.in_window(vote.sequence)? {
            self.slot(vote.sequence).add_prepare(cx, signed);
        }
        Ok(())
    }

    /// Takes a proof that another member gave, unless one of this view is here.
    pub(crate) fn on_prepared(&mut self, cx: &Context, proof: Prepared) -> Result {
        if is_current(cx, proof.vote)? && self.slot(proof.vote.sequence).proof(cx).is_none() {
            let slot = self.slot(proof.vote.sequence);
            slot.accept(cx, proof.check(&cx.members)?);
            slot.proved = Some(proof);
        }
        Ok(())
    }

    /// Rule 9: q COMMITs of one view commit a batch, whichever view that is.
    pub(crate) fn on_commit(&mut self, cx: &Context, by: ReplicaId, vote: Vote) -> Option<Timing> {
        let slot = self.slot(vote.sequence);
        if replaces(cx, by, slot.commits.of(by), vote, "COMMIT") {
            slot.commits.insert(cx, by, vote);
        }
        if slot.commits.count(|it| *it == vote) < cx.members.quorum || slot.committed_in_view {
            return None;
        }
        if slot.committed.is_none() {
            slot.committed = Some(vote.batch());
            cx.out.write(Record::Committed(vote.batch()));
            cx.tell(Notice::Phase("commit", vote.sequence));
        }
        slot.committed_in_view = vote.view == cx.view;
        let proposal = slot.proposal.as_ref().filter(|_| slot.committed_in_view)?;
        Some((proposal.came.monotonic, proposal.voted))
    }

    /// The proposals that this replica has neither agreed to nor declined, and when they came.
    pub(crate) fn undecided(&self) -> Vec<(BatchId, Time)> {
        let all = self.proposals().filter(|it| !it.decided);
        all.map(|it| (it.signed.body.batch(), it.came)).collect()
    }

    pub(crate) const fn demands(&self) -> Option<&Demands> {
        self.demands.as_ref()
    }

    /// Notes that this replica will never agree to a proposal, and why.
    pub(crate) fn decline(&mut self, cx: &Context, sequence: Sequence, why: Rejection) {
        self.slot(sequence).decide(None);
        cx.tell(Notice::Rejected(cx.primary(), why, "PRE-PREPARE"));
    }

    /// The batches that have a proof in this view, and no own COMMIT yet.
    pub(crate) fn proved(&mut self, cx: &Context) -> Vec<BatchId> {
        let slots = self.slots.values_mut();
        slots.filter_map(|slot| slot.prove(cx)).collect()
    }

    /// The batch that has a proof in this view, unless the sequence has committed.
    pub(crate) fn prepared(&mut self, cx: &Context, sequence: Sequence) -> Option<BatchId> {
        let slot = self.slots.get_mut(&sequence)?;
        slot.prove(cx);
        let proof = slot.proof(cx).filter(|_| slot.committed.is_none())?;
        Some(proof.vote.batch())
    }

    /// Rule 8: sends COMMIT once the proof is on disk, also for what committed in an earlier view:
    /// COMMITs cannot be shown, so others may need new ones.
    pub(crate) fn commit(&mut self, cx: &Context, sequence: Sequence) -> Vote {
        let slot = self.slot(sequence);
        let proof = slot.proved.take().expect("the sequence is proved");
        let vote = proof.vote;
        cx.out
            .bind(Record::Prepared(proof.clone()), Frame::Commit(vote));
        cx.tell(Notice::Phase("prepare", sequence));
        slot.prepared = Some(proof);
        vote
    }

    pub(crate) fn committed(&self, sequence: Sequence) -> Option<BatchId> {
        self.slots.get(&sequence)?.committed
    }

    /// The batch that has committed at a sequence, or else the one that this replica has voted for in
    /// this view.
    pub(crate) fn expected(&self, sequence: Sequence) -> Option<BatchId> {
        let voted = self.proposal(sequence).filter(|it| it.voted.is_some());
        let voted = voted.map(|it| it.signed.body.batch());
        self.committed(sequence).or(voted)
    }

    /// Whether the journal has the proof behind an own COMMIT for a batch.
    pub(crate) fn has_sent_commit(&self, id: BatchId) -> bool {
        let proof = self
            .slots
            .get(&id.sequence)
            .and_then(|it| it.prepared.as_ref());
        proof.is_some_and(|it| it.vote.batch() == id)
    }

    /// Rule 25: up to where all is certified, or committed in this view.
    pub(crate) fn closed(&self, cx: &Context) -> Sequence {
        let is_closed = |at| self.slots.get(&at).is_some_and(|it| it.is_closed(cx));
        let mut closed = cx.certified;
        while is_closed(closed.next()) {
            closed = closed.next();
        }
        closed
    }

    pub(crate) fn primary_equivocated(&self) -> bool {
        self.proposals().any(|it| it.contradicted)
    }

    /// The last sequence that is certified, demanded or proposed.
    pub(crate) fn last(&self, cx: &Context) -> Sequence {
        let proposed = self.proposed().next_back().map(|it| it.sequence);
        let demanded = self.demands.as_ref().map(|it| it.last);
        proposed.max(demanded).unwrap_or_default().max(cx.certified)
    }

    /// The first batch that the view demands, and that is neither certified nor proposed.
    pub(crate) fn next_demand(&self, cx: &Context) -> Option<BatchId> {
        self.demanded(cx)
            .find(|id| self.proposal(id.sequence).is_none())
    }

    fn demanded(&self, cx: &Context) -> impl Iterator<Item = BatchId> {
        let all = self.demands.iter().flat_map(|it| &it.batches);
        all.copied().filter(|id| id.sequence > cx.certified)
    }

    /// The batches that this replica has or needs for its window. One may come several times.
    pub(crate) fn named(&self, cx: &Context) -> impl Iterator<Item = BatchId> {
        let slots = self.slots.values().flat_map(Slot::named);
        slots.chain(self.demanded(cx))
    }

    /// The batches that this view's primary proposed.
    pub(crate) fn proposed(&self) -> impl DoubleEndedIterator<Item = BatchId> {
        self.proposals().map(|it| it.signed.body.batch())
    }

    fn proposal(&self, sequence: Sequence) -> Option<&Proposal> {
        self.slots.get(&sequence)?.proposal.as_ref()
    }

    fn proposals(&self) -> impl DoubleEndedIterator<Item = &Proposal> {
        self.slots.values().filter_map(|it| it.proposal.as_ref())
    }

    /// Rules 27 and 31: the votes of this view, from `first` on, that a member may lack. Its
    /// PRE-PREPAREs lack their batches.
    pub(crate) fn show(&self, cx: &Context, to: ReplicaId, first: Sequence) -> Vec<Frame> {
        let slots = self.slots.range(first..);
        slots.flat_map(|(_, slot)| slot.show(cx, to)).collect()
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
    pub(crate) fn restore_proof(&mut self, cx: &Context, proof: Prepared) {
        let vote = proof.vote;
        if let Some(signed) = proof.proposal(&cx.members).filter(|_| vote.view == cx.view) {
            self.slot(vote.sequence).accept(cx, signed);
            self.on_commit(cx, cx.own(), vote);
        }
        self.slot(vote.sequence).prepared = Some(proof);
    }

    pub(crate) fn restore_committed(&mut self, id: BatchId) {
        self.slot(id.sequence).committed = Some(id);
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = Record> {
        let committed = self.slots.values().filter_map(|it| it.committed);
        let prepared = self.proofs().map(Record::Prepared);
        prepared.chain(committed.map(Record::Committed))
    }

    pub(crate) fn sequences(&self) -> impl Iterator<Item = Sequence> {
        self.slots.keys().copied()
    }
}

impl Slot {
    /// Rule 27: keeps the first PRE-PREPARE. A second convicts the primary, and all are shown both.
    fn accept(&mut self, cx: &Context, signed: Signed<Vote>) {
        let first = self.proposal.get_or_insert(Proposal {
            signed,
            came: cx.time,
            decided: false,
            voted: None,
            contradicted: false,
        });
        if first.signed.body != signed.body && !std::mem::replace(&mut first.contradicted, true) {
            for proposal in [first.signed, signed] {
                cx.out.broadcast(Frame::PrePrepare(proposal, Bytes::new()));
            }
            cx.equivocated(signed.sender, signed.body.sequence, "PRE-PREPARE");
        }
    }

    fn add_prepare(&mut self, cx: &Context, signed: Signed<Vote>) {
        let before = self.prepares.of(signed.sender).map(|it| it.body);
        if replaces(cx, signed.sender, before, signed.body, "PREPARE") {
            self.prepares.insert(cx, signed.sender, signed);
        }
    }

    fn decide(&mut self, voted: Option<Duration>) {
        if let Some(proposal) = &mut self.proposal {
            (proposal.decided, proposal.voted) = (true, voted);
        }
    }

    /// Not before the own COMMIT is sent: the q that came here may include a faulty replica's that
    /// others lack.
    fn is_closed(&self, cx: &Context) -> bool {
        let sent = self.prepared.iter().any(|it| it.vote.view == cx.view);
        self.committed_in_view && (sent || !cx.votes)
    }

    /// The proof of the current view.
    fn proof(&self, cx: &Context) -> Option<&Prepared> {
        let mut proofs = self.proved.iter().chain(&self.prepared);
        proofs.find(|it| it.vote.view == cx.view)
    }

    /// Rule 8: makes a prepared proof of the proposal and q−1 PREPAREs.
    fn prove(&mut self, cx: &Context) -> Option<BatchId> {
        if self.proof(cx).is_none() {
            let proposal = self.proposal.as_ref()?.signed;
            let (vote, needed) = (proposal.body, cx.members.quorum - 1);
            let prepares = self.prepares.quorum(cx, needed, |it| it.body == vote)?;
            let mut signatures = vec![(proposal.sender, proposal.signature)];
            signatures.extend(prepares.iter().map(|(by, it)| (*by, it.signature)));
            self.proved = Some(Prepared { vote, signatures });
        }
        self.proved.as_ref().map(|proof| proof.vote.batch())
    }

    fn named(&self) -> impl Iterator<Item = BatchId> {
        let proposed = self.proposal.as_ref().map(|it| it.signed.body.batch());
        let proofs = self.proved.iter().chain(&self.prepared);
        let all = proofs.map(|it| it.vote.batch()).chain(self.committed);
        let others = all.filter(move |it| Some(*it) != proposed);
        proposed.into_iter().chain(others)
    }

    /// A member that sent COMMIT has a proof, and one that voted at all has the proposal.
    fn show(&self, cx: &Context, to: ReplicaId) -> Vec<Frame> {
        let prepare = |by| self.prepares.of(by).filter(|it| it.body.view == cx.view);
        let commit = |by| self.commits.of(by).filter(|it| it.view == cx.view);
        let mut frames = Vec::new();
        if commit(to).is_none() {
            let voted = prepare(to).is_some() || to == cx.primary();
            let proposal = self.proposal.as_ref().filter(|_| !voted);
            frames.extend(proposal.map(|it| Frame::PrePrepare(it.signed, Bytes::new())));
            let proof = self.proof(cx).cloned().map(Give::Prepared).map(Frame::Give);
            frames.extend(proof.or_else(|| prepare(cx.own()).map(Frame::Prepare)));
        }
        frames.extend(commit(cx.own()).map(Frame::Commit));
        frames
    }
}

/// Whether a member's vote takes the place of its old one: only that of a later view does.
fn replaces(cx: &Context, by: ReplicaId, old: Option<Vote>, new: Vote, kind: &'static str) -> bool {
    if old.is_some_and(|it| it.view == new.view && it != new) {
        cx.equivocated(by, new.sequence, kind);
    }
    old.is_none_or(|it| it.view < new.view)
}

fn is_current(cx: &Context, vote: Vote) -> Result<bool> {
    ensure(vote.view == cx.view, Rejection::WrongView)?;
    cx.in_window(vote.sequence)
}

/// Rule 23: signs a PRE-PREPARE or PREPARE, which waits for the disk only if it relies on a
/// certificate that is not there yet. Were that lost, the batch could stand in the window's last
/// place with a dispute before it, and no RESOLVE would fit any more. Rule 37: the members that
/// prepare a RECONFIGURE have the whole log before it on disk. Rule 97: so do those that prepare a
/// calling request, whose records need the whole window.
fn vote_for(cx: &Context, whole: &WholeBatch) -> Signed<Vote> {
    cx.out.sync_certificate(match whole.batch.content {
        Content::Resolve(_) | Content::Reconfigure(_) => cx.certified,
        _ if Role::alone_in(cx, whole) == Role::Calling => cx.certified,
        _ => Sequence(whole.id.sequence.next().0.saturating_sub(cx.config.window)),
    });
    cx.sign(Vote {
        view: cx.view,
        sequence: whole.id.sequence,
        digest: whole.id.digest,
    })
}
