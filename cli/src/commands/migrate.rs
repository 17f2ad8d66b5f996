//! `byz migrate`: converts the data of release `ab6b100`.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use byzantine_cli_base::output;
use byzantine_migration::{KEPT, ReplicaPaths, Settings, Volume, VolumeState, migrate_volume};
use byzantine_proof::FieldNames;
use clap::Args;

use crate::error::CliError;
use crate::local::legacy::{migrate_if_old, summary};
use crate::service::data;

/// The exit code of a volume that waits for more offers.
const WAITING: u8 = 3;

/// Arguments of `byz migrate`.
#[derive(Debug, Args)]
#[command(after_help = "\
It converts the data of release ab6b100.

Stop the service first. The original files are kept, and an interrupted migration can be repeated.
The migrated service has a new policy, which its clients need. `byz run` migrates its own data
directory when it starts.

With --volume, a replica is migrated with only its own data and keys. The first run writes an
offer and exits with code 3. Copy every replica's offer to all others, and run it again.

Examples:
  byz migrate --data .byzantine/wallet
  byz migrate --volume /var/lib/byzantine --offers /tmp/offers")]
pub(crate) struct MigrateArguments {
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    #[arg(conflicts_with_all = ["volume", "offers", "with", "key_retention", "dropped"])]
    data: Option<PathBuf>,
    /// One replica's volume, which contains `data`, `keys` and `membership`
    #[arg(long, value_name = "DIR", requires = "offers")]
    volume: Option<PathBuf>,
    /// With --volume: the directory of the replicas' offers
    #[arg(long, value_name = "DIR", requires = "volume")]
    offers: Option<PathBuf>,
    /// With --volume: a copy of another replica's `data`, for when the offers differ; may be
    /// repeated
    #[arg(long, value_name = "DIR", requires = "volume")]
    with: Vec<PathBuf>,
    /// With --volume: the service's spec.http.keyRetention under the old release [default: 24h]
    #[arg(long, value_name = "DURATION", requires = "volume")]
    #[arg(value_parser = humantime::parse_duration)]
    key_retention: Option<Duration>,
    /// With --volume: an entry of the service's spec.http.dropRequestHeaders; may be repeated
    #[arg(long = "drop-request-header", value_name = "NAME", requires = "volume")]
    dropped: Vec<String>,
}

pub(crate) fn execute(arguments: &MigrateArguments) -> Result<ExitCode, CliError> {
    if let Some((volume, offers)) = arguments.volume.clone().zip(arguments.offers.clone()) {
        let volume = Volume {
            paths: ReplicaPaths {
                data: volume.join("data"),
                keys: volume.join("keys"),
            },
            membership: volume.join("membership"),
            offers,
            others: arguments.with.clone(),
        };
        let state = migrate_volume(&volume, &settings(arguments)?, &|line| output::note(line))?;
        return Ok(print_state(&volume, &state));
    }
    let directory = data::find(arguments.data.as_deref())?;
    if !migrate_if_old(&directory, |line| output::print(line))? {
        output::print(format_args!("{} needs no migration", directory.display()));
    }
    Ok(ExitCode::SUCCESS)
}

fn settings(arguments: &MigrateArguments) -> Result<Settings, CliError> {
    let dropped = FieldNames::new(arguments.dropped.iter().map(String::as_str));
    Ok(Settings {
        key_retention: arguments.key_retention.unwrap_or(Duration::from_hours(24)),
        dropped_request_headers: dropped.map_err(|error| CliError::Option {
            option: "--drop-request-header",
            given: arguments.dropped.join(", "),
            why: error.to_string(),
            next: "give one header name for each option".to_owned(),
        })?,
    })
}

fn print_state(volume: &Volume, state: &VolumeState) -> ExitCode {
    let data = &volume.paths.data;
    match state {
        VolumeState::Current => {
            output::print(format_args!("{} needs no migration", data.display()));
        }
        VolumeState::Migrated { result, has_log } => {
            let (policy, kept) = (volume.offers.join("policy"), data.join(KEPT));
            output::print(summary(result, [&policy, &kept.join("policy"), &kept]));
            if !has_log {
                output::print(
                    "this replica's history differs, so it fetches the log from its peers",
                );
            }
        }
        VolumeState::Offered {
            file,
            equal,
            different,
            last,
            needed,
        } => {
            output::print(format_args!(
                "wrote {}, up to sequence {last}; equal offers: {} of the {needed} needed",
                file.display(),
                equal.len()
            ));
            for (replica, last) in different {
                output::print(format_args!(
                    "replica {replica} offers another log, up to sequence {last}"
                ));
            }
            output::print(
                "next: copy the newest offer of every replica to all others, and run this again; \
                 if they keep differing, add --with for each other replica",
            );
            return ExitCode::from(WAITING);
        }
    }
    ExitCode::SUCCESS
}
