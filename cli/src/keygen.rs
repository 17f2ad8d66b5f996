//! `byz keygen`: the three secret keys of a replica, or the signing key of a client.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use byzantine_proof::ReplicaId;
use byzantine_sidecar::keystore::{Keystore, NEXT_KEYS};
use clap::Args;
use serde_json::json;

use crate::error::CliError;
use crate::output::{self, OutputFormat};
use crate::{files, identity, removal};

/// Arguments of `byz keygen`.
#[derive(Debug, Args)]
#[command(after_help = "\
Writes vote.key, cosigner.key and link.key, readable only by their owner. Existing keys are never
overwritten. Generate the keys on the replica's own machine, so that they never have to be copied.

The output holds only public keys. Send it to whoever runs `byz reconfigure propose`.

Examples:
  byz keygen /var/lib/byzantine/keys > r2.pub
  byz keygen --next /var/lib/byzantine/keys > r2.pub
  byz keygen --client ada.pem")]
pub(crate) struct KeygenArguments {
    /// The directory for the keys; created if missing
    #[arg(required_unless_present = "client")]
    directory: Option<PathBuf>,
    /// Instead, write a client's signing key to this file, for --identity, and print its public key
    #[arg(long, value_name = "FILE", conflicts_with_all = ["directory", "next"])]
    client: Option<PathBuf>,
    /// Generate the keys that replace those in the directory once a reconfiguration lists them;
    /// if they exist already, print them again
    #[arg(long, conflicts_with = "show")]
    next: bool,
    /// Print the public keys of the existing keys instead
    #[arg(long)]
    show: bool,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
}

pub(crate) fn execute(arguments: &KeygenArguments) -> Result<ExitCode, CliError> {
    match (&arguments.client, &arguments.directory) {
        (Some(file), _) => of_client(arguments, file),
        (None, Some(directory)) => of_replica(arguments, directory),
        (None, None) => unreachable!("clap requires one of them"),
    }
}

fn of_client(arguments: &KeygenArguments, file: &Path) -> Result<ExitCode, CliError> {
    let secret = if arguments.show {
        identity::read(file)?
    } else {
        identity::generate(file)?
    };
    let client = secret.public_key().to_base64();
    match arguments.output {
        OutputFormat::Json => output::print_json(&json!({"client": client})),
        OutputFormat::Text => output::print(client),
    }
    Ok(ExitCode::SUCCESS)
}

fn of_replica(arguments: &KeygenArguments, given: &Path) -> Result<ExitCode, CliError> {
    let (keys, directory) = if arguments.next {
        (next_keys(given)?, given.join(NEXT_KEYS))
    } else if arguments.show {
        (Keystore::load(given)?, given.to_owned())
    } else {
        (Keystore::generate(given)?, given.to_owned())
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
    removal::remove(&staging)?;
    let keys = Keystore::generate(&staging)?;
    let synced = File::open(&staging).and_then(|it| it.sync_all());
    synced.map_err(|source| CliError::Write {
        path: staging.clone(),
        source,
    })?;
    files::move_over(&staging, directory).map(|()| keys)
}
