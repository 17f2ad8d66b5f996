//! Benchmark: the processor time that the JavaScript and Python clients take for a verified response.

mod script;
mod sources;

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use byzantine_harness::Service;
use clap::{Parser, value_parser};

use crate::measuring::{
    Results, Table, Target, build_go_programs, float, launch_counter, machine, median,
    milliseconds, number,
};
use script::Script;
use sources::Sources;

/// The last release.
const EARLIER: &str = "58835ce6";

const NODE: &str = "Node.js: `byzantine-client/node`";
const NODE_EARLIER: &str = "Node.js: the client of 58835ce6";
const NODE_HTTP: &str = "Node.js: `node:http`, unverified";
const FETCH: &str = "Node.js: `fetch`, unverified";
const PYTHON: &str = "Python: `byzantine.AsyncClient`";
const PYTHON_EARLIER: &str = "Python: the client of 58835ce6";
const HTTPX: &str = "Python: httpx, unverified";

/// Each language, its client, the earlier one, and the most time as a multiple of the earlier one's.
const GOALS: [(&str, &str, &str, f64); 2] = [
    ("Node.js", NODE, NODE_EARLIER, 1.1),
    ("Python", PYTHON, PYTHON_EARLIER, 1.1),
];

const HEADING: [&str; 4] = [
    "Client",
    "Processor time per response, ms",
    "Relative to its HTTP library",
    "Requests/s",
];

/// Sends writes to the counter through the JavaScript and Python clients, those of release 58835ce6,
/// and their HTTP libraries alone, in interleaved rounds.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Rounds after the one that warms up; the median counts
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u8).range(1..))]
    rounds: u8,
    /// The duration of one client's turn in a round
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// The calls that are in progress at once
    #[arg(long, default_value_t = 64, value_parser = value_parser!(u16).range(1..=1000))]
    callers: u16,
}

struct Contender {
    name: &'static str,
    /// The contender that uses the same HTTP library, and verifies nothing.
    unverified: &'static str,
    script: Script,
    /// The milliseconds per response, and the responses per second.
    rounds: Vec<[f64; 2]>,
}

pub(crate) async fn run(arguments: Arguments) -> Result<Results, String> {
    let sources = [Sources::of_working_tree()?, Sources::of_commit(EARLIER)?];
    let go_programs = tempfile::tempdir().expect("a temporary directory can be created");
    build_go_programs(go_programs.path())?;
    let service = launch_counter(go_programs.path()).start().await;
    let mut contenders = start(&sources, &service, arguments.callers)?;
    let (duration, mut failed) = (Duration::from_secs(arguments.seconds), 0);
    for round in 0..=arguments.rounds {
        for turn in 0..contenders.len() {
            let at = (turn + usize::from(round)) % contenders.len();
            // Lets the replicas finish their writes, and Ctrl-C end the run.
            tokio::time::sleep(duration / 20).await;
            failed += contenders[at].take_turn(round, duration)?;
        }
    }
    let time = |name| {
        let named = contenders.iter().find(|it| it.name == name);
        named.expect("a contender has that name").median(0)
    };
    let mut table = Table::new(&HEADING);
    // The earlier clients only decide the targets.
    let is_current = |it: &&Contender| ![NODE_EARLIER, PYTHON_EARLIER].contains(&it.name);
    for it in contenders.iter().filter(is_current) {
        let own = it.median(0);
        let figures = [own, own / time(it.unverified), it.median(1)];
        table.row(it.name, figures.map(number));
    }
    let goals = GOALS.map(|(language, client, earlier, bound)| {
        let name = format!("Processor time in {language}, relative to {EARLIER}");
        Target::at_most(&name, time(client) / time(earlier), bound).required()
    });
    let mut targets = Vec::from(goals);
    targets.push(Target::none("Failed requests", failed));
    let [node, python] = [Path::new("node"), &sources[0].python]
        .map(|it| machine::first_line(Command::new(it).arg("--version")).unwrap_or_default());
    let figures = format!("{table}\n\nInterpreters: Node.js {node} and {python}.");
    Ok(Results::new(figures, targets))
}

fn start(
    [current, earlier]: &[Sources; 2],
    service: &Service,
    callers: u16,
) -> Result<Vec<Contender>, String> {
    let node = (Path::new("node"), "load.mjs");
    let [python, earlier_python] = [current, earlier].map(|it| (it.python.as_path(), "load.py"));
    let path = |sources: &Sources, path| OsString::from(sources.clients.join(path));
    let portable = "Node.js: `byzantine-client`, on `fetch`";
    #[rustfmt::skip]
    let all = [
        (NODE, NODE_HTTP, node, path(current, "js/byzantine-node.js")),
        (portable, FETCH, node, path(current, "js/byzantine.js")),
        (NODE_EARLIER, NODE_HTTP, node, path(earlier, "js/byzantine-node.js")),
        (NODE_HTTP, NODE_HTTP, node, "node:http".into()),
        (FETCH, FETCH, node, "fetch".into()),
        (PYTHON, HTTPX, python, path(current, "python/src")),
        (PYTHON_EARLIER, HTTPX, earlier_python, path(earlier, "python/src")),
        (HTTPX, HTTPX, python, "httpx".into()),
    ];
    let started = all.map(|(name, unverified, program, library)| {
        Ok(Contender {
            name,
            unverified,
            script: Script::start(program, &library, service, callers)?,
            rounds: Vec::new(),
        })
    });
    started.into_iter().collect()
}

impl Contender {
    /// Round 0 only warms up. Returns the number of failed requests.
    fn take_turn(&mut self, round: u8, duration: Duration) -> Result<usize, String> {
        let (tally, processor) = self.script.run(duration)?;
        let each = milliseconds(processor) / float(tally.latencies.len());
        tally.print(&format!("round {round}  {:<40} {each:>5.2} ms", self.name));
        if round > 0 {
            self.rounds.push([each, tally.rate()]);
        }
        Ok(tally.failed())
    }

    fn median(&self, figure: usize) -> f64 {
        median(self.rounds.iter().map(|it| it[figure]))
    }
}
