//! Benchmark: a service with a bounded history writes many times the size of its ledger volumes.

mod bounded;

use byzantine_harness::traffic::allow_connections;
use clap::{Parser, ValueEnum, value_parser};

use crate::measuring::{Results, Table, Target, build_go_programs, float, number};
use bounded::{Bounded, Figures};

/// How much a figure may grow from a fifth of the run to its end.
const GROWTH: f64 = 1.25;

/// The least throughput at the end, relative to that of a new service.
const THROUGHPUT: f64 = 0.9;

/// Writes many times the size of small ledger volumes, with fast clocks. It fails if a request fails,
/// or if disk use, memory, or the time to restart or to join grows. It needs user namespaces, for the volumes.
#[derive(Parser)]
#[command(after_help = "With --programs DIR, the programs in DIR are used instead of a new build.")]
pub(crate) struct Arguments {
    /// The apps [default: both]
    #[arg(value_enum)]
    apps: Vec<App>,
    /// The size of each ledger volume, in MiB
    #[arg(long, default_value_t = 96, value_parser = value_parser!(u32).range(96..=4096))]
    megabytes: u32,
    /// How many times that size is written
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u32).range(1..=1000))]
    times: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum App {
    /// The wallet, a Durable app
    Wallet,
    /// The Go counter as a Directory app
    Directory,
}

impl Arguments {
    pub(crate) const fn is_complete(&self) -> bool {
        self.apps.is_empty()
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    allow_connections(2 * bounded::CLIENTS as usize);
    let programs = tempfile::tempdir().expect("a temporary directory can be created");
    build_go_programs(programs.path())?;
    let heading = [
        "",
        "Requests",
        "Horizon",
        "Disk, MiB",
        "Memory, MiB",
        "Restart, s",
        "Join, s",
    ];
    let (mut table, mut targets) = (Table::new(&heading), Vec::new());
    let apps = App::value_variants().iter().copied();
    for app in apps.filter(|it| arguments.is_complete() || arguments.apps.contains(it)) {
        let mut old = Bounded::start(app, programs.path(), arguments.megabytes).await?;
        let bytes =
            f64::from(arguments.megabytes) * f64::from(arguments.times) * f64::from(1 << 20);
        let requests = bytes / old.bytes_per_request().await?;
        let early = old.measure_after(requests / 5.0, 1).await?;
        let late = old.measure_after(requests, 2).await?;
        let mut new = Bounded::start(app, programs.path(), arguments.megabytes).await?;
        let throughput = old.throughput_relative_to(&mut new).await?;
        for (when, figures) in [("at a fifth", &early), ("at the end", &late)] {
            table.row(format!("{app:?} {when}"), figures.cells());
        }
        targets.extend(targets_of(app, &early, &late, throughput));
    }
    Ok(Results::new(table, targets))
}

fn targets_of(app: App, early: &Figures, late: &Figures, throughput: f64) -> Vec<Target> {
    let growth = |name: &str, of: fn(&Figures) -> f64| {
        let name = format!("{app:?}: {name} at the end, relative to a fifth of the run");
        Target::at_most(&name, of(late) / of(early), GROWTH)
    };
    let name = format!("{app:?}: throughput, relative to a new service");
    let stands_still = late.horizon <= early.horizon;
    vec![
        Target::none(
            &format!("{app:?}: horizons that stand still"),
            stands_still.into(),
        ),
        growth("disk use", |it| it.disk_mib).required(),
        growth("memory", |it| it.memory_mib).required(),
        growth("restart time", |it| it.restart_seconds),
        growth("join time", |it| it.join_seconds),
        Target::at_least(&name, throughput, THROUGHPUT),
    ]
}

impl Figures {
    fn cells(&self) -> [String; 6] {
        let horizon = float(usize::try_from(self.horizon).unwrap_or(usize::MAX));
        let counts = [
            f64::from(self.requests),
            horizon,
            self.disk_mib,
            self.memory_mib,
        ];
        let [requests, horizon, disk, memory] = counts.map(number);
        let [restart, join] = [self.restart_seconds, self.join_seconds].map(number);
        [requests, horizon, disk, memory, restart, join]
    }
}
