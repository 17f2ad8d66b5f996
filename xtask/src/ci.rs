//! `cargo xtask ci`: what must pass before a change lands.
//!
//! The short tier runs each step's short form, and one share of the rest, with the debug build alone.
//! `--full` runs all of it, with optimized programs.
//! Searches and benchmarks are in [`crate::nightly`].

use crate::Done;
use crate::steps::Lane::{Idle, Side};
use crate::steps::{self, Step, step};

/// Cargo locks a directory while it builds there, so steps that call it wait for the last build.
const BUILT: &[&str] = &["test-programs"];
const PROGRAMS: &[&str] = &["programs"];
const CLUSTER: &[&str] = &["e2e"];

/// Chromium aborts its requests, also those on loopback, when a pod adds a network interface.
const BROWSERS: &[&str] = &["js-client", "bank-page"];

const IDLE: &[&str] = &["lints", "windows", "arm64-compile", "simulations"];

/// Each limit, in minutes, allows for a machine of half the speed. An idle step's limit includes
/// the time in which other steps leave it no processor. `--all-targets` and `--tests` omit the
/// long tests, even beside `--test`.
#[rustfmt::skip]
const STEPS: &[Step] = &[
    step("installation", 40, "cargo install --locked --path cli").only_in_full().lane(Side),
    // With `byz` selected, the build reuses what the installation has compiled.
    step("optimized", 20, "cargo build --locked --release --bins --package byz \
        --package byzantine-sidecar --package byzantine-adversary --package byzantine-simulator")
        .only_in_full().lane(Side).needs(&["installation"]),
    step("test-programs", 40, "cargo test --locked --workspace --no-run --tests && \
        cargo test --locked --workspace --no-run --test acceptance --test abuse --test e2e \
        --test fixtures"),
    step("programs", 10, "cargo xtask build {debug}").needs(&["optimized", "test-programs"]),
    step("e2e", 55, "cargo xtask e2e").short("cargo xtask e2e --share {share} {debug}")
        .lane(Side).needs(PROGRAMS).after(BROWSERS),

    step("js-client", 15, "{programs} sh clients/js/check").rotating()
        .short("{programs} sh clients/js/check --short").needs(PROGRAMS),
    step("bank-page", 15, "{programs} sh examples/bank/page/check").rotating()
        .short("sh examples/bank/page/check --short").needs(PROGRAMS),
    step("python-client", 20, "{programs} bash clients/python/check").rotating()
        .short("{programs} bash clients/python/check --short").needs(PROGRAMS),
    step("tests", 40, "cargo test").needs(BUILT),
    step("other-tests", 15, "cargo test --locked --package bank --package index \
        --package wallet --package byzantine-acceptance --package byzantine-benchmarks \
        --package byzantine-demos --package byzantine-e2e --package byzantine-e2e-tool \
        --package byzantine-harness --package byzantine-models --package byzantine-test-support")
        .needs(BUILT),
    step("fixtures", 15, "cargo xtask fixtures {debug}").needs(PROGRAMS),
    step("acceptance", 40, "cargo xtask acceptance")
        .short("cargo xtask acceptance --share {share} {debug}").needs(PROGRAMS),
    step("commands", 15, "cargo xtask commands")
        .short("cargo xtask commands --share {share} {debug}").needs(PROGRAMS),
    step("demo", 5, "cargo xtask demo {debug}").needs(PROGRAMS),
    step("manual", 15, "python3 -B testing/manual/run.py target/installed/bin")
        .short("python3 -B testing/manual/run.py {target}/debug")
        .needs(&["installation", "programs"]),
    step("costs", 5, "cargo test --locked --workspace --test costs -- --ignored --nocapture")
        .rotating().needs(BUILT),
    step("preload-musl", 5, "cargo test --locked --workspace --test preload -- --ignored musl::")
        .rotating().needs(BUILT),
    step("preload-old-glibc", 5, "cargo test --locked --workspace --test preload -- \
        --ignored old_glibc::").rotating().needs(BUILT),
    step("preload-runtimes", 5, "cargo test --locked --workspace --test preload -- \
        --ignored runtimes::").rotating().needs(BUILT),
    step("preload-container", 5, "cargo test --locked --workspace --test preload -- \
        --ignored container chroot").needs(BUILT),
    step("read-only-volumes", 5, "cargo test --locked --workspace --test node -- \
        --ignored adopting::").needs(BUILT),
    step("launcher-musl", 5, "cargo test --locked --workspace --test launcher -- --ignored musl")
        .needs(BUILT),
    step("launcher-go", 10, "cargo test --locked --workspace --test launcher -- \
        --ignored go:: --skip dynamic").rotating().needs(BUILT),
    step("go-servers", 10, "cargo xtask programs --go-requests 60 go go-headers {debug}")
        .rotating().needs(PROGRAMS),
    step("third-party-servers", 10, "cargo xtask programs fastapi-sql nginx-dav {debug}")
        .rotating().short("cargo xtask programs nginx-dav {debug}").needs(PROGRAMS),
    step("bench-smoke", 10, "{programs} {target}/debug/benchmark \
        throughput --smoke --output target/tmp/bench").rotating().needs(PROGRAMS),
    step("endurance-smoke", 10, "{programs} {target}/debug/benchmark endurance --smoke")
        .rotating().needs(PROGRAMS),
    step("demo-banks", 5, "cargo xtask demo banks {debug}").rotating().needs(PROGRAMS),
    step("demo-index", 10, "cargo xtask demo index {debug}").rotating().needs(PROGRAMS),
    step("chaos", 15, "cargo xtask chaos --seed 12,9,54,31 --jobs 2 {debug}")
        .rotating().needs(PROGRAMS),
    step("reconciles", 10, "BYZANTINE_RECONCILES=2500 cargo test --locked --workspace \
        --test operator all_reconciles_converge").rotating().needs(BUILT),
    step("bugs-compile", 10, "cargo xtask bugs --compile").rotating().needs(BUILT),

    // The main lane is the longest, so the checks that start no service run beside it.
    step("format", 5, "cargo fmt --all --check").lane(Side),
    step("packages", 5, "cargo package --locked --no-verify --allow-dirty --workspace {shipped}"),
    step("licenses", 5, "cargo deny --locked check --hide-inclusion-graph licenses bans sources")
        .lane(Side),
    step("advisories", 5, "cargo deny --locked check advisories").lane(Side),
    step("lints-scripts", 15, "bash .ci/lint/check").lane(Side),
    step("workflows", 5, "actionlint").lane(Side),
    step("manual-runner", 5, "python3 -B -m unittest discover testing/manual"),
    step("fan-out", 5, "CGO_ENABLED=0 go -C benchmarks/apps test ./fanout").rotating(),
    step("imports", 5, "cd testing/imports && export CARGO_TARGET_DIR=../../target/imports && \
        cargo fmt --check && cargo clippy --locked --all-targets -- --deny warnings && \
        cargo test --locked").lane(Side),
    step("check", 5, "cargo xtask check").needs(BUILT),

    // These have a target directory of their own, so that no test waits for an idle step's lock.
    step("lints", 70, "export CARGO_TARGET_DIR={target}/lints && \
        cargo clippy --locked --workspace --all-targets -- --deny warnings && \
        cargo clippy --locked --workspace --test acceptance --test abuse --test e2e \
        --test fixtures --test mixed --test releases -- --deny warnings").lane(Idle).after(BUILT),
    step("windows", 50, "CARGO_TARGET_DIR={target}/lints cargo clippy --locked --package byz \
        --target x86_64-pc-windows-gnu -- --deny warnings").only_in_full().lane(Idle).after(BUILT),
    step("arm64-compile", 50, "CARGO_TARGET_DIR={target}/lints cargo xtask arm64 compile")
        .only_in_full().lane(Idle).after(BUILT),
    step("simulations", 60, "{target}/release/sim ci --schedules 1500 --jobs 2 --minutes 50 \
        --from {seed}").short("{target}/debug/sim replay && {target}/debug/sim swarm \
        --schedules 100 --jobs 2 --from {seed}").lane(Idle).needs(&["optimized", "test-programs"]),
    // It compares the speeds of clients, which even an idle compiler would disturb.
    step("abuse", 20, "cargo xtask abuse").short("cargo xtask abuse --share {share} {debug}")
        .needs(PROGRAMS).after(IDLE),

    // Emulation leaves no processor time for a cluster. The first of these builds for all.
    step("arm64-user", 60, "cargo xtask arm64 user").only_in_full().after(CLUSTER),
    step("arm64-guest", 60, "cargo xtask arm64 guest").only_in_full().after(CLUSTER),
    step("arm64-fixtures", 120, "cargo xtask arm64 fixtures").only_in_full().after(CLUSTER),
    step("arm64-mixed", 40, "cargo xtask arm64 mixed").only_in_full().needs(PROGRAMS)
        .after(CLUSTER),
];

pub(crate) fn run(arguments: &[String]) -> Done {
    steps::run("ci", STEPS, arguments)
}

#[cfg(test)]
mod tests {
    #[test]
    fn steps_need_only_earlier_steps() {
        crate::steps::assert_ordered(super::STEPS);
    }
}
