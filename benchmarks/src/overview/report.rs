//! The tables of `overview`, and its targets.

use std::collections::BTreeMap;

use clap::ValueEnum as _;

use crate::measuring::tally::Figures;
use crate::measuring::{Results, Table, Target, number};
use crate::overview::Load;
use crate::overview::systems::{App, System};

/// The least throughput of a system under a load, as a multiple of another's.
const RATES: [(System, Load, System, f64); 5] = [
    (System::Reuse, Load::Many, System::Baseline, 2.0),
    (System::Reuse, Load::Many, System::Cometbft, 2.0),
    (System::Default, Load::Many, System::Baseline, 0.96),
    (System::FlaskOne, Load::Many, System::FlaskBare, 0.85),
    (System::FlaskOne, Load::One, System::FlaskBare, 0.7),
];

/// With one client, their p50 is at most [`MAX_LATENCY`] times the baseline's.
const NO_SLOWER: [System; 2] = [System::Default, System::Reuse];

const MAX_LATENCY: f64 = 1.06;

/// The columns of each table. The first of a load names it.
const COUNTER_COLUMNS: [(Load, Column); 5] = [
    (Load::One, Column::Rate),
    (Load::One, Column::P50),
    (Load::Many, Column::Rate),
    (Load::Many, Column::P50),
    (Load::Many, Column::P99),
];
const FLASK_COLUMNS: [(Load, Column); 6] = [
    (Load::One, Column::Rate),
    (Load::One, Column::Share),
    (Load::One, Column::P50),
    (Load::Many, Column::Rate),
    (Load::Many, Column::Share),
    (Load::Many, Column::P50),
];

#[derive(Clone, Copy)]
enum Column {
    Rate,
    /// Of the rate of bare Flask.
    Share,
    P50,
    P99,
}

pub(super) struct Report {
    /// The name of the baseline's build.
    baseline: String,
    rounds: BTreeMap<(System, Load), Vec<Figures>>,
    unbuilt: Vec<System>,
}

impl Report {
    pub(super) const fn new(baseline: String) -> Self {
        Self {
            baseline,
            rounds: BTreeMap::new(),
            unbuilt: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, system: System, load: Load, round: Figures) {
        self.rounds.entry((system, load)).or_default().push(round);
    }

    /// Its row says that it could not be built.
    pub(super) fn add_unbuilt(&mut self, system: System) {
        self.unbuilt.push(system);
    }

    pub(super) fn results(&self, conditions: &str) -> Results {
        let tables = App::value_variants().iter();
        let mut parts: Vec<_> = tables.filter_map(|app| self.table(*app)).collect();
        parts.push(conditions.to_owned());
        let mut targets = self.goals();
        targets.extend(self.failures());
        Results::new(parts.join("\n\n"), targets)
    }

    fn medians(&self, system: System, load: Load) -> Option<Figures> {
        Some(Figures::medians(self.rounds.get(&(system, load))?))
    }

    fn ratio(&self, [one, other]: [System; 2], load: Load, of: fn(Figures) -> f64) -> Option<f64> {
        Some(of(self.medians(one, load)?) / of(self.medians(other, load)?))
    }

    /// Those whose systems were measured. The baseline has had its turns, so it excuses no miss.
    fn goals(&self) -> Vec<Target> {
        let name = |figure: &str, [one, other]: [System; 2], load: Load| {
            let (load, one, other) = (load.label(one.app()), one.name(), other.name());
            format!("{figure} of `{one}` with {load}, relative to `{other}`")
        };
        let rates = RATES.into_iter().filter_map(|(one, load, other, bound)| {
            let ratio = self.ratio([one, other], load, |it| it.rate)?;
            let name = name("Throughput", [one, other], load);
            Some(Target::at_least(&name, ratio, bound))
        });
        let latencies = NO_SLOWER.into_iter().filter_map(|one| {
            let both = [one, System::Baseline];
            let ratio = self.ratio(both, Load::One, |it| it.p50)?;
            Some(Target::at_most(
                &name("p50", both, Load::One),
                ratio,
                MAX_LATENCY,
            ))
        });
        rates.chain(latencies).map(Target::required).collect()
    }

    /// A count for each measurement with failed requests, or one of zero.
    fn failures(&self) -> Vec<Target> {
        let counts = self.rounds.iter().map(|((system, load), rounds)| {
            let (load, system) = (load.label(system.app()), system.name());
            let name = format!("Failed requests of `{system}` with {load}");
            Target::none(&name, Figures::medians(rounds).failed)
        });
        let mut failures: Vec<_> = counts.filter(Target::is_nonzero_count).collect();
        if failures.is_empty() {
            failures.push(Target::none("Failed requests", 0));
        }
        failures
    }

    /// None if it would have no row.
    fn table(&self, app: App) -> Option<String> {
        let (title, columns): (_, &[_]) = match app {
            App::Counter => ("A trivial app", &COUNTER_COLUMNS),
            App::Flask => ("Flask with SQLite", &FLASK_COLUMNS),
        };
        let titles = columns.iter().map(|(load, column)| match column {
            Column::Rate => format!("{}: writes/s", load.label(app)),
            Column::Share => "Relative to the bare app".to_owned(),
            Column::P50 => "p50 ms".to_owned(),
            Column::P99 => "p99 ms".to_owned(),
        });
        let heading: Vec<_> = std::iter::once(title.to_owned()).chain(titles).collect();
        let mut table = Table::new(&heading.iter().map(String::as_str).collect::<Vec<_>>());
        let mut systems = System::value_variants().to_vec();
        let is_measured = |system| self.rounds.keys().any(|(it, _)| *it == system);
        systems.retain(|it| it.app() == app && (is_measured(*it) || self.unbuilt.contains(it)));
        for &system in &systems {
            let cells = columns.iter().map(|(load, column)| {
                let figure = self.figure(system, *load, *column);
                figure.map_or_default(number)
            });
            table.row(self.label(system), cells);
        }
        (!systems.is_empty()).then(|| table.to_string())
    }

    fn figure(&self, system: System, load: Load, column: Column) -> Option<f64> {
        let medians = self.medians(system, load)?;
        match column {
            Column::Rate => Some(medians.rate),
            Column::Share => self.ratio([system, System::FlaskBare], load, |it| it.rate),
            Column::P50 => Some(medians.p50),
            Column::P99 => Some(medians.p99),
        }
    }

    fn label(&self, system: System) -> String {
        let label = match system {
            System::Default | System::FlaskFour => "Four replicas",
            System::Reuse => "Four replicas, `connections: Reuse`",
            System::Baseline => &format!("Four replicas of {}", self.baseline),
            System::Cometbft => "CometBFT, four validators",
            System::Etcd => "etcd, three members",
            System::Bare | System::FlaskBare => "The bare app",
            System::FlaskOne => "One replica",
        };
        if self.unbuilt.contains(&system) {
            return format!("{label}: not measured, because it could not be built");
        }
        label.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each system has this rate under both loads, and the p50 of one client at that rate.
    fn report(rates: &[(System, f64)]) -> Report {
        let mut report = Report::new("byz 0.1".to_owned());
        for &(system, rate) in rates {
            for load in [Load::One, Load::Many] {
                report.add(system, load, figures(rate, 0));
            }
        }
        report
    }

    fn figures(rate: f64, failed: usize) -> Figures {
        let (p50, p99) = (1000.0 / rate, 2000.0 / rate);
        Figures {
            rate,
            p50,
            p99,
            failed,
        }
    }

    #[test]
    fn each_target_is_a_ratio_of_two_systems() {
        let results = report(&[
            (System::Default, 900.0),
            (System::Reuse, 2400.0),
            (System::Baseline, 1000.0),
            (System::Cometbft, 1500.0),
            (System::FlaskBare, 500.0),
            (System::FlaskOne, 400.0),
        ])
        .results("");
        let targets = results.targets.iter();
        let verdicts: Vec<_> = targets.map(|it| (it.measured.as_str(), it.met)).collect();
        let expected = [
            ("2.40", true),
            ("1.60", false),
            ("0.90", false),
            ("0.80", false),
            ("0.80", true),
            ("1.11", false),
            ("0.42", true),
            ("0", true),
        ];
        assert_eq!(verdicts, expected);
        assert!(!results.targets.iter().any(Target::is_missed_goal));
        let row = "| One replica | 400 | 0.80 | 2.50 | 400 | 0.80 | 2.50 |";
        assert!(results.figures.contains(row), "{}", results.figures);
    }

    #[test]
    fn the_manual_shows_medians_failures_and_what_could_not_be_built() {
        let mut report = report(&[(System::Reuse, 100.0)]);
        report.add(System::Reuse, Load::Many, figures(200.0, 2));
        report.add(System::Reuse, Load::Many, figures(900.0, 1));
        report.add_unbuilt(System::Cometbft);
        let page = report.results("").without_goals();
        for expected in [
            "`connections: Reuse` | 100 | 10.0 | 200 | 5.00 | 10.0 |",
            "four validators: not measured, because it could not be built |  |",
            "Failed requests of `reuse` with 200 clients: 3.",
        ] {
            assert!(page.contains(expected), "{page}");
        }
        assert!(!page.contains("Flask") && !page.contains("etcd"), "{page}");
    }
}
