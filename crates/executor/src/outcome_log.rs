//! The outcomes of batches that are not certified yet, kept where a killed process leaves them.
//!
//! A durable app returns its last response again, but no earlier one; so each of its outcomes is
//! written before the next call is sent. An outcome stays while later batches run, since the driver may not have
//! journaled it yet. The outcome of a durable app's write is also synced before the next call, unless
//! its batch is certified by then. A power failure can lose the others: those of reads, which have no
//! effect, and those of apps that are rebuilt by replay.
//!
//! Batches are appended to one of two files, and a file is overwritten once all its batches are
//! certified. That spares the file system a change of length for each call. Checksums cover the
//! sequence, so what is left of an older batch never counts for another.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use byzantine_base::message::encode;
use byzantine_consensus::{Outcome, Sequence};
use byzantine_store::versions::MORE_OUTCOMES;

/// A file that is further ahead of the batch being executed is left from a ledger that was lost.
/// Keeping it would make the other batches pile up behind it, until the new ledger is as long.
const MAX_BATCHES_AHEAD: u64 = 1024;

type Saved = BTreeMap<Sequence, Vec<Outcome>>;

pub(super) struct OutcomeLog {
    /// The file that is being written, and the other one.
    parts: [Part; 2],
    sequence: Option<Sequence>,
    /// What a former process left, until it is asked for.
    saved: Saved,
    /// The directory, until the names of the files are synced.
    directory: Option<PathBuf>,
}

struct Part {
    file: File,
    end: u64,
    /// The highest batch in it.
    last: Sequence,
    /// The highest batch with an outcome that must be durable, and may not be.
    unsynced: Sequence,
}

impl OutcomeLog {
    /// Opens or creates the files and reads what a former process left.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let mut saved = Saved::new();
        let first = Part::open(path, &mut saved)?;
        let second = Part::open(&path.with_file_name(MORE_OUTCOMES), &mut saved)?;
        Ok(Self {
            parts: [first, second],
            sequence: None,
            saved,
            directory: Some(path.with_file_name(".")),
        })
    }

    /// Begins a batch; returns the outcomes that a former process noted for it. Those of the batches
    /// up to `certified` are no longer needed.
    pub(super) fn begin(
        &mut self,
        sequence: Sequence,
        certified: Sequence,
    ) -> io::Result<Vec<Outcome>> {
        let resumed = self.saved.remove(&sequence).unwrap_or_default();
        self.saved.retain(|later, _| *later > sequence);
        for part in &mut self.parts {
            if part.last > sequence + MAX_BATCHES_AHEAD {
                part.file.set_len(0)?;
                (part.end, part.last, part.unsynced) = (0, Sequence(0), Sequence(0));
            }
        }
        if let Some(free) = self.parts.iter().position(|it| it.last <= certified) {
            self.parts.swap(0, free);
            self.parts[0].end = 0;
        }
        let mut bytes = frame(None, &sequence.0.to_be_bytes());
        bytes.extend(
            resumed
                .iter()
                .flat_map(|it| frame(Some(sequence), &encode(it))),
        );
        self.sequence = Some(sequence);
        self.parts[0].last = self.parts[0].last.max(sequence);
        self.parts[0].write(&bytes)?;
        Ok(resumed)
    }

    /// Marks the outcomes so far as needed after a power failure.
    pub(super) fn require_sync(&mut self) {
        let part = &mut self.parts[0];
        part.unsynced = part.unsynced.max(self.sequence.unwrap_or_default());
    }

    /// Whether a marked outcome is neither synced nor in a batch up to `certified`.
    pub(super) fn needs_sync(&self, certified: Sequence) -> bool {
        self.parts.iter().any(|part| part.unsynced > certified)
    }

    /// Makes such outcomes durable. After an error, the log must be dropped.
    pub(super) fn sync(&mut self, certified: Sequence) -> io::Result<()> {
        for part in self.parts.iter_mut().filter(|it| it.unsynced > certified) {
            part.file.sync_data()?;
            part.unsynced = Sequence(0);
        }
        let directory = self.directory.take();
        directory.map_or(Ok(()), |it| byzantine_files::sync_directory(&it))
    }

    /// Notes the next outcomes of the batch. It may be repeated after an error.
    pub(super) fn note(&mut self, outcomes: &[Outcome]) -> io::Result<()> {
        let frames = outcomes.iter().map(|it| frame(self.sequence, &encode(it)));
        self.parts[0].write(&frames.collect::<Vec<_>>().concat())
    }
}

impl Part {
    /// Reads everything up to the first frame that is cut off or corrupt.
    fn open(path: &Path, saved: &mut Saved) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        let mut file = options
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let (mut rest, mut last) = (&bytes[..], Sequence(0));
        while let Some((sequence, outcomes)) = next_batch(&mut rest) {
            last = last.max(sequence);
            // A batch that was resumed is there twice.
            let known = saved.entry(sequence).or_default();
            if outcomes.len() > known.len() {
                *known = outcomes;
            }
        }
        let end = (bytes.len() - rest.len()) as u64;
        // The former process may have ended before its sync.
        let unsynced = last;
        Ok(Self {
            file,
            end,
            last,
            unsynced,
        })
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

fn next_batch(bytes: &mut &[u8]) -> Option<(Sequence, Vec<Outcome>)> {
    let header = next_frame(None, bytes)?.try_into().ok()?;
    let sequence = Sequence(u64::from_be_bytes(header));
    let outcomes =
        std::iter::from_fn(|| borsh::from_slice(next_frame(Some(sequence), bytes)?).ok());
    Some((sequence, outcomes.collect()))
}

/// Takes a frame off `bytes` only if it is intact.
fn next_frame<'a>(batch: Option<Sequence>, bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let (checksum, rest) = rest.split_first_chunk::<4>()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    let (frame, rest) = rest.split_at_checked(length)?;
    (checksum_in(batch, frame) == u32::from_be_bytes(*checksum)).then(|| {
        *bytes = rest;
        frame
    })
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
        assert_eq!(log.begin(Sequence(5), Sequence(4)).unwrap(), []);
        log.note(&[Some(answer(b"one"))]).unwrap();
        log.note(&[None]).unwrap();
        drop(log);
        let mut log = OutcomeLog::open(&path).unwrap();
        assert_eq!(
            log.begin(Sequence(5), Sequence(4)).unwrap(),
            [Some(answer(b"one")), None]
        );
        log.note(&[Some(answer(b"three"))]).unwrap();
        drop(log);
        let mut log = OutcomeLog::open(&path).unwrap();
        assert_eq!(log.begin(Sequence(5), Sequence(4)).unwrap().len(), 3);
    }

    #[test]
    fn every_uncertified_batch_survives_kills_in_files_of_bounded_length() {
        let outcome = |sequence: u64, index: usize| {
            let content = format!("{sequence} {index}").into();
            Some(Answer {
                content,
                ..answer(b"")
            })
        };
        for seed in 0..20 {
            let (mut random, directory) =
                (fastrand::Rng::with_seed(seed), tempfile::tempdir().unwrap());
            let path = directory.path().join("outcomes");
            let mut log = OutcomeLog::open(&path).unwrap();
            let (mut noted, mut certified, mut next) = (Saved::new(), 0, 1);
            for _ in 0..300 {
                let expected = noted.entry(Sequence(next)).or_default();
                let resumed = log.begin(Sequence(next), Sequence(certified)).unwrap();
                assert_eq!(&resumed, expected, "seed {seed}, batch {next}");
                for index in expected.len()..random.usize(..4) {
                    expected.push(outcome(next, index));
                    log.note(&expected[index..=index]).unwrap();
                }
                certified = certified.max(next.saturating_sub(random.u64(..5)));
                next += 1;
                if random.u8(..10) == 0 {
                    (log, next) = (OutcomeLog::open(&path).unwrap(), certified + 1);
                }
            }
            assert!(std::fs::metadata(&path).unwrap().len() < 3000);
        }
    }

    #[test]
    fn the_files_stay_short_while_a_lost_ledger_is_fetched_again() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("outcomes");
        let mut log = OutcomeLog::open(&path).unwrap();
        log.begin(Sequence(5000), Sequence(4999)).unwrap();
        log.begin(Sequence(5001), Sequence(4999)).unwrap();
        let mut log = OutcomeLog::open(&path).unwrap();
        for sequence in (1..=5001).map(Sequence) {
            log.begin(sequence, sequence).unwrap();
            log.note(&[Some(answer(b"one"))]).unwrap();
        }
        for file in [path.with_file_name(MORE_OUTCOMES), path] {
            assert!(std::fs::metadata(file).unwrap().len() < 100);
        }
    }

    #[test]
    fn only_marked_outcomes_of_uncertified_batches_need_a_sync() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("outcomes");
        let mut log = OutcomeLog::open(&path).unwrap();
        log.begin(Sequence(5), Sequence(4)).unwrap();
        log.note(&[Some(answer(b"read"))]).unwrap();
        assert!(!log.needs_sync(Sequence(4)));
        log.note(&[Some(answer(b"write"))]).unwrap();
        log.require_sync();
        log.begin(Sequence(6), Sequence(4)).unwrap();
        assert!(log.needs_sync(Sequence(4)) && !log.needs_sync(Sequence(5)));
        log.sync(Sequence(4)).unwrap();
        assert!(!log.needs_sync(Sequence(4)));
        assert!(OutcomeLog::open(&path).unwrap().needs_sync(Sequence(4)));
    }

    #[test]
    fn another_batch_begins_empty() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("outcomes");
        let mut log = OutcomeLog::open(&path).unwrap();
        log.begin(Sequence(5), Sequence(4)).unwrap();
        log.note(&[Some(answer(b"one"))]).unwrap();
        for _ in 0..2 {
            let mut log = OutcomeLog::open(&path).unwrap();
            assert_eq!(log.begin(Sequence(6), Sequence(5)).unwrap(), []);
        }
    }

    #[test]
    fn a_torn_or_damaged_end_is_cut() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("outcomes");
        let mut log = OutcomeLog::open(&path).unwrap();
        log.begin(Sequence(5), Sequence(4)).unwrap();
        log.note(&[Some(answer(b"one"))]).unwrap();
        log.note(&[Some(answer(b"two"))]).unwrap();
        let mut bytes = std::fs::read(&path).unwrap();
        let last = bytes.len() - 1;
        bytes[last] ^= 1;
        std::fs::write(&path, &bytes).unwrap();
        let mut log = OutcomeLog::open(&path).unwrap();
        assert_eq!(
            log.begin(Sequence(5), Sequence(4)).unwrap(),
            [Some(answer(b"one"))]
        );
        std::fs::write(&path, &bytes[..10]).unwrap();
        std::fs::remove_file(path.with_file_name(MORE_OUTCOMES)).unwrap();
        let mut log = OutcomeLog::open(&path).unwrap();
        assert_eq!(log.begin(Sequence(5), Sequence(4)).unwrap(), []);
    }
}
