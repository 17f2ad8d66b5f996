//! Benchmark: the first tables of the manual, which compare Byzantine with its peers and bare apps.

mod cometbft;
mod programs;
mod report;
mod systems;

use std::path::Path;
use std::time::{Duration, Instant};

use byzantine_harness::traffic::allow_connections;
use clap::{Parser, ValueEnum, value_parser};

use crate::measuring::Results;
use crate::measuring::clients::{Clients, Pace};
use crate::measuring::tally::Figures;
use programs::Programs;
use report::Report;
use systems::{App, System};

/// The warm-up before a measurement, as a part of its duration.
const WARM_UP: u32 = 4;

/// Compares Byzantine with `CometBFT`, etcd and a baseline on a counter, and with the bare app on
/// Flask. The systems take turns, and only one runs at a time.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// The systems to measure; the default is all
    #[arg(value_name = "SYSTEM")]
    systems: Vec<System>,
    /// Measure only the systems of this table
    #[arg(long, conflicts_with = "systems")]
    table: Option<App>,
    /// Measure only with this load
    #[arg(long)]
    clients: Option<Load>,
    /// The turns of each system; the median counts
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u8).range(1..))]
    rounds: u8,
    /// The duration of a measurement with many clients; one client gets half of it
    #[arg(long, default_value_t = 2, value_parser = value_parser!(u64).range(1..=600))]
    seconds: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum Load {
    One,
    /// 200 for the counter, and 32 for Flask
    Many,
}

impl Load {
    const fn clients(self, app: App) -> usize {
        match (self, app) {
            (Self::One, _) => 1,
            (Self::Many, App::Counter) => 200,
            (Self::Many, App::Flask) => 32,
        }
    }

    fn label(self, app: App) -> String {
        match self {
            Self::One => "1 client".to_owned(),
            Self::Many => format!("{} clients", self.clients(app)),
        }
    }
}

pub(crate) async fn run(arguments: Arguments, baseline: Option<&Path>) -> Result<Results, String> {
    let mut systems = arguments.selected(baseline.is_some())?;
    allow_connections(Load::Many.clients(App::Counter));
    let programs = Programs::prepare(&systems, baseline)?;
    let mut report = Report::new(programs.baseline_name());
    if systems.contains(&System::Cometbft) && !programs.has_cometbft() {
        systems.retain(|it| *it != System::Cometbft);
        report.add_unbuilt(System::Cometbft);
    }
    let (started, rounds) = (Instant::now(), arguments.rounds);
    for round in 1..=rounds {
        let seconds = started.elapsed().as_secs();
        eprintln!("round {round} of {rounds}, after {seconds} s");
        for &system in &systems {
            arguments.take_turn(system, &programs, &mut report).await;
        }
        let first = systems.len().min(1);
        systems.rotate_left(first);
    }
    Ok(report.results(&format!("Rounds: {rounds}.{}", programs.versions())))
}

impl Arguments {
    pub(crate) const fn is_complete(&self) -> bool {
        self.systems.is_empty() && self.table.is_none() && self.clients.is_none()
    }

    fn selected(&self, has_baseline: bool) -> Result<Vec<System>, String> {
        if self.systems.contains(&System::Baseline) && !has_baseline {
            return Err("the system `baseline` needs --against-release or --baseline DIR".into());
        }
        let mut systems = System::value_variants().to_vec();
        systems.retain(|it| self.systems.is_empty() || self.systems.contains(it));
        systems.retain(|it| self.table.is_none_or(|app| it.app() == app));
        systems.retain(|it| has_baseline || *it != System::Baseline);
        Ok(systems)
    }

    /// Starts the system anew, measures it and ends it. One that was only suspended would begin
    /// its turn with expired timers, and with a history whose length depends on its speed.
    async fn take_turn(&self, system: System, programs: &Programs, report: &mut Report) {
        let running = system.start(programs).await;
        let loads = Load::value_variants().iter().copied();
        for load in loads.filter(|it| self.clients.is_none_or(|only| only == *it)) {
            let duration =
                Duration::from_secs(self.seconds) / if load == Load::One { 2 } else { 1 };
            let count = load.clients(system.app());
            let mut clients = Clients::new(running.addresses(), count, &system.workload()).await;
            let label = format!("{:<11} {:>11}", system.name(), load.label(system.app()));
            let warm_up = clients.run(Pace::lasting(duration / WARM_UP)).await;
            if warm_up.failed() > 0 {
                warm_up.print(&format!("{label}, warm-up"));
            }
            let tally = clients.run(Pace::lasting(duration)).await;
            tally.print(&label);
            let mut figures = Figures::from(&tally);
            figures.failed += warm_up.failed();
            report.add(system, load, figures);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(line: &str, has_baseline: bool) -> Result<String, String> {
        let words = std::iter::once("overview").chain(line.split_whitespace());
        let systems = Arguments::parse_from(words).selected(has_baseline)?;
        let names: Vec<_> = systems.into_iter().map(System::name).collect();
        Ok(names.join(" "))
    }

    #[test]
    fn systems_are_selected_by_name_or_table() {
        assert_eq!(selected("etcd reuse", true).unwrap(), "reuse etcd");
        let flask = selected("--table flask", true).unwrap();
        assert_eq!(flask, "flask-bare flask-1 flask-4");
    }

    #[test]
    fn the_baseline_takes_turns_only_if_it_is_given() {
        assert!(selected("", true).unwrap().contains("baseline"));
        assert!(!selected("", false).unwrap().contains("baseline"));
        let error = selected("baseline", false).unwrap_err();
        assert!(error.contains("needs --against-release"), "{error}");
    }
}
