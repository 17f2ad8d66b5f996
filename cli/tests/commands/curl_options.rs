//! What `byz call` sends for curl's options, as recorded by a server that has no proof to give.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

const FORM: &str = "content-type: application/x-www-form-urlencoded";
const JSON: &str = "content-type: application/json";
const BINARY: &str = "content-type: application/octet-stream";

/// Starts `byz call` against a listener, in a directory with a policy and the file `lines`.
fn call(options: &str) -> (Child, TcpListener, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let policy = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/proof/vectors/policy.txt");
    fs::copy(policy, directory.path().join("policy")).unwrap();
    fs::write(directory.path().join("lines"), "a=1\r\nb\n").unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/p", listener.local_addr().unwrap());
    let mut command = Command::new(env!("CARGO_BIN_EXE_byz"));
    command.args(["call", "--policy", "policy"]);
    command.args(shlex::split(options).unwrap()).arg(url);
    command.current_dir(&directory).stdin(Stdio::null());
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    (command.spawn().unwrap(), listener, directory)
}

/// The head and body of the first request.
fn sent(options: &str) -> (String, String) {
    let (mut child, listener, _directory) = call(options);
    listener.set_nonblocking(true).unwrap();
    let stream = loop {
        if let Ok((stream, _)) = listener.accept() {
            break stream;
        }
        assert_eq!(child.try_wait().unwrap(), None, "{options}: nothing sent");
        std::thread::sleep(std::time::Duration::from_millis(5));
    };
    stream.set_nonblocking(false).unwrap();
    let (mut reader, mut head, mut body) = (BufReader::new(stream), String::new(), String::new());
    while reader.read_line(&mut head).unwrap() > 2 {}
    let length = head
        .lines()
        .find_map(|it| it.strip_prefix("content-length: "));
    let length = length.map_or(0, |it| it.parse().unwrap());
    reader.take(length).read_to_string(&mut body).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    (head, body)
}

#[test]
fn options_send_what_they_send_in_curl() {
    for (options, start, header, body) in [
        ("-sSf -X DELETE", "DELETE /p ", "accept: */*", ""),
        (
            "-XPUT --json {}",
            "PUT /p ",
            "accept: application/json",
            "{}",
        ),
        ("--json [1, --json 2]", "POST /p ", JSON, "[1,2]"),
        ("--data @lines", "POST /p ", FORM, "a=1b"),
        ("--data-raw @lines", "POST /p ", FORM, "@lines"),
        ("-d a --data-raw b -d c", "POST /p ", FORM, "a&b&c"),
        ("--data-urlencode 'q=é &'", "POST /p ", FORM, "q=%C3%A9+%26"),
        (
            "--data-urlencode f@lines",
            "POST /p ",
            FORM,
            "f=a%3D1%0D%0Ab%0A",
        ),
        ("-G -d a=1 -d b=2", "GET /p?a=1&b=2 ", "accept: */*", ""),
        ("-I --compressed", "HEAD /p ", "accept: */*", ""),
        ("-u ada:x", "GET /p ", "authorization: Basic YWRhOng=", ""),
        ("-A one -s -q", "GET /p ", "user-agent: one", ""),
        ("-A one -H user-agent:two", "GET /p ", "user-agent: two", ""),
        ("-b a=1 -b b=2 -m 0", "GET /p ", "cookie: a=1; b=2", ""),
        // A single -d keeps its released meaning.
        ("-d @lines", "POST /p ", BINARY, "a=1\r\nb\n"),
        ("--body {} put", "PUT /p ", JSON, "{}"),
    ] {
        let (head, sent) = sent(options);
        let has_header = head.lines().any(|line| line == header);
        assert!(head.starts_with(start) && has_header, "{options}: {head}");
        assert_eq!(sent, body, "{options}");
    }
}

#[test]
fn mistakes_are_explained_before_anything_is_sent() {
    for (options, code, advice) in [
        ("-F a=@lines", 2, "byz proxy"),
        ("-sL", 2, "Location"),
        ("-k", 2, "SSL_CERT_FILE"),
        ("--connect-timeout 5", 2, "--timeout"),
        ("-u ada", 2, "USER:PASSWORD"),
        ("-b jar", 2, "NAME=VALUE"),
        ("-X PUT POST", 2, "POST and PUT"),
        ("-X 'A B'", 2, "-X POST"),
        ("-G -d 'a b'", 2, "--data-urlencode"),
        ("-m soon", 2, "seconds"),
        ("-o json", 2, "--output"),
        ("-o missing/file", 1, "cannot write missing/file"),
        ("-D .", 1, "cannot write ."),
    ] {
        let (child, listener, _directory) = call(options);
        let output = child.wait_with_output().unwrap();
        let message = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{options}: {message}");
        assert!(message.contains(advice), "{options}: {message}");
        listener.set_nonblocking(true).unwrap();
        assert!(listener.accept().is_err(), "{options}");
    }
}

#[test]
fn max_time_names_the_key() {
    let (child, _listener, _directory) = call("-m 0.1 --key k");
    let output = child.wait_with_output().unwrap();
    let message = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(3), "{message}");
    assert!(message.contains("--max-time") && message.contains("--key k"));
}

/// Responds to every request with this status, and without a proof.
pub(crate) fn respond(listener: TcpListener, status: u16) {
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let _ = stream.read(&mut [0; 4096]);
            let rest = "connection: close\r\ncontent-length: 1\r\n\r\nx";
            let _ = stream.write_all(format!("HTTP/1.1 {status} X\r\n{rest}").as_bytes());
        }
    });
}

#[test]
fn the_error_page_of_a_proxy_is_named_by_its_status() {
    for (status, name) in [(502, "502 Bad Gateway"), (429, "429 Too Many Requests")] {
        let (child, listener, _directory) = call("");
        respond(listener, status);
        let output = child.wait_with_output().unwrap();
        let message = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(1), "{message}");
        assert!(message.contains(name), "{message}");
        assert!(message.contains("proxy or load balancer"), "{message}");
    }
}

#[test]
fn a_response_without_a_proof_is_not_written() {
    let (child, listener, directory) = call("-o lines -D head");
    respond(listener, 200);
    let output = child.wait_with_output().unwrap();
    let message = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{message}");
    assert!(message.contains("E_NO_PROOF"), "{message}");
    assert_eq!(
        fs::read(directory.path().join("lines")).unwrap(),
        b"a=1\r\nb\n"
    );
    assert!(!directory.path().join("head").exists());
}

#[test]
fn an_unordered_path_is_not_worth_a_retry_even_if_it_streams() {
    for (response, advice) in [
        ("200 OK\r\ncontent-length: 1\r\n\r\nx", "with curl"),
        (
            "200 OK\r\ncontent-type: text/event-stream\r\n\r\n",
            "with curl",
        ),
        ("404 Not Found\r\ncontent-length: 0\r\n\r\n", "with curl"),
        (
            "502 Bad Gateway\r\ncontent-length: 0\r\n\r\n",
            "at another gateway",
        ),
    ] {
        let (child, listener, _directory) = call("");
        let response = response.replacen("\r\n", "\r\nconnection: close\r\n", 1);
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let _ = stream.read(&mut [0; 4096]);
                let _ = write!(stream, "HTTP/1.1 {response}");
                // The response lasts until the client leaves.
                std::thread::spawn(move || std::io::copy(&mut stream, &mut std::io::sink()));
            }
        });
        let output = child.wait_with_output().unwrap();
        let message = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(1), "{message}");
        assert!(
            message.contains(advice) && message.contains("--key"),
            "{message}"
        );
    }
}
