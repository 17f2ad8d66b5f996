//! `cargo xtask bench` and `cargo xtask endurance`: the benchmarks of speed.

use std::path::PathBuf;
use std::process::Command;

use crate::command::{command, run as run_command, target};
use crate::{Done, options};

/// The programs that are measured.
const MEASURED: [&str; 2] = ["byz", "wallet"];

const BUILD: &str = "cargo build --locked --profile dist --package byz --package wallet \
     --package byzantine-acceptance";

/// Runs the benchmark `name`. It builds what `--programs DIR` does not provide.
pub(crate) fn run(name: &str, arguments: &[String]) -> Done {
    let (given, arguments) = options::take(arguments, "--programs")?;
    let built = target().join("dist");
    let (programs, needed) = match given {
        None => (built.clone(), [&MEASURED[..], &[name]].concat()),
        Some(directory) => match checked(&directory)? {
            directory if directory.join(name).is_file() => (directory, Vec::new()),
            directory => (directory, vec![name]),
        },
    };
    let mut benchmark = programs.join(name);
    if !needed.is_empty() {
        let selection = needed.iter().flat_map(|program| ["--bin", program]);
        run_command(command(BUILD).args(selection))?;
        benchmark = built.join(name);
    }
    let mut benchmark = Command::new(benchmark);
    run_command(
        benchmark
            .args(arguments)
            .env("BYZANTINE_PROGRAMS", programs),
    )
}

/// A missing program would silently be replaced by one of another build.
fn checked(directory: &str) -> Result<PathBuf, String> {
    let path = std::path::absolute(directory).map_err(|error| format!("{directory}: {error}"))?;
    match MEASURED.iter().find(|name| !path.join(name).is_file()) {
        Some(name) => Err(format!(
            "{directory} has no program `{name}`: build it there, or omit --programs"
        )),
        None => Ok(path),
    }
}
