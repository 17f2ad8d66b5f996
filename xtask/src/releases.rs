//! `cargo xtask releases`: today's programs together with those of the last release.
//!
//! The release is built from git history, below the target directory.

use std::path::PathBuf;
use std::process::Stdio;

use crate::command::{BUILD_ALL, command, output, run as run_command, target};
use crate::{Done, options};

/// The commit of the last release.
const LAST: &str = "58835ce6";

/// All programs in one build, so that the tests of upgrades share it.
const BUILD: &str = "cargo build --locked --package byz --package wallet \
    --package byzantine-operator --package byzantine-sidecar --bins --examples";

const BUILD_MEASURED: &str = "cargo build --locked --package byz --package wallet --profile";

/// One at a time: each test runs a service of its own.
const TEST: &str =
    "cargo test --locked --workspace --test releases -- --test-threads 1 --nocapture";

/// Runs the tests, or those whose name contains a word.
pub(crate) fn run(arguments: &[String]) -> Done {
    let (given, filter) = options::take(arguments, "--programs")?;
    let given = given.as_deref().map(checked).transpose()?;
    run_command(&mut command(BUILD_ALL))?;
    require_a_test(&filter)?;
    let mut tests = command(TEST);
    tests.env("BYZANTINE_RELEASE_SOURCE", export()?);
    let programs = given.map_or_else(unoptimized, Ok)?;
    tests.env("BYZANTINE_RELEASE_PROGRAMS", programs);
    run_command(tests.args(filter))
}

/// Builds the release's `byz` and `wallet` with an optimizing profile, and returns their directory.
pub(crate) fn programs(profile: &str) -> Result<PathBuf, String> {
    Ok(build(&format!("{BUILD_MEASURED} {profile}"))?.join(profile))
}

/// Builds the operator of the last release, and returns the program.
pub(crate) fn last_operator() -> Result<PathBuf, String> {
    Ok(unoptimized()?.join("byzantine-operator"))
}

/// Builds the sidecar of the last release, and returns the program.
pub(crate) fn last_sidecar() -> Result<PathBuf, String> {
    Ok(unoptimized()?.join("byzantine-sidecar"))
}

fn unoptimized() -> Result<PathBuf, String> {
    Ok(build(BUILD)?.join("debug"))
}

/// Returns the target directory.
fn build(cargo: &str) -> Result<PathBuf, String> {
    let source = export()?;
    println!("Building release {LAST} (the first time this takes a few minutes)");
    let target = source.join("target");
    let mut build = command(cargo);
    run_command(build.arg("--target-dir").arg(&target).current_dir(source))?;
    Ok(target)
}

fn checked(directory: &str) -> Result<PathBuf, String> {
    let path = std::path::absolute(directory).map_err(|error| format!("{directory}: {error}"))?;
    match ["byz", "wallet"].iter().find(|it| !path.join(it).is_file()) {
        Some(name) => Err(format!(
            "{directory} has no program `{name}`\nLeave out --programs to build the release here."
        )),
        None => Ok(path),
    }
}

/// A test program succeeds if its filter matches nothing.
fn require_a_test(filter: &[String]) -> Done {
    let mut list = command(TEST);
    list.arg("--list").args(filter).stderr(Stdio::inherit());
    if output(&mut list)?.lines().any(|it| it.ends_with(": test")) {
        return Ok(());
    }
    Err(format!(
        "no test matches `{}`\nThe tests are in testing/acceptance/tests/releases.",
        filter.join(" ")
    ))
}

/// Extracts the release's source, which includes its JavaScript and Python clients.
fn export() -> Result<PathBuf, String> {
    let source = target().join("releases").join(LAST);
    let archive = source.with_extension("tar");
    std::fs::create_dir_all(&source).map_err(|error| format!("{}: {error}", source.display()))?;
    output(command("git archive --output").arg(&archive).arg(LAST)).map_err(|error| {
        format!("cannot export {LAST}: {error}\nIn a shallow clone, run `git fetch --unshallow`.")
    })?;
    // The files get the commit's time, so a second run compiles nothing.
    run_command(
        command("tar --extract --file")
            .arg(archive)
            .current_dir(&source),
    )?;
    Ok(source)
}
