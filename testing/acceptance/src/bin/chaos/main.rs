//! Runs real replicas through seeded schedules of faults, and checks what their clients saw.
//!
//! Each seed runs in a process of its own, which has the library of [`machine`] preloaded and, if
//! it needs small volumes, its own mounts. The same program is the replicas' [`app`].

mod administrator;
mod advice;
mod app;
mod clients;
mod exercised;
mod faults;
mod habits;
mod history;
mod losses;
mod maintenance;
mod pages;
mod readers;
mod rotation;
mod run;
mod schedule;
mod script;
mod setup;
mod swarm;
mod volumes;
mod world;

use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_harness::machine;
use clap::builder::PossibleValuesParser;
use clap::{Args, Parser, Subcommand};

use crate::schedule::Schedule;

/// The error says what the service did wrong, or what kept the run from finding out.
type Checked<T = ()> = Result<T, String>;

/// Run real replicas through seeded schedules of faults
#[derive(Parser)]
#[command(name = "cargo xtask chaos")]
struct Arguments {
    #[command(flatten)]
    options: Options,
    #[command(subcommand)]
    mode: Option<Mode>,
}

#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
struct Options {
    /// Run exactly these seeds, separated by commas
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["seeds", "from"])]
    seed: Vec<u64>,
    /// The number of consecutive seeds; any four cover all state types
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    seeds: u32,
    /// The first of them
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// The number of seeds that run at once
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=32))]
    jobs: u8,
    /// In every seed, prune entries, pass an idle restart point, rotate the secret, take a backup,
    /// and recover from survivors or from a backup; then inject one fault
    #[arg(long)]
    lifecycle: bool,
    /// In every seed, give a Directory app the habits of real servers, and do what `byz status`
    /// advises. These seeds are short and mostly wait, so run four for each core
    #[arg(long, conflicts_with = "lifecycle")]
    impolite: bool,
    /// In every seed, give a Directory app readers, and inject their faults besides another one
    #[arg(long, conflicts_with_all = ["lifecycle", "impolite"])]
    readers: bool,
    /// In every seed, run `byz exec` and `byz purge` on a Directory app, mostly with a kill in the
    /// middle, and inject one other fault. With --impolite, change a variable that the app checks
    /// and restore a backup instead of that fault
    #[arg(long, conflicts_with_all = ["lifecycle", "readers"])]
    operations: bool,
    /// Print the schedules, and run nothing
    #[arg(long)]
    print: bool,
    /// Leave these faults, idle-points or differing-pages out of the schedules, separated by commas
    #[arg(long, value_name = "FAULT", value_delimiter = ',',
        value_parser = PossibleValuesParser::new(faults::Kind::all().map(|it| it.name)
            .chain([schedule::IDLE_POINTS, pages::DIFFERING_PAGES])))]
    without: Vec<String>,
    /// Test the `byz` in this directory
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// Keep the files of each failed run in a directory below this one
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// How long the service may take to recover from a fault
    #[arg(long, value_name = "SECONDS", default_value_t = 120,
        value_parser = clap::value_parser!(u64).range(1..=3600))]
    patience: u64,
}

#[derive(Subcommand)]
enum Mode {
    /// Be one replica's app
    #[command(hide = true)]
    App(app::Options),
    /// Be the command of `byz exec`
    #[command(hide = true)]
    Append { data: PathBuf, id: script::Id },
    /// Run the one seed in this process
    #[command(hide = true)]
    Run { directory: PathBuf },
}

fn main() -> ExitCode {
    let Arguments { options, mode } = Arguments::parse();
    let done = match mode {
        Some(Mode::App(app)) => app::serve(app).map_err(|error| error.to_string()),
        Some(Mode::Append { data, id }) => app::append(&data, id).map_err(|it| it.to_string()),
        Some(Mode::Run { directory }) => run::run(&options.schedules()[0], &directory, &options),
        None if options.print => {
            for schedule in options.schedules() {
                println!("{schedule}");
            }
            Ok(())
        }
        None => swarm::run(&options),
    };
    if let Err(error) = &done {
        eprintln!("{error}");
    }
    ExitCode::from(u8::from(done.is_err()))
}

impl Options {
    /// The options that give seeds other schedules.
    fn kinds(&self) -> impl Iterator<Item = &'static str> {
        let kinds = [
            (self.lifecycle, "--lifecycle"),
            (self.impolite, "--impolite"),
            (self.readers, "--readers"),
            (self.operations, "--operations"),
        ];
        kinds.into_iter().filter(|it| it.0).map(|it| it.1)
    }

    /// A seed with pages that differ also runs without them, since the restart points that they
    /// cause spare replays, and can hide a missing repair.
    fn schedules(&self) -> Vec<Schedule> {
        let mut seeds = self.seed.clone();
        if seeds.is_empty() {
            seeds.extend((0..self.seeds).map(|it| self.from.wrapping_add(it.into())));
        }
        let draw = if self.lifecycle {
            Schedule::of_lifecycle
        } else if self.impolite && self.operations {
            Schedule::of_impolite_operations
        } else if self.impolite {
            Schedule::of_impolite
        } else if self.readers {
            Schedule::of_readers
        } else if self.operations {
            Schedule::of_operations
        } else {
            Schedule::of
        };
        let of = |seed| draw(seed).without(&self.without);
        let runs = |seed| {
            let first = of(seed);
            let is_repeated = first.setup.has_differing_pages() && !self.operations;
            let second = || of(seed).without(&[pages::DIFFERING_PAGES.to_owned()]);
            std::iter::once(first).chain(is_repeated.then(second))
        };
        seeds.into_iter().flat_map(runs).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_impolite_seed_has_one_run_without_pages_that_differ() {
        let schedules = |more: &[&str]| {
            let words = [&["chaos", "--impolite", "--seeds", "30"], more].concat();
            Arguments::parse_from(words).options.schedules()
        };
        let (with, without): (Vec<_>, Vec<_>) =
            (schedules(&[]).into_iter()).partition(|it| it.setup.has_differing_pages());
        let text = |all: &[Schedule]| all.iter().map(Schedule::to_string).collect::<Vec<_>>();
        assert!(!with.is_empty());
        assert_eq!(without.len(), 30);
        let only = schedules(&["--without", pages::DIFFERING_PAGES]);
        assert_eq!(text(&without), text(&only));
    }
}
