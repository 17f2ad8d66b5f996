//! Copies a ledger into its archive, and tells the ledger how far it may prune.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::limits::SEGMENT_BYTES;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::{Blob, Entries, Sequence};
use byzantine_files::{rename_durably, sync_parent};
use byzantine_proof::Membership;

use super::segment::{self, Segment};
use super::{BODIES, directory_of};
use crate::blobs::BlobStore;
use crate::ledger::{Ledger, LedgerError};

/// Between two looks at the ledger.
const INTERVAL: Duration = Duration::from_secs(1);

/// Sequences are archived when there are so many, when the first is so old in agreed time, or when
/// pruning waits for them.
const DUE_SEQUENCES: u64 = 16_384;
const DUE_AGE: Duration = Duration::from_hours(1);

/// How many steps wait for large bodies that cannot be read: ten minutes.
const BODY_ATTEMPTS: u32 = 600;

/// The file that is being written. It has one name, so that crashes leave only one behind.
const PART: &str = "part";

/// Writes one replica's archive.
pub struct Archiver {
    directory: PathBuf,
    ledger: Arc<Ledger>,
    blobs: Arc<BlobStore>,
    newest: Option<Segment>,
    /// Whether `newest` is known. After an error the volume may be another one.
    has_looked: bool,
    /// The steps since the last file that have failed to read a large body.
    unreadable: u32,
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error(transparent)]
    File(#[from] io::Error),
    #[error("the large body {0} cannot be read: {1}")]
    Body(byzantine_proof::Digest, io::Error),
}

impl Archiver {
    /// From now on the ledger prunes only what is in the archive below `root`. `first` is the
    /// membership of epoch 0.
    pub fn new(
        root: &Path,
        first: &Membership,
        ledger: Arc<Ledger>,
        blobs: Arc<BlobStore>,
    ) -> Self {
        ledger.set_archived(Sequence(0));
        Self {
            directory: directory_of(root, first),
            ledger,
            blobs,
            newest: None,
            has_looked: false,
            unreadable: 0,
        }
    }

    /// Archives until it is dropped.
    pub async fn run(mut self) {
        loop {
            let has_written;
            (has_written, self) = run_blocking(move || (self.step(), self)).await;
            if !has_written {
                tokio::time::sleep(INTERVAL).await;
            }
        }
    }

    /// Writes the next file if one is due, and returns whether it did. The ledger has any error.
    pub fn step(&mut self) -> bool {
        let error = match self.write_if_due() {
            Ok(has_written) => {
                self.ledger.set_archive_error(None);
                return has_written;
            }
            // A state transfer has moved the ledger meanwhile.
            Err(Failure::Ledger(LedgerError::Pruned { .. })) => return false,
            Err(error @ Failure::Body(..)) => error.to_string(),
            Err(error) => {
                self.has_looked = false;
                format!("cannot write to {}: {error}", self.directory.display())
            }
        };
        if self.ledger.archive_error().is_none() {
            tracing::error!(
                error,
                "the ledger is not pruned until its archive can be written"
            );
        }
        self.ledger.set_archive_error(Some(error));
        false
    }

    fn write_if_due(&mut self) -> Result<bool, Failure> {
        let is_gone = |it: Segment| !it.path(&self.directory).exists();
        if !self.has_looked || self.newest.is_some_and(is_gone) {
            self.find_newest()?;
            self.has_looked = true;
        }
        let archived = self.newest.map_or(Sequence(0), |it| it.last);
        let first = archived.max(self.ledger.horizon()).next();
        if !self.is_due(first)? {
            return Ok(false);
        }
        let is_whole = first >= self.ledger.first_bodies();
        let (pieces, last) = self.pieces(first, is_whole)?;
        let entries = pieces.iter().flat_map(|it| &it.entries);
        for blob in entries
            .filter(|_| is_whole)
            .flat_map(byzantine_consensus::Entry::blobs)
        {
            self.copy(&blob)?;
        }
        let segment = Segment {
            first,
            last,
            root: self.ledger.stored_entry(last)?.root,
            is_whole,
        };
        let bytes = segment::encode(&pieces)?;
        self.place(&segment.path(&self.directory), |it| it.write_all(&bytes))?;
        (self.newest, self.unreadable) = (Some(segment), 0);
        self.ledger.set_archived(last);
        Ok(true)
    }

    /// The newest file that ends within this ledger's log, with the same root.
    fn find_newest(&mut self) -> Result<(), Failure> {
        if self.newest.take().is_some() {
            self.ledger.set_archived(Sequence(0));
        }
        let bodies = self.directory.join(BODIES);
        if !bodies.is_dir() {
            fs::create_dir_all(&bodies)?;
            bodies.ancestors().take(3).try_for_each(sync_parent)?;
        }
        let mut segments = Segment::list(&self.directory)?;
        segments.retain(|it| self.ledger.horizon() < it.last && it.last <= self.ledger.sequence());
        segments.sort_unstable_by_key(|it| it.last);
        for segment in segments.into_iter().rev() {
            if self.ledger.stored_entry(segment.last)?.root == segment.root {
                self.newest = Some(segment);
                self.ledger.set_archived(segment.last);
                break;
            }
        }
        Ok(())
    }

    fn is_due(&self, first: Sequence) -> Result<bool, LedgerError> {
        let (last, now) = (self.ledger.sequence(), self.ledger.time());
        Ok(first <= last
            && (self.ledger.awaits_archive()
                || first + DUE_SEQUENCES <= last
                || self.ledger.stored_entry(first)?.time.after(DUE_AGE) < now))
    }

    /// A file's worth of pieces, and the last sequence that it stands for.
    fn pieces(&self, first: Sequence, is_whole: bool) -> Result<(Vec<Entries>, Sequence), Failure> {
        let end = if is_whole {
            self.ledger.sequence().next()
        } else {
            self.ledger.first_bodies()
        };
        let (mut pieces, mut next, mut bytes) = (Vec::new(), first, 0);
        while next < end && bytes < SEGMENT_BYTES {
            let piece = if is_whole {
                self.ledger.entries(next)?
            } else {
                self.ledger.bare_entries(next)?
            };
            let Some(piece) = piece else { break };
            next = next + piece.entries.len() as u64;
            bytes += borsh::object_length(&piece)?;
            pieces.push(piece);
        }
        Ok((pieces, next.min(end).previous()))
    }

    /// A body that cannot be read is fetched again. If no peer has it any more, waiting would only
    /// fill the disk, so it is left out in the end.
    fn copy(&mut self, blob: &Blob) -> Result<(), Failure> {
        let path = self.directory.join(BODIES).join(blob.digest.to_string());
        if fs::metadata(&path).is_ok_and(|it| it.len() == blob.length) {
            return Ok(());
        }
        let mut is_readable = false;
        let copied = self.blobs.reader(blob).and_then(|reader| {
            is_readable = true;
            self.place(&path, |file| {
                let mut result = Ok(());
                let scanned = reader.scan(|chunk| {
                    if result.is_ok() {
                        result = file.write_all(chunk);
                    }
                });
                is_readable = scanned.is_ok();
                scanned.and(result)
            })
        });
        match copied {
            Err(error) if !is_readable && self.unreadable >= BODY_ATTEMPTS => {
                let digest = blob.digest;
                tracing::error!(%error, %digest, "a large body is left out of this replica's archive");
                Ok(())
            }
            Err(error) if !is_readable => {
                self.unreadable += 1;
                Err(Failure::Body(blob.digest, error))
            }
            copied => Ok(copied?),
        }
    }

    fn place(
        &self,
        path: &Path,
        write: impl FnOnce(&mut File) -> io::Result<()>,
    ) -> io::Result<()> {
        let unfinished = self.directory.join(PART);
        byzantine_files::ignore_missing(fs::remove_file(&unfinished))?;
        let mut file = byzantine_files::create_with_mode(&unfinished, 0o640)?;
        write(&mut file)?;
        file.sync_all()?;
        rename_durably(&unfinished, path)
    }
}
