//! `byz check`: its output and its exit codes.

use std::fs::{self, File};
use std::process::Command;

use serde_json::{Value, json};

const VALID: &str = "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\n\
    metadata: {name: shop}\nspec:\n  app:\n    image: shop:1\n";

/// The exit code, the standard output and the standard error. Standard input is `valid.yaml`.
fn check(arguments: &str) -> (i32, String, String) {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    for (name, text) in [
        ("valid.yaml", format!("{VALID}---\nkind: Secret\n")),
        ("invalid.yaml", format!("{VALID}    prot: 80\n")),
        (
            "warned.yaml",
            format!("{VALID}  schedules: [{{name: a, cron: '*/90 * * * *', path: /a}}]\n"),
        ),
    ] {
        fs::write(path(name), text).unwrap();
    }
    fs::write(path("latin.yaml"), b"# Z\xfcrich").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_byz"));
    command.arg("check").args(arguments.split(' '));
    command.stdin(File::open(path("valid.yaml")).unwrap());
    let ran = command.current_dir(&directory).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (
        ran.status.code().unwrap(),
        text(ran.stdout),
        text(ran.stderr),
    )
}

#[test]
fn each_file_gets_its_findings_and_a_verdict() {
    let expected = "\
invalid.yaml:7:5: error: spec.app.prot: unknown field
  next: write `port`
invalid.yaml: invalid: 1 error, 0 warnings
-: valid: shop (4 replicas, image shop:1, state Memory); skipped 1 other object
";
    assert_eq!(
        check("invalid.yaml -"),
        (1, expected.to_owned(), String::new())
    );
}

#[test]
fn a_warning_fails_only_a_strict_check() {
    for (arguments, expected) in [("warned.yaml", 0), ("--strict warned.yaml", 1)] {
        let (code, printed, _) = check(arguments);
        assert_eq!(code, expected, "{printed}");
        let start = "warned.yaml:7:25: warning: spec.schedules[0].cron: ";
        assert!(printed.starts_with(start), "{printed}");
    }
    assert_eq!(check("--strict valid.yaml").0, 0);
}

#[test]
fn an_unreadable_file_decides_the_exit_code_and_stops_nothing() {
    for file in ["absent.yaml", "latin.yaml", "."] {
        let (code, printed, errors) = check(&format!("{file} invalid.yaml"));
        assert_eq!(code, 3, "{errors}");
        assert!(
            errors.contains(file) && errors.contains("next: "),
            "{errors}"
        );
        assert!(printed.starts_with("invalid.yaml:7:5: "), "{printed}");
    }
}

#[test]
fn json_has_an_entry_for_each_file() {
    let (code, printed, _) = check("--output json valid.yaml invalid.yaml absent.yaml");
    let mut document: Value = serde_json::from_str(&printed).unwrap();
    assert!(document["files"][2]["error"].take().is_string());
    let service = json!({
        "name": "shop", "namespace": null, "replicas": 4, "image": "shop:1", "stateType": "Memory",
    });
    let finding = json!({
        "line": 7, "column": 5, "severity": "error", "service": "shop", "path": "spec.app.prot",
        "cause": "unknown field", "nextStep": "write `port`",
    });
    let files = json!([
        {"file": "valid.yaml", "valid": true, "services": [service], "skipped": 1, "findings": []},
        {"file": "invalid.yaml", "valid": false, "services": [], "skipped": 0, "findings": [finding]},
        {"file": "absent.yaml", "valid": false, "error": null},
    ]);
    assert_eq!(
        (code, document),
        (3, json!({"valid": false, "files": files}))
    );
}

#[test]
fn the_schema_is_the_published_one() {
    let published = include_str!("../../../crds/byzantineservice.schema.json");
    assert!(check("--schema") == (0, published.to_owned(), String::new()));
}

#[cfg(target_os = "linux")]
#[test]
fn run_and_reconfigure_warn_about_a_surprising_schedule() {
    use crate::local::{Project, free_ports};

    let project = Project::new();
    // Both commands fail after the warning, because the data directory has foreign content.
    fs::create_dir(project.root.join("project/occupied")).unwrap();
    project.write("project/occupied/diary.txt", "");
    let port = free_ports();
    let run = format!("run --port {port}");
    for (line, app) in [
        (run.as_str(), &["--", "true"][..]),
        ("reconfigure apply", &[]),
    ] {
        let mut command = project.command(&format!("{line} --data occupied --schedule"));
        let ran = command.arg("job=*/90 * * * * /job").args(app).output();
        let printed = String::from_utf8(ran.unwrap().stderr).unwrap();
        let warning = "warning: schedule job: */90 * * * *";
        assert_eq!(printed.matches(warning).count(), 1, "{printed}");
    }
}

/// The limit is on processor time, which a busy machine does not change.
#[cfg(target_os = "linux")]
#[test]
fn a_megabyte_of_brackets_is_refused_with_little_time_and_memory() {
    let directory = tempfile::tempdir().unwrap();
    let deep = "[".repeat(500_000) + &"]".repeat(500_000);
    let nested = "nested more than 128 levels";
    for (line, text, cause) in [
        ("check", format!("{VALID}    args: {deep}"), nested),
        ("check", "{\"a\":".repeat(200_000), nested),
        (
            "check",
            format!("kind: A\nb: \"c\"#d\ne: {deep}"),
            "invalid YAML",
        ),
        ("check", format!("b: \"c\nd\"\ne: {deep}"), nested),
        ("check", "[\"]\",".repeat(200_000), nested),
        ("check", "- ".repeat(500_000), nested),
        ("check", format!("[{}]", "[],".repeat(330_000)), "250000"),
        (
            "check",
            format!("{{\"a\":[{}1]}}", "[[[1]]],".repeat(125_000)),
            "250000",
        ),
        ("run -f", deep.clone(), nested),
        ("sidecar --config", deep.clone(), nested),
    ] {
        fs::write(directory.path().join("file"), text).unwrap();
        let script = format!("ulimit -t 10; ulimit -d 262144; exec \"$0\" {line} file 2>&1");
        let mut command = Command::new("sh");
        command.args(["-c", &script, env!("CARGO_BIN_EXE_byz")]);
        let ran = command.current_dir(&directory).output().unwrap();
        let printed = String::from_utf8(ran.stdout).unwrap();
        let is_refused = matches!(ran.status.code(), Some(1..=3)) && printed.contains(cause);
        assert!(is_refused, "{line}: {}: {printed}", ran.status);
    }
}
