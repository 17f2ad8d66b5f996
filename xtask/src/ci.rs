//! `cargo xtask ci`: everything that must pass before a change lands.
//!
//! Every step runs even if an earlier one failed, so that one run shows all there is to mend. What
//! searches for longer is in [`crate::nightly`].

mod background;

use std::time::Instant;

use crate::Done;
use crate::command::{command, output, root, timed};
use background::{Background, Outcome};

/// What to check, and the command that checks it, here and by hand. `--all-targets` omits the long
/// tests.
///
/// Steps behind a `&` run in the background, in order, while the tests wait for timers and disks.
/// `A after B` waits for the background step B. Cargo locks its target directory, so the lints have
/// their own, and no other step calls Cargo while the test programs are built.
const STEPS: &str = "
    format: cargo fmt --all --check
    directions and documents: cargo xtask check
    packages: cargo package --locked --no-verify --allow-dirty --workspace {shipped}
    licences, bans and sources: cargo deny --locked check --hide-inclusion-graph \
     licenses bans sources
    advisories: cargo deny --locked check advisories
    programs: cargo build --locked --workspace --bins --examples
    & test programs: cargo test --locked --workspace --no-run --tests --test acceptance \
     --test abuse --test stories --test fixtures
    & installation: cargo install --locked --path cli
    & lints: {clippy} --workspace --all-targets -- --deny warnings
    & lints of the long tests: {clippy} --workspace --test acceptance --test abuse \
     --test stories --test fixtures --test releases -- --deny warnings
    & client commands for Windows: {clippy} --package byz \
     --target x86_64-pc-windows-gnu -- --deny warnings
    & simulations: {sim} ci --schedules 10000 --minutes 75 --from {seed}
    lints of scripts: bash .ci/lint/check
    workflows: actionlint
    runner of documented commands: python3 -B -m unittest discover testing/manual
    JavaScript client and page: sh clients/js/check
    bank page: sh examples/bank/page/check
    Python client and others' software: bash clients/python/check
    tests after test programs: cargo test
    release fixtures: cargo test --locked --workspace --test fixtures
    preload on musl: cargo test --locked --workspace --test preload -- --ignored musl::
    preload on old glibc: cargo test --locked --workspace --test preload -- --ignored old_glibc::
    preload in runtimes: cargo test --locked --workspace --test preload -- --ignored runtimes::
    preload in a container: cargo test --locked --workspace --test preload -- --ignored container
    launcher on musl: cargo test --locked --workspace --test launcher -- --ignored musl
    Go programs: cargo test --locked --workspace --test launcher -- --ignored go:: --skip dynamic
    Go servers: cargo xtask programs --go-requests 60 go go-headers
    fan-out of the benchmark: env CGO_ENABLED=0 go -C testing/acceptance/apps/bench test ./fanout
    benchmark runs: cargo xtask bench --programs target/debug --smoke --output target/tmp/bench
    endurance runs: cargo xtask endurance --programs target/debug --smoke
    demo: cargo xtask demo
    demo of banks: cargo xtask demo banks
    demo of the index: cargo xtask demo index
    third-party servers: cargo xtask programs fastapi-sql
    acceptance: cargo xtask acceptance
    abuse: cargo xtask abuse
    documented commands after installation: python3 -B testing/manual/run.py \
     target/installed/bin target/debug
    e2e tests on a cluster: cargo xtask e2e";

const CLIPPY: &str = "cargo clippy --locked --target-dir target/lints";

/// The simulator at its fastest.
const SIM: &str = "cargo run --locked --release --package byzantine-simulator \
     --features jemalloc --";

/// Leaves the crates of the workspace that are shipped.
const SHIPPED: &str = "--exclude byzantine-acceptance --exclude byzantine-chart \
     --exclude byzantine-e2e* --exclude byzantine-fuzzing --exclude byzantine-models \
     --exclude byzantine-simulator --exclude index --exclude bank --exclude wallet --exclude xtask";

/// Names steps that this machine cannot do, separated by commas; `.ci/run` finds them out.
const SKIP: &str = "BYZANTINE_SKIP";

pub(crate) fn run() -> Done {
    run_all(STEPS)
}

/// One line of a table of steps.
struct Step {
    name: &'static str,
    line: &'static str,
    in_background: bool,
    after: Option<&'static str>,
}

impl Step {
    fn parse(text: &'static str) -> Option<Self> {
        let (head, line) = text.trim().split_once(": ")?;
        let marked = head.strip_prefix("& ");
        let mut names = marked.unwrap_or(head).split(" after ");
        Some(Self {
            name: names.next()?,
            line,
            in_background: marked.is_some(),
            after: names.next(),
        })
    }
}

/// Runs a table of steps, and prints how long each took.
pub(crate) fn run_all(steps: &'static str) -> Done {
    let (beginning, seed) = (Instant::now(), seed()?);
    let skipped = std::env::var(SKIP).unwrap_or_default();
    let (mut outcomes, mut background) = (Vec::new(), Background::new());
    let prepared = |line: &str| {
        let line = line.replace("{sim}", SIM).replace("{seed}", &seed);
        let line = line.replace("{clippy}", CLIPPY);
        let mut step = command(&line.replace("{shipped}", SHIPPED));
        step.env("CARGO_INSTALL_ROOT", root().join("target/installed"));
        step
    };
    for step in steps.lines().filter_map(Step::parse) {
        let name = step.name;
        if skipped.split(',').any(|one| one == name) {
            outcomes.push((name, format!("!!             {name}: NOT CHECKED"), true));
        } else if step.in_background {
            background.add(name, prepared(&background.lowered(step.line)))?;
        } else {
            outcomes.extend(background.wait(|other| Some(other) == step.after)?);
            let (line, done) = timed(name, &mut prepared(step.line));
            outcomes.push((name, line, done));
        }
    }
    outcomes.extend(background.wait(|_| true)?);
    summarize(&outcomes, beginning)
}

fn summarize(outcomes: &[Outcome], beginning: Instant) -> Done {
    let summary: Vec<_> = outcomes.iter().map(|(_, line, _)| line.as_str()).collect();
    let failed = outcomes.iter().filter(|(.., done)| !done);
    let failed: Vec<_> = failed.map(|(name, ..)| *name).collect();
    let seconds = beginning.elapsed().as_secs_f64();
    println!(
        "\n== summary\n{}\n   {seconds:>8.1} s  all",
        summary.join("\n")
    );
    if failed.is_empty() {
        println!("passed");
        return Ok(());
    }
    Err(format!(
        "failed: {}\nTo repeat a step, run the command printed above its output.",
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_in_the_background_fails_the_run() {
        let failure = run_all("& one: false \n & two: true \n three: true \n four: false");
        assert!(failure.unwrap_err().starts_with("failed: four, one\n"));
        assert_eq!(run_all("& one: true \n two: true"), Ok(()));
    }

    #[test]
    fn a_step_waits_for_the_one_that_it_names() {
        let directory = std::env::temp_dir().join(format!("xtask-{}", std::process::id()));
        let directory = directory.display();
        let steps = format!(
            "& pause: sleep 0.2 \n & create: mkdir {directory} \n \
             remove after create: rmdir {directory}"
        );
        assert_eq!(run_all(steps.leak()), Ok(()));
    }

    #[test]
    fn every_awaited_step_is_an_earlier_background_step() {
        let mut queued = Vec::new();
        for step in STEPS.lines().filter_map(Step::parse) {
            let known = step.after.is_none_or(|name| queued.contains(&name));
            assert!(known, "{}", step.name);
            queued.extend(step.in_background.then_some(step.name));
        }
        assert!(queued.contains(&"simulations"));
    }
}
