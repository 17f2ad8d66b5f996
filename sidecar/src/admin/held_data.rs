//! Finds the oldest copy of each kind that this replica holds of the app's data.
//!
//! A copy dates from the state that it shows, and not from the time at which it was written here.
//! Where that is not recorded, it counts as old as the service, or as its last purge. No directory
//! of the app is walked.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use byzantine_base::runtime::tasks::lock;
use byzantine_config::Config;
use byzantine_consensus::Sequence;
use byzantine_status::{
    EXCERPTS_FILE, HeldCopy, HeldData, HeldKind, PurgeStatus, Status, SwitchRoom,
};
use byzantine_store::directory_snapshots::{RECORDS, STORE};
use byzantine_store::disk_space::Space;
use byzantine_store::ledger::Ledger;
use byzantine_store::snapshots::Snapshots;
use byzantine_store::versions::{self, HANDOVER, SNAPSHOTS};
use tokio::sync::watch;

/// The files of a version's store that show that it holds a copy.
const COPY_RECORDS: [&str; 2] = ["kept", "promised"];

/// Knows where a replica's copies are.
pub(crate) struct HeldDataReporter {
    data: PathBuf,
    /// The directory of this version's snapshots.
    own: PathBuf,
    bases: Vec<PathBuf>,
    displaced: Option<PathBuf>,
    /// The agreed time of the app's first start.
    first_start: Option<u64>,
    /// The first entry, the first with bodies, and that of the oldest snapshot.
    times: [EntryTime; 3],
    purge: Option<watch::Receiver<PurgeStatus>>,
    is_public: bool,
}

/// The agreed time of the entry that was asked for last, so that the ledger is read once for each.
#[derive(Default)]
struct EntryTime(Mutex<Option<(Sequence, u64)>>);

impl HeldDataReporter {
    pub(crate) fn new(config: &Config, purge: Option<watch::Receiver<PurgeStatus>>) -> Self {
        let roots = config.directory.iter().flat_map(|it| &it.roots);
        let first_start = config.app.determinism.as_ref().map(|it| it.start);
        Self {
            data: config.data.clone(),
            own: versions::directory(&config.data, config.app.label()),
            bases: roots.filter_map(|it| it.base.clone()).collect(),
            displaced: config.directory.as_ref().map(|it| it.displaced.clone()),
            first_start: first_start.filter(|it| *it > 0),
            times: Default::default(),
            purge,
            is_public: config.http.public_ledger,
        }
    }

    pub(super) fn status(
        &self,
        ledger: &Ledger,
        snapshots: &Snapshots,
        status: &Status,
    ) -> HeldData {
        let [first, of_bodies, of_snapshot] = &self.times;
        let first = first.of(ledger, Sequence(1));
        let purge = self.purge.as_ref().map(|it| it.borrow().clone());
        let purged = purge.as_ref().filter(|it| it.is_done);
        let created = self.first_start.into_iter().chain(first).min();
        let created = created.max(purged.map(|it| it.unix_ms).filter(|it| *it > 0));
        let first_bodies = ledger.first_bodies().max(Sequence(1));
        let directories = snapshots.directories();
        let of_point = directories.and_then(|it| it.oldest_time());
        let bodies =
            (first_bodies <= ledger.sequence()).then(|| of_bodies.of(ledger, first_bodies));
        let snapshot = match of_point {
            Some(time) => Some(Some(time).filter(|it| *it > 0)),
            None => snapshots.oldest().map(|it| of_snapshot.of(ledger, it)),
        };
        let dated = [(HeldKind::Snapshot, snapshot), (HeldKind::Bodies, bodies)].into_iter();
        let dated = dated.filter_map(|(kind, time)| Some(HeldCopy::new(kind, time?.or(created))));
        let undated = self.undated().map(|kind| HeldCopy::new(kind, created));
        let mut held = HeldData {
            copies: undated.chain(dated).collect(),
            ..HeldData::default()
        };
        let erased = purged.and_then(|_| ledger.purge_floor());
        held.has_pruned = first_bodies > erased.unwrap_or_default().next();
        held.purge_obstacle = self.purge_obstacle(snapshots, status).map(str::to_owned);
        held.purge = purge;
        held.switch_room = directories.map(|store| {
            let space = Space::of(&self.data);
            SwitchRoom {
                needed_bytes: store.newest_summary().map_or(0, |newest| newest.bytes),
                spare_bytes: space.free.saturating_sub(space.low()),
            }
        });
        held
    }

    /// Rule 95: a purge must not destroy what may be the only way to some acknowledged writes.
    fn purge_obstacle(&self, snapshots: &Snapshots, status: &Status) -> Option<&'static str> {
        if self.is_public {
            return Some("its ledger is public, so that anyone can replay every request");
        }
        let (store, directory) = (snapshots.directories()?, status.directory.as_ref()?);
        let points = directory.points.as_ref();
        let kept = store.kept().map(|it| it.extent.finished);
        if directory.unconfirmed_conversion.is_some() {
            Some("its conversion from Memory is not confirmed; `byz status` says how to confirm it")
        } else if status.app.replay_mismatch || points.is_some_and(|it| it.remedy.is_some()) {
            Some("its replay differs, so it is muted; `byz status` says how to repair it")
        } else if points.is_some_and(|it| it.files_needed) {
            Some("`byz recover --from-files` may need its files; follow `byz status` first")
        } else if kept > Some(store.certified_ordinal().unwrap_or(0)) {
            Some("its kept files may hold writes that no snapshot has; run `byz snapshot` first")
        } else {
            None
        }
    }

    fn undated(&self) -> impl Iterator<Item = HeldKind> {
        let data = &self.data;
        let has_other_version = versions::directories(data)
            .any(|it| has_snapshots(&it.join(HANDOVER)) || (it != self.own && has_snapshots(&it)));
        let has_base = self.bases.iter().any(|it| has_entries(it));
        let has_displaced = self.displaced.as_deref().is_some_and(has_entries);
        let damaged = ["damaged", "blobs/packs/damaged"];
        let has_damaged = damaged.iter().any(|it| has_entries(&data.join(it)));
        let excerpts = fs::metadata(data.join(EXCERPTS_FILE));
        let has_excerpts = excerpts.is_ok_and(|it| it.len() > "[]".len() as u64);
        let kinds = [
            (HeldKind::Base, has_base),
            (HeldKind::DisplacedFiles, has_displaced),
            (HeldKind::KeptFiles, has_kept_files(&self.own)),
            (HeldKind::EarlierVersion, has_other_version),
            (HeldKind::DamagedData, has_damaged),
            (HeldKind::Differences, has_excerpts),
        ];
        let held = kinds.into_iter().filter(|(_, is_held)| *is_held);
        held.map(|(kind, _)| kind)
    }
}

impl EntryTime {
    /// `None` if the ledger lacks that entry. The agreed time is 0 until the first request.
    fn of(&self, ledger: &Ledger, sequence: Sequence) -> Option<u64> {
        let mut known = lock(&self.0);
        if known.is_none_or(|(last, _)| last != sequence) {
            let is_stored = ledger.horizon() < sequence && sequence <= ledger.sequence();
            let entry = is_stored.then(|| ledger.stored_entry(sequence).ok());
            *known = entry.flatten().map(|it| (sequence, it.time.0));
        }
        known.map(|(_, time)| time).filter(|it| *it > 0)
    }
}

fn has_snapshots(version: &Path) -> bool {
    has_entries(&version.join(SNAPSHOTS))
        || has_entries(&version.join(STORE).join(RECORDS))
        || has_kept_files(version)
}

fn has_kept_files(version: &Path) -> bool {
    let store = version.join(STORE);
    COPY_RECORDS
        .iter()
        .any(|name| byzantine_store::record::may_exist(&store.join(name)))
}

/// A directory that cannot be read may have some.
fn has_entries(directory: &Path) -> bool {
    match fs::read_dir(directory) {
        Ok(mut entries) => entries.next().is_some(),
        Err(error) => error.kind() != std::io::ErrorKind::NotFound,
    }
}
