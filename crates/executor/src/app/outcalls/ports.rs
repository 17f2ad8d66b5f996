//! The upstreams' ports, each on 127.0.0.1 and on its upstream's own address. Each connection carries one outcall.

use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, Shutdown, SocketAddr};
use std::os::fd::AsFd as _;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::error::SidecarError;
use byzantine_base::message::outcall::{
    OUTCALL_BODY_BYTES, OUTCALL_HEAD_BYTES, OutcallRequest, OutcallResponse, RESPONSE_START,
};
use byzantine_base::runtime::tasks::lock;
use byzantine_base::runtime::worker::Worker;
use byzantine_config::Upstream;
use byzantine_status::OutcallOutcome;
use http_body_util::{BodyExt as _, Empty, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use socket2::SockRef;
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio::time::{sleep, timeout};

/// Connections at a time, at all ports together. Further ones wait to be accepted.
const CONNECTIONS: usize = 64;

/// Refusals that are kept while nobody takes them.
const HELD_REFUSALS: usize = 16;

/// The pause between the bytes that keep an app's read timeout from expiring.
const DRIP: Duration = Duration::from_secs(2);

/// How long an app may take to send its request, and again to read the response.
const TRANSFER_TIMEOUT: Duration = Duration::from_mins(5);

/// How long the rest of a refused request is read, so that closing does not reset the connection.
const LINGER: Duration = Duration::from_secs(1);

/// After an error of a listener, such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// They listen from before the app's start until they are dropped.
pub struct Ports {
    shared: Arc<Shared>,
    listeners: Arc<[std::net::TcpListener]>,
    _worker: Worker,
}

struct Shared {
    /// Closed between the app's requests.
    desk: Mutex<Option<mpsc::Sender<Asked>>>,
    refusals: Mutex<Refusals>,
    room: Arc<Semaphore>,
    /// The accepted connections that lack their response.
    unanswered: AtomicU64,
}

enum Refusals {
    /// The first ones, until somebody takes them.
    Held(Vec<Refusal>),
    Reported(Box<dyn Fn(Refusal) + Send>),
}

/// An outcall that a port has answered by itself.
pub(crate) struct Refusal {
    pub(crate) upstream: String,
    pub(crate) outcome: OutcallOutcome,
    /// Absent if it was invalid or too large.
    pub(crate) request: Option<Arc<OutcallRequest>>,
}

/// Takes the outcalls, in the order of their arrival, while it exists.
pub(crate) struct Desk(mpsc::Receiver<Asked>);

/// An outcall that waits for its response. It gets the 504 if it is dropped.
pub(crate) struct Asked {
    pub(crate) request: Arc<OutcallRequest>,
    /// That of its upstream.
    pub(crate) timeout: Duration,
    pub(super) arrived: Instant,
    socket: std::net::TcpStream,
    reply: oneshot::Sender<OutcallResponse>,
}

impl Ports {
    /// `None` without upstreams.
    pub fn open(upstreams: &[Upstream]) -> Result<Option<Self>, SidecarError> {
        if upstreams.is_empty() {
            return Ok(None);
        }
        let shared = Arc::new(Shared {
            desk: Mutex::default(),
            refusals: Mutex::new(Refusals::Held(Vec::new())),
            room: Arc::new(Semaphore::new(CONNECTIONS)),
            unanswered: AtomicU64::new(0),
        });
        let (mut listeners, mut tasks) = (Vec::new(), Vec::new());
        let first = upstreams.iter().map(|it| (it, Ipv4Addr::LOCALHOST));
        for (upstream, host) in first.chain(upstreams.iter().zip(Upstream::hosts()).skip(1)) {
            let address = SocketAddr::from((host, upstream.port));
            let bound = std::net::TcpListener::bind(address).and_then(|listener| {
                listener.set_nonblocking(true)?;
                Ok((listener.try_clone()?, listener))
            });
            let (kept, listener) = bound.map_err(|source| SidecarError::Listen {
                address,
                purpose: "outcalls",
                source,
            })?;
            listeners.push(kept);
            tasks.push(Arc::clone(&shared).serve(listener, upstream.clone()));
        }
        let all = async { drop(tasks.into_iter().collect::<JoinSet<_>>().join_all().await) };
        Ok(Some(Self {
            shared,
            listeners: listeners.into(),
            _worker: Worker::spawn("outcalls", all)?,
        }))
    }

    /// Returns a function that tells whether an outcall of the app lacks its response.
    pub(crate) fn watch(&self) -> impl Fn() -> bool + use<> {
        let (shared, listeners) = (Arc::clone(&self.shared), Arc::downgrade(&self.listeners));
        move || {
            let listeners = listeners.upgrade().unwrap_or_default();
            let watched = |it| PollFd::new(std::net::TcpListener::as_fd(it), PollFlags::POLLIN);
            let mut watched: Vec<_> = listeners.iter().map(watched).collect();
            let is_knocking = poll(&mut watched, PollTimeout::ZERO).is_ok_and(|ready| ready > 0);
            is_knocking || shared.unanswered.load(SeqCst) > 0
        }
    }

    pub(crate) fn open_desk(&self) -> Desk {
        let (sender, receiver) = mpsc::channel(CONNECTIONS);
        *lock(&self.shared.desk) = Some(sender);
        Desk(receiver)
    }

    /// The refusals since the last look, unless they are reported.
    pub(crate) fn take_refusals(&self) -> Vec<Refusal> {
        match &mut *lock(&self.shared.refusals) {
            Refusals::Held(held) => std::mem::take(held),
            Refusals::Reported(_) => Vec::new(),
        }
    }

    /// Passes on the refusals so far, and all later ones.
    pub(super) fn report_to(&self, report: impl Fn(Refusal) + Send + 'static) {
        let mut refusals = lock(&self.shared.refusals);
        if let Refusals::Held(held) = &mut *refusals {
            held.drain(..).for_each(&report);
        }
        *refusals = Refusals::Reported(Box::new(report));
    }
}

/// The worker ends in the background, and the ports must be free at once.
impl Drop for Ports {
    fn drop(&mut self) {
        for listener in &*self.listeners {
            let _ = SockRef::from(listener).shutdown(Shutdown::Both);
        }
    }
}

impl Desk {
    pub(crate) async fn next(&mut self) -> Asked {
        match self.0.recv().await {
            Some(asked) => asked,
            // The desk of a later request has replaced this one.
            None => std::future::pending().await,
        }
    }

    /// Gives each outcall the 504, and never returns.
    pub(super) async fn fail_all(&mut self) {
        loop {
            drop(self.next().await);
        }
    }

    /// Whether another outcall waits.
    pub(crate) fn has_more(&self) -> bool {
        !self.0.is_empty()
    }
}

impl Asked {
    pub(crate) fn respond(self, response: OutcallResponse) {
        // The connection's task ends only with the worker.
        let _ = self.reply.send(response);
    }

    /// Whether the app has closed the connection. It asks the kernel, since an app that closes it and
    /// responds at once would overtake the worker.
    pub(super) fn is_closed(&self) -> bool {
        match self.socket.peek(&mut [0]) {
            Ok(length) => length == 0,
            Err(error) => error.kind() != io::ErrorKind::WouldBlock,
        }
    }
}

impl Shared {
    async fn serve(self: Arc<Self>, listener: std::net::TcpListener, upstream: Upstream) {
        let Ok(listener) = TcpListener::from_std(listener) else {
            return tracing::error!(upstream.name, "cannot take outcalls; restart this replica");
        };
        loop {
            // A connection is counted before it leaves the listener's queue, so that it is never missed.
            let accepted = std::future::poll_fn(|context| {
                self.unanswered.fetch_add(1, SeqCst);
                let polled = listener.poll_accept(context);
                let is_missing = !matches!(polled, Poll::Ready(Ok(_)));
                self.unanswered.fetch_sub(is_missing.into(), SeqCst);
                polled
            });
            let Ok((mut stream, _)) = accepted.await else {
                sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let place = Arc::clone(&self.room).acquire_owned().await;
            let (shared, upstream) = (Arc::clone(&self), upstream.clone());
            tokio::spawn(async move {
                // After an error the app sees the connection fail.
                let _ = shared.converse(&mut stream, &upstream).await;
                let _ = stream.shutdown().await;
                shared.unanswered.fetch_sub(1, SeqCst);
                let _ = timeout(LINGER, tokio::io::copy(&mut stream, &mut tokio::io::sink())).await;
                drop(place);
            });
        }
    }

    async fn converse(&self, stream: &mut TcpStream, upstream: &Upstream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let mut start = RESPONSE_START;
        let (head, body) = match timeout(TRANSFER_TIMEOUT, read(stream)).await? {
            Ok(request) => request,
            Err(Unread::Incomplete) => return Ok(()),
            Err(Unread::Invalid) => {
                self.refuse(upstream, OutcallOutcome::Refused, None);
                return Ok(());
            }
        };
        let response = if let Some(body) = body {
            let request = Arc::new(OutcallRequest::new(&upstream.name, &head, body));
            self.ask(request, upstream, stream, &mut start).await?
        } else {
            self.refuse(upstream, OutcallOutcome::Refused, None);
            OutcallResponse::too_large()
        };
        let message = [start, &response.rest(head.method.as_str())].concat();
        timeout(TRANSFER_TIMEOUT, stream.write_all(&message)).await?
    }

    /// Waits for the response, and meanwhile sends the bytes of `start` one by one.
    async fn ask(
        &self,
        request: Arc<OutcallRequest>,
        upstream: &Upstream,
        stream: &mut TcpStream,
        start: &mut &[u8],
    ) -> io::Result<OutcallResponse> {
        let (reply, mut replied) = oneshot::channel();
        let asked = Asked {
            request: Arc::clone(&request),
            timeout: upstream.timeout,
            arrived: Instant::now(),
            socket: stream.as_fd().try_clone_to_owned()?.into(),
            reply,
        };
        let desk = lock(&self.desk).clone();
        if desk.is_none_or(|it| it.try_send(asked).is_err()) {
            self.refuse(upstream, OutcallOutcome::NotCalling, Some(request));
            return Ok(OutcallResponse::not_calling());
        }
        loop {
            if let Ok(reply) = timeout(DRIP, &mut replied).await {
                return Ok(reply.unwrap_or_else(|_| OutcallResponse::unrecorded()));
            }
            if let Some((byte, rest)) = start.split_first() {
                // The desk notices an app that has hung up.
                let _ = stream.write_all(&[*byte]).await;
                *start = rest;
            }
        }
    }

    fn refuse(
        &self,
        upstream: &Upstream,
        outcome: OutcallOutcome,
        request: Option<Arc<OutcallRequest>>,
    ) {
        let refusal = Refusal {
            upstream: upstream.name.clone(),
            outcome,
            request,
        };
        match &mut *lock(&self.refusals) {
            Refusals::Held(held) if held.len() < HELD_REFUSALS => held.push(refusal),
            Refusals::Held(_) => {}
            Refusals::Reported(report) => report(refusal),
        }
    }
}

enum Unread {
    /// The HTTP library has responded with a 4xx.
    Invalid,
    Incomplete,
}

/// Reads one request. Its body is absent if that is too long. The library cannot send a status line in
/// pieces, so it writes no response.
async fn read(stream: &mut TcpStream) -> Result<(http::request::Parts, Option<Bytes>), Unread> {
    let (sender, mut heads) = mpsc::channel(1);
    let service = service_fn(|request: http::Request<Incoming>| {
        let _ = sender.try_send(request);
        std::future::pending::<Result<http::Response<Empty<Bytes>>, Infallible>>()
    });
    let mut builder = hyper::server::conn::http1::Builder::new();
    builder.half_close(true).max_buf_size(OUTCALL_HEAD_BYTES);
    let connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    let request = async {
        let (head, body) = heads.recv().await.ok_or(Unread::Incomplete)?.into_parts();
        match Limited::new(body, OUTCALL_BODY_BYTES).collect().await {
            Ok(body) => Ok((head, Some(body.to_bytes()))),
            Err(error) if error.is::<LengthLimitError>() => Ok((head, None)),
            Err(_) => Err(Unread::Incomplete),
        }
    };
    tokio::select! {
        request = request => request,
        ended = connection => match ended {
            Err(error) if error.is_parse() => Err(Unread::Invalid),
            _ => Err(Unread::Incomplete),
        },
    }
}
