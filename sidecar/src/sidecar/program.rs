//! What every sidecar program does, whichever replica it is: read, log, run, and say why it ended.

use std::fmt::Display;
use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_base::error::SidecarError;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::shutdown::Signals;
use byzantine_base::telemetry::logging;
use byzantine_config::Config;
use byzantine_store::inputs_record;
use clap::Parser;

pub use super::backups::run_backup_tool;
pub use super::order_tool::run_order_tool;
pub use super::recover_tool::run_recover_tool;
use super::tool::exit_code;
pub use super::volume_tool::run_volume_tool;
use crate::sidecar;

/// One replica of a Byzantine service: gateway, agreement, ledger.
#[derive(Debug, Parser)]
#[command(name = "byzantine-sidecar", version = byzantine_version::VERSION)]
pub struct Arguments {
    /// The configuration, JSON or YAML.
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
    /// Which replica this is, where all share one configuration.
    #[arg(long, value_name = "N")]
    pub replica: Option<u8>,
}

/// Runs the sidecar that `interposer` makes of a correct one, until it is stopped.
pub fn serve<E: Display + From<SidecarError>>(
    name: &str,
    arguments: &Arguments,
    interposer: impl FnOnce(&Config) -> Result<Box<dyn Interposer>, E>,
) -> ExitCode {
    exit_code(&format!("{name}: "), try_run(arguments, interposer))
}

/// Prints the fingerprint of the configured replica as JSON.
pub fn print_fingerprint(name: &str, arguments: &Arguments) -> ExitCode {
    let config = Config::load_for(&arguments.config, arguments.replica);
    let config = config
        .map_err(SidecarError::from)
        .and_then(inputs_record::apply);
    let fingerprint = config.and_then(|it| sidecar::fingerprint::configured(&it));
    let printed = fingerprint.map(|it| println!("{}", serde_json::json!(it)));
    exit_code(&format!("{name}: "), printed)
}

fn try_run<E: From<SidecarError>>(
    arguments: &Arguments,
    interposer: impl FnOnce(&Config) -> Result<Box<dyn Interposer>, E>,
) -> Result<(), E> {
    let config = Config::load_for(&arguments.config, arguments.replica);
    let config = config.map_err(SidecarError::from)?;
    logging::start(&config.log)?;
    let interposer = interposer(&config)?;
    let runtime = tokio::runtime::Runtime::new();
    let runtime = runtime.map_err(|source| SidecarError::Thread { source })?;
    Ok(runtime.block_on(async {
        let mut signals = Signals::new()?;
        // Only replicas in pods enrol.
        if let (Some(directory), Some(_)) = (&config.directory, &config.enrolment) {
            signals.follow_launcher(&directory.control);
        }
        sidecar::run_as_process(config, interposer, signals.first()).await
    })?)
}
