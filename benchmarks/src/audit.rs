//! Benchmark: how the time and the memory of `byz audit --replay` grow with the log.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use byzantine_harness::programs::program;
use byzantine_harness::{Call, Launch, Load, Service};
use clap::Parser;
use serde_json::{Value, json};

use crate::measuring::{Results, Table, Target, number};

/// How much longer a call may take in the long log than in the short one.
const MAX_TIME_RATIO: f64 = 1.5;

/// How much more memory the long log may take.
const MAX_MEMORY_RATIO: f64 = 1.25;

/// Audits a public ledger after a tenth of the calls and after all of them.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// The length of the long log
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(10..))]
    calls: u32,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let calls = arguments.calls;
    let app = program("examples/counter").display().to_string();
    let options = ["--faults", "0", "--public-ledger", "--no-project"];
    let launch = Launch::command(&[&app]).with_options(&options);
    let mut service = launch.prepare().await;
    service.expect_replicas(1);
    service.start().await;
    let (mut costs, mut table) = (
        Vec::new(),
        Table::new(&["Calls", "Time, s", "Peak memory, MiB"]),
    );
    for keys in [0..calls / 10, calls / 10..calls] {
        let length = keys.end;
        let calls = keys.map(|key| Call::post("/add", &json!(null), format!("key-{key}")));
        let load = Load::steady(&service.client(), calls, 64, Duration::ZERO);
        load.finish().await;
        let (took, kibibytes) = audit(&service, &app, length);
        println!("{length} calls: {took:.1?}, at most {kibibytes} KiB");
        table.row(
            length,
            [took.as_secs_f64(), f64::from(kibibytes) / 1024.0].map(number),
        );
        costs.push((took.as_secs_f64() / f64::from(length), f64::from(kibibytes)));
    }
    let (time, memory) = (costs[1].0 / costs[0].0, costs[1].1 / costs[0].1);
    let targets = [
        Target::at_most(
            "Time per call, relative to the short log",
            time,
            MAX_TIME_RATIO,
        ),
        Target::at_most(
            "Memory, relative to the short log",
            memory,
            MAX_MEMORY_RATIO,
        )
        .required(),
    ];
    Ok(Results::new(table, targets))
}

/// The time of an audit that passes, and its peak resident memory.
fn audit(service: &Service, app: &str, calls: u32) -> (Duration, u32) {
    let mut command = Command::new(program("byz"));
    command.args(["audit", "--replay", &service.gateway(0), "--membership"]);
    command.arg(service.data().join("membership"));
    command.args(["--output", "json", "--", app]);
    let (started, mut peak) = (Instant::now(), 0);
    let mut child = command.stdout(Stdio::piped()).spawn().expect("byz starts");
    while child.try_wait().expect("it is our child").is_none() {
        peak = peak_memory(child.id()).unwrap_or(peak);
        std::thread::sleep(Duration::from_millis(20));
    }
    let (took, output) = (started.elapsed(), child.wait_with_output());
    let output = output.expect("its output can be read").stdout;
    let report: Value = serde_json::from_slice(&output).expect("it prints JSON");
    assert_eq!(report["result"], "passed", "{report}");
    assert_eq!(report["equalResponses"], calls, "{report}");
    (took, peak)
}

fn peak_memory(process: u32) -> Option<u32> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let line = status.lines().find_map(|it| it.strip_prefix("VmHWM:"))?;
    line.split_whitespace().next()?.parse().ok()
}
