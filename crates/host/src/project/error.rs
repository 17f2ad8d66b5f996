//! Why a project cannot be recorded or copied.

use std::io;
use std::path::PathBuf;

use byzantine_cli_base::files::FileError;
use byzantine_cli_base::output::foreign::line;

/// Why the project's files cannot be given to the replicas.
#[derive(Debug, thiserror::Error)]
pub enum ProjectError {
    /// A file of the project or of a copy cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// An option names a directory that cannot be used.
    #[error("{option} {given}: {why}\n  next: choose another directory")]
    Directory {
        /// The name of the option, as shown to the user.
        option: &'static str,
        /// The value that the user gave.
        given: String,
        /// What makes the directory unusable.
        why: String,
    },
    /// The user asked for `--view mount`, and mounting failed.
    #[error(
        "--view mount: the project cannot be mounted: {source}\n  next: allow unprivileged user \
         namespaces, or use --view copy"
    )]
    Mount {
        /// The error that the operating system reported.
        source: io::Error,
    },
    /// The project exceeds the limit for giving each replica a copy.
    #[error(
        "{} has more than {limit} to copy for each replica; the largest part is {}\n  next: {next}",
        .directory.display(), line(.largest.display())
    )]
    TooLargeToCopy {
        /// The directory that was to be copied.
        directory: PathBuf,
        /// The exceeded limit with its unit, formatted for the message.
        limit: String,
        /// The part of the directory that contributes most.
        largest: PathBuf,
        /// The advice to show to the user.
        next: &'static str,
    },
    /// The restored service needs a project, and this run has none.
    #[error(
        "the service was restored with the files of a project, and this run has no project\n  \
         next: name the app's directory with --project DIR; the files that it lacks come from the \
         backup"
    )]
    RestoredWithoutProject,
    /// An upstream's credential lies in a directory that replicas and backups receive.
    #[error(
        "{} is an upstream's credential, and every replica and backup gets a copy of its \
         directory\n  next: move the file out of {}, and change credential.file in the manifest",
        line(.file.display()), .directory.display()
    )]
    Credential {
        /// The file that holds the credential.
        file: PathBuf,
        /// The copied directory that contains the file.
        directory: PathBuf,
    },
    /// A file that replicas and backups receive has the key of a credential.
    #[error(
        "{} contains the credential in {}, and every replica and backup would get it\n  next: for a \
         new service, put a placeholder in its place: the relay adds the credential. If the service \
         has run with it, leave that file, revoke the key, and write a new one only to {1}",
        line(.file.display()), line(.credential.display())
    )]
    CopiedCredential {
        /// The file that would be copied.
        file: PathBuf,
        /// The credential's own file.
        credential: PathBuf,
    },
}

impl ProjectError {
    /// 2 if the options must change.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::File(error) => error.exit_code(),
            Self::Directory { .. }
            | Self::Credential { .. }
            | Self::CopiedCredential { .. }
            | Self::Mount { .. }
            | Self::TooLargeToCopy { .. }
            | Self::RestoredWithoutProject => 2,
        }
    }
}
