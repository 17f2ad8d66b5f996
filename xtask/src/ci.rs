//! `cargo xtask ci`: everything that must pass before a change lands.
//!
//! Every step runs even if an earlier one failed, so that one run shows all there is to mend. What
//! searches for longer is in [`crate::nightly`].

use std::thread;
use std::time::Instant;

use crate::Done;
use crate::command::{command, output, root, timed, timed_beside};

/// What to check, and the command that checks it, here and by hand. `--all-targets` are not all:
/// the long tests are left out of `cargo test`, and so of those. Steps behind a `&` run beside the
/// others, and take what these leave of the processors.
const STEPS: &str = "
    installation: cargo install --locked --path cli
    & simulations: nice -n 19 {sim} ci --schedules 10000 --minutes 75 --from {seed}
    packages: cargo package --locked --no-verify --allow-dirty --workspace {shipped}
    format: cargo fmt --all --check
    directions and documents: cargo xtask check
    lints: cargo clippy --locked --workspace --all-targets -- --deny warnings
    lints of the long tests: cargo clippy --locked --workspace --test acceptance --test abuse \
     --test stories --test fixtures --test releases -- --deny warnings
    client commands for Windows: cargo clippy --locked --package byz \
     --target x86_64-pc-windows-gnu -- --deny warnings
    lints of scripts: bash .ci/lint/check
    licences, bans and sources: cargo deny --locked check --hide-inclusion-graph \
     licenses bans sources
    advisories: cargo deny --locked check advisories
    programs: cargo build --locked --workspace --bins --examples
    tests: cargo test
    release fixtures: cargo test --locked --workspace --test fixtures
    preload on musl: cargo test --locked --workspace --test preload -- --ignored musl::
    preload on old glibc: cargo test --locked --workspace --test preload -- --ignored old_glibc::
    preload in runtimes: cargo test --locked --workspace --test preload -- --ignored runtimes::
    preload in a container: cargo test --locked --workspace --test preload -- --ignored container
    launcher on musl: cargo test --locked --workspace --test launcher -- --ignored musl
    Go programs: cargo test --locked --workspace --test launcher -- --ignored go:: --skip dynamic
    Go servers: cargo xtask programs --go-requests 60 go go-headers
    demo: cargo xtask demo
    documented commands: python3 -B testing/manual/run.py target/installed/bin target/debug
    runner of documented commands: python3 -B -m unittest discover testing/manual
    JavaScript client and page: sh clients/js/check
    Python client and others' software: bash clients/python/check
    third-party servers: cargo xtask programs fastapi-sql pypiserver mcp-python
    acceptance: cargo xtask acceptance
    abuse: cargo xtask abuse
    e2e tests on a cluster: cargo xtask e2e";

/// The simulator at its fastest.
const SIM: &str = "cargo run --locked --release --package byzantine-simulator \
     --features jemalloc --";

/// Leaves the crates of the workspace that are shipped.
const SHIPPED: &str = "--exclude byzantine-acceptance --exclude byzantine-chart \
     --exclude byzantine-e2e* --exclude byzantine-fuzzing --exclude byzantine-models \
     --exclude byzantine-simulator --exclude wallet --exclude xtask";

/// Names steps that this machine cannot do, separated by commas; `.ci/run` finds them out.
const SKIP: &str = "BYZANTINE_SKIP";

pub(crate) fn run() -> Done {
    run_all(STEPS)
}

/// Runs commands one after the other, and prints how long each took.
pub(crate) fn run_all(steps: &'static str) -> Done {
    let (beginning, seed) = (Instant::now(), seed()?);
    let skipped = std::env::var(SKIP).unwrap_or_default();
    let (mut summary, mut failed, mut beside) = (Vec::new(), Vec::new(), Vec::new());
    for (name, line) in steps
        .lines()
        .filter_map(|step| step.trim().split_once(": "))
    {
        if skipped.split(',').any(|one| one == name) {
            summary.push(format!("!!             {name}: NOT CHECKED"));
            continue;
        }
        let line = line.replace("{sim}", SIM).replace("{seed}", &seed);
        let mut step = command(&line.replace("{shipped}", SHIPPED));
        step.env("CARGO_INSTALL_ROOT", root().join("target/installed"));
        if let Some(name) = name.strip_prefix("& ") {
            beside.push((name, thread::spawn(move || timed_beside(name, &mut step))));
            continue;
        }
        let (told, done) = timed(name, &mut step);
        summary.push(told);
        failed.extend((!done).then_some(name));
    }
    for (name, step) in beside {
        let (output, told, done) = step.join().map_err(|_| format!("{name}: no result"))?;
        println!("{output}");
        summary.push(told);
        failed.extend((!done).then_some(name));
    }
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
