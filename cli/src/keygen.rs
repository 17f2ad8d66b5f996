//! `byz keygen`: the three secret keys of a replica.

use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_proof::ReplicaId;
use byzantine_sidecar::keystore::Keystore;
use clap::Args;
use serde_json::json;

use crate::error::CliError;
use crate::output::{self, OutputFormat};

/// Arguments of `byz keygen`.
#[derive(Debug, Args)]
#[command(after_help = "\
Writes vote.key, cosigner.key and link.key, readable only by their owner. Existing keys are never
overwritten. Generate the keys on the replica's own machine, so that they never have to be copied.

Example:
  byz keygen /var/lib/byzantine/keys")]
pub(crate) struct KeygenArguments {
    /// The directory for the keys; created if missing
    directory: PathBuf,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
}

pub(crate) fn execute(arguments: &KeygenArguments) -> Result<ExitCode, CliError> {
    let member = Keystore::generate(&arguments.directory)?.member(ReplicaId(0));
    let (vote, cosigner) = (member.vote.to_base64(), member.cosigner.to_base64());
    let link = member.link.to_base64();
    match arguments.output {
        OutputFormat::Json => {
            output::print_json(&json!({"vote": vote, "cosigner": cosigner, "link": link}));
        }
        OutputFormat::Text => output::print(format_args!(
            "public keys for the membership (the secret keys are in {}):\n\
             vote      {vote}\ncosigner  {cosigner}\nlink      {link}",
            arguments.directory.display()
        )),
    }
    Ok(ExitCode::SUCCESS)
}
