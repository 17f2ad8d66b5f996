//! The doctor and a running service say when only an order or a time differs, and why.

use std::process::Command;

use serde_json::Value;

use crate::local::{Project, Run, free_ports};
use crate::stand_in::until;

const THREAD: &str = "while a second thread ran, which shifts the addresses of objects";
const SNAPSHOT: &str = "snapshot --data ../data --timeout 2m";

fn project() -> Project {
    let project = Project::new();
    project.write("project/app.py", include_str!("unordered.py"));
    project
}

fn doctor(project: &Project, mode: &str, request: &str) -> Value {
    let mut doctor = project.command("doctor --pause=0s --output=json --state=directory");
    doctor.args(["--request", request, "--", "python3", "-S", "app.py", mode]);
    let ran = doctor.output().unwrap();
    serde_json::from_slice(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}"))
}

/// `KIND PATH` for each warning about a file.
fn warnings(project: &Project, mode: &str) -> Vec<String> {
    let report = doctor(project, mode, "POST /");
    let all = report["warnings"].as_array().unwrap().iter();
    let line = |it: &Value| Some(format!("{} {}", it["kind"].as_str()?, it["path"].as_str()?));
    all.filter_map(line).collect()
}

struct Service {
    _run: Run,
    project: Project,
    port: u16,
}

impl Service {
    /// One that has a write.
    fn start(project: Project, mode: &str) -> Self {
        let port = free_ports();
        let options = format!("--port {port} --state directory -- python3 -S app.py {mode}");
        let service = Self {
            _run: project.run(&options),
            project,
            port,
        };
        assert!(service.call("/ -X POST").contains("1 notes"));
        service
    }

    fn call(&self, rest: &str) -> String {
        let port = self.port;
        let line = format!("call --policy ../data/policy http://127.0.0.1:{port}{rest}");
        self.project.byz(&line).1
    }

    #[track_caller]
    fn check(&self, line: &str, expected: i32) -> String {
        let (code, printed) = self.project.byz(line);
        assert_eq!(code, expected, "{printed}");
        printed
    }

    fn await_status(&self, text: &str) {
        let status = || self.project.byz("status --data ../data").1;
        until(text, || status().contains(text));
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_doctor_names_a_migration_beside_a_thread_and_its_advice_works() {
    let project = project();
    assert_eq!(warnings(&project, "migration"), ["address-order notes.db"]);
    let mut migration = Command::new("python3");
    migration.args(["app.py", "migration", "only"]);
    migration.current_dir(project.root.join("project"));
    assert!(migration.status().unwrap().success());
    assert_eq!(warnings(&project, "migration"), [""; 0]);
    Service::start(project, "migration").check(SNAPSHOT, 0);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_service_names_a_migration_beside_a_thread_and_its_advice_loses_nothing() {
    let service = Service::start(project(), "migration");
    let error = service.check(SNAPSHOT, 1);
    for part in [THREAD, "migrate beforehand", "--from-files --replica N`"] {
        assert!(error.contains(part), "{error}");
    }
    service.await_status(THREAD);
    service.check(
        "recover --data ../data --from-files --replica 2 --accept-loss",
        0,
    );
    assert!(service.call("/ -X POST").contains("2 notes"));
    service.check(SNAPSHOT, 0);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn other_differences_of_an_app_with_a_thread_are_not_blamed_on_it() {
    let project = project();
    let expected = ["file-order names.txt", "threaded-start notes.db"];
    assert_eq!(warnings(&project, "files"), expected);
    let service = Service::start(project, "files");
    let error = service.check(SNAPSHOT, 1);
    let order = "only the order of the content differs in /names.txt; the likely source is a hash";
    assert!(error.contains(order), "{error}");
    assert!(!error.contains(THREAD), "{error}");
    assert!(!error.contains("any replica N"), "{error}");
    service.await_status(order);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_modification_time_is_harmless_and_the_order_of_a_response_is_named() {
    let project = project();
    assert_eq!(warnings(&project, "time"), ["file-time saved.txt"]);
    let found = &doctor(&project, "time", "GET /names")["findings"][0];
    for (part, text) in [("message", "only the order"), ("advice", "hash table")] {
        assert!(found[part].as_str().unwrap().contains(text), "{found}");
    }
    let service = Service::start(project, "time");
    service.check(SNAPSHOT, 0);
    until("a page whose order differs", || {
        service.call("/names");
        let status = service.project.byz("status --data ../data").1;
        status.contains("got a 502; only the order of its parts differs")
    });
}
