//! Programs that nobody changed, behind `byz run`: do all replicas answer alike?

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::{Command, ExitCode};
use std::time::Instant;

use byzantine_harness::go_servers;
use byzantine_harness::installed::run;
use byzantine_harness::servers::{FILE_STAGES, Outcome, ROUNDS, SERVERS, STAGES, Server};
use byzantine_harness::unmodified::{ALL, Unmodified};
use clap::Parser;
use clap::builder::PossibleValuesParser;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

/// So often is each asked, and as often again while an app is killed.
const REQUESTS: usize = 200;

const COLUMNS: [&str; 6] = ["program", "answered", "killed", "differ", "own", "result"];

const SERVER_COLUMNS: [&str; 8] = [
    "program", STAGES[0], STAGES[1], STAGES[2], "replayed", "changed", "seconds", "result",
];

const FILE_COLUMNS: [&str; 9] = [
    "program",
    FILE_STAGES[0],
    FILE_STAGES[1],
    FILE_STAGES[2],
    FILE_STAGES[3],
    FILE_STAGES[4],
    "seconds",
    "result",
    "snapshots",
];

const DOCTOR_COLUMNS: [&str; 5] = ["program", "rounds", "seconds", "result", "options"];

const GO_COLUMNS: [&str; 6] = [
    "program",
    "requests",
    "certified",
    "differ",
    "seconds",
    "result",
];

/// Runs unmodified programs on four replicas.
///
/// The first table shows how many of 200 responses are certified, of 200 while an app is killed,
/// and of 200 with `--determinism own`.
///
/// The second shows third-party servers with their own clients: how many of two rounds (at a
/// gateway, through `byz proxy`) pass after the start, after an app is killed and after a restart,
/// how many calls were replayed, and how many replayed reads changed.
///
/// The third shows the same for servers with `Directory` state, also after a restart point and after a
/// member is replaced, and whether their snapshots are certified.
///
/// The fourth shows how many responses of Go servers are certified, with one app killed in the middle.
#[derive(Parser)]
struct Arguments {
    /// Which of them; if none is named, all
    #[arg(value_parser = PossibleValuesParser::new(names()))]
    names: Vec<String>,
    /// text or json
    #[arg(long, default_value = "text", value_parser = ["text", "json"])]
    output: String,
    /// Run only the third-party servers, without byz, to check their client scripts
    #[arg(long)]
    bare: bool,
    /// Run only the third-party servers, each with the options that `byz doctor` prints for a
    /// recording of its client
    #[arg(long, conflicts_with = "bare")]
    doctor: bool,
    /// How many requests each Go server gets
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(10..))]
    go_requests: u16,
}

fn names() -> Vec<&'static str> {
    let servers = SERVERS.iter().map(|server| server.name);
    let programs = ALL.iter().map(|(name, ..)| *name);
    programs.chain(servers).chain(go_servers::NAMES).collect()
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let (names, bare) = (&arguments.names, arguments.bare);
    let only_servers = bare || arguments.doctor;
    let text = arguments.output == "text";
    let chosen = |name: &str| names.is_empty() || names.iter().any(|one| one == name);
    let has_no_client = |name: &&String| SERVERS.iter().all(|server| server.name != *name);
    if let Some(name) = names.iter().find(has_no_client).filter(|_| only_servers) {
        eprintln!("{name} has no client script: run it without --bare and --doctor");
        return ExitCode::from(2);
    }
    let programs = ALL
        .into_iter()
        .filter(|(name, ..)| !only_servers && chosen(name));
    let programs = programs.map(|(name, runtime, packages)| row(name, runtime, packages));
    let servers = SERVERS.iter().filter(|server| chosen(server.name));
    let (examined, servers): (Vec<Server>, _) = servers.partition(|_| arguments.doctor);
    let (with_files, servers): (Vec<Server>, _) =
        servers.into_iter().partition(|it| it.has_files());
    let [servers, with_files] =
        [servers, with_files].map(|all| all.into_iter().map(|server| server_row(server, bare)));
    let mut rows = table(&COLUMNS, programs, text);
    rows.extend(table(&SERVER_COLUMNS, servers, text));
    rows.extend(table(&FILE_COLUMNS, with_files, text));
    let examined = examined.into_iter().map(doctor_row);
    rows.extend(table(&DOCTOR_COLUMNS, examined, text));
    let go = go_servers::NAMES
        .into_iter()
        .filter(|name| !only_servers && chosen(name));
    let go = go.map(|name| go_row(name, arguments.go_requests.into()));
    rows.extend(table(&GO_COLUMNS, go, text));
    let passed = rows.iter().all(|row| row["result"] == "ok");
    if !text {
        println!("{:#}", Value::from(rows));
    }
    ExitCode::from(u8::from(!passed))
}

/// Turns rows into JSON objects. With `text`, prints each row as soon as it is known.
fn table(columns: &[&str], rows: impl Iterator<Item = Vec<Value>>, text: bool) -> Vec<Value> {
    let print = |row: &[Value]| {
        let cells = row.iter().map(|cell| cell.to_string().replace('"', ""));
        let cells: Vec<_> = cells.map(|cell| format!("{cell:<14}")).collect();
        if text {
            println!("{}", cells.concat().trim_end());
        }
    };
    let objects = rows.enumerate().map(|(index, row)| {
        if index == 0 {
            print(&cells(json!(columns)));
        }
        print(&row);
        columns.iter().copied().zip(row).collect()
    });
    objects.collect()
}

fn server_row(server: Server, bare: bool) -> Vec<Value> {
    let (mut outcome, start) = (Outcome::default(), Instant::now());
    let runtime = Runtime::new().expect("a runtime can be created");
    // A failed check panics, and must not keep the other servers from running.
    let checked = catch_unwind(AssertUnwindSafe(|| {
        if bare {
            runtime.block_on(server.check_bare(&mut outcome))
        } else {
            runtime.block_on(server.check(&mut outcome))
        }
    }));
    let result = result_of(&checked);
    let passed = |stage: usize| outcome.rounds.saturating_sub(stage * ROUNDS).min(ROUNDS);
    if server.has_files() {
        let snapshots = match &outcome.differing {
            None => "-".to_owned(),
            Some(files) if files.is_empty() => "certified".to_owned(),
            Some(files) => format!("differ in {}", files.join(", ")),
        };
        let mut row = vec![json!(server.name)];
        row.extend((0..FILE_STAGES.len()).map(|stage| json!(passed(stage))));
        row.extend(cells(json!([start.elapsed().as_secs(), result, snapshots])));
        return row;
    }
    cells(json!([
        server.name,
        passed(0),
        passed(1),
        passed(2),
        outcome.replayed,
        outcome.changed_reads,
        start.elapsed().as_secs(),
        result
    ]))
}

fn doctor_row(server: Server) -> Vec<Value> {
    let (mut outcome, mut options, start) = (Outcome::default(), Vec::new(), Instant::now());
    let runtime = Runtime::new().expect("a runtime can be created");
    let checked = catch_unwind(AssertUnwindSafe(|| {
        options = server.ask_doctor()?;
        runtime.block_on(server.check_advice(&options, &mut outcome))
    }));
    let (seconds, result) = (start.elapsed().as_secs(), result_of(&checked));
    cells(json!([
        server.name,
        outcome.rounds,
        seconds,
        result,
        options.join(" ")
    ]))
}

const fn result_of(checked: &std::thread::Result<Option<()>>) -> &'static str {
    match checked {
        Ok(Some(())) => "ok",
        Ok(None) => "NOT CHECKED: it cannot be installed",
        Err(_) => "FAILED: the reason is above",
    }
}

fn go_row(name: &str, count: usize) -> Vec<Value> {
    let start = Instant::now();
    let runtime = Runtime::new().expect("a runtime can be created");
    let check = || runtime.block_on(go_servers::check(name, count));
    let unknown = |why: &str| cells(json!([name, count, "-", "-", "-", why]));
    let outcome = match catch_unwind(AssertUnwindSafe(check)) {
        Ok(Some(outcome)) => outcome,
        Ok(None) => return unknown("NOT CHECKED: it cannot be installed"),
        Err(_) => return unknown("FAILED: the reason is above"),
    };
    let (certified, differs) = (outcome.certified, outcome.differs);
    let result = if certified == count && !differs {
        "ok"
    } else {
        "FAILED"
    };
    let seconds = start.elapsed().as_secs();
    cells(json!([name, count, certified, differs, seconds, result]))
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
