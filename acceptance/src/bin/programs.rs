//! Programs that nobody changed, behind `byz run`: do all replicas answer alike?

use std::process::{Command, ExitCode};

use byzantine_acceptance::installed::run;
use byzantine_acceptance::unmodified::{ALL, Unmodified};
use clap::Parser;
use clap::builder::PossibleValuesParser;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

/// So often is each asked, and as often again while an app is killed.
const REQUESTS: usize = 200;

const COLUMNS: [&str; 6] = ["program", "answered", "killed", "differ", "own", "result"];

/// Runs programs that know nothing of Byzantine on four replicas: how many of 200 answers are
/// certified, of 200 while an app is killed, and of 200 with `--determinism own`.
#[derive(Parser)]
struct Arguments {
    /// Which of them; all if none is named
    #[arg(value_parser = PossibleValuesParser::new(ALL.map(|(name, ..)| name)))]
    names: Vec<String>,
    /// text or json
    #[arg(long, default_value = "text", value_parser = ["text", "json"])]
    output: String,
}

fn main() -> ExitCode {
    let Arguments { names, output } = Arguments::parse();
    let (mut rows, mut code) = (Vec::new(), ExitCode::SUCCESS);
    let print = |row: &[Value]| {
        let cells = row.iter().map(|cell| cell.to_string().replace('"', ""));
        let cells: Vec<_> = cells.map(|cell| format!("{cell:<11}")).collect();
        if output == "text" {
            println!("{}", cells.concat());
        }
    };
    print(&COLUMNS.map(Value::from));
    for (name, runtime, packages) in ALL {
        if names.is_empty() || names.iter().any(|one| one == name) {
            let row = row(name, runtime, packages);
            print(&row);
            if row[5] != "ok" {
                code = ExitCode::FAILURE;
            }
            let cells = COLUMNS.into_iter().map(str::to_owned).zip(row);
            rows.push(cells.collect::<Value>());
        }
    }
    if output == "json" {
        println!("{:#}", Value::from(rows));
    }
    code
}

/// What is to be told of one program.
fn row(name: &'static str, runtime: &str, packages: &str) -> Vec<Value> {
    let unknown = |why: String| cells(json!([name, "-", "-", "-", "-", why]));
    if run(Command::new("which").arg(runtime)).is_err() {
        return unknown(format!("NOT CHECKED: apt-get install {packages}"));
    }
    // One that panics must not keep the others from being tried.
    let tried = std::thread::spawn(move || {
        let (program, runtime) = (Unmodified::install(name)?, Runtime::new().ok()?);
        let seen = runtime.block_on(program.provided(REQUESTS));
        Some((seen, runtime.block_on(program.own(REQUESTS))))
    });
    let Ok(Some((seen, own))) = tried.join() else {
        return unknown("FAILED: the reason is above".to_owned());
    };
    let (all, killed, differ) = seen;
    let passed = seen == (REQUESTS, REQUESTS, false);
    let result = if passed { "ok" } else { "FAILED" };
    cells(json!([name, all, killed, differ, own, result]))
}

fn cells(row: Value) -> Vec<Value> {
    serde_json::from_value(row).expect("a row is a list")
}
