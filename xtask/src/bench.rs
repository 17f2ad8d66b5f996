//! `cargo xtask bench`: builds the programs to measure, and runs the program `benchmark`.

use std::path::PathBuf;
use std::process::Command;

use crate::command::{command, run as run_command, target};
use crate::{Done, options, releases};

/// Each case, and the Cargo profile that it measures.
const CASES: [(&str, &str); 21] = [
    ("audit", "release"),
    ("backup", "release"),
    ("client-cost", "release"),
    ("compare", "release"),
    ("determinism", "release"),
    ("endurance", "dist"),
    ("failover", "dist"),
    ("fairness", "release"),
    ("history", "release"),
    ("ingress", "release"),
    ("large-bodies", "release"),
    ("overview", "release"),
    ("packet-loss", "dist"),
    ("pause", "release"),
    ("readers", "release"),
    ("reads", "release"),
    ("restarts", "release"),
    ("signatures", "release"),
    ("soak", "release"),
    ("tentative", "release"),
    DEFAULT,
];

const DEFAULT: (&str, &str) = ("throughput", "release");

/// The apps of the workspace that cases start besides the wallet.
const APPS: [&str; 4] = ["--bin", "target", "--example", "counter"];

/// Builds the benchmarks.
const BUILD: &str = "cargo build --locked --package byz --package wallet \
     --package byzantine-acceptance --package byzantine-benchmarks \
     --bin benchmark --profile";

/// With it, a missed speed goal fails only if the last release does better.
const AGAINST_RELEASE: &str = "--against-release";

/// Runs the case that `arguments` name. It builds what `--programs DIR` does not provide.
pub(crate) fn run(arguments: &[String]) -> Done {
    let (given, arguments) = options::take(arguments, "--programs")?;
    let (profile, arguments) = with_case_first(arguments);
    let (measured, apps) = needed(&arguments[0]);
    let given = given.map(|it| checked(&it, measured)).transpose()?;
    let built = target().join(profile);
    let provided = given.as_ref().map(|directory| directory.join("benchmark"));
    let provided = provided.filter(|program| program.is_file());
    if provided.is_none() {
        let missing = measured.iter().filter(|_| given.is_none());
        let missing = missing.flat_map(|program| ["--bin", program]);
        run_command(command(BUILD).arg(profile).args(apps).args(missing))?;
    }
    let mut benchmark = Command::new(provided.unwrap_or_else(|| built.join("benchmark")));
    benchmark.env("BYZANTINE_PROGRAMS", given.unwrap_or(built));
    if arguments.iter().any(|it| it == AGAINST_RELEASE) {
        let release = releases::programs(profile)?;
        benchmark.arg("--baseline").arg(release);
    }
    run_command(benchmark.args(arguments))
}

/// The programs that a case measures, and the options that build its other apps.
fn needed(case: &str) -> (&'static [&'static str], &'static [&'static str]) {
    match case {
        "overview" => (&["byz"], &[]),
        _ => (&["byz", "wallet"], &APPS),
    }
}

/// The profile to build, and the arguments for the program.
fn with_case_first(mut arguments: Vec<String>) -> (&'static str, Vec<String>) {
    if matches!(arguments.as_slice(), [only] if only == "--help" || only == "-h") {
        return (DEFAULT.1, arguments);
    }
    let named = (0..arguments.len()).find_map(|at| {
        let is_directory = at > 0 && arguments[at - 1] == "--output";
        let case = CASES.iter().find(|(name, _)| *name == arguments[at])?;
        (!is_directory).then_some((at, *case))
    });
    if let Some((at, _)) = named {
        arguments.remove(at);
    }
    let (name, profile) = named.map_or(DEFAULT, |(_, case)| case);
    arguments.insert(0, name.to_owned());
    (profile, arguments)
}

/// A missing program would silently be replaced by one of another build.
fn checked(directory: &str, measured: &[&str]) -> Result<PathBuf, String> {
    let path = std::path::absolute(directory).map_err(|error| format!("{directory}: {error}"))?;
    match measured.iter().find(|name| !path.join(name).is_file()) {
        Some(name) => Err(format!(
            "{directory} has no program `{name}`: build it there, or omit --programs"
        )),
        None => Ok(path),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_case_is_found_anywhere_and_the_default_is_throughput() {
        for (given, expected) in [
            ("", "release: throughput"),
            (
                "clients-1 body --rounds 9",
                "release: throughput clients-1 body --rounds 9",
            ),
            ("--rounds 9 reads", "release: reads --rounds 9"),
            ("--output audit", "release: throughput --output audit"),
            ("compare reads", "release: compare reads"),
            ("--help", "release: --help"),
        ] {
            let words = given.split_whitespace().map(String::from);
            let (profile, arguments) = with_case_first(words.collect());
            assert_eq!(format!("{profile}: {}", arguments.join(" ")), expected);
        }
    }
}
