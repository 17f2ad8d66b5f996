//! Runs a table of steps, for `cargo xtask ci` and `cargo xtask nightly`.
//!
//! A failure stops only the steps that need the failed one, so one run shows all there is to fix.

mod excerpt;
mod outcome;
mod process;
mod schedule;
mod skips;
mod step;

use std::time::Instant;

use crate::Done;
use crate::command::{command, output, target};
use skips::Skips;
pub(crate) use step::{Lane, Step, step};

/// The simulator at its fastest. Building jemalloc pays off only in long runs.
const SIM: &str = "cargo run --locked --release --package byzantine-simulator \
     --features jemalloc --";

/// Leaves the crates of the workspace that are shipped.
const SHIPPED: &str = "--exclude byzantine-acceptance --exclude byzantine-chart \
     --exclude byzantine-benchmarks --exclude byzantine-demos --exclude byzantine-harness \
     --exclude 'byzantine-e2e*' --exclude byzantine-fuzzing --exclude byzantine-models \
     --exclude byzantine-simulator --exclude index --exclude bank --exclude wallet --exclude xtask";

/// Runs or lists the steps that `arguments` name, or all steps.
pub(crate) fn run(task: &str, table: &[Step], arguments: &[String]) -> Done {
    if arguments.iter().any(|it| it == "--help" || it == "-h") {
        println!(
            "Usage: cargo xtask {task} [--list] [STEP...]\n\nRuns or lists the named steps and those \
             that they need, or all steps. See docs/internals/ci.md."
        );
        return Ok(());
    }
    let (list, names): (Vec<_>, Vec<_>) = arguments
        .iter()
        .map(String::as_str)
        .partition(|argument| *argument == "--list");
    let steps = step::select(table, &names).map_err(|name| {
        format!("no step is named {name:?}\n`cargo xtask {task} --list` lists the steps.")
    })?;
    let seed = seed()?;
    let expand = |line: &str| {
        line.replace("{sim}", SIM)
            .replace("{shipped}", SHIPPED)
            .replace("{seed}", &seed)
            .replace("{target}", "\"${CARGO_TARGET_DIR:-target}\"")
    };
    if !list.is_empty() {
        for step in steps {
            let minutes = step.limit.as_secs() / 60;
            println!("{:<24}{minutes:>4} min  {}", step.name, expand(step.line));
        }
        return Ok(());
    }
    let skips = Skips::from_environment()?;
    let logs = target().join("logs").join(task);
    std::fs::create_dir_all(&logs).map_err(|error| format!("{}: {error}", logs.display()))?;
    println!("logs: {}", logs.display());
    let started = Instant::now();
    let mut outcomes = schedule::run(&steps, &skips, &logs, expand);
    outcomes.extend(skips.within_steps());
    println!("{}", outcome::summary(&outcomes, started.elapsed()));
    let failed = outcomes.iter().filter(|it| it.fails_the_run());
    let failed: Vec<_> = failed.map(|it| it.name).collect();
    if failed.is_empty() {
        println!("passed");
        return Ok(());
    }
    Err(format!(
        "failed: {}\nTo repeat a step, run `cargo xtask {task} STEP`. `.ci/run` installs the tools.",
        failed.join(", ")
    ))
}

/// The first seed of schedules, which follows from the commit: each run of one commit is the same.
fn seed() -> Result<String, String> {
    let tree = output(&mut command("git rev-parse HEAD^{tree}"))?;
    let number = u64::from_str_radix(tree.get(..10).unwrap_or_default(), 16);
    number
        .map(|number| number.to_string())
        .map_err(|_| format!("`{tree}` names no tree"))
}

/// Panics unless names are unique, every step needs only earlier ones, and follows known ones.
#[cfg(test)]
pub(crate) fn assert_ordered(table: &[Step]) {
    for (index, step) in table.iter().enumerate() {
        let is_earlier = |name: &&str| table[..index].iter().any(|it| it.name == *name);
        assert!(!is_earlier(&step.name), "{} occurs twice", step.name);
        assert!(step.needs.iter().all(is_earlier), "{}", step.name);
        let is_known = |name: &&str| table.iter().any(|it| it.name == *name);
        assert!(step.after.iter().all(is_known), "{}", step.name);
    }
}
