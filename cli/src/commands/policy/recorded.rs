//! The epochs of a service, from the proofs that its replicas keep in the data directory.

use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_cli_base::files::FileError;
use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_proof::{Configuration, Digest, Epochs, MAX_MEMBERS, Policy, Reconfiguration};

use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::membership;

/// Replicas may lag or have a damaged file, so each proof is taken from any that has a valid one.
pub(super) fn epochs(directory: &Path) -> Result<Epochs, CliError> {
    let mut epochs = Epochs::new(Policy::of(&membership::read(directory)?));
    let stores = (0..MAX_MEMBERS).map(|replica| ReplicaDirectory::of(directory, replica).keys());
    let stores: Vec<PathBuf> = stores.map(|keys| keys.join("configurations")).collect();
    let recoveries = directory.join("recoveries");
    for number in 0_u64.. {
        let copies = stores.iter().map(|store| store.join(number.to_string()));
        let mut outcome = None;
        for path in copies.filter(|path| path.exists()) {
            if outcome
                .insert(step(&mut epochs, &path, &recoveries))
                .is_ok()
            {
                break;
            }
        }
        let Some(outcome) = outcome else { break };
        outcome?;
    }
    Ok(epochs)
}

/// Not every reconfiguration ends an epoch.
fn step(epochs: &mut Epochs, path: &Path, recoveries: &Path) -> Result<(), CliError> {
    let damaged = |why: &dyn ToString| FileError::DamagedData {
        path: path.to_owned(),
        why: why.to_string(),
    };
    let text = files::read_text(path)?;
    let proof = Reconfiguration::parse(&text).map_err(|it| damaged(&it))?;
    if let Some(digest) = proof.recovery_digest() {
        check_listed(digest, recoveries)?;
        epochs.accept(digest);
    } else {
        proof.verify(epochs.current()).map_err(|it| damaged(&it))?;
    }
    let next = Configuration::parse(proof.text()).map_err(|it| damaged(&it))?;
    if next.membership().origin() != epochs.current().origin() {
        epochs.extend(&text).map_err(|it| damaged(&it))?;
    }
    Ok(())
}

/// No quorum signs a recovery, so only the list that `byz recover` keeps makes one valid.
fn check_listed(digest: Digest, recoveries: &Path) -> Result<(), CliError> {
    let text = std::fs::read_to_string(recoveries).unwrap_or_default();
    let mut listed = text.split_whitespace().filter_map(Digest::from_hex);
    if listed.any(|it| it == digest) {
        return Ok(());
    }
    let file = recoveries.display();
    Err(failure(
        format_args!("a replica has the recovery {digest}, which {file} does not list"),
        format_args!("if `byz recover` printed this digest, add it to {file} as a line"),
    ))
}
