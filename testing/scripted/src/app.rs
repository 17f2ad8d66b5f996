//! What a scripted app is written with. A process is a future, and dropping it is a kill.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::rc::Rc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// Named counters through which a test and its apps signal to each other. They outlive every process.
#[derive(Clone, Default)]
pub struct Faults(Rc<RefCell<BTreeMap<String, u64>>>);

impl Faults {
    /// Sets a fault, or raises its count.
    pub fn add(&self, name: impl Into<String>) {
        *self.0.borrow_mut().entry(name.into()).or_default() += 1;
    }

    pub fn clear(&self, name: &str) {
        self.0.borrow_mut().remove(name);
    }

    pub fn count(&self, name: &str) -> u64 {
        self.0.borrow().get(name).copied().unwrap_or_default()
    }
}

/// One start of an app.
pub struct Process {
    pub replica: u8,
    /// `app.state.type`.
    pub kind: String,
    /// Its data directory, which exists.
    pub directory: PathBuf,
    pub address: SocketAddr,
    pub faults: Faults,
    pub(crate) sigterm: watch::Receiver<bool>,
}

/// Why a server has returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// It got SIGTERM.
    Terminated,
    /// A handler has exited with this code.
    Exit(u8),
}

impl End {
    /// The exit code of an app that has nothing to save.
    pub const fn code(self) -> u8 {
        match self {
            Self::Terminated => 0,
            Self::Exit(code) => code,
        }
    }
}

pub struct Request {
    pub method: String,
    /// With the query.
    pub path: String,
    /// With names in lower case.
    pub headers: BTreeMap<String, String>,
    pub body: Vec<u8>,
    /// How many requests its connection has carried before it.
    pub earlier: usize,
}

impl Request {
    /// Absent from the sidecar's own requests, such as health checks.
    pub fn ordinal(&self) -> Option<u64> {
        Some(self.headers.get("byzantine-ordinal")?.parse().unwrap())
    }
}

/// What a handler writes, and what follows.
pub struct Reply {
    bytes: Vec<u8>,
    closes: bool,
    exit: Option<u8>,
}

impl Reply {
    /// These bytes, whether or not they are HTTP. The connection stays open.
    pub fn raw(bytes: impl Into<Vec<u8>>) -> Self {
        Self {
            bytes: bytes.into(),
            closes: false,
            exit: None,
        }
    }

    /// A response with these header fields and its length.
    pub fn new(status: u16, fields: &[(&str, &str)], body: &[u8]) -> Self {
        let fields = fields
            .iter()
            .map(|(name, value)| format!("{name}: {value}\r\n"));
        let fields = fields.collect::<Vec<_>>().concat();
        let head = format!(
            "HTTP/1.1 {status} \r\n{fields}content-length: {}\r\n\r\n",
            body.len()
        );
        Self::raw([head.as_bytes(), body].concat())
    }

    pub fn json(status: u16, document: &impl serde::Serialize) -> Self {
        Self::new(status, &[], &serde_json::to_vec(document).unwrap())
    }

    /// Closes the connection without a response.
    pub fn dropped() -> Self {
        Self::raw([]).then_close()
    }

    /// Ends the process without a response.
    pub fn crash() -> Self {
        Self::raw([]).then_exit(1)
    }

    #[must_use]
    pub fn then_close(self) -> Self {
        Self {
            closes: true,
            ..self
        }
    }

    #[must_use]
    pub fn then_exit(self, code: u8) -> Self {
        Self {
            exit: Some(code),
            ..self
        }
    }
}

impl Process {
    /// Whether the fault `name` is set for all replicas, or `name-REPLICA` for this one.
    pub fn has(&self, name: &str) -> bool {
        self.faults.count(name) + self.faults.count(&self.own(name)) > 0
    }

    /// `name-REPLICA`.
    pub fn own(&self, name: &str) -> String {
        format!("{name}-{}", self.replica)
    }

    /// Returns once the process has got SIGTERM.
    pub async fn terminated(&self) {
        self.sigterm
            .clone()
            .wait_for(|is_sent| *is_sent)
            .await
            .unwrap();
    }

    /// For a server that handles its connections by itself.
    pub async fn listen(&self) -> TcpListener {
        TcpListener::bind(self.address).await.unwrap()
    }

    /// Serves one connection at a time, so a handler that waits blocks the whole app.
    pub async fn serve(&self, handler: impl AsyncFn(Request) -> Reply) -> End {
        self.serve_at_most(1, handler).await
    }

    /// Serves this many connections at a time.
    pub async fn serve_at_most(
        &self,
        threads: usize,
        handler: impl AsyncFn(Request) -> Reply,
    ) -> End {
        let (listener, mut connections) = (self.listen().await, FuturesUnordered::new());
        loop {
            tokio::select! {
                biased;
                () = self.terminated() => return End::Terminated,
                Some(exit) = connections.next() => if let Some(code) = exit {
                    return End::Exit(code);
                },
                Ok((stream, _)) = listener.accept(), if connections.len() < threads => {
                    connections.push(converse(stream, &handler));
                }
            }
        }
    }
}

/// Returns the exit code if a handler exits.
async fn converse(mut stream: TcpStream, handler: &impl AsyncFn(Request) -> Reply) -> Option<u8> {
    stream.set_nodelay(true).ok()?;
    let (mut received, mut earlier) = (Vec::new(), 0);
    loop {
        let Some(request) = take_request(&mut received, earlier).ok()? else {
            received.reserve(64 << 10);
            stream
                .read_buf(&mut received)
                .await
                .ok()
                .filter(|length| *length > 0)?;
            continue;
        };
        let reply = handler(request).await;
        let is_written = stream.write_all(&reply.bytes).await.is_ok();
        if reply.closes || reply.exit.is_some() || !is_written {
            return reply.exit;
        }
        earlier += 1;
    }
}

/// Removes the first request from `received`, if it is complete.
fn take_request(
    received: &mut Vec<u8>,
    earlier: usize,
) -> Result<Option<Request>, httparse::Error> {
    let mut fields = [httparse::EMPTY_HEADER; 128];
    let mut head = httparse::Request::new(&mut fields);
    let httparse::Status::Complete(start) = head.parse(received)? else {
        return Ok(None);
    };
    let text = |field: &httparse::Header<'_>| {
        (
            field.name.to_lowercase(),
            String::from_utf8_lossy(field.value).into_owned(),
        )
    };
    let headers: BTreeMap<_, _> = head.headers.iter().map(text).collect();
    let length = headers
        .get("content-length")
        .map_or(0, |length| length.parse().unwrap());
    let Some(body) = received.get(start..start + length) else {
        return Ok(None);
    };
    let (method, path) = (
        head.method.unwrap().to_owned(),
        head.path.unwrap().to_owned(),
    );
    let request = Request {
        method,
        path,
        headers,
        body: body.to_vec(),
        earlier,
    };
    received.drain(..start + length);
    Ok(Some(request))
}
