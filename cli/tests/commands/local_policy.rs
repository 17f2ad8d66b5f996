//! `byz call` and `byz proxy` in the directory of a `byz run`.

use std::fs;
use std::net::TcpListener;

use crate::command_lines::RECORD;
use crate::curl_options::respond;
use crate::local::{Project, free_ports};
use crate::running_proxy::Proxy;

/// Leaves what a run on that port leaves.
fn record(project: &Project, name: &str, port: u16) {
    let data = format!("project/.byzantine/{name}");
    fs::create_dir_all(project.root.join(&data)).unwrap();
    let record = RECORD.replace("15080", &port.to_string());
    project.write(&format!("{data}/service.json"), &record);
    let policy = include_str!("../../../crates/proof/vectors/policy.txt");
    project.write(&format!("{data}/policy"), policy);
}

#[test]
fn a_policy_is_found_only_for_the_gateways_of_its_service() {
    let (project, port) = (Project::new(), free_ports());
    respond(TcpListener::bind(("127.0.0.1", port)).unwrap(), 200);
    record(&project, "shop", port);
    record(&project, "other", 1);
    let check = |line: &str, code, words: &str| {
        let (ended, printed) = project.byz(line);
        let is_expected = ended == code && printed.contains(words);
        assert!(is_expected, "{line}: {ended}: {printed}");
    };
    let call = format!("call http://localhost:{port}/");
    check(&call, 1, "using the policy .byzantine/shop/policy\n");
    check(&call, 1, "E_NO_PROOF");
    check(&format!("{call} --policy absent"), 3, "cannot read absent");
    check(
        &format!("{call} http://127.0.0.1:{}", port + 1),
        2,
        "no policy",
    );
    check(&format!("call http://127.0.0.2:{port}/"), 2, "no policy");
    check(&format!("proxy https://127.0.0.1:{port}"), 2, "no policy");
    check("proxy", 3, "several services");
    record(&project, "other", port);
    check(&call, 2, ".byzantine/other/policy, .byzantine/shop/policy");
}

#[test]
fn a_policy_in_the_environment_is_not_replaced() {
    let project = Project::new();
    record(&project, "shop", free_ports());
    let mut proxy = project.command("proxy");
    let ran = proxy.env("BYZANTINE_POLICY", "absent").output().unwrap();
    let printed = String::from_utf8(ran.stderr).unwrap();
    assert!(printed.contains("cannot read absent"), "{printed}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_running_service_is_called_without_options() {
    let (project, port) = (Project::new(), free_ports());
    let line = format!("run --faults 0 --port {port} -- python3 -S app.py");
    let _run = project.start(project.command(&line));
    let (code, printed) = project.byz(&format!("call http://127.0.0.1:{port}/"));
    assert!(code == 0 && printed.contains("verified: "), "{printed}");
    let response = Proxy::start(&mut project.command("proxy")).send("GET", "/", None);
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
}
