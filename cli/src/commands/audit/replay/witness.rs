//! A checkpoint that a client has seen. A provider may show its auditor another log than its clients.

use std::path::Path;

use byzantine_cli_base::files;
use byzantine_evidence::Trust;
use byzantine_proof::{Chain, Checkpoint, Configuration, SignedNote};

use super::outcome::{Cause, Stop};
use crate::error::CliError;

/// The checkpoint in a file, if enough members of one of the service's epochs have signed it.
pub(super) fn read(path: &Path, chain: &Chain) -> Result<Checkpoint, Stop> {
    let refused = |why: String| CliError::Option {
        option: "--checkpoint",
        given: path.display().to_string(),
        why,
        next: "give the file that `byz call --checkpoint` wrote for this service".to_owned(),
    };
    let note = SignedNote::parse(&byzantine_cli_base::files::pasted::text(&files::read(
        path,
    )?));
    let note = note.map_err(|error| refused(error.to_string()))?;
    let mut memberships = chain.configurations().map(Configuration::membership);
    let Some(membership) = memberships.find(|it| *it.origin() == note.checkpoint.origin) else {
        let origin = &note.checkpoint.origin;
        let why = format!("the checkpoint is of {origin}, an epoch that this ledger does not have");
        let next = "check that it is of this service; then audit another gateway or replica";
        return Err(Stop::undecided(Cause::ShortLedger, why, next));
    };
    if Trust::new(membership.clone()).certifier(&note).is_err() {
        return Err(refused("too few members have signed it".to_owned()).into());
    }
    Ok(note.checkpoint)
}

pub(super) fn unreached(size: u64) -> Stop {
    let why = format!("the ledger ends before the client's checkpoint, which has {size} leaves");
    let next = "audit another gateway or replica; a service that shows none has dropped responses";
    Stop::undecided(Cause::ShortLedger, why, next)
}
