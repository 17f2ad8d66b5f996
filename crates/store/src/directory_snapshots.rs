//! Snapshots of the directories of a `Directory` app.
//!
//! A snapshot is a [`Listing`] of the changes to each root's base, and the content of the listed
//! files. `docs/internals/directory-snapshots.md` specifies the format.
//!
//! All methods block. `capture` and `restore` may be called only while no app process runs.
//!
//! # Storage
//!
//! The store is `directory-snapshots/` in the sidecar's data directory.
//!
//! | Path | Contents | Durability |
//! |---|---|---|
//! | `chunks/DIGEST` | One chunk, shared by all files and snapshots that contain it | Synced before it gets its name; checked on every read |
//! | `records/DIGEST` | A summary, and whether it is certified, vouched for or unclean | Written atomically, after all its chunks |
//! | `restart-rule` | `restartEvery` and `restartAtMost`; absent under the exact rule | Written atomically, before the first call |
//! | `reader-paths` | The fingerprint of the paths of readers; absent without them | Written atomically, before the first call |
//! | `last-shutdown` | Whether the last stop that was not repeated was clean | Written atomically |
//! | `skipped-points` | The restart points at which the app was not restarted, as up to 64 runs | Written atomically, before the next call |
//! | `gave-up` | The restart point that this replica wants to skip | Written atomically, before it says so |
//! | `kept` | The summary of the kept files, and their range of writes | Written atomically, after all their chunks |
//! | `kept-ending` | Whether the app of that copy stopped in order, for a handover, or during a read | Written atomically, after `kept` |
//! | `failed-writes` | The acknowledged writes that the app has failed, for its files and for the kept ones | Written atomically, after their certification and before `kept` |
//! | `restored-bases` | What the bases held at the last restore. Kept files are the changes to those, even if a base was edited since. | Written atomically, before a restore |
//! | `promised` | The copies whose adoption this replica has signed | Written atomically, before the signature is sent |
//! | `root-hashes`, `base-hashes` | The chunk digests of each file, by device, inode, size, modification time and status change time | Checksummed; ignored after a reboot |
//!
//! A capture inspects every entry, reads only changed files, and writes only new chunks. On tmpfs
//! it reads every file, because a write through a memory map may change no time. Memory grows with
//! the number of entries, not with the size of a file. The store needs as much disk space as the
//! app's changes, plus the chunks in which the kept snapshots differ. Unused chunks are removed
//! after the app has restarted.
//!
//! A restore works in place and rewrites only the files that differ. It is not atomic: after a
//! crash it runs again before the app starts. A snapshot with a corrupt chunk is skipped until a
//! replay or a transfer has supplied that chunk.

mod anchored_path;
mod apply;
mod base;
mod catalog;
mod chunks;
mod common_times;
mod contents;
pub mod copy;
mod databases;
mod displaced;
mod download;
mod exclude;
mod explanation;
mod export;
mod failed_writes;
mod files;
mod handover;
mod hashes;
mod hot_journals;
mod interval;
mod journals;
mod kept;
mod listing;
mod logs;
mod omitted;
mod point_report;
mod point_state;
mod purging;
mod record;
mod roots;
mod running_copy;
mod scan;
mod shutdown;
mod skipped;
mod stops;
mod summary;
#[cfg(test)]
mod tests;
mod times;
mod unchosen;
mod warnings;
mod whole;

use std::collections::HashSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, mpsc};

use apply::Leftovers;
use byzantine_base::config::StateDirectory;
use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_base::telemetry::status::{DirectoryDifference, DirectoryStatus};
use byzantine_consensus::Sequence;
use byzantine_proof::{Digest, ReplicaId};
use byzantine_recovery::directory::Permit;
use byzantine_recovery::{Retention, Standing};
use byzantine_status::ExplainedFile;
use catalog::Catalog;
use chunks::Chunks;
pub use chunks::intact_chunk;
pub use common_times::OtherTimes;
use common_times::Retiming;
pub use contents::SQLITE_HEADER;
use databases::SetAside;
pub use databases::is_database_name;
use displaced::Displaced;
pub use download::Download;
pub use exclude::Exclude;
pub use explanation::Explanation;
pub use export::BackupCopy;
use failed_writes::FailedWrites;
pub use handover::Erasure;
pub use hot_journals::hot_journal;
use kept::Copies;
pub use kept::{Ended, Kept};
pub use listing::{Content, FileTime, Listing, ListingError, Node, Tree};
use omitted::Omitted;
pub use point_report::{Peers, PointReport};
pub use point_state::PointState;
use record::Record;
use roots::Roots;
pub use running_copy::{Copied, RunningCopy};
use shutdown::LastShutdown;
pub use shutdown::Shutdown;
pub(crate) use skipped::SkippedPoints;
use stops::Origin;
pub use summary::{Offer, RestartPoint, Summary};
pub use warnings::Topic;
use warnings::Warnings;
pub use whole::Whole;

/// The name of the store in the data directory.
pub const STORE: &str = "directory-snapshots";

/// The directory of the snapshots' records in the store.
pub const RECORDS: &str = "records";

/// The directory of the snapshots' content in the store.
pub const CHUNKS: &str = "chunks";

/// The snapshots in a copy of [`RECORDS`] whose content is intact in the directory `chunks`. It
/// removes corrupt records from the copy, and changes no chunk.
pub fn intact_in(copy: PathBuf, chunks: &Path) -> Result<Vec<Offer>, SnapshotError> {
    let mut offers: Vec<Offer> = Catalog::open(copy)?.usable().cloned().collect();
    offers.retain(|offer| is_intact(&offer.summary.listing, chunks));
    Ok(offers)
}

fn is_intact(listing: &Content, chunks: &Path) -> bool {
    let read = |digest: &Digest| intact_chunk(chunks, digest);
    let parts: Option<Vec<Vec<u8>>> = listing.chunks.iter().map(read).collect();
    let Some(listing) = parts.and_then(|it| Listing::parse(&it.concat()).ok()) else {
        return false;
    };
    let mut digests = listing.contents().flat_map(|it| it.chunks.iter());
    digests.all(|it| intact_chunk(chunks, it).is_some())
}

/// What the roots hold after they were replaced.
pub struct Replaced {
    /// That of the snapshot, if there was one.
    pub point: Option<RestartPoint>,
    /// Names the replaced files that something other than a call may have written, and their place.
    pub edits: Option<String>,
}

/// The directory snapshots of one replica.
pub struct DirectorySnapshots {
    /// Locked during a capture, a restore and a garbage collection.
    roots: Mutex<Roots>,
    settings: StateDirectory,
    directory: PathBuf,
    chunks: Arc<Chunks>,
    catalog: Mutex<Catalog>,
    copies: Mutex<Copies>,
    /// Where a backup waits for a copy of the running app's files.
    copy_request: Mutex<Option<mpsc::Sender<Copied>>>,
    failed_writes: Mutex<Record<FailedWrites>>,
    point_state: PointState,
    /// Not set at startup, so that the chunks of an interrupted transfer stay.
    has_garbage: AtomicBool,
    difference: Mutex<Option<DirectoryDifference>>,
    /// The app's page, beside which the preloaded library records what may explain a difference.
    app_page: OnceLock<PathBuf>,
    retiming: Mutex<Retiming>,
    last_shutdown: Mutex<LastShutdown>,
    origin: Mutex<Origin>,
    skipped_points: Mutex<SkippedPoints>,
    /// The restart point that this member wants to skip, until that is decided.
    gave_up: Mutex<Record<Option<u64>>>,
    /// Whether this replica needs the others' snapshots in place of its own.
    has_missed: AtomicBool,
    /// The calls between this replica's last two restart points, after which it has found none.
    interval: Mutex<Range<u64>>,
    warnings: Mutex<Warnings>,
}

impl DirectorySnapshots {
    /// Opens the store in the sidecar's data directory. The roots are not touched yet.
    pub fn open(data: &Path, settings: &StateDirectory) -> Result<Self, SnapshotError> {
        let store = data.join(STORE);
        check_layout(&store, settings)?;
        Ok(Self {
            roots: Mutex::new(Roots::new(settings, &store)?),
            settings: settings.clone(),
            chunks: Arc::new(Chunks::open(store.join(CHUNKS))?),
            catalog: Mutex::new(Catalog::open(store.join(RECORDS))?),
            copies: Mutex::new(Copies::load(&store)?),
            copy_request: Mutex::default(),
            failed_writes: Mutex::new(FailedWrites::load(&store)),
            point_state: PointState::default(),
            has_garbage: AtomicBool::new(false),
            difference: Mutex::default(),
            app_page: OnceLock::new(),
            retiming: Mutex::default(),
            last_shutdown: Mutex::new(LastShutdown::load(store.join("last-shutdown"))),
            origin: Mutex::default(),
            skipped_points: Mutex::new(SkippedPoints::load(data)),
            gave_up: Mutex::new(Record::load(store.join("gave-up"))?),
            has_missed: AtomicBool::new(false),
            interval: Mutex::default(),
            warnings: Mutex::default(),
            directory: store,
        })
    }

    /// Takes a snapshot. Even if it cannot be stored, the roots are left as a restore of it would
    /// leave them: without excluded files, and with agreed times.
    pub fn capture(&self, point: RestartPoint) -> Result<(), SnapshotError> {
        self.capture_after(point, Shutdown::Clean).map(drop)
    }

    /// Like `capture`. After an unclean shutdown, the snapshot serves only this replica's restores.
    pub fn capture_after(
        &self,
        point: RestartPoint,
        shutdown: Shutdown,
    ) -> Result<Summary, SnapshotError> {
        let mut roots = lock(&self.roots);
        let captured = roots.prepare(false).and_then(|()| {
            let stored = self.store_roots(&mut roots, point, true);
            let captured = stored.and_then(|summary| self.offer_own(summary, shutdown));
            roots.finish();
            captured
        });
        *lock(&self.origin) = match shutdown {
            Shutdown::Clean => Origin::Clean,
            Shutdown::Unclean => Origin::Unclean(captured.as_ref().ok().map(Summary::digest)),
        };
        self.has_missed.store(false, Ordering::Relaxed);
        self.has_garbage.store(true, Ordering::Relaxed);
        captured
    }

    /// Makes the roots equal to the newest usable snapshot, or to their bases if there is none. It
    /// keeps no copy, and so is not for the files of a replica.
    pub fn restore(&self) -> Result<Option<RestartPoint>, SnapshotError> {
        let replaced = self.replace_roots(Permit::for_scratch_files(), None);
        replaced.map(|it| it.point)
    }

    /// Rule 84: the only function that replaces the files of an app. The roots become equal to their
    /// bases with the changes in `source`, a snapshot of some store, or else in the newest usable one.
    pub fn replace_roots(
        &self,
        _: Permit,
        source: Option<(&Self, &Summary)>,
    ) -> Result<Replaced, SnapshotError> {
        self.retiming().end();
        let mut roots = lock(&self.roots);
        roots.prepare(true)?;
        let has_snapshots = source.is_some() || lock(&self.catalog).all().next().is_some();
        let mut displaced = Displaced::new(&self.settings.displaced, has_snapshots);
        let mut apply = |source: Option<(&Self, &Summary)>| {
            let listing = source.map(|(store, it)| store.listing(it)).transpose()?;
            let (point, store) = (source.map(|it| it.1.point), source.map_or(self, |it| it.0));
            let leftovers = Leftovers::Restore(&mut displaced);
            let applied = roots.apply(
                &listing.unwrap_or_default(),
                point,
                &store.chunks,
                leftovers,
            );
            applied.map(|()| point)
        };
        let point = match source {
            Some(_) => apply(source)?,
            None => self.with_newest(|it| apply(it.map(|it| (self, it))))?,
        };
        roots.finish();
        let is_restored = |call| {
            point.is_some_and(|it| it.ordinal >= call) && self.certified_ordinal() >= Some(call)
        };
        let differing = lock(&self.difference).as_ref().map(|it| it.ordinal);
        if differing.is_some_and(is_restored) {
            *lock(&self.difference) = None;
        }
        let edits = displaced.finish()?;
        Ok(Replaced { point, edits })
    }

    /// The point of the snapshot that a restore would try first.
    pub fn newest(&self) -> Option<RestartPoint> {
        self.newest_summary().map(|summary| summary.point)
    }

    /// Discards the snapshots that no quorum has confirmed, because this replica was outvoted.
    pub fn discard_uncertified(&self) {
        lock(&self.catalog).discard_uncertified();
    }

    /// The usable snapshots, the newest first.
    pub fn offers(&self) -> Vec<Offer> {
        lock(&self.catalog).usable().cloned().collect()
    }

    /// The usable snapshots that may be certified, the newest first.
    pub fn clean_offers(&self) -> Vec<Offer> {
        lock(&self.catalog).clean().cloned().collect()
    }

    /// Rule 90: the usable snapshots for which this member vouches, including the certified ones.
    pub fn vouched(&self) -> Vec<Digest> {
        lock(&self.catalog).vouched().collect()
    }

    /// Records that durably.
    pub fn vouch(&self, snapshot: Digest) -> Result<(), SnapshotError> {
        lock(&self.catalog).vouch(snapshot)
    }

    /// Rule 91: discards all other snapshots at the point from which the app continues with this one.
    /// A restore could otherwise take back responses that the member gives from here on.
    pub fn continue_from(&self, point: RestartPoint, snapshot: Digest) {
        lock(&self.catalog).discard(|it, digest| it.point == point && digest != snapshot);
        self.has_garbage.store(true, Ordering::Relaxed);
    }

    /// Removes the snapshot with this digest from the catalog.
    pub fn discard(&self, snapshot: Digest) {
        lock(&self.catalog).discard(|_, digest| digest == snapshot);
    }

    /// The state of restart points, which the executor and the state transfer share.
    pub const fn point_state(&self) -> &PointState {
        &self.point_state
    }

    /// Logs a warning, and shows `text` in the status until `topic` is withdrawn.
    pub fn warn(&self, topic: Topic, text: String) {
        lock(&self.warnings).raise(topic, text);
    }

    /// Whether the status currently shows a warning about `topic`.
    pub fn has_warning(&self, topic: Topic) -> bool {
        lock(&self.warnings).has(topic)
    }

    /// Removes the warning about `topic` from the status, if there is one.
    pub fn withdraw_warning(&self, topic: Topic) {
        lock(&self.warnings).withdraw(topic);
    }

    /// The part of `/status` about these snapshots.
    pub fn status(&self) -> DirectoryStatus {
        let mut status = DirectoryStatus {
            snapshot_ordinal: self.newest().map(|point| point.ordinal),
            certified_ordinal: self.certified_ordinal(),
            ..DirectoryStatus::default()
        };
        status.difference.clone_from(&lock(&self.difference));
        status.warnings = lock(&self.warnings).texts();
        status.points = self.point_state.status();
        status
    }

    /// Names the app's page, beside which hints on differences lie. Only the first call counts.
    pub fn set_app_page(&self, page: &Path) {
        self.app_page.get_or_init(|| page.to_owned());
    }

    /// Reports a difference until a local snapshot of that point or a later one is certified.
    pub fn note_difference(&self, difference: DirectoryDifference) {
        let mut known = lock(&self.difference);
        if known.is_none() {
            tracing::warn!("{difference}");
        }
        *known = Some(difference);
    }

    /// Adds causes to the difference after call `ordinal`, if that is still reported.
    pub fn explain_difference(&self, ordinal: u64, explained: &[ExplainedFile]) {
        if let Some(known) = lock(&self.difference).as_mut()
            && known.ordinal == ordinal
        {
            known.explained = explained.to_vec();
        }
    }

    /// The summary of the newest usable snapshot, if there is one.
    pub fn newest_summary(&self) -> Option<Summary> {
        lock(&self.catalog)
            .usable()
            .next()
            .map(|offer| offer.summary.clone())
    }

    /// The best snapshot at a sequence.
    pub fn summary_at(&self, sequence: Sequence) -> Option<Summary> {
        let mut summaries = self.offers().into_iter().map(|offer| offer.summary);
        summaries.find(|summary| summary.point.sequence == sequence)
    }

    /// The last call in the newest certified snapshot.
    pub fn certified_ordinal(&self) -> Option<u64> {
        let catalog = lock(&self.catalog);
        let certified = catalog.usable().find(|offer| offer.certified);
        certified.map(|offer| offer.summary.point.ordinal)
    }

    /// The sequence of the newest certified snapshot.
    pub fn certified(&self) -> Option<Sequence> {
        self.retention_up_to(u64::MAX).newest()
    }

    /// How far bodies may be pruned. Only certified snapshots count.
    pub(crate) fn retention(&self) -> Retention<Sequence> {
        let prunable = lock(&self.catalog).prunable;
        self.retention_up_to(prunable.unwrap_or(u64::MAX))
    }

    /// Rule 90: snapshots after this call allow no pruning, although they are certified.
    pub fn set_prunable(&self, call: u64) {
        let mut catalog = lock(&self.catalog);
        catalog.prunable = catalog.prunable.max(Some(call));
    }

    fn retention_up_to(&self, call: u64) -> Retention<Sequence> {
        let catalog = lock(&self.catalog);
        let counts = |it: &&Offer| it.certified && it.summary.point.ordinal <= call;
        let certified = catalog.usable().filter(counts);
        Retention::new(certified.map(|offer| (offer.summary.point.sequence, Standing::Verified)))
    }

    /// Records durably that a quorum reported a snapshot, unless it was discarded meanwhile.
    pub fn certify(&self, summary: Summary) -> Result<(), SnapshotError> {
        let is_clean = lock(&self.catalog).is_clean(summary.digest());
        if is_clean {
            self.certify_by_peers(summary)?;
        }
        Ok(())
    }

    /// Like `certify`, for a quorum without this replica, which also clears an unclean snapshot.
    pub fn certify_by_peers(&self, summary: Summary) -> Result<(), SnapshotError> {
        let mut catalog = lock(&self.catalog);
        if catalog.usable().any(|offer| offer.summary == summary) {
            lock(&self.difference).take_if(|it| it.ordinal <= summary.point.ordinal);
            catalog.insert(Offer {
                summary,
                certified: true,
            })?;
            self.has_garbage.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// A chunk for a peer that fetches `snapshot`, which is kept for as long as the peer goes on.
    pub fn serve(&self, peer: ReplicaId, snapshot: Digest, chunk: &Digest) -> Option<Vec<u8>> {
        lock(&self.catalog).lease(peer, snapshot);
        let read = self.chunks.has(chunk).then(|| self.read_chunk(chunk))?;
        read.inspect_err(|error| tracing::warn!(%error, "cannot read a snapshot chunk for a peer"))
            .ok()
    }

    /// After a failure, the next garbage collection notes which snapshots lack the chunk.
    fn read_chunk(&self, chunk: &Digest) -> Result<Vec<u8>, SnapshotError> {
        let read = self.chunks.read(chunk);
        read.inspect_err(|_| self.has_garbage.store(true, Ordering::Relaxed))
    }

    /// The paths at which a local snapshot differs from a peer's encoded listing: the first `limit`
    /// as printable text, how many there are, and the beginning of their explanation.
    pub fn differences(
        &self,
        own: &Summary,
        other: &[u8],
        limit: usize,
    ) -> Result<(Vec<String>, usize, Explanation), SnapshotError> {
        let (own, other) = (self.listing(own)?, Listing::parse(other)?);
        let (own, other) = (own.with_empty_indexes(), other.with_empty_indexes());
        let mut all = own.differences(&other);
        let first: Vec<String> = all.by_ref().take(limit).collect();
        let count = first.len() + all.count();
        Ok((first, count, Explanation::of(&own, &other, limit)))
    }

    /// Whether the store may hold chunks that no snapshot needs any more.
    pub fn has_garbage(&self) -> bool {
        self.has_garbage.load(Ordering::Relaxed)
    }

    /// Removes the chunks that no snapshot uses, and notes which snapshots lack chunks. Does nothing
    /// during a capture or a restore, and must not be called during a download.
    pub fn collect_garbage(&self) -> Result<(), SnapshotError> {
        let Ok(_roots) = self.roots.try_lock() else {
            return Ok(());
        };
        self.has_garbage.store(false, Ordering::Relaxed);
        // In this order, a copy that becomes a snapshot meanwhile is not missed.
        let mut summaries: Vec<Summary> = lock(&self.copies).all().cloned().collect();
        summaries.extend(lock(&self.catalog).all().cloned());
        let mut used = HashSet::new();
        for summary in summaries {
            used.extend(summary.listing.chunks.iter());
            let complete = match self.listing(&summary) {
                Ok(listing) => {
                    let chunks = || listing.contents().flat_map(|content| content.chunks.iter());
                    used.extend(chunks());
                    chunks().all(|digest| self.chunks.has(digest))
                }
                Err(SnapshotError::Damaged { .. }) => false,
                Err(error) => return Err(error),
            };
            lock(&self.catalog).set_complete(summary.digest(), complete);
        }
        self.chunks.retain(&used);
        Ok(())
    }

    /// Adds a snapshot that this replica has taken to the catalog.
    fn offer_own(&self, summary: Summary, shutdown: Shutdown) -> Result<Summary, SnapshotError> {
        let offer = Offer {
            summary: summary.clone(),
            certified: false,
        };
        self.has_garbage.store(true, Ordering::Relaxed);
        lock(&self.catalog).insert_after(offer, shutdown)?;
        Ok(summary)
    }

    /// Makes the listing and its content durable, without a record. With `normalize`, the roots are left as
    /// a restore would leave them.
    fn store_roots(
        &self,
        roots: &mut Roots,
        point: RestartPoint,
        normalize: bool,
    ) -> Result<Summary, SnapshotError> {
        let mut staging = self.chunks.stage("capture");
        let mut stored = Ok(());
        let mut omitted = Omitted::new();
        let mut listing = roots.list(point, &mut omitted, &mut |digest, bytes| {
            if stored.is_ok() {
                stored = staging.put(digest, bytes);
            }
        })?;
        if point.sequence == kept::NO_POINT.sequence {
            listing = listing.with_empty_indexes();
        } else {
            roots.check_depth(&listing)?;
        }
        if let Some(warning) = omitted.warning() {
            self.warn(Topic::Metadata, warning);
        }
        if normalize {
            let mut aside = SetAside::new(&self.settings.displaced, point.ordinal);
            let leftovers = Leftovers::Capture(&mut aside);
            let applied = roots.apply(&listing, Some(point), &self.chunks, leftovers);
            if let Some(warning) = aside.finish() {
                self.warn(Topic::ExcludedDatabase, warning);
            }
            applied?;
        }
        stored?;
        roots.stage(&listing, &mut staging)?;
        let bytes = listing.contents().map(|content| content.bytes).sum();
        let summary = Summary {
            point,
            bytes,
            listing: staging.put_all(&listing.encode_checked()?)?,
        };
        staging.commit()?;
        Ok(summary)
    }

    /// Restores the newest snapshot that is not corrupt, or else none.
    fn with_newest<T>(
        &self,
        mut restore: impl FnMut(Option<&Summary>) -> Result<T, SnapshotError>,
    ) -> Result<T, SnapshotError> {
        loop {
            let summary = self.newest_summary();
            match (restore(summary.as_ref()), summary) {
                (Err(error @ SnapshotError::Damaged { .. }), Some(summary)) => {
                    tracing::warn!(%error, ordinal = summary.point.ordinal, "cannot restore a snapshot");
                    lock(&self.catalog).set_complete(summary.digest(), false);
                }
                (restored, summary) => {
                    let digest = summary.map(|it| it.digest());
                    let unclean = digest.filter(|it| !lock(&self.catalog).is_clean(*it));
                    *lock(&self.origin) =
                        unclean.map_or(Origin::Clean, |_| Origin::Unclean(digest));
                    return restored;
                }
            }
        }
    }

    fn insert(&self, offer: Offer) -> Result<(), SnapshotError> {
        self.has_garbage.store(true, Ordering::Relaxed);
        lock(&self.catalog).insert(offer)
    }

    /// Reads and checks the listing of a snapshot.
    fn listing(&self, summary: &Summary) -> Result<Listing, SnapshotError> {
        let listing = Listing::parse(&self.chunks.read_all(&summary.listing)?)?;
        match listing
            .0
            .keys()
            .find(|name| self.settings.roots.iter().all(|it| it.name != **name))
        {
            Some(name) => Err(SnapshotError::UnknownRoot { name: name.clone() }),
            None => Ok(listing),
        }
    }
}

impl From<ListingError> for SnapshotError {
    fn from(error: ListingError) -> Self {
        Self::Listing {
            problem: error.to_string(),
        }
    }
}

/// A restore empties a root, so it must contain nothing else that the sidecar uses.
fn check_layout(store: &Path, settings: &StateDirectory) -> Result<(), SnapshotError> {
    for (index, root) in settings.roots.iter().enumerate() {
        let others = settings
            .roots
            .iter()
            .enumerate()
            .filter(|(other, _)| *other != index);
        let bases = settings
            .roots
            .iter()
            .filter_map(|root| root.base.as_deref());
        let own = [store, &settings.displaced, &settings.control];
        let mut paths = others
            .map(|(_, other)| other.path.as_path())
            .chain(bases)
            .chain(own);
        let resolved = files::resolve(&root.path);
        if let Some(inner) = paths.find(|path| files::resolve(path).starts_with(&resolved)) {
            return Err(SnapshotError::Nested {
                root: root.path.clone(),
                inner: inner.to_owned(),
            });
        }
    }
    Ok(())
}
