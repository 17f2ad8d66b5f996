//! `byzantine-sidecar --config FILE [--replica N]`: one correct replica.

use std::process::ExitCode;

use byzantine_base::error::SidecarError;
use byzantine_base::runtime::interposer::Honest;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_config::Config;
use byzantine_sidecar::sidecar::copy;
use byzantine_sidecar::sidecar::program::{self, Arguments};
use clap::Parser;

/// One replica of a Byzantine service: gateway, agreement, ledger.
#[derive(Parser)]
#[command(name = "byzantine-sidecar", version = byzantine_version::VERSION)]
struct Command {
    #[command(flatten)]
    arguments: Arguments,
    /// Print digests of the secret and the settings that all replicas must share, and exit.
    #[arg(long)]
    fingerprint: bool,
}

/// A loaded sidecar spends a tenth of its time in glibc's allocator, and more in musl's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let tool = program::run_volume_tool().or_else(program::run_order_tool);
    let tool = tool.or_else(program::run_backup_tool);
    let tool = tool.or_else(program::run_recover_tool);
    if let Some(code) = tool.or_else(copy::run_if_asked) {
        return code;
    }
    let command = Command::parse();
    if command.fingerprint {
        return program::print_fingerprint("byzantine-sidecar", &command.arguments);
    }
    program::serve("byzantine-sidecar", &command.arguments, correct)
}

#[allow(
    clippy::unnecessary_wraps,
    reason = "choosing a fault, elsewhere, can fail"
)]
fn correct(_: &Config) -> Result<Box<dyn Interposer>, SidecarError> {
    Ok(Box::new(Honest))
}
