//! `cargo xtask bugs`: bugs are built into a copy of the source, and each must be found.
//!
//! That shows that the simulator and the tests can fail. `testing/bugs/README.md` explains the table.

mod table;
mod weave;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use self::table::{Bug, Finder};
use crate::Done;
use crate::command::{self, built, command, unless_any};

/// Names the bug that is switched on.
const SWITCH: &str = "BYZANTINE_BUG";
/// For how long other seeds are tried, unless `BYZANTINE_SECONDS` says otherwise.
const SEARCH: Duration = Duration::from_mins(2);

const BUILD: &str = "cargo build --locked --release --package byzantine-simulator";
const COMPILE: &str = "cargo check --locked --release --package byzantine-simulator";
const TEST: &str = "cargo test --locked --release --package byzantine-consensus --test replica";

/// The text of each bug is still in the source, once.
pub(crate) fn check() -> Done {
    weave::woven(&table::read()?).map(drop)
}

/// Looks for the bugs that are named, or for all. With `--compile`, only checks that they compile.
pub(crate) fn run(arguments: &[String]) -> Done {
    let bugs = table::read()?;
    if arguments.iter().all(|it| it != "--compile") {
        return search(bugs, arguments);
    }
    if arguments.len() > 1 {
        return Err("--compile checks all bugs at once; leave out the other arguments".into());
    }
    command::run(&mut cargo(COMPILE, &inject(&bugs)?))?;
    println!("{} bugs compile", bugs.len());
    Ok(())
}

/// Returns the directory of a copy of the source that has these bugs.
fn inject(bugs: &[Bug]) -> Result<PathBuf, String> {
    let copy = built("bugs/source");
    weave::copy(bugs, &copy).map(|()| copy)
}

fn search(mut bugs: Vec<Bug>, names: &[String]) -> Done {
    if let Some(name) = names
        .iter()
        .find(|name| bugs.iter().all(|bug| bug.name != **name))
    {
        return Err(format!("no bug is called {name}; see {}", table::FILE));
    }
    let copy = inject(&bugs)?;
    bugs.retain(|bug| names.is_empty() || names.contains(&bug.name));
    command::run(&mut cargo(BUILD, &copy))?;
    command::run(cargo(TEST, &copy).arg("--no-run"))?;
    let mut missed = Vec::new();
    for bug in &bugs {
        let found = find(bug, &copy);
        println!(
            "{:<26} {}",
            bug.name,
            found.as_deref().unwrap_or("NOT FOUND")
        );
        missed.extend(
            found
                .is_none()
                .then(|| format!("{}: {}", bug.name, bug.what)),
        );
    }
    println!("{} of {} bugs found", bugs.len() - missed.len(), bugs.len());
    unless_any("nothing found these bugs", &missed)
}

/// What finds a bug, as the table says it.
fn find(bug: &Bug, copy: &Path) -> Option<String> {
    match &bug.finder {
        Finder::Test(name) => {
            finds(cargo(TEST, copy).arg(name), bug).then(|| format!("test: {name}"))
        }
        Finder::Sim { arguments, seed } => {
            let end = Instant::now() + search_time();
            let others = (0..).take_while(|_| Instant::now() < end);
            let run = |seed| format!("{arguments} --seed {seed}");
            let found = [*seed]
                .into_iter()
                .chain(others)
                .find(|seed| finds(&mut sim(&run(*seed), copy), bug))?;
            let note = if found == *seed {
                ""
            } else {
                "  (new: record it)"
            };
            Some(format!("sim: {}{note}", run(found)))
        }
    }
}

/// Whether a command fails with the bug, and passes without it.
fn finds(command: &mut Command, bug: &Bug) -> bool {
    let mut passes = |on: &str| {
        command
            .env(SWITCH, on)
            .output()
            .map(|it| it.status.success())
    };
    matches!(passes(&bug.name), Ok(false)) && matches!(passes(""), Ok(true))
}

fn search_time() -> Duration {
    let seconds = std::env::var("BYZANTINE_SECONDS").unwrap_or_default();
    seconds.parse().map_or(SEARCH, Duration::from_secs)
}

fn cargo(line: &str, copy: &Path) -> Command {
    let mut cargo = command(line);
    cargo
        .current_dir(copy)
        .env("CARGO_TARGET_DIR", copy.with_file_name("target"));
    cargo
        .env("CARGO_INCREMENTAL", "1")
        .env("CARGO_PROFILE_RELEASE_LTO", "false")
        .env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "256")
        .env("CARGO_PROFILE_RELEASE_DEBUG", "false");
    cargo
}

fn sim(arguments: &str, copy: &Path) -> Command {
    let mut sim = Command::new(copy.with_file_name("target/release/sim"));
    sim.arg("run").args(arguments.split_whitespace());
    sim
}
