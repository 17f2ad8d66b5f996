//! The files that an auditor's app starts from, compared with those that the service recorded.
//!
//! A recorded base holds the app's code, so a provider that lies can record the lie. The auditor's
//! own files are therefore the default, and the record only shows whether they are the same.

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_cli_base::files;
use byzantine_cli_base::files::FileError;
use byzantine_cli_base::files::{read_error, read_record, write_error};
use byzantine_cli_base::output::summary;
use byzantine_store::replay_settings::BASE_DIGESTS;
use sha2::{Digest as _, Sha256};

use super::super::arguments::{Earlier, ProjectArguments};
use super::super::store::Store;
use super::super::tree::{Content, Tree};
use super::{Base, Layout, RECORD_FILE, REPLACED_DIRECTORY, Record, Recorder, STORE_DIRECTORY};
use crate::project::ProjectError;

/// What the source of a ledger says about the files that the app started from.
pub enum RecordedBase {
    /// Nothing.
    Unknown,
    /// The digests of the project and of the seed.
    Digests([String; 2]),
    /// All of it, in this data directory.
    Directory(PathBuf),
}

/// The files of an audit.
pub struct AuditBase {
    record: Record,
    arguments: ProjectArguments,
    directory: PathBuf,
    /// Whether the app started with other data than these files have.
    pub lacks_seed: bool,
    /// Why the app may have started from another project.
    pub difference: Option<String>,
    /// Whether the files have the modification times that the service's had.
    pub has_times: bool,
}

impl Base {
    /// Lets the sidecars in `directory` tell auditors which files the app starts from. After an edit
    /// in place, no single base has served all calls.
    pub fn publish_digests(directory: &Path) -> Result<(), ProjectError> {
        let record: Option<Record> = read_record(&directory.join(RECORD_FILE))?;
        let file = directory.join(BASE_DIGESTS);
        match record.filter(|_| !Self::was_edited(directory)) {
            Some(record) => Ok(files::write_atomically(
                &file,
                digests(&record).join(" ").as_bytes(),
            )?),
            None => Ok(files::remove(&file)?),
        }
    }
}

impl AuditBase {
    /// Stores the auditor's own files in the existing `directory`.
    pub fn own(
        arguments: &ProjectArguments,
        recorded: &RecordedBase,
        directory: &Path,
    ) -> Result<Self, ProjectError> {
        arguments.check()?;
        let theirs = match recorded {
            RecordedBase::Directory(data) => read(data)?,
            _ => None,
        };
        let claimed = match recorded {
            RecordedBase::Digests(claimed) => Some(claimed.clone()),
            _ => theirs.as_ref().map(digests),
        };
        let empty = digest(&Tree::default());
        let earlier = match &claimed {
            Some([project, _]) if *project == empty => Earlier::NoProject,
            _ => Earlier::Unknown,
        };
        let project = arguments.root(directory, earlier)?;
        let store = &Store::open(directory.join(STORE_DIRECTORY))?;
        let scanner = Recorder {
            arguments,
            store,
            directory,
        };
        let mut record = scanner.record(project.as_deref(), None)?;
        let [project, seed] = digests(&record);
        let mut difference = match &claimed {
            None => Some("the service has no record of the files that its app started from".into()),
            Some([claimed, _]) if *claimed == project => None,
            Some(_) => Some("your project is not the one that the service recorded".to_owned()),
        };
        if let Some(theirs) = &theirs {
            record.version.keep_times_of(&theirs.version);
            record.seed.keep_times_of(&theirs.seed);
            let edits = summary(&record.version.edits_since(&theirs.version));
            difference = difference.map(|text| format!("{text}: {edits}"));
        }
        Ok(Self {
            lacks_seed: claimed.is_some_and(|[_, claimed]| claimed != seed),
            difference: difference.or_else(|| edited_in_place(recorded)),
            has_times: theirs.is_some(),
            arguments: arguments.clone(),
            directory: directory.to_owned(),
            record,
        })
    }

    /// The files in the data directory `data`, if it has them. Linked directories, such as
    /// `node_modules`, are those of the auditor's project.
    pub fn recorded(
        arguments: &ProjectArguments,
        data: &Path,
        directory: &Path,
    ) -> Result<Option<Self>, ProjectError> {
        let (Some(mut record), store) = (read(data)?, data.join(STORE_DIRECTORY)) else {
            return Ok(None);
        };
        let stored = |(_, entry): (&Path, &super::Entry)| match &entry.content {
            Content::File(digest) => store.join(digest).is_file(),
            _ => true,
        };
        let mut entries = record.version.entries().chain(record.seed.entries());
        if !entries.all(stored) {
            return Ok(None);
        }
        drop(entries);
        let link = directory.join(STORE_DIRECTORY);
        let store = fs::canonicalize(&store).map_err(read_error(&store))?;
        fs::create_dir_all(link.with_file_name(""))
            .and_then(|()| std::os::unix::fs::symlink(store, &link))
            .map_err(write_error(&link))?;
        if record.project.is_some() {
            let substitute = directory.join("project");
            fs::create_dir(&substitute).map_err(write_error(&substitute))?;
            let own = arguments.root(directory, Earlier::Unknown)?;
            record.project = Some(own.unwrap_or(substitute).into());
        }
        Ok(Some(Self {
            lacks_seed: false,
            difference: edited_in_place(&RecordedBase::Directory(data.to_owned())),
            has_times: true,
            arguments: arguments.clone(),
            directory: directory.to_owned(),
            record,
        }))
    }

    /// Whether the auditor has named the project, and so states that it is the right one.
    pub fn is_named(&self) -> bool {
        self.arguments.project.is_some() || self.arguments.no_project
    }

    /// What the app with this layout starts from.
    pub fn open(&self, layout: Layout) -> Result<Arc<Base>, ProjectError> {
        let record = self.record.clone();
        Base::of(record, &self.arguments, &self.directory, layout)
    }
}

/// The record in a data directory that anybody may have written.
fn read(data: &Path) -> Result<Option<Record>, ProjectError> {
    let path = data.join(RECORD_FILE);
    if !path.is_file() {
        return Ok(None);
    }
    let record = serde_json::from_slice(&files::read(&path)?);
    Ok(record.map_err(|error| FileError::Read {
        source: error.into(),
        path,
    })?)
}

fn edited_in_place(recorded: &RecordedBase) -> Option<String> {
    let RecordedBase::Directory(data) = recorded else {
        return None;
    };
    let text = "the project was edited between two starts, so earlier calls ran on other files";
    let edited = data.join(REPLACED_DIRECTORY).exists();
    edited.then(|| text.to_owned())
}

fn digests(record: &Record) -> [String; 2] {
    [&record.version, &record.seed].map(digest)
}

/// Covers paths and contents. Times, modes and linked directories differ between two checkouts.
fn digest(tree: &Tree) -> String {
    let mut hasher = Sha256::new();
    for (path, entry) in tree.entries() {
        if !path.as_os_str().is_empty() && entry.content != Content::Linked {
            let content = serde_json::to_vec(&entry.content).expect("a tree is always valid JSON");
            hasher.update([path.as_os_str().as_bytes(), &content, b""].join(&0));
        }
    }
    hex::encode(hasher.finalize())
}
