//! What a recovery needs to copy a ledger whose bodies begin between two certificates.

use std::sync::atomic::Ordering;

use byzantine_consensus::{Entries, Sequence};

use super::{Ledger, Result};

impl Ledger {
    /// The piece from `first` on, with all the bodies that are not pruned; `None` beyond the end.
    pub fn remaining_entries(&self, first: Sequence) -> Result<Option<Entries>> {
        if first >= self.first_bodies() {
            return self.entries(first);
        }
        let Some(mut piece) = self.bare_entries(first)? else {
            return Ok(None);
        };
        let (read, sequences) = (self.read()?, (first.0..).map(Sequence));
        for (sequence, entry) in sequences.zip(&mut piece.entries) {
            if sequence >= self.first_bodies() {
                *entry = self.whole(&read, sequence)?.entry();
            }
        }
        Ok(Some(piece))
    }

    /// Notes that the entries before `first` were appended without bodies. It is durable with what
    /// is made durable next.
    pub fn set_first_bodies(&self, first: Sequence) {
        self.bodies.store(first.0, Ordering::Release);
    }
}
