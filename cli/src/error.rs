//! The error with which a command ends, and the failures that any command can have.
//!
//! A command or a shared group declares its own failures next to its code, and implements
//! [`CommandError`] for them. `?` then converts them to a [`CliError`].

use std::any::Any;
use std::io;
use std::path::PathBuf;

use byzantine_cli_base::files::FileError;
use byzantine_cli_base::files::spool::SpoolError;
#[cfg(target_os = "linux")]
use byzantine_host::app::AppError;
#[cfg(target_os = "linux")]
use byzantine_host::project::ProjectError;
use byzantine_resource::ResourceError;

/// An error that can end a command. Its message gives the cause and the next step.
pub(crate) trait CommandError: std::error::Error + Any + Send + Sync {
    /// 1 failed, 2 wrong use, 3 cannot decide.
    fn exit_code(&self) -> u8 {
        1
    }
}

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    /// A failure whose type belongs to one command, shared group or library.
    #[error("{0}")]
    Specific(Box<dyn CommandError>),
    #[error(
        "cannot start: {source}\n  next: raise the limits on processes and open files (ulimit)"
    )]
    Runtime { source: io::Error },
    #[error(transparent)]
    File(#[from] FileError),
    #[cfg(target_os = "linux")]
    #[error(transparent)]
    Project(#[from] ProjectError),
    #[cfg(target_os = "linux")]
    #[error(transparent)]
    App(#[from] AppError),
    /// A file that the user gave does not hold what the command needs.
    #[error("{why}\n  next: {next}")]
    UnusableFile { why: String, next: &'static str },
    #[error("{0}\n  next: {next}", next = .0.next_step())]
    Spool(#[from] SpoolError),
    #[error("{}: {source}", .path.display())]
    Manifest {
        path: PathBuf,
        source: Box<ResourceError>,
    },
    #[error("{given} says nothing without {missing}\n  next: add {missing}, or remove {given}")]
    Lacks {
        given: &'static str,
        missing: &'static str,
    },
    #[error("{problem}\n  next: {next}")]
    Usage { problem: String, next: &'static str },
    #[error("{option} {given}: {why}\n  next: {next}")]
    Option {
        option: &'static str,
        given: String,
        why: String,
        next: String,
    },
    #[error("{why}\n  next: {next}")]
    Undecided { why: String, next: String },
    #[error(
        "this command requires Linux\n  next: run it in a Linux container, a virtual machine or \
         WSL; the commands for clients and for Kubernetes work here"
    )]
    NeedsLinux,
}

impl CliError {
    /// 1 failed, 2 wrong use, 3 cannot decide.
    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Self::Specific(error) => error.exit_code(),
            Self::File(error) => error.exit_code(),
            #[cfg(target_os = "linux")]
            Self::Project(error) => error.exit_code(),
            #[cfg(target_os = "linux")]
            Self::App(error) => error.exit_code(),
            Self::Runtime { .. } | Self::NeedsLinux => 1,
            Self::Lacks { .. }
            | Self::Usage { .. }
            | Self::Option { .. }
            | Self::Manifest { .. } => 2,
            Self::Spool(_) | Self::UnusableFile { .. } | Self::Undecided { .. } => 3,
        }
    }

    /// Returns the [specific](Self::Specific) error, if its type is `E`.
    pub(crate) fn downcast_ref<E: CommandError>(&self) -> Option<&E> {
        match self {
            Self::Specific(error) => (&**error as &dyn Any).downcast_ref(),
            _ => None,
        }
    }
}

impl<E: CommandError> From<E> for CliError {
    fn from(error: E) -> Self {
        Self::Specific(Box::new(error))
    }
}

#[cfg(target_os = "linux")]
impl CommandError for byzantine_migration::MigrationError {}
#[cfg(target_os = "linux")]
impl CommandError for byzantine_host::credential::CredentialError {
    fn exit_code(&self) -> u8 {
        match self {
            Self::File(error) => error.exit_code(),
            Self::Invalid { .. } => 2,
        }
    }
}
#[cfg(target_os = "linux")]
impl CommandError for byzantine_base::error::SidecarError {}
#[cfg(target_os = "linux")]
impl CommandError for byzantine_maintenance::backup::BackupError {}
#[cfg(target_os = "linux")]
impl CommandError for byzantine_maintenance::recover::RecoveryError {}
#[cfg(target_os = "linux")]
impl CommandError for byzantine_store::keystore::KeystoreError {}
#[cfg(target_os = "linux")]
impl CommandError for byzantine_store::ledger::LedgerError {}
