//! The options that say which files an app starts with, and the choice of the project directory.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_cli_base::output;
use clap::{Args, ValueEnum};

use crate::project::ProjectError;

/// Which files an app starts with.
#[derive(Debug, Clone, Default, Args)]
pub struct ProjectArguments {
    /// The app's directory, of which each replica gets a private view [default: the current
    /// directory; `byz run` prefers that of its last successful run]
    #[arg(long, value_name = "DIR")]
    pub(super) project: Option<PathBuf>,
    /// Start each replica in an empty directory instead
    #[arg(long, conflicts_with_all = ["project", "link", "view"])]
    pub(super) no_project: bool,
    /// Use this directory of the project in place instead of copying it, as with `node_modules`;
    /// may be repeated
    #[arg(long, value_name = "DIR")]
    pub(super) link: Vec<PathBuf>,
    /// The app's initial data; recorded when the service is created
    #[arg(long, value_name = "DIR")]
    pub(super) seed_dir: Option<PathBuf>,
    /// How replicas see the project [default: mount, if the kernel allows it]
    #[arg(long, value_enum)]
    pub(super) view: Option<ViewOption>,
    /// The files of which no replica may get a copy.
    #[arg(skip)]
    pub(super) credentials: Vec<PathBuf>,
}

/// `--view`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ViewOption {
    /// At the project's own path, in a mount namespace
    Mount,
    /// In a copy, with project paths in the command and environment rewritten
    Copy,
}

/// The project of an earlier run.
pub(super) enum Earlier {
    Unknown,
    NoProject,
    Project(PathBuf),
}

impl ProjectArguments {
    /// No option, or only `--view copy`.
    pub fn with_copy(in_copy: bool) -> Self {
        Self {
            view: in_copy.then_some(ViewOption::Copy),
            ..Self::default()
        }
    }

    /// The same options, which refuse a project or a seed that has one of these files.
    #[must_use]
    pub fn without(&self, credentials: Vec<PathBuf>) -> Self {
        Self {
            credentials,
            ..self.clone()
        }
    }

    /// The same options, for another command line.
    pub fn words(&self) -> Vec<String> {
        let project = self.project.iter().map(|path| ("--project", path));
        let links = self.link.iter().map(|path| ("--link", path));
        let seed = self.seed_dir.iter().map(|path| ("--seed-dir", path));
        let mut words = Vec::from_iter(self.no_project.then(|| "--no-project".to_owned()));
        for (option, path) in project.chain(links).chain(seed) {
            words.extend([option.to_owned(), path.display().to_string()]);
        }
        if let Some(view) = self.view.and_then(|view| view.to_possible_value()) {
            words.extend(["--view", view.get_name()].map(str::to_owned));
        }
        words
    }

    /// Whether `--view copy` was given.
    pub fn wants_copy(&self) -> bool {
        self.view == Some(ViewOption::Copy)
    }

    /// The directory given with `--project`.
    pub fn directory(&self) -> Option<&Path> {
        self.project.as_deref()
    }

    /// Whether any of these options was given.
    pub fn is_given(&self) -> bool {
        self.no_project || self.view.is_some() || self.first_given().is_some()
    }

    /// The first option given that needs a view, with its value.
    pub fn first_given(&self) -> Option<(&'static str, &Path)> {
        let options = [
            ("--project", self.project.as_ref()),
            ("--seed-dir", self.seed_dir.as_ref()),
            ("--link", self.link.first()),
        ];
        let mut options = options.into_iter();
        options.find_map(|(option, value)| Some((option, value?.as_path())))
    }

    /// Checks that the directories exist, before anything is written.
    pub fn check(&self) -> Result<(), ProjectError> {
        let project = self.project.as_deref();
        project.map_or(Ok(()), |path| existing("--project", path).map(drop))
    }

    /// The project's canonical path. `data` is the canonical path of the data directory.
    pub(super) fn root(
        &self,
        data: &Path,
        earlier: Earlier,
    ) -> Result<Option<PathBuf>, ProjectError> {
        if let Some(given) = &self.project {
            let root = existing("--project", given)?;
            if root.parent().is_none() || root.starts_with(data) {
                let why = "it is the root directory or inside the data directory";
                return Err(refusal("--project", given, why.to_owned()));
            }
            return Ok(Some(root));
        }
        let current = std::env::current_dir().and_then(fs::canonicalize).ok();
        match earlier {
            _ if self.no_project => Ok(None),
            Earlier::NoProject => Ok(None),
            Earlier::Project(root) if root.is_dir() => {
                if current.as_ref() != Some(&root) {
                    let root = root.display();
                    output::note(format_args!(
                        "the project is {root}, as in the last successful run; --project DIR changes it"
                    ));
                }
                Ok(Some(root))
            }
            _ => Ok(current.filter(|current| is_project(current, data))),
        }
    }

    /// The canonical paths of `--link`.
    pub(super) fn linked(&self, root: &Path) -> Result<Vec<PathBuf>, ProjectError> {
        let resolve = |given: &PathBuf| {
            let path = existing("--link", &root.join(given))?;
            if path.starts_with(root) && path != root {
                return Ok(path);
            }
            let why = format!("it is not inside the project, {}", root.display());
            Err(refusal("--link", given, why))
        };
        self.link.iter().map(resolve).collect()
    }
}

/// The canonical path of a directory that an option names.
pub(super) fn existing(option: &'static str, given: &Path) -> Result<PathBuf, ProjectError> {
    match fs::canonicalize(given) {
        Ok(path) if path.is_dir() => Ok(path),
        Ok(_) => Err(refusal(option, given, "it is not a directory".to_owned())),
        Err(error) => Err(refusal(option, given, error.to_string())),
    }
}

/// The paths by which a user names the project: its own, and `$PWD` if that is a link to it.
pub(super) fn spellings(root: &Path) -> Vec<PathBuf> {
    let logical = std::env::var_os("PWD").map(PathBuf::from);
    let is_alias = |path: &PathBuf| fs::canonicalize(path).is_ok_and(|real| real == root);
    let alias = logical.filter(|path| path.is_absolute() && is_alias(path));
    std::iter::once(root.to_owned()).chain(alias).collect()
}

/// Directories that hold much more than one app are projects only when `--project` says so.
fn is_project(current: &Path, data: &Path) -> bool {
    let general = [
        Some(PathBuf::from("/")),
        Some(std::env::temp_dir()),
        std::env::home_dir(),
    ];
    let mut general = general.into_iter().flatten().flat_map(fs::canonicalize);
    if !general.any(|path| path == current) && !current.starts_with(data) {
        return true;
    }
    output::note(format_args!(
        "{} is not treated as a project, so each replica starts in an empty directory; give the app's directory with --project DIR",
        current.display()
    ));
    false
}

fn refusal(option: &'static str, given: &Path, why: String) -> ProjectError {
    ProjectError::Directory {
        option,
        given: given.display().to_string(),
        why,
    }
}
