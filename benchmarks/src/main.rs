//! The benchmarks of `cargo xtask bench`, in one program so that they are linked once.

mod audit;
mod backup;
mod case;
mod client_cost;
mod compare;
mod determinism;
mod endurance;
mod failover;
mod fairness;
mod history;
mod ingress;
mod large_bodies;
mod measuring;
mod overview;
mod packet_loss;
mod page;
mod pause;
mod readers;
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
use byzantine_harness::namespace::MOUNTS;
use byzantine_harness::network::Network;
use byzantine_harness::programs::{PROGRAMS_VARIABLE, repository};
use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser};

use crate::case::Case;
use crate::measuring::{Target, machine, until_interrupted};
use crate::page::Section;

const AFTER_HELP: &str = "\
The default case is throughput, whose parts can be named directly: cargo xtask bench clients-200.
With --programs DIR, the programs in DIR are used instead of a new build.
With --against-release, the baseline is the last release.";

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
    case: Case,
}

#[derive(Args)]
struct Run {
    /// If a speed goal is missed, measure the programs in DIR too, and fail only if they are faster
    #[arg(long, global = true, value_name = "DIR")]
    baseline: Option<PathBuf>,
    /// Says that the baseline is a release, for the command that is recorded
    #[arg(long = "against-release", global = true, hide = true)]
    _against_release: bool,
    /// Rewrite this case's results in docs/performance.md or benchmarks/README.md; refused on a
    /// busy machine
    #[arg(long, global = true)]
    record: bool,
    /// Write a copy of that page with the new results, and its plots, to DIR
    #[arg(long, global = true, value_name = "DIR", conflicts_with = "record")]
    output: Option<PathBuf>,
    /// Measure the baseline for a parent process, and write the targets to this file
    #[arg(long, hide = true)]
    figures: Option<PathBuf>,
}

fn main() -> ExitCode {
    let matches = Arguments::command().get_matches();
    let Arguments { run, case } =
        Arguments::from_arg_matches(&matches).unwrap_or_else(|it| it.exit());
    let name = matches.subcommand_name().expect("a case is required");
    // This starts the program again, so it comes before any lock or thread.
    let entered = match case {
        Case::PacketLoss(_) => Network::enter().map(|_| ()),
        Case::History(_) => MOUNTS.enter(),
        _ => Ok(()),
    };
    if let Err(error) = entered {
        eprintln!("error: {error}");
        return ExitCode::FAILURE;
    }
    let is_timed = !case.is_smoke() && !matches!(case, Case::Soak(_));
    if run.figures.is_some() {
        locks::inherit_machine();
    } else if is_timed || run.record {
        locks::reserve_machine();
    }
    let runtime = case.runtime().enable_all().build();
    let runtime = runtime.expect("a runtime can be created");
    runtime.block_on(until_interrupted(Box::pin(run.execute(name, case))))
}

impl Run {
    async fn execute(&self, name: &str, case: Case) -> Result<(), String> {
        let section = self.section(name, &case)?;
        let command = command_line(std::env::args().skip(1));
        let conditions = format!("Command: `{command}`. {}", machine::describe());
        // In a repetition, the baseline is already what is measured.
        let baseline = self.baseline.as_deref().filter(|_| self.figures.is_none());
        let results = case.measure(baseline).await?;
        println!("\n{conditions}\n\n{}", results.markdown());
        if let Some(section) = section {
            match section.write(&conditions, &results) {
                Ok(page) => eprintln!("\nwrote {}", page.display()),
                Err(error) => self.unless_requested(error)?,
            }
        }
        match results.failure {
            Some(failure) => Err(failure),
            None => self.conclude(&results.targets, results.baseline),
        }
    }

    /// Where the results go besides the terminal. All of `throughput` is recorded without `--record`.
    fn section(&self, name: &str, case: &Case) -> Result<Option<Section>, String> {
        let is_complete = case.fills_its_section();
        if self.record && !is_complete {
            return Err("--record needs a whole case: not --smoke or only some parts".into());
        }
        let by_default = is_complete && matches!(case, Case::Throughput(_));
        if self.figures.is_some() || !(self.record || self.output.is_some() || by_default) {
            return Ok(None);
        }
        match Section::open(repository(), name, self.output.as_deref()) {
            Ok(section) => Ok(Some(section)),
            Err(error) => self.unless_requested(error).map(|()| None),
        }
    }

    /// A page that cannot be written fails only a command that asked for it.
    fn unless_requested(&self, error: String) -> Result<(), String> {
        if self.record || self.output.is_some() {
            return Err(error);
        }
        eprintln!("warning: {error} The results are only printed.");
        Ok(())
    }

    fn conclude(&self, targets: &[Target], mut baseline: Vec<Target>) -> Result<(), String> {
        if let Some(file) = &self.figures {
            let text = serde_json::to_string(targets).expect("targets have only text keys");
            return fs::write(file, text).map_err(|error| format!("{}: {error}", file.display()));
        }
        let mut missed = targets.iter().filter(|it| it.is_missed_goal());
        if let Some(programs) = &self.baseline
            && missed.any(|goal| goal.among(&baseline).is_none())
        {
            let repeated = repeat_with(programs)
                .map_err(|error| format!("cannot measure {}: {error}", programs.display()))?;
            baseline.extend(repeated);
        }
        for goal in Target::judge(targets, &baseline)? {
            // The summary of `cargo xtask nightly` repeats the lines that begin like this.
            println!("missed goal: {goal}");
        }
        Ok(())
    }
}

/// The command that repeats this measurement, without paths and the options that only handle its
/// results.
fn command_line(mut given: impl Iterator<Item = String>) -> String {
    let (mut words, mut has_baseline) = (vec!["cargo xtask bench".to_owned()], false);
    while let Some(word) = given.next() {
        let option = word.split('=').next();
        has_baseline |= option == Some("--baseline");
        match option {
            Some("--baseline" | "--figures" | "--output") if !word.contains('=') => {
                given.next();
            }
            Some("--baseline" | "--figures" | "--output" | "--record") => {}
            _ => words.push(word),
        }
    }
    if has_baseline && !words.iter().any(|it| it == "--against-release") {
        words.push("--baseline DIR".to_owned());
    }
    words.join(" ")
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_case_has_a_section_in_a_page() {
        let copy = tempfile::tempdir().unwrap();
        for case in Arguments::command().get_subcommands() {
            let section = Section::open(repository(), case.get_name(), Some(copy.path()));
            assert!(section.is_ok(), "{section:?}");
        }
    }

    #[test]
    fn only_a_goal_without_the_baselines_figure_is_measured_again() {
        let words = ["benchmark", "throughput", "--baseline", "absent"];
        let run = Arguments::parse_from(words).run;
        let missed = |name| Target::at_least(name, 1.0, 2.0);
        assert_eq!(run.conclude(&[missed("a")], vec![missed("a")]), Ok(()));
        let error = run.conclude(&[missed("a"), missed("b")], vec![missed("a")]);
        assert!(error.unwrap_err().starts_with("cannot measure absent"));
    }

    #[test]
    fn the_recorded_command_names_the_baseline_but_no_path() {
        for (given, expected) in [
            ("reads --record", "reads"),
            ("reads --output a --rounds 9", "reads --rounds 9"),
            ("reads --output=a", "reads"),
            ("--baseline a throughput", "throughput --baseline DIR"),
            ("throughput --baseline=a", "throughput --baseline DIR"),
            (
                "--baseline a throughput --against-release",
                "throughput --against-release",
            ),
        ] {
            let line = command_line(given.split(' ').map(String::from));
            assert_eq!(line, format!("cargo xtask bench {expected}"));
        }
    }

    #[test]
    fn a_part_of_a_case_is_not_recorded() {
        for line in [
            "throughput body",
            "overview reuse",
            "overview --table flask",
            "overview --clients one",
            "endurance --smoke",
            "restarts pypiserver",
        ] {
            let words = ["benchmark", "--record"].into_iter().chain(line.split(' '));
            let Arguments { run, case } = Arguments::parse_from(words);
            let error = run.section("", &case).unwrap_err();
            assert!(error.contains("needs a whole case"), "{line}: {error}");
        }
    }
}
