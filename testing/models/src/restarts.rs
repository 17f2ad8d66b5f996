//! One order, although processes forget their PREPAREs (rules 7, 8, 23 and 28 to 30).
//!
//! One sequence is followed through views, kills and power cuts, while the window reaches it and
//! passes it. What a replica ever said stays usable, and the f liars say everything. A PRE-PREPARE
//! is a vote like a PREPARE, and each replica may be shown any valid NEW-VIEW and any batch. So one
//! search covers all places of the liars, and correct primaries too.

use crate::search::Model;
use crate::{breaks, holds};

const VIEWS: usize = 3;
/// Two batches, as bits of a set. Either may be the empty one.
const BATCHES: [u8; 2] = [1, 2];

const TWO_PROOFS: &str = "two batches are prepared in one view";
const UNDONE: &str = "a batch is prepared in place of a committed one";

#[cfg_attr(test, test)]
pub(crate) fn small() {
    let model = |window, without| Restarts::<3> {
        n: 4,
        views: 2,
        window,
        without,
    };
    holds(&model(false, None));
    for clause in [Clause::SitOut, Clause::SyncFirstView, Clause::RenewView] {
        breaks(&model(false, Some(clause)), TWO_PROOFS);
    }
    for clause in [Clause::SyncView, Clause::SyncProof, Clause::CommitInOwnView] {
        breaks(&model(false, Some(clause)), UNDONE);
    }
}

pub(crate) fn large() {
    let model = |views, window, without| Restarts::<3> {
        n: 4,
        views,
        window,
        without,
    };
    for clause in [
        Clause::AboveCertificate,
        Clause::JournalCertificate,
        Clause::LedgerFirst,
    ] {
        breaks(&model(2, true, Some(clause)), UNDONE);
    }
    breaks(&model(3, false, Some(Clause::HighestProof)), UNDONE);
    holds(&model(2, true, None));
    holds(&model(3, false, None));
    holds(&Restarts::<4> {
        n: 5,
        views: 2,
        window: false,
        without: None,
    });
    holds(&Restarts::<5> {
        n: 7,
        views: 2,
        window: false,
        without: None,
    });
}

#[derive(Debug)]
struct Restarts<const CORRECT: usize> {
    n: usize,
    views: u8,
    /// Whether the window moves. Else the sequence is always in it.
    window: bool,
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// A process sits out the view that it finds on disk.
    SitOut,
    /// View 0 is on disk before a vote in it.
    SyncFirstView,
    /// So is a later view.
    SyncView,
    /// A journal that begins anew names the view.
    RenewView,
    /// The proof is on disk before the COMMIT.
    SyncProof,
    /// No COMMIT in a view that was left.
    CommitInOwnView,
    /// A view demands the batch proved in the highest view, not any proved one.
    HighestProof,
    /// No PREPARE at or below the certificate with which the view began.
    AboveCertificate,
    /// A certificate that moves the window is written to the journal.
    JournalCertificate,
    /// The ledger is durable before the journal begins anew.
    LedgerFirst,
}

/// Where the sequence lies for a replica.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Place {
    #[default]
    BeyondWindow,
    InWindow,
    Certified,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Knowledge {
    view: Option<u8>,
    place: Place,
    /// View and batch of the newest prepared proof.
    proof: Option<(u8, u8)>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Replica {
    memory: Knowledge,
    disk: Knowledge,
    /// It neither sits out its view nor has voted in it.
    may_vote: bool,
    said: [Said; VIEWS],
}

/// What all processes of a replica said in one view.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Said {
    votes: u8,
    commits: u8,
    /// The least that a VIEW-CHANGE for this view showed, which is the one that liars would use.
    shown: Option<Shown>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Shown {
    Nothing,
    ProofOfView(u8),
    Certificate,
}

/// The first number is the replica.
#[derive(Debug, Clone, Copy)]
enum Step {
    /// For this batch.
    Vote(usize, u8),
    /// In this view.
    Commit(usize, u8),
    LeaveFor(usize, u8),
    MoveWindow(usize),
    Renew(usize),
    /// Also the first start. A kill is a power cut after all was written, as `Renew` does.
    PowerCut(usize),
}

impl<const CORRECT: usize> Model for Restarts<CORRECT> {
    type State = [Replica; CORRECT];
    type Step = Step;

    fn start(&self) -> Self::State {
        let mut replica = Replica::default();
        replica.disk.place = self.first_place();
        self.restart(&mut replica);
        [replica; CORRECT]
    }

    fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        for who in 0..CORRECT {
            steps.extend(BATCHES.map(|batch| Step::Vote(who, batch)));
            // Nothing follows the last view that could undo a COMMIT in it.
            steps.extend((0..self.views - 1).map(|view| Step::Commit(who, view)));
            steps.extend((1..self.views).map(|view| Step::LeaveFor(who, view)));
            steps.extend(self.window.then_some(Step::MoveWindow(who)));
            steps.extend([Step::Renew(who), Step::PowerCut(who)]);
        }
        steps
    }

    fn after(&self, mut all: Self::State, step: Step) -> Option<Self::State> {
        match step {
            Step::Vote(who, batch) => all[who] = self.vote(&all, all[who], batch)?,
            Step::Commit(who, view) => all[who] = self.commit(&all, all[who], view)?,
            Step::LeaveFor(who, view) => all[who] = self.leave(all[who], view)?,
            Step::MoveWindow(who) => all[who].memory.place = self.next_place(&all, &all[who])?,
            Step::Renew(who) => self.renew(&mut all[who]),
            Step::PowerCut(who) => self.restart(&mut all[who]),
        }
        Some(all)
    }

    fn canonical(&self, mut all: Self::State) -> Self::State {
        all.sort_unstable();
        all
    }

    fn broken(&self, all: &Self::State) -> Option<&'static str> {
        let mut committed = 0;
        for view in 0..self.views {
            let prepared = self.prepared(all, view);
            if prepared.count_ones() > 1 {
                return Some(TWO_PROOFS);
            } else if (prepared | committed).count_ones() > 1 {
                return Some(UNDONE);
            }
            committed |= self.committed(all, view);
        }
        None
    }
}

impl<const CORRECT: usize> Restarts<CORRECT> {
    fn vote(&self, all: &[Replica], mut replica: Replica, batch: u8) -> Option<Replica> {
        let view = replica.memory.view?;
        let free = std::mem::take(&mut replica.may_vote) && replica.memory.place == Place::InWindow;
        replica.said[usize::from(view)].votes |= batch;
        (free && (view == 0 || self.may_demand(all, view, batch))).then_some(replica)
    }

    /// Whether some NEW-VIEW demands the batch, or demands nothing. A liar can add any proof.
    fn may_demand(&self, all: &[Replica], view: u8, batch: u8) -> bool {
        let proved = (0..view).rfind(|earlier| self.prepared(all, *earlier) & batch != 0);
        self.is_quorum(all, view, |said| match said.shown {
            None => false,
            Some(Shown::Nothing) => true,
            Some(Shown::ProofOfView(_)) if !self.has(Clause::HighestProof) => proved.is_some(),
            Some(Shown::ProofOfView(shown)) => proved >= Some(shown),
            Some(Shown::Certificate) => !self.has(Clause::AboveCertificate),
        })
    }

    fn commit(&self, all: &[Replica], mut replica: Replica, view: u8) -> Option<Replica> {
        let batch = self.prepared(all, view);
        let own = replica.memory.view == Some(view) || !self.has(Clause::CommitInOwnView);
        replica.memory.proof = Some((view, batch));
        replica.said[usize::from(view)].commits |= batch;
        self.sync_for(Clause::SyncProof, &mut replica);
        (own && batch != 0 && replica.memory.place == Place::InWindow).then_some(replica)
    }

    fn leave(&self, mut replica: Replica, view: u8) -> Option<Replica> {
        let before = replica.memory.view.replace(view);
        replica.may_vote = true;
        self.sync_for(Clause::SyncView, &mut replica);
        replica.send_view_change(view);
        (before < Some(view)).then_some(replica)
    }

    fn next_place(&self, all: &[Replica], replica: &Replica) -> Option<Place> {
        if replica.memory.place == Place::BeyondWindow {
            return Some(Place::InWindow);
        }
        let committed = (0..self.views).any(|view| self.committed(all, view) != 0);
        committed.then_some(Place::Certified)
    }

    fn renew(&self, replica: &mut Replica) {
        let Replica { memory, disk, .. } = replica;
        memory.proof.take_if(|_| memory.place == Place::Certified);
        *disk = *memory;
        disk.view.take_if(|_| !self.has(Clause::RenewView));
        if !self.has(Clause::LedgerFirst) {
            disk.place = self.first_place();
        }
    }

    fn restart(&self, replica: &mut Replica) {
        replica.memory = replica.disk;
        replica.may_vote = replica.disk.view.is_none() || !self.has(Clause::SitOut);
        replica.memory.view.get_or_insert(0);
        self.sync_for(Clause::SyncFirstView, replica);
    }

    fn sync_for(&self, clause: Clause, replica: &mut Replica) {
        let place = replica.disk.place;
        if self.has(clause) {
            replica.disk = replica.memory;
        }
        if !self.has(Clause::JournalCertificate) {
            replica.disk.place = place;
        }
    }

    fn prepared(&self, all: &[Replica], view: u8) -> u8 {
        let agreed = |batch: &u8| self.is_quorum(all, view, |said| said.votes & batch != 0);
        BATCHES.into_iter().filter(agreed).sum()
    }

    fn committed(&self, all: &[Replica], view: u8) -> u8 {
        let agreed = |batch: &u8| self.is_quorum(all, view, |said| said.commits & batch != 0);
        BATCHES.into_iter().filter(agreed).sum()
    }

    /// Whether the replicas that said something in a view are a quorum with the liars.
    fn is_quorum(&self, all: &[Replica], view: u8, said: impl Fn(Said) -> bool) -> bool {
        let liars = self.n - CORRECT;
        let correct = all.iter().filter(|it| said(it.said[usize::from(view)]));
        correct.count() + liars >= (self.n + liars + 1).div_ceil(2)
    }

    fn first_place(&self) -> Place {
        if self.window {
            Place::BeyondWindow
        } else {
            Place::InWindow
        }
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}

impl Replica {
    fn send_view_change(&mut self, view: u8) {
        let shown = match (self.memory.place, self.memory.proof) {
            (Place::Certified, _) => Shown::Certificate,
            (Place::InWindow, Some((proved, _))) => Shown::ProofOfView(proved),
            _ => Shown::Nothing,
        };
        let least = self.said[usize::from(view)].shown.get_or_insert(shown);
        *least = shown.min(*least);
    }
}
