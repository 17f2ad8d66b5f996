//! The doctor records a client, and examines its requests.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, Stdio};

use serde_json::{Value, json};

use super::{APP, doctor, kinds, project};
use crate::local::Project;

/// A doctor that records to `recording`, and its address.
fn recorder(project: &Project) -> (Child, String) {
    let options = "--output=json --record ../recording --port 0";
    let mut doctor = doctor(project, options, &[], &APP);
    doctor.stdin(Stdio::piped()).stderr(Stdio::piped());
    let mut doctor = doctor.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(doctor.stderr.as_mut().unwrap()).lines();
    let address = lines.find_map(|line| {
        let line = line.unwrap();
        Some(line.split_once("http://")?.1.split(' ').next()?.to_owned())
    });
    (doctor, address.unwrap())
}

/// The content of the response.
fn send(address: &str, request: &str, field: &str, body: &[u8]) -> String {
    let (mut stream, length) = (TcpStream::connect(address).unwrap(), body.len());
    let fields = format!("host: {address}\r\nconnection: close\r\ncontent-length: {length}");
    let head = format!("{request} HTTP/1.1\r\n{fields}\r\n{field}\r\n\r\n");
    stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_recorded_token_stays_valid_until_a_restart_point() {
    let project = project();
    let (recorder, address) = recorder(&project);
    let token = send(&address, "POST /login", "a: b", b"");
    let field = format!("authorization: {token}");
    assert_eq!(send(&address, "GET /private", &field, b""), "ok");
    assert_eq!(send(&address, "GET /private", "a: b", b""), "log in");
    send(&address, "POST /notes", &field, b"\xff\0");
    assert_eq!(send(&address, "GET /notes", &field, b""), r#"["ff00"]"#);
    // This closes its standard input.
    let first = recorder.wait_with_output().unwrap();
    let report: Value = serde_json::from_slice(&first.stdout).unwrap();
    assert_eq!(report["state"], "memory", "{report:#}");
    assert_eq!(
        (first.status.code(), &report["warnings"]),
        (Some(0), &json!([]))
    );
    let file = project.root.join("recording").metadata().unwrap();
    assert_eq!(file.permissions().mode() & 0o777, 0o600);

    let options = "--output=json --recording ../recording --state=directory";
    let again = doctor(&project, options, &[], &APP).output().unwrap();
    let report: Value = serde_json::from_slice(&again.stdout).unwrap();
    assert_eq!(
        report["statuses"][1]["rounds"],
        json!(["200", "200", "200"])
    );
    assert_eq!(kinds(&report["findings"]), ["restart-point GET /private"]);
    assert!(
        report["findings"][0]["advice"]
            .to_string()
            .contains("secret file")
    );
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_lost_login_is_found_although_a_repeated_write_is_refused_anyway() {
    let project = project();
    let (recorder, address) = recorder(&project);
    let token = send(&address, "POST /login", "a: b", b"");
    send(
        &address,
        "POST /index",
        &format!("authorization: {token}"),
        b"",
    );
    let printed = recorder.wait_with_output().unwrap().stdout;
    let report: Value = serde_json::from_slice(&printed).unwrap();
    assert_eq!(
        kinds(&report["restartPoint"]),
        ["restart-point POST /index"],
        "{report:#}"
    );
    assert_eq!(report["state"], "memory");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_recording_is_bounded_and_replaces_no_file() {
    let project = project();
    let (full, address) = recorder(&project);
    let refusal = send(&address, "POST /notes", "a: b", &vec![0; 16 << 20]);
    assert!(refusal.contains("holds 16 MiB"), "{refusal}");
    let ended = full.wait_with_output().unwrap();
    assert!(String::from_utf8_lossy(&ended.stderr).contains("no request was recorded"));
    for (option, why) in [
        ("record", "the file exists"),
        ("recording", "not a recording"),
    ] {
        let (code, printed) = project.byz(&format!("doctor --{option} notes.py -- sh"));
        assert!(code == 2 && printed.contains(why), "{printed}");
    }
}
