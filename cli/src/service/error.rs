//! Why a command cannot find a service, or use its data directory.

use std::path::PathBuf;

use byzantine_proof::ProofError;

use crate::error::CommandError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ServiceError {
    #[error("no service found in {}\n  next: {next}", .directory.display())]
    NoData {
        directory: PathBuf,
        next: &'static str,
    },
    #[error("found several services\n  next: choose one with{}", data_options(.directories))]
    SeveralServices { directories: Vec<PathBuf> },
    #[error(
        "no replica responds on its admin port:\n{attempts}\n  next: start the service, and run \
         this again"
    )]
    NoReplica { attempts: String },
    #[error("{} is in use by another `byz run`\n  next: stop that run, or choose another \
             directory with --data and other ports with --port", .directory.display())]
    DataInUse { directory: PathBuf },
    #[error(
        "{shown} was written by release ab6b100\n  next: convert it with `byz migrate --data {shown}`",
        shown = .directory.display()
    )]
    NotMigrated { directory: PathBuf },
    #[error("cannot create the membership: {source}\n  next: check the service's name and size")]
    Membership { source: ProofError },
    #[error(
        "cannot use {}: {why}\n  next: undo the edit, or restore the file from a backup; as a last \
         resort, `byz run --fresh` deletes all data and creates a new service", .path.display()
    )]
    MembershipFile { path: PathBuf, why: String },
}

impl CommandError for ServiceError {
    fn exit_code(&self) -> u8 {
        match self {
            Self::DataInUse { .. }
            | Self::NotMigrated { .. }
            | Self::Membership { .. }
            | Self::MembershipFile { .. } => 1,
            Self::NoData { .. } | Self::SeveralServices { .. } | Self::NoReplica { .. } => 3,
        }
    }
}

fn data_options(directories: &[PathBuf]) -> String {
    let option = |path: &PathBuf| format!("\n    --data {}", path.display());
    let options: Vec<String> = directories.iter().map(option).collect();
    options.concat()
}
