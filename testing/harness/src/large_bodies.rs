//! What the tests and the benchmark of large bodies share.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use crate::programs::repository;
use crate::service::Part;
use crate::{Launch, Service};

/// The file store of `apps/files.py`, which runs in the empty directory `project`.
pub fn file_store(project: &Path) -> Launch {
    let app = repository().join("testing/acceptance/apps/files.py");
    Launch::command(&["python3", &app.display().to_string()]).in_project(project)
}

/// The most resident memory that a process has had, in bytes.
pub fn peak_memory(pid: impl std::fmt::Display) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"));
    let status = status.expect("the process is running");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kibibytes = line.and_then(|it| it.trim().strip_suffix(" kB")?.parse::<u64>().ok());
    kibibytes.expect("the kernel reports peak memory") * 1024
}

/// The same for every sidecar.
pub fn sidecar_peaks(service: &Service) -> Vec<u64> {
    let pid = |replica| service.pid(replica, Part::Sidecar).expect("a sidecar");
    service.replicas().map(pid).map(peak_memory).collect()
}

/// Sends the head of a PUT with these fields, each of which ends with CRLF.
pub fn begin_upload(address: SocketAddr, target: &str, fields: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).expect("the server listens");
    let timeout = stream.set_read_timeout(Some(Duration::from_mins(5)));
    timeout.expect("the timeout is not zero");
    let head = format!("PUT {target} HTTP/1.1\r\nhost: {address}\r\n{fields}\r\n");
    stream.write_all(head.as_bytes()).expect("the head is sent");
    stream
}

/// The status of the first response, which may be an interim one.
pub fn first_status(stream: &TcpStream) -> u16 {
    let mut line = String::new();
    let read = BufReader::new(stream).read_line(&mut line);
    let status = line.split(' ').nth(1).and_then(|it| it.parse().ok());
    status.unwrap_or_else(|| panic!("no response: {read:?} {line:?}"))
}
