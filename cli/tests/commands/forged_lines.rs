//! Text of a client or an app never begins a line of the output, whichever way it arrives.

use serde_json::json;

use crate::local::{Project, free_ports};
use crate::stand_in::{Cluster, resource};

const TEXT: &str = "a\nFORGED";

/// Writes a file with that name, and responds with a member of that name that is never equal.
const APP: &str = r#"
import json, os
from http.server import BaseHTTPRequestHandler, HTTPServer
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        own = os.environ["BYZANTINE_REPLICA"]
        with open("a\nFORGED", "a") as file:
            file.write(own)
        body = json.dumps({"a\nFORGED": "a\nFORGED" + own}).encode()
        self.send_response(200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"#;

#[track_caller]
fn assert_shown_within_a_line(printed: &str) {
    assert!(printed.contains("FORGED"), "{printed}");
    let is_forged = |line: &str| {
        let after_label = line.split_once("| ").map_or(line, |it| it.1);
        after_label.trim_start().starts_with("FORGED")
    };
    assert!(!printed.lines().any(is_forged), "{printed}");
}

#[test]
fn the_status_of_a_resource_forges_no_line() {
    let (cluster, mut service) = (Cluster::new(), resource("first", 0));
    let outage =
        json!({"type": "Ready", "status": "False", "reason": "QuorumLost", "message": TEXT});
    let other = json!({"type": TEXT, "status": TEXT, "reason": TEXT, "message": TEXT});
    service["status"]["conditions"] = json!([outage, other]);
    service["status"]["members"][0]["message"] = json!(TEXT);
    cluster.set_resource(&service);
    for line in ["call wallet /", "status wallet --verbose"] {
        let ran = cluster.byz(line).output().unwrap();
        assert_shown_within_a_line(&String::from_utf8([ran.stdout, ran.stderr].concat()).unwrap());
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_files_and_responses_of_an_app_forge_no_line() {
    let (project, port) = (Project::new(), free_ports());
    project.write("project/app.py", APP);
    assert_shown_within_a_line(&project.byz("doctor --pause 0s -- python3 -S app.py").1);
    let options = format!("--port {port} -- python3 -S app.py");
    let run = project.run(&options);
    project.byz(&format!(
        "call http://127.0.0.1:{port}/ --policy ../data/policy"
    ));
    let status = || project.byz("status --data ../data --verbose").1;
    crate::stand_in::until("a reported difference", || status().contains("FORGED"));
    assert_shown_within_a_line(&status());
    drop(run);
    // The next start names the files that it resets.
    let _run = project.run(&options);
    assert_shown_within_a_line(&project.read("run.log"));
}
