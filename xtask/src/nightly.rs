//! `cargo xtask nightly`: what searches for faults, rather than guarding a change.
//!
//! Each search is a command of its own. What one finds leaves a recorded seed, an input or a test
//! behind, and these guard every change from then on.

use crate::Done;
use crate::steps::{self, Step, step};

/// All are in one lane, so that benchmarks have the machine to themselves. Each limit, in minutes,
/// includes the step's builds.
#[rustfmt::skip]
const STEPS: &[Step] = &[
    step("schedules", 240, "{sim} swarm --n 4,4,5,4,6,4,7,4,9,4,10 --schedules 200000 --jobs 2 \
        --from {seed}"),
    step("reconfigurations", 240, "{sim} swarm --reconfigure --with kill --schedules 100000 \
        --jobs 2 --from {seed}"),
    step("horizons", 120, "{sim} swarm --bounded --with context,snapshots --n 4,4,5,4,7 \
        --schedules 50000 --jobs 2 --from {seed}"),
    step("ticks", 120, "{sim} swarm --ticks --with kill --n 4,4,5,4,7 --schedules 50000 --jobs 2 \
        --from {seed}"),
    step("outcalls", 120, "{sim} swarm --outcalls --with kill --n 4,4,5,4,7 --schedules 50000 \
        --jobs 2 --from {seed}"),
    step("single-provider", 60, "{sim} swarm --n 1 --schedules 50000 --jobs 2 --from {seed}"),
    step("attacks", 60, "{sim} attack --all --n 4 --seeds 25 --measured 10"),
    step("bugs", 300, "cargo xtask bugs"),
    step("models", 120, "cargo xtask models"),
    step("replays", 30, "BYZANTINE_FULL=1 cargo test --workspace --test replay search::"),
    step("reconciles", 90, "BYZANTINE_RECONCILES=100000 cargo test --workspace --test \
        operator scripted::"),
    step("bank-schedules", 60, "BYZANTINE_SCHEDULES=300 cargo test --workspace --test banks \
        schedules::"),
    step("faults", 90, "BYZANTINE_PAYMENTS=10000 cargo xtask acceptance faults:: crashes:: \
        --include-ignored"),
    step("scripted-faults", 90, "BYZANTINE_PAYMENTS=10000 cargo test --workspace --test scripted \
        -- faults:: crashes:: --test-threads 1"),
    step("differential", 60, "BYZANTINE_FULL=1 cargo xtask acceptance differential::"),
    step("packages", 60, "cargo package --locked --allow-dirty --workspace {shipped}"),
    step("crowd", 40, "BYZANTINE_SECONDS=${BYZANTINE_FLOOD_SECONDS:-180} cargo xtask abuse crowd"),
    step("regression", 90, "cargo xtask bench compare --against-release"),
    step("bench", 120, "cargo xtask bench --output target/bench --against-release"),
    step("endurance", 180, "cargo xtask bench endurance --against-release"),
    step("history", 120, "cargo xtask bench history"),
    step("ingress", 60, "cargo xtask bench ingress --against-release"),
    step("large-bodies", 60, "cargo xtask bench large-bodies --against-release"),
    step("signatures", 60, "cargo xtask bench signatures --against-release"),
    step("tentative", 60, "cargo xtask bench tentative --against-release"),
    step("reads", 60, "cargo xtask bench reads --against-release"),
    step("readers", 30, "cargo xtask bench readers"),
    step("client-cost", 30, "cargo xtask bench client-cost"),
    step("pause", 30, "cargo xtask bench pause"),
    step("determinism", 60, "cargo xtask bench determinism --against-release"),
    step("clock", 30, "cargo test --locked --workspace --test programs -- --ignored \
        --nocapture a_look_at_the_clock"),
    step("failover", 90, "cargo xtask bench failover --against-release"),
    step("fairness", 60, "cargo xtask bench fairness --seconds ${BYZANTINE_FLOOD_SECONDS:-180} \
        --against-release"),
    step("directory-kills", 90, "BYZANTINE_KILLS=200 cargo xtask acceptance directory::kills"),
    step("idle-points", 40, "cargo xtask acceptance directory_idle:: --ignored"),
    step("disk-use", 40, "cargo xtask acceptance state:: --ignored"),
    step("bounded", 40, "cargo xtask acceptance history:: --ignored"),
    step("lost-quorum", 40, "cargo xtask acceptance recovery::survivors:: --ignored"),
    step("project-data", 40, "cargo xtask acceptance project_data:: --ignored"),
    step("sdks", 30, "cargo xtask acceptance third_party::sdks:: --ignored"),
    step("switches", 300, "cargo xtask acceptance run_switch:: --ignored"),
    step("audit", 60, "cargo xtask bench audit --against-release"),
    step("backup", 60, "cargo xtask bench backup"),
    step("regret", 30, "python3 -B examples/index/python/regret.py"),
    step("index-keys", 40, "cargo xtask demo index --keys 1000"),
    step("restarts", 240, "cargo xtask bench restarts --against-release"),
    step("faulty-replica", 40, "BYZANTINE_SECONDS=300 cargo xtask abuse faulty"),
    step("programs", 120, "cargo xtask programs"),
    step("programs-doctor", 120, "cargo xtask programs --doctor spring-boot aspnet nginx-dav rails \
        pocketbase apache-dav dokuwiki registry wiremock tiddlywiki node-red kinto meilisearch \
        devpi devpi-default"),
    step("programs-logins", 120, "cargo xtask programs --doctor wagtail synapse mediawiki tomcat \
        pouchdb etcd"),
    step("launcher-go", 60,
        "BYZANTINE_GO=go1.19.13,go1.20.14,go1.21.13,go1.22.12,go1.23.12,go1.24.9,go1.25.5,\
        go1.26.8,go1.27.0 cargo test --locked --workspace --test launcher -- --ignored --skip fuzzing"),
    step("launcher-fuzzing", 40, "cargo test --locked --workspace --test launcher \
        --test preload -- --ignored fuzzing"),
    step("e2e-directory", 240, "BYZANTINE_REQUESTS=100000 cargo xtask e2e --ignored launcher::"),
    step("migration-kills", 90, "BYZANTINE_FULL=1 cargo xtask fixtures interrupted"),
    step("e2e-reconfigurations", 60, "cargo xtask e2e --ignored reconfiguration::"),
    step("e2e-helm", 60, "cargo xtask e2e --ignored deployment_tools::"),
    step("e2e-rollouts", 60, "cargo xtask e2e --ignored rollouts::"),
    step("e2e-httpbin", 60, "cargo xtask e2e --ignored unmodified::"),
    step("e2e-switches", 60, "cargo xtask e2e --ignored switch::"),
    step("e2e-operators", 60, "cargo xtask e2e --ignored several_operators::"),
    step("e2e-pull-secrets", 60, "cargo xtask e2e --ignored release::"),
    step("e2e-operations", 60, "cargo xtask e2e --ignored operations::"),
    step("e2e-operator-upgrade", 60, "cargo xtask e2e --ignored operator_upgrade::"),
    step("e2e-recovery", 90, "cargo xtask e2e --ignored recovery::"),
    step("e2e-adoption", 60, "cargo xtask e2e --ignored adoption::"),
    step("e2e-convictions", 60, "cargo xtask e2e --ignored accountability::"),
    step("e2e-banks", 60, "cargo xtask e2e --ignored banks::"),
    step("e2e-app-faults", 60, "cargo xtask e2e --ignored app_faults::"),
    step("e2e-readers", 60, "cargo xtask e2e --ignored readers::"),
    step("kind-demo", 60, "cargo xtask demo kind"),
    step("kind-demo-again", 30, "cargo xtask demo kind").needs(&["kind-demo"]),
    step("kind-nodes", 90, "cargo xtask e2e --nodes"),
    step("kind-compile-stage", 90, "cargo xtask helm-test --in-container"),
    step("kind-release", 120, "cargo xtask helm-test --release"),
    step("releases", 150, "cargo xtask releases"),
    step("test-programs", 40, "cargo xtask build"),
    step("js-client", 90, "{programs} BYZANTINE_FULL=1 sh clients/js/check")
        .needs(&["test-programs"]),
    step("bank-page", 40, "{programs} BYZANTINE_FULL=1 sh examples/bank/page/check")
        .needs(&["test-programs"]),
    step("python-client", 60, "{programs} BYZANTINE_FULL=1 bash clients/python/check -s")
        .needs(&["test-programs"]),
    step("mutants", 300, "CARGO_INCREMENTAL=1 cargo mutants --sharding round-robin \
        --shard $(({seed} % 20))/20 --output {target}/logs/nightly"),
    step("fuzzing", 300, "cargo xtask fuzz 5"),
    step("settlement", 60, "cargo xtask settlement --seed {seed}"),
    step("chaos", 180, "cargo xtask chaos --seeds 200 --from {seed} --jobs 2 \
        --keep {target}/logs/nightly/chaos"),
    step("chaos-lifecycle", 150, "cargo xtask chaos --lifecycle --seeds 100 --from {seed} \
        --jobs 2 --keep {target}/logs/nightly/chaos-lifecycle"),
    step("chaos-impolite", 50, "cargo xtask chaos --impolite --seeds 100 --from {seed} \
        --jobs 8 --keep {target}/logs/nightly/chaos-impolite"),
    step("chaos-readers", 120, "cargo xtask chaos --readers --seeds 100 --from {seed} \
        --jobs 2 --keep {target}/logs/nightly/chaos-readers"),
    step("chaos-operations", 90, "cargo xtask chaos --operations --seeds 60 --from {seed} \
        --jobs 2 --keep {target}/logs/nightly/chaos-operations"),
    step("soak", 90, "cargo xtask bench soak"),
];

pub(crate) fn run(arguments: &[String]) -> Done {
    steps::run("nightly", STEPS, arguments)
}

#[cfg(test)]
mod tests {
    #[test]
    fn steps_need_only_earlier_steps() {
        crate::steps::assert_ordered(super::STEPS);
    }
}
