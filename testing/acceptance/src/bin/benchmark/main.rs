//! The benchmarks of `cargo xtask`, in one program so that they are linked once.

mod audit;
mod bench;
mod compare;
mod determinism;
mod endurance;
mod failover;
mod fairness;
mod ingress;
mod large_bodies;
mod reads;
mod restarts;
mod signatures;
mod tentative;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use byzantine_acceptance::locks;
use byzantine_acceptance::measuring::{Target, until_interrupted};
use byzantine_acceptance::programs::PROGRAMS_VARIABLE;
use clap::{Args, Parser, Subcommand};
use tokio::runtime::Builder;

#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
struct Arguments {
    #[command(flatten)]
    run: Run,
    #[command(subcommand)]
    benchmark: Benchmark,
}

#[derive(Args)]
struct Run {
    /// If a speed goal is missed, measure the programs in DIR too, and fail only if they are faster
    #[arg(long, value_name = "DIR")]
    baseline: Option<PathBuf>,
    /// Measure the baseline for a parent process, and write the targets to this file
    #[arg(long, hide = true)]
    figures: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Benchmark {
    Audit(audit::Arguments),
    Bench(bench::Arguments),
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
    Tentative(tentative::Arguments),
}

fn main() -> ExitCode {
    let Arguments { run, benchmark } = Arguments::parse();
    // With one thread, the load generator leaves the other cores to the systems.
    let (mut runtime, smoke) = match &benchmark {
        Benchmark::Bench(it) => (Builder::new_current_thread(), it.smoke),
        Benchmark::Endurance(it) => (Builder::new_current_thread(), it.smoke),
        Benchmark::Reads(_) => (Builder::new_current_thread(), false),
        _ => (Builder::new_multi_thread(), false),
    };
    if run.figures.is_some() {
        locks::inherit_machine();
    } else if !smoke {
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
            Benchmark::Bench(it) => bench::run(it, self.figures.is_none()).await,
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
            Benchmark::Tentative(it) => tentative::run(it).await,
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
