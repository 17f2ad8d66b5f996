//! Questions of peers that lag, and of the executor that rebuilds an app.

use byzantine_consensus::limits::{GIVE_BYTES, SEQUENCES};
use byzantine_consensus::{
    Batch, Certificate, CheckpointCertificate, Content, Entries, Entry, Execution, Sequence,
    Settled, SettledAnswer,
};
use byzantine_proof::tree::inclusion_path;
use redb::{ReadTransaction, ReadableTable as _};

use super::History;
use super::Ledger;
use super::table::{ANSWERS, CHECKPOINTS, ENTRIES, REQUESTS};
use super::{LedgerError, Result};

/// What is kept of a sequence after its bodies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kept {
    /// Its settled answers, without field block and content.
    pub answers: Vec<SettledAnswer>,
    /// The first certificate at or after it.
    pub certificate: Certificate,
}

impl Ledger {
    /// Rule 32: a piece of the ledger from `first` on; `None` beyond its end.
    ///
    /// # Errors
    /// [`LedgerError::Pruned`] where the bodies were dropped.
    pub fn entries(&self, first: Sequence) -> Result<Option<Entries>> {
        self.entries_between((first, self.sequence()), true)
    }

    /// The entries from `first` on, without their bodies.
    pub fn bare_entries(&self, first: Sequence) -> Result<Option<Entries>> {
        self.entries_between((first, self.sequence()), false)
    }

    /// A piece that has no entry after `last`, which the ledger has reached. It also ends at a
    /// RECONFIGURE, so every ledger gets that certificate: a purge leaves no snapshot but of there.
    pub fn entries_between(
        &self,
        (first, last): (Sequence, Sequence),
        whole: bool,
    ) -> Result<Option<Entries>> {
        if !(Sequence(1)..=last).contains(&first) {
            return Ok(None);
        }
        let sequences = (first.0..=last.0).take(SEQUENCES);
        let read = self.read_through(first + SEQUENCES as u64)?;
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for sequence in sequences {
            let entry = if whole {
                self.whole(&read, Sequence(sequence))?.entry()
            } else {
                self.entry(&read, Sequence(sequence))?.bare()
            };
            bytes += borsh::object_length(&entry)?;
            if bytes > GIVE_BYTES && !entries.is_empty() {
                break;
            }
            let is_last = reconfigures(&entry.batch);
            entries.push(entry);
            if is_last {
                break;
            }
        }
        self.with_proof(&read, first, entries).map(Some)
    }

    /// Ends entries at the last certificate among them, or else leads on to the next by hashes.
    fn with_proof(
        &self,
        read: &ReadTransaction,
        first: Sequence,
        mut entries: Vec<Entry>,
    ) -> Result<Entries> {
        let end = first + entries.len() as u64;
        let checkpoints = read.open_table(CHECKPOINTS)?;
        let among = checkpoints.range(first.0..end.0)?.next_back().transpose()?;
        let last = among.map_or(end.previous(), |(it, _)| Sequence(it.value()));
        entries.truncate((first.0..=last.0).count());
        let certificate = self.covering(read, last)?;
        let leaves = self.entry(read, last)?.size..certificate.size;
        Ok(Entries {
            first,
            entries,
            rest: self.hashes(read, |node| leaves.map(|index| node(0, index)).collect())?,
            checkpoint: self.checkpoint(read, certificate)?,
        })
    }

    /// What is kept after the bodies, from a sequence above the horizon on; at most `limit` sequences.
    pub fn kept(&self, from: Sequence, limit: usize) -> Result<Vec<Kept>> {
        let read = self.read()?;
        if self.horizon() >= from.max(Sequence(1)) {
            return Err(self.missing_entry(self.horizon()));
        }
        let entries = read.open_table(ENTRIES)?;
        let mut kept = Vec::new();
        for item in entries.range(from.0..)?.take(limit) {
            let (sequence, stored) = item?;
            let certificate = self.covering(&read, Sequence(sequence.value()))?;
            kept.push(Kept {
                answers: self.stored(stored.value())?.answers,
                certificate,
            });
        }
        Ok(kept)
    }

    /// The leaf of an app call, if it is the last one up to a sequence.
    pub fn leaf_of_call(&self, ordinal: u64, upto: Sequence) -> Result<Option<String>> {
        match self.kept_leaf_of_call(ordinal, upto) {
            Err(LedgerError::Pruned { .. }) => Ok(None),
            leaf => leaf,
        }
    }

    fn kept_leaf_of_call(&self, ordinal: u64, upto: Sequence) -> Result<Option<String>> {
        let sequence = self.batch_of_call(ordinal)?;
        if !self.has(upto) || sequence > upto {
            return Ok(None);
        }
        let read = self.read()?;
        let last = self.entry(&read, upto)?.ordinal == ordinal;
        let answers = self.entry(&read, sequence)?.answers.into_iter();
        let mut called = answers.filter(|it| last && it.call == Some(ordinal));
        let leaf = called.next().map(|settled| settled.answer.leaf);
        Ok(leaf.and_then(|leaf| String::from_utf8(leaf.to_vec()).ok()))
    }

    fn check_bodies(&self, asked: Sequence) -> Result<()> {
        let (asked, first) = (asked.0, self.first_bodies().0);
        if asked < first {
            return Err(LedgerError::Pruned { asked, first });
        }
        Ok(())
    }

    /// The first certificate at or after a sequence.
    pub(super) fn covering(
        &self,
        read: &ReadTransaction,
        sequence: Sequence,
    ) -> Result<Certificate> {
        let what = "a certificate cannot be read";
        let checkpoints = read.open_table(CHECKPOINTS)?;
        let first = checkpoints.range(sequence.0..)?.next();
        let (_, bytes) = first.ok_or_else(|| self.damaged(what))??;
        self.decoded(bytes.value(), what)
    }

    /// A certificate with the proof of its sequence.
    pub(super) fn checkpoint(
        &self,
        read: &ReadTransaction,
        certificate: Certificate,
    ) -> Result<CheckpointCertificate> {
        let (entry, size) = (self.entry(read, certificate.sequence)?, certificate.size);
        Ok(CheckpointCertificate {
            certificate,
            batch_leaf: String::from_utf8_lossy(&entry.batch_leaf).into_owned(),
            path: self.hashes(read, |node| {
                inclusion_path(size.checked_sub(1)?, size, node)
            })?,
        })
    }

    /// A sequence with its bodies.
    pub(super) fn whole(&self, read: &ReadTransaction, sequence: Sequence) -> Result<Settled> {
        self.check_bodies(sequence)?;
        let what = "the bodies of an entry cannot be read";
        let (requests, answers) = (read.open_table(REQUESTS)?, read.open_table(ANSWERS)?);
        let requests = requests.get(sequence.0)?;
        let requests = requests.map_or(Ok(Vec::new()), |it| self.decoded(it.value(), what))?;
        let rows = answers.range((sequence.0, 0)..=(sequence.0, u32::MAX))?;
        let bodies = rows
            .map(|row| self.decoded(row?.1.value(), what))
            .collect::<Result<_>>()?;
        let whole = self.entry(read, sequence)?.whole(requests, bodies);
        whole.ok_or_else(|| self.damaged(what))
    }
}

/// Whether an encoded batch is a RECONFIGURE, after which a log is of no use without its proof.
pub fn reconfigures(batch: &[u8]) -> bool {
    Batch::decode(batch).is_some_and(|it| matches!(it.content, Content::Reconfigure(_)))
}

impl History for Ledger {
    fn calls_from(&self, sequence: Sequence, limit: usize) -> Result<Vec<Execution>> {
        let read = self.read()?;
        self.check_bodies(sequence)?;
        let mut calls = Vec::new();
        for row in read.open_table(REQUESTS)?.range(sequence.0..)? {
            let settled = self.whole(&read, Sequence(row?.0.value()))?;
            let previous = self.time_before(&read, settled.sequence)?;
            let times = settled.times(self.behavior_at(settled.sequence), previous);
            let execution = settled.calls(times);
            let execution = execution.ok_or_else(|| self.damaged("an entry cannot be read"))?;
            if !execution.items.is_empty() {
                calls.push(execution);
            }
            if calls.len() >= limit {
                break;
            }
        }
        Ok(calls)
    }

    /// Ordinals never fall from entry to entry, so halving finds the place.
    fn batch_of_call(&self, ordinal: u64) -> Result<Sequence> {
        let read = self.read()?;
        let entries = read.open_table(ENTRIES)?;
        let (anchor, end) = (self.anchor(), entries.last()?);
        if anchor.sequence.0 > 0 && ordinal <= anchor.ordinal {
            return Err(self.missing_entry(anchor.sequence));
        }
        let mut low = anchor.sequence.next().0;
        let mut high = end.map_or(0, |(last, _)| last.value()) + 1;
        while low < high {
            let middle = u64::midpoint(low, high);
            if self.entry(&read, Sequence(middle))?.ordinal < ordinal {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(Sequence(low))
    }
}
