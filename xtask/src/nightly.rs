//! `cargo xtask nightly`: what searches for faults, rather than guarding a change.
//!
//! Each search is a command of its own. What one finds leaves a recorded seed, an input or a test
//! behind, and these guard every change from then on.

use crate::{Done, ci};

const SEARCHES: &str = "
    schedules: {sim} swarm --n 4,4,5,4,6,4,7,4,9,4,10 --schedules 200000 --jobs 2 --from {seed}
    reconfigurations: {sim} swarm --reconfigure --with kill --schedules 100000 --jobs 2 --from {seed}
    a single provider: {sim} swarm --n 1 --schedules 50000 --jobs 2 --from {seed}
    attacks: {sim} attack --all --n 4 --seeds 25 --measured 10
    built-in bugs: cargo xtask bugs
    models: cargo xtask models
    reconciles: env BYZANTINE_RECONCILES=100000 cargo test --workspace --test operator scripted::
    schedules of banks: env BYZANTINE_SCHEDULES=300 cargo test --workspace --test banks schedules::
    faults under load: env BYZANTINE_PAYMENTS=10000 cargo xtask acceptance faults:: crashes:: \
     --include-ignored
    HTTP against a bare app: env BYZANTINE_FULL=1 cargo xtask acceptance differential::
    byz as it is shipped: cargo build --locked --release --package byz
    packages build: cargo package --locked --allow-dirty --workspace {shipped}
    a rude client: env BYZANTINE_SECONDS=180 cargo xtask abuse --programs target/release crowd
    speed: cargo xtask bench --output target/bench
    endurance: cargo xtask endurance
    many connections: cargo xtask ingress
    large bodies: cargo xtask large-bodies
    signed writes: cargo xtask signatures
    tentative execution: cargo xtask tentative
    unordered reads: cargo xtask reads
    kills of a Directory app: env BYZANTINE_KILLS=200 cargo xtask acceptance directory::kills
    disk use under steady load: cargo xtask acceptance state:: --ignored
    refused and interrupted switches: cargo xtask acceptance run_switch:: --ignored
    audit of a long log: cargo xtask audit
    regret of the agent: python3 -B examples/index/python/regret.py
    a thousand keys against an index: cargo xtask demo index --keys 1000
    restarts of Directory apps: cargo xtask restarts
    a faulty replica: env BYZANTINE_SECONDS=300 cargo xtask abuse --programs target/release faulty
    unmodified programs: cargo xtask programs
    launcher and Go releases: env BYZANTINE_GO=go1.22.12,go1.23.12,go1.24.9,go1.25.5,go1.26.8,go1.27.0 \
     cargo test --locked --workspace --test launcher -- --ignored --skip fuzzing
    fuzzing the launcher: cargo test --locked --workspace --test launcher -- --ignored fuzzing
    Directory apps on a cluster: env BYZANTINE_REQUESTS=100000 cargo xtask e2e s12_long
    kills of a migration: env BYZANTINE_FULL=1 cargo test --locked --workspace --test fixtures interrupted
    reconfigurations on a cluster: env BYZANTINE_REQUESTS=1 cargo xtask e2e s13_long
    Helm with default timeouts: env BYZANTINE_REQUESTS=1 cargo xtask e2e s2_long
    rollouts on a cluster: env BYZANTINE_REQUESTS=1 cargo xtask e2e s4_long
    httpbin on a cluster: env BYZANTINE_REQUESTS=1 cargo xtask e2e s11_long
    switches on a cluster: env BYZANTINE_REQUESTS=1 cargo xtask e2e s14_long
    several operators on a cluster: env BYZANTINE_REQUESTS=1 cargo xtask e2e s15_long_two_operators
    pull secrets on a cluster: env BYZANTINE_REQUESTS=1 cargo xtask e2e s20_long
    drains, restarts and chart upgrades: env BYZANTINE_REQUESTS=1 cargo xtask e2e s19_long
    recovery on a cluster: env BYZANTINE_REQUESTS=1 cargo xtask e2e s15_long_re
    adoption with deleted pods: env BYZANTINE_REQUESTS=1 cargo xtask e2e s16_long
    convictions on a cluster: env BYZANTINE_REQUESTS=1 cargo xtask e2e s21_long
    banks on a cluster: env BYZANTINE_REQUESTS=1 cargo xtask e2e s22_long
    upgrades and old clients: cargo xtask releases
    JavaScript client: env BYZANTINE_FULL=1 sh clients/js/check
    bank page: env BYZANTINE_FULL=1 sh examples/bank/page/check
    Python client: env BYZANTINE_FULL=1 bash clients/python/check -s
    mutants: cargo mutants --shard 0/20
    fuzzing: cargo xtask fuzz 5
    orders among banks: cargo xtask settlement --seed {seed}
    soak: cargo xtask soak";

/// Runs all searches, and goes on where one found something.
pub(crate) fn run() -> Done {
    ci::run_all(SEARCHES)
}
