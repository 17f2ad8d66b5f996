//! Benchmark: many connections from one address to one gateway, as behind an ingress.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use byzantine_harness::Launch;
use byzantine_harness::large_bodies::sidecar_peaks;
use byzantine_harness::programs::program;
use byzantine_harness::traffic::{Idle, Kind, Outcome, Traffic, Until, allow_connections};
use clap::Parser;

use crate::measuring::{Results, Table, Target, number, percentile_ms};

/// The connections whose throughput is the baseline.
const BASELINE: usize = 128;

/// The share of that throughput which many connections must reach.
const MIN_RATIO: f64 = 0.8;

/// A sidecar's memory limit.
const MAX_MEMORY_MIB: u64 = 256;

/// Responses are not counted while the clients connect and the queues fill.
const WARM_UP: Duration = Duration::from_secs(2);

/// Measures a gateway with many connections from one address
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Busy connections
    #[arg(long, default_value_t = 2000)]
    busy: usize,
    /// Idle connections beside them
    #[arg(long, default_value_t = 8000)]
    idle: usize,
    /// Parallel uploaders of 900 kB
    #[arg(long, default_value_t = 60)]
    uploaders: usize,
    /// Parallel downloaders of 1 MB
    #[arg(long, default_value_t = 200)]
    downloaders: usize,
    /// How often the baseline and the busy connections are measured in turn
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// The length of each measurement; idle connections expire after 75 seconds
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u8).range(1..=40))]
    seconds: u8,
}

/// One line of the report.
#[derive(Default)]
struct Row {
    name: String,
    outcome: Outcome,
    /// Successful requests within the measured time.
    counted: usize,
    measured: Duration,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    allow_connections(arguments.busy + arguments.idle);
    let app = program("target").display().to_string();
    let mut service = Launch::command(&[&app]).start().await;
    let gateway = service.gateway_address(0);
    let (baseline, busy) = compare(gateway, &arguments).await;
    let ratio = busy.rate() / baseline.rate();
    let mut rows = vec![baseline, busy];
    for (clients, kind, http2, name) in [
        (
            arguments.uploaders,
            Kind::Upload,
            false,
            "uploaders of 900 kB",
        ),
        (
            arguments.uploaders,
            Kind::Upload,
            true,
            "uploaders of 900 kB, h2c",
        ),
        (
            arguments.downloaders,
            Kind::Download,
            false,
            "downloaders of 1 MB",
        ),
    ] {
        let traffic = Traffic {
            gateway,
            clients,
            kind,
            http2,
        };
        rows.push(transfer(traffic, name).await);
    }
    let memory = sidecar_peaks(&service).into_iter().max();
    let memory = memory.unwrap_or_default().div_ceil(1 << 20);
    service.stop().await;
    Ok(report(&rows, ratio, memory))
}

/// Measures both loads in turn, so that they see the same machine.
async fn compare(gateway: SocketAddr, arguments: &Arguments) -> (Row, Row) {
    let Arguments { busy, idle, .. } = *arguments;
    let mut baseline = Row::new(format!("{BASELINE} busy connections"));
    let mut many = Row::new(format!("{busy} busy beside {idle} idle"));
    let time = Duration::from_secs(arguments.seconds.into());
    for round in 1..=arguments.rounds {
        eprintln!("round {round} of {}", arguments.rounds);
        baseline.measure(gateway, BASELINE, time).await;
        let idle = Idle::open(gateway, idle).await;
        many.measure(gateway, busy, time).await;
        let (error, count) = match idle {
            Ok(idle) => ("an idle connection was closed".to_owned(), idle.closed()),
            Err(error) => (format!("opening idle connections: {error}"), 1),
        };
        if count > 0 {
            *many.outcome.errors.entry(error).or_default() += count;
        }
    }
    (baseline, many)
}

/// Each client transfers two bodies.
async fn transfer(traffic: Traffic, name: &str) -> Row {
    let (name, started) = (format!("{} {name}", traffic.clients), Instant::now());
    eprintln!("{name}");
    let outcome = traffic.run(Until::Requests(2)).await;
    Row {
        name,
        counted: outcome.successes.len(),
        measured: started.elapsed(),
        outcome,
    }
}

impl Row {
    fn new(name: String) -> Self {
        Self {
            name,
            ..Self::default()
        }
    }

    async fn measure(&mut self, gateway: SocketAddr, clients: usize, time: Duration) {
        let start = Instant::now() + WARM_UP;
        let traffic = Traffic {
            gateway,
            clients,
            kind: Kind::Small,
            http2: false,
        };
        let outcome = traffic.run(Until::Time(start + time)).await;
        let ends = outcome.successes.iter().map(|(end, _)| end);
        self.counted += ends
            .filter(|end| (start..start + time).contains(*end))
            .count();
        self.measured += time;
        self.outcome.add(outcome);
    }

    fn rate(&self) -> f64 {
        f64::from(u32::try_from(self.counted).unwrap_or(u32::MAX)) / self.measured.as_secs_f64()
    }

    fn percentile_ms(&self, percent: usize) -> f64 {
        let times: Vec<_> = self.outcome.successes.iter().map(|it| it.1).collect();
        percentile_ms(&times, percent)
    }
}

fn report(rows: &[Row], ratio: f64, memory: u64) -> Results {
    let mut table = Table::new(&[
        "Load",
        "Requests",
        "Requests/s",
        "p50 ms",
        "p99 ms",
        "Errors",
    ]);
    for row in rows {
        let figures = [row.rate(), row.percentile_ms(50), row.percentile_ms(99)];
        let [rate, p50, p99] = figures.map(number);
        let (requests, errors) = (row.outcome.successes.len(), row.outcome.error_count());
        table.row(
            &row.name,
            [requests.to_string(), rate, p50, p99, errors.to_string()],
        );
    }
    for row in rows {
        for (error, count) in &row.outcome.errors {
            println!("{}: {count} times {error}", row.name);
        }
    }
    let errors: usize = rows.iter().map(|row| row.outcome.error_count()).sum();
    let targets = [
        Target::none("Errors", errors),
        Target::at_least("Throughput, relative to few connections", ratio, MIN_RATIO),
        Target {
            name: "Peak memory of a sidecar".into(),
            measured: format!("{memory} MiB"),
            bound: format!("under {MAX_MEMORY_MIB} MiB"),
            met: memory < MAX_MEMORY_MIB,
            slowness: None,
        },
    ];
    Results::new(table, targets)
}
