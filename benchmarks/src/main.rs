//! The benchmarks of `cargo xtask bench`, in one program so that they are linked once.

mod audit;
mod compare;
mod determinism;
mod endurance;
mod failover;
mod fairness;
mod ingress;
mod large_bodies;
mod measuring;
mod reads;
mod restarts;
mod signatures;
mod soak;
mod tentative;
mod throughput;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use byzantine_harness::locks;
use byzantine_harness::programs::PROGRAMS_VARIABLE;
use clap::{Args, Parser, Subcommand};
use tokio::runtime::Builder;

use crate::measuring::{Target, until_interrupted};

const AFTER_HELP: &str = "\
The default case is throughput, whose parts can be named directly: cargo xtask bench clients-200.
With --programs DIR, the programs in DIR are used instead of a new build. With --against-release, the
baseline is the last release.";

/// Measures Byzantine, and fails if it misses a target.
#[derive(Parser)]
#[command(
    bin_name = "cargo xtask bench",
    subcommand_value_name = "CASE",
    subcommand_help_heading = "Cases",
    after_help = AFTER_HELP
)]
struct Arguments {
    #[command(flatten)]
    run: Run,
    #[command(subcommand)]
    benchmark: Benchmark,
}

#[derive(Args)]
struct Run {
    /// If a speed goal is missed, measure the programs in DIR too, and fail only if they are faster
    #[arg(long, global = true, value_name = "DIR")]
    baseline: Option<PathBuf>,
    /// Measure the baseline for a parent process, and write the targets to this file
    #[arg(long, hide = true)]
    figures: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Benchmark {
    Audit(audit::Arguments),
    Compare(compare::Arguments),
    Determinism(determinism::Arguments),
    Endurance(endurance::Arguments),
    Failover(failover::Arguments),
    Fairness(fairness::Arguments),
    Ingress(ingress::Arguments),
    LargeBodies(large_bodies::Arguments),
    Reads(reads::Arguments),
    Restarts(restarts::Arguments),
    Signatures(signatures::Arguments),
    Soak(soak::Arguments),
    Tentative(tentative::Arguments),
    Throughput(throughput::Arguments),
}

fn main() -> ExitCode {
    let Arguments { run, benchmark } = Arguments::parse();
    // With one thread, the load generator leaves the other cores to the systems.
    let (mut runtime, smoke) = match &benchmark {
        Benchmark::Throughput(it) => (Builder::new_current_thread(), it.smoke),
        Benchmark::Endurance(it) => (Builder::new_current_thread(), it.smoke),
        Benchmark::Reads(_) => (Builder::new_current_thread(), false),
        _ => (Builder::new_multi_thread(), false),
    };
    if run.figures.is_some() {
        locks::inherit_machine();
    } else if !smoke && !matches!(benchmark, Benchmark::Soak(_)) {
        locks::reserve_machine();
    }
    let runtime = runtime.enable_all().build();
    let runtime = runtime.expect("a runtime can be created");
    runtime.block_on(until_interrupted(async {
        run.conclude(&Box::pin(run.measure(benchmark)).await?)
    }))
}

impl Run {
    async fn measure(&self, benchmark: Benchmark) -> Result<Vec<Target>, String> {
        match benchmark {
            Benchmark::Audit(it) => audit::run(it).await,
            Benchmark::Compare(it) => compare::run(it, self.baseline.as_deref()).await,
            Benchmark::Determinism(it) => determinism::run(it).await,
            Benchmark::Endurance(it) => endurance::run(it).await,
            Benchmark::Failover(it) => failover::run(it).await,
            Benchmark::Fairness(it) => fairness::run(it).await,
            Benchmark::Ingress(it) => ingress::run(it).await,
            Benchmark::LargeBodies(it) => large_bodies::run(it).await,
            Benchmark::Reads(it) => reads::run(it).await,
            Benchmark::Restarts(it) => restarts::run(it).await,
            Benchmark::Signatures(it) => signatures::run(it).await,
            Benchmark::Soak(it) => soak::run(it).await,
            Benchmark::Tentative(it) => tentative::run(it).await,
            Benchmark::Throughput(it) => throughput::run(it, self.figures.is_none()).await,
        }
    }

    fn conclude(&self, targets: &[Target]) -> Result<(), String> {
        if !targets.is_empty() {
            println!("\n{}", Target::table(targets));
        }
        if let Some(file) = &self.figures {
            let text = serde_json::to_string(targets).expect("targets have only text keys");
            return fs::write(file, text).map_err(|error| format!("{}: {error}", file.display()));
        }
        let baseline = match &self.baseline {
            Some(programs) if targets.iter().any(Target::is_missed_goal) => {
                repeat_with(programs)
                    .map_err(|error| format!("cannot measure {}: {error}", programs.display()))?
            }
            _ => Vec::new(),
        };
        for goal in Target::judge(targets, &baseline)? {
            // The summary of `cargo xtask nightly` repeats the lines that begin like this.
            println!("missed goal: {goal}");
        }
        Ok(())
    }
}

/// Runs the same benchmark with other programs.
fn repeat_with(programs: &Path) -> Result<Vec<Target>, Box<dyn std::error::Error>> {
    // Otherwise the new build would be compared with itself.
    if !programs.join("byz").is_file() {
        return Err("it has no program `byz`".into());
    }
    println!("\nA goal was missed. Measuring {}", programs.display());
    let figures = tempfile::NamedTempFile::new()?;
    let mut again = Command::new(std::env::current_exe()?);
    again.arg("--figures").arg(figures.path());
    again.args(std::env::args_os().skip(1));
    let status = again
        .env(PROGRAMS_VARIABLE, std::path::absolute(programs)?)
        .status()?;
    if !status.success() {
        return Err(status.to_string().into());
    }
    Ok(serde_json::from_reader(figures)?)
}
