//! Takes a backup of a running replica.
//!
//! It reads the ledger piece by piece, so it keeps no transaction open. It needs disk space only for
//! what a `Directory` app has changed since its last snapshot.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, BufWriter, ErrorKind, Read as _, Write};
use std::sync::Arc;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use byzantine_base::error::SidecarError;
use byzantine_config::{Config, StateKind};
use byzantine_consensus::{Blob, Entries, Entry, LedgerState, Sequence};
use byzantine_proof::{Chain, Configuration, Digest, ReplicaId, SecretKey};
use byzantine_recovery::directory::Condition;
use byzantine_status::{BackupReport, BackupRequest};
use byzantine_store::archive;
use byzantine_store::blobs::BlobStore;
use byzantine_store::configurations::Configurations;
use byzantine_store::directory_snapshots::{BackupCopy, Copied, DirectorySnapshots, Kept, Summary};
use byzantine_store::disk_space::DiskMonitor;
use byzantine_store::keystore::Keystore;
use byzantine_store::ledger::{Hold, Ledger, LedgerError};
use byzantine_store::snapshots::{CHUNK_BYTES, Manifest, Snapshots};

use super::age::{Encryptor, Recipient};
use super::error::{failed, refused};
use super::export::Exporter;
use super::format::{Description, Record, Writer};
use super::rebuild::{Extent, LACKS_KEYS, Point, WITHOUT_KEYS, lacks_keys, reconfigures};
use super::{BackupError, Result, contents};

const MAX_RECIPIENTS: usize = 16;

const SWITCHING: &str = "it is switching to another app version";

const UNSAVED: &str = "the app has not saved them, or it was outvoted";

/// A large body is included again only after so many others.
const REMEMBERED_BODIES: usize = 1 << 15;

/// How long the app may take to finish its calls before its files are copied.
const COPY_WAIT: Duration = Duration::from_secs(15);

/// How often the client hears from a backup that waits for that copy.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// What a replica's backups are made of.
pub struct Source {
    config: Arc<Config>,
    /// Configuration 0.
    first: Configuration,
    ledger: Arc<Ledger>,
    blobs: Arc<BlobStore>,
    snapshots: Arc<Snapshots>,
    disk: Arc<DiskMonitor>,
    staleness: Staleness,
}

/// Says why the replica's ledger may be far behind the service.
pub(crate) type Staleness = Box<dyn Fn() -> Option<&'static str> + Send + Sync>;

enum Snapshot<'a> {
    /// The open file outlasts a deletion.
    App(Manifest, File),
    Directory(&'a DirectorySnapshots, Summary),
}

impl Source {
    /// `first` is configuration 0, and `snapshots` are those of the configured app version.
    pub fn new(
        config: Arc<Config>,
        first: Configuration,
        (ledger, blobs, snapshots): (Arc<Ledger>, Arc<BlobStore>, Arc<Snapshots>),
        disk: Arc<DiskMonitor>,
    ) -> Self {
        Self {
            config,
            first,
            ledger,
            blobs,
            snapshots,
            disk,
            staleness: Box::new(|| None),
        }
    }

    /// Refuses backups while `staleness` names a cause.
    #[must_use]
    pub fn unless_stale(self, staleness: Staleness) -> Self {
        Self { staleness, ..self }
    }

    /// Writes the encrypted backup, and returns its report without the digest. `progress` is told the
    /// last sequence that is copied, and the backup's last. It blocks, and only one may run at a time.
    pub fn take(
        &self,
        request: &BackupRequest,
        output: impl Write,
        mut progress: impl FnMut(Sequence, Sequence) -> io::Result<()>,
    ) -> Result<BackupReport> {
        let recipients = recipients(request)?;
        if let Some(why) = (self.staleness)() {
            let why = format!("its ledger may be out of date: {why}");
            return Err(refused(why, "try again when `byz status` is healthy"));
        }
        let hold = self.ledger.hold(Arc::clone(&self.disk));
        // A refusal comes before the copy, which may take long.
        self.chain(&self.ledger.tip())?;
        let copied = self.running_copy(&mut progress)?;
        let running = copied.as_ref().ok().and_then(Option::as_ref);
        let end = running.map_or_else(|| self.ledger.tip(), |copy| copy.end.clone());
        let chain = self.chain(&end)?;
        let key = self.key(&chain)?;
        if lacks_keys(&chain, &self.ledger.anchor(), &end) {
            return Err(refused(LACKS_KEYS, WITHOUT_KEYS));
        }
        let mut extent = Extent {
            ledger: &self.ledger,
            chain: &chain,
            state: self.config.app.state.kind,
            end: &end,
            first_bodies: self.ledger.first_bodies(),
        };
        let snapshot = self.usable_snapshot(&extent)?;
        let point = snapshot.as_ref().map(Snapshot::point);
        let copy = self.copy(&extent, point, running.map(|copy| &copy.kept))?;
        let uncertified = (copy.as_ref().filter(|copy| copy.is_snapshot))
            .map(|copy| extent.uncertified(copy.kept.extent.finished));
        let uncopied = uncertified.is_none() && lacks_writes(&extent, point, copy.as_ref());
        let copy = copy.map(|copy| {
            let record = if copy.is_snapshot {
                Record::UncertifiedSnapshot(copy.kept)
            } else {
                Record::KeptFiles(copy.kept)
            };
            (record, copy.stored)
        });
        let output = Encryptor::new(output, &recipients)?;
        let mut writer = Writer::new(output, copy.as_ref().map(|(record, _)| record))?;
        self.put_head(&mut writer, &chain, end.sequence)?;
        self.put_state(&mut writer, snapshot, copy)?;
        self.put_files(&mut writer, request)?;
        let mut logged = |sequence| progress(sequence, end.sequence);
        extent.first_bodies = self.put_log(&mut writer, &hold, (&chain, &end), &mut logged)?;
        let needed = point.map_or(Sequence(0), |it| it.sequence).next();
        if extent.state != StateKind::None && needed < extent.first_bodies {
            return Err(overtaken());
        }
        writer.finish(&key)?.finish()?.flush()?;
        Ok(BackupReport {
            sequence: end.sequence.0,
            uncertified,
            uncopied: uncopied.then(|| copied.as_ref().err().map_or(UNSAVED, |why| why).to_owned()),
            ..BackupReport::default()
        })
    }

    /// Has the executor copy the files of a running `Directory` app.
    fn running_copy(
        &self,
        progress: &mut impl FnMut(Sequence, Sequence) -> io::Result<()>,
    ) -> Result<Copied> {
        let Some(store) = self.snapshots.directories() else {
            return Ok(Ok(None));
        };
        let is_serving = store.point_state().own_report.borrow().app == Condition::Serving;
        if !is_serving && store.view().is_spare() {
            let why = "its app does not serve, and the other replicas have later files";
            return Err(refused(why, "back up another replica, or try again later"));
        }
        let (response, began) = (store.ask_for_copy(), Instant::now());
        loop {
            match response.recv_timeout(PROGRESS_INTERVAL) {
                Ok(copied) => return Ok(copied),
                Err(RecvTimeoutError::Disconnected) => {
                    return Ok(Err("the app is busy, or is being rebuilt".to_owned()));
                }
                Err(RecvTimeoutError::Timeout) => {
                    let told = progress(Sequence(0), self.ledger.sequence());
                    if told.is_err() || began.elapsed() >= COPY_WAIT {
                        store.take_copy_request();
                    }
                    told?;
                }
            }
        }
    }

    /// [`Self::snapshot`], or a refusal if the app could not be rebuilt from that and the log.
    fn usable_snapshot(&self, extent: &Extent<'_>) -> Result<Option<Snapshot<'_>>> {
        let snapshot = self.snapshot(extent)?;
        let Some(why) = extent.obstacle(snapshot.as_ref().map(Snapshot::point))? else {
            return Ok(snapshot);
        };
        let next = "wait for a snapshot that the replicas agree on; `byz status` shows the cause";
        let why = format!("the app could not be rebuilt from a backup: {why}");
        Err(refused(why, next))
    }

    /// A version that is on trial has files that the service never had.
    pub(super) fn exporter(&self) -> Result<Exporter> {
        if self.stored_chain()?.current().app() != self.config.app.label() {
            return Err(refused(SWITCHING, "try again after the switch"));
        }
        let (ledger, snapshots) = (Arc::clone(&self.ledger), Arc::clone(&self.snapshots));
        Ok(Exporter::new(Arc::clone(&self.config), ledger, snapshots))
    }

    fn stored_chain(&self) -> Result<Chain> {
        let (members, http) = (self.first.membership().clone(), self.first.http().clone());
        Ok(Configurations::new(&self.config.keys).load(members, http)?)
    }

    fn replica(&self) -> ReplicaId {
        ReplicaId(self.config.replica)
    }

    /// The configurations of exactly the log up to `end`.
    fn chain(&self, end: &LedgerState) -> Result<Chain> {
        let chain = self.stored_chain()?;
        let (current, later) = (chain.current(), "try again when `byz status` is healthy");
        if end.sequence.0 == 0 {
            let next = "make a backup once the service has answered a request";
            return Err(refused("its ledger is empty", next));
        }
        if chain.start() > end.sequence.0 || self.ends_unproved(&chain, end)? {
            return Err(refused("it is completing a reconfiguration", later));
        }
        if current.switch().is_some() || current.app() != self.config.app.label() {
            return Err(refused(SWITCHING, later));
        }
        Ok(chain)
    }

    /// Whether the log has a RECONFIGURE whose proof was not stored when `chain` was read.
    fn ends_unproved(&self, chain: &Chain, end: &LedgerState) -> Result<bool> {
        let is_later = end.sequence.0 > chain.start().max(self.ledger.horizon().0);
        Ok(is_later && reconfigures(&self.ledger.stored_entry(end.sequence)?.batch))
    }

    fn key(&self, chain: &Chain) -> Result<SecretKey> {
        let keys = Keystore::load(&self.config.keys).map_err(SidecarError::from)?;
        let listed = chain.current().membership().member(self.replica());
        if listed != Some(&keys.member(self.replica())) {
            return Err(refused("it is not a member", "back up another replica"));
        }
        Ok(keys.cosigner.clone())
    }

    /// The newest snapshot that more than this replica speaks for, and that fits the log.
    fn snapshot(&self, extent: &Extent<'_>) -> Result<Option<Snapshot<'_>>> {
        if let Some(store) = self.snapshots.directories() {
            for offer in store.offers().into_iter().filter(|it| it.certified) {
                if extent.obstacle(Some((&offer.summary).into()))?.is_none() {
                    return Ok(Some(Snapshot::Directory(store, offer.summary)));
                }
            }
            return Ok(None);
        }
        for manifest in self.snapshots.offered() {
            if self.snapshots.is_verified_at(manifest.sequence)
                && extent.obstacle(Some((&manifest).into()))?.is_none()
                && let Ok(file) = self.snapshots.checked(&manifest)
            {
                return Ok(Some(Snapshot::App(manifest, file)));
            }
        }
        Ok(None)
    }

    /// What a restore can continue from if its replay after the `certified` snapshot differs.
    fn copy(
        &self,
        extent: &Extent<'_>,
        certified: Option<Point>,
        running: Option<&Kept>,
    ) -> Result<Option<BackupCopy>> {
        let Some(store) = self.snapshots.directories() else {
            return Ok(None);
        };
        let start = certified.map_or(0, |point| point.ordinal);
        let snapshots = store.clean_offers().into_iter().map(|offer| offer.summary);
        for snapshot in snapshots.filter(|snapshot| snapshot.point.ordinal > start) {
            if extent.obstacle(Some((&snapshot).into()))?.is_none() {
                return Ok(store.backup_copy(running, Some(snapshot)));
            }
        }
        Ok(store.backup_copy(running, None))
    }

    fn put_head(
        &self,
        writer: &mut Writer<impl Write>,
        chain: &Chain,
        end: Sequence,
    ) -> Result<()> {
        let roots = self.config.directory.iter().flat_map(|it| &it.roots);
        let description = Description {
            replica: self.config.replica,
            configuration: chain.at(0).to_text(),
            proofs: chain.steps().len(),
            sequence: end.0,
            state: self.config.app.state.kind,
            roots: roots.map(|it| it.name.clone()).collect(),
            secret: contents::secret_name(&self.config),
        };
        let text = serde_json::to_string(&description).expect("text and numbers always serialise");
        writer.put(&Record::Description(text))?;
        for step in chain.steps() {
            writer.put(&Record::Proof(step.proof().to_text()))?;
        }
        Ok(())
    }

    fn put_state(
        &self,
        writer: &mut Writer<impl Write>,
        snapshot: Option<Snapshot<'_>>,
        copy: Option<(Record, Summary)>,
    ) -> Result<()> {
        let (replica, written) = (self.replica(), &mut HashSet::new());
        if let Some(snapshot) = snapshot {
            snapshot.put(writer, replica, written)?;
        }
        match self.snapshots.directories().zip(copy) {
            Some((store, (record, stored))) => {
                put_chunks(writer, &record, (store, &stored), replica, written)
            }
            None => Ok(()),
        }
    }

    fn put_files(&self, writer: &mut Writer<impl Write>, request: &BackupRequest) -> Result<()> {
        // The other files are optional.
        byzantine_determinism::Secret::read(&self.config.app.secret).map_err(SidecarError::from)?;
        for (name, path) in contents::files(&self.config, request)? {
            let mut file = match File::open(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                file => file.map_err(failed(&path))?,
            };
            writer.put_with(&Record::File(name), |data| {
                Ok(io::copy(&mut file, data).map(drop)?)
            })?;
        }
        let mut documents = request.documents.clone();
        let config = serde_json::to_string_pretty(&*self.config).map_err(io::Error::other)?;
        documents.insert("sidecar.json".to_owned(), config);
        for (name, text) in documents {
            let record = Record::File(format!("{}/{name}", contents::SHARED));
            writer.put_with(&record, |data| Ok(data.write_all(text.as_bytes())?))?;
        }
        for (name, path) in contents::trees(&self.config, request) {
            writer.put_with(&Record::Tree(name), |data| {
                let output = BufWriter::with_capacity(CHUNK_BYTES, data);
                Ok(archive::export(&path, output).map(drop)?)
            })?;
        }
        Ok(())
    }

    /// Returns the sequence from which every entry has its bodies.
    fn put_log(
        &self,
        writer: &mut Writer<impl Write>,
        hold: &Hold<'_>,
        (chain, end): (&Chain, &LedgerState),
        copied: &mut impl FnMut(Sequence) -> io::Result<()>,
    ) -> Result<Sequence> {
        let mut next = self.put_anchor(writer, chain, end)?.next();
        let end = end.sequence;
        let (mut first_bodies, mut included) = (next, HashSet::new());
        while next <= end {
            let (piece, is_whole) = self.piece(next, end)?;
            next = next + piece.entries.len() as u64;
            if is_whole {
                for blob in piece.entries.iter().flat_map(Entry::blobs) {
                    if included.len() == REMEMBERED_BODIES {
                        included.clear();
                    }
                    if included.insert(blob.digest) {
                        self.put_body(writer, blob)?;
                    }
                }
                writer.put(&Record::Whole(piece))?;
            } else {
                first_bodies = next;
                writer.put(&Record::Bare(piece))?;
            }
            hold.release(next.previous());
            copied(next.previous())?;
        }
        Ok(first_bodies)
    }

    /// Returns the horizon.
    fn put_anchor(
        &self,
        writer: &mut Writer<impl Write>,
        chain: &Chain,
        end: &LedgerState,
    ) -> Result<Sequence> {
        let anchor = self.ledger.anchor();
        if anchor.sequence > end.sequence || lacks_keys(chain, &anchor, end) {
            return Err(overtaken());
        }
        if let Some(certificate) = anchor.checkpoint {
            writer.put(&Record::Anchor(certificate))?;
        }
        let mut first = anchor.frontier.size();
        while let Some(hashes) = self.ledger.old_hashes(first)? {
            first = hashes.first;
            writer.put(&Record::Hashes(hashes))?;
        }
        Ok(anchor.sequence)
    }

    /// The next entries, and whether they have their bodies.
    fn piece(&self, first: Sequence, end: Sequence) -> Result<(Entries, bool)> {
        let bare = self.ledger.first_bodies().max(first).previous();
        let is_whole = bare < first;
        let last = if is_whole { end } else { end.min(bare) };
        match self.ledger.entries_between((first, last), is_whole) {
            Ok(Some(piece)) if piece.checkpoint.sequence() <= end => Ok((piece, is_whole)),
            Ok(_) | Err(LedgerError::Pruned { .. }) => Err(overtaken()),
            Err(error) => Err(error.into()),
        }
    }

    /// The reader fails if the body is corrupt, and has it fetched again.
    fn put_body(&self, writer: &mut Writer<impl Write>, blob: Blob) -> Result<()> {
        let unreadable = |error: io::Error| {
            let why = format!("the large body {} cannot be read: {error}", blob.digest);
            refused(why, "try again once the replica has fetched it")
        };
        let reader = self.blobs.reader(&blob).map_err(unreadable)?;
        writer.put_with(&Record::Body(blob), |data| {
            let mut written = Ok(());
            let scanned = reader.scan(|chunk| {
                if written.is_ok() {
                    written = data.write_all(chunk);
                }
            });
            written?;
            scanned.map_err(unreadable)
        })
    }
}

impl Snapshot<'_> {
    fn point(&self) -> Point {
        match self {
            Self::App(manifest, _) => manifest.into(),
            Self::Directory(_, summary) => summary.into(),
        }
    }

    fn put(
        self,
        writer: &mut Writer<impl Write>,
        replica: ReplicaId,
        written: &mut HashSet<Digest>,
    ) -> Result<()> {
        match self {
            Self::App(manifest, file) => {
                writer.put_with(&Record::Snapshot(manifest.clone()), |data| {
                    for index in 0..manifest.count() {
                        let mut chunk = Vec::new();
                        let read = (&file).take(CHUNK_BYTES as u64).read_to_end(&mut chunk);
                        if read.is_err() || !manifest.is_chunk(index, &chunk) {
                            return Err(lost_snapshot());
                        }
                        data.chunk(chunk)?;
                    }
                    Ok(())
                })
            }
            Self::Directory(store, summary) => {
                let record = Record::DirectorySnapshot(summary.clone());
                put_chunks(writer, &record, (store, &summary), replica, written)
            }
        }
    }
}

/// Writes the record of a directory snapshot or of kept files, without the chunks that are `written`
/// already. A store keeps a snapshot for whoever fetches it, and no peer has the number `replica`.
fn put_chunks(
    writer: &mut Writer<impl Write>,
    record: &Record,
    (store, summary): (&DirectorySnapshots, &Summary),
    replica: ReplicaId,
    written: &mut HashSet<Digest>,
) -> Result<()> {
    let (digest, chunks) = (summary.digest(), store.chunks_of(summary)?);
    let lost = || match record {
        Record::KeptFiles(_) => {
            refused("its kept files are corrupt, or were released", "try again")
        }
        _ => lost_snapshot(),
    };
    writer.put_with(record, |data| {
        for chunk in chunks.into_iter().filter(|chunk| written.insert(*chunk)) {
            data.chunk(store.serve(replica, digest, &chunk).ok_or_else(lost)?)?;
        }
        Ok(())
    })
}

/// Whether only a replay can restore some acknowledged write of a `Directory` app. A restore does not
/// share the copy of an outvoted app.
fn lacks_writes(extent: &Extent<'_>, snapshot: Option<Point>, copy: Option<&BackupCopy>) -> bool {
    let files = copy
        .map(|copy| copy.kept.extent)
        .filter(|files| !files.is_outvoted);
    let last = files
        .map(|files| files.finished)
        .max(snapshot.map(|point| point.ordinal));
    extent.state == StateKind::Directory
        && extent.uncertified(last.unwrap_or_default()).later_writes != Some(0)
}

fn lost_snapshot() -> BackupError {
    refused("its snapshot is corrupt, or was replaced", "try again")
}

fn recipients(request: &BackupRequest) -> Result<Vec<Recipient>> {
    if !(1..=MAX_RECIPIENTS).contains(&request.recipients.len()) {
        let why = format!("a backup has 1 to {MAX_RECIPIENTS} recipients");
        return Err(refused(why, "correct --recipient"));
    }
    let recipients = request.recipients.iter();
    recipients.map(|it| Ok(it.parse()?)).collect()
}

fn overtaken() -> BackupError {
    refused(
        "it has pruned what the backup had yet to copy, because its disk is nearly full or it lags",
        "try again over a faster connection, or expand the ledger's volume",
    )
}
