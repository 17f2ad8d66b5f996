//! Why an app cannot be started.

use std::io;
use std::path::PathBuf;

use byzantine_cli_base::files::FileError;

use crate::project::ProjectError;

/// Why an app or a related process cannot be started or has failed.
#[derive(Debug, thiserror::Error)]
pub enum AppError {
    /// A file that the start needs cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// The project cannot be recorded, mounted or copied.
    #[error(transparent)]
    Project(#[from] ProjectError),
    /// The operating system refused a basic resource, such as a thread or a socket.
    #[error(
        "cannot start: {source}\n  next: raise the limits on processes and open files (ulimit)"
    )]
    Runtime {
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// The user gave neither a manifest nor a command.
    #[error(
        "nothing to run\n  next: give a manifest (`byz run -f byzantineservice.yaml`) or a \
         command (`byz run -- ./my-service --port {{port}}`)"
    )]
    NothingToRun,
    /// An environment variable is set that an option has replaced.
    #[error(
        "the option {flag} has replaced the variable {variable}\n  next: unset the variable, and \
         give {flag} to `byz run`, `byz doctor` and `byz audit`, or set {field} to true"
    )]
    ReplacedVariable {
        /// The manifest field to set instead.
        field: &'static str,
        /// The command-line option to give instead.
        flag: &'static str,
        /// The name of the obsolete environment variable.
        variable: &'static str,
    },
    #[error("command `{program}` not found: it is neither in {} nor on PATH\n  \
             next: {next}", .beside.display())]
    /// The program of the app's command was not found.
    NoProgram {
        /// The program as the command names it.
        program: String,
        /// The directory that was searched besides `PATH`.
        beside: PathBuf,
        /// The advice to show to the user.
        next: String,
    },
    /// The command has shell syntax where a program is expected.
    #[error("`{word}` is {why}, not a program\n  next: {next}")]
    ShellSyntax {
        /// The offending word of the command.
        word: String,
        /// What kind of shell syntax the word is.
        why: &'static str,
        /// The advice to show to the user.
        next: &'static str,
    },
    /// The program exists, but cannot be run.
    #[error("{} cannot be executed: {why}\n  next: {next}", .path.display())]
    NotExecutable {
        /// Where the program was found.
        path: PathBuf,
        /// What keeps the file from being executed.
        why: String,
        /// The advice to show to the user.
        next: String,
    },
    /// The command has a placeholder that `byz` does not know.
    #[error(
        "the command contains the unknown placeholder `{{{name}}}`\n  next: use {{port}}, \
             {{replica}} or {{data}}; write {{{{ and }}}} for literal braces"
    )]
    Placeholder {
        /// The text between the braces.
        name: String,
    },
    /// A path that the app may write outside its project cannot be used.
    #[error(
        "cannot share {}: {source}\n  next: create it, or correct --shared-path \
         (spec.app.local.sharedPaths); `byz run --no-shared-paths` removes a recorded one",
        byzantine_cli_base::output::foreign::line(.path.display())
    )]
    SharedPath {
        /// The path that was to be shared.
        path: PathBuf,
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// The namespaces or mounts for the app cannot be set up.
    #[error("cannot set up the app's namespaces: {source}\n  next: use --view copy")]
    Mount {
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// This machine allows no mount namespace, which readers need.
    #[error(
        "readers need a mount namespace that makes the app's files read-only: {source}\n  next: \
         allow user namespaces (in a container, they need a seccomp profile that permits `unshare`), \
         or run without readers"
    )]
    NoReadOnlyView {
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// A reader's read-only view of the app's files cannot be set up.
    #[error("cannot show a reader the app's files: {source}")]
    ReaderView {
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// The app has data in a private home directory that this run cannot provide.
    #[error(
        "the app has stored ~/{} in its private home directory, which it would not get now\n  next: \
         run it as before: with HOME set, where namespaces are allowed, without --view copy, and with \
         --shared-home=false. If the app needs nothing there, remove `home` and `home.used` from \
         each replica's directory",
        .file.display()
    )]
    HomeUnavailable {
        /// A stored file, relative to that home directory.
        file: PathBuf,
    },
    /// The operating system did not start a process.
    #[error("cannot start {what}: {source}\n  next: {}", match source.kind() {
        io::ErrorKind::NotFound => "check that its program and its directory still exist. A new \
                                    start of `byz run` creates a replica's missing directories",
        _ => "check the limits on processes and memory",
    })]
    Spawn {
        /// Names the process in the message, such as `the app of replica 2`.
        what: String,
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// A process ended while it was still needed.
    #[error("{what} {how}\n{stderr}  next: {next}")]
    Ended {
        /// Names the process in the message, such as `the app of replica 2`.
        what: String,
        /// How the process ended, as a phrase that follows `what`.
        how: String,
        /// The last lines of the process's error output, formatted for the message.
        stderr: String,
        /// The advice to show to the user.
        next: &'static str,
    },
    /// A process did not listen on its port in time.
    #[error(
        "{what} did not listen on port {port} within {}\n{stderr}  next: {next}",
        humantime::format_duration(*.waited)
    )]
    Unhealthy {
        /// Names the process in the message, such as `the app of replica 2`.
        what: String,
        /// The TCP port on which the process was expected to listen.
        port: u16,
        /// How long the process was given.
        waited: std::time::Duration,
        /// The last lines of the process's error output, formatted for the message.
        stderr: String,
        /// The advice to show to the user.
        next: &'static str,
    },
}

impl AppError {
    /// 2 if the command must change, and 1 if the app failed.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::File(error) => error.exit_code(),
            Self::Project(error) => error.exit_code(),
            Self::NothingToRun
            | Self::ReplacedVariable { .. }
            | Self::NoProgram { .. }
            | Self::ShellSyntax { .. }
            | Self::NotExecutable { .. }
            | Self::SharedPath { .. }
            | Self::Placeholder { .. } => 2,
            Self::Runtime { .. }
            | Self::Mount { .. }
            | Self::NoReadOnlyView { .. }
            | Self::ReaderView { .. }
            | Self::HomeUnavailable { .. }
            | Self::Spawn { .. }
            | Self::Ended { .. }
            | Self::Unhealthy { .. } => 1,
        }
    }
}
