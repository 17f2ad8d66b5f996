//! The benchmarks: builds the programs that they measure, and runs the program `benchmark`.

use std::path::PathBuf;
use std::process::Command;

use crate::command::{command, run as run_command, target};
use crate::{Done, options, releases};

/// Each benchmark, and the Cargo profile that it measures.
const PROFILES: [(&str, &str); 13] = [
    ("audit", "release"),
    ("bench", "dist"),
    ("compare", "release"),
    ("determinism", "release"),
    ("endurance", "dist"),
    ("failover", "dist"),
    ("fairness", "release"),
    ("ingress", "release"),
    ("large-bodies", "release"),
    ("reads", "release"),
    ("restarts", "release"),
    ("signatures", "release"),
    ("tentative", "release"),
];

/// The programs that are measured.
const MEASURED: [&str; 2] = ["byz", "wallet"];

/// Builds the benchmarks and their apps.
const BUILD: &str = "cargo build --locked --package byz --package wallet \
     --package byzantine-acceptance --bin benchmark --bin target --example counter --profile";

/// With it, a missed speed goal fails only if the last release does better.
const AGAINST_RELEASE: &str = "--against-release";

/// The profile of a benchmark, if there is one of this name.
pub(crate) fn profile(name: &str) -> Option<&'static str> {
    let found = PROFILES.iter().find(|(one, _)| *one == name);
    found.map(|(_, profile)| *profile)
}

/// Runs the benchmark `name`. It builds what `--programs DIR` does not provide.
pub(crate) fn run(name: &str, profile: &str, arguments: &[String]) -> Done {
    let (given, mut arguments) = options::take(arguments, "--programs")?;
    let given = given.as_deref().map(checked).transpose()?;
    let built = target().join(profile);
    let provided = given.as_ref().map(|directory| directory.join("benchmark"));
    let provided = provided.filter(|program| program.is_file());
    if provided.is_none() {
        let missing = MEASURED.iter().filter(|_| given.is_none());
        let missing = missing.flat_map(|program| ["--bin", program]);
        run_command(command(BUILD).arg(profile).args(missing))?;
    }
    let mut benchmark = Command::new(provided.unwrap_or_else(|| built.join("benchmark")));
    benchmark.env("BYZANTINE_PROGRAMS", given.unwrap_or(built));
    if arguments.iter().any(|it| it == AGAINST_RELEASE) {
        arguments.retain(|it| it != AGAINST_RELEASE);
        let release = releases::programs(releases::LAST, profile)?;
        benchmark.arg("--baseline").arg(release);
    }
    run_command(benchmark.arg(name).args(arguments))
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
