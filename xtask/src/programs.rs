//! Builds the programs that tests with real processes start.
//!
//! `byz` and the sidecars are optimized as `cargo install` does it, and apps and tools are not.
//! Hard links bring both kinds into one directory, because `byz` looks for apps beside itself.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

use crate::command::{command, run as run_command, target};
use crate::{Done, options};

/// Tells the tests where the programs are.
pub(crate) const VARIABLE: &str = "BYZANTINE_PROGRAMS";

/// `byz` depends on the other two packages, so this reuses what `cargo install` has compiled.
const BUILD_OPTIMIZED: &str = "cargo build --locked --release --bins --package byz \
    --package byzantine-sidecar --package byzantine-adversary";

const OPTIMIZED: [&str; 3] = ["byz", "byzantine-sidecar", "byzantine-sidecar-test"];

const APPS: [&str; 4] = ["bank", "index", "target", "wallet"];

/// Which `byz` and sidecars a task tests.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Programs {
    Optimized,
    /// `--debug`: they build sooner after an edit, and need four times the processor time to run.
    Debug,
    /// `--programs DIRECTORY`. Tests take what it lacks from the debug build.
    Given(PathBuf),
}

impl Programs {
    /// Removes the options that select the programs, and returns the other arguments too.
    pub(crate) fn take(arguments: &[String]) -> Result<(Self, Vec<String>), String> {
        let (given, rest) = options::take(arguments, "--programs")?;
        let (debug, rest) = options::flag(&rest, "--debug");
        let inherited = || env::var(VARIABLE).ok().filter(|it| !it.is_empty());
        let programs = match given {
            Some(_) if debug => return Err("--programs and --debug exclude each other".to_owned()),
            None if debug => Self::Debug,
            given => match given.or_else(inherited) {
                Some(directory) => Self::Given(checked(&directory)?),
                None => Self::Optimized,
            },
        };
        Ok((programs, rest))
    }

    /// Builds the programs, the apps and `tools`, and returns the directory to name in [`VARIABLE`].
    pub(crate) fn build(&self, tools: &[&str]) -> Result<PathBuf, String> {
        let unoptimized = [&APPS, tools].concat();
        let mut build = command("cargo build --locked --workspace --example counter");
        let own = OPTIMIZED.iter().filter(|_| *self != Self::Optimized);
        build.args(unoptimized.iter().chain(own).flat_map(|it| ["--bin", it]));
        run_command(&mut build)?;
        let (debug, linked) = (target().join("debug"), target().join("programs"));
        match self {
            Self::Debug => Ok(debug),
            Self::Given(directory) => Ok(directory.clone()),
            Self::Optimized => {
                run_command(&mut command(BUILD_OPTIMIZED))?;
                link_all(&OPTIMIZED, &target().join("release"), &linked)?;
                link_all(&unoptimized, &debug, &linked).map(|()| linked)
            }
        }
    }
}

/// Directs a command to the programs in `directory`. A `byz` there finds the apps on `PATH`.
pub(crate) fn provide(directory: &Path, command: &mut Command) -> Done {
    let others = env::var_os("PATH").unwrap_or_default();
    let search = env::join_paths(env::split_paths(&others).chain([target().join("debug")]));
    command.env("PATH", search.map_err(|error| format!("PATH: {error}"))?);
    command.env(VARIABLE, directory);
    Ok(())
}

/// `cargo xtask build`, for the tests that no task starts.
pub(crate) fn run(arguments: &[String]) -> Done {
    let (programs, rest) = Programs::take(arguments)?;
    if !rest.is_empty() {
        return Err("usage: cargo xtask build [--debug]".to_owned());
    }
    println!("{VARIABLE}={}", programs.build(&[])?.display());
    Ok(())
}

/// A missing `byz` would silently be replaced by the debug build's.
fn checked(directory: &str) -> Result<PathBuf, String> {
    let path = std::path::absolute(directory).map_err(|error| format!("{directory}: {error}"))?;
    if path.join("byz").is_file() {
        return Ok(path);
    }
    Err(format!(
        "{directory} has no program `byz`: build it there, or name another"
    ))
}

fn link_all(names: &[&str], from: &Path, into: &Path) -> Done {
    names.iter().try_for_each(|name| {
        let linked = link(&from.join(name), &into.join(name));
        linked.map_err(|error| format!("cannot link {name} into {}: {error}", into.display()))
    })
}

/// Replaces `to` atomically, because the tests of another task may be starting it.
fn link(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to.with_file_name(""))?;
    let partial = to.with_extension(std::process::id().to_string());
    fs::hard_link(from, &partial)?;
    let renamed = fs::rename(&partial, to);
    // A rename does nothing if both names already refer to one file.
    let _ = fs::remove_file(&partial);
    renamed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn a_link_follows_a_rebuilt_program_and_leaves_nothing_else() {
        let scratch = Scratch::new("links").unwrap();
        let (built, linked) = (scratch.path(), &scratch.path().join("linked"));
        for content in ["first", "second"] {
            let _ = fs::remove_file(built.join("byz"));
            fs::write(built.join("byz"), content).unwrap();
            for _ in 0..2 {
                link_all(&["byz"], built, linked).unwrap();
                assert_eq!(fs::read_to_string(linked.join("byz")).unwrap(), content);
                assert_eq!(fs::read_dir(linked).unwrap().count(), 1);
            }
        }
    }

    #[test]
    fn a_directory_without_byz_and_contradictory_options_are_refused() {
        let take = |line: &str| {
            let arguments: Vec<_> = line.split(' ').map(String::from).collect();
            Programs::take(&arguments)
        };
        assert_eq!(take("a --debug"), Ok((Programs::Debug, vec!["a".into()])));
        assert!(take("--programs src").unwrap_err().contains("no program"));
        assert!(
            take("--programs a --debug")
                .unwrap_err()
                .contains("exclude")
        );
    }
}
