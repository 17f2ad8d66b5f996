//! Apps that keep files in their project: each replica has a private view of it, and a restart
//! never changes what was certified.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use serde_json::json;
use tempfile::TempDir;

/// The replica whose app is killed.
const VICTIM: u8 = 1;

#[tokio::test(flavor = "multi_thread")]
async fn a_sqlite_app_keeps_exactly_its_rows_in_a_mounted_view() {
    keeps_its_rows("mount").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sqlite_app_keeps_exactly_its_rows_in_a_copy() {
    keeps_its_rows("copy").await;
}

async fn keeps_its_rows(view: &str) {
    const EXPECTED: &str = "50 rows, 50 files";
    let project = Project::copy_of("sqlite");
    let script = project.path("app.py");
    let launch = project.launch(&["python3", script.to_str().unwrap()]);
    let mut service = launch.with_options(&["--view", view]).start().await;
    for row in 0..50 {
        post(&service, "/", &format!("row-{row}")).await;
    }
    // The restarted app must get the code that its peers run.
    let code = fs::read(&script).unwrap();
    fs::write(&script, "raise SystemExit(1)").unwrap();
    restart_app(&mut service).await;
    assert_eq!(get_with_victim(&service, "after-kill").await, EXPECTED);
    fs::write(&script, code).unwrap();
    service.stop().await;
    service.start().await;
    assert_eq!(get(&service, "/", "after-restart").await, EXPECTED);
    service.stop().await;
    assert_eq!(project.names(), ["app.py"]);
    for aside in ["app.first", "app.latest"] {
        let uploads = service
            .data()
            .join(format!("replica-{VICTIM}/{aside}/uploads"));
        assert_eq!(fs::read_dir(uploads).unwrap().count(), 50, "{aside}");
    }
    let console = service.console();
    assert!(!console.contains("warning:"), "{console}");
}

#[tokio::test(flavor = "multi_thread")]
async fn npm_start_stores_an_order_once_and_leaves_the_project_untouched() {
    let project = Project::copy_of("orders");
    fs::create_dir(project.path("node_modules")).unwrap();
    let launch = project.launch(&["npm", "start", "node_modules/orders.txt"]);
    // The data directory lies inside the project, as it does by default.
    let place = project.path(".byzantine");
    fs::create_dir(&place).unwrap();
    let before = project.names();
    let mut service = launch.in_directory(&place).start().await;
    post(&service, "/orders", "order").await;
    assert_eq!(get(&service, "/orders", "list").await, "tea\n");
    let root = project.0.path().canonicalize().unwrap();
    let paths = format!(
        "{0} {0} node_modules,package.json,server.js",
        root.display()
    );
    assert_eq!(get(&service, "/paths", "paths").await, paths);
    restart_app(&mut service).await;
    assert_eq!(get_with_victim(&service, "after-kill").await, "tea\n");
    service.stop().await;
    assert_eq!(project.names(), before);
    assert!(!project.path("node_modules/orders.txt").exists());
    let console = service.console();
    assert!(!console.contains("warning:"), "{console}");
}

#[tokio::test(flavor = "multi_thread")]
async fn bench_starts_the_bare_app_from_the_recorded_project() {
    for view in ["mount", "copy"] {
        let project = Project::copy_of("orders");
        let launch = project.launch(&["node", "server.js"]);
        let mut service = launch.with_options(&["--view", view]).start().await;
        // The bare app must get the code that the replicas run.
        fs::write(project.path("server.js"), "process.exit(1)").unwrap();
        let (before, data) = (project.names(), service.data().display().to_string());
        let size = "bench --requests 10 --clients 1 --duration 1ms".split(' ');
        let ran = byz(size.chain(["--data", &data, "--request", "POST /orders"]));
        assert_eq!(ran.code, Some(0), "{view}: {ran:?}");
        service.stop().await;
        assert_eq!(project.names(), before, "{view}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edited_script_stays_unready_until_differences_are_accepted() {
    let project = Project::copy_of("orders");
    let launch = project.launch(&["node", "server.js"]);
    let mut service = launch.clone().start().await;
    post(&service, "/orders", "order").await;
    printed(&service, "ready:").await;
    for replica in service.replicas() {
        caught_up(&mut service, replica).await;
    }
    service.stop().await;
    let script = fs::read_to_string(project.path("server.js")).unwrap();
    fs::write(
        project.path("server.js"),
        script.replace("ordered tea", "ordered gin"),
    )
    .unwrap();

    service.spawn();
    printed(&service, "stays unready").await;
    // Longer than `byz run` takes to restart an app or to repeat a message.
    tokio::time::sleep(Duration::from_secs(3)).await;
    let console = service.console();
    for part in [
        "server.js (modified)",
        "POST /orders",
        "--fresh",
        "--replay report",
    ] {
        assert!(console.contains(part), "{part} is not in:\n{console}");
    }
    assert_eq!(console.matches("stays unready").count(), 1, "{console}");
    assert_eq!(console.matches("ready: node").count(), 1, "{console}");
    assert!(!console.contains("; restarting it"), "{console}");
    for replica in service.replicas() {
        assert!(!service.status(replica).await.unwrap().ready);
    }
    service.stop().await;

    service.reconfigure(launch.with_options(&["--replay", "report"]));
    service.start().await;
    printed(&service, "differs from the log").await;
    assert_eq!(get(&service, "/orders", "list").await, "tea\n");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_all_replicas_keep_open_is_named() {
    let (project, outside) = (Project::copy_of("orders"), tempfile::tempdir().unwrap());
    let file = outside.path().canonicalize().unwrap().join("all.log");
    let script = format!("exec node server.js >> {}", file.display());
    let launch = project
        .launch(&["sh", "-c", &script])
        .sharing(outside.path());
    let mut service = launch.with_options(&["--state", "none"]).start().await;
    printed(&service, &format!("the same file: {}\n", file.display())).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_all_replicas_open_briefly_is_named() {
    let (project, outside) = (Project::copy_of("orders"), tempfile::tempdir().unwrap());
    let file = outside.path().canonicalize().unwrap().join("orders.txt");
    let launch = project.launch(&["node", "server.js", file.to_str().unwrap()]);
    let mut service = launch.sharing(outside.path()).start().await;
    post(&service, "/orders", "order").await;
    printed(&service, &format!("the same file: {}\n", file.display())).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrected_command_replaces_a_service_that_never_became_ready() {
    let project = Project::copy_of("orders");
    let mut service = project.launch(&["node", "misspelled.js"]).prepare().await;
    service.spawn();
    printed(&service, "exited with code 1").await;
    let ledger = service.replica_directory(0).join("ledger");
    let mark = service.replica_directory(0).join("keys/has-voted");
    until("replica 0 has its files", async || mark.exists(), |it| *it).await;
    service.kill_everything();
    // As a sidecar leaves it that is killed while it creates its ledger.
    fs::remove_file(mark).unwrap();
    fs::remove_dir_all(ledger.join("journal")).unwrap();
    fs::write(ledger.join("ledger.redb"), [0; 4096]).unwrap();
    service.reconfigure(project.launch(&["node", "server.js"]));
    service.start().await;
    post(&service, "/orders", "order").await;
    // Now it has served, even if `byz run` had no time to print `ready`.
    caught_up(&mut service, VICTIM).await;
    service.stop().await;
    fs::write(service.data().join("starting"), "").unwrap();
    service.reconfigure(project.launch(&["node", "./server.js"]));
    service.spawn();
    printed(&service, "add --switch to change the service").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_whose_responses_are_only_in_the_journals_is_not_replaced() {
    let project = Project::copy_of("orders");
    let mut service = project.launch(&["node", "server.js"]).start().await;
    post(&service, "/orders", "order").await;
    service.kill_everything();
    // `byz run` had no time to see it ready, and the sidecars had none to write their ledgers.
    fs::write(service.data().join("starting"), "").unwrap();
    for replica in service.replicas() {
        fs::remove_file(
            service
                .replica_directory(replica)
                .join("ledger/ledger.redb"),
        )
        .unwrap();
    }
    service.reconfigure(project.launch(&["node", "./server.js"]));
    service.spawn();
    printed(&service, "add --switch to change the service").await;
    assert!(!service.data().join("never-ready").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_at_start_is_shown_once_from_its_first_line() {
    let console = failed_start("require('expres')").await;
    let cause = "Cannot find module 'expres'";
    assert_eq!(console.matches(cause).count(), 1, "{console}");
    let (_, log) = console.split_once("\n  log: ").unwrap();
    assert!(log.starts_with('/') && log.contains("/app.log\n"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_with_a_fixed_port_is_told_about_the_variable() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let script = format!("require('http').createServer().listen({port}, '127.0.0.1')");
    let console = failed_start(&script).await;
    assert!(console.contains("cannot use a fixed port"), "{console}");
}

/// All that `byz run` prints for a Node.js script that crashes at start.
async fn failed_start(script: &str) -> String {
    let project = Project::copy_of("orders");
    fs::write(project.path("server.js"), script).unwrap();
    let mut service = project.launch(&["node", "server.js"]).prepare().await;
    service.spawn();
    // On a busy machine, a notice that has its own next step comes before the error.
    let has_failed = |console: &String| {
        let error = console.split_once("\n  log: ");
        error.is_some_and(|(_, rest)| rest.contains("\n  next: "))
    };
    until("byz run gives up", async || service.console(), has_failed).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_project_of_a_run_that_never_became_ready_is_forgotten() {
    let (project, wrong) = (Project::copy_of("orders"), Project::copy_of("sqlite"));
    let command = ["node", "server.js"];
    let mut service = project.launch(&command).start().await;
    post(&service, "/orders", "order").await;
    printed(&service, "ready:").await;
    service.stop().await;
    let option = ["--project", wrong.0.path().to_str().unwrap()];
    service.reconfigure(project.launch(&command).with_options(&option));
    service.spawn();
    printed(&service, "exited with code 1").await;
    service.kill_everything();
    service.reconfigure(project.launch(&command));
    service.start().await;
    assert_eq!(get(&service, "/orders", "list").await, "tea\n");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_directory_of_an_earlier_release_is_left_alone() {
    let archive = repository().join("testing/acceptance/fixtures/c1146d4/memory/service.tar.xz");
    let mut service = Launch::archived(&archive).prepare().await;
    let app = service.data().join(format!("replica-{VICTIM}/app"));
    fs::create_dir_all(&app).unwrap();
    fs::write(app.join("kept"), "").unwrap();
    service.start().await;
    get(&service, "/entries", "today").await;
    restart_app(&mut service).await;
    let process = service.pid(VICTIM, Part::App).unwrap();
    let working = fs::read_link(format!("/proc/{process}/cwd")).unwrap();
    assert_eq!(working, app.canonicalize().unwrap());
    service.stop().await;
    assert_eq!(names(&app), ["kept"]);
    let recorded = fs::read_to_string(service.data().join("behavior"));
    assert_eq!(recorded.unwrap(), "1\n", "an empty replica needs it");
    let console = service.console();
    assert_eq!(
        console.matches("by an earlier release").count(),
        1,
        "{console}"
    );
}

/// A temporary copy of a directory in `testing/acceptance/apps/projects`.
struct Project(TempDir);

impl Project {
    fn copy_of(name: &str) -> Self {
        let source = repository()
            .join("testing/acceptance/apps/projects")
            .join(name);
        let project = Self(tempfile::tempdir().unwrap());
        for file in names(&source) {
            fs::copy(source.join(&file), project.path(&file)).unwrap();
        }
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn names(&self) -> Vec<String> {
        names(self.0.path())
    }

    fn launch(&self, command: &[&str]) -> Launch {
        Launch::command(command).in_project(self.0.path())
    }
}

fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let name = |entry: fs::DirEntry| entry.file_name().into_string().unwrap();
    let mut names: Vec<_> = entries.map(|entry| name(entry.unwrap())).collect();
    names.sort();
    names
}

async fn certified(service: &Service, call: &Call) -> String {
    let response = service.client().call(call, 0).await;
    let body = String::from_utf8_lossy(&response.verified.body).into_owned();
    assert_eq!(response.status(), 200, "{body}");
    body
}

async fn get(service: &Service, target: &str, key: &str) -> String {
    certified(service, &Call::get(target, key)).await
}

async fn post(service: &Service, target: &str, key: &str) {
    certified(service, &Call::post(target, &json!({}), key)).await;
}

/// `GET /` while another replica is paused, so that the victim's response is part of the quorum.
async fn get_with_victim(service: &Service, key: &str) -> String {
    service.pause(VICTIM + 1);
    let body = get(service, "/", key).await;
    service.resume(VICTIM + 1);
    body
}

/// Kills the victim's app, and waits until its successor has replayed the log.
async fn restart_app(service: &mut Service) {
    caught_up(service, VICTIM).await;
    let replayed = async || service.status(VICTIM).await.unwrap().past.replayed_calls;
    let before = replayed().await;
    service.kill(VICTIM, Part::App);
    until("the app is replayed to", replayed, |now| *now > before).await;
    caught_up(service, VICTIM).await;
}

async fn printed(service: &Service, text: &str) {
    let console = async || service.console();
    until(text, console, |console| console.contains(text)).await;
}
