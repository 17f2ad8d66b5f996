//! `byz`: run, call, verify and diagnose Byzantine services.
//!
//! Exit codes: 0 done or verified · 1 failed or not verified · 2 wrong use · 3 cannot decide.
//!
//! The program is a library so that Cargo compiles it while the sidecar is still being optimized.

#![cfg_attr(
    not(target_os = "linux"),
    expect(
        dead_code,
        reason = "shared modules also serve the commands that need Linux"
    )
)]

mod arguments;
mod client;
mod commands;
mod error;
mod kubernetes;
#[cfg(target_os = "linux")]
mod local;
mod service;
mod signals;

use std::process::ExitCode;

use byzantine_cli_base::output;

use crate::arguments::{Arguments, Command};
#[cfg(target_os = "linux")]
use crate::commands::{
    audit, bench, doctor, export, migrate, reconfigure, relay, run, verify_backup,
};
use crate::commands::{
    backup, call, check, evidence, exec, keygen, online_backup, policy, proxy, purge, recover,
    replace, restore, snapshot, status, verify, void,
};
use crate::error::CliError;
use crate::kubernetes::kubectl;

/// Runs the command that the process's arguments name.
pub fn main() -> ExitCode {
    let (result, advice) = match Arguments::from_command_line() {
        Ok(arguments) => (dispatch(arguments.command), arguments.advice),
        Err(error) if error.use_stderr() => error.exit(),
        Err(help) => {
            output::print_with(|| help.print());
            (Ok(ExitCode::SUCCESS), None)
        }
    };
    match result {
        Ok(code) if code == ExitCode::SUCCESS && output::has_failed() => ExitCode::FAILURE,
        Ok(code) => code,
        Err(error) => {
            output::complain(&error);
            if let Some(advice) = advice {
                output::note(advice);
            }
            ExitCode::from(error.exit_code())
        }
    }
}

fn dispatch(command: Command) -> Result<ExitCode, CliError> {
    match command {
        #[cfg(target_os = "linux")]
        Command::Run(arguments) => block_on(run::execute(*arguments)),
        Command::Call(arguments) => block_on(call::execute(arguments)),
        Command::Check(arguments) => Ok(check::execute(&arguments)),
        Command::Proxy(arguments) => block_on(proxy::execute(arguments)),
        Command::Verify(arguments) => verify::execute(&arguments),
        Command::Evidence(arguments) => evidence::execute(&arguments),
        Command::Policy(arguments) => block_on(policy::execute(arguments)),
        Command::Status(arguments) => block_on(status::execute(arguments)),
        #[cfg(target_os = "linux")]
        Command::Doctor(arguments) => block_on(doctor::execute(*arguments)),
        #[cfg(target_os = "linux")]
        Command::Audit(arguments) => block_on(audit::execute(&arguments)),
        #[cfg(target_os = "linux")]
        Command::Bench(arguments) => block_on(bench::execute(arguments)),
        Command::Keygen(arguments) => keygen::execute(&arguments),
        #[cfg(target_os = "linux")]
        Command::Migrate(arguments) => migrate::execute(&arguments),
        #[cfg(target_os = "linux")]
        Command::Reconfigure(arguments) => block_on(reconfigure::execute(*arguments)),
        #[cfg(target_os = "linux")]
        Command::Relay(arguments) => block_on(relay::execute(arguments)),
        Command::Recover(arguments) => block_on(recover::execute(&arguments)),
        Command::Snapshot(arguments) => block_on(snapshot::execute(arguments)),
        Command::Exec(arguments) => block_on(exec::execute(arguments)),
        Command::Purge(arguments) => block_on(purge::execute(arguments)),
        Command::Void(arguments) => block_on(void::execute(arguments)),
        Command::Replace(arguments) => block_on(replace::execute(arguments)),
        Command::OnlineBackup(arguments) => block_on(online_backup::execute(arguments)),
        #[cfg(target_os = "linux")]
        Command::VerifyBackup(arguments) => block_on(verify_backup::execute(arguments)),
        #[cfg(target_os = "linux")]
        Command::Export(arguments) => block_on(export::execute(arguments)),
        Command::Backup(arguments) => block_on(backup::execute(arguments)),
        Command::Restore(arguments) => block_on(restore::execute(arguments)),
        Command::Completions(arguments) => {
            let mut script = Vec::new();
            let shell = arguments.shell;
            clap_complete::generate(shell, &mut Arguments::definition(), "byz", &mut script);
            output::print_bytes(&script);
            Ok(ExitCode::SUCCESS)
        }
        #[cfg(target_os = "linux")]
        Command::Sidecar(arguments) => block_on(run::sidecar(arguments)),
        #[cfg(target_os = "linux")]
        Command::Guard(arguments) => Ok(byzantine_host::app::guard::execute(&arguments)?),
        #[cfg(not(target_os = "linux"))]
        _ => Err(CliError::NeedsLinux),
    }
}

/// Runs a command's future on a runtime of its own.
fn block_on(
    future: impl Future<Output = Result<ExitCode, CliError>>,
) -> Result<ExitCode, CliError> {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = builder
        .enable_all()
        .build()
        .map_err(|source| CliError::Runtime { source })?;
    let result = runtime.block_on(future);
    runtime.block_on(kubectl::end_all());
    // Threads that still wait for standard input must not hold the exit back.
    runtime.shutdown_background();
    result
}
