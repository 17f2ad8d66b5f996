//! Tentative execution on the bank, and the check that a released outcome is the committed one.

use byzantine_consensus::{Execution, ExecutionItem, Held, Judgement, Outcome, Request};
use byzantine_proof::LeafKind;

use super::{Executor, Oddness};
use crate::app::Operation;
use crate::check::Violation;
use crate::fault::Fault;
use crate::plan::Plan;
use crate::random::Random;

/// What runs are counted for.
pub const USED: &str = "tentative used";
pub const DISCARDED: &str = "tentative discarded";

/// Which requests a replica executes tentatively.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Scope {
    #[default]
    Nothing,
    /// Balances are declared reads.
    Reads,
    /// A copy of the bank, which is thrown away, stands in for a stateless app.
    Everything,
}

impl Scope {
    /// Replicas need not agree on it.
    pub fn of(plan: &Plan, machine: usize) -> Self {
        let mut random = Random::new(plan.options.seed, &format!("scope {machine}"));
        match random.below(8) {
            _ if !plan.faults.has(Fault::Tentative) => Self::Nothing,
            0 => Self::Nothing,
            1 | 2 => Self::Reads,
            _ => Self::Everything,
        }
    }

    pub fn covers(self, request: &Request) -> bool {
        match self {
            Self::Nothing => false,
            Self::Reads => matches!(Operation::of(request), Some(Operation::Balance(_))),
            Self::Everything => true,
        }
    }
}

/// What one process was offered, and what it holds.
#[derive(Debug, Default)]
pub(super) struct Tentative {
    pub(super) offer: Option<Execution>,
    /// With how the app differed from the others at the time.
    pub(super) held: Option<Held<(Option<Oddness>, Vec<Outcome>)>>,
}

impl Executor {
    /// Takes a batch that has not committed. It must have no effect.
    pub fn offer(&mut self, execution: Execution) -> Result<(), Violation> {
        let (sequence, mut items) = (execution.sequence, execution.items.iter());
        let is_harmless = items.all(|it| self.scope.covers(&it.request));
        Violation::unless(is_harmless, "tentative", || {
            format!("an app is given a write of sequence {sequence}, which has not committed")
        })?;
        self.tentative.offer = Some(execution);
        Ok(())
    }

    /// Takes the offer, if no earlier batch waits.
    pub fn due_offer(&mut self) -> Option<Execution> {
        let waiting = self.queue.front().map(|it| it.sequence);
        let is_due = |it: &mut Execution| waiting.is_none_or(|first| first >= it.sequence);
        self.tentative.offer.take_if(is_due)
    }

    /// Executes an offer, unless the app needs a repair first. Returns whether that displaced
    /// outcomes that were held.
    pub fn run_tentatively(&mut self, execution: Execution) -> bool {
        let first = execution.items.iter().find_map(ordinal);
        if first != Some(self.bank.applied + 1) || !self.is_usable() || self.bank.taint != 0 {
            return false;
        }
        let (before, mut outcomes) = (self.bank.clone(), Vec::new());
        for item in &execution.items {
            outcomes.push(ordinal(item).map(|_| {
                self.bank.call(&item.request);
                self.answers.write(item, LeafKind::App, self.last_answer())
            }));
        }
        self.bank = before;
        let held = Held::new(execution, (self.oddness, outcomes));
        self.tentative.held.replace(held).is_some()
    }

    /// Checks that what is released for a committed batch equals what executing it gave. Returns
    /// what became of the held outcomes, if there were any.
    pub(super) fn release(
        &mut self,
        committed: &Execution,
        outcomes: &[Outcome],
    ) -> Result<Option<&'static str>, Violation> {
        let Some(held) = self.tentative.held.take() else {
            return Ok(None);
        };
        let Some((oddness, released)) = held.release(committed) else {
            return Ok(Some(DISCARDED));
        };
        let mut both = released.iter().zip(outcomes);
        let equal = both.all(|(early, due)| early.is_none() || due.is_none() || early == due);
        Violation::unless(equal || oddness != self.oddness, "tentative", || {
            let sequence = committed.sequence;
            format!("a response to a batch that did not commit is released at {sequence}")
        })?;
        Ok(Some(USED))
    }
}

pub(super) const fn ordinal(item: &ExecutionItem) -> Option<u64> {
    match item.judgement {
        Judgement::Call(ordinal) => Some(ordinal),
        _ => None,
    }
}
