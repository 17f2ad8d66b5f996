//! The project's development tasks; `cargo xtask` lists them.
//!
//! What cargo, clippy, cargo-deny and others do is theirs; a task here puts commands together.

mod arm64;
mod bench;
mod bugs;
mod checksum;
mod ci;
mod cluster;
mod command;
mod demo;
mod directions;
mod documents;
mod e2e;
mod features;
mod fuzz;
mod helm_test;
mod images;
mod includes;
mod kind;
mod nightly;
mod options;
mod programs;
mod release;
mod releases;
mod rules;
mod scratch;
mod share;
mod steps;
mod suite;
mod tools;

use std::process::ExitCode;

/// The result of a task: nothing, or what went wrong and what to do next.
type Done = Result<(), String>;

const USAGE: &str = "\
Usage: cargo xtask TASK

  demo [--keep]                  the wallet on four replicas: one is killed, every proof checked
  demo kind [--keep]             the same on a kind cluster with four nodes, installed with Helm
                                 (--monitoring: with Prometheus and Grafana; see --help)
  demo banks [--keep]            three banks settle payments; --keep serves their web pages
  demo index [--keep]            a lying provider and a lying index are caught
  acceptance [WORD]              the long tests, with real processes
  commands [WORD]                the tests of byz that start apps
  programs [NAME...]             unmodified third-party programs on four replicas
  abuse [WORD]                   attacks by one client or one faulty replica
  fixtures [WORD]                the stored data and proofs of every release
  build                          only the programs that these tests start, in target/programs
                                 (all of the above but `demo kind`, and e2e and chaos, test an optimized
                                 byz; --debug: an unoptimized one; --programs DIR: the one in DIR)
  releases [WORD]                upgrade a service of the last release; run its clients on a new one
                                 (--programs DIR: use its byz and wallet from there)
  arm64 PART...                  arm64, from an x86-64 machine; all parts but the first are emulated
    compile                      the shipped programs compile
    user                         the tests of proof, consensus and journal
    guest                        the tests of the preloaded library and the launcher; a restart point
    fixtures                     the stored data and proofs of the releases
    mixed                        1,000 payments on one arm64 and three x86-64 replicas
  bench [OPTIONS] [CASE]         a benchmark (--record: rewrite its recorded results;
                                 --programs DIR: use the programs from there;
                                 --against-release: fail on speed only if the last release is faster)
    throughput [PART...]         the default: Byzantine beside the bare app, a fan-out proxy and etcd
    overview                     six parts of it in one table, for the manual
    endurance                    throughput, memory and restarts over 1,000,000 requests
    history                      disk, memory, restarts and joins while a bounded ledger fills 20 volumes
    soak                         memory and disk in a long run of the wallet under load and kills
    ingress                      thousands of connections from one address
    large-bodies                 50 MB and 500 MB up and down, beside small requests
    audit                        time and memory of an audit by replay as the log grows
    backup                       how long clients wait during an online backup
    restarts                     restart time of Directory apps as their history grows
    pause                        how long Django's requests wait at a restart point
    readers                      a 50 ms app with 90% reads, with and without readers
    client-cost                  processor time of the JavaScript and Python clients
    reads                        latency of unordered and of ordered reads
    signatures                   throughput of signed and of unsigned writes
    tentative                    latency with and without tentative execution
    determinism                  latency with the agreed clock and with the app's own
    failover                     how long clients wait when the primary is killed
    packet-loss                  the same when the primary's packets are dropped
    fairness                     one client's latency while others overload the service
    compare [OLD_BYZ]            latency and throughput of two builds
  e2e [--context NAME] [WORD]    the e2e tests on a Kubernetes cluster
  e2e --ignored [WORD]           the long ones
  e2e --earlier-operator FILE    the operator that operator_upgrade:: starts from
  e2e --earlier-sidecar FILE     the sidecar that it starts from
  e2e --nodes [WORD]             those that need kind with four nodes
  helm-test --in-container       `helm test` on kind, with images from the Dockerfile's compile stage
  helm-test --release [FOLDER]   `helm test` on kind, with a new release or the one in FOLDER
  images [--release]             the container images, and an archive of each
                                 (--in-container: compile in the Dockerfile; the default off Linux)
  release [OPTIONS]              a folder with images, chart, programs, checksums and an SBOM
                                 (--output DIR, --profile NAME, --registry HOST/PATH,
                                 --programs DIR, --glibc VERSION)
  kind up|load|down              a kind cluster with four nodes (up --one-node: one), and the images
  check                          dependency order and features; the use of behavior versions;
                                 paths in documents, rules and bugs
  earlier-versions               the tests that name an earlier behavior version, and why
  rules                          the functions that implement each rule of the protocol
  models                         small models of the rules, checked exhaustively
  bugs [NAME...]                 built-in bugs: each must be found (--compile: must compile)
  ci [--list] [STEP...]          what must pass before a change lands: the short form of each check,
                                 and one share of the long tests (--share N: that one; --full: all)
  nightly [--list] [STEP...]     everything that searches for faults
  fuzz [MINUTES [DECODER...]]    libFuzzer on the decoders
  settlement [OPTIONS]           5,000 random orders among three banks, under faults and kills
  chaos [OPTIONS]                real replicas under seeded faults of apps, disks and clocks";

const IMPORTS: &str = "cargo run --locked --quiet --manifest-path testing/imports/Cargo.toml \
    --target-dir target/imports";

const MODELS: &str = "cargo run --locked --release --package byzantine-models";

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let task = arguments.next();
    let rest: Vec<String> = arguments.collect();
    let done = match task.as_deref() {
        Some("demo") => demo::run(&rest),
        Some(name @ ("acceptance" | "abuse" | "fixtures")) => suite::run(name, &rest),
        Some(name @ ("programs" | "chaos")) => demo::tool(name, &rest),
        Some("commands") => suite::commands(&rest),
        Some("build") => programs::run(&rest),
        Some("releases") => releases::run(&rest),
        Some("bench") => bench::run(&rest),
        Some("arm64") => arm64::run(&rest),
        Some("e2e") => e2e::run(&rest),
        Some("images") => images::run(&rest).map(drop),
        Some("release") => release::run(&rest),
        Some("kind") => kind::run(&rest),
        Some("helm-test") => helm_test::run(&rest),
        Some("check") => check(),
        Some("earlier-versions") => command::run(versions().arg("--list")),
        Some("rules") => rules::run(),
        Some("models") => command::run(&mut command::command(MODELS)),
        Some("bugs") => bugs::run(&rest),
        Some("ci") => ci::run(&rest),
        Some("nightly") => nightly::run(&rest),
        Some("fuzz") => fuzz::run(&rest),
        Some("settlement") => demo::settlement(&rest),
        other => {
            println!("{USAGE}");
            return ExitCode::from(if other.is_none() { 0 } else { 2 });
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("\nerror: {error}");
            ExitCode::FAILURE
        }
    }
}

/// The program that checks how behavior versions are used.
fn versions() -> std::process::Command {
    command::command(&format!("{IMPORTS} --bin versions --"))
}

fn check() -> Done {
    directions::check()?;
    includes::check()?;
    features::check()?;
    command::run(&mut versions())?;
    command::run(&mut command::command(IMPORTS))?;
    bugs::check()?;
    documents::check()?;
    rules::check()
}
