//! What `byz status` and `byz run` say about faults of a real service, and that their advice works.

use std::fs;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::local::{Project, Run, free_ports};
use crate::stand_in::until;

/// It responds to a POST with 501.
const APP: &str = "python3 -S -m http.server {port} --bind 127.0.0.1";

fn status(project: &Project) -> String {
    project.byz("status --data ../data").1
}

fn sidecar_of(run: &Run, replica: usize) -> Pid {
    let threads = fs::read_dir(format!("/proc/{}/task", run.0.id())).unwrap();
    let children = threads.flat_map(|thread| fs::read_to_string(thread?.path().join("children")));
    let children = children.collect::<Vec<_>>().join(" ");
    let is_sidecar = |pid: &&str| {
        let line = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        line.contains(&format!("replica-{replica}/sidecar.json"))
    };
    let pid = children.split_whitespace().find(is_sidecar).unwrap();
    Pid::from_raw(pid.parse().unwrap())
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_advised_command_replaces_a_replica_whose_directory_is_gone() {
    let project = Project::new();
    let run = project.run(&format!("--port {} -- {APP}", free_ports()));
    let (sidecar, root) = (sidecar_of(&run, 2), &project.root);
    kill(sidecar, Signal::SIGSTOP).unwrap();
    fs::rename(root.join("data/replica-2"), root.join("lost")).unwrap();
    kill(sidecar, Signal::SIGKILL).unwrap();

    let cause = "the files of replica 2 are gone";
    until("the loss is named", || {
        project.read("run.log").contains(cause)
    });
    let shown = status(&project);
    assert!(shown.contains(cause), "{shown}");
    let step = shown
        .lines()
        .find(|line| line.starts_with("next: "))
        .unwrap();
    let command = step.split('`').nth(1).unwrap();
    assert_eq!(command, "byz reconfigure apply --data ../data --replace 2");

    let (code, printed) = project.byz(&command["byz ".len()..]);
    assert_eq!(code, 0, "{printed}");
    until("all are ready", || {
        status(&project).contains("4 of 4 replicas ready")
    });
    assert!(!status(&project).contains("gone"));
    let log = project.read("run.log");
    assert_eq!(log.matches("--replace 2").count(), 1, "{log}");
    assert!(!log.contains("limits on processes"), "{log}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_tick_that_the_app_refuses_is_reported() {
    let project = Project::new();
    let mut command = project.command(&format!("run --data ../data --port {}", free_ports()));
    command.args(["--faults", "0", "--schedule", "job=* * * * * /job", "--"]);
    command.args(APP.split(' '));
    let _run = project.start(command);
    let failure = "job fails: its last tick got 501";
    until("the failure is shown", || {
        status(&project).contains(failure)
    });
    let shown = status(&project);
    assert!(shown.contains("next: for the schedule job: see"), "{shown}");
}
