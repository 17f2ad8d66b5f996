//! A service of `byz run` that outlives its terminal, loses its quorum and is recovered.

use std::fs;
use std::process::Command;

use nix::sys::signal::Signal;

use crate::local::{Project, free_ports};
use crate::running_proxy::Proxy;
use crate::stand_in::Cluster;

/// The host is the one that a client names when it reaches replica 0 through kubectl.
const APP: &str = "--host replica-0 -- python3 -S app.py";

#[track_caller]
fn check(project: &Project, line: &str, code: i32, words: &str) {
    let (ended, printed) = project.byz(line);
    assert!(
        ended == code && printed.contains(words),
        "{ended}: {printed}"
    );
}

fn serve_under_nohup(project: &Project, port: u16) {
    let byz = project.command(&format!("run --data ../data --port {port} {APP}"));
    let mut nohup = Command::new("nohup");
    nohup.arg(byz.get_program()).args(byz.get_args());
    nohup.current_dir(project.root.join("project"));
    let run = project.start(nohup);
    run.signal(Signal::SIGHUP);
    let proxy = Proxy::start(
        project
            .command("proxy --data ../data")
            .env("BYZANTINE_POLICY", "other"),
    );
    let response = proxy.post();
    let is_verified = response.starts_with("HTTP/1.1 ") && !response.contains("byzantine-verified");
    assert!(is_verified, "{response}");
    assert!(!project.read("run.log").contains("stopping"));
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn bad_inputs_of_a_recovery_are_named_and_a_client_accepts_it_by_name() {
    let (project, port) = (Project::new(), free_ports());
    serve_under_nohup(&project, port);
    let first_policy = project.read("data/policy");
    for lost in ["2/keys", "2/ledger", "3/keys", "3/ledger"] {
        fs::remove_dir_all(project.root.join(format!("data/replica-{lost}"))).unwrap();
    }
    let config = |replica| format!("--config ../data/replica-{replica}/sidecar.json");
    for replica in [0, 1, 3] {
        let line = format!("recover inspect {} ../{replica}", config(replica));
        check(&project, &line, 0, "wrote");
    }
    let plan = format!("recover plan {} ../0 ../1 ../1 ../3", config(0));
    check(&project, &plan, 1, "replica 1 has more than one report");

    check(&project, "recover --data ../data --yes", 0, "recovered");
    let digest = project.read("data/recoveries");
    project.write("data/recoveries", "");
    let cause = format!("{}, which ../data/recoveries does not list", digest.trim());
    check(&project, "policy --data ../data", 1, &cause);
    project.write("data/recoveries", &digest);
    check(&project, "policy --data ../data", 0, "quorum");

    let _run = project.run(&format!("--port {port} {APP}"));
    let cluster = Cluster::new();
    cluster.write("port-forward-wallet-0-0", &format!("127.0.0.1:{port}"));
    cluster.write("policy", &first_policy);
    let call = "call wallet /clock --policy policy --timeout 5m";
    cluster.check(call, 1, "E_RECOVERED");
    let accept = "policy wallet --policy policy --accept-recovery";
    cluster.check(&format!("{accept} {}", digest.trim()), 0, "accepted");
    cluster.check(call, 0, "verified: ");
}
