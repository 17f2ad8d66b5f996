//! Unpacks an online backup for a recovery, in which it is a survivor without keys or a journal.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::paths::{ReplicaDirectory, SERVICE_FILE};
use byzantine_cli_base::files::{self, read_error, write_error};
use byzantine_cli_base::output;
use byzantine_host::project::Base;
use byzantine_host::scratch::Scratch;
use byzantine_maintenance::backup::Unpacked;
use byzantine_store::configurations::Configurations;

use super::BackupArguments;
use super::destination::Destination;
use super::host::refusal;
use super::kubernetes::{Recovered, Task, recover_from_backup};
use crate::client::input;
use crate::error::CliError;
use crate::local::unpacking;
use crate::signals;

impl BackupArguments {
    /// Creates the data directory of `byz run`, which holds a service only once it is complete.
    pub(super) async fn restore_into(&self, directory: &Path) -> Result<(), CliError> {
        let destination = Destination::claim(directory)?;
        let (_scratch, plain, unpacked) = self.unpack_in(&destination.workplace()).await?;
        destination.install(&arrange(&plain, &unpacked)?)?;
        output::note(format_args!(
            "the backup is verified and unpacked; if the recovery stops, continue it with `byz recover --data {}`",
            directory.display()
        ));
        // Unpacking has caught the signals, and the rest of a recovery can be interrupted anywhere.
        signals::exit_with_kubectl()
    }

    /// Creates the service on Kubernetes.
    pub(super) async fn restore(&self, task: Task<'_>) -> Result<Recovered, CliError> {
        let (_scratch, plain, unpacked) = self.unpack_in(&std::env::temp_dir()).await?;
        recover_from_backup(task, &plain, &unpacked).await
    }

    /// Returns a private directory below `parent`, and where in it the backup is.
    async fn unpack_in(&self, parent: &Path) -> Result<(Scratch, PathBuf, Unpacked), CliError> {
        let named = self.backup.as_deref().zip(self.identity.as_deref());
        let policy = input::read_policy(self.policy.as_deref())?;
        let scratch = fs::create_dir_all(parent).and_then(|()| {
            let private = Permissions::from_mode(0o700);
            (tempfile::Builder::new().permissions(private)).tempdir_in(parent)
        });
        let scratch = Scratch::new(scratch.map_err(write_error(parent))?);
        let plain = scratch.path().join("backup");
        let unpacked =
            unpacking::unpack(named.expect("clap requires both"), policy, &plain).await?;
        Ok((scratch, plain, unpacked))
    }
}

/// Moves the replica's files below those of the service, and returns that directory.
fn arrange(plain: &Path, unpacked: &Unpacked) -> Result<PathBuf, CliError> {
    let service = plain.join("shared");
    if !service.join(SERVICE_FILE).exists() {
        return Err(refusal(
            "the backup was not made from the data directory of `byz run`",
            "for Kubernetes, give the service's name and -n NAMESPACE instead of --data; for plain \
             hosts, unpack it with `byz verify-backup --unpack`",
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
    Base::mark_restored(&service)?;
    Ok(service)
}
