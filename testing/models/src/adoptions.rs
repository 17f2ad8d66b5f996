//! Rule 85: an adoption loses no acknowledged write, and names files that a correct member has.
//!
//! The administrators of three correct members approve either of two copies, and withdraw that, at any
//! time. The faulty member signs everything, keeps every signature, and orders any of them at any time.

mod unaided;

use crate::search::Model;
use crate::{breaks, holds};

const CORRECT: usize = 3;
/// With the faulty one, so many correct members are a quorum.
const ENOUGH: usize = 2;
const MOST_CALLS: usize = 4;
/// A copy is named by the call up to which it has every write.
const COPIES: [usize; 2] = [0, 1];

const LOST: &str = "an adoption loses an acknowledged write";
const MISSING: &str = "no correct member has the adopted files";

#[cfg_attr(test, test)]
pub(crate) fn small() {
    holds(&Adoptions {
        calls: 2,
        without: None,
    });
    for (clause, promise) in [
        (Clause::Check, LOST),
        (Clause::CertifiedLedger, LOST),
        (Clause::ExactOrdinal, LOST),
        (Clause::KeepSigned, MISSING),
    ] {
        let without = Some(clause);
        breaks(&Adoptions { calls: 2, without }, promise);
    }
    unaided::small();
}

pub(crate) fn large() {
    holds(&Adoptions {
        calls: MOST_CALLS,
        without: None,
    });
    unaided::hold(3);
}

#[derive(Debug)]
struct Adoptions {
    calls: usize,
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// A member signs only if its ledger has no acknowledged write that the copy lacks.
    Check,
    /// It signs for the call after that ledger, not after the last one that has committed.
    CertifiedLedger,
    /// The request counts only as exactly that call.
    ExactOrdinal,
    /// The member keeps the files until its ledger has that call, even if the approval ends.
    KeepSigned,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Member {
    /// The calls in its certified ledger.
    ledger: usize,
    approved: Option<usize>,
    /// By the number of calls before the adoption, and by copy.
    signed: [[bool; 2]; MOST_CALLS],
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct State {
    members: [Member; CORRECT],
    committed: usize,
    /// For each call, whether it is a write whose response is ever certified. A member learns that
    /// with its ledger.
    acknowledged: [bool; MOST_CALLS],
    broken: Option<&'static str>,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Order { is_acknowledged: bool },
    Learn(usize),
    Approve(usize, Option<usize>),
    Sign(usize),
    Adopt { copy: usize, after: usize },
}

impl Model for Adoptions {
    type State = State;
    type Step = Step;

    fn start(&self) -> State {
        State::default()
    }

    fn steps(&self) -> Vec<Step> {
        let mut steps =
            Vec::from([true, false].map(|is_acknowledged| Step::Order { is_acknowledged }));
        for who in 0..CORRECT {
            steps.extend([Step::Learn(who), Step::Sign(who), Step::Approve(who, None)]);
            steps.extend(COPIES.map(|copy| Step::Approve(who, Some(copy))));
        }
        for after in 0..self.calls {
            steps.extend(COPIES.map(|copy| Step::Adopt { copy, after }));
        }
        steps
    }

    fn after(&self, mut state: State, step: Step) -> Option<State> {
        if state.committed == self.calls {
            return None;
        }
        match step {
            Step::Order { is_acknowledged } => {
                state.acknowledged[state.committed] = is_acknowledged;
                state.committed += 1;
            }
            Step::Learn(who) => {
                let ledger = &mut state.members[who].ledger;
                *ledger = state.committed.min(*ledger + 1);
            }
            Step::Approve(who, copy) => state.members[who].approved = copy,
            Step::Sign(who) => self.sign(&mut state, who)?,
            Step::Adopt { copy, after } => self.adopt(&mut state, copy, after)?,
        }
        Some(state)
    }

    /// A signature for an earlier call makes only a request that does not count, like any other call.
    fn canonical(&self, mut state: State) -> State {
        if self.has(Clause::ExactOrdinal) {
            for member in &mut state.members {
                member.signed[..state.committed].fill([false; 2]);
            }
        }
        state.members.sort_unstable();
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        state.broken
    }
}

impl Adoptions {
    fn sign(&self, state: &mut State, who: usize) -> Option<()> {
        let Member {
            ledger, approved, ..
        } = state.members[who];
        let copy = approved.filter(|it| *it <= ledger)?;
        if self.has(Clause::Check) && state.acknowledged[copy..ledger].contains(&true) {
            return None;
        }
        let after = if self.has(Clause::CertifiedLedger) {
            ledger
        } else {
            state.committed
        };
        state.members[who].signed[after][copy] = true;
        Some(())
    }

    fn adopt(&self, state: &mut State, copy: usize, after: usize) -> Option<()> {
        let signers = state.members.iter().filter(|it| it.signed[after][copy]);
        let is_in_place = after == state.committed || !self.has(Clause::ExactOrdinal);
        if signers.count() < ENOUGH || !is_in_place {
            return None;
        }
        let has_files = |it: &Member| {
            let keeps =
                self.has(Clause::KeepSigned) && it.signed[after][copy] && it.ledger <= after;
            keeps || it.approved == Some(copy)
        };
        if state.acknowledged[copy..state.committed].contains(&true) {
            state.broken = Some(LOST);
        } else if after == state.committed && !state.members.iter().any(has_files) {
            state.broken = Some(MISSING);
        }
        state.committed += 1;
        Some(())
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}
