//! The history of a service, from the data of one or more of its replicas.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use byzantine_proof::Membership;

use super::Executed;
use super::journal::Journals;
use super::ledger::Ledger;
use super::tail::{State, Tail};
use crate::progress::Report;
use crate::{MigrationError, Result, Settings};

/// The old files of one replica.
pub(crate) struct Source {
    pub(crate) ledger: PathBuf,
    pub(crate) journal: PathBuf,
}

/// Every sequence that an app may have executed.
pub(crate) struct History {
    ledger: Ledger,
    tail: Vec<Executed>,
    journals: usize,
    committed: u64,
}

impl History {
    /// Damaged ledgers and journals are reported and skipped. `scratch` is a directory for copies.
    pub(crate) fn read(
        sources: &[Source],
        membership: &Membership,
        settings: &Settings,
        scratch: &Path,
        report: Report<'_>,
    ) -> Result<Self> {
        let (ledger, state) = longest_ledger(sources, membership, scratch, report)?;
        let mut journals = Journals::default();
        for (number, source) in sources.iter().enumerate() {
            let copy = scratch.join(format!("old-journal-{number}"));
            unless_damaged(journals.add(&source.journal, &copy, ledger.last()), report)?;
        }
        let tail = Tail {
            journals: &journals,
            membership,
            key_retention: settings.key_retention,
        };
        Ok(Self {
            tail: tail.recover(state)?,
            journals: journals.count(),
            committed: journals.committed().max(ledger.last()),
            ledger,
        })
    }

    /// Fails if fewer journals were intact: the others may hold later sequences.
    pub(crate) const fn require_journals(&self, needed: usize) -> Result<()> {
        if self.journals >= needed {
            return Ok(());
        }
        Err(MigrationError::TooFew {
            what: "journals",
            found: self.journals,
            needed,
        })
    }

    pub(crate) const fn last(&self) -> u64 {
        self.ledger.last() + self.tail.len() as u64
    }

    /// The last sequence that is known to be committed.
    pub(crate) const fn committed(&self) -> u64 {
        self.committed
    }

    /// The first sequence whose bodies were not pruned.
    pub(crate) const fn first_bodies(&self) -> u64 {
        self.ledger.first_bodies()
    }

    /// A sequence from 1 to [`Self::last`].
    pub(crate) fn executed(&self, sequence: u64, with_bodies: bool) -> Result<Executed> {
        let Some(position) = sequence.checked_sub(self.ledger.last() + 1) else {
            return self.ledger.executed(sequence, with_bodies);
        };
        let position = usize::try_from(position).expect("the tail is in memory");
        let mut executed = self.tail[position].clone();
        for call in &mut executed.calls {
            call.exchange.take_if(|_| !with_bodies);
        }
        Ok(executed)
    }
}

/// The longest intact ledger, and among those the one with the most bodies.
fn longest_ledger(
    sources: &[Source],
    membership: &Membership,
    scratch: &Path,
    report: Report<'_>,
) -> Result<(Ledger, State)> {
    let mut ledgers = Vec::new();
    for (number, source) in sources.iter().enumerate() {
        let copy = scratch.join(format!("old-ledger-{number}"));
        ledgers.extend(unless_damaged(Ledger::open(&source.ledger, copy), report)?);
    }
    ledgers.sort_by_key(|ledger| (Reverse(ledger.last()), ledger.first_bodies()));
    for ledger in ledgers {
        if let Some(state) = unless_damaged(ledger.verify(membership, report), report)? {
            return Ok((ledger, state));
        }
    }
    Err(MigrationError::TooFew {
        what: "ledgers",
        found: 0,
        needed: 1,
    })
}

fn unless_damaged<T>(result: Result<T>, report: Report<'_>) -> Result<Option<T>> {
    match result {
        Err(error @ MigrationError::Damaged { .. }) => {
            report(&format!("warning: {}; skipped", error.cause()));
            Ok(None)
        }
        other => other.map(Some),
    }
}
