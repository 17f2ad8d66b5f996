//! The program: its arguments, long uploads, and its end.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::world::{AUDITOR, OTHER_AUDITOR, key};

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
    }
}

fn index(auditors: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_index"));
    command.env("PORT", "0").env("INDEX_AUDITORS", auditors);
    command
}

#[test]
fn the_manifest_s_placeholder_is_refused_with_the_next_step() {
    let output = index("replace-this-with-public-keys").output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("byz keygen --client"));
}

#[test]
fn a_long_upload_gets_a_413_and_sigterm_ends_the_process() {
    let mut command = index(&format!("{}, {}", key(AUDITOR), key(OTHER_AUDITOR)));
    let mut running = Running(command.stderr(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(running.0.stderr.take().unwrap()).lines();
    let line = lines.next().unwrap().unwrap();
    let mut stream = TcpStream::connect(line.split_once("http://").unwrap().1).unwrap();
    let body = "x".repeat(16 << 20);
    let head = "HTTP/1.1\r\nbyzantine-time: 1\r\ncontent-length:";
    let requests = format!(
        "POST /reports {head} {}\r\n\r\n{body}GET / {head} 0\r\nconnection: close\r\n\r\n",
        body.len()
    );
    stream.write_all(requests.as_bytes()).unwrap();
    let mut responses = String::new();
    stream.read_to_string(&mut responses).unwrap();
    assert!(responses.starts_with("HTTP/1.1 413"), "{responses}");
    assert!(responses.contains(&key(OTHER_AUDITOR).to_base64()));
    let pid = Pid::from_raw(running.0.id().try_into().unwrap());
    kill(pid, Signal::SIGTERM).unwrap();
    assert!(running.0.wait().unwrap().success());
}
