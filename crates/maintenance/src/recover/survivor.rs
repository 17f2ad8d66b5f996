//! Reads a stopped replica's data directory, and adds nothing to it but a copy of its app's files.
//! Opening a ledger or a journal repairs it, so copies are opened.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_base::config::StateKind;
use byzantine_base::message::point_request::is_point_request;
use byzantine_config::Config;
use byzantine_consensus::{Blob, Ending, Record, Recovered, Request, Sequence};
use byzantine_proof::{Digest, MAX_MEMBERS, ReplicaId};
use byzantine_store::blobs::{BlobStore, PackedBodies};
use byzantine_store::directory::{self, JOURNAL, LEDGER};
use byzantine_store::journal::{JournalLog, Opening};
use byzantine_store::ledger::{Ledger, LedgerError};
use byzantine_store::versions::{self, DIVERGED, OUTVOTED, REPLAY_MISMATCH, RESTORING};
use prometheus::{Histogram, HistogramOpts};

use super::app_files::{self, AppFiles};
use super::bodies::{self, large_bodies};
use super::error::failed;
use super::files::{self, BLOBS, Scratch};
use super::holdings::Holdings;
use super::snapshots::{self, Mark, Snapshot};
use super::{RecoveryError, Result, Service};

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
    /// The large body after which its bodies begin, because it is corrupt.
    pub(super) corrupt_body: Option<Digest>,
    /// The versions of a `Durable` app against whose data nothing is recorded.
    pub(super) sound_versions: Vec<String>,
    pub(super) app_files: AppFiles,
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

    /// Keeps a copy of the files from which its `Directory` app has served, as its next start would,
    /// so that the recovery carries them forward. `config` is the replica's own. If the data directory
    /// is no longer where that says, the directories beside it must have moved with it.
    pub fn keep_files(&mut self, config: &Config) -> Result<()> {
        if config.directory.is_none() {
            return Ok(());
        }
        directory::check_not_recovering(&self.data)?;
        // A plan may leave out any other snapshot.
        let is_safe =
            |it: &&Snapshot| it.label == config.app.label() && it.mark() == Mark::Certified;
        let newest = self.holdings.snapshots.iter().rfind(is_safe);
        let (covered, time) = (newest.map_or(0, |it| it.ordinal), self.ledger.tip().time.0);
        let kept = app_files::keep(config, &self.data, (covered, time));
        self.app_files = AppFiles::read(&self.data)?;
        self.app_files.failure = kept.err().map(|it| it.to_string());
        Ok(())
    }

    /// Like `open`, for a copy that nothing else needs. Its own ledger is opened, which saves
    /// space.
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
        let is_intact = |blob: &Blob| bodies::is_intact(blob, data, &packed);
        records.retain(|it| large_bodies(it).all(|blob| is_intact(&blob)));
        let mut snapshots = snapshots::intact(data, scratch.path())?;
        for snapshot in snapshots.iter_mut().filter(|it| it.is_provisional) {
            snapshot.is_provisional = !follows_point_request(&ledger, snapshot);
        }
        let covered = covered(service.state, &snapshots, ledger.sequence());
        let corrupt = bodies::last_corrupt(&ledger, covered, is_intact);
        if let Some((sequence, _)) = corrupt {
            ledger.set_first_bodies(sequence.next());
        }
        Ok(Some(Self {
            holdings: Holdings {
                end,
                horizon: (anchor.sequence, anchor.time),
                first_bodies: ledger.first_bodies(),
                snapshots,
            },
            corrupt_body: corrupt.map(|(_, digest)| digest),
            sound_versions: match service.state {
                StateKind::Durable => sound_versions(data)?,
                _ => Vec::new(),
            },
            app_files: AppFiles::read(data)?,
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

/// The name under which a report lists this version if its data was outvoted, but kept voting.
pub(super) fn outvoted(label: &str) -> String {
    format!("{label} outvoted")
}

/// The app versions whose data may vote. That of an app that was outvoted has another name.
fn sound_versions(data: &Path) -> Result<Vec<String>> {
    let name = |label: String| {
        let version = versions::directory(data, &label);
        let has = |mark: &str| byzantine_store::record::may_exist(&version.join(mark));
        let is_refused = [DIVERGED, RESTORING, REPLAY_MISMATCH].into_iter().any(has);
        let is_outvoted = has(OUTVOTED);
        (!is_refused).then(|| if is_outvoted { outvoted(&label) } else { label })
    };
    Ok(snapshots::labels(data)?
        .into_iter()
        .filter_map(name)
        .collect())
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

/// The place of a requested point depends on no later sequence.
fn follows_point_request(ledger: &Ledger, snapshot: &Snapshot) -> bool {
    let sequence = snapshot.sequence;
    let piece = (sequence >= ledger.first_bodies() && sequence <= ledger.sequence())
        .then(|| ledger.entries_between((sequence, sequence), true).ok()?);
    let last = piece
        .flatten()
        .and_then(|mut it| it.entries.pop()?.requests.pop());
    last.and_then(|it| Request::decode(&it))
        .is_some_and(|it| is_point_request(&it))
        && ledger
            .stored_entry(sequence)
            .is_ok_and(|it| it.ordinal == snapshot.ordinal)
}

/// The sequence up to which an app can be rebuilt without bodies.
fn covered(state: StateKind, snapshots: &[Snapshot], end: Sequence) -> Sequence {
    if state == StateKind::None {
        return end;
    }
    let within = |it: &&Snapshot| it.sequence + u64::from(it.is_provisional) <= end;
    let newest = snapshots.iter().rfind(within);
    newest.map_or(Sequence(0), |it| it.sequence)
}
