//! Dropping bodies that no replay may need and that are old enough. Leaves, tree and a
//! certificate for each window stay until the horizon passes them.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::atomic::Ordering;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{Blob, Sequence, UnixMillis};
use byzantine_proof::Digest;
use redb::{Durability, ReadableTable as _, WriteTransaction};

use super::Ledger;
use super::table::{ANSWERS, BLOBS, CHECKPOINTS, ENTRIES, REQUESTS};
use super::tail::body_bytes;
use super::{LedgerError, Result};

/// Sequences looked at in one go: more than come between two renewals, so that it keeps
/// up, and few enough that nobody waits for it.
const PRUNED_AT_ONCE: usize = 1024;

/// What may be dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dispensable {
    /// Nothing above this sequence.
    pub upto: Sequence,
    /// Nothing that ran at this agreed time or later.
    pub before: UnixMillis,
}

impl Ledger {
    /// Drops bodies, some at a time, and returns the long ones that nothing here names any more. It
    /// is durable with what is made durable next; their pages are used again from then on.
    pub fn prune(&self, dispensable: Dispensable) -> Result<Vec<Digest>> {
        let ((_held, copied), from) = (self.unheld(), self.first_bodies());
        let end = self.end_of_dispensable(from, dispensable)?;
        let end = self.archived_of(end.previous()).min(copied).next();
        if end <= from.max(Sequence(1)) {
            return Ok(Vec::new());
        }
        let (named, spare) = self.bodies_between(from, end)?;
        // A follower must be able to stop at the floor of a purge.
        let floor = self.purge_floor().filter(|it| it.next() == end);
        let mut tail = lock(&self.tail);
        let mut write = self.database.begin_write()?;
        write.set_durability(Durability::None)?;
        drop_bodies(&write, from, end)?;
        thin_certificates(&write, from, floor.unwrap_or(end))?;
        let released = drop_blobs(&write, named, end)?;
        self.bodies.store(end.0, Ordering::Release);
        self.commit(write, &mut tail)?;
        self.spare.fetch_add(spare, Ordering::Relaxed);
        Ok(released)
    }

    /// Whether a long body is named here.
    pub fn names_blob(&self, digest: &Digest) -> Result<bool> {
        let read = self.read()?;
        let blobs = read.open_table(BLOBS)?;
        Ok(blobs.get(digest.as_bytes())?.is_some())
    }

    /// The long body with the next higher digest, among those that the file names.
    pub(crate) fn blob_after(&self, last: Option<Digest>) -> Result<Option<Blob>> {
        let read = self.database.begin_read()?;
        let start = last
            .as_ref()
            .map_or(Bound::Unbounded, |it| Bound::Excluded(it.as_bytes()));
        for row in read.open_table(BLOBS)?.range((start, Bound::Unbounded))? {
            let (digest, sequence) = row?;
            let mut named = match self.whole(&read, Sequence(sequence.value())) {
                Err(LedgerError::Pruned { .. }) => continue,
                settled => settled?.entry().blobs().into_iter(),
            };
            if let Some(blob) = named.find(|it| it.digest.as_bytes() == digest.value()) {
                return Ok(Some(blob));
            }
        }
        Ok(None)
    }

    /// The large ones, and what the others take in the file.
    fn bodies_between(&self, from: Sequence, end: Sequence) -> Result<(BTreeSet<Digest>, u64)> {
        let read = self.read()?;
        let (mut named, mut bytes) = (BTreeSet::new(), 0);
        for sequence in (from.0.max(1)..end.0).map(Sequence) {
            let settled = self.whole(&read, sequence)?;
            named.extend(settled.entry().blobs().iter().map(|blob| blob.digest));
            bytes += body_bytes(&settled) as u64;
        }
        Ok((named, bytes))
    }

    /// The first sequence that must be kept, or that is left for the next time.
    fn end_of_dispensable(&self, from: Sequence, dispensable: Dispensable) -> Result<Sequence> {
        let read = self.read()?;
        let entries = read.open_table(ENTRIES)?;
        let mut end = from;
        let range = entries.range(from.0..=dispensable.upto.0.max(from.0));
        for item in range?.take(PRUNED_AT_ONCE) {
            let (sequence, bytes) = item?;
            let entry = self.stored(bytes.value())?;
            let sequence = Sequence(sequence.value());
            if sequence > dispensable.upto || entry.time >= dispensable.before {
                break;
            }
            end = sequence.next();
        }
        Ok(end)
    }
}

/// Forgets the long bodies that no sequence from `end` on names, and returns them.
fn drop_blobs(
    write: &WriteTransaction,
    named: BTreeSet<Digest>,
    end: Sequence,
) -> Result<Vec<Digest>> {
    let mut blobs = write.open_table(BLOBS)?;
    let mut released = Vec::new();
    for digest in named {
        let last = blobs.get(digest.as_bytes())?;
        if last.is_some_and(|last| last.value() < end.0) {
            released.push(digest);
        }
    }
    for digest in &released {
        blobs.remove(digest.as_bytes())?;
    }
    Ok(released)
}

fn drop_bodies(write: &WriteTransaction, from: Sequence, end: Sequence) -> Result<()> {
    let mut requests = write.open_table(REQUESTS)?;
    requests.retain_in(from.0..end.0, |_, _| false)?;
    let mut answers = write.open_table(ANSWERS)?;
    Ok(answers.retain_in((from.0, 0)..(end.0, 0), |_, _| false)?)
}

/// Drops each certificate whose neighbours are a window apart at most: a follower needs no more.
pub(super) fn thin_certificates(
    write: &WriteTransaction,
    from: Sequence,
    end: Sequence,
) -> Result<()> {
    let mut table = write.open_table(CHECKPOINTS)?;
    let before = table
        .range(..from.0)?
        .next_back()
        .transpose()?
        .map(|(it, _)| it.value());
    let sequences = table.range(from.0..=end.0)?.map(|row| Ok(row?.0.value()));
    let sequences = sequences.collect::<Result<Vec<u64>>>()?;
    let mut kept = before.unwrap_or(0);
    for (sequence, next) in sequences.iter().zip(sequences.iter().skip(1)) {
        if next - kept <= WINDOW {
            table.remove(sequence)?;
        } else {
            kept = *sequence;
        }
    }
    Ok(())
}
