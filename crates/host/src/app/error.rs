//! Why an app cannot be started.

use std::io;
use std::path::PathBuf;

use byzantine_cli_base::files::FileError;

use crate::project::ProjectError;

#[derive(Debug, thiserror::Error)]
pub enum AppError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Project(#[from] ProjectError),
    #[error(
        "cannot start: {source}\n  next: raise the limits on processes and open files (ulimit)"
    )]
    Runtime { source: io::Error },
    #[error(
        "nothing to run\n  next: give a manifest (`byz run -f byzantineservice.yaml`) or a \
         command (`byz run -- ./my-service --port {{port}}`)"
    )]
    NothingToRun,
    #[error(
        "the option {flag} has replaced the variable {variable}\n  next: unset the variable, and \
         give {flag} to `byz run`, `byz doctor` and `byz audit`, or set {field} to true"
    )]
    ReplacedVariable {
        field: &'static str,
        flag: &'static str,
        variable: &'static str,
    },
    #[error("command `{program}` not found: it is neither in {} nor on PATH\n  \
             next: {next}", .beside.display())]
    NoProgram {
        program: String,
        beside: PathBuf,
        next: String,
    },
    #[error("`{word}` is {why}, not a program\n  next: {next}")]
    ShellSyntax {
        word: String,
        why: &'static str,
        next: &'static str,
    },
    #[error("{} cannot be executed: {why}\n  next: {next}", .path.display())]
    NotExecutable {
        path: PathBuf,
        why: String,
        next: String,
    },
    #[error(
        "the command contains the unknown placeholder `{{{name}}}`\n  next: use {{port}}, \
             {{replica}} or {{data}}; write {{{{ and }}}} for literal braces"
    )]
    Placeholder { name: String },
    #[error(
        "cannot share {}: {source}\n  next: create it, or correct --shared-path \
         (spec.app.local.sharedPaths); `byz run --no-shared-paths` removes a recorded one",
        byzantine_cli_base::output::foreign::line(.path.display())
    )]
    SharedPath { path: PathBuf, source: io::Error },
    #[error("cannot set up the app's namespaces: {source}\n  next: use --view copy")]
    Mount { source: io::Error },
    #[error(
        "readers need a mount namespace that makes the app's files read-only: {source}\n  next: \
         allow user namespaces (in a container, they need a seccomp profile that permits `unshare`), \
         or run without readers"
    )]
    NoReadOnlyView { source: io::Error },
    #[error("cannot show a reader the app's files: {source}")]
    ReaderView { source: io::Error },
    #[error(
        "the app has stored ~/{} in its private home directory, which it would not get now\n  next: \
         run it as before: with HOME set, where namespaces are allowed, without --view copy, and with \
         --shared-home=false. If the app needs nothing there, remove `home` and `home.used` from \
         each replica's directory",
        .file.display()
    )]
    HomeUnavailable { file: PathBuf },
    #[error("cannot start {what}: {source}\n  next: check the limits on processes and memory")]
    Spawn { what: String, source: io::Error },
    #[error("{what} {how}\n{stderr}  next: {next}")]
    Ended {
        what: String,
        how: String,
        stderr: String,
        next: &'static str,
    },
    #[error(
        "{what} did not listen on port {port} within {}\n{stderr}  next: {next}",
        humantime::format_duration(*.waited)
    )]
    Unhealthy {
        what: String,
        port: u16,
        waited: std::time::Duration,
        stderr: String,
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
