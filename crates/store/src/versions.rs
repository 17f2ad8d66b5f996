//! What the data directory holds for each version of the app.
//!
//! The first version's files are in the data directory itself, and those of a later one in
//! `versions/<label>`. A version's `handover` directory has the snapshots that it took for its
//! successor. They are apart from the regular ones, on which pruning and restart points depend.
//!
//! | In the data directory | Contents |
//! |---|---|
//! | `paused-since` | When this replica first saw the latest pause |
//! | `failed-in-pause` | The cause of this replica's latest failure in a pause |
//! | `first-seal` | The settings of the versions without a seal, for audits |
//! | `reader-paths` | The paths of readers in each version that this replica has run, for audits; a seal has only their fingerprint |
//! | `command-result` | The output and the exit code of the last command. The command itself is beside the keys during its switch, as `proposed-command` or `approved-command`. |
//! | `confirmed-conversion` | The label of the last confirmed conversion |
//!
//! During a pause, replicas exchange the snapshots in `handover` in place of the regular ones.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::{fs, io};

use byzantine_base::config::StateDirectory;
use byzantine_base::error::SnapshotError;
use byzantine_base::runtime::tasks::lock;
use byzantine_config::Config;
use byzantine_proof::{Chain, Configuration, Handover, INITIAL_VERSION};

use super::directory_snapshots::{self, DirectorySnapshots};
use super::leftovers::remove_entries;
use super::snapshots::{Snapshots, failed};

/// The file that names the app instance that was used last.
pub const INSTANCE_RECORD: &str = "app-instance";

/// The last call of a `Memory` app, while it is idle.
pub const IDLE_RECORD: &str = "app-idle";

/// The two files for the outcomes of batches that are not certified yet.
pub const OUTCOMES: &str = "outcomes";
/// The second of the two files for outcomes; see [`OUTCOMES`].
pub const MORE_OUTCOMES: &str = "outcomes-2";

/// The calls that replays skip.
pub const LEFT_OUT: &str = "left-out";

/// Exists if a durable app has stored a call whose replay differed.
pub const REPLAY_MISMATCH: &str = "replay-mismatch";

/// Names the call from which a durable app's data differs from the other replicas'.
pub const DIVERGED: &str = "app-diverged";

/// Exists while an app that keeps voting has been outvoted since its last certified snapshot.
pub const OUTVOTED: &str = "app-outvoted";
/// Exists while a `Memory` or `Durable` app may lack a write with a certified 502 that others have.
pub const FAILED_IN_DISPUTE: &str = "app-failed-in-dispute";

/// Exists from before a durable app gets a snapshot until the result is verified.
pub const RESTORING: &str = "app-restoring";

/// The failed writes that a durable app's rebuilds omit, one ordinal in each line.
pub const FAILED_WRITES: &str = "failed-writes";

/// Names the last write to which a durable app has responded with a 5xx.
pub const LAST_FAILED: &str = "last-failed-write";

/// Names the call from which connections to the app are no longer reused, and the cause.
pub const REUSE_ENDED: &str = "reuse-ended";

/// The subdirectory that holds a directory for each app version after the first.
pub const VERSIONS: &str = "versions";
/// The subdirectory that holds a version's snapshots.
pub const SNAPSHOTS: &str = "snapshots";

/// The directory of the snapshots that a version took at a pause.
pub const HANDOVER: &str = "handover";

/// The stores of all versions. Each is opened once.
pub struct Versions {
    data: PathBuf,
    settings: Option<StateDirectory>,
    open: Mutex<BTreeMap<PathBuf, Arc<Snapshots>>>,
}

/// The directory of a version's files.
pub fn directory(data: &Path, label: &str) -> PathBuf {
    match label {
        INITIAL_VERSION => data.to_owned(),
        _ => data.join(VERSIONS).join(label),
    }
}

/// The directories of all versions that still have one.
pub fn directories(data: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let later = fs::read_dir(data.join(VERSIONS)).into_iter().flatten();
    let later = later.flatten().map(|entry| entry.path());
    std::iter::once(data.to_owned()).chain(later)
}

/// The names of a version's files in its directory.
pub fn own_files() -> impl Iterator<Item = &'static str> {
    let stores = [SNAPSHOTS, HANDOVER, directory_snapshots::STORE];
    let files = [
        INSTANCE_RECORD,
        IDLE_RECORD,
        OUTCOMES,
        MORE_OUTCOMES,
        LEFT_OUT,
        REPLAY_MISMATCH,
        DIVERGED,
        OUTVOTED,
        FAILED_IN_DISPUTE,
        RESTORING,
        FAILED_WRITES,
        LAST_FAILED,
        REUSE_ENDED,
    ];
    stores.into_iter().chain(files)
}

impl Versions {
    /// Refers to the versions in the data directory of `config`. Opens no store yet.
    pub fn new(config: &Config) -> Self {
        Self {
            data: config.data.clone(),
            settings: config.directory.clone(),
            open: Mutex::default(),
        }
    }

    /// Where the files of the app version `label` are.
    pub fn directory(&self, label: &str) -> PathBuf {
        directory(&self.data, label)
    }

    /// The snapshots from which a version is rebuilt.
    pub fn snapshots(&self, label: &str) -> Result<Arc<Snapshots>, SnapshotError> {
        self.open(self.directory(label))
    }

    /// The snapshots that a version took for its successor.
    pub fn handover(&self, label: &str) -> Result<Arc<Snapshots>, SnapshotError> {
        self.open(self.directory(label).join(HANDOVER))
    }

    /// The snapshots that replicas offer each other in a configuration.
    pub fn exchanged(&self, of: &Configuration) -> Result<Arc<Snapshots>, SnapshotError> {
        match of.switch() {
            Some(switch) if switch.handover == Handover::Snapshot => self.handover(of.app()),
            _ => self.snapshots(of.app()),
        }
    }

    /// Removes every version but the current and the previous one, and all handovers. Call it only
    /// on the service's version, while no switch is proposed.
    pub fn tidy(&self, chain: &Chain) {
        let current = chain.current().app();
        let mut earlier = chain.configurations().rev().map(Configuration::app);
        let previous = earlier.find(|label| *label != current).unwrap_or(current);
        let mut unused = Vec::new();
        for label in [current, previous] {
            let path = self.directory(label).join(HANDOVER);
            let store = lock(&self.open).get(&path).cloned();
            match store {
                // The state transfer of a pause that is just beginning may hold it.
                Some(store) => empty(&store),
                None => unused.push(path),
            }
        }
        let later = directories(&self.data).skip(1);
        unused.extend(later.filter(|path| !path.ends_with(current) && !path.ends_with(previous)));
        let mut open = lock(&self.open);
        if ![current, previous].contains(&INITIAL_VERSION) {
            unused.extend(own_files().map(|it| self.data.join(it)));
            open.remove(&self.data);
        }
        for path in unused {
            open.retain(|store, _| !store.starts_with(&path));
            if let Err(error) = byzantine_files::remove_all(&path) {
                tracing::warn!(%error, path = %path.display(), "cannot remove the files of an unused app version");
            }
        }
    }

    /// Rule 95: durably removes all that any other version has.
    pub fn remove_except(&self, labels: &[String]) -> io::Result<()> {
        let is_old = |label: &str| labels.iter().all(|it| it != label);
        let later = self.data.join(VERSIONS);
        let mut open = lock(&self.open);
        open.retain(|store, _| {
            let label = store
                .strip_prefix(&later)
                .ok()
                .and_then(|it| it.iter().next());
            !is_old(&label.map_or(INITIAL_VERSION.into(), |it| it.to_string_lossy()))
        });
        if is_old(INITIAL_VERSION) {
            remove_entries(&self.data, |name| own_files().any(|it| it == name))?;
        }
        remove_entries(&later, is_old)
    }

    fn open(&self, path: PathBuf) -> Result<Arc<Snapshots>, SnapshotError> {
        let mut open = lock(&self.open);
        if let Some(store) = open.get(&path) {
            return Ok(Arc::clone(store));
        }
        let mut store = Snapshots::open(path.join(SNAPSHOTS))?;
        if let Some(settings) = &self.settings {
            let all = directories(&self.data).flat_map(|version| [version.join(HANDOVER), version]);
            let files = DirectorySnapshots::open(&path, settings)?;
            let files = files.sharing_with(all.filter(|other| *other != path));
            store = store.with_directories(Arc::new(files));
        }
        self.sync_ancestors(&path)?;
        Ok(Arc::clone(open.entry(path).or_insert(Arc::new(store))))
    }

    /// A synced snapshot survives a power failure only if the names of its directories do.
    fn sync_ancestors(&self, store: &Path) -> Result<(), SnapshotError> {
        let inner = store.join(directory_snapshots::STORE);
        let inside = inner
            .ancestors()
            .filter(|it| it.starts_with(&self.data) && it.exists());
        for path in inside {
            byzantine_files::sync_directory(path).map_err(failed(path))?;
        }
        Ok(())
    }
}

fn empty(store: &Snapshots) {
    store.clear();
    if let Some(Err(error)) = store.directories().map(|it| it.collect_garbage()) {
        tracing::warn!(%error, "cannot remove the content of a handover");
    }
}
