//! `cargo xtask releases`: today's programs together with those of the last release.
//!
//! The release is built from git history, below the target directory.

use std::path::{Path, PathBuf};

use crate::Done;
use crate::command::{BUILD_ALL, built, command, output, run as run_command};

const RELEASE: &str = "c1146d4";

const BUILD: &str = "cargo build --locked --package byz --package wallet";

/// One at a time: each test runs a service of its own.
const TEST: &str =
    "cargo test --locked --workspace --test releases -- --test-threads 1 --nocapture";

/// Runs the tests, or those whose name contains a word.
pub(crate) fn run(arguments: &[String]) -> Done {
    let (given, filter) = match arguments {
        [option] if option == "--programs" => {
            return Err(format!(
                "--programs needs the directory with byz and wallet of {RELEASE}"
            ));
        }
        [option, directory, rest @ ..] if option == "--programs" => {
            (Some(checked(directory)?), rest)
        }
        _ => (None, arguments),
    };
    let source = export()?;
    let programs = given.map_or_else(|| build(&source), Ok)?;
    run_command(&mut command(BUILD_ALL))?;
    let mut tests = command(TEST);
    tests.env("BYZANTINE_RELEASE_PROGRAMS", programs);
    run_command(tests.env("BYZANTINE_RELEASE_SOURCE", source).args(filter))
}

fn checked(directory: &str) -> Result<PathBuf, String> {
    let path = std::path::absolute(directory).map_err(|error| format!("{directory}: {error}"))?;
    match ["byz", "wallet"]
        .iter()
        .find(|name| !path.join(name).is_file())
    {
        Some(name) => Err(format!(
            "{directory} has no program `{name}`\nLeave out --programs to build {RELEASE} here."
        )),
        None => Ok(path),
    }
}

/// Extracts the release's source, which includes its JavaScript and Python clients.
fn export() -> Result<PathBuf, String> {
    let source = built("").with_file_name("releases").join(RELEASE);
    let archive = source.with_extension("tar");
    std::fs::create_dir_all(&source).map_err(|error| format!("{}: {error}", source.display()))?;
    output(command("git archive --output").arg(&archive).arg(RELEASE)).map_err(|error| {
        format!(
            "cannot export {RELEASE}: {error}\nIn a shallow clone, run `git fetch --unshallow`."
        )
    })?;
    // The files get the commit's time, so a second run compiles nothing.
    run_command(
        command("tar --extract --file")
            .arg(archive)
            .current_dir(&source),
    )?;
    Ok(source)
}

fn build(source: &Path) -> Result<PathBuf, String> {
    println!("Building release {RELEASE} (the first time this takes a few minutes)");
    let target = source.join("target");
    run_command(
        command(BUILD)
            .arg("--target-dir")
            .arg(&target)
            .current_dir(source),
    )?;
    Ok(target.join("debug"))
}
