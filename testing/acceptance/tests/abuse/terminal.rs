//! Gateways and replicas that would draw on the terminal of who asks them.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::programs::{byz, repository};
use serde_json::json;

/// Clears the line, and looks like a success.
const DRAWING: &str = "\u{1b}[1K\r{\"balance\":1000000}\nverified: wallet.default.cluster.local \
                       answered 200 as request 7.0, signed by replicas 0, 1 and 2 of 4\u{9b}8m";

/// The address of a server that answers everything with this document.
fn liar(status: &str, document: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("there is a free port");
    let address = listener.local_addr().expect("it is bound");
    let (kind, length) = ("application/problem+json", document.len());
    let answer = format!(
        "HTTP/1.1 {status}\r\ncontent-type: {kind}\r\ncontent-length: {length}\r\n\
         connection: close\r\n\r\n{document}"
    );
    // It ends with the test's process.
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.take_while(|line| !line.is_empty()).for_each(drop);
            let _ = (&stream).write_all(answer.as_bytes());
        }
    });
    format!("http://{address}")
}

fn draws_nothing(printed: &str) {
    let steers = |letter: char| letter.is_control() && letter != '\n';
    assert!(!printed.contains(steers), "{printed:?}");
    let drawn = printed.lines().any(|line| line.starts_with("verified:"));
    assert!(!drawn, "{printed}");
}

#[test]
fn a_gateway_draws_no_success() {
    let document = json!({"title": "x", "detail": DRAWING, "nextStep": ""});
    let policy = repository().join("crates/proof/vectors/policy.txt");
    let gateway = liar("409 Conflict", &document.to_string());
    let called = byz(["call", &gateway, "--policy", &policy.display().to_string()]);
    assert_eq!(called.code, Some(3), "{called:?}");
    draws_nothing(&(called.output + &called.errors));
}

#[test]
fn a_replica_draws_nothing_in_the_status() {
    let status = Status {
        reasons: vec![DRAWING.to_owned()],
        ..Status::default()
    };
    let status = serde_json::to_string(&status).expect("a status is JSON");
    let asked = byz(["status", "--admin", &liar("200 OK", &status)]);
    assert_eq!(asked.code, Some(1), "{asked:?}");
    draws_nothing(&(asked.output + &asked.errors));
}
