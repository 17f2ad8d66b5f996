//! The doctor's command works as it is printed, and its manifest is valid.

use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use byzantine_resource::StateType;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::Value;

use super::{APP, doctor, project, report};
use crate::local::{Project, free_ports, program};
use crate::stand_in::until;

const LOGGING: [&str; 3] = ["sh", "-c", "LOG='it is' exec python3 -S notes.py {port}"];

/// Runs the `line` in a shell, on free ports, until a write through it is certified.
fn paste(project: &Project, line: &str) {
    let (byz, port) = (program(), free_ports());
    let function = format!(
        "byz() {{ shift; {} run --port {port} --data ../data \"$@\"; }}",
        byz.display()
    );
    let log = File::create(project.root.join("run.log")).unwrap();
    let mut shell = Command::new("sh");
    // With the trap, the shell waits until the service has stopped.
    shell.args(["-c", &format!("trap : TERM; {function}; {line}")]);
    shell.current_dir(project.root.join("project"));
    shell.stdin(Stdio::null()).stderr(log.try_clone().unwrap());
    let mut shell = shell.stdout(log).process_group(0).spawn().unwrap();
    until("a ready service", || {
        shell.try_wait().unwrap().is_some() || project.read("run.log").contains("ready: ")
    });
    let call = format!("call POST http://127.0.0.1:{port}/notes --policy ../data/policy");
    let (code, printed) = project.byz(&call);
    // It has ended already if the command was wrong.
    let _ = killpg(Pid::from_raw(shell.id().cast_signed()), Signal::SIGTERM);
    shell.wait().unwrap();
    assert_eq!(code, 0, "{line}\n{printed}\n{}", project.read("run.log"));
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn an_app_with_files_and_a_log_gets_a_command_with_flags() {
    let (project, app) = (
        project(),
        [
            "sh",
            "-c",
            "echo $BYZANTINE_REPLICA >'a.log'; exec python3 -S notes.py",
        ],
    );
    let mut doctor = doctor(
        &project,
        "--view=copy",
        &["POST /notes", "GET /notes"],
        &app,
    );
    let printed = String::from_utf8(doctor.output().unwrap().stdout).unwrap();
    let line = printed
        .lines()
        .find_map(|it| it.strip_prefix("run        "));
    let start = "byz run --state directory --state-logs /a.log \
                 --history bounded --view copy -- sh -c 'echo ";
    assert!(line.is_some_and(|it| it.starts_with(start)), "{printed}");
    let mut rows = printed
        .lines()
        .map(|it| it.split_whitespace().collect::<Vec<_>>());
    assert!(
        rows.any(|it| it == ["--state-logs", "spec.app.state.logs"]),
        "{printed}"
    );
    let manifest =
        &printed[printed.find("  apiVersion").unwrap()..printed.find("\nrun  ").unwrap()];
    let service = byzantine_resource::read(manifest).unwrap();
    assert_eq!(service.spec.app.state.kind, StateType::Directory);
    assert_eq!(service.spec.app.state.path.as_deref(), Some("/data"));
    assert_eq!(service.spec.app.state.logs, ["/a.log"]);
    assert_eq!(service.spec.app.local.command, app);
    paste(&project, line.unwrap());
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_setting_without_a_flag_reaches_the_service_too() {
    let options = "--drop-response-header=X-Replica --timeout=1min --health-path=/";
    let (_, report) = report(options, &["POST /draft"], &LOGGING);
    let service = byzantine_resource::read(report["manifest"].as_str().unwrap()).unwrap();
    assert_eq!(service.spec.app.state.kind, StateType::Memory);
    assert_eq!(service.spec.app.health_path.as_deref(), Some("/"));
    assert_eq!(service.spec.http.drop_response_headers, ["x-replica"]);
    assert!(service.spec.app.command[2].ends_with("notes.py 8080"));
    paste(&project(), report["command"].as_str().unwrap());
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn an_app_with_a_problem_gets_no_command() {
    let (code, report) = report("--state=none", &["POST /draft", "POST /login"], &APP);
    assert_eq!((code, report.get("command")), (1, Some(&Value::Null)));
}
