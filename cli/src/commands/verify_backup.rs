//! `byz verify-backup`: checks an online backup offline, and says what it cannot check.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, UNIX_EPOCH};

use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_host::scratch::Scratch;
use byzantine_maintenance::backup::Unpacked;
use clap::Args;
use serde_json::json;

use crate::client::input;
use crate::error::CliError;
use crate::local::unpacking;

/// The last millisecond of the year 9999, after which a time cannot be shown.
const LATEST_MS: u64 = 253_402_300_799_999;

/// Arguments of `byz verify-backup`.
#[derive(Debug, Args)]
#[command(after_help = "\
It decrypts the backup, and checks the replica's signature, every entry and body against the
certificates, the snapshot against its manifest, and that no call is missing after the snapshot.

It rebuilds the ledger in a private temporary directory, which needs about three times the backup's
size and holds the plaintext until the command ends. Set TMPDIR to choose the place.

Exit codes: 0 verified, 1 not verified, 2 usage error, 3 a file is missing or unreadable.

Example:
  byz verify-backup wallet.age --identity identity --policy policy")]
pub(crate) struct VerifyBackupArguments {
    /// The file of `byz online-backup`
    #[arg(value_parser = byzantine_cli_base::files::named_path())]
    file: PathBuf,
    /// The file of age-keygen with the recipient's secret key, or - for standard input
    #[arg(short, long, value_name = "FILE")]
    identity: PathBuf,
    /// The trusted policy, of the backup's epoch or an earlier one
    #[arg(long, env = "BYZANTINE_POLICY", value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Keep the verified plaintext in this new directory
    #[arg(long, value_name = "DIR", value_parser = byzantine_cli_base::files::named_path())]
    unpack: Option<PathBuf>,
    /// The output format
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT")]
    output: OutputFormat,
}

pub(crate) async fn execute(arguments: VerifyBackupArguments) -> Result<ExitCode, CliError> {
    let policy = input::read_policy(arguments.policy.as_deref())?;
    let (directory, _scratch) = if let Some(directory) = arguments.unpack {
        (directory, None)
    } else {
        let scratch = Scratch::create()?;
        (scratch.path().join("backup"), Some(scratch))
    };
    let files = (&*arguments.file, &*arguments.identity);
    report(
        &unpacking::unpack(files, policy, &directory).await?,
        arguments.output,
    );
    Ok(ExitCode::SUCCESS)
}

fn report(backup: &Unpacked, format: OutputFormat) {
    let (current, unchecked) = (backup.chain.current(), unchecked(backup));
    let (origin, version) = (current.membership().origin(), current.app());
    let time = UNIX_EPOCH + Duration::from_millis(backup.time_ms.min(LATEST_MS));
    let time = humantime::format_rfc3339_seconds(time).to_string();
    let (first, snapshot) = (
        backup.horizon.next(),
        backup.snapshot.map(|it| it.sequence.0),
    );
    backup.uncertified.iter().for_each(output::warn);
    if format == OutputFormat::Json {
        return output::print_json(&json!({
            "origin": origin.as_str(),
            "replica": backup.replica.0,
            "version": version,
            "firstSequence": first.0,
            "firstBodies": backup.first_bodies.0,
            "sequence": backup.sequence.0,
            "time": time,
            "size": backup.tree.0,
            "root": backup.tree.1.to_base64(),
            "snapshot": snapshot,
            "uncertified": backup.uncertified,
            "unchecked": unchecked,
        }));
    }
    let snapshot = snapshot.map_or("no snapshot".to_owned(), |it| {
        format!("a snapshot at sequence {it}")
    });
    output::print(format_args!(
        "verified: a backup of {origin}, signed by replica {}\n  \
         log: sequences {first} to {}, with bodies from {}; the last is of {time}\n  \
         app: version {version}, state {:?}, {snapshot}\nnot checked:\n{}",
        backup.replica,
        backup.sequence,
        backup.first_bodies,
        backup.state,
        output::list(&unchecked)
    ));
}

fn unchecked(backup: &Unpacked) -> Vec<String> {
    let replica = backup.replica;
    let mut lines = vec![
        "whether the service has certified more since".to_owned(),
        format!(
            "the secret, the settings and the app's own files: only replica {replica} speaks for them"
        ),
    ];
    if let Some(snapshot) = backup.snapshot.filter(|it| !it.is_proved) {
        let state = snapshot.state.map(|it| {
            format!(
                "; once it is loaded, the app must report the state {}",
                it.to_base64()
            )
        });
        lines.push(format!(
            "the snapshot's content: only replica {replica} speaks for it{}",
            state.unwrap_or_default()
        ));
    }
    lines.extend(backup.kept_files.map(|call| {
        format!("the kept copy of the app's files after call {call}: only replica {replica} speaks for it")
    }));
    lines
}
