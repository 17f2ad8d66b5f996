//! `byz evidence`: verifies an evidence file offline.

use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_cli_base::files;
use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_evidence::{Evidence, MAX_EVIDENCE_BYTES, Trust, Verdict, VerifyError};
use clap::Args;
use serde_json::json;

use crate::client::error::ClientError;
use crate::error::CliError;
use crate::service::membership;

/// Arguments of `byz evidence`.
#[derive(Debug, Args)]
#[command(after_help = "\
The file may come from anyone. The membership must come from the service's administrator, like a
policy. Exit code 0 means that the file proves a fault, 1 that it does not, and 3 that it is
unreadable or concerns keys that the membership does not list.

Examples:
  curl -O http://127.0.0.1:15090/.well-known/byzantine/evidence/replica-0-epoch-0.evidence
  byz evidence --membership .byzantine/wallet/membership replica-0-epoch-0.evidence")]
pub(crate) struct EvidenceArguments {
    /// The evidence file, or - for standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The trusted membership of the service
    #[arg(long, value_name = "FILE")]
    membership: PathBuf,
    /// Reconfiguration proofs that lead to later memberships, as `byz call` stores them beside its
    /// policy
    #[arg(long, value_name = "FILE")]
    epochs: Option<PathBuf>,
    /// The digest of a recovery among those proofs, from the operator; may be repeated
    #[arg(long, value_name = "DIGEST", requires = "epochs", value_parser = crate::client::input::parse_digest)]
    accept_recovery: Vec<byzantine_proof::Digest>,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
}

pub(crate) fn execute(arguments: &EvidenceArguments) -> Result<ExitCode, CliError> {
    let (path, format) = (&arguments.file, arguments.output);
    let bytes = files::read_start(path, MAX_EVIDENCE_BYTES as u64 + 1)?;
    let restored = |error| {
        Evidence::parse(byzantine_cli_base::files::pasted::text(&bytes).as_bytes()).or(Err(error))
    };
    let evidence =
        Evidence::parse(&bytes)
            .or_else(restored)
            .map_err(|error| CliError::UnusableFile {
                why: format!("{} is not an evidence file: {error}", path.display()),
                next: "get the file again, unchanged; a gateway lists its files at \
               /.well-known/byzantine/evidence",
            })?;
    let mut trust = Trust::new(membership::read_copy(&arguments.membership)?);
    if let Some(path) = arguments.epochs.clone() {
        let file = byzantine_cli_base::files::pasted::text(&files::read(&path)?);
        let followed = trust.follow_accepting(&file, &arguments.accept_recovery);
        followed.map_err(|source| ClientError::Epochs { path, source })?;
    }
    match evidence.verify(&trust) {
        Ok(verdict) => {
            print_verdict(&evidence, &verdict, format);
            Ok(ExitCode::SUCCESS)
        }
        Err(error @ VerifyError::Untrusted { .. }) => Err(CliError::UnusableFile {
            why: format!(
                "cannot verify {}: {error}, which is that of {}",
                path.display(),
                trust.newest().origin()
            ),
            next: "use the membership of that service and epoch; or, for a later epoch, add the \
                   reconfiguration proofs with --epochs",
        }),
        Err(error) => {
            print_rejection(&evidence, &error, format);
            Ok(ExitCode::FAILURE)
        }
    }
}

fn print_verdict(evidence: &Evidence, verdict: &Verdict, format: OutputFormat) {
    let culprits = verdict.culprits.iter();
    if format == OutputFormat::Json {
        let culprits =
            culprits.map(|it| json!({"replica": it.replica.0, "key": it.key.to_base64()}));
        return output::print_json(&json!({
            "proven": true, "kind": evidence.kind(), "finding": verdict.to_string(),
            "convicted": culprits.collect::<Vec<_>>(), "origin": verdict.origin.as_str(),
            "epoch": verdict.epoch, "configuration": verdict.configuration,
        }));
    }
    let configuration = verdict.configuration;
    let configuration = configuration.map_or(String::new(), |it| format!(", configuration {it}"));
    output::print(format_args!(
        "convicted: {verdict}\n  in {}, epoch {}{configuration}",
        verdict.origin.service(),
        verdict.epoch
    ));
    for culprit in culprits {
        let (replica, key) = (culprit.replica, culprit.key);
        output::print(format_args!("  replica {replica} has the vote key {key}"));
    }
    if verdict.culprits.is_empty() {
        output::print(
            "  more than f replicas were faulty or rolled back; the file does not say which",
        );
    }
}

fn print_rejection(evidence: &Evidence, error: &VerifyError, format: OutputFormat) {
    if format == OutputFormat::Json {
        return output::print_json(&json!({
            "proven": false, "kind": evidence.kind(), "reason": error.to_string(), "convicted": [],
        }));
    }
    output::note(format_args!(
        "not proven: {error}\n  next: hold nothing against any replica; the file was forged or \
         altered"
    ));
}
