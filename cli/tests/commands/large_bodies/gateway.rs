//! Gateways of one log with real proofs. They echo a request's body, or make one for `/make/LENGTH`.

use std::fmt::Write as _;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use byzantine_proof::tree::consistency_path;
use byzantine_proof::{IdempotencyKey, encode_header};

use crate::service::{Exchange, Log, membership, transfer};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Behavior {
    Correct,
    /// Sends the body in the `deflate` coding.
    Compresses,
    /// Changes the last byte.
    Tampers,
    /// Sends a valid proof, and a body without end.
    Floods,
    /// Sends half of the body, and then nothing.
    Stalls,
    /// Reports a limit of 1,000 bytes, but has none.
    ClaimsLimit,
    /// Never responds to a request.
    Silent,
    /// Does not know the tree of the first two requests for a consistency proof.
    Lags,
}

/// Requests for consistency proofs at the gateway that lags.
static LAGGED: AtomicUsize = AtomicUsize::new(0);

pub(crate) struct Gateway {
    pub(crate) url: String,
    requests: Arc<AtomicUsize>,
}

#[derive(Clone)]
pub(crate) struct Service(Arc<Mutex<Log>>);

/// Bytes whose period divides no buffer size.
pub(crate) fn pattern(length: usize) -> Vec<u8> {
    let mut bytes = (0..=250).collect::<Vec<u8>>().repeat(length / 251 + 1);
    bytes.truncate(length);
    bytes
}

impl Gateway {
    /// How many requests it has got, other than for its own pages.
    pub(crate) fn requests(&self) -> usize {
        self.requests.load(Relaxed)
    }
}

impl Service {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Mutex::new(Log::new(membership(4, 1, 3), 0))))
    }

    pub(crate) fn gateway(&self, behavior: Behavior) -> Gateway {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let requests = Arc::new(AtomicUsize::new(0));
        let (service, count) = (self.clone(), Arc::clone(&requests));
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (service, count) = (service.clone(), Arc::clone(&count));
                std::thread::spawn(move || service.serve(&stream, behavior, &count));
            }
        });
        Gateway { url, requests }
    }

    fn serve(
        &self,
        mut stream: &TcpStream,
        behavior: Behavior,
        count: &AtomicUsize,
    ) -> io::Result<()> {
        let (mut reader, mut head) = (BufReader::new(stream), String::new());
        while reader.read_line(&mut head)? > 2 {}
        let head: &'static str = head.leak();
        let path = head.split(' ').nth(1).unwrap_or_default();
        if let Some(page) = path.strip_prefix("/.well-known/byzantine/") {
            let lags = behavior == Behavior::Lags && page.starts_with("consistency/");
            if lags && LAGGED.fetch_add(1, Relaxed) < 2 {
                return write!(
                    stream,
                    "HTTP/1.1 404 Not Found\r\nconnection: close\r\n\r\n"
                );
            }
            let text = self.page(page, behavior);
            return write!(stream, "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{text}");
        }
        count.fetch_add(1, Relaxed);
        let exchange = exchange(head, &mut reader)?;
        if behavior != Behavior::Silent {
            let proof = self.0.lock().unwrap().answer(&exchange, &[0, 1, 2]);
            let proof = encode_header(&proof.to_text());
            write!(
                stream,
                "HTTP/1.1 200 OK\r\nconnection: close\r\nbyzantine-proof: {proof}\r\n"
            )?;
            send(stream, exchange.body, behavior)?;
        }
        if matches!(behavior, Behavior::Stalls | Behavior::Silent) {
            io::copy(&mut reader, &mut io::sink())?;
        }
        Ok(())
    }

    fn page(&self, page: &str, behavior: Behavior) -> String {
        let Some(sizes) = page.strip_prefix("consistency/") else {
            let limit = if behavior == Behavior::ClaimsLimit {
                1000
            } else {
                1 << 30
            };
            return format!(r#"{{"maxBodyBytes":{limit}}}"#);
        };
        let ((old, new), log) = (sizes.split_once('/').unwrap(), self.0.lock().unwrap());
        let node = |level, index| log.node(level, index);
        let path = consistency_path(old.parse().unwrap(), new.parse().unwrap(), node);
        path.unwrap().iter().fold(String::new(), |mut text, it| {
            writeln!(text, "{}", it.to_base64()).unwrap();
            text
        })
    }
}

fn exchange(head: &'static str, reader: &mut BufReader<&TcpStream>) -> io::Result<Exchange> {
    let words: Vec<&str> = head.splitn(3, ' ').collect();
    let fields = || head.lines().filter_map(|line| line.split_once(": "));
    let field = |name| fields().find(|it| it.0 == name).map(|it| it.1);
    let mut request_body = vec![0; field("content-length").map_or(0, |it| it.parse().unwrap())];
    reader.read_exact(&mut request_body)?;
    let made = words[1].strip_prefix("/make/");
    let key = IdempotencyKey::parse(field("idempotency-key").unwrap()).unwrap();
    Ok(Exchange {
        method: words[0],
        path: words[1],
        key: key.as_str().to_owned().leak(),
        request_headers: fields().map(|(name, value)| (name, value.into())).collect(),
        status: 200,
        fields: Vec::new(),
        body: made.map_or_else(|| request_body.clone(), |it| pattern(it.parse().unwrap())),
        request_body,
        ..transfer()
    })
}

/// Sends the rest of the head, and the body.
fn send(mut stream: &TcpStream, mut body: Vec<u8>, behavior: Behavior) -> io::Result<()> {
    match behavior {
        Behavior::Floods => {
            stream.write_all(b"\r\n")?;
            loop {
                stream.write_all(&body)?;
            }
        }
        Behavior::Compresses => {
            stream.write_all(b"content-encoding: deflate\r\n\r\n")?;
            // Stored blocks (RFC 1951 §3.2.4).
            for block in body.chunks(60_000) {
                let length = u16::try_from(block.len()).unwrap();
                stream.write_all(
                    &[
                        &[0][..],
                        &length.to_le_bytes(),
                        &(!length).to_le_bytes(),
                        block,
                    ]
                    .concat(),
                )?;
            }
            return stream.write_all(&[1, 0, 0, 0xff, 0xff]);
        }
        Behavior::Tampers => *body.last_mut().unwrap() ^= 1,
        _ => {}
    }
    write!(stream, "content-length: {}\r\n\r\n", body.len())?;
    let share = if behavior == Behavior::Stalls { 2 } else { 1 };
    stream.write_all(&body[..body.len() / share])
}
