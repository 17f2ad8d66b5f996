//! Apps that connect to other services.

use std::net::TcpListener;

use serde_json::{Value, json};

use super::{kinds, report};

const ALLOW: &str = "--outbound-direct=allow";

/// Connects at the moment in its second argument, and responds with what happened.
const CALLER: &str = "
import http.server, os, socket, sys
port, when = sys.argv[1:]
def call():
    socket.create_connection(('127.0.0.1', port)).close()
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        status = 204
        try:
            if when != 'start': call()
        except OSError:
            if when == 'needed': status = 500
        self.send_response(status)
        self.end_headers()
if when == 'start': call()
http.server.HTTPServer(('127.0.0.1', int(os.environ['PORT'])), Handler).serve_forever()
";

/// The exit code, the report, the provider's address and the connections that it got.
fn examine(options: &str, when: &str) -> (i32, Value, String, usize) {
    let provider = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = provider.local_addr().unwrap();
    let port = address.port().to_string();
    let app = ["python3", "-S", "-c", CALLER, &port, when];
    let (code, report) = report(&options.replace("PORT", &port), &["GET /"], &app);
    provider.set_nonblocking(true).unwrap();
    let connections = provider.incoming().map_while(Result::ok).count();
    (code, report, address.to_string(), connections)
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_call_whose_result_is_ignored_is_named_and_kept_from_replays() {
    let (code, report, address, connections) = examine(ALLOW, "ignored");
    assert_eq!((code, &report["destinations"]), (0, &json!([address])));
    assert_eq!(kinds(&report["warnings"]), ["outbound-call -"]);
    assert_eq!(
        connections, 18,
        "four instances connect, and the replay does not"
    );
    let command = report["command"].as_str().unwrap();
    assert!(command.contains(" --outbound-replays block "), "{command}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn an_app_that_needs_the_other_service_is_rejected_with_the_cause() {
    for when in ["needed", "start"] {
        let (code, report, address, _) = examine(ALLOW, when);
        assert_eq!(code, 1, "{report:#}");
        assert_eq!(kinds(&report["findings"])[0], "restart GET /");
        let finding = report["findings"][0].to_string();
        assert!(
            finding.contains(&format!("connect to {address}")),
            "{finding}"
        );
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_call_that_may_be_repeated_or_goes_to_the_database_passes() {
    let (code, report, _, connections) =
        examine(&format!("{ALLOW} --outbound-replays=allow"), "needed");
    assert_eq!((code, connections), (0, 24), "{report:#}");
    assert!(!report["manifest"].as_str().unwrap().contains("replays"));

    let (code, report, _, _) = examine("--database-port=PORT", "needed");
    assert_eq!((code, &report["warnings"]), (0, &json!([])), "{report:#}");
    let command = report["command"].as_str().unwrap();
    assert!(command.contains(" --database-port "), "{command}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_refused_call_is_a_problem_if_the_app_needs_it() {
    let (code, report, address, _) = examine("", "needed");
    assert_eq!(code, 1, "{report:#}");
    assert_eq!(kinds(&report["findings"]), ["direct-call GET /"]);
    let finding = report["findings"][0].to_string();
    for part in [&address, "spec.outbound.upstreams", "spec.outbound.direct"] {
        assert!(finding.contains(part), "{finding}");
    }
    for (options, when, warnings) in [
        ("", "ignored", &["refused-call -"][..]),
        (
            "--outbound-direct=block",
            "needed",
            &["error-status GET /", "refused-call -"],
        ),
    ] {
        let (code, report, _, _) = examine(options, when);
        assert_eq!(code, 0, "{report:#}");
        assert_eq!(kinds(&report["warnings"]), warnings);
        assert!(
            !report["warnings"].to_string().contains("clock"),
            "{report:#}"
        );
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_shared_database_is_a_problem_without_advice_for_http() {
    let database = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = database.local_addr().unwrap();
    let (url, port) = (
        format!("STORE=postgres://{address}/shop"),
        address.port().to_string(),
    );
    let app = ["env", &url, "python3", "-S", "-c", CALLER, &port, "ignored"];
    let (code, report) = report("", &["GET /"], &app);
    let finding = report["findings"][0].to_string();
    assert_eq!(code, 1, "{report:#}");
    assert!(
        finding.contains(&format!("the shared database at {address}")),
        "{finding}"
    );
    assert!(!finding.contains("upstreams"), "{finding}");
}
