//! A ledger in memory.

use std::time::Duration;

use byzantine_consensus::{
    Certified, Digest, Entries, Found, LedgerState, Remembered, RequestId, Sequence, Settled,
    UnixMillis,
};
use byzantine_proof::tree::leaf_hash;

#[derive(Default)]
pub struct Ledger {
    pub sequences: Vec<Settled>,
    /// When it last grew, and so answered clients.
    pub grown: Duration,
    /// Where it stood at each of its certificates.
    pub ends: Vec<LedgerState>,
    /// The sequence of its anchor, and when the keys up to that have expired.
    anchor: Sequence,
    pub(super) expiry: Option<UnixMillis>,
    /// How many sequences are durable.
    synced: usize,
}

impl Ledger {
    pub(super) fn at(anchor: LedgerState, expiry: Option<UnixMillis>) -> Self {
        Self {
            anchor: anchor.sequence,
            expiry,
            ends: vec![anchor],
            ..Self::default()
        }
    }

    pub fn end(&self) -> LedgerState {
        self.ends.last().cloned().unwrap_or_default()
    }

    /// At most `count` entries from `first` on, with the certificate that proves them.
    pub fn entries(&self, first: u64, count: u64) -> Option<Entries> {
        if self.anchor.0 > 0 && first <= self.anchor.0 {
            return None;
        }
        let (first, beyond) = (Sequence(first), Sequence(first) + count);
        let mut ends = self.ends.iter().filter(|end| end.sequence >= first);
        let end = ends
            .clone()
            .rfind(|end| end.sequence < beyond)
            .or_else(|| ends.next())?;
        let covered = self
            .sequences
            .iter()
            .filter(|it| (first..=end.sequence).contains(&it.sequence));
        let (given, rest): (Vec<_>, Vec<_>) = covered.partition(|it| it.sequence < beyond);
        Some(Entries {
            first,
            entries: given.into_iter().map(Settled::entry).collect(),
            rest: rest.into_iter().flat_map(leaves).collect(),
            checkpoint: end.checkpoint.clone()?,
        })
    }

    pub(super) fn find(&self, key: &Digest, id: &RequestId) -> Found {
        let mut found = Found::default();
        for settled in &self.sequences {
            for (index, answer) in (0..)
                .zip(&settled.answers)
                .filter(|(_, it)| it.key_hash == *key)
            {
                let leaf = Remembered {
                    id: answer.request_id,
                    sequence: settled.sequence,
                    index,
                    until: answer.until,
                };
                if answer.call.is_some() {
                    found.call = Some(leaf);
                } else if leaf.id == *id {
                    found.refusal = Some(leaf);
                }
            }
        }
        found
    }

    pub(super) fn append(&mut self, certified: Certified, now: Duration) {
        assert_eq!(certified.sequences[0].sequence, self.end().sequence.next());
        assert_eq!(
            certified.frontier.root(),
            certified.checkpoint.certificate.root
        );
        self.ends.push(certified.end());
        self.sequences.extend(certified.sequences);
        self.grown = now;
    }

    pub(super) const fn undurable(&self) -> usize {
        self.sequences.len() - self.synced
    }

    pub(super) const fn sync(&mut self) {
        self.synced = self.sequences.len();
    }

    pub(super) fn lose_unsynced(&mut self) {
        self.sequences.truncate(self.synced);
        let last = self.anchor + self.synced as u64;
        self.ends.retain(|end| end.sequence <= last);
    }
}

fn leaves(settled: &Settled) -> impl Iterator<Item = Digest> {
    let answers = settled.answers.iter().map(|it| it.answer.leaf_hash());
    answers.chain([leaf_hash(&settled.batch_leaf)])
}
