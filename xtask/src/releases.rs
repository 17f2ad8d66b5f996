//! `cargo xtask releases`: today's programs together with those of earlier releases.
//!
//! A release is built from git history, below the target directory.

use std::path::PathBuf;
use std::process::Stdio;

use crate::Done;
use crate::command::{BUILD_ALL, command, output, run as run_command, target};

/// The commit of the last release.
pub(crate) const LAST: &str = "24ab53a1";

/// Release 0.3.0.
const V0_3: &str = "24ab53a1";

/// Release 0.2.0.
const V0_2: &str = "234d1082";

/// The last release with the number 0.1.0.
const LAST_OF_0_1: &str = "f637b30f";

/// The oldest release that can be upgraded one replica at a time.
const OLDEST: &str = "c1146d4";

const RELEASES: [&str; 4] = [OLDEST, LAST_OF_0_1, V0_2, LAST];

const BUILD: &str = "cargo build --locked --package byz --package wallet";

/// For `--clients`: only `byz`, without optimization or debug information. The profile inherits from
/// `release`, because `dev` optimizes many packages.
const BUILD_CLIENT: &str = "cargo build --locked --package byz \
    --config profile.client.inherits='release' --config profile.client.opt-level=0 \
    --config profile.client.package.byz.opt-level=0";

const BUILD_OPERATOR: &str = "cargo build --locked --package byzantine-operator";

const BUILD_SIDECAR: &str =
    "cargo build --locked --package byzantine-sidecar --bin byzantine-sidecar";

/// One at a time: each test runs a service of its own.
const TEST: &str =
    "cargo test --locked --workspace --test releases -- --test-threads 1 --nocapture";

/// Runs the tests, or those whose name contains a word, for one release or for all.
pub(crate) fn run(arguments: &[String]) -> Done {
    let options = Options::parse(arguments)?;
    let given = options.programs.map(|it| checked(it, options.needed()));
    let given = given.transpose()?;
    run_command(&mut command(BUILD_ALL))?;
    require_a_test(&options.filter)?;
    for release in options.releases {
        println!("\n== Release {release}");
        let programs = match &given {
            Some(directory) => export(release).map(|_| directory.clone())?,
            None if options.only_clients => build(release, "client", BUILD_CLIENT)?,
            None => programs(release, "dev")?,
        };
        let mut tests = command(TEST);
        tests.env("BYZANTINE_RELEASE", release);
        tests.env("BYZANTINE_RELEASE_PROGRAMS", programs);
        tests.env("BYZANTINE_RELEASE_SOURCE", source(release));
        if let Some(skipped) = inapplicable_tests(release) {
            println!("The tests {skipped} do not apply to this release");
            tests.args(["--skip", skipped]);
        }
        run_command(tests.args(&options.filter))?;
    }
    Ok(())
}

fn inapplicable_tests(release: &str) -> Option<&'static str> {
    match release {
        // Its clients know no epochs.
        OLDEST => Some("clients::continuity::"),
        LAST_OF_0_1 => None,
        // These tests need a release that cannot void a request.
        _ => Some("voiding::"),
    }
}

/// The release with which a benchmark is compared. The goals of `overview` and `throughput` are
/// multiples of one release's figures, so they do not rise with each later one.
pub(crate) fn baseline(benchmark: &str) -> &'static str {
    match benchmark {
        "overview" => V0_3,
        "throughput" => LAST_OF_0_1,
        _ => LAST,
    }
}

/// Builds `byz` and `wallet` of a release with a cargo profile, and returns their directory.
pub(crate) fn programs(release: &str, profile: &str) -> Result<PathBuf, String> {
    build(release, profile, BUILD)
}

/// Builds the operator of the last release, and returns the program.
pub(crate) fn last_operator() -> Result<PathBuf, String> {
    let directory = build(LAST, "dev", BUILD_OPERATOR)?;
    Ok(directory.join("byzantine-operator"))
}

/// Builds the sidecar of the last release, and returns the program.
pub(crate) fn last_sidecar() -> Result<PathBuf, String> {
    Ok(build(LAST, "dev", BUILD_SIDECAR)?.join("byzantine-sidecar"))
}

fn build(release: &str, profile: &str, cargo: &str) -> Result<PathBuf, String> {
    let source = export(release)?;
    println!("Building release {release} (the first time this takes a few minutes)");
    let target = source.join("target");
    let mut build = command(cargo);
    build.args(["--profile", profile, "--target-dir"]);
    run_command(build.arg(&target).current_dir(source))?;
    Ok(target.join(match profile {
        "dev" | "test" => "debug",
        "bench" => "release",
        other => other,
    }))
}

#[derive(Debug)]
struct Options<'a> {
    releases: Vec<&'static str>,
    programs: Option<&'a str>,
    /// Whether the tests need no program of the release but `byz`.
    only_clients: bool,
    /// Arguments for the test program.
    filter: Vec<&'a str>,
}

impl<'a> Options<'a> {
    fn parse(arguments: &'a [impl AsRef<str>]) -> Result<Self, String> {
        let (mut release, mut programs, mut filter) = (None, None, Vec::new());
        let mut only_clients = false;
        let mut words = arguments.iter().map(AsRef::as_ref);
        while let Some(word) = words.next() {
            match word {
                "--release" => release = Some(known(words.next().unwrap_or_default())?),
                "--programs" => {
                    let missing = "--programs needs the directory with a release's byz and wallet";
                    programs = Some(words.next().ok_or(missing)?);
                }
                "--clients" => only_clients = true,
                _ => filter.push(word),
            }
        }
        if only_clients && filter.is_empty() {
            filter.push("clients::");
        }
        // Given programs belong to one release, which is the oldest unless another is named.
        let release = release.or(programs.and(Some(OLDEST)));
        Ok(Self {
            releases: release.map_or_else(|| RELEASES.to_vec(), |it| vec![it]),
            programs,
            only_clients,
            filter,
        })
    }

    const fn needed(&self) -> &'static [&'static str] {
        if self.only_clients {
            &["byz"]
        } else {
            &["byz", "wallet"]
        }
    }
}

fn known(commit: &str) -> Result<&'static str, String> {
    let release = RELEASES.into_iter().find(|it| *it == commit);
    release.ok_or_else(|| format!("--release needs one of {}", RELEASES.join(", ")))
}

fn checked(directory: &str, needed: &[&str]) -> Result<PathBuf, String> {
    let path = std::path::absolute(directory).map_err(|error| format!("{directory}: {error}"))?;
    match needed.iter().find(|name| !path.join(name).is_file()) {
        Some(name) => Err(format!(
            "{directory} has no program `{name}`\nLeave out --programs to build the release here."
        )),
        None => Ok(path),
    }
}

/// A test program succeeds if its filter matches nothing.
fn require_a_test(filter: &[&str]) -> Done {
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

fn source(release: &str) -> PathBuf {
    target().join("releases").join(release)
}

/// Extracts the release's source, which includes its JavaScript and Python clients.
fn export(release: &str) -> Result<PathBuf, String> {
    let source = source(release);
    let archive = source.with_extension("tar");
    std::fs::create_dir_all(&source).map_err(|error| format!("{}: {error}", source.display()))?;
    output(command("git archive --output").arg(&archive).arg(release)).map_err(|error| {
        format!(
            "cannot export {release}: {error}\nIn a shallow clone, run `git fetch --unshallow`."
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_release_is_tested_unless_one_is_named() {
        assert_eq!(Options::parse(&["wallet"]).unwrap().releases, RELEASES);
        let options = Options::parse(&["wallet", "--programs", "old", "--release", LAST]).unwrap();
        assert_eq!(options.releases, [LAST]);
        assert_eq!(options.programs, Some("old"));
        assert_eq!(options.filter, ["wallet"]);
    }

    #[test]
    fn only_goals_that_are_multiples_keep_their_release() {
        assert_eq!(baseline("overview"), "24ab53a1");
        assert_eq!(baseline("throughput"), "f637b30f");
        assert_eq!(baseline("compare"), LAST);
    }

    #[test]
    fn the_tests_of_clients_need_only_byz() {
        let options = Options::parse(&["--clients"]).unwrap();
        assert_eq!(options.needed(), ["byz"]);
        assert_eq!(options.filter, ["clients::"]);
        let options = Options::parse(&["--clients", "continuity::"]).unwrap();
        assert_eq!(options.filter, ["continuity::"]);
    }

    #[test]
    fn programs_without_a_release_are_those_of_the_oldest() {
        let options = Options::parse(&["--programs", "old"]).unwrap();
        assert_eq!(options.releases, [OLDEST]);
    }

    #[test]
    fn a_missing_or_unknown_value_is_refused() {
        for arguments in [&["--release"][..], &["--release", "main"], &["--programs"]] {
            let error = Options::parse(arguments).unwrap_err();
            assert!(error.starts_with(arguments[0]), "{error}");
        }
    }
}
