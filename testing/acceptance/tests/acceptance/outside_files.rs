//! What an app can write under `byz run`, and where its keys and data must not get.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_harness::backups::recipient;
use byzantine_harness::programs::{byz, program};
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};
use tempfile::TempDir;

/// Runs each request's body as a shell script, and responds with its output even if it has failed.
const APP: &str = "import http.server, json, os, subprocess
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(404)
    def do_POST(self):
        script = json.loads(self.rfile.read(int(self.headers['content-length'])))
        ran = subprocess.run(script, shell=True, capture_output=True, text=True)
        body = json.dumps(ran.stdout).encode()
        self.send_response(200)
        self.send_header('content-length', len(body))
        self.end_headers()
        self.wfile.write(body)
http.server.HTTPServer(('127.0.0.1', int(os.environ['PORT'])), Handler).serve_forever()";

const COMMAND: [&str; 3] = ["python3", "-S", "app.py"];

/// Adds an order to the database `$1`, and prints their number.
const ORDER: &str = "import sqlite3, sys
database = sqlite3.connect(sys.argv[1], isolation_level=None)
database.execute('CREATE TABLE IF NOT EXISTS orders(price)')
database.execute('INSERT INTO orders VALUES (10)')
print(*database.execute('SELECT count(*) FROM orders').fetchone())";

/// Ignores the errors of two writes to the directory `os.Args[1]`.
const GO: &str = r#"package main
import ("net/http"; "os")
func main() {
	http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		os.WriteFile(os.Args[1]+"/orders.db", []byte("tea"), 0o600)
		root, _ := os.OpenRoot(os.Args[1])
		root.Mkdir("uploads", 0o700)
		w.Write([]byte(`""`))
	}))
}"#;

/// A directory with `project`, and with `lib` outside of that.
struct Place(TempDir);

impl Place {
    fn new() -> Self {
        let place = Self(tempfile::tempdir().unwrap());
        for name in ["project", "lib"] {
            fs::create_dir(place.path(name)).unwrap();
        }
        fs::write(place.path("project/app.py"), APP).unwrap();
        fs::write(place.path("project/order.py"), ORDER).unwrap();
        place
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().canonicalize().unwrap().join(name)
    }

    fn text(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    fn launch(&self) -> Launch {
        Launch::command(&COMMAND).in_project(&self.path("project"))
    }

    /// A script that adds an order to the database in `lib`.
    fn order(&self) -> String {
        format!("python3 -S order.py {}", self.text("lib/shop.db"))
    }

    /// The output of a script that runs in the project without `byz`.
    fn run(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        shell
            .args(["-ec", script])
            .current_dir(self.path("project"));
        let ran = shell
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .output()
            .unwrap();
        assert!(ran.status.success(), "{ran:?}");
        String::from_utf8(ran.stdout).unwrap()
    }
}

async fn single(launch: Launch) -> Service {
    let mut service = launch.with_options(&["--faults=0"]).prepare().await;
    service.expect_replicas(1);
    service.start().await;
    service
}

async fn ask(service: &Service, key: &str, script: &str) -> String {
    let call = Call::post("/", &json!(script), key);
    let response = service.client().call(&call, 0).await;
    response.json().as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_outside_the_project_gets_no_write_and_is_called_shared() {
    let place = Place::new();
    assert_eq!(place.run(&place.order()), "1\n");
    let mut service = place.launch().start().await;
    assert_eq!(ask(&service, "order", &place.order()).await, "");
    let named = format!("{}, a shared database", place.text("lib/shop.db"));
    service.printed(&named).await;
    service.stop().await;
    let console = service.console();
    assert_eq!(console.matches(&named).count(), 1, "{console}");
    assert!(console.contains("spec.app.local.sharedPaths"), "{console}");

    let (data, project) = (service.data().display().to_string(), place.text("project"));
    let audit = ["audit", "--replay", "--data", &data, "--project", &project];
    let audited = byz([&audit[..], &["--"], &COMMAND].concat());
    assert_eq!(audited.code, Some(0), "{audited:#?}");
    assert_eq!(place.run(&place.order()), "2\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_path_is_writable_until_it_is_removed() {
    let place = Place::new();
    let launch = place.launch().with_options(&["--state=none"]);
    let mut service = single(launch.clone().sharing(Path::new("../lib"))).await;
    let script = format!("{}; touch {} || echo no", place.order(), place.text("new"));
    assert_eq!(ask(&service, "given", &script).await, "1\nno\n");
    for (option, expected) in [("--faults=0", "2\nno\n"), ("--no-shared-paths", "no\n")] {
        service.stop().await;
        service.reconfigure(launch.clone().with_options(&[option]));
        service.start().await;
        assert_eq!(ask(&service, option, &script).await, expected);
    }
    // Without the preloaded library, only the app's output shows a refusal.
    ask(&service, "loud", "touch ../new 2> /proc/$PPID/fd/2").await;
    service.printed("the app reports a read-only file").await;
    service.stop().await;
    service.reconfigure(launch.sharing(Path::new("missing")));
    service.spawn();
    service.printed("error: cannot share").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_that_a_new_shared_path_changes_names_the_way_back() {
    let place = Place::new();
    let mut service = single(place.launch()).await;
    let script = format!("touch {} || echo no", place.text("lib/a"));
    assert_eq!(ask(&service, "refused", &script).await, "no\n");
    service.stop().await;
    let launch = place.launch().with_options(&["--faults=0"]);
    service.reconfigure(launch.clone().sharing(Path::new("../lib")));
    service.spawn();
    service.printed("start without the new value").await;
    service.kill_everything();
    service.reconfigure(launch.with_options(&["--no-shared-paths"]));
    service.start().await;
    assert_eq!(ask(&service, "again", "echo yes").await, "yes\n");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_temporary_files_are_private_and_a_replay_begins_without_them() {
    let place = Place::new();
    let old = tempfile::NamedTempFile::new_in("/tmp").unwrap();
    fs::write(&old, "old\n").unwrap();
    let name = old.path().file_name().unwrap().to_str().unwrap();
    let files = format!("/tmp/{name}.new /dev/shm/{name}");
    let script =
        format!("echo new | tee -a /tmp/{name} {files} > /dev/null; cat /tmp/{name} {files}");
    let mut service = place.launch().start().await;
    assert_eq!(ask(&service, "first", &script).await, "old\nnew\nnew\n");
    service.stop().await;
    service.start().await;
    let expected = "old\nnew\nnew\nnew\nnew\n";
    assert_eq!(ask(&service, "second", &script).await, expected);
    assert!(files.split(' ').all(|it| !Path::new(it).exists()));
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_repository_is_read_only_for_the_app_and_for_a_command() {
    const COMMIT: &str =
        "git -c user.name=a -c user.email=a@example.org commit -qm page --allow-empty";
    let place = Place::new();
    place.run(&format!("git init -q; {COMMIT}; mkdir node_modules"));
    let options = ["--state=directory", "--crash-safe"];
    let mut service = single(place.launch().with_options(&options)).await;
    let script = format!("{COMMIT} || git rev-list --count HEAD; touch node_modules/a && echo yes");
    assert_eq!(ask(&service, "page", &script).await, "1\nyes\n");
    let named = "index.lock: the repository is read-only";
    service.printed(named).await;
    let name = place.0.path().file_name().unwrap().display();
    ask(&service, "lost", &format!("touch /tmp/{name}.db")).await;
    service.printed(".db in /tmp, which is emptied").await;

    let mut exec = Command::new(program("byz"));
    exec.args(["exec", "--data"]).arg(service.data());
    let ran = exec.args(["--", "sh", "-c", COMMIT]).output().unwrap();
    let errors = String::from_utf8_lossy(&ran.stderr);
    assert!(!ran.status.success() && errors.contains(named), "{ran:?}");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sharing_the_directory_above_the_project_leaves_its_repository_read_only() {
    let place = Place::new();
    place.run("mkdir ../lib/shop; cp app.py ../lib/shop; git init -q ../lib/shop");
    let launch = Launch::command(&COMMAND).in_project(&place.path("lib/shop"));
    let launch = launch.with_variable("HOME", &place.text(""));
    let options = [
        "--shared-path=.git/refs",
        "--shared-path=..",
        "--state=directory",
    ];
    let mut service = single(launch.with_options(&options)).await;
    let (beside, inside) = (place.text("lib/a"), place.text("lib/shop/.git/refs/a"));
    let script = format!("touch .git/a || echo no; touch {beside} {inside} && echo yes");
    assert_eq!(ask(&service, "both", &script).await, "no\nyes\n");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_writes_that_a_go_app_ignores_are_named() {
    let place = Place::new();
    fs::write(place.path("main.go"), GO).unwrap();
    place.run("CGO_ENABLED=0 go build -o server ../main.go");
    let launch = Launch::command(&["./server", &place.text("lib")]);
    let mut service = single(launch.in_project(&place.path("project"))).await;
    ask(&service, "order", "").await;
    for named in ["lib/orders.db, a shared database", "lib/uploads: files"] {
        service.printed(&place.text(named)).await;
    }
    assert_eq!(place.run("ls ../lib"), "");
    service.stop().await;
}

#[test]
fn the_doctor_reports_refused_writes() {
    let place = Place::new();
    let script = json!(format!("{}; touch ../log", place.order()));
    let mut doctor = Command::new(program("byz"));
    doctor.args(["doctor", "--idle=0s", "--pause=0s", "--output=json"]);
    doctor.arg(format!("--request=POST / {script}"));
    doctor.arg("--").args(COMMAND);
    let ran = doctor.current_dir(place.path("project")).output().unwrap();
    let report: Value = serde_json::from_slice(&ran.stdout).unwrap();
    assert_eq!(ran.status.code(), Some(1), "{report:#}");
    let (finding, warning) = (&report["findings"][0], &report["warnings"][0]);
    assert_eq!(finding["kind"], "shared-database", "{report:#}");
    assert!(finding["message"].to_string().contains("lib/shop.db"));
    assert_eq!(warning["kind"], "refused-write", "{report:#}");
    assert_eq!(place.run("ls .. ../lib"), "..:\nlib\nproject\n\n../lib:\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn git_stages_no_keys_and_no_output_lands_in_the_project() {
    let (place, recipient) = (Place::new(), recipient());
    let byz_path = program("byz").display().to_string();
    place.run(&format!("git init -q ..; {byz_path} keygen ../keys"));
    let launch = place.launch().with_options(&["--state=directory"]);
    let mut service = single(launch.in_directory(&place.path("lib"))).await;
    ask(&service, "login", "echo password > users").await;
    let (data, out) = (
        service.data().display().to_string(),
        place.text("project/out"),
    );
    for words in [&["export"][..], &["online-backup", "-r", &recipient]] {
        let ran = byz([words, &[&out, "--data", &data]].concat());
        assert_eq!(ran.code, Some(2), "{ran:#?}");
        assert!(
            ran.errors.contains("the project of a `byz run`"),
            "{ran:#?}"
        );
    }
    assert!(!place.path("project/out").exists());

    let secrets = "git add -An .. | grep -E 'keys/|data/' || true";
    assert_eq!(place.run(secrets), "");
    // As an earlier release has left it.
    service.stop().await;
    fs::remove_file(service.data().join(".gitignore")).unwrap();
    assert!(place.run(secrets).contains("vote.key"));
    service.start().await;
    assert_eq!(place.run(secrets), "");
    service.stop().await;
}
