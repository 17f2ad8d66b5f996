//! What the benchmarks share: a load generator, the Go programs, statistics and results.

pub(crate) mod clients;
pub(crate) mod machine;
pub(crate) mod processes;
mod results;
mod statistics;
pub(crate) mod tally;
mod target;
pub(crate) mod workload;

use std::path::Path;
use std::process::{Command, ExitCode};

use byzantine_harness::installed::run;
use byzantine_harness::programs::repository;
use byzantine_harness::{Launch, Service};

pub(crate) use results::{Results, Table, number};
pub(crate) use statistics::{float, median, milliseconds, percentile, percentile_ms};
pub(crate) use target::{NOISE, Target};

/// The exit code of a shell's child that Ctrl-C ended.
const INTERRUPTED: u8 = 130;

/// Builds `counter`, `fanout` and `slow` into a directory.
pub(crate) fn build_go_programs(directory: &Path) -> Result<(), String> {
    let mut go = Command::new("go");
    go.args(["build", "-buildvcs=false", "-o"]).arg(directory);
    go.current_dir(repository().join("benchmarks/apps"));
    run(go.arg("./...").env("CGO_ENABLED", "0")).map_err(|error| {
        format!("cannot build the Go programs: {error}\nInstall Go 1.27 or later.")
    })
}

/// The Go counter in `directory` with default settings. It has no files to copy.
pub(crate) fn launch_counter(directory: &Path) -> Launch {
    let counter = directory.join("counter").display().to_string();
    Launch::command(&[&counter]).with_options(&["--no-project"])
}

/// The wallet with default settings. It has no files to copy either.
pub(crate) fn launch_wallet() -> Launch {
    Launch::wallet().with_options(&["--no-project"])
}

/// Starts a service of 3f + 1 replicas.
pub(crate) async fn start_replicas(launch: Launch, replicas: u8) -> Service {
    let launch = launch.with_options(&["--faults", &((replicas - 1) / 3).to_string()]);
    let mut service = launch.prepare().await;
    service.expect_replicas(replicas);
    service.start().await;
    service
}

/// Runs a benchmark. Ctrl-C drops it, which ends its processes and removes its files.
pub(crate) async fn until_interrupted(
    benchmark: impl Future<Output = Result<(), String>>,
) -> ExitCode {
    tokio::select! {
        result = benchmark => match result {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                eprintln!("error: {error}");
                ExitCode::FAILURE
            }
        },
        Ok(()) = tokio::signal::ctrl_c() => ExitCode::from(INTERRUPTED),
    }
}
