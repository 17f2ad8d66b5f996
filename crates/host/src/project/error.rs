//! Why a project cannot be recorded or copied.

use std::io;
use std::path::PathBuf;

use byzantine_cli_base::files::FileError;
use byzantine_cli_base::output::foreign::line;

#[derive(Debug, thiserror::Error)]
pub enum ProjectError {
    #[error(transparent)]
    File(#[from] FileError),
    /// An option names a directory that cannot be used.
    #[error("{option} {given}: {why}\n  next: choose another directory")]
    Directory {
        option: &'static str,
        given: String,
        why: String,
    },
    #[error(
        "--view mount: the project cannot be mounted: {source}\n  next: allow unprivileged user \
         namespaces, or use --view copy"
    )]
    Mount { source: io::Error },
    #[error(
        "{} has more than {limit} to copy for each replica; the largest part is {}\n  next: {next}",
        .directory.display(), line(.largest.display())
    )]
    TooLargeToCopy {
        directory: PathBuf,
        limit: String,
        largest: PathBuf,
        next: &'static str,
    },
    #[error(
        "the service was restored with the files of a project, and this run has no project\n  \
         next: name the app's directory with --project DIR; the files that it lacks come from the \
         backup"
    )]
    RestoredWithoutProject,
    #[error(
        "{} is an upstream's credential, and every replica and backup gets a copy of its \
         directory\n  next: move the file out of {}, and change credential.file in the manifest",
        line(.file.display()), .directory.display()
    )]
    Credential { file: PathBuf, directory: PathBuf },
}

impl ProjectError {
    /// 2 if the options must change.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::File(error) => error.exit_code(),
            Self::Directory { .. }
            | Self::Credential { .. }
            | Self::Mount { .. }
            | Self::TooLargeToCopy { .. }
            | Self::RestoredWithoutProject => 2,
        }
    }
}
