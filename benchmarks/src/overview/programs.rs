//! Builds and installs what the selected systems need, before any of them is measured.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_harness::installed::{copy, installed, python_packages};
use byzantine_harness::programs::repository;
use tempfile::TempDir;

use crate::measuring::machine::first_line;
use crate::measuring::{build_go_programs, processes};
use crate::overview::cometbft;
use crate::overview::systems::{App, System};

pub(super) struct Programs {
    go: TempDir,
    /// Its `byz`.
    baseline: Option<PathBuf>,
    /// The app and its virtual environment.
    flask: Option<PathBuf>,
    has_cometbft: bool,
    versions: String,
}

impl Programs {
    /// Only `CometBFT` is optional.
    pub(super) fn prepare(systems: &[System], baseline: Option<&Path>) -> Result<Self, String> {
        let mut programs = Self {
            go: tempfile::tempdir().expect("a temporary directory can be created"),
            baseline: baseline.map(byz_in).transpose()?,
            flask: None,
            has_cometbft: false,
            versions: String::new(),
        };
        if systems.contains(&System::Etcd) {
            programs.add_version(&processes::etcd_version()?);
        }
        build_go_programs(programs.go())?;
        if systems.iter().any(|it| it.app() == App::Flask) {
            let directory = install_flask()?;
            let python = first_line(Command::new(directory.join("bin/python")).arg("--version"));
            programs.add_version(&python.unwrap_or_default().replace(' ', ": "));
            programs.flask = Some(directory);
        }
        if systems.contains(&System::Cometbft) {
            match cometbft::build(programs.go()) {
                Ok(version) => {
                    programs.add_version(&format!("CometBFT: {version}"));
                    programs.has_cometbft = true;
                }
                Err(error) => eprintln!("warning: continuing without CometBFT: {error}"),
            }
        }
        Ok(programs)
    }

    /// The directory of the Go programs.
    pub(super) fn go(&self) -> &Path {
        self.go.path()
    }

    pub(super) const fn has_cometbft(&self) -> bool {
        self.has_cometbft
    }

    pub(super) fn baseline(&self) -> &Path {
        let byz = self.baseline.as_ref();
        byz.expect("the baseline is selected only if it is given")
    }

    /// Its version and commit, or nothing without a baseline.
    pub(super) fn baseline_name(&self) -> String {
        let version = |byz| first_line(Command::new(byz).arg("--version"));
        self.baseline.as_ref().and_then(version).unwrap_or_default()
    }

    /// The command of the Flask app, which listens on `PORT` and keeps its file where it starts.
    pub(super) fn flask(&self) -> Vec<String> {
        let directory = self.flask.as_ref().expect("Flask was installed");
        let script = "exec \"$0/bin/gunicorn\" --no-control-socket --pythonpath \"$0\" \
            --bind \"127.0.0.1:$PORT\" notes:app";
        let words = ["sh", "-c", script, &directory.display().to_string()];
        words.map(String::from).into()
    }

    /// A sentence for each third-party system, each after a space.
    pub(super) fn versions(&self) -> &str {
        &self.versions
    }

    fn add_version(&mut self, version: &str) {
        write!(self.versions, " {version}.").expect("a string can be written");
    }
}

fn byz_in(directory: &Path) -> Result<PathBuf, String> {
    fs::canonicalize(directory.join("byz")).map_err(|error| {
        let directory = directory.display();
        format!("{directory} has no program `byz` ({error}): build it, or use --against-release")
    })
}

/// The app is copied too, so that Python's caches stay out of the repository.
fn install_flask() -> Result<PathBuf, String> {
    let source = repository().join("benchmarks/apps/notes");
    let [requirements, app] = ["requirements.txt", "notes.py"].map(|name| source.join(name));
    let wanted = [&requirements, &app]
        .into_iter()
        .flat_map(fs::read_to_string);
    let directory = installed("benchmark-notes", &wanted.collect::<String>(), |place| {
        eprintln!("installing Flask and gunicorn");
        copy(&source, place)?;
        python_packages(place, &["-r", &requirements.display().to_string()])
    });
    directory.ok_or_else(|| "Flask cannot be installed; --table counter does not need it".into())
}
