//! What every replica's app starts from: the project's files and the seed.
//!
//! The project is recorded at each start of `byz run`, and the seed at the first one. Views are
//! made from the record alone, so an edit during a run reaches no replica.

mod audited;
mod data;
mod databases;
mod exported;
mod purged;
mod restored;
mod written;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub use audited::{AuditBase, RecordedBase};
use byzantine_cli_base::files::FileError;
use byzantine_cli_base::files::paths::{PROJECT_RECORD as RECORD_FILE, ReplicaDirectory};
use byzantine_cli_base::files::{read_error, read_record, write_error};
use byzantine_cli_base::output::summary;
use byzantine_cli_base::{files, output};
use byzantine_store::directory_snapshots::Exclude;
use byzantine_store::has_served_files;
pub(crate) use databases::{is_database, is_sqlite};
use purged::Purged;
use serde::{Deserialize, Serialize};

use super::arguments::{Earlier, ProjectArguments, existing};
use super::mounts::MountPoint;
use super::scan::{self, Source};
use super::store::{Placement, Store};
use super::tree::{Content, Entry, StoredPath, Tree};
use crate::project::ProjectError;

/// Exists while a run with another project has not become ready, and holds the project before it.
const FALLBACK_FILE: &str = "base/fallback.json";

/// Exists while an edited project has not become ready, and holds the record before the edit.
const SERVED_FILE: &str = "base/served.json";

/// The record of the version that a switch leads to.
const NEXT_FILE: &str = "base/next.json";

const STORE_DIRECTORY: &str = "base/files";

/// Earlier contents of edited project files.
const REPLACED_DIRECTORY: &str = "base/replaced";

/// The most paths that a warning about data names.
const MAX_NAMED: usize = 50;

/// The recorded files of a service.
pub struct Base {
    directory: PathBuf,
    store: Store,
    project: Option<PathBuf>,
    mount_point: Option<MountPoint>,
    /// False with `--view copy`.
    allows_namespaces: bool,
    working: Tree,
    /// The contents of `{data}`, where that is not the working directory.
    data: Option<Tree>,
    linked: Vec<PathBuf>,
}

/// The project as it is now. Its files are stored, but no version uses them yet.
pub struct Scan {
    directory: PathBuf,
    store: Store,
    record: Record,
    earlier: Option<Record>,
    /// The contents of [`SERVED_FILE`].
    served: Option<Record>,
}

/// Where an app keeps its data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// In its working directory.
    Combined,
    /// In a directory that its command names as `{data}`.
    SeparateData,
}

/// One of the two versions in a switch.
#[derive(Debug, Clone, Copy)]
pub enum Stage {
    /// The version that the switch replaces.
    Serving,
    /// The version that takes over.
    Next,
}

/// The contents of [`RECORD_FILE`].
#[derive(Clone, Serialize, Deserialize)]
struct Record {
    /// Where the data directory was. If it has moved, the project probably has too.
    directory: StoredPath,
    project: Option<StoredPath>,
    version: Tree,
    seed: Tree,
    /// The edits of the app's data that `version` lacks.
    #[serde(default, rename = "leftOut", skip_serializing_if = "Vec::is_empty")]
    left_out: Vec<StoredPath>,
    /// A keyed digest of each environment variable at the first run of this version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    variables: Option<BTreeMap<String, String>>,
    #[serde(default, skip_serializing_if = "Purged::is_empty")]
    purged: Purged,
}

/// The project of a run: the part of a [`Record`] that the next run inherits.
#[derive(Serialize, Deserialize)]
struct Choice {
    directory: StoredPath,
    project: Option<StoredPath>,
}

impl Base {
    /// Records the project in the existing `directory`, and reports edits since the last record.
    /// The seed is recorded only if there is no record yet.
    ///
    /// # Errors
    /// [`ProjectError::Directory`], [`ProjectError::TooLargeToCopy`], [`FileError::DamagedData`], or an error
    /// in reading or writing.
    pub fn record(
        arguments: &ProjectArguments,
        directory: &Path,
        layout: Layout,
    ) -> Result<Arc<Self>, ProjectError> {
        Scan::new(arguments, directory)?.adopt(arguments, layout)
    }

    /// The files of a version that [`Scan::stage`] has recorded.
    pub fn open(
        stage: Stage,
        arguments: &ProjectArguments,
        directory: &Path,
        layout: Layout,
    ) -> Result<Arc<Self>, ProjectError> {
        let path = directory.join(match stage {
            Stage::Serving => RECORD_FILE,
            Stage::Next => NEXT_FILE,
        });
        Self::of(required(&path)?, arguments, directory, layout)
    }

    /// The files of the version that serves. A service that an early release created has none.
    pub fn serving(
        arguments: &ProjectArguments,
        directory: &Path,
        layout: Layout,
    ) -> Result<Option<Arc<Self>>, ProjectError> {
        let record: Option<Record> = read_record(&directory.join(RECORD_FILE))?;
        let base = record.map(|record| Self::of(record, arguments, directory, layout));
        base.transpose()
    }

    /// Makes the files of the next version those of the service.
    pub fn promote(directory: &Path) -> Result<(), ProjectError> {
        Ok(files::move_over(
            &directory.join(NEXT_FILE),
            &directory.join(RECORD_FILE),
        )?)
    }

    fn of(
        record: Record,
        arguments: &ProjectArguments,
        directory: &Path,
        layout: Layout,
    ) -> Result<Arc<Self>, ProjectError> {
        let project = record.project.as_ref().map(StoredPath::to_path);
        let (working, data) = if project.is_some() && layout == Layout::SeparateData {
            (record.version, Some(record.seed))
        } else {
            (record.version.overlaid(&record.seed), None)
        };
        let is_linked = |(_, entry): &(&Path, &Entry)| entry.content == Content::Linked;
        let linked = working.entries().filter(is_linked);
        Ok(Arc::new(Self {
            directory: directory.to_owned(),
            mount_point: mount_point(arguments, project.as_deref(), directory)?,
            allows_namespaces: !arguments.wants_copy(),
            linked: linked.map(|(path, _)| path.to_owned()).collect(),
            store: Store::open(directory.join(STORE_DIRECTORY))?,
            project,
            working,
            data,
        }))
    }

    /// Drops the record, so that the next one is a first record.
    pub fn forget(directory: &Path) -> Result<(), ProjectError> {
        Self::confirm(directory)?;
        files::remove_all(&directory.join(restored::FILE))?;
        Ok(files::remove_all(&directory.join(RECORD_FILE))?)
    }

    /// Makes the recorded project the default of later runs.
    pub fn confirm(directory: &Path) -> Result<(), ProjectError> {
        files::remove_all(&directory.join(SERVED_FILE))?;
        Ok(files::remove_all(&directory.join(FALLBACK_FILE))?)
    }

    /// Whether a file of the project was ever edited in place, so that today's files may not replay
    /// the log.
    pub fn was_edited(directory: &Path) -> bool {
        directory.join(REPLACED_DIRECTORY).exists()
    }

    /// The project's canonical path, if there is a project.
    pub fn project(&self) -> Option<&Path> {
        self.project.as_deref()
    }

    /// Where each app finds its replica's directory, if views are mounted.
    pub fn mount_point(&self) -> Option<&Path> {
        self.mount_point.as_ref().map(|point| point.path.as_path())
    }

    /// The directories that are used in place, relative to the project.
    pub(crate) fn linked(&self) -> &[PathBuf] {
        &self.linked
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    pub(super) fn allows_namespaces(&self) -> bool {
        self.allows_namespaces
    }

    pub(super) fn store(&self) -> &Store {
        &self.store
    }

    pub(super) fn working_tree(&self) -> &Tree {
        &self.working
    }

    pub(super) fn data_tree(&self) -> Option<&Tree> {
        self.data.as_ref()
    }
}

impl Scan {
    /// Stores the project's files in the existing `directory`, and the seed if there is no record.
    pub fn new(arguments: &ProjectArguments, directory: &Path) -> Result<Self, ProjectError> {
        let real = fs::canonicalize(directory).map_err(read_error(directory))?;
        let earlier: Option<Record> = read_record(&directory.join(RECORD_FILE))?;
        let project = choose_project(arguments, &real, earlier.as_ref())?;
        let store = Store::open(directory.join(STORE_DIRECTORY))?;
        let recorder = Recorder {
            arguments,
            store: &store,
            directory: &real,
        };
        let mut record = recorder.record(project.as_deref(), earlier.as_ref())?;
        if let Some(earlier) = &earlier {
            restored::keep_recorded_files(directory, earlier, &mut record)?;
        }
        Ok(Self {
            record,
            served: read_record(&real.join(SERVED_FILE))?,
            directory: directory.to_owned(),
            store,
            earlier,
        })
    }

    /// Leaves out the edits of a `Directory` app's data, and names them.
    pub fn keep_data(
        &mut self,
        replicas: impl Iterator<Item = ReplicaDirectory>,
        exclude: &Exclude,
    ) {
        let Some(earlier) = &self.earlier else {
            return;
        };
        let recorded = [earlier, self.served.as_ref().unwrap_or(earlier)].map(|it| &it.version);
        let known = earlier.left_out.iter().map(StoredPath::to_path).collect();
        let replicas = replicas.map(|it| {
            let has_served = has_served_files(&it.ledger(), &it.active_label());
            (it.0, has_served)
        });
        let project = &mut self.record.version;
        let left_out = data::revert_edits(project, (recorded, &known), replicas, exclude);
        // A directory stands for all that is in it. The paths are sorted.
        let mut named: Vec<_> = left_out.iter().collect();
        named.dedup_by(|path, above| path.starts_with(above));
        if !named.is_empty() {
            let paths: Vec<_> = named.iter().map(|it| it.display()).collect();
            output::warn(format_args!(
                "the replicas do not get the edits of these files, which belong to data that the \
                 app may have written: {}\n  The service keeps its own data. To change that, send \
                 requests, or use `byz exec -- COMMAND`.",
                output::abridged(&paths, MAX_NAMED)
            ));
        }
        self.record.left_out = left_out.into_iter().map(StoredPath::from).collect();
    }

    /// The digests of the variables at the first run. A first run and a new version record `now`.
    pub fn first_variables(&mut self, now: &BTreeMap<String, String>) -> &BTreeMap<String, String> {
        let now = self.record.variables.insert(now.clone());
        let first = self.earlier.as_ref().and_then(|it| it.variables.as_ref());
        first.unwrap_or(now)
    }

    /// What differs from the files with which the service was last ready.
    pub fn edits(&self) -> Vec<String> {
        let served = self.served.as_ref().or(self.earlier.as_ref());
        served.map_or_else(Vec::new, |it| self.record.version.edits_since(&it.version))
    }

    /// Makes these files those of the serving version, and reports the edits.
    pub fn adopt(
        mut self,
        arguments: &ProjectArguments,
        layout: Layout,
    ) -> Result<Arc<Base>, ProjectError> {
        if let Some(earlier) = self.earlier.take() {
            self.record.variables = earlier.variables.clone().or(self.record.variables);
            let (before, now) = (&earlier.version, &self.record.version);
            let (edits, kept) = (now.edits_since(before), self.keep_replaced(before, now));
            report_edits(&edits, kept.as_deref());
            // If the edited app does not become ready, a switch can still start from the old one.
            if !edits.is_empty() && self.served.is_none() {
                self.write(SERVED_FILE, &earlier)?;
                self.served = Some(earlier);
            }
        }
        self.write(RECORD_FILE, &self.record)?;
        self.retain(self.served.as_ref())?;
        Base::of(self.record, arguments, &self.directory, layout)
    }

    /// Records these files as the next version, and keeps those that last served.
    pub fn stage(self) -> Result<(), ProjectError> {
        let served = self.served.as_ref().or(self.earlier.as_ref());
        // The project is not read again if the switch is interrupted.
        self.store.sync(&self.record.version)?;
        self.write(NEXT_FILE, &self.record)?;
        self.write(RECORD_FILE, served.unwrap_or(&self.record))?;
        files::remove_all(&self.directory.join(SERVED_FILE))?;
        self.retain(served)
    }

    fn write(&self, file: &str, record: &Record) -> Result<(), ProjectError> {
        let text = serde_json::to_vec(record).expect("a record is always valid JSON");
        Ok(files::write_atomically(&self.directory.join(file), &text)?)
    }

    /// Removes the stored files that neither this record nor the `other` needs.
    fn retain(&self, other: Option<&Record>) -> Result<(), ProjectError> {
        let records = std::iter::once(&self.record).chain(other);
        Ok(self
            .store
            .retain(records.flat_map(|it| [&it.version, &it.seed]))?)
    }

    /// Keeps the first and the latest earlier content of each edited file: the log may depend on it,
    /// and a database is in no version control. Returns where, if anything was kept.
    fn keep_replaced(&self, earlier: &Tree, now: &Tree) -> Option<PathBuf> {
        let (root, mut kept) = (self.directory.join(REPLACED_DIRECTORY), false);
        let placement = Placement {
            root: &root,
            unmounted_project: None,
        };
        for (path, entry) in earlier.entries() {
            let same = now
                .entry(path)
                .is_some_and(|it| it.content == entry.content);
            if same || !matches!(entry.content, Content::File(_)) {
                continue;
            }
            let mut copy = root.join("first").join(path);
            if copy.exists() {
                copy = root.join("latest").join(path);
            }
            let parent = copy.parent().unwrap_or(&root);
            let made = fs::create_dir_all(parent).map_err(write_error(parent));
            let made = made.and_then(|()| files::remove_all(&copy));
            match made.and_then(|()| self.store.create(&copy, path, entry, &placement)) {
                Ok(()) => kept = true,
                Err(error) => output::warn(format_args!("an edited file was not kept: {error}")),
            }
        }
        kept.then_some(root)
    }
}

/// The project of this run. Without an option, it is that of the last run that became ready.
fn choose_project(
    arguments: &ProjectArguments,
    directory: &Path,
    earlier: Option<&Record>,
) -> Result<Option<PathBuf>, ProjectError> {
    let file = directory.join(FALLBACK_FILE);
    let recorded = earlier.map(|record| Choice {
        directory: record.directory.clone(),
        project: record.project.clone(),
    });
    let Some(known) = read_record(&file)?.or(recorded) else {
        return arguments.root(directory, Earlier::Unknown);
    };
    let project = arguments.root(directory, known.project_for(directory))?;
    if project != known.project.as_ref().map(StoredPath::to_path) {
        let text = serde_json::to_vec(&known).expect("paths are always valid JSON");
        files::write_atomically(&file, &text)?;
    }
    Ok(project)
}

impl Choice {
    fn project_for(&self, directory: &Path) -> Earlier {
        match &self.project {
            None => Earlier::NoProject,
            Some(root) if self.directory.to_path() == directory => Earlier::Project(root.to_path()),
            Some(_) => Earlier::Unknown,
        }
    }
}

struct Recorder<'a> {
    arguments: &'a ProjectArguments,
    store: &'a Store,
    directory: &'a Path,
}

impl Recorder<'_> {
    fn record(
        &self,
        project: Option<&Path>,
        earlier: Option<&Record>,
    ) -> Result<Record, ProjectError> {
        let purged = earlier.map_or_default(|it| it.purged.clone());
        let mut version = Tree::default();
        if let Some(root) = project {
            let linked = self.arguments.linked(root)?;
            version = self.tree(root, &Source::Project { linked: &linked }, &purged.project)?;
            let edits = purged.edits(root);
            if !edits.is_empty() {
                let paths: Vec<_> = edits.iter().map(|path| path.display()).collect();
                output::warn(format_args!(
                    "these edits of the project are left out, because a purge has made those paths \
                     the app's own data: {}\n  next: change the replicas' files with `byz exec`, and \
                     move these out of the project",
                    summary(&paths)
                ));
            }
        }
        let seed = if let Some(earlier) = earlier {
            version.keep_times_of(&earlier.version);
            self.compare_seed(&earlier.seed, &purged.seed);
            earlier.seed.clone()
        } else {
            let seed = self.seed(&[])?;
            self.store.sync(&seed)?;
            seed
        };
        Ok(Record {
            directory: self.directory.to_owned().into(),
            project: project.map(|root| root.to_owned().into()),
            version,
            seed,
            left_out: Vec::new(),
            variables: None,
            purged,
        })
    }

    fn seed(&self, purged: &[StoredPath]) -> Result<Tree, ProjectError> {
        if let Some(given) = &self.arguments.seed_dir {
            return self.tree(&existing("--seed-dir", given)?, &Source::Seed, purged);
        }
        let empty = Entry {
            content: Content::Directory,
            mode: 0o755,
            // 1 January 2000: ZIP archives cannot hold a time before 1980.
            modified: (946_684_800, 0),
        };
        let mut tree = Tree::default();
        tree.insert(PathBuf::new(), empty);
        Ok(tree)
    }

    /// Reading the seed again also repairs its stored files.
    fn compare_seed(&self, recorded: &Tree, purged: &[StoredPath]) {
        if self.arguments.seed_dir.is_none() {
            return;
        }
        let difference = match self.seed(purged).map(|seed| seed.edits_since(recorded)) {
            Ok(edits) if edits.is_empty() => return,
            Ok(edits) => summary(&edits),
            Err(_) => "it cannot be read".to_owned(),
        };
        output::warn(format_args!(
            "--seed-dir differs from the base recorded at the first start: {difference}\n  The \
             recorded base is used; --fresh deletes the service's data and records a new one."
        ));
    }

    fn tree(
        &self,
        root: &Path,
        source: &Source<'_>,
        purged: &[StoredPath],
    ) -> Result<Tree, ProjectError> {
        let mut listing = scan::list(root, self.directory, source)?;
        listing.refuse_any_of(root, &self.arguments.credentials)?;
        purged::leave_out(purged, &mut listing.found);
        if !listing.skipped.is_empty() {
            let paths: Vec<_> = listing.skipped.iter().map(|path| path.display()).collect();
            output::warn(format_args!(
                "replicas do not see these unreadable or special files of {}: {}",
                root.display(),
                summary(&paths)
            ));
        }
        Ok(self.store.record(root, &listing.found)?)
    }
}

/// Reads a record that must exist.
fn required(path: &Path) -> Result<Record, FileError> {
    read_record(path)?.ok_or_else(|| FileError::DamagedData {
        path: path.to_owned(),
        why: "it is missing".to_owned(),
    })
}

fn report_edits(edits: &[String], kept: Option<&Path>) {
    if !edits.is_empty() {
        let edits = summary(edits);
        let kept = kept.map(|path| format!("\n  The earlier contents are in {}.", path.display()));
        let kept = kept.unwrap_or_default();
        output::warn(format_args!(
            "the project was edited since the last start: {edits}{kept}"
        ));
    }
}

fn mount_point(
    arguments: &ProjectArguments,
    project: Option<&Path>,
    directory: &Path,
) -> Result<Option<MountPoint>, ProjectError> {
    let Some(project) = project.filter(|_| !arguments.wants_copy()) else {
        return Ok(None);
    };
    match MountPoint::probe(project, directory) {
        Ok(point) => Ok(Some(point)),
        Err(error) if arguments.view.is_some() => Err(ProjectError::Mount { source: error }),
        Err(error) => {
            output::note(format_args!(
                "each replica runs in a copy of the project at a path of its own, since the \
                 project cannot be mounted: {error}"
            ));
            Ok(None)
        }
    }
}
