//! `byz online-backup`: has one running replica write an encrypted backup, and stores it.

mod destination;
mod replicas;

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_cli_base::files::write_error;
use byzantine_cli_base::output::{self, OutputFormat};
use clap::Args;
use destination::Destination;
use replicas::ReplicaArguments;
use serde_json::json;

use crate::error::{CliError, CommandError};
use crate::kubernetes::kubectl::Kubectl;
use crate::service::backup_socket::Failure;
use crate::signals::Interruptions;

/// Arguments of `byz online-backup`.
#[derive(Debug, Args)]
#[command(after_help = "\
The backup has one replica's ledger, a snapshot and the randomness secret, and no signing key. The
replica encrypts it with age, so this command never sees the plaintext and needs no identity. If one
replica cannot make it, the next one is asked. Check the result with `byz verify-backup`.

Exit codes: 0 the backup is stored; 1 no replica made one, or it cannot be stored.

Examples:
  age-keygen -o identity
  byz online-backup ../wallet.age --recipient \"$(age-keygen -y identity)\"
  byz online-backup backups/ wallet -n shop --recipient age1... --keep 14
  byz online-backup wallet.age --config sidecar.yaml --recipient age1...")]
#[command(mut_args(|it| Kubectl::needing_name(it, ["data", "config"])))]
pub(crate) struct OnlineBackupArguments {
    /// The file to create, or an existing directory in which to create NAME-TIME-ID.age
    #[arg(value_name = "PATH", value_parser = byzantine_cli_base::files::named_path())]
    path: PathBuf,
    #[command(flatten)]
    replicas: ReplicaArguments,
    /// The public key to encrypt to; for several, repeat the option or give one per line
    #[arg(short, long, value_name = "AGE1...", required = true)]
    recipient: Vec<String>,
    /// Then delete all but so many of the backups with this service's ID there, at least 1
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    keep: Option<u32>,
    /// The output format
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT")]
    output: OutputFormat,
}

pub(crate) async fn execute(arguments: OnlineBackupArguments) -> Result<ExitCode, CliError> {
    Interruptions::catch()?.guard(back_up(&arguments)).await
}

async fn back_up(arguments: &OnlineBackupArguments) -> Result<ExitCode, CliError> {
    let recipients = recipients(&arguments.recipient)?;
    crate::service::projects::refuse_inside(
        &arguments.path,
        "the backup",
        arguments.replicas.data(),
    )?;
    let destination = Destination::new(&arguments.path, arguments.keep)?;
    let mut service = arguments.replicas.find().await?;
    service.request.recipients = recipients;
    let mut attempts = Vec::new();
    for replica in &service.replicas {
        let (number, mut part) = (replica.number, destination.begin()?);
        let mut store = |bytes: &[u8]| {
            let written = part.as_file_mut().write_all(bytes);
            written.map_err(|it| Failure::Local(write_error(part.path())(it).into()))
        };
        let (report, bytes) = match replica.ask(&service.request, &mut store).await {
            Ok(stored) => stored,
            Err(Failure::Local(error)) => return Err(error),
            Err(Failure::Replica(why)) => {
                attempts.push(format!("replica {number}: {why}"));
                continue;
            }
        };
        attempts.iter().for_each(output::warn);
        let (path, mut deleted) = (destination.finish(part, &service)?, Vec::new());
        let removed = destination.remove_old(&service, &path, &mut deleted);
        let (path, sequence) = (path.display().to_string(), report.sequence);
        report.uncertified.iter().for_each(output::warn);
        if let Some(why) = &report.uncopied {
            output::warn(format_args!(
                "the backup has the latest writes only as requests, and not in the app's files: {why}. \
                 A restore whose replay differs would lose them\n  next: run `byz snapshot`, and make another backup"
            ));
        }
        match arguments.output {
            OutputFormat::Json => output::print_json(&json!({
                "file": path, "replica": number, "sequence": sequence, "bytes": bytes,
                "deleted": deleted, "uncertified": report.uncertified, "uncopied": report.uncopied,
            })),
            OutputFormat::Text => {
                output::print(format_args!(
                    "backed up replica {number} up to sequence {sequence} to {path} ({bytes} bytes)"
                ));
                for old in deleted {
                    output::print(format_args!("deleted {old}"));
                }
            }
        }
        return removed.map(|()| ExitCode::SUCCESS);
    }
    let attempts = attempts.join("\n");
    Err(NoBackup { attempts }.into())
}

/// The keys in the values of `--recipient`, each of which may be the text of a recipients file.
fn recipients(values: &[String]) -> Result<Vec<String>, CliError> {
    let mut all = Vec::new();
    for value in values {
        let lines = value.trim_start_matches('\u{feff}').split(['\n', '\r']);
        let lines = lines.filter(|it| !it.trim_start().starts_with('#'));
        let keys: Vec<&str> = lines.flat_map(str::split_whitespace).collect();
        // An empty value is a key that has gone missing, even beside others.
        check(keys.first().unwrap_or(&""))?;
        keys.iter().skip(1).try_for_each(|it| check(it))?;
        all.extend(keys.into_iter().map(str::to_owned));
    }
    Ok(all)
}

/// The message does not repeat the text, which may be a secret key.
fn check(recipient: &str) -> Result<(), CliError> {
    #[cfg(target_os = "linux")]
    let is_valid = (recipient.parse::<byzantine_maintenance::backup::Recipient>()).is_ok();
    // Recipients of other types are longer.
    #[cfg(not(target_os = "linux"))]
    let is_valid = recipient.starts_with("age1") && recipient.len() == 62;
    is_valid.then_some(()).ok_or_else(|| CliError::Usage {
        problem: "--recipient is not an X25519 recipient of age, or has a typing error; \
                  post-quantum, plugin and SSH keys are not supported"
            .to_owned(),
        next: "create a key with `age-keygen -o IDENTITY`, without -pq. Give the line age1... that \
               `age-keygen -y IDENTITY` prints, and never the identity",
    })
}

#[derive(Debug, thiserror::Error)]
#[error("no replica has made a backup\n{attempts}")]
struct NoBackup {
    attempts: String,
}

impl CommandError for NoBackup {}
