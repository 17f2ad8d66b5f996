//! The doctor leaves no process behind, however it ends.

use std::process::{Child, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::{doctor, project};
use crate::local::Project;
use crate::stand_in::until;

/// Starts a worker, and a daemon with a child. All ignore SIGTERM, and note their ids in `$1`.
/// Only without a PID namespace are those the real ones, and can the processes outlive the app.
const FORKING: &str = r#"
(trap '' TERM; exec sleep 120) <&- >&- 2>&- &
echo $! >>"$1"
setsid sh -c 'trap "" TERM; sleep 120 & echo $! $$ >>"$1"; touch forked; wait' - "$1" <&- >&- 2>&- &
until test -e forked; do sleep 0.01; done
rm forked
"#;

fn start(project: &Project, options: &str, request: &str, rest: &str) -> Child {
    project.write("ids", "");
    let (script, ids) = (format!("{FORKING}{rest}"), project.root.join("ids"));
    let app = ["sh", "-c", &script, "-", ids.to_str().unwrap()];
    let mut doctor = doctor(
        project,
        &format!("--own-pids --shared-path ../ids {options}"),
        &[request],
        &app,
    );
    doctor.stdout(Stdio::null()).stderr(Stdio::null());
    doctor.spawn().unwrap()
}

fn ids(project: &Project) -> Vec<Pid> {
    let text = project.read("ids");
    let ids = text.split_whitespace();
    ids.map(|id| Pid::from_raw(id.parse().unwrap())).collect()
}

fn assert_nothing_is_left(project: &Project, mut doctor: Child, code: i32) {
    let status = doctor.wait().unwrap();
    let mut left = ids(project);
    assert!(left.len() >= 3, "{left:?}");
    left.retain(|id| kill(*id, Signal::SIGKILL).is_ok());
    assert_eq!((status.code(), left), (Some(code), Vec::new()));
}

const SERVE: &str = "exec python3 -S notes.py";

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn after_a_report() {
    let project = project();
    assert_nothing_is_left(&project, start(&project, "", "GET /", SERVE), 0);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn after_a_timeout() {
    let project = project();
    let doctor = start(&project, "--timeout=200ms", "GET /hang", SERVE);
    assert_nothing_is_left(&project, doctor, 1);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn after_an_app_that_only_starts_a_daemon() {
    let project = project();
    assert_nothing_is_left(&project, start(&project, "", "GET /", "exit"), 1);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn after_a_signal() {
    for signal in [Signal::SIGINT, Signal::SIGTERM] {
        let project = project();
        let doctor = start(&project, "", "GET /", SERVE);
        until("a daemon", || ids(&project).len() >= 3);
        kill(Pid::from_raw(doctor.id().cast_signed()), signal).unwrap();
        assert_nothing_is_left(&project, doctor, 128 + signal as i32);
    }
}
