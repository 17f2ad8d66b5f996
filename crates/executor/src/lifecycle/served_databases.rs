//! Compares the databases of a replayed `Memory` app with those that served before `byz run` stopped.
//!
//! Equal responses do not show that a changed app has stored the same rows, and the files of a `Memory`
//! app are reset at each start. So `byz run` observes the databases of each idle app. If a quorum has the
//! same ones, it leaves their digests beside each instance file. The sidecar compares them after the
//! same call, and then deletes the record.
//!
//! No replay repeats what a timer has written. So an app whose inputs are the same is not compared.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::config::StateKind;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_proof::Digest;
use byzantine_recovery::replay::Planner;
use byzantine_store::record;
use byzantine_store::versions::IDLE_RECORD;

use super::Lifecycle;
use super::idle_record::IdleRecord;
use super::phase::Phase;
use super::restart::WITHOUT_FAILED_WRITES;
use crate::app::caller::Caller;
use crate::app::instance::named_in;
use crate::replay::check::{CAUSES, ways_forward};

/// The name of the record's file, which is in the same directory as the instance file.
pub const SERVED_DATABASES: &str = "instance.databases";

/// The name of the file beside it in which `byz run` identifies the app's project, command and variables.
pub const APP_INPUTS: &str = "instance.inputs";

/// How much of a file is in memory at a time.
const PIECE_BYTES: u64 = 1 << 20;

/// The `SQLite` databases that a `Memory` app had after a call.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct ServedDatabases {
    call: u64,
    /// The content of [`APP_INPUTS`].
    inputs: Vec<u8>,
    /// Each database and write-ahead log, by its path from the directory of the instance file.
    files: BTreeMap<Vec<u8>, Digest>,
}

impl ServedDatabases {
    /// Reads `databases`, whose paths are relative to the directory of the instance file. `records` is
    /// the sidecar's directory for the app's version. It blocks.
    ///
    /// Returns `None` unless the app is idle and has not changed them since its last call. What a
    /// timer or a shutdown writes, no replay repeats.
    pub fn observe(instance_file: &Path, records: &Path, databases: &[PathBuf]) -> Option<Self> {
        let idle = records.join(IDLE_RECORD);
        let since = fs::metadata(&idle).ok()?;
        let call = IdleRecord::open(idle).applied(&named_in(instance_file)?)?;
        let inputs = fs::read(instance_file.with_file_name(APP_INPUTS)).ok()?;
        let mut files = BTreeMap::new();
        for database in databases {
            for suffix in [&b""[..], b"-wal"] {
                let name = [database.as_os_str().as_bytes(), suffix].concat();
                let path = instance_file.with_file_name(OsStr::from_bytes(&name));
                files.insert(name, digest_of(&path).ok()?);
                let is_later = |about: fs::Metadata| {
                    (about.ctime(), about.ctime_nsec()) > (since.mtime(), since.mtime_nsec())
                };
                if fs::metadata(path).is_ok_and(is_later) {
                    return None;
                }
            }
        }
        (call > 0 && !files.is_empty()).then_some(Self {
            call,
            inputs,
            files,
        })
    }

    /// Makes the next replay to the app with this instance file reproduce them.
    pub fn demand(&self, instance_file: &Path) -> io::Result<()> {
        let path = instance_file.with_file_name(SERVED_DATABASES);
        byzantine_files::write_atomically(&path, &borsh::to_vec(self)?)
    }

    /// What is demanded of this app. One that is rebuilt from a snapshot may arrange the same rows
    /// in another way.
    pub(super) fn demanded_of(app: &Caller) -> Option<Self> {
        let is_replayed = app.kind() == StateKind::Memory && app.snapshot_path().is_none();
        let file = app.instances().file().filter(|_| is_replayed)?;
        let parse = |bytes: Vec<u8>| borsh::from_slice(&bytes).ok();
        let effect = "the replay's databases are not compared with the earlier ones";
        record::load_or(&file.with_file_name(SERVED_DATABASES), parse, None, effect)
    }

    /// If the app has other inputs now: the first file with another content, as printable text.
    fn first_changed(&self, instance_file: &Path) -> Option<String> {
        if fs::read(instance_file.with_file_name(APP_INPUTS)).is_ok_and(|now| now == self.inputs) {
            return None;
        }
        let (name, _) = self.files.iter().find(|(name, digest)| {
            let path = instance_file.with_file_name(OsStr::from_bytes(name));
            digest_of(&path).ok() != Some(**digest)
        })?;
        Some(name.escape_ascii().to_string())
    }
}

/// A missing file has the digest of an empty one.
fn digest_of(path: &Path) -> io::Result<Digest> {
    let (mut digest, mut piece) = (Digest::of(&[]), Vec::new());
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(digest),
        file => file?,
    };
    while (&file).take(PIECE_BYTES).read_to_end(&mut piece)? > 0 {
        digest = Digest::tagged("byzantine-database/v1", &[digest.as_bytes(), &piece]);
        piece.clear();
    }
    Ok(digest)
}

impl Lifecycle {
    /// Halts a `Memory` app whose replay has reached the call of the served databases with other ones.
    /// Returns false if the app may no longer be used.
    pub(super) async fn check_databases(&mut self) -> bool {
        let (Some(served), Phase::Running { instance, applied }, Some(file)) = (
            &self.served_databases,
            self.phase.get(),
            self.app.instances().file(),
        ) else {
            return true;
        };
        let (instance, file) = (instance.clone(), file.clone());
        if *applied == served.call && self.replayer.planner().is_strict() {
            let (served, file) = (served.clone(), file.clone());
            if let Some(name) = run_blocking(move || served.first_changed(&file)).await {
                if self.replayer.plan(Planner::doubt_omissions) {
                    self.restart(instance, WITHOUT_FAILED_WRITES).await;
                } else {
                    let detail = format!(
                        "The replay has stored other data in {name} than the app had when it last \
                         served.{CAUSES} {}",
                        ways_forward(StateKind::Memory)
                    );
                    self.halt(instance, detail.into());
                }
                return false;
            }
        } else if *applied < served.call {
            return true;
        }
        self.served_databases = None;
        // A record that stays is compared once more, and only at its own call.
        let _ = byzantine_files::remove_all(&file.with_file_name(SERVED_DATABASES));
        true
    }
}
