//! `byz doctor` names each kind of trouble by its cause, and recommends `byz run` only without any.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::path::Path;
use std::process::Command;

use byzantine_harness::programs::{program, repository};
use serde_json::{Value, json};
use tempfile::TempDir;

const RECOMMENDATION: &str = "run it with `byz run`";

/// For the tests that do not depend on background work.
const NO_PAUSE: &str = "--pause=0s";

/// A project directory with the app in it, and a directory outside of it.
struct Project {
    directory: TempDir,
    outside: TempDir,
}

impl Project {
    fn new() -> Self {
        let [directory, outside] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let app = repository().join("testing/acceptance/apps/troubled.py");
        std::fs::copy(app, directory.path().join("app.py")).unwrap();
        Self { directory, outside }
    }

    /// The exit code and output of the doctor, run in the project directory.
    fn doctor(&self, options: &[&str], command: &[&str]) -> (i32, String) {
        let mut doctor = Command::new(program("byz"));
        doctor.args(["doctor", "--idle=0s"]).args(options);
        doctor.arg("--").args(command);
        let ran = doctor.current_dir(&self.directory).output().unwrap();
        let printed = String::from_utf8(ran.stdout).unwrap();
        assert_ne!(printed, "", "{}", String::from_utf8_lossy(&ran.stderr));
        (ran.status.code().unwrap(), printed)
    }

    fn text(&self, requests: &[&str], options: &[&str]) -> (i32, String) {
        let requests = requests.iter().flat_map(|request| ["--request", request]);
        let options: Vec<_> = requests.chain(options.iter().copied()).collect();
        self.doctor(&options, &["python3", "app.py", text(self.outside.path())])
    }

    /// The options with which the app can write to the directory outside.
    fn sharing(&self) -> [&str; 3] {
        [NO_PAUSE, "--shared-path", text(self.outside.path())]
    }

    fn json(&self, requests: &[&str], options: &[&str]) -> (i32, Value) {
        let (code, printed) = self.text(requests, &[options, &["--output=json"]].concat());
        (code, serde_json::from_str(&printed).unwrap())
    }
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// `KIND REQUEST` for each entry of a list in the report.
fn kinds(list: &Value) -> Vec<String> {
    let entries = list.as_array().unwrap().iter();
    let word = |entry: &Value, name: &str| entry[name].as_str().unwrap_or("-").to_owned();
    let kinds = entries.map(|entry| format!("{} {}", word(entry, "kind"), word(entry, "request")));
    kinds.collect()
}

#[test]
fn private_files_are_reset_and_listed_and_the_app_is_recommended() {
    let project = Project::new();
    let (code, printed) = project.text(&["POST /private", "GET /private"], &[NO_PAUSE]);
    for expected in [
        "status     POST /private: 201\nstatus     GET /private: 200\n",
        "after a restart and replay       equal\n",
        "wrote      orders.txt (private",
        RECOMMENDATION,
    ] {
        assert!(printed.contains(expected), "{expected} in {printed}");
    }
    assert_eq!(code, 0, "{printed}");
    assert!(!project.directory.path().join("orders.txt").exists());
}

#[test]
fn the_app_gets_the_headers_of_a_new_service_and_no_probes() {
    let options = [NO_PAUSE, "-H", "X-Token: open"];
    let (code, report) = Project::new().json(&["POST /strict"], &options);
    let expected = json!([{"request": "POST /strict", "rounds": ["201", "201", "201"]}]);
    assert_eq!((code, &report["statuses"]), (0, &expected), "{report:#}");
}

#[test]
fn only_an_app_with_its_own_determinism_is_probed_between_requests() {
    let options = [NO_PAUSE, "--health-path=/", "--determinism=own"];
    let (code, report) = Project::new().json(&["GET /seen"], &options[..2]);
    assert_eq!(code, 0, "{report:#}");
    let (code, report) = Project::new().json(&["GET /seen"], &options);
    assert_eq!(kinds(&report["findings"]), ["difference GET /seen"]);
    assert_eq!(code, 1);
}

#[test]
fn state_outside_the_directory_differs_after_a_restart() {
    let project = Project::new();
    let (code, report) = project.json(&["POST /outside", "GET /outside"], &project.sharing());
    assert_eq!(kinds(&report["findings"]), ["restart GET /outside"]);
    assert_eq!(kinds(&report["warnings"]), ["outside-file -"; 4]);
    assert_eq!((code, &report["deterministic"]), (1, &json!(false)));
}

#[test]
fn a_shared_file_is_named_as_the_cause() {
    let project = Project::new();
    let (code, report) = project.json(&["POST /shared", "GET /shared"], &project.sharing());
    let file = project
        .outside
        .path()
        .canonicalize()
        .unwrap()
        .join("orders.txt");
    assert_eq!(kinds(&report["warnings"]), ["shared-file -"], "{report:#}");
    assert_eq!(report["warnings"][0]["path"], text(&file));
    assert_eq!(kinds(&report["findings"]), ["difference GET /shared"]);
    let advice = report["findings"][0]["advice"].to_string();
    assert!(
        code == 1 && advice.contains("a file that the instances share"),
        "{advice}"
    );
}

#[test]
fn a_response_that_depends_on_the_pause_is_blamed_on_background_work() {
    let (code, report) = Project::new().json(&["POST /later/memory", "GET /done"], &["--pause=1s"]);
    assert_eq!(
        kinds(&report["findings"]),
        ["work-after-response GET /done"]
    );
    assert_eq!(code, 1);
}

#[test]
fn background_work_that_no_response_shows_is_a_warning() {
    let (code, printed) = Project::new().text(&["POST /later/file", "POST /later/random"], &[]);
    for expected in [
        "POST /later/file: the app writes sent.log after it has responded",
        "POST /later/random: the app draws random numbers after it has responded",
    ] {
        assert!(printed.contains(expected), "{expected} in {printed}");
    }
    assert!(code == 0 && !printed.contains(RECOMMENDATION), "{printed}");
}

#[test]
fn a_rejected_host_is_told_from_other_errors_and_from_nondeterminism() {
    let requests = ["GET /silent-host", "GET /bad", "GET /named-host"];
    let (code, report) = Project::new().json(&requests, &[NO_PAUSE]);
    let expected = [
        "rejected-host GET /silent-host",
        "rejected-host GET /named-host",
    ];
    assert_eq!(kinds(&report["findings"]), expected, "{report:#}");
    assert_eq!(kinds(&report["warnings"]), ["error-status GET /bad"]);
    let silent = &report["findings"][0];
    let message = "the app rejects the host 127.0.0.1:15080 with 403, but accepts localhost";
    assert_eq!(silent["message"], message);
    assert!(
        silent["advice"]
            .as_str()
            .unwrap()
            .contains("add 127.0.0.1 to")
    );
    assert_eq!((code, &report["unchanged"]), (1, &json!([])));
}

#[test]
fn an_https_host_and_a_body_limit_apply_as_in_byz_run() {
    let options = [
        NO_PAUSE,
        "--host=https://shop.example",
        "--max-body-bytes=4",
    ];
    let (_, report) = Project::new().json(&["POST /secure"], &options);
    assert_eq!(
        kinds(&report["warnings"]),
        ["refused-response POST /secure"]
    );
    assert_eq!(report["statuses"][0]["rounds"][0], "201");
}

#[test]
fn another_host_can_be_tried() {
    let options = [NO_PAUSE, "--host=shop.example"];
    let (code, printed) = Project::new().text(&["GET /named-host"], &options);
    assert!(code == 0 && printed.contains(RECOMMENDATION), "{printed}");
}

#[test]
fn incomplete_and_oversized_responses_are_reported() {
    let requests = ["GET /events", "GET /drop", "GET /large"];
    let options = [NO_PAUSE, "--max-body-bytes=1MiB"];
    let (code, report) = Project::new().json(&requests, &options);
    let expected = ["event-stream GET /events", "dropped-connection GET /drop"];
    assert_eq!(kinds(&report["findings"]), expected, "{report:#}");
    assert!(report["findings"][0]["message"].to_string().contains("405"));
    assert_eq!(kinds(&report["warnings"]), ["refused-response GET /large"]);
    assert_eq!(code, 1);
}

#[test]
fn a_request_that_hangs_ends_the_series() {
    let (code, report) = Project::new().json(&["GET /hang", "GET /"], &["--timeout=500ms"]);
    assert_eq!(kinds(&report["findings"]), ["no-response GET /hang"]);
    assert_eq!(report["statuses"][0]["rounds"], json!(["timeout"]));
    assert_eq!((code, &report["replayed"]), (1, &Value::Null));
}

/// The doctor's report on `constant.c`, built with `flags` and started by a shell after `prefix`.
fn constant_server(flags: &[&str], prefix: &str) -> String {
    let project = Project::new();
    let server = project.outside.path().join("server");
    let mut compiler = Command::new("cc");
    compiler.arg(repository().join("testing/acceptance/apps/constant.c"));
    let built = compiler.args(flags).arg("-o").arg(&server).status();
    assert!(built.unwrap().success());
    let script = format!("{prefix} {}; exit", text(&server));
    let (code, printed) = project.doctor(&[NO_PAUSE], &["sh", "-c", &script]);
    // Each prefix keeps the library and the launcher from the server.
    let is_refused = !prefix.is_empty();
    assert_eq!(code, i32::from(is_refused), "{printed}");
    let is_named = printed.contains("no replica would become ready");
    assert_eq!(is_named, is_refused, "{printed}");
    printed
}

#[test]
fn a_static_binary_behind_a_script_gets_the_launcher() {
    let printed = constant_server(&["-static"], "");
    assert!(!printed.contains("static binary"), "{printed}");
    assert!(printed.contains(RECOMMENDATION), "{printed}");
}

#[test]
fn a_static_binary_that_the_launcher_misses_is_named() {
    let printed = constant_server(&["-static"], "unset BYZANTINE_LAUNCHER; env");
    assert!(printed.contains("/server is a static binary"), "{printed}");
    assert!(!printed.contains(RECOMMENDATION), "{printed}");
    assert!(printed.contains("Byzantine-Seed"), "{printed}");
}

#[test]
fn a_launcher_that_drops_the_library_is_reported() {
    let printed = constant_server(&[], "env -u LD_PRELOAD");
    let expected = "/server was started without the preloaded library";
    assert!(printed.contains(expected), "{printed}");
    assert!(!printed.contains(RECOMMENDATION), "{printed}");
}

#[test]
fn an_app_that_speaks_only_http2_is_named() {
    let app = repository().join("testing/acceptance/apps/http2_only.py");
    let options = [NO_PAUSE, "--output=json"];
    let (code, printed) = Project::new().doctor(&options, &["python3", text(&app)]);
    let report: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(kinds(&report["findings"]), ["only-http2 GET /"]);
    assert_eq!(code, 1);
}

#[test]
fn a_request_that_waits_is_named_as_long_polling() {
    let app = repository().join("testing/acceptance/apps/slow.py");
    let options = [NO_PAUSE, "--output=json", "--request=GET /2000"];
    let (_, printed) = Project::new().doctor(&options, &["python3", text(&app)]);
    let report: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(kinds(&report["warnings"]), ["slow-request GET /2000"]);
    let rounds = json!(["204", "not repeated", "not repeated"]);
    assert_eq!(report["statuses"][0]["rounds"], rounds);
    assert!(printed.contains("long polling") && printed.contains("unorderedPaths"));
}

/// The JSON report on one of the test apps, after a write and a read.
fn report_on(app: &str, argument: &str) -> Value {
    let project = Project::new();
    let app = repository().join("testing/acceptance/apps").join(app);
    std::fs::copy(app, project.directory.path().join("app.py")).unwrap();
    let options = [
        NO_PAUSE,
        "--output=json",
        "--request=POST / {}",
        "--request=GET /",
    ];
    let (_, printed) = project.doctor(&options, &["python3", "app.py", argument]);
    serde_json::from_str(&printed).unwrap()
}

#[test]
fn crash_safe_is_recommended_only_for_a_journaled_database_that_survives_a_kill() {
    for (app, argument, is_safe, reason) in [
        ("committing.py", "prompt", true, "yes: "),
        ("committing.py", "late", false, "no: after SIGKILL"),
        (
            "projects/sqlite/app.py",
            "-",
            false,
            "the app writes uploads/",
        ),
    ] {
        let report = report_on(app, argument);
        assert_eq!(report["state"], "directory", "{report:#}");
        assert_eq!(report["crashSafe"], is_safe, "{report:#}");
        let has = |field: &str, text| report[field].as_str().unwrap().contains(text);
        assert!(has("crashSafeReason", reason), "{report:#}");
        assert_eq!(has("command", " --crash-safe "), is_safe);
        assert_eq!(has("manifest", "crashSafe: true"), is_safe);
    }
}
