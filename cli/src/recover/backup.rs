//! Makes a data directory of `byz run` from an online backup. Its one survivor has no keys or journal.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use byzantine_sidecar::backup::Unpacked;
use byzantine_sidecar::storage::configurations::Configurations;
use clap::Args;

use super::refusal;
use crate::error::CliError;
use crate::files::{self, read_error, write_error};
use crate::paths::{ReplicaDirectory, SERVICE_FILE};
use crate::{input, output, signals, unpacking};

/// The options that name a backup.
#[derive(Debug, Args)]
pub(super) struct BackupArguments {
    /// Create the data directory from this file of `byz online-backup`
    #[arg(long, value_name = "FILE", requires_all = ["data", "identity", "policy"])]
    backup: Option<PathBuf>,
    /// The file of age-keygen that decrypts the backup
    #[arg(long, value_name = "FILE", requires = "backup")]
    identity: Option<PathBuf>,
    /// The trusted policy, of the backup's epoch or an earlier one
    #[arg(long, value_name = "FILE", requires = "backup")]
    policy: Option<PathBuf>,
}

impl BackupArguments {
    /// Creates `directory` whole or not at all, if a backup is named.
    pub(super) async fn restore(&self, directory: Option<&Path>) -> Result<(), CliError> {
        let (Some(backup), Some(identity), Some(directory)) =
            (&self.backup, &self.identity, directory)
        else {
            return Ok(());
        };
        if !files::is_empty(directory) {
            return Err(refusal(
                format!("{} is not empty", directory.display()),
                "to recover from what it has, which may be newer than the backup, omit --backup; \
                 otherwise name a new directory",
            ));
        }
        let policy = input::read_policy(self.policy.as_deref())?;
        let parent = Path::new(".").join(directory.with_file_name(""));
        let scratch = fs::create_dir_all(&parent).and_then(|()| tempfile::tempdir_in(&parent));
        let scratch = unpacking::Scratch(scratch.map_err(write_error(&parent))?);
        let plain = scratch.0.path().join("backup");
        let unpacked = unpacking::unpack((backup, identity), policy, &plain).await?;
        let service = arrange(&plain, &unpacked)?;
        byzantine_files::rename_durably(&service, directory).map_err(write_error(directory))?;
        output::note(format_args!(
            "the backup is verified and unpacked; to continue later, run `byz recover --data {}`",
            directory.display()
        ));
        // Unpacking has caught the signals, and the rest of a recovery can be interrupted anywhere.
        signals::exit_with_kubectl()
    }
}

/// Moves the replica's files below those of the service, and returns that directory.
fn arrange(plain: &Path, unpacked: &Unpacked) -> Result<PathBuf, CliError> {
    let service = plain.join("shared");
    if !service.join(SERVICE_FILE).exists() {
        return Err(refusal(
            "the backup was not made from the data directory of `byz run`",
            "unpack it with `byz verify-backup --unpack`, and recover as on plain hosts",
        ));
    }
    // It leaves the private directory in which it was unpacked.
    fs::set_permissions(&service, Permissions::from_mode(0o700)).map_err(write_error(&service))?;
    let replica = ReplicaDirectory::of(&service, unpacked.replica.0.into());
    for (from, to) in [
        (plain.join("membership"), service.join("membership")),
        (plain.join("keys"), replica.keys()),
        (plain.join("data"), replica.ledger()),
        (service.join("sidecar.json"), replica.configuration()),
    ] {
        fs::metadata(&from).map_err(read_error(&from))?;
        files::move_over(&from, &to)?;
    }
    let steps = unpacked.chain.steps().iter();
    let recoveries: Vec<_> = steps
        .filter_map(|it| it.proof().recovery_digest())
        .collect();
    Configurations::new(&service).accept(&recoveries)?;
    Ok(service)
}
