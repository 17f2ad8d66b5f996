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

use crate::command::{command, output, target};
use crate::share::Share;
use crate::{Done, options};
use skips::Skips;
pub(crate) use step::{Lane, Step, step};

/// The simulator at its fastest. Building jemalloc pays off only in long runs.
const SIM: &str = "cargo run --locked --release --package byzantine-simulator \
     --features jemalloc --";

/// Leaves the crates of the workspace that are shipped.
const SHIPPED: &str = "--exclude byzantine-acceptance --exclude byzantine-chart \
     --exclude byzantine-benchmarks --exclude byzantine-demos --exclude byzantine-harness \
     --exclude 'byzantine-e2e*' --exclude byzantine-fuzzing --exclude byzantine-models \
     --exclude byzantine-scripted --exclude byzantine-simulator --exclude byzantine-test-support \
     --exclude index --exclude bank --exclude wallet --exclude xtask";

/// Runs or lists the steps that `arguments` name, or all steps.
pub(crate) fn run(task: &str, table: &[Step], arguments: &[String]) -> Done {
    if arguments.iter().any(|it| it == "--help" || it == "-h") {
        println!(
            "Usage: cargo xtask {task} [--full | --share N] [--list] [STEP...]\n\nRuns or lists the \
             named steps and those that they need, or all steps.\nWithout --full, steps that have a \
             short form use it. See docs/internals/ci.md."
        );
        return Ok(());
    }
    let (list, arguments) = options::flag(arguments, "--list");
    let (full, arguments) = options::flag(&arguments, "--full");
    let (given, names) = Share::take(&arguments)?;
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    let seed = seed()?;
    let share = given.unwrap_or(Share::of_seed(seed));
    let table = match given {
        Some(_) if full => return Err("--full and --share exclude each other".to_owned()),
        None if full => table.to_vec(),
        _ => step::shorten(table, share, &names),
    };
    let steps = step::select(&table, &names).map_err(|name| {
        format!("no step is named {name:?}\n`cargo xtask {task} --full --list` lists the steps.")
    })?;
    let expand = expander(task == "ci" && !full, seed, share);
    if list {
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
    let tier = match task {
        "ci" if full => " --full".to_owned(),
        "ci" => format!(" --share {share}"),
        _ => String::new(),
    };
    Err(format!(
        "failed: {}\nTo repeat a step, run `cargo xtask {task}{tier} STEP`. `.ci/run` installs the tools.",
        failed.join(", ")
    ))
}

/// Returns the function that completes a step's command.
fn expander(is_short_tier: bool, seed: usize, share: Share) -> impl Fn(&str) -> String {
    // An optimized build would be a quarter of the short tier's work.
    let (debug, built) = if is_short_tier {
        ("--debug", "debug")
    } else {
        ("", "programs")
    };
    let programs = format!("BYZANTINE_PROGRAMS=\"$(realpath {{target}}/{built})\"");
    move |line: &str| {
        line.replace("{sim}", SIM)
            .replace("{shipped}", SHIPPED)
            .replace("{programs}", &programs)
            .replace("{debug}", debug)
            .replace("{seed}", &seed.to_string())
            .replace("{share}", &share.to_string())
            .replace("{target}", "\"${CARGO_TARGET_DIR:-target}\"")
    }
}

/// Decides the share and the first schedule. It follows from the commit, so each run of one commit
/// is the same.
fn seed() -> Result<usize, String> {
    let tree = output(&mut command("git rev-parse HEAD^{tree}"))?;
    let number = usize::from_str_radix(tree.get(..10).unwrap_or_default(), 16);
    number.map_err(|_| format!("`{tree}` names no tree"))
}

/// Panics unless names are unique, every step needs only earlier ones that do not rotate, and
/// follows known ones.
#[cfg(test)]
pub(crate) fn assert_ordered(table: &[Step]) {
    for (index, step) in table.iter().enumerate() {
        let is_earlier = |name: &&str| table[..index].iter().any(|it| it.name == *name);
        assert!(!is_earlier(&step.name), "{} occurs twice", step.name);
        assert!(step.needs.iter().all(is_earlier), "{}", step.name);
        let mut needed = table.iter().filter(|it| step.needs.contains(&it.name));
        assert!(needed.all(Step::is_alike_in_all_shares), "{}", step.name);
        let is_known = |name: &&str| table.iter().any(|it| it.name == *name);
        assert!(step.after.iter().all(is_known), "{}", step.name);
    }
}
