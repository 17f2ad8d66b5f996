//! `byz keygen`: the three secret keys of a replica, or the signing key of a client or a relay.

#[cfg(target_os = "linux")]
mod replica;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use byzantine_cli_base::output::{self, OutputFormat};
use clap::Args;
use serde_json::json;

use crate::client::identity;
use crate::error::CliError;

/// Arguments of `byz keygen`.
#[derive(Debug, Args)]
#[command(after_help = "\
Writes vote.key, cosigner.key and link.key, readable only by their owner. Existing keys are never
overwritten. Generate the keys on the replica's own machine, so that they never have to be copied.

The output holds only public keys. Send it to whoever runs `byz reconfigure propose`.

Examples:
  byz keygen /var/lib/byzantine/keys > r2.pub
  byz keygen --next /var/lib/byzantine/keys > r2.pub
  byz keygen --client ada.pem
  byz keygen --relay relay.pem")]
pub(crate) struct KeygenArguments {
    /// The directory for the keys; created if missing
    #[arg(required_unless_present_any = ["client", "relay"])]
    #[arg(value_parser = byzantine_cli_base::files::named_path())]
    directory: Option<PathBuf>,
    /// Instead, write a client's signing key to this file, for --identity, and print its public key
    #[arg(long, value_name = "FILE", conflicts_with_all = ["directory", "next"])]
    #[arg(value_parser = byzantine_cli_base::files::named_path())]
    client: Option<PathBuf>,
    /// Instead, write the key of `byz relay` to this file, and print its public key, for
    /// spec.outbound.relay.publicKey
    #[arg(long, value_name = "FILE", conflicts_with_all = ["directory", "next", "client"])]
    #[arg(value_parser = byzantine_cli_base::files::named_path())]
    #[allow(clippy::doc_markdown, reason = "this is a help text")]
    relay: Option<PathBuf>,
    /// For the operator's relay: keep a key that exists, and write the public key to this file too
    #[arg(long, value_name = "FILE", requires = "relay", hide = true)]
    report: Option<PathBuf>,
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
    if let Some(file) = &arguments.relay {
        return single_key(arguments, file, "relay");
    }
    match (&arguments.client, &arguments.directory) {
        (Some(file), _) => single_key(arguments, file, "client"),
        #[cfg(target_os = "linux")]
        (None, Some(directory)) => replica::of_replica(arguments, directory),
        #[cfg(not(target_os = "linux"))]
        (None, Some(_)) => Err(CliError::NeedsLinux),
        (None, None) => unreachable!("clap requires one of them"),
    }
}

/// `owner` names the public key in JSON output.
fn single_key(arguments: &KeygenArguments, file: &Path, owner: &str) -> Result<ExitCode, CliError> {
    let secret = if arguments.show || (arguments.report.is_some() && file.exists()) {
        identity::read(file)?
    } else {
        identity::generate(file)?
    };
    let public = secret.public_key().to_base64();
    if let Some(report) = &arguments.report {
        std::fs::write(report, &public).map_err(byzantine_cli_base::files::write_error(report))?;
    }
    match arguments.output {
        OutputFormat::Json => output::print_json(&json!({owner: public})),
        OutputFormat::Text => output::print(public),
    }
    Ok(ExitCode::SUCCESS)
}
