//! Load from many connections of one address, as an ingress sends it. Nothing is retried.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

/// Longer than any wait that a gateway imposes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(150);

/// The length of an uploaded body.
const UPLOAD_BYTES: usize = 900_000;

/// The length of the target app's response to `/big`.
const DOWNLOAD_BYTES: usize = 1_000_000;

/// Concurrent streams that a gateway allows on every h2c connection.
const STREAMS: usize = 16;

/// Idle connections that are opened at a time.
const IDLE_BATCH: usize = 250;

/// The kind of request that clients send to the app of `testing/acceptance/src/bin/target.rs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A POST of a few bytes.
    Small,
    /// A GET that the gateway answers itself.
    Local,
    /// A POST of 900 kB; no two are alike.
    Upload,
    /// A GET of 1 MB; no two are alike.
    Download,
}

/// When a client stops sending.
#[derive(Debug, Clone, Copy)]
pub enum Until {
    Requests(usize),
    Time(Instant),
}

/// Clients that each send their next request as soon as they have a response.
#[derive(Debug, Clone, Copy)]
pub struct Traffic {
    pub gateway: SocketAddr,
    pub clients: usize,
    pub kind: Kind,
    /// Whether clients share h2c connections instead of having an HTTP/1.1 connection each.
    pub http2: bool,
}

/// What the clients saw.
#[derive(Debug, Default)]
pub struct Outcome {
    /// When each successful request ended, and how long it took.
    pub successes: Vec<(Instant, Duration)>,
    /// How often each error occurred.
    pub errors: BTreeMap<String, usize>,
}

/// Open connections that send nothing.
pub struct Idle(Vec<Sender>);

/// A client connection.
pub enum Sender {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(http2::SendRequest<Full<Bytes>>),
}

/// Raises this process's open-files limit, and panics if `connections` do not fit.
pub fn allow_connections(connections: usize) {
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("the limit can be read");
    setrlimit(Resource::RLIMIT_NOFILE, hard, hard).expect("the soft limit can be raised");
    let needed = connections as u64 + 1024;
    assert!(
        hard >= needed,
        "the hard limit of open files is {hard}; raise it to {needed} (`ulimit -Hn`)"
    );
}

impl Traffic {
    /// Connects all clients at once and runs them to their end.
    pub async fn run(self, until: Until) -> Outcome {
        let (mut clients, mut shared) = (JoinSet::new(), None);
        for number in 0..self.clients {
            if self.http2 && number % STREAMS == 0 {
                shared = Some(connect_http2(self.gateway).await);
            }
            let shared = shared.clone();
            clients.spawn(async move {
                let sender = match shared {
                    Some(shared) => shared.map(Sender::Http2),
                    None => connect(self.gateway).await,
                };
                self.client(sender, until).await
            });
        }
        let mut all = Outcome::default();
        for outcome in clients.join_all().await {
            all.add(outcome);
        }
        all
    }

    /// A client ends at the first error of its connection.
    async fn client(self, sender: Result<Sender, String>, until: Until) -> Outcome {
        let mut outcome = Outcome::default();
        let requests = async {
            let mut sender = sender?;
            for sent in 0.. {
                let started = Instant::now();
                match until {
                    Until::Requests(count) if sent >= count => break,
                    Until::Time(end) if started >= end => break,
                    _ => {}
                }
                match sender.send(self.gateway, self.kind).await? {
                    StatusCode::OK => outcome.successes.push((Instant::now(), started.elapsed())),
                    status => *outcome.errors.entry(status.to_string()).or_default() += 1,
                }
            }
            Ok(())
        };
        if let Err(error) = requests.await {
            *outcome.errors.entry(error).or_default() += 1;
        }
        outcome
    }
}

impl Outcome {
    pub fn add(&mut self, other: Self) {
        self.successes.extend(other.successes);
        for (error, count) in other.errors {
            *self.errors.entry(error).or_default() += count;
        }
    }

    pub fn error_count(&self) -> usize {
        self.errors.values().sum()
    }
}

impl Idle {
    /// Opens `count` connections. Every second one has carried a request, like a pooled connection.
    ///
    /// # Errors
    /// The first connection or request that failed.
    pub async fn open(gateway: SocketAddr, count: usize) -> Result<Self, String> {
        let mut all = Vec::new();
        while all.len() < count {
            let batch = (all.len()..count).take(IDLE_BATCH);
            let batch = batch.map(|number| open_idle(gateway, number % 2 == 0));
            for sender in batch.collect::<JoinSet<_>>().join_all().await {
                all.push(sender?);
            }
        }
        Ok(Self(all))
    }

    /// How many of them the gateway has closed.
    pub fn closed(&self) -> usize {
        self.0.iter().filter(|sender| sender.is_closed()).count()
    }
}

async fn open_idle(gateway: SocketAddr, used: bool) -> Result<Sender, String> {
    let mut sender = connect(gateway).await?;
    if used {
        let status = sender.send(gateway, Kind::Local).await?;
        if status != StatusCode::OK {
            return Err(status.to_string());
        }
    }
    Ok(sender)
}

async fn socket(gateway: SocketAddr) -> Result<TokioIo<TcpStream>, String> {
    let stream = TcpStream::connect(gateway).await.map_err(text)?;
    stream.set_nodelay(true).map_err(text)?;
    Ok(TokioIo::new(stream))
}

pub async fn connect(gateway: SocketAddr) -> Result<Sender, String> {
    let handshake = http1::handshake(socket(gateway).await?);
    let (sender, connection) = handshake.await.map_err(text)?;
    tokio::spawn(connection);
    Ok(Sender::Http1(sender))
}

pub async fn connect_http2(gateway: SocketAddr) -> Result<http2::SendRequest<Full<Bytes>>, String> {
    let handshake = http2::handshake(TokioExecutor::new(), socket(gateway).await?);
    let (sender, connection) = handshake.await.map_err(text)?;
    tokio::spawn(connection);
    Ok(sender)
}

impl Sender {
    pub fn is_closed(&self) -> bool {
        match self {
            Self::Http1(sender) => sender.is_closed(),
            Self::Http2(sender) => sender.is_closed(),
        }
    }

    pub async fn request(
        &mut self,
        request: Request<Full<Bytes>>,
    ) -> hyper::Result<Response<Incoming>> {
        match self {
            Self::Http1(sender) => {
                sender.ready().await?;
                sender.send_request(request).await
            }
            Self::Http2(sender) => sender.send_request(request).await,
        }
    }

    /// Sends a request. A successful response must have the right body.
    async fn send(&mut self, gateway: SocketAddr, kind: Kind) -> Result<StatusCode, String> {
        let (request, expected) = request(gateway, kind);
        let exchange = async {
            let (head, body) = self.request(request).await?.into_parts();
            Ok::<_, hyper::Error>((head.status, body.collect().await?.to_bytes()))
        };
        let received = tokio::time::timeout(REQUEST_TIMEOUT, exchange).await;
        let (status, body) = received.map_err(text)?.map_err(text)?;
        let whole = kind != Kind::Download || body.len() == DOWNLOAD_BYTES;
        if status == StatusCode::OK && !(whole && body.starts_with(expected.as_bytes())) {
            return Err("a wrong response body".to_owned());
        }
        Ok(status)
    }
}

/// A request, and how the body of its response begins.
fn request(gateway: SocketAddr, kind: Kind) -> (Request<Full<Bytes>>, String) {
    let unique = format!("{:016x}", fastrand::u64(..));
    let get = |target: &str| Request::get(format!("http://{gateway}{target}"));
    let post = |length: usize| {
        let body = [unique.as_bytes(), &vec![0; length - unique.len()]].concat();
        let builder = Request::post(format!("http://{gateway}/x"));
        (builder, body, format!("took {length} bytes"))
    };
    let (builder, body, expected) = match kind {
        Kind::Small => post(unique.len()),
        Kind::Upload => post(UPLOAD_BYTES),
        Kind::Local => (get("/.well-known/byzantine/policy"), vec![], String::new()),
        Kind::Download => (get(&format!("/big?{unique}")), vec![], unique.clone()),
    };
    let builder = builder.header(header::HOST, gateway.to_string());
    let request = builder.body(Full::new(body.into()));
    (request.expect("the request is valid"), expected)
}

fn text(error: impl std::error::Error) -> String {
    error.to_string()
}
