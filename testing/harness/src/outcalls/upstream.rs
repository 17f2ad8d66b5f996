//! A payment provider on loopback, which counts its calls and can hold their responses.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};

use serde_json::{Value, json};

use crate::eventually::eventually;

/// Responds to its n-th call with 201 and `{"id": "receipt-n", "padding": "..."}`.
#[derive(Clone)]
pub struct Upstream {
    address: SocketAddr,
    shared: Arc<(Mutex<State>, Condvar)>,
}

/// A call that has arrived.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Charge {
    pub authorization: String,
    pub body: Value,
}

#[derive(Default)]
struct State {
    charges: Vec<Charge>,
    /// The number of the last call that gets its response at once.
    holds_after: Option<usize>,
}

impl Upstream {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let upstream = Self {
            address: listener.local_addr().expect("it is bound"),
            shared: Arc::default(),
        };
        let server = upstream.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let server = server.clone();
                std::thread::spawn(move || server.serve(&stream));
            }
        });
        upstream
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Includes those whose responses are held.
    pub fn charges(&self) -> Vec<Charge> {
        self.state().charges.clone()
    }

    pub fn count(&self) -> usize {
        self.state().charges.len()
    }

    /// Waits until at least so many calls have arrived.
    pub async fn reached(&self, count: usize) {
        let what = format!("the upstream has {count} calls");
        eventually(&what, async || (self.count() >= count).then_some(())).await;
    }

    /// No call gets a response until [`Upstream::release`].
    pub fn hold(&self) {
        self.hold_after(0);
    }

    /// The same for the calls after the first `count`.
    pub fn hold_after(&self, count: usize) {
        self.state().holds_after = Some(count);
        self.shared.1.notify_all();
    }

    pub fn release(&self) {
        self.state().holds_after = None;
        self.shared.1.notify_all();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.shared.0.lock().expect("no holder panics")
    }

    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        let charge = read(stream)?;
        let padding = serde_json::from_value(charge.body["padding"].clone()).unwrap_or(0);
        let mut state = self.state();
        state.charges.push(charge);
        let number = state.charges.len();
        let is_held = |it: &mut State| it.holds_after.is_some_and(|last| number > last);
        drop(self.shared.1.wait_while(state, is_held));
        let id = format!("receipt-{number}");
        let body = json!({"id": id, "padding": "x".repeat(padding)}).to_string();
        let head = "HTTP/1.1 201 Created\r\nconnection: close\r\ncontent-length";
        stream.write_all(format!("{head}: {}\r\n\r\n{body}", body.len()).as_bytes())
    }
}

fn read(stream: &TcpStream) -> io::Result<Charge> {
    let (mut reader, mut charge, mut length) = (BufReader::new(stream), Charge::default(), 0);
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let (name, value) = line.split_once(':').unwrap_or((&line, ""));
        match &*name.to_lowercase() {
            "authorization" => value.trim().clone_into(&mut charge.authorization),
            "content-length" => length = value.trim().parse().map_err(io::Error::other)?,
            "\r\n" => break,
            _ => {}
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    charge.body = serde_json::from_slice(&body).unwrap_or_default();
    Ok(charge)
}
