//! The results as Markdown and plots, and whether they meet the targets.

use crate::measuring::tally::Figures;
use crate::measuring::{Results, Target, machine, number};
use crate::throughput::cases::{
    Kind, MANY_CLIENTS, MEDIUM_BODIES, ONE_CLIENT, REPLAY, Section, TEN_REPLICAS, VERIFYING,
};
use crate::throughput::floor::Costs;
use crate::throughput::plot::Plot;
use crate::throughput::rounds::Measured;

/// Byzantine's throughput with many clients, as a share of the fan-out's.
const MIN_RATE_RATIO: f64 = 1.0;

/// Byzantine's p50 with one client, as a multiple of the fan-out's.
const MAX_LATENCY_RATIO: f64 = 8.0;

/// Each case, its name in a target, and the least throughput as a multiple of the baseline's.
const GAINS: [(&str, &str, f64); 4] = [
    (MANY_CLIENTS, "Throughput with 200 clients", 1.25),
    (MEDIUM_BODIES, "Throughput with bodies of 16 KiB", 1.0),
    (TEN_REPLICAS, "Throughput with ten replicas", 1.05),
    (REPLAY, "Replay", 1.55),
];

/// The p50 with one client, as a share of the baseline's.
const MAX_LATENCY_SHARE: f64 = 0.8;

/// The throughput through `byz proxy`, as a share of that without verification.
const MIN_VERIFIED_SHARE: f64 = 0.7;

/// Of a sidecar with many clients.
const MAX_MEBIBYTES: f64 = 100.0;

const PLOTS: &str = "plots";

pub(crate) struct Report {
    /// The rounds, and etcd's version.
    pub(crate) conditions: String,
    pub(crate) costs: Costs,
    pub(crate) measured: Vec<Measured>,
}

/// A section's heading, the title of its dimension, and the file of its plot.
const fn titles(section: Section) -> [&'static str; 3] {
    match section {
        Section::Clients => ["Number of clients", "Clients", "clients.svg"],
        Section::Body => ["Size of the request body", "Body, KiB", "body.svg"],
        Section::Replicas => ["Number of replicas", "Replicas", "replicas.svg"],
        Section::Wallet => ["The wallet", "Clients", "wallet.svg"],
        Section::Open => ["Open loop", "Offered requests/s", "open-loop.svg"],
        Section::Verifying => ["Verifying clients", "Clients", ""],
        Section::Replay => ["Replay", "App", ""],
    }
}

impl Report {
    fn failed(&self) -> usize {
        let systems = self.measured.iter().flat_map(|it| &it.systems);
        systems.map(|(_, figures)| figures.failed).sum()
    }

    fn figures(&self, case: &str, kind: Kind) -> Option<Figures> {
        self.measured
            .iter()
            .find(|it| it.case.name == case)?
            .of(kind)
    }

    /// The targets whose cases were measured.
    fn targets(&self) -> Vec<Target> {
        let mut targets = self.speed(Kind::Byzantine);
        targets.extend(self.costs_for_users());
        targets
    }

    /// The goals that compare `kind` with the other systems of its rounds.
    fn speed(&self, kind: Kind) -> Vec<Target> {
        let ratio = |case, figure| self.ratio(case, [kind, Kind::FanOut], figure);
        let rate = ratio(MANY_CLIENTS, |it| it.rate).map(|ratio| Target {
            name: "Throughput with 200 clients, relative to the fan-out".into(),
            measured: format!("{:.0}%", (100.0 * ratio).floor()),
            bound: format!("at least {:.0}%", 100.0 * MIN_RATE_RATIO),
            met: ratio >= MIN_RATE_RATIO,
            slowness: Some(ratio.recip()),
        });
        let latency = ratio(ONE_CLIENT, |it| it.p50).map(|ratio| Target {
            name: "p50 with one client, relative to the fan-out".into(),
            measured: format!("{:.1}×", (10.0 * ratio).ceil() / 10.0),
            bound: format!("at most {MAX_LATENCY_RATIO}×"),
            met: ratio <= MAX_LATENCY_RATIO,
            slowness: Some(ratio),
        });
        let gains = self.gains(kind);
        rate.into_iter().chain(latency).chain(gains).collect()
    }

    /// The figure of one system in a case, relative to that of another.
    fn ratio(
        &self,
        case: &str,
        [one, other]: [Kind; 2],
        figure: fn(Figures) -> f64,
    ) -> Option<f64> {
        Some(figure(self.figures(case, one)?) / figure(self.figures(case, other)?))
    }

    fn gains(&self, kind: Kind) -> Vec<Target> {
        let both = [kind, Kind::Release];
        let rates = GAINS.into_iter().filter_map(|(case, name, bound)| {
            let name = format!("{name}, relative to the baseline");
            Some(Target::at_least(
                &name,
                self.ratio(case, both, |it| it.rate)?,
                bound,
            ))
        });
        let name = "p50 with one client, relative to the baseline";
        let latency = self.ratio(ONE_CLIENT, both, |it| it.p50);
        let latency = latency.map(|it| Target::at_most(name, it, MAX_LATENCY_SHARE));
        rates.chain(latency).collect()
    }

    fn costs_for_users(&self) -> Vec<Target> {
        let name = "Throughput through `byz proxy`, relative to that without verification";
        let verified = self.ratio(VERIFYING, [Kind::Proxy, Kind::Byzantine], |it| it.rate);
        let verified = verified.map(|it| Target::at_least(name, it, MIN_VERIFIED_SHARE));
        let loaded = self.measured.iter().find(|it| it.case.name == MANY_CLIENTS);
        let memory = loaded.map(|it| {
            let kibibytes = u32::try_from(it.peak_memory >> 10).unwrap_or(u32::MAX);
            let name = "Peak memory of a sidecar with 200 clients, in MiB";
            Target::at_most(name, f64::from(kibibytes) / 1024.0, MAX_MEBIBYTES).required()
        });
        verified.into_iter().chain(memory).collect()
    }

    /// The sections with a measured case of their own.
    fn sections(&self) -> impl Iterator<Item = Section> {
        let is_measured =
            |section: &Section| self.measured.iter().any(|it| it.case.section == *section);
        Section::ALL.into_iter().filter(is_measured)
    }

    fn rows(&self, section: Section) -> impl Iterator<Item = (&'static str, &Measured)> {
        self.measured
            .iter()
            .filter_map(move |it| Some((section.label(&it.case)?, it)))
    }

    fn markdown(&self) -> String {
        let mut parts = vec![self.conditions.clone()];
        if let Some(ratio) = self.ratio(MANY_CLIENTS, [Kind::Byzantine, Kind::Etcd], |it| it.rate) {
            parts.push(format!(
                "With 200 clients, the throughput is {:.0}% of etcd's.",
                100.0 * ratio
            ));
        }
        for section in self.sections() {
            let [heading, dimension, file] = titles(section);
            parts.push(format!("### {heading}"));
            let image = format!(
                "![{} by {}]({PLOTS}/{file})",
                plotted(section).0,
                dimension.to_lowercase()
            );
            parts.extend(section.has_plot().then_some(image));
            parts.push(self.table(section));
        }
        let p50 = |kind| Some(self.figures(ONE_CLIENT, kind)?.p50);
        if let Some((bare, ours)) = p50(Kind::Bare).zip(p50(Kind::Byzantine)) {
            parts.push("### Latency floor".to_owned());
            parts.push(self.costs.table(machine::cores(), bare, ours));
        }
        parts.join("\n\n")
    }

    fn table(&self, section: Section) -> String {
        let mut lines = vec![
            format!(
                "| {} | System | Requests/s | p50 ms | p99 ms | Failed |",
                titles(section)[1]
            ),
            "|---:|---|---:|---:|---:|---:|".to_owned(),
        ];
        for (mut label, measured) in self.rows(section) {
            for &kind in section.systems() {
                let Some(it) = measured.of(kind) else {
                    continue;
                };
                let figures = [it.rate, it.p50, it.p99];
                let figures = figures
                    .map(|it| {
                        if it.is_nan() {
                            String::new()
                        } else {
                            number(it)
                        }
                    })
                    .join(" | ");
                let label = std::mem::take(&mut label);
                lines.push(format!(
                    "| {label} | {} | {figures} | {} |",
                    kind.name(),
                    it.failed
                ));
            }
        }
        lines.join("\n")
    }

    fn plot(&self, section: Section) -> Plot<'static> {
        let (y_title, figure) = plotted(section);
        let values = |kind| {
            self.rows(section)
                .map(move |(_, it)| it.of(kind).map_or(f64::NAN, figure))
        };
        Plot {
            x_title: titles(section)[1],
            y_title,
            labels: self.rows(section).map(|(label, _)| label).collect(),
            series: section
                .systems()
                .iter()
                .filter(|&&kind| self.rows(section).any(|(_, it)| it.of(kind).is_some()))
                .map(|&kind| (kind, values(kind).collect()))
                .collect(),
        }
    }

    pub(crate) fn results(&self) -> Result<Results, String> {
        let mut results = Results::new(self.markdown(), self.targets());
        results.baseline = self.speed(Kind::Release);
        for section in self.sections().filter(|it| it.has_plot()) {
            let (file, svg) = (titles(section)[2], self.plot(section).svg());
            let svg = svg.map_err(|error| format!("cannot draw {file}: {error}"))?;
            results.plots.push((format!("{PLOTS}/{file}"), svg));
        }
        let failed = self.failed();
        results.failure = (failed > 0)
            .then(|| format!("{failed} requests failed; their rounds above give the causes"));
        Ok(results)
    }
}

/// An open loop fixes the rate, so its plot shows latency.
fn plotted(section: Section) -> (&'static str, fn(Figures) -> f64) {
    match section {
        Section::Open => ("p99 ms", |it| it.p99),
        _ => ("Requests/s", |it| it.rate),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::throughput::cases::{CASES, ROUNDS};

    /// The fan-out does 1,000 requests per second in 1 ms each, in every case.
    fn report(rate: f64, p50: f64) -> Report {
        let figures = |rate, p50| Figures {
            rate,
            p50,
            p99: p50,
            failed: 0,
        };
        let systems = vec![
            (Kind::FanOut, figures(1000.0, 1.0)),
            (Kind::Byzantine, figures(rate, p50)),
        ];
        let measured = CASES.map(|case| Measured {
            case,
            systems: systems.clone(),
            peak_memory: 1 << 20,
        });
        Report {
            conditions: String::new(),
            costs: Costs::measure(1).unwrap(),
            measured: measured.into(),
        }
    }

    #[test]
    fn the_targets_are_ratios_to_the_fan_out() {
        let met = |rate, p50| {
            report(rate, p50)
                .targets()
                .iter()
                .filter(|it| it.name.ends_with("the fan-out"))
                .map(|it| it.met)
                .collect::<Vec<_>>()
        };
        assert_eq!(met(1000.0, 8.0), [true, true]);
        assert_eq!(met(999.0, 8.0), [false, true]);
        assert_eq!(met(1000.0, 8.1), [true, false]);
    }

    #[test]
    fn a_baseline_adds_targets_in_both_directions() {
        let mut report = report(1100.0, 0.5);
        for measured in &mut report.measured {
            measured.systems[0].0 = Kind::Release;
        }
        let gains = report.gains(Kind::Byzantine);
        let met: Vec<_> = gains.iter().map(|it| it.met).collect();
        assert_eq!(met, [false, true, true, false, true]);
    }

    #[test]
    fn the_baseline_is_judged_by_its_own_turns() {
        let mut report = report(400.0, 10.0);
        for measured in &mut report.measured {
            let mut release = measured.systems[1].1;
            (release.rate, release.p50) = (500.0, 12.0);
            measured.systems.push((Kind::Release, release));
        }
        let results = report.results().unwrap();
        let figures: Vec<_> = results.baseline.iter().map(|it| &it.measured).collect();
        assert_eq!(figures[..2], ["50%", "12.0×"]);
        assert_eq!(figures[2..], ["1.00"; 5]);

        let error = Target::judge(&results.targets, &results.baseline).unwrap_err();
        let replay = "Replay, relative to the baseline: 0.80 (at least 1.55); \
            the baseline has 1.00";
        assert!(error.contains(replay) && !error.contains("p50"), "{error}");
    }

    #[test]
    fn exactly_the_cases_of_targets_get_more_rounds() {
        for case in CASES {
            let mut report = report(1.0, 1.0);
            report.measured.retain(|it| it.case == case);
            let systems = &mut report.measured[0].systems;
            let figures = systems[0].1;
            systems.extend([(Kind::Release, figures), (Kind::Proxy, figures)]);
            let gets_more = case.default_rounds() > ROUNDS;
            assert_eq!(gets_more, !report.targets().is_empty(), "{}", case.name);
        }
    }

    #[test]
    fn a_system_whose_requests_all_failed_is_still_reported() {
        let results = report(0.0, f64::INFINITY).results().unwrap();
        let page = results.markdown();
        assert!(page.contains("| Byzantine | 0.00 | ∞ | ∞ |"), "{page}");
        assert!(page.contains("| 0.1 | Fan-out | 1,000 |"), "{page}");
        let (path, svg) = results.plots.last().unwrap();
        assert!(path == "plots/open-loop.svg" && svg.contains("Fan-out"));
    }
}
