//! Stores the snapshots of the app's state, whether taken here or fetched from peers.
//!
//! A snapshot exists once its manifest does, which is written last; both are synced before they
//! get their names. `crates/recovery/src/retention.rs` says when one may be deleted.

mod manifest;
mod origin;
mod part;
mod trust;
mod writer;

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

pub use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Sequence;
use byzantine_consensus::limits::WINDOW;
use byzantine_proof::Digest;
pub use byzantine_recovery::Floor;
use byzantine_recovery::{Catalog, Retention, Trust};
pub use manifest::CHUNK_BYTES;
pub use manifest::Manifest;
pub use part::Part;
use tokio::sync::watch;
pub use writer::SnapshotWriter;

use super::directory_snapshots::DirectorySnapshots;
use crate::differences::SharedDifferences;

/// The extensions of a snapshot's files: its bytes, and its manifest.
const DATA: &str = "snapshot";
const MANIFEST: &str = "manifest";

/// A copy of the manifest, once a quorum has the snapshot.
const CERTIFIED: &str = "certified";

/// A copy of the manifest, once more than this replica speaks for the snapshot.
const VERIFIED: &str = "verified";

/// The manifest of a doubtful snapshot is renamed to this.
const DOUBTFUL: &str = "doubtful";

/// The files of a snapshot in the order of their removal: without a manifest, the bytes are none.
const FILES: [&str; 5] = [CERTIFIED, VERIFIED, MANIFEST, DOUBTFUL, DATA];

/// A snapshot that is being fetched.
const PART: &str = "part";

/// The name of the candidate's file.
const CANDIDATE: &str = "candidate";

/// A whole snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// What it consists of.
    pub manifest: Manifest,
    /// The state that the app must name once it has taken it, where nothing else speaks for it.
    pub expected: Option<Digest>,
}

/// What is told of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SnapshotReport {
    /// The newest one's sequence and bytes.
    pub newest: Option<(Sequence, u64)>,
    /// The one that the app was last rebuilt from.
    pub restored: Option<Sequence>,
    /// Calls sent to the app again since this process started.
    pub replayed: u64,
    /// Why the last one could not be made or used.
    pub trouble: Option<String>,
}

/// The snapshots of one replica.
pub struct Snapshots {
    directory: PathBuf,
    state: Mutex<State>,
    /// From which sequence on the executor needs one that is not here.
    wanted: watch::Sender<Option<Sequence>>,
    changed: watch::Sender<u64>,
    /// The snapshots of a `Directory` app, which has no others.
    directories: Option<Arc<DirectorySnapshots>>,
    differences: Arc<SharedDifferences>,
}

#[derive(Default)]
struct State {
    catalog: Catalog<Manifest>,
    /// A single peer's snapshot, which the app has yet to verify. It displaces no other, and is
    /// fetched again after a restart.
    candidate: Option<Stored>,
    /// Counts how often all were given up, so that one that is being written then is not kept.
    generation: u64,
    report: SnapshotReport,
    /// Absent until the sidecar has said what the app needs.
    origin: Option<origin::Need>,
}

impl Snapshots {
    /// Opens the snapshots in `directory`, which is created if necessary. Incomplete ones are
    /// deleted.
    pub fn open(directory: PathBuf) -> Result<Self, SnapshotError> {
        fs::create_dir_all(&directory).map_err(failed(&directory))?;
        let snapshots = Self {
            directory,
            state: Mutex::default(),
            wanted: watch::Sender::new(None),
            changed: watch::Sender::new(0),
            directories: None,
            differences: Arc::default(),
        };
        snapshots.read()?;
        Ok(snapshots)
    }

    /// Reports the snapshots of a `Directory` app, and lets its certified ones decide on pruning.
    #[must_use]
    pub fn with_directories(mut self, directories: Arc<DirectorySnapshots>) -> Self {
        self.directories = Some(directories);
        self
    }

    /// The snapshots of a `Directory` app.
    pub const fn directories(&self) -> Option<&Arc<DirectorySnapshots>> {
        self.directories.as_ref()
    }

    /// How the responses of this version's app have compared with the others'.
    pub const fn differences(&self) -> &Arc<SharedDifferences> {
        &self.differences
    }

    fn read(&self) -> Result<(), SnapshotError> {
        let (mut state, mut all_read) = (lock(&self.state), true);
        for entry in fs::read_dir(&self.directory).map_err(failed(&self.directory))? {
            let path = entry.map_err(failed(&self.directory))?.path();
            let doubtful = match path.extension().and_then(|name| name.to_str()) {
                Some(MANIFEST) => false,
                Some(DOUBTFUL) if !path.with_extension(MANIFEST).exists() => true,
                _ => continue,
            };
            let whole = Manifest::read(&path).filter(|it| self.data_length(it) == Some(it.bytes));
            let Some(manifest) = whole else {
                tracing::warn!(path = %path.display(), "cannot read a snapshot; check the disk");
                all_read = false;
                continue;
            };
            let trust = if doubtful {
                Trust::Doubtful
            } else {
                self.recorded_trust(&manifest)
            };
            state.catalog.insert(manifest, trust);
        }
        // An error may pass, so those files stay until there is a new snapshot.
        if all_read {
            self.remove_strangers(&state);
        }
        Ok(())
    }

    fn data_length(&self, manifest: &Manifest) -> Option<u64> {
        let found = fs::metadata(self.data(manifest.sequence));
        found.ok().map(|found| found.len())
    }

    /// Takes away what belongs to no snapshot that is kept; parts of others' stay, to go on with.
    fn remove_strangers(&self, state: &State) {
        let sequences = state.catalog.sequences().into_iter();
        let known = sequences.flat_map(|sequence| FILES.map(|it| self.file(sequence, it)));
        let known: Vec<PathBuf> = known.collect();
        self.remove_files(|path| !known.contains(path) && !is_part(path));
    }

    fn remove_files(&self, unwanted: impl Fn(&PathBuf) -> bool) {
        let entries = fs::read_dir(&self.directory).into_iter().flatten();
        for path in entries.flatten().map(|entry| entry.path()).filter(unwanted) {
            // It is tried again with the next one.
            let _ = fs::remove_file(path);
        }
    }

    /// The sequence of the oldest one, whether or not it is usable.
    pub fn oldest(&self) -> Option<Sequence> {
        let state = lock(&self.state);
        let candidate = state.candidate.as_ref().map(|it| it.manifest.sequence);
        state.catalog.sequences().into_iter().chain(candidate).min()
    }

    /// All that may be given to the app, the newest first.
    pub fn newest_first(&self) -> Vec<Stored> {
        let state = lock(&self.state);
        let usable = state.catalog.usable().map(|it| Stored {
            manifest: it.clone(),
            expected: None,
        });
        let mut all: Vec<Stored> = usable.chain(state.candidate.clone()).collect();
        all.sort_by_key(|it| Reverse(it.manifest.sequence));
        all
    }

    /// The sequence up to which no replay needs bodies: that of the older one of two. The newer one
    /// may be damaged, and peers may not have it yet. It is never beyond the newest verified one.
    pub fn covered(&self) -> Option<Sequence> {
        self.retention().covered()
    }

    /// How far bodies may be pruned: what is covered, less what a lagging peer may still need.
    pub fn prunable(&self, certified: Sequence) -> Option<Sequence> {
        self.retention().prunable(certified, WINDOW)
    }

    /// The sequence below which a lagging peer can do without bodies, if they begin at `first` here.
    pub fn assured(&self, first: Sequence, certified: Sequence) -> Sequence {
        self.retention().assured(first, certified, WINDOW)
    }

    /// The sequence of the newest one that a rebuild would use. Unless it is a directory's, it may
    /// be unverified.
    pub fn newest(&self) -> Option<Sequence> {
        if let Some(directories) = &self.directories {
            return directories.certified();
        }
        lock(&self.state).catalog.retention().newest()
    }

    fn retention(&self) -> Retention<Sequence> {
        match &self.directories {
            Some(directories) => directories.retention(),
            None => lock(&self.state).catalog.retention(),
        }
    }

    /// Begins one.
    pub fn begin(
        self: &Arc<Self>,
        sequence: Sequence,
        ordinal: u64,
    ) -> Result<SnapshotWriter, SnapshotError> {
        let generation = lock(&self.state).generation;
        SnapshotWriter::begin(Arc::clone(self), sequence, ordinal, generation)
    }

    /// Keeps one whose data lie, synced, in `data`, unless all were given up since it was begun.
    fn keep(&self, data: &Path, stored: Stored, generation: u64) -> Result<(), SnapshotError> {
        let mut state = lock(&self.state);
        if state.generation != generation || !state.catalog.admits(&stored.manifest) {
            let _ = fs::remove_file(data);
            return Ok(());
        }
        if stored.expected.is_some() {
            let place = self.directory.join(CANDIDATE);
            fs::rename(data, &place).map_err(failed(&place))?;
            state.candidate = Some(stored);
        } else {
            self.accept(&mut state, data, stored.manifest)?;
        }
        drop(state);
        if let Some(why) = self.pruning_trouble() {
            tracing::warn!(why, "old bodies are not pruned");
        }
        self.changed.send_modify(|count| *count += 1);
        Ok(())
    }

    /// Makes a snapshot durable, and only then deletes those that it supersedes.
    fn accept(
        &self,
        state: &mut State,
        data: &Path,
        manifest: Manifest,
    ) -> Result<(), SnapshotError> {
        let sequence = manifest.sequence;
        let (place, names) = (self.data(sequence), self.names(sequence));
        byzantine_files::rename_durably(data, &place).map_err(failed(&place))?;
        state.catalog.remove(sequence);
        manifest.write(&names).map_err(failed(&names))?;
        // If it stays, the manifest takes precedence.
        let _ = fs::remove_file(self.file(sequence, DOUBTFUL));
        let trust = self.recorded_trust(&manifest);
        state.catalog.insert(manifest, trust);
        (state.candidate, state.report.trouble) = (None, None);
        let superseded = state.catalog.superseded();
        self.remove(state, &superseded);
        // Names sort by sequence. A transfer that this snapshot has overtaken is not resumed.
        let overtaken = self.file(sequence, PART);
        self.remove_files(|path| is_part(path) && *path < overtaken);
        self.remove_strangers(state);
        Ok(())
    }

    /// The snapshot that came in whole. Without `expected`, f+1 replicas have offered it.
    pub fn take_over(&self, part: Part, expected: Option<Digest>) -> Result<(), SnapshotError> {
        let generation = lock(&self.state).generation;
        let (path, manifest) = part.finish()?;
        let agreed = expected.is_none().then(|| manifest.clone());
        self.keep(&path, Stored { manifest, expected }, generation)?;
        agreed.map_or(Ok(()), |manifest| self.verify(&manifest))
    }

    /// The app has shown that it is right: from now on it is a verified one.
    pub fn confirm(&self, shown: &Stored) -> Result<(), SnapshotError> {
        let mut state = lock(&self.state);
        let Some(shown) = state.candidate.take_if(|it| it == shown) else {
            return Ok(());
        };
        let candidate = self.directory.join(CANDIDATE);
        self.accept(&mut state, &candidate, shown.manifest.clone())?;
        drop(state);
        self.remove_doubtful_before(shown.manifest.sequence);
        self.verify(&shown.manifest)
    }

    /// Deletes one. After pruning, only a snapshot that was never verified can be deleted safely.
    pub fn discard(&self, stored: &Stored, why: &str) {
        let mut state = lock(&self.state);
        state.report.trouble = Some(why.to_owned());
        if stored.expected.is_some() {
            self.remove_candidate(&mut state, |it| it == stored);
        } else {
            self.remove(&mut state, &[stored.manifest.sequence]);
        }
    }

    /// Deletes all but the floor, including one that is being written.
    pub fn give_up(&self) {
        let mut state = lock(&self.state);
        (state.generation, state.candidate) = (state.generation + 1, None);
        let unpinned = state.catalog.unpinned_sequences();
        self.remove(&mut state, &unpinned);
        self.remove_strangers(&state);
    }

    /// Gives up those of either kind.
    pub fn clear(&self) {
        self.give_up();
        if let Some(directories) = &self.directories {
            directories.clear();
        }
    }

    /// Rule 48: pins the first snapshot of this version, and drops those that do not continue it.
    pub fn set_floor(&self, floor: Floor) -> Result<(), SnapshotError> {
        let mut state = lock(&self.state);
        let refused = state.catalog.set_floor(floor);
        self.remove_candidate(&mut state, |it| {
            !floor.admits(it.manifest.sequence, it.manifest.digest())
        });
        self.remove(&mut state, &refused);
        drop(state);
        let directories = self.directories.as_ref();
        directories.map_or(Ok(()), |it| it.set_floor(floor))
    }

    /// The first snapshot of this app version, below which no rebuild starts, if one is set.
    pub fn floor(&self) -> Option<Floor> {
        lock(&self.state).catalog.floor()
    }

    /// The stored snapshot that was taken at exactly `sequence`, if there is one.
    pub fn stored_at(&self, sequence: Sequence) -> Option<Stored> {
        let mut all = self.newest_first().into_iter();
        all.find(|it| it.manifest.sequence == sequence)
    }

    /// The digest of the snapshot of either kind at a sequence.
    pub fn digest_at(&self, sequence: Sequence) -> Option<Digest> {
        match &self.directories {
            Some(directories) => Some(directories.summary_at(sequence)?.digest()),
            None => Some(self.stored_at(sequence)?.manifest.digest()),
        }
    }

    fn remove(&self, state: &mut State, sequences: &[Sequence]) {
        for sequence in sequences {
            state.catalog.remove(*sequence);
            for extension in FILES {
                let _ = fs::remove_file(self.file(*sequence, extension));
            }
        }
    }

    fn remove_candidate(&self, state: &mut State, unwanted: impl FnOnce(&mut Stored) -> bool) {
        if state.candidate.take_if(unwanted).is_some() {
            let _ = fs::remove_file(self.directory.join(CANDIDATE));
        }
    }

    /// Opens one to be read from its start, after checking every byte of it.
    pub fn checked(&self, manifest: &Manifest) -> Result<File, SnapshotError> {
        let path = match &lock(&self.state).candidate {
            Some(it) if it.manifest == *manifest => self.directory.join(CANDIDATE),
            _ => self.data(manifest.sequence),
        };
        let file = File::open(&path).map_err(failed(&path))?;
        let damaged = (0..manifest.count()).any(|index| manifest.chunk_of(&file, index).is_none());
        if damaged {
            return Err(SnapshotError::Damaged { path });
        }
        Ok(file)
    }

    /// A chunk of one that is here; `None` where it is not, or damaged.
    pub fn chunk(&self, snapshot: Digest, index: u32) -> Option<Vec<u8>> {
        let stored = self.newest_first().into_iter();
        let mut held = stored.filter(|stored| stored.expected.is_none());
        let manifest = held.find(|stored| stored.manifest.digest() == snapshot)?;
        let file = File::open(self.data(manifest.manifest.sequence)).ok()?;
        manifest.manifest.chunk_of(&file, index)
    }

    /// Says that one from `sequence` on is needed, and not here.
    pub fn want(&self, sequence: Sequence) {
        self.wanted.send_replace(Some(sequence));
    }

    /// Says that none is needed any more.
    pub fn satisfied(&self) {
        self.wanted
            .send_if_modified(|wanted| wanted.take().is_some());
    }

    /// From which sequence on one is needed.
    pub fn wanted(&self) -> Option<Sequence> {
        *self.wanted.borrow()
    }

    /// Follows what comes in.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// What is told of them.
    pub fn report(&self) -> SnapshotReport {
        let state = lock(&self.state);
        let newest = state.catalog.usable().next();
        let mut report = SnapshotReport {
            newest: newest.map(|it| (it.sequence, it.bytes)),
            ..state.report.clone()
        };
        drop(state);
        if let Some(directories) = &self.directories {
            let newest = directories.newest_summary();
            report.newest = newest.map(|summary| (summary.point.sequence, summary.bytes));
        }
        report
    }

    /// The app was rebuilt from one.
    pub fn note_restored(&self, sequence: Sequence) {
        lock(&self.state).report.restored = Some(sequence);
    }

    /// A directory snapshot was taken or fetched.
    pub fn note_added(&self) {
        lock(&self.state).report.trouble = None;
        self.changed.send_modify(|count| *count += 1);
    }

    /// A call was sent to the app again.
    pub fn note_replayed(&self) {
        lock(&self.state).report.replayed += 1;
    }

    /// One could not be made.
    pub fn note_trouble(&self, why: &str) {
        lock(&self.state).report.trouble = Some(why.to_owned());
    }

    /// Where the part of one lies that comes in.
    pub fn part(&self, manifest: Manifest) -> Result<Part, SnapshotError> {
        let path = self.file(manifest.sequence, PART);
        // One is fetched at a time, so any other part was abandoned.
        self.remove_files(|other| is_part(other) && *other != path);
        Part::open(path, manifest)
    }

    fn data(&self, sequence: Sequence) -> PathBuf {
        self.file(sequence, DATA)
    }

    fn names(&self, sequence: Sequence) -> PathBuf {
        self.file(sequence, MANIFEST)
    }

    fn file(&self, sequence: Sequence, extension: &str) -> PathBuf {
        self.directory
            .join(format!("{:020}.{extension}", sequence.0))
    }
}

fn is_part(path: &Path) -> bool {
    path.extension().is_some_and(|name| name == PART)
}

pub(super) fn failed(path: &Path) -> impl FnOnce(io::Error) -> SnapshotError {
    move |source| SnapshotError::File {
        path: path.to_owned(),
        source,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn store(snapshots: &Arc<Snapshots>, sequence: u64, bytes: &[u8]) -> Manifest {
        let mut writer = snapshots.begin(Sequence(sequence), sequence * 10).unwrap();
        writer.write(bytes).unwrap();
        writer.finish().unwrap()
    }

    pub(super) fn sequences(snapshots: &Snapshots) -> Vec<u64> {
        let stored = snapshots.newest_first();
        stored.iter().map(|it| it.manifest.sequence.0).collect()
    }

    #[test]
    fn the_newest_two_are_kept_across_restarts_and_cover_what_the_older_one_does() {
        let directory = tempfile::tempdir().unwrap();
        let open = || Arc::new(Snapshots::open(directory.path().join("snapshots")).unwrap());
        let snapshots = open();
        assert_eq!(snapshots.covered(), None);
        for sequence in [8, 16, 24] {
            let manifest = store(&snapshots, sequence, b"state");
            snapshots.verify(&manifest).unwrap();
        }
        assert_eq!(sequences(&snapshots), [24, 16]);
        assert_eq!(snapshots.covered(), Some(Sequence(16)));
        let again = open();
        assert_eq!(again.newest_first(), snapshots.newest_first());
        let files = fs::read_dir(directory.path().join("snapshots")).unwrap();
        assert_eq!(files.count(), 6);
    }

    #[test]
    fn the_floor_outlasts_rotation_and_divergence_and_nothing_below_it_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let snapshots = Arc::new(Snapshots::open(directory.path().to_owned()).unwrap());
        store(&snapshots, 4, b"trial");
        let digest = store(&snapshots, 8, b"migrated").digest();
        let (sequence, ordinal) = (Sequence(8), 80);
        let floor = Floor::new(sequence, ordinal, digest);
        snapshots.set_floor(floor).unwrap();
        assert_eq!(sequences(&snapshots), [8]);
        for sequence in [4, 8, 16, 24, 32] {
            store(&snapshots, sequence, b"state");
        }
        assert_eq!(sequences(&snapshots), [32, 24, 8]);
        snapshots.give_up();
        assert_eq!(sequences(&snapshots), [8]);
        assert_eq!(snapshots.digest_at(sequence), Some(digest));
        let digest = Digest::of(b"what a quorum got");
        snapshots
            .set_floor(Floor::new(sequence, ordinal, digest))
            .unwrap();
        assert!(sequences(&snapshots).is_empty());
    }

    #[test]
    fn one_without_a_manifest_is_none() {
        let directory = tempfile::tempdir().unwrap();
        let snapshots = Arc::new(Snapshots::open(directory.path().to_owned()).unwrap());
        store(&snapshots, 8, b"state");
        fs::remove_file(snapshots.names(Sequence(8))).unwrap();
        drop(snapshots);
        let snapshots = Snapshots::open(directory.path().to_owned()).unwrap();
        assert!(sequences(&snapshots).is_empty());
        assert!(!snapshots.data(Sequence(8)).exists());
    }

    #[test]
    fn a_damaged_one_is_not_used() {
        let directory = tempfile::tempdir().unwrap();
        let snapshots = Arc::new(Snapshots::open(directory.path().to_owned()).unwrap());
        let manifest = store(&snapshots, 8, b"state");
        snapshots.checked(&manifest).unwrap();
        fs::write(snapshots.data(Sequence(8)), b"stale").unwrap();
        let error = snapshots.checked(&manifest).unwrap_err();
        assert!(matches!(error, SnapshotError::Damaged { .. }), "{error}");
        assert_eq!(snapshots.chunk(manifest.digest(), 0), None);
    }

    #[test]
    fn what_is_being_written_when_all_are_given_up_is_not_kept() {
        let directory = tempfile::tempdir().unwrap();
        let snapshots = Arc::new(Snapshots::open(directory.path().to_owned()).unwrap());
        let mut writer = snapshots.begin(Sequence(16), 1).unwrap();
        store(&snapshots, 8, b"state");
        snapshots.give_up();
        writer.write(b"wrong").unwrap();
        writer.finish().unwrap();
        assert!(sequences(&snapshots).is_empty());
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn an_abandoned_part_is_removed_with_the_next_newer_snapshot() {
        let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let [source, target] =
            [&from, &to].map(|it| Arc::new(Snapshots::open(it.path().to_owned()).unwrap()));
        drop(target.part(store(&source, 16, b"theirs")).unwrap());
        store(&target, 8, b"older");
        assert!(target.file(Sequence(16), PART).exists());
        store(&target, 24, b"newer");
        assert!(!target.file(Sequence(16), PART).exists());
    }

    #[test]
    fn one_comes_over_in_chunks_in_any_order_and_goes_on_after_a_restart() {
        let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let source = Arc::new(Snapshots::open(from.path().to_owned()).unwrap());
        let bytes: Vec<u8> = (0..u8::MAX).cycle().take(3 * CHUNK_BYTES + 5).collect();
        let manifest = store(&source, 8, &bytes);
        let target = Snapshots::open(to.path().to_owned()).unwrap();
        let mut part = target.part(manifest.clone()).unwrap();
        assert_eq!(part.missing(), [0, 1, 2, 3]);
        let chunk = |index| source.chunk(manifest.digest(), index).unwrap();
        assert!(!part.put(2, &chunk(1)).unwrap(), "another chunk's bytes");
        assert!(part.put(3, &chunk(3)).unwrap() && part.put(1, &chunk(1)).unwrap());
        drop(part);
        let target = Snapshots::open(to.path().to_owned()).unwrap();
        let mut part = target.part(manifest.clone()).unwrap();
        assert_eq!(part.missing(), [0, 2]);
        assert!(part.put(0, &chunk(0)).unwrap() && part.put(2, &chunk(2)).unwrap());
        target.take_over(part, None).unwrap();
        assert_eq!(target.newest_first(), source.newest_first());
        let whole = fs::read(target.data(Sequence(8))).unwrap();
        assert_eq!(whole, bytes);
    }
}
