//! The outcomes of the batch that is being executed, kept where a killed process leaves them.
//!
//! A durable app returns its last response again, but no earlier one; so each outcome is written
//! before the next call is sent. There is no fsync: after a power failure the outcomes of one
//! batch are `Lost` on this replica, and settled by the others. Whole batches are in the journal.
//!
//! Each batch overwrites the one before, which spares the file system a change of length for each
//! call. Checksums cover the sequence, so what is left of another batch reads as the end.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use byzantine_consensus::{Outcome, Sequence};

/// The file, and which batch it is about.
pub(super) struct OutcomeLog {
    file: File,
    end: u64,
    sequence: Option<Sequence>,
    saved: Vec<Outcome>,
}

impl OutcomeLog {
    /// Opens or creates the file and reads what a former process left.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        let mut file = options
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let (sequence, saved) = read(&bytes);
        Ok(Self {
            file,
            end: 0,
            sequence,
            saved,
        })
    }

    /// Begins a batch; returns the outcomes that a former process noted for it.
    pub(super) fn begin(&mut self, sequence: Sequence) -> io::Result<Vec<Outcome>> {
        let saved = std::mem::take(&mut self.saved);
        let resumed = if self.sequence == Some(sequence) {
            saved
        } else {
            Vec::new()
        };
        let mut bytes = frame(None, &sequence.0.to_be_bytes());
        bytes.extend(
            resumed
                .iter()
                .flat_map(|it| frame(Some(sequence), &encode(it))),
        );
        (self.sequence, self.end) = (Some(sequence), 0);
        self.write(&bytes)?;
        Ok(resumed)
    }

    /// Notes the next outcome of the batch.
    pub(super) fn note(&mut self, outcome: &Outcome) -> io::Result<()> {
        self.write(&frame(self.sequence, &encode(outcome)))
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(bytes, self.end)?;
        self.end += bytes.len() as u64;
        Ok(())
    }
}

/// Length, checksum, bytes.
fn frame(batch: Option<Sequence>, bytes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).expect("an outcome is far below 4 GiB");
    let checksum = checksum_in(batch, bytes);
    [&length.to_be_bytes()[..], &checksum.to_be_bytes(), bytes].concat()
}

fn checksum_in(batch: Option<Sequence>, bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(
        crc32c::crc32c(&batch.unwrap_or_default().0.to_be_bytes()),
        bytes,
    )
}

/// Everything up to the first frame that is cut off or damaged.
fn read(mut bytes: &[u8]) -> (Option<Sequence>, Vec<Outcome>) {
    let header = next_frame(None, &mut bytes).and_then(|header| header.try_into().ok());
    let sequence = header.map(|header| Sequence(u64::from_be_bytes(header)));
    let outcomes = std::iter::from_fn(|| borsh::from_slice(next_frame(sequence, &mut bytes)?).ok());
    (sequence, outcomes.collect())
}

fn next_frame<'a>(batch: Option<Sequence>, bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let (checksum, rest) = rest.split_first_chunk::<4>()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    let (frame, rest) = rest.split_at_checked(length)?;
    *bytes = rest;
    (checksum_in(batch, frame) == u32::from_be_bytes(*checksum)).then_some(frame)
}

fn encode(outcome: &Outcome) -> Vec<u8> {
    borsh::to_vec(outcome).expect("writing to memory cannot fail")
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_consensus::Answer;

    use super::*;

    fn answer(content: &'static [u8]) -> Answer {
        Answer {
            leaf: Bytes::from_static(b"leaf"),
            fields: Bytes::from_static(b"fields"),
            content: Bytes::from_static(content),
        }
    }

    #[test]
    fn a_killed_process_leaves_what_it_noted() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("outcomes");
        let mut log = OutcomeLog::open(&path).unwrap();
        assert_eq!(log.begin(Sequence(5)).unwrap(), []);
        log.note(&Some(answer(b"one"))).unwrap();
        log.note(&None).unwrap();
        drop(log);
        let mut log = OutcomeLog::open(&path).unwrap();
        assert_eq!(
            log.begin(Sequence(5)).unwrap(),
            [Some(answer(b"one")), None]
        );
        log.note(&Some(answer(b"three"))).unwrap();
        drop(log);
        let mut log = OutcomeLog::open(&path).unwrap();
        assert_eq!(log.begin(Sequence(5)).unwrap().len(), 3);
    }

    #[test]
    fn another_batch_begins_empty() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("outcomes");
        let mut log = OutcomeLog::open(&path).unwrap();
        log.begin(Sequence(5)).unwrap();
        log.note(&Some(answer(b"one"))).unwrap();
        for _ in 0..2 {
            let mut log = OutcomeLog::open(&path).unwrap();
            assert_eq!(log.begin(Sequence(6)).unwrap(), []);
        }
    }

    #[test]
    fn a_torn_or_damaged_end_is_cut() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("outcomes");
        let mut log = OutcomeLog::open(&path).unwrap();
        log.begin(Sequence(5)).unwrap();
        log.note(&Some(answer(b"one"))).unwrap();
        log.note(&Some(answer(b"two"))).unwrap();
        let mut bytes = std::fs::read(&path).unwrap();
        let last = bytes.len() - 1;
        bytes[last] ^= 1;
        std::fs::write(&path, &bytes).unwrap();
        let mut log = OutcomeLog::open(&path).unwrap();
        assert_eq!(log.begin(Sequence(5)).unwrap(), [Some(answer(b"one"))]);
        std::fs::write(&path, &bytes[..10]).unwrap();
        let mut log = OutcomeLog::open(&path).unwrap();
        assert_eq!(log.begin(Sequence(5)).unwrap(), []);
    }
}
