//! Generates a replica's secret keys, or loads those that an earlier call generated.

use std::path::Path;

use byzantine_cli_base::files::{self, write_error};
use byzantine_store::keystore::{Keystore, NEXT_KEYS};

use crate::error::CliError;

/// The keys that a rotation gives to the replica whose keys are in `directory`.
pub(crate) fn next_keys(directory: &Path) -> Result<Keystore, CliError> {
    Keystore::load(directory)?;
    load_or_generate(&directory.join(NEXT_KEYS))
}

/// Rule 35: new keys are complete and synced before anyone can learn of them.
pub(crate) fn load_or_generate(directory: &Path) -> Result<Keystore, CliError> {
    if std::fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some()) {
        return Ok(Keystore::load(directory)?);
    }
    let staging = directory.with_extension("new");
    files::remove_all(&staging)?;
    let keys = Keystore::generate(&staging)?;
    byzantine_files::sync_directory(&staging).map_err(write_error(&staging))?;
    files::move_over(&staging, directory)?;
    Ok(keys)
}
