//! The three secret keys of a replica.

use std::path::Path;
use std::process::ExitCode;

use byzantine_cli_base::files;
use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_proof::ReplicaId;
use byzantine_store::keystore::{Keystore, NEXT_KEYS};
use serde_json::json;

use super::KeygenArguments;
use crate::error::CliError;
use crate::local::replica_keys::next_keys;
use crate::service::projects;

pub(super) fn of_replica(arguments: &KeygenArguments, given: &Path) -> Result<ExitCode, CliError> {
    let (keys, directory) = if arguments.next {
        (next_keys(given)?, given.join(NEXT_KEYS))
    } else if arguments.show {
        (Keystore::load(given)?, given.to_owned())
    } else {
        (generate(given)?, given.to_owned())
    };
    let member = keys.member(ReplicaId(0));
    let (vote, cosigner) = (member.vote.to_base64(), member.cosigner.to_base64());
    let link = member.link.to_base64();
    match arguments.output {
        OutputFormat::Json => {
            output::print_json(&json!({"vote": vote, "cosigner": cosigner, "link": link}));
        }
        OutputFormat::Text => output::print(format_args!(
            "public keys for the membership (the secret keys are in {}):\n\
             vote      {vote}\ncosigner  {cosigner}\nlink      {link}",
            directory.display()
        )),
    }
    Ok(ExitCode::SUCCESS)
}

fn generate(directory: &Path) -> Result<Keystore, CliError> {
    projects::refuse_inside(directory, "the keys", None)?;
    // Git must go on seeing the user's own files.
    let is_ours = files::is_empty(directory);
    let keys = Keystore::generate(directory)?;
    if is_ours {
        files::ignore_in_git(directory)?;
    }
    Ok(keys)
}
