//! Records an app's project, and gives each replica a private, writable view of it.
//!
//! A view is a [`ProjectCopy`] of the recorded [`Base`]. Where the kernel allows it, it is mounted over
//! the project in a mount namespace of the app, so that every replica sees the same paths.
//! Otherwise the app runs in the copy, and project paths in its command and environment are
//! rewritten.

mod arguments;
mod base;
mod confinement;
pub mod duplicate;
mod error;
pub mod home;
mod journals;
mod mounts;
mod progress;
mod read_only;
mod relocation;
mod replayed;
mod scan;
mod store;
mod tree;
mod update;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub use arguments::ProjectArguments;
pub(crate) use base::is_database;
pub use base::{AuditBase, Base, RecordedBase};
pub use base::{Layout, Scan, Stage};
use byzantine_cli_base::files;
use byzantine_cli_base::files::{is_empty, remove_all, write_error};
use byzantine_config::StateRoot;
use byzantine_executor::{APP_INPUTS, SERVED_DATABASES, SERVED_RECORD};
pub(crate) use confinement::{Confinement, temporary_directories};
pub use error::ProjectError;
use mounts::Layer;
pub(crate) use mounts::{Mounts, enter_namespace, probe_guard};
pub(crate) use read_only::ReadOnlyView;
use relocation::Relocation;
pub(crate) use scan::is_repository;
use store::Placement;
pub use store::digest_of;
use tree::{Content, Tree};

/// What `{data}` names, and the working directory of a command without `{data}`.
const DATA: &str = "app";

/// The working directory of a command with `{data}`.
const PROJECT: &str = "project";

/// Holds what the app wrote to linked directories.
const LAYERS: &str = "layers";

/// Holds unchanged copies of the app's directories, against which snapshots are taken.
const PRISTINE: &str = "pristine";

/// The files that [`ProjectCopy::update`] last put in the working directory.
const APPLIED: &str = "applied.json";

/// All that belongs to one version of the app in a replica's directory.
pub const APP_FILES: [&str; 9] = [
    DATA,
    PROJECT,
    home::LAYER,
    home::MOUNTED,
    LAYERS,
    APPLIED,
    SERVED_RECORD,
    SERVED_DATABASES,
    APP_INPUTS,
];

/// The directories of one replica's app.
#[derive(Clone)]
pub struct ProjectCopy {
    base: Arc<Base>,
    directory: PathBuf,
}

impl ProjectCopy {
    /// The view kept in `directory`. Nothing is written before [`ProjectCopy::reset`] or [`ProjectCopy::update`].
    pub fn new(base: &Arc<Base>, directory: &Path) -> Self {
        Self {
            base: Arc::clone(base),
            directory: directory.to_owned(),
        }
    }

    /// Puts the app's directories back to the base. The first and the latest displaced copies are
    /// kept as `NAME.first` and `NAME.latest`.
    ///
    /// # Errors
    /// [`FileError::Write`], or [`FileError::DamagedData`] if a copy does not match its digest.
    pub fn reset(&self) -> Result<(), ProjectError> {
        self.displace_all(None)?;
        self.fill_empty_directories()
    }

    /// Moves the app's directories to `NAME.EXTENSION`, or else to `NAME.first` or `NAME.latest`.
    fn displace_all(&self, extension: Option<&str>) -> Result<(), ProjectError> {
        self.discard_layers()?;
        self.displace(DATA, extension)?;
        self.displace(PROJECT, extension)?;
        // It notes that the layer was used before anything can fail, and then only saves space.
        let _ = home::pack(&self.directory);
        self.displace(home::LAYER, extension)
    }

    /// Removes what the app wrote to linked directories, such as `node_modules`.
    pub fn discard_layers(&self) -> Result<(), ProjectError> {
        Ok(remove_all(&self.directory.join(LAYERS))?)
    }

    /// Writes the base beside each of the app's directories, which the sidecar restores from it.
    pub fn prepare_roots(&self) -> Result<Vec<StateRoot>, ProjectError> {
        let pristine = self.directory.join(PRISTINE);
        remove_all(&pristine)?;
        let root = |(name, tree): (&'static str, &Tree)| {
            let (path, base) = (self.directory.join(name), pristine.join(name));
            fs::create_dir_all(&path).map_err(write_error(&path))?;
            self.base
                .store()
                .check_out(tree, &self.placement(&path), &base)?;
            Ok(StateRoot::new(name, path, Some(base)))
        };
        let home = StateRoot::new(home::LAYER, self.home_layer(), None);
        self.trees().map(root).chain([Ok(home)]).collect()
    }

    /// Brings edited project files into the view and keeps all that the app wrote. Returns the
    /// files that were not updated because the app has changed its own copy.
    ///
    /// # Errors
    /// As [`ProjectCopy::reset`].
    pub fn update(&self) -> Result<Vec<PathBuf>, ProjectError> {
        let (working, record) = (self.working_directory(), self.directory.join(APPLIED));
        let (wanted, mut conflicts) = (self.base.working_tree(), Vec::new());
        if !is_empty(&working) {
            let applied: Tree = files::read_record(&record)?.unwrap_or_default();
            let placement = self.placement(&working);
            conflicts = update::apply(self.base.store(), &applied, wanted, &placement)?;
        }
        self.fill_empty_directories()?;
        let text = serde_json::to_vec(wanted).expect("a tree is always valid JSON");
        files::write_atomically(&record, &text)?;
        Ok(conflicts)
    }

    /// The directory that holds the view, the app's log and its process id.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Where the app's working directory is stored.
    pub fn working_directory(&self) -> PathBuf {
        let separate = self.base.data_tree().is_some();
        self.directory.join(if separate { PROJECT } else { DATA })
    }

    /// The path by which the app knows its working directory.
    pub(crate) fn seen_working_directory(&self) -> PathBuf {
        let mounted = self.base.mount_point().and(self.base.project());
        mounted.map_or_else(|| self.working_directory(), Path::to_owned)
    }

    /// Where `{data}` is stored.
    pub fn data_directory(&self) -> PathBuf {
        self.directory.join(DATA)
    }

    /// Where the app's writes to a private home directory are stored.
    pub fn home_layer(&self) -> PathBuf {
        self.directory.join(home::LAYER)
    }

    /// The project's canonical path, if there is a project.
    pub fn project(&self) -> Option<&Path> {
        self.base.project()
    }

    /// Whether the app may run in namespaces of its own.
    pub(crate) fn allows_namespaces(&self) -> bool {
        self.base.allows_namespaces()
    }

    /// What the app's guard mounts, if the view is mounted.
    pub(crate) fn mounts(&self) -> Option<Mounts> {
        let (project, point) = (self.base.project()?, self.base.mount_point()?);
        let entries = self.base.working_tree().entries();
        let linked = entries.filter(|(_, entry)| entry.content == Content::Linked);
        let layers = linked.map(|(path, _)| Layer {
            path: path.to_owned(),
            storage: self.directory.join(LAYERS).join(path),
        });
        Some(Mounts {
            project: project.to_owned(),
            view: self.working_directory(),
            replica: self.directory.clone(),
            point: point.to_owned(),
            layers: layers.collect(),
        })
    }

    /// Rewrites the paths in an argument or variable to those by which the app reaches them.
    pub(crate) fn translate(&self, text: &str) -> String {
        self.relocation().apply(text)
    }

    /// The variables that the app must not inherit as they are.
    pub(crate) fn environment(&self) -> Vec<(String, String)> {
        let relocation = self.relocation();
        let inherited = std::env::vars_os().filter_map(|(name, value)| {
            let (name, value) = (name.into_string().ok()?, value.into_string().ok()?);
            let moved = relocation.apply(&value);
            (moved != value).then_some((name, moved))
        });
        let mut variables: Vec<_> = inherited.collect();
        let working = self.seen_working_directory();
        variables.push(("PWD".to_owned(), working.display().to_string()));
        if self.base.mount_point().is_none() && !self.base.linked().is_empty() {
            // Python would write its caches into the project's own virtual environment.
            variables.push(("PYTHONDONTWRITEBYTECODE".to_owned(), "1".to_owned()));
        }
        variables
    }

    fn relocation(&self) -> Relocation {
        let mut relocation = Relocation::default();
        if let Some(point) = self.base.mount_point() {
            relocation.add(&self.directory, point);
        } else if let Some(project) = self.base.project() {
            for spelling in arguments::spellings(project) {
                relocation.add(&spelling, &self.working_directory());
                for linked in self.base.linked() {
                    relocation.keep(&spelling.join(linked));
                }
            }
            relocation.keep(self.base.directory());
            relocation.keep(&self.directory);
        }
        relocation
    }

    fn placement<'a>(&'a self, root: &'a Path) -> Placement<'a> {
        let unmounted = self.base.mount_point().is_none();
        Placement {
            root,
            unmounted_project: self.base.project().filter(|_| unmounted),
        }
    }

    fn fill_empty_directories(&self) -> Result<(), ProjectError> {
        for (name, tree) in self.trees() {
            let root = self.directory.join(name);
            if is_empty(&root) {
                self.base
                    .store()
                    .check_out(tree, &self.placement(&root), &root)?;
            }
        }
        Ok(())
    }

    /// The names of the app's directories, with their content in the base.
    fn trees(&self) -> impl Iterator<Item = (&'static str, &Tree)> {
        let data = self.base.data_tree().map(|tree| (DATA, tree));
        let working = if data.is_some() { PROJECT } else { DATA };
        std::iter::once((working, self.base.working_tree())).chain(data)
    }

    fn displace(&self, name: &str, extension: Option<&str>) -> Result<(), ProjectError> {
        let current = self.directory.join(name);
        if is_empty(&current) {
            return Ok(());
        }
        let mut aside = current.with_extension(extension.unwrap_or("first"));
        if aside.exists() {
            aside = current.with_extension(extension.unwrap_or("latest"));
            remove_all(&aside)?;
        }
        Ok(fs::rename(&current, &aside).map_err(write_error(&aside))?)
    }
}

#[cfg(test)]
mod tests;
