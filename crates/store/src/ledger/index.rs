//! The index of remembered requests: calls by their key, and 408 and 422 responses by their request.
//!
//! Names are hashes, so each new row belongs on a random page of its table. A deferred index keeps
//! new rows in memory and writes one bucket of neighboring names at a time, so that they share
//! pages. Those rows need no durability of their own: they are read again from the entries.
//!
//! There are 256 buckets, by the hash's first byte, and after every 512 responses the next one is
//! written. However clients choose their keys, at
//! most 131,072 wait. The ledger records up to which sequence each bucket is written, and at its
//! start a sidecar reads the waiting keys from later entries. At about ten million unexpired keys,
//! a key again costs nearly one page, and never more.

mod rows;
mod schedule;

use byzantine_consensus::{Remembered, RequestId, Sequence, SettledAnswer, UnixMillis};
use byzantine_proof::Digest;
use redb::{Database, WriteTransaction};
use rows::Rows;
pub(super) use schedule::Schedule;
use schedule::bucket;

use super::Result;
use super::table::{CALLS, FACTS, INDEXED, REFUSALS};

pub(super) struct Index {
    calls: Rows,
    refusals: Rows,
    /// `None` unless the index is deferred.
    schedule: Option<Schedule>,
}

/// What a transaction has written. It takes effect once that is committed.
pub(super) struct Written {
    buckets: Vec<u8>,
    schedule: Option<Schedule>,
}

impl Default for Index {
    fn default() -> Self {
        Self {
            calls: Rows::new(CALLS),
            refusals: Rows::new(REFUSALS),
            schedule: None,
        }
    }
}

impl Index {
    pub(super) const fn is_deferred(&self) -> bool {
        self.schedule.is_some()
    }

    pub(super) fn defer(&mut self, schedule: Schedule) {
        self.schedule = Some(schedule);
    }

    /// Rule 11: a call is remembered by its key, a 408 or 422 by its request. Rows that their
    /// table already has are skipped.
    pub(super) fn add(&mut self, sequence: Sequence, answers: &[SettledAnswer]) {
        if let Some(schedule) = &mut self.schedule {
            schedule.count(sequence, answers.len());
        }
        for (index, answer) in (0..).zip(answers) {
            let (id, until) = (answer.request_id, answer.until);
            let (rows, name) = match answer.call {
                Some(_) => (&mut self.calls, answer.key_hash),
                None => (&mut self.refusals, id.0),
            };
            let schedule = self.schedule.as_ref();
            if !schedule.is_some_and(|it| it.has_written(bucket(&name), sequence)) {
                let leaf = Remembered {
                    id,
                    sequence,
                    index,
                    until,
                };
                rows.insert(name, leaf);
            }
        }
    }

    /// The newest call under a key; it may have expired.
    pub(super) fn call(&mut self, file: &Database, key: &Digest) -> Result<Option<Remembered>> {
        self.calls.find(file, key)
    }

    /// The newest 408 or 422 of a request; it may have expired.
    pub(super) fn refusal(&mut self, file: &Database, id: RequestId) -> Result<Option<Remembered>> {
        self.refusals.find(file, &id.0)
    }

    /// Writes the buckets that are due in a ledger that ends at `last`. It also drops some rows that
    /// have expired at the agreed time `now`, starting at the arbitrary name `from`.
    pub(super) fn write(
        &mut self,
        write: &WriteTransaction,
        last: Sequence,
        now: UnixMillis,
        from: Digest,
    ) -> Result<Written> {
        let mut schedule = self.schedule.clone();
        let buckets = match &mut schedule {
            Some(schedule) => schedule.take_due(last),
            None => (0..=u8::MAX).collect(),
        };
        // Among the rows of a bucket that is written, the sweep changes no further pages.
        let mut from = *from.as_bytes();
        if let (Some(bucket), Some(_)) = (buckets.first(), &schedule) {
            from[0] = *bucket;
        }
        let from = Digest::from_bytes(from);
        self.calls.write(write, &buckets, now, from)?;
        self.refusals.write(write, &buckets, now, from)?;
        if let Some(schedule) = &schedule {
            let mut facts = write.open_table(FACTS)?;
            facts.insert(INDEXED, schedule.encode().as_slice())?;
        }
        Ok(Written { buckets, schedule })
    }

    pub(super) fn committed(&mut self, written: Written) {
        self.calls.release(&written.buckets);
        self.refusals.release(&written.buckets);
        self.schedule = written.schedule;
    }
}

#[cfg(test)]
mod tests;
