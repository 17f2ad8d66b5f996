//! A `byz proxy` that a test sends requests through.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::limits::DEADLINE;

pub(crate) struct Proxy {
    pub(crate) child: Child,
    address: String,
}

impl Proxy {
    pub(crate) fn start(command: &mut Command) -> Self {
        // A proxy that waits for an attempt at a dead node to time out misses the deadline.
        command.args(["--listen=127.0.0.1:0", "--timeout=1h"]);
        command.stdout(Stdio::piped());
        let (mut child, mut line) = (command.spawn().unwrap(), String::new());
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        stdout.read_line(&mut line).unwrap();
        let address = line.trim().rsplit('/').next().unwrap().to_owned();
        Self { child, address }
    }

    /// The whole response.
    #[track_caller]
    pub(crate) fn post(&self) -> String {
        self.send("POST", "/pay", None)
    }

    /// The whole response to a request without a body.
    #[track_caller]
    pub(crate) fn send(&self, method: &str, path: &str, key: Option<&str>) -> String {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        let key = key.map(|it| format!("idempotency-key: {it}\r\n"));
        let fields = key.unwrap_or_default() + "host: localhost\r\nconnection: close\r\n";
        let head = format!("{method} {path} HTTP/1.1\r\n{fields}\r\n");
        stream.write_all(head.as_bytes()).unwrap();
        io::read_to_string(stream).unwrap()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        if self.child.try_wait().unwrap().is_none() {
            stop(&mut self.child, Signal::SIGTERM);
        }
    }
}

/// Sends a signal, and returns the exit code.
pub(crate) fn stop(child: &mut Child, signal: Signal) -> Option<i32> {
    kill(Pid::from_raw(child.id().try_into().unwrap()), signal).unwrap();
    child.wait().unwrap().code()
}
