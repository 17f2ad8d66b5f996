//! When each bucket of a deferred index is written.
//!
//! Buckets take turns, at a pace set by the number of appended rows and not by their names. So no
//! choice of keys makes a row stay in memory for longer than one round.

use byzantine_base::config::limits::DEFERRED_KEYS;
use byzantine_consensus::Sequence;
use byzantine_proof::Digest;

pub(super) const BUCKETS: usize = 256;

/// Rows that are appended between the turns of two buckets.
const ROWS_PER_TURN: usize = DEFERRED_KEYS / BUCKETS;

pub(super) fn bucket(name: &Digest) -> u8 {
    name.as_bytes()[0]
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in super::super) struct Schedule {
    /// For each bucket, the sequence up to which the tables have its rows.
    written: Vec<Sequence>,
    /// The highest of them.
    newest: Sequence,
    /// Rows that were appended and have not led to a turn yet.
    appended: usize,
}

impl Schedule {
    /// For tables that have every row up to `last`.
    pub(in super::super) fn complete(last: Sequence) -> Self {
        Self {
            written: vec![last; BUCKETS],
            newest: last,
            appended: 0,
        }
    }

    /// `None` unless the bytes are a schedule of a ledger that ends at `last`.
    pub(in super::super) fn decode(bytes: &[u8], last: Sequence) -> Option<Self> {
        let written: [u64; BUCKETS] = borsh::from_slice(bytes).ok()?;
        let written = written.map(Sequence).to_vec();
        let newest = *written.iter().max()?;
        (newest <= last).then_some(Self {
            written,
            newest,
            appended: 0,
        })
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let sequences = self.written.iter();
        sequences.flat_map(|it| it.0.to_le_bytes()).collect()
    }

    /// The first sequence that may have rows which the tables lack.
    pub(in super::super) fn first_deferred(&self) -> Sequence {
        self.written.iter().min().unwrap_or(&self.newest).next()
    }

    pub(super) fn has_written(&self, bucket: u8, sequence: Sequence) -> bool {
        sequence <= self.written[usize::from(bucket)]
    }

    /// A sequence without rows counts as one, since a start has to read it too.
    pub(super) fn count(&mut self, sequence: Sequence, rows: usize) {
        if sequence > self.newest {
            self.appended += rows.max(1);
        }
    }

    /// The buckets whose turn has come. They count as written up to `last`.
    pub(super) fn take_due(&mut self, last: Sequence) -> Vec<u8> {
        let turns = self.appended / ROWS_PER_TURN;
        if turns == 0 {
            return Vec::new();
        }
        let mut buckets: Vec<u8> = (0..=u8::MAX).collect();
        buckets.sort_by_key(|it| self.written[usize::from(*it)]);
        buckets.truncate(turns);
        for bucket in &buckets {
            self.written[usize::from(*bucket)] = last;
        }
        (self.newest, self.appended) = (last, self.appended % ROWS_PER_TURN);
        buckets
    }
}
