//! How an app is started, under `byz run`, `byz doctor`, `byz audit --replay` and `byz bench`.
//!
//! [`AppLaunch`] builds the command line of a [guard](super::guard), which mounts the project copy
//! and then starts the app. The app gets:
//!
//! - its command, with `{port}`, `{replica}` and `{data}` filled in, where the port is the
//!   [shared one](super::shared_port) if possible;
//! - the project copy as its working directory;
//! - the [process id and home directory](super::identity) that all replicas' apps have, if possible;
//! - no write access beyond its own files and the shared paths, if possible;
//! - these variables, of which later ones win: `PYTHONUNBUFFERED`, those that `byz` inherited, the
//!   manifest's, `PORT` and `BYZANTINE_REPLICA`, and those of the preloaded library.
//!
//! A [reader](super::reader) gets the same, with a page and a temporary directory of its own.
//!
//! Paths in all of these are rewritten to those by which the app reaches its own files. An app's
//! responses may depend on any of this, so a change can break the replay of existing services.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use byzantine_behavior::{Feature, LibraryVersion};
use byzantine_cli_base::files::paths::ReplicaDirectory;

use super::command::{Template, Values};
use super::control::Control;
use super::process::Launch;
use super::reader::{self, ReaderFiles};
use super::refusals::{Refusals, Table};
use super::renewal::TEMPORARY;
use super::saving::Saving;
use super::shared_port::{SHARED_PORT, SharedPort};
use super::{AppError, identity, launcher, write_log};
use crate::console::Label;
use crate::executable;
use crate::project::{Confinement, ProjectCopy, ReadOnlyView};

const PID_FILE: &str = "app.pid";

/// Without it, Python holds back what it prints to a pipe, and loses that at SIGTERM.
const UNBUFFERED: &str = "PYTHONUNBUFFERED";

/// Environment variables, by name.
pub type Variables = Vec<(String, String)>;

/// Where an app's files, its log and its process id are kept.
#[derive(Clone, Copy)]
pub enum Workspace<'a> {
    /// In the replica's private copy of the project.
    Project(&'a ProjectCopy),
    /// Without a project copy, as in a service of behavior version 1.
    Legacy(&'a ReplicaDirectory),
}

/// The files through which an unmodified app gets the agreed time and randomness.
#[derive(Clone)]
pub struct Preload {
    /// The shared library that is loaded into the app's processes.
    pub library: PathBuf,
    /// The file through which the sidecar passes time and randomness to the library.
    pub page: PathBuf,
    /// The library of the app's version.
    pub behavior: LibraryVersion,
}

/// Builds the [`Launch`] of an app.
#[allow(clippy::struct_excessive_bools, reason = "independent options")]
pub struct AppLaunch<'a> {
    command: &'a Template,
    workspace: Workspace<'a>,
    replica: usize,
    port: u16,
    name: String,
    variables: &'a [(String, String)],
    preload: Option<Preload>,
    behavior: LibraryVersion,
    has_restart_points: bool,
    stop_grace: Option<Duration>,
    is_durable: bool,
    spares_home: bool,
    may_confine: bool,
    replay_label: Option<Label>,
    reader: Option<ReaderFiles>,
}

impl<'a> AppLaunch<'a> {
    /// An app with its own time and randomness, which is to listen on `port`.
    pub fn new(command: &'a Template, workspace: Workspace<'a>, replica: usize, port: u16) -> Self {
        Self {
            command,
            workspace,
            replica,
            port,
            name: "the app".to_owned(),
            variables: &[],
            preload: None,
            behavior: LibraryVersion::LATEST,
            has_restart_points: false,
            stop_grace: None,
            is_durable: false,
            spares_home: false,
            may_confine: true,
            replay_label: None,
            reader: None,
        }
    }

    /// Sets what messages call the app.
    #[must_use]
    pub fn name(self, name: String) -> Self {
        Self { name, ..self }
    }

    /// Sets the variables of the manifest.
    #[must_use]
    pub fn variables(self, variables: &'a [(String, String)]) -> Self {
        Self { variables, ..self }
    }

    /// Sets the library of the app's version, if it is not the latest.
    #[must_use]
    pub fn behavior(self, behavior: LibraryVersion) -> Self {
        Self { behavior, ..self }
    }

    /// Provides the agreed time and randomness.
    #[must_use]
    pub fn preload(self, preload: Option<Preload>) -> Self {
        Self { preload, ..self }
    }

    /// Lets a `Directory` app be stopped at restart points; see [`Control`].
    #[must_use]
    pub fn restart_points(self, has_restart_points: bool) -> Self {
        Self {
            has_restart_points,
            ..self
        }
    }

    /// Gives the `Directory` app of a replica this long to save if `byz` is killed; see [`Saving`].
    #[must_use]
    pub fn stop_grace(self, stop_grace: Option<Duration>) -> Self {
        Self { stop_grace, ..self }
    }

    /// Says that the app's own files must survive a crash, as those of a `Durable` app must.
    #[must_use]
    pub fn durable(self, is_durable: bool) -> Self {
        Self { is_durable, ..self }
    }

    /// Gives it a private home directory even without the agreed time and randomness, because the
    /// user's own is what the replicas of a service start from.
    #[must_use]
    pub fn sparing_home(self, spares_home: bool) -> Self {
        Self {
            spares_home,
            ..self
        }
    }

    /// Says whether the version that it stands for has [`Feature::ReadOnlyOutside`].
    #[must_use]
    pub fn confining(self, may_confine: bool) -> Self {
        Self {
            may_confine,
            ..self
        }
    }

    /// Lets its sidecar mark which request each line of its output belongs to.
    #[must_use]
    pub fn marking_output(self) -> Self {
        let replay_label = Some(Label::new(self.replica, "replay"));
        Self {
            replay_label,
            ..self
        }
    }

    /// Makes it a reader of the app that the same builder starts without this call. That app must be
    /// running whenever the reader starts.
    #[must_use]
    pub fn reader(self, files: &ReaderFiles) -> Self {
        let reader = Some(files.clone());
        Self { reader, ..self }
    }

    /// Also empties the main process's write log.
    pub fn build(self) -> Result<Launch, AppError> {
        let mut launch = self.build_with(self.port)?;
        if self.has_one_identity() {
            let mut shared = self.build_with(SHARED_PORT)?;
            shared.environment.push(SharedPort::variable(self.port));
            let (directory, fallback) = (self.own_directory(), self.command.port_fallback());
            let port = SharedPort::new(self.port, &directory.0, fallback);
            launch.shared_port = Some((Arc::new(shared), port));
        }
        Ok(launch)
    }

    /// Where the log and the process id are kept.
    fn own_directory(&self) -> ReplicaDirectory {
        match &self.reader {
            Some(files) => files.directory().clone(),
            None => self.workspace.directory(),
        }
    }

    fn has_one_identity(&self) -> bool {
        (self.preload.as_ref()).is_some_and(|it| it.behavior.has(Feature::AgreedMachine))
    }

    fn is_confined(&self) -> bool {
        self.may_confine
            && self.behavior.has(Feature::ReadOnlyOutside)
            && matches!(self.workspace, Workspace::Project(copy) if identity::can_confine(copy))
    }

    /// A confined app could otherwise not even fill a cache there.
    fn wants_private_home(&self) -> bool {
        self.has_one_identity() || self.spares_home || self.is_confined()
    }

    fn confinement(&self, copy: &ProjectCopy) -> Result<OsString, AppError> {
        let reached = |path: &Path| PathBuf::from(self.workspace.path(path));
        let (directory, opt_outs) = (self.workspace.directory(), self.command.opt_outs());
        // The user may have linked these two to other disks.
        let mut own = vec![reached(&directory.app()), reached(&directory.ledger())];
        own.extend(identity::private_home(copy, opt_outs));
        own.push(copy.seen_working_directory());
        let confinement = Confinement {
            replica: reached(&directory.0),
            own,
            shared: opt_outs.shared_paths(copy.project())?,
        };
        let option = confinement.option();
        Ok(option.map_err(|source| AppError::Mount { source })?.into())
    }

    /// A reader's refusals are those of its read-only view.
    fn refusals(&self) -> Refusals {
        match &self.preload {
            _ if self.reader.is_some() || !self.is_confined() => Refusals::Unwatched,
            Some(preload) => Refusals::Recorded(Table::beside(&preload.page)),
            None => Refusals::Printed,
        }
    }

    /// `port` is the one that the app sees.
    fn build_with(&self, port: u16) -> Result<Launch, AppError> {
        let directory = self.workspace.directory();
        let mut arguments = vec!["guard".into()];
        arguments.extend(match &self.reader {
            Some(files) => self.reader_options(files)?,
            None => self.guard_options(&directory)?,
        });
        if let Some(preload) = &self.preload {
            arguments.push(format!("--behavior={}", preload.behavior.number()).into());
        }
        arguments.push("--".into());
        arguments.extend(self.command_line(&directory, port)?);
        let role = self.reader.as_ref().map(ReaderFiles::name);
        let role = role.unwrap_or_else(|| "app".to_owned());
        Ok(Launch {
            label: Label::new(self.replica, &role),
            program: executable::path(),
            arguments,
            environment: self.environment(port),
            directory: match self.workspace {
                Workspace::Project(copy) => copy.working_directory(),
                Workspace::Legacy(directory) => directory.app(),
            },
            log: self.own_directory().0.join("app.log"),
            replay_label: self.replay_label.clone(),
            log_only: &[],
            what: self.name.clone(),
            shared_port: None,
            refusals: self.refusals(),
        })
    }

    fn guard_options(&self, directory: &ReplicaDirectory) -> Result<Vec<OsString>, AppError> {
        let (workspace, mut options) = (self.workspace, Vec::new());
        if self.has_restart_points {
            options.extend([
                "--lock".into(),
                workspace.path(Control::of(directory).lock()),
            ]);
        }
        let saving = self.stop_grace.map(|grace| Saving {
            ledger: workspace.path(&directory.ledger()).into(),
            replica: workspace.path(&directory.0).into(),
            grace,
        });
        options.extend(saving.as_ref().and_then(Saving::option));
        // The guard passes these on to the app, and does not get them itself.
        let mut app_only = self.preload_variables(None);
        if let Workspace::Project(copy) = workspace {
            let mounts = copy.mounts().map(|mounts| mounts.arguments());
            options.extend(mounts.into_iter().flatten().map(OsString::from));
            if self.has_one_identity() {
                options.extend(identity::pid_option(copy, self.command.opt_outs()));
                options.extend(self.is_durable.then(|| "--durable".into()));
            }
            if self.wants_private_home() {
                let replica = workspace.path(copy.directory());
                options.extend(identity::home_options(
                    copy,
                    self.command.opt_outs(),
                    replica.as_ref(),
                    self.is_durable,
                ));
            }
            if self.is_confined() {
                options.push(self.confinement(copy)?);
            }
            app_only.push(write_log::create(copy.directory())?);
        }
        options.extend(self.process_options(directory, app_only));
        Ok(options)
    }

    fn reader_options(&self, files: &ReaderFiles) -> Result<Vec<OsString>, AppError> {
        let (workspace, replica, seen) = (self.workspace, self.workspace.directory(), files.seen());
        let reached = |path: &Path| PathBuf::from(workspace.path(path));
        let mut options = vec!["--expendable".into(), "--lock".into()];
        options.push(workspace.path(Control::of(&seen).lock()));
        let (mut state, mut working) = (Vec::new(), replica.app());
        if let Workspace::Project(copy) = workspace {
            if self.has_one_identity() {
                options.extend(identity::pid_option(copy, self.command.opt_outs()));
            }
            if self.wants_private_home() {
                state.extend(identity::private_home(copy, self.command.opt_outs()));
            }
            working = copy.seen_working_directory();
        }
        state.extend([working.clone(), reached(&replica.0)]);
        let view = ReadOnlyView {
            main: Some(replica.0.join(PID_FILE)),
            state,
            own: reached(&files.directory().0),
            working,
        };
        let view = view.option();
        options.push(
            view.map_err(|source| AppError::ReaderView { source })?
                .into(),
        );
        let mut app_only = self.preload_variables(Some(&seen.page()));
        let temporary = seen.0.join(TEMPORARY).display().to_string();
        app_only.push(("TMPDIR".to_owned(), temporary));
        app_only.push((reader::VARIABLE.to_owned(), "1".to_owned()));
        options.extend(self.process_options(&seen, app_only));
        Ok(options)
    }

    fn process_options(&self, directory: &ReplicaDirectory, app_only: Variables) -> Vec<OsString> {
        let workspace = self.workspace;
        let pid_file = workspace.path(&directory.0.join(PID_FILE));
        let mut options = vec!["--pid-file".into(), pid_file];
        for (name, value) in app_only {
            let variable = workspace.text(&format!("{name}={value}"));
            options.extend(["--variable".into(), variable.into()]);
        }
        options
    }

    fn command_line(
        &self,
        directory: &ReplicaDirectory,
        port: u16,
    ) -> Result<Vec<OsString>, AppError> {
        let values = Values {
            port,
            replica: self.replica,
            data: &directory.app(),
        };
        let mut words = vec![self.workspace.path(self.command.program())];
        for argument in self.command.arguments(&values)? {
            words.push(self.workspace.text(&argument).into());
        }
        Ok(words)
    }

    /// What the guard and the app get in addition to, or in place of, the inherited variables.
    fn environment(&self, port: u16) -> Variables {
        let mut all = match self.workspace {
            Workspace::Project(copy) => copy.environment(),
            Workspace::Legacy(_) => Vec::new(),
        };
        if self.behavior.has(Feature::UnbufferedPython) && std::env::var_os(UNBUFFERED).is_none() {
            all.push((UNBUFFERED.to_owned(), "1".to_owned()));
        }
        for (name, value) in self.variables {
            all.push((name.clone(), self.workspace.text(value)));
        }
        all.push(("PORT".to_owned(), port.to_string()));
        all.push(("BYZANTINE_REPLICA".to_owned(), self.replica.to_string()));
        all
    }

    /// The manifest's variables win over the library's, except that `LD_PRELOAD` is extended.
    fn preload_variables(&self, other_page: Option<&Path>) -> Variables {
        const LD_PRELOAD: &str = "LD_PRELOAD";
        let Some(Preload {
            library,
            page,
            behavior,
        }) = &self.preload
        else {
            return Vec::new();
        };
        let page = other_page.unwrap_or(page);
        let given = |name: &str| self.variables.iter().find(|(own, _)| own == name);
        let others = given(LD_PRELOAD).map(|(_, value)| value.clone());
        let others = others.or_else(|| std::env::var(LD_PRELOAD).ok());
        let mut all = byzantine_determinism::environment(library, page, others.as_deref());
        // All replicas now draw the same random file names, which must not meet in one directory.
        all.push((
            "TMPDIR",
            page.with_file_name(TEMPORARY).display().to_string(),
        ));
        all.retain(|(name, _)| *name == LD_PRELOAD || given(name).is_none());
        let all = all
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value));
        let launcher = behavior
            .has(Feature::Launcher)
            .then(|| launcher::variable(page));
        all.chain(launcher).collect()
    }
}

impl Workspace<'_> {
    fn directory(self) -> ReplicaDirectory {
        match self {
            Self::Project(copy) => ReplicaDirectory(copy.directory().to_owned()),
            Self::Legacy(directory) => directory.clone(),
        }
    }

    /// An argument or a variable, with its paths as the app reaches them.
    fn text(self, text: &str) -> String {
        match self {
            Self::Project(copy) => copy.translate(text),
            Self::Legacy(_) => text.to_owned(),
        }
    }

    fn path(self, path: &Path) -> OsString {
        let translated = path.to_str().map(|text| self.text(text).into());
        translated.unwrap_or_else(|| path.into())
    }
}
