//! Apps that split into two groups at the start of each round of calls. An app takes the other
//! side for the rest of the round once its own ledger shows that this side has won, as a sidecar
//! rebuilds an app that was outvoted.

use std::collections::BTreeMap;
use std::rc::Rc;

use byzantine_consensus::Settled;

use crate::check::Violation;
use crate::ledger::Ledger;

/// The calls of one round.
const ROUND: u64 = 6;

/// The group that one app belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Side {
    own: u64,
    /// The last round that has a winner, and that side.
    won: Option<(u64, u64)>,
}

impl Side {
    pub const fn new(own: u64) -> Self {
        Self { own, won: None }
    }

    /// What is added to the response to a call.
    pub fn mark(self, ordinal: u64) -> u64 {
        let won = self.won.filter(|(round, _)| *round == ordinal / ROUND);
        won.map_or(self.own, |(_, side)| side)
    }

    pub fn learn(&mut self, ledger: &Ledger) {
        let log: Vec<_> = ledger.since(ledger.horizon().next()).collect();
        self.won = winners(&log).last();
    }
}

/// Rules 18 and 21: all certified responses of a round come from one side.
pub(crate) fn one_side_wins(log: &[Rc<Settled>]) -> Result<(), Violation> {
    let mut rounds = BTreeMap::new();
    winners(log).try_for_each(|(round, side)| {
        Violation::unless(
            *rounds.entry(round).or_insert(side) == side,
            "split",
            || format!("responses of both groups of apps are certified in round {round}"),
        )
    })
}

/// The round and the side of each certified response of an app.
fn winners(log: &[Rc<Settled>]) -> impl Iterator<Item = (u64, u64)> {
    log.iter().flat_map(|it| &it.answers).filter_map(|it| {
        let (_, mark) = str::from_utf8(&it.answer.content)
            .ok()?
            .rsplit_once(" at ")?;
        Some((it.call? / ROUND, mark.parse().ok()?))
    })
}
