//! Reads a stopped replica's data directory without changing it. Opening a ledger or a journal repairs
//! it, so copies are opened.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_consensus::{Ending, KnownRequest, Record, Recovered};
use byzantine_proof::{INITIAL_VERSION, MAX_MEMBERS, ReplicaId, is_version_label};
use prometheus::{Histogram, HistogramOpts};

use super::error::failed;
use super::files::{self, BLOBS, Scratch};
use super::holdings::{Holdings, Snapshot};
use super::{RecoveryError, Result, Service};
use crate::driver::{JournalLog, Opening};
use crate::storage::blobs::{BlobStore, PackedBodies};
use crate::storage::directory::{self, JOURNAL, LEDGER};
use crate::storage::directory_snapshots::{self, CHUNKS, RECORDS, STORE};
use crate::storage::ledger::{Ledger, LedgerError};
use crate::storage::snapshots::Snapshots;
use crate::storage::versions::{self, SNAPSHOTS, VERSIONS};

/// The data directory of a stopped replica, a copy of one, or an unpacked backup.
pub struct Survivor {
    pub(super) data: PathBuf,
    pub(super) packed: PackedBodies,
    pub(super) ledger: Ledger,
    pub(super) holdings: Holdings,
    /// The prepared proofs above the ledger, and the batches.
    pub(super) window: Vec<Record>,
    /// Whether its journal has every vote that it cast.
    pub(super) remembers_votes: bool,
    /// After `ledger`, whose file is in it.
    _scratch: Scratch,
    _lock: Option<File>,
}

impl Survivor {
    /// Reads `data` through a copy in the directory `scratch`, which is replaced. The inner error
    /// says why there is no usable ledger.
    pub fn open(
        service: &Service,
        data: &Path,
        scratch: &Path,
    ) -> Result<std::result::Result<Self, String>> {
        Self::open_through(service, data, scratch, files::copy)
    }

    /// The same for a copy that nothing else needs. Its own ledger is opened, which saves the room.
    pub(super) fn consume(
        service: &Service,
        data: &Path,
        scratch: &Path,
    ) -> Result<std::result::Result<Self, String>> {
        Self::open_through(service, data, scratch, files::take)
    }

    fn open_through(
        service: &Service,
        data: &Path,
        scratch: &Path,
        transfer: fn(&Path, &Path) -> Result<()>,
    ) -> Result<std::result::Result<Self, String>> {
        let lock = files::lock_out_sidecar(data)?;
        if !data.join(LEDGER).is_file() {
            return Ok(Err("it has no ledger".to_owned()));
        }
        directory::check(data)?;
        let scratch = Scratch::new(scratch)?;
        transfer(&data.join(LEDGER), &scratch.path().join(LEDGER))?;
        for name in ["ledger.corrupt", JOURNAL] {
            files::copy(&data.join(name), &scratch.path().join(name))?;
        }
        match Self::read(service, data, scratch, lock) {
            Ok(Some(survivor)) => Ok(Ok(survivor)),
            Ok(None) => Ok(Err("its ledger is empty".to_owned())),
            Err(RecoveryError::Ledger(LedgerError::Damaged { what, .. })) => {
                Ok(Err(format!("its ledger is corrupt: {what}")))
            }
            Err(RecoveryError::Ledger(LedgerError::Foreign { found, .. })) => {
                Ok(Err(format!("its ledger belongs to {found}")))
            }
            Err(error) => Err(error),
        }
    }

    fn read(
        service: &Service,
        data: &Path,
        scratch: Scratch,
        lock: Option<File>,
    ) -> Result<Option<Self>> {
        let ledger = open_ledger(service, &scratch.path().join(LEDGER))?;
        let (mut records, mut remembers_votes) = read_journal(scratch.path())?;
        let base = ledger.sequence();
        remembers_votes &= !records
            .iter()
            .any(|it| matches!(it, Record::Base(at) if *at > base));
        let recovered = Recovered {
            ledger: ledger.tip(),
            records,
        };
        for certified in recovered.journaled() {
            ledger.append(certified)?;
        }
        let (Some(end), anchor) = (ledger.tip().checkpoint, ledger.anchor()) else {
            return Ok(None);
        };
        records = recovered.records;
        records.retain(|it| is_in_window(it, &ledger));
        let count = records.len();
        let packed = files::packed_bodies(data);
        records.retain(|it| has_bodies(it, data, &packed));
        Ok(Some(Self {
            holdings: Holdings {
                end,
                horizon: (anchor.sequence, anchor.time),
                first_bodies: ledger.first_bodies(),
                snapshots: snapshots(data, scratch.path())?,
            },
            remembers_votes: remembers_votes && records.len() == count,
            window: records,
            data: data.to_owned(),
            packed,
            ledger,
            _scratch: scratch,
            _lock: lock,
        }))
    }

    /// The text of the RECONFIGURE with which its log ends, if it does.
    pub(super) fn successor(&self) -> Result<Option<String>> {
        Ok(self.ledger.ending(0)?.map(|it: Ending| it.text))
    }
}

/// Any replica's ledger of the service will do.
fn open_ledger(service: &Service, path: &Path) -> Result<Ledger> {
    let first = Arc::new(service.membership().clone());
    let open = |replica| Ledger::open(path, Arc::clone(&first), ReplicaId(replica));
    match open(0) {
        Err(LedgerError::Foreign { found, .. }) => {
            let owner = found.split(' ').nth(1).and_then(|it| it.parse().ok());
            Ok(open(owner.unwrap_or(0))?)
        }
        opened => Ok(opened?),
    }
}

/// The records of the journal in `copy`, and whether those are all that the replica has voted.
fn read_journal(copy: &Path) -> Result<(Vec<Record>, bool)> {
    let Opening::Read { records, .. } = open_journal(copy)? else {
        return Ok((Vec::new(), false));
    };
    let last = records
        .iter()
        .rfind(|it| matches!(it, Record::Abstaining(_)));
    let remembers = !records.is_empty() && !matches!(last, Some(Record::Abstaining(Some(_))));
    Ok((records, remembers))
}

/// Opens or creates the journal in a data directory that no sidecar uses.
pub(super) fn open_journal(data: &Path) -> Result<Opening> {
    let path = data.join(BLOBS);
    let blobs = BlobStore::open(path.clone(), |_| true).map_err(failed(&path))?;
    let timer = Histogram::with_opts(HistogramOpts::new("syncs", "Not exported"));
    let timer = timer.expect("the name is valid");
    let journal = data.join(JOURNAL);
    Ok(JournalLog::open(
        &journal,
        MAX_MEMBERS,
        Arc::new(blobs),
        timer,
    )?)
}

fn is_in_window(record: &Record, ledger: &Ledger) -> bool {
    let sequence = match record {
        Record::Prepared(proof) => Some(proof.vote.sequence),
        Record::Batch(batch, _) => byzantine_consensus::Batch::decode(batch).map(|it| it.sequence),
        _ => None,
    };
    sequence > Some(ledger.sequence())
}

fn has_bodies(record: &Record, data: &Path, packed: &PackedBodies) -> bool {
    large_bodies(record)
        .all(|it| packed.read(&it).is_some() || files::find_body(data, &it).is_some())
}

/// Those of the requests in the record of a batch.
pub(super) fn large_bodies(record: &Record) -> impl Iterator<Item = byzantine_consensus::Blob> {
    let requests = match record {
        Record::Batch(_, requests) => &requests[..],
        _ => &[],
    };
    requests
        .iter()
        .filter_map(|it| KnownRequest::parse(it)?.blob)
}

/// The snapshots of all versions whose content matches their digests.
fn snapshots(data: &Path, scratch: &Path) -> Result<Vec<Snapshot>> {
    let later = files::names(&data.join(VERSIONS))?.into_iter();
    let later = later.filter_map(|it| it.into_string().ok().filter(|it| is_version_label(it)));
    let mut all = Vec::new();
    for label in later.chain([INITIAL_VERSION.to_owned()]) {
        let (version, copy) = (versions::directory(data, &label), scratch.join(SNAPSHOTS));
        let snapshot = |(sequence, ordinal), is_provisional, name| Snapshot {
            label: label.clone(),
            sequence,
            ordinal,
            is_provisional,
            name,
        };
        files::remove(&copy)?;
        files::copy(&version.join(SNAPSHOTS), &copy)?;
        let store = Snapshots::open(copy.clone())?;
        let mut intact = store.newest_first();
        intact.retain(|it| store.checked(&it.manifest).is_ok());
        for stored in intact {
            let (sequence, ordinal) = (stored.manifest.sequence, stored.manifest.ordinal);
            all.push(snapshot(
                (sequence, ordinal),
                false,
                format!("{:020}", sequence.0),
            ));
        }
        files::remove(&copy)?;
        files::copy(&version.join(STORE).join(RECORDS), &copy)?;
        for offer in directory_snapshots::intact_in(copy, &version.join(STORE).join(CHUNKS))? {
            let (point, name) = (offer.summary.point, offer.summary.digest().to_string());
            all.push(snapshot(
                (point.sequence, point.ordinal),
                !offer.certified,
                name,
            ));
        }
    }
    all.sort_by_key(|it| it.sequence);
    Ok(all)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use byzantine_consensus::Sequence;
    use byzantine_proof::Digest;

    use super::*;

    #[test]
    fn a_corrupt_snapshot_of_the_right_length_is_not_listed() {
        let (data, scratch) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let directory = data.path().join(SNAPSHOTS);
        let store = Arc::new(Snapshots::open(directory.clone()).unwrap());
        let mut writer = store.begin(Sequence(8), 80).unwrap();
        writer.write(b"state").unwrap();
        writer.finish().unwrap();
        assert_eq!(snapshots(data.path(), scratch.path()).unwrap().len(), 1);
        for name in files::names(&directory).unwrap() {
            let path = directory.join(name);
            if fs::read(&path).unwrap() == b"state" {
                fs::write(path, b"stale").unwrap();
            }
        }
        assert!(snapshots(data.path(), scratch.path()).unwrap().is_empty());
    }

    #[test]
    fn a_corrupt_chunk_is_not_read_and_stays() {
        let (chunks, digest) = (tempfile::tempdir().unwrap(), Digest::of(b"state"));
        let path = chunks.path().join(digest.to_string());
        fs::write(&path, b"state").unwrap();
        assert!(directory_snapshots::intact_chunk(chunks.path(), &digest).is_some());
        fs::write(&path, b"stale").unwrap();
        assert!(directory_snapshots::intact_chunk(chunks.path(), &digest).is_none());
        assert!(path.exists());
    }
}
