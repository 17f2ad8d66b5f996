//! `cargo xtask ci`: everything that must pass before a change lands.
//!
//! The long forms of these checks are in [`crate::nightly`].

use crate::Done;
use crate::steps::Lane::{Idle, Side};
use crate::steps::{self, Step, step};

/// Cargo locks `target/debug` while it builds, so steps that call it there wait for the last build.
const BUILT: &[&str] = &["test-programs"];

/// Tests under load use the optimized `byz`. All others use the debug build, with its assertions.
const INSTALLED: &[&str] = &["test-programs", "installation"];

/// Chromium aborts its requests, also those on loopback, when a pod adds a network interface.
const BROWSERS: &[&str] = &["js-client", "bank-page"];

const IDLE: &[&str] = &["lints", "api", "windows", "simulations"];

/// Each limit, in minutes, allows for a machine of half the speed. An idle step's limit includes
/// the time in which other steps leave it no processor. `--all-targets` omits the long tests.
#[rustfmt::skip]
const STEPS: &[Step] = &[
    step("programs", 25, "cargo build --locked --workspace --bins --examples").lane(Side),
    step("test-programs", 25, "cargo test --locked --workspace --no-run --tests && \
        cargo test --locked --workspace --no-run --test acceptance --test abuse --test e2e \
        --test fixtures").lane(Side).needs(&["programs"]),
    step("e2e", 55, "cargo xtask e2e").lane(Side).needs(BUILT).after(BROWSERS),

    step("format", 5, "cargo fmt --all --check"),
    step("js-client", 15, "sh clients/js/check").needs(&["programs"]),
    step("bank-page", 15, "sh examples/bank/page/check").needs(&["programs"]),
    step("packages", 5, "cargo package --locked --no-verify --allow-dirty --workspace {shipped}"),
    step("licenses", 5, "cargo deny --locked check --hide-inclusion-graph licenses bans sources"),
    step("advisories", 5, "cargo deny --locked check advisories"),
    step("lints-scripts", 15, "bash .ci/lint/check"),
    step("workflows", 5, "actionlint"),
    step("manual-runner", 5, "python3 -B -m unittest discover testing/manual"),
    step("fan-out", 5, "CGO_ENABLED=0 go -C benchmarks/apps test ./fanout"),
    step("python-client", 20, "bash clients/python/check").needs(&["programs"]),
    step("installation", 35, "cargo install --locked --path cli"),
    // These have a target directory of their own, so that no test waits for an idle step's lock.
    step("lints", 70, "export CARGO_TARGET_DIR={target}/lints && \
        cargo clippy --locked --workspace --all-targets -- --deny warnings && \
        cargo clippy --locked --workspace --test acceptance --test abuse --test e2e \
        --test fixtures --test releases -- --deny warnings").lane(Idle).after(BUILT),
    step("api", 50, "CARGO_TARGET_DIR={target}/lints cargo xtask api").lane(Idle).after(BUILT),
    step("windows", 50, "CARGO_TARGET_DIR={target}/lints cargo clippy --locked --package byz \
        --target x86_64-pc-windows-gnu -- --deny warnings").lane(Idle).after(BUILT),
    // With `byz` selected, the build reuses what the installation has compiled.
    step("simulations", 60, "cargo build --locked --release --package byz \
        --package byzantine-simulator --bin sim && \
        {target}/release/sim ci --schedules 1500 --jobs 2 --minutes 50 --from {seed}")
        .lane(Idle).needs(&["installation"]),
    step("imports", 5, "cd testing/imports && export CARGO_TARGET_DIR=../../target/imports && \
        cargo fmt --check && cargo clippy --locked --all-targets -- --deny warnings && \
        cargo test --locked"),
    step("check", 5, "cargo xtask check").needs(BUILT),
    step("bugs-compile", 10, "cargo xtask bugs --compile").needs(BUILT),
    step("tests", 25, "cargo test").needs(BUILT),
    step("costs", 5, "cargo test --locked --workspace --test costs -- --ignored --nocapture")
        .needs(BUILT),
    step("preload-musl", 5, "cargo test --locked --workspace --test preload -- --ignored musl::")
        .needs(BUILT),
    step("preload-old-glibc", 5, "cargo test --locked --workspace --test preload -- \
        --ignored old_glibc::").needs(BUILT),
    step("preload-runtimes", 5, "cargo test --locked --workspace --test preload -- \
        --ignored runtimes::").needs(BUILT),
    step("preload-container", 5, "cargo test --locked --workspace --test preload -- \
        --ignored container").needs(BUILT),
    step("read-only-volumes", 5, "cargo test --locked --workspace --test node -- \
        --ignored adopting::").needs(BUILT),
    step("launcher-musl", 5, "cargo test --locked --workspace --test launcher -- --ignored musl")
        .needs(BUILT),
    step("launcher-go", 10, "cargo test --locked --workspace --test launcher -- \
        --ignored go:: --skip dynamic").needs(BUILT),
    step("go-servers", 10, "cargo xtask programs --go-requests 60 go go-headers").needs(BUILT),
    step("third-party-servers", 10, "cargo xtask programs fastapi-sql nginx-dav").needs(BUILT),
    step("bench-smoke", 10, "cargo xtask bench --programs {target}/debug --smoke \
        --output target/tmp/bench").needs(BUILT),
    step("endurance-smoke", 10, "cargo xtask bench endurance --programs {target}/debug --smoke")
        .needs(BUILT),
    step("demo", 5, "cargo xtask demo").needs(BUILT),
    step("demo-banks", 5, "cargo xtask demo banks").needs(BUILT),
    step("demo-index", 10, "cargo xtask demo index").needs(BUILT),
    step("chaos", 15, "cargo xtask chaos --seed 12,9,54,31 --jobs 2").needs(BUILT),
    step("fixtures", 15, "cargo xtask fixtures").needs(BUILT),
    step("acceptance", 40, "cargo xtask acceptance --programs target/installed/bin").needs(INSTALLED),
    // It compares the speeds of clients, which even an idle compiler would disturb.
    step("abuse", 20, "cargo xtask abuse --programs target/installed/bin").needs(INSTALLED)
        .after(IDLE),
    step("manual", 15, "python3 -B testing/manual/run.py target/installed/bin")
        .needs(&["installation"]),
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
