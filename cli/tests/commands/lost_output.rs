//! Commands whose standard output is a full disk or a closed pipe.

use std::fs::{self, File};
use std::io;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::Signal;

use crate::local::{Project, free_ports};
use crate::running_proxy::stop;
use crate::stand_in::{Cluster, until};

const MESSAGE: &str = "cannot write to standard output";

fn full_disk() -> Stdio {
    File::options()
        .write(true)
        .open("/dev/full")
        .unwrap()
        .into()
}

fn closed_pipe() -> Stdio {
    io::pipe().unwrap().1.into()
}

/// The exit code and standard error.
fn outcome(mut command: Command, stdout: Stdio) -> (i32, String) {
    let output = command.stdout(stdout).output().unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    (output.status.code().unwrap(), errors)
}

/// `code` is the exit code that the command has if its output arrives.
#[track_caller]
fn check(command: impl Fn() -> Command, code: i32) {
    let (full, errors) = outcome(command(), full_disk());
    let found = (full, errors.matches(MESSAGE).count());
    assert_eq!(found, (code.max(1), 1), "{:?}: {errors}", command());
    let (closed, errors) = outcome(command(), closed_pipe());
    let is_quiet = errors.is_empty() || (code != 0 && !errors.contains(MESSAGE));
    assert!(
        closed == code && is_quiet,
        "{:?}: {closed}: {errors}",
        command()
    );
}

#[test]
fn lost_output_fails_a_success_and_hides_no_failure() {
    let cluster = Cluster::new();
    let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/proof/vectors");
    fs::copy(vectors.join("policy.txt"), cluster.path("policy")).unwrap();
    cluster.write("unproven", "HTTP/1.1 200 OK\r\n\r\n");
    cluster.check("keygen --client key", 0, "");
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", silent.local_addr().unwrap());
    for (line, code) in [
        ("verify --policy policy --output json unproven", 1),
        ("--help", 0),
        ("--version", 0),
        ("help verify", 0),
        ("completions bash", 0),
        ("keygen --client key --show", 0),
        ("status wallet", 3),
        ("status wallet --watch", 0),
        ("status --watch --admin SILENT", 0),
        ("proxy --policy policy --listen 127.0.0.1:0 SILENT", 0),
    ] {
        check(|| cluster.byz(&line.replace("SILENT", &url)), code);
        assert_eq!(cluster.running(""), [0; 0], "{line}");
    }
}

/// Stops a `byz run` whose test has failed.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        if self.0.try_wait().unwrap().is_none() {
            stop(&mut self.0, Signal::SIGTERM);
        }
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_service_keeps_serving_and_a_change_is_finished() {
    let (project, port) = (Project::new(), free_ports());
    let mut run = project.command(&format!(
        "run --data ../data --port {port} -- python3 -S app.py"
    ));
    let log = File::create(project.root.join("run.log")).unwrap();
    let mut run = Running(run.stdout(full_disk()).stderr(log).spawn().unwrap());
    until("the message", || project.read("run.log").contains(MESSAGE));
    until("a ready service", || {
        project.byz("status --data ../data").0 == 0
    });

    let call = format!("call http://127.0.0.1:{port}/clock --policy ../data/policy --timeout 5m");
    assert_eq!(project.byz(&call).0, 0);
    for line in [&call, "policy --data ../data"] {
        check(|| project.command(line), 0);
    }
    let (_, errors) = outcome(project.command(&format!("{call} --key once")), full_disk());
    assert!(errors.contains("repeat it with --key once"), "{errors}");

    // It prints what will change before it approves the change.
    let change = project.command("reconfigure apply --data ../data --rotate all");
    assert_eq!(outcome(change, full_disk()).0, 1);
    let (_, status) = project.byz("status --data ../data --output json");
    assert!(status.contains(r#""epoch": 1"#), "{status}");

    assert_eq!(stop(&mut run.0, Signal::SIGTERM), Some(1));
    assert_eq!(project.read("run.log").matches(MESSAGE).count(), 1);
}
