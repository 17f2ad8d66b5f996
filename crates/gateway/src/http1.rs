//! One HTTP/1.1 connection, a request at a time.
//!
//! The HTTP library and its buffers exist only while an admitted request is served. An idle
//! connection holds no buffer, and one that waits for admission holds only what was read with its
//! head. The rest stays in the socket, where TCP slows the client down.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use byzantine_base::message::problem::PROBLEM_MEDIA_TYPE;
use byzantine_base::runtime::connection_limit::Visitor;
use http::Request;
use http_body_util::Either;
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use super::Gateway;
use super::admission::{self, Admission};
use super::body::DISCARD_TIMEOUT;
use super::budget::{Charge, Exhausted};
use super::strict_http1::Violation;
use super::strict_http1::{MAX_FIELDS, MAX_HEAD_BYTES};
use super::strict_http1::{Next, READ_BYTES, Screened};
use super::unordered::Endless;

/// From the first byte of a head to its end.
const HEAD_TIMEOUT: Duration = Duration::from_secs(10);

/// The most that is held while a head is read.
const HELD_BYTES: usize = MAX_HEAD_BYTES + 2 * READ_BYTES;

/// How long a stopping gateway waits for a request that may already be on its way.
const STOP_GRACE: Duration = Duration::from_millis(50);

/// How long a client may take to receive the refusal of a request that was not admitted.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);

/// A client's connection.
pub(super) struct Connection {
    pub(super) gateway: Arc<Gateway>,
    pub(super) stream: Screened<TcpStream>,
    pub(super) visitor: Visitor,
    /// Becomes true when the gateway stops, which then waits until all receivers are dropped.
    pub(super) stopping: watch::Receiver<bool>,
}

/// How HTTP/1.1 ended on a connection.
#[derive(PartialEq, Eq)]
pub(super) enum End {
    Closed,
    /// The client started with the HTTP/2 preface.
    Http2,
}

impl Connection {
    /// Serves requests until the connection ends.
    pub(super) async fn serve_http1(&mut self) -> End {
        if let Ok(end) = self.serve_requests().await {
            return end;
        }
        Box::pin(self.refuse()).await;
        End::Closed
    }

    async fn serve_requests(&mut self) -> Result<End, Exhausted> {
        while self.stream.held_bytes() > 0 || self.is_readable().await {
            // Boxed, so that an idle connection does not hold its state.
            if let Some(end) = Box::pin(self.serve_next()).await? {
                return Ok(end);
            }
        }
        Ok(End::Closed)
    }

    /// Serves one request; `None` if another may follow.
    async fn serve_next(&mut self) -> Result<Option<End>, Exhausted> {
        let mut held = self.gateway.memory.queued.open(&self.visitor);
        let size = match self.read_head(&mut held).await? {
            Some(Next::Request(size)) => size,
            Some(Next::Http2) => return Ok(Some(End::Http2)),
            None => return Ok(Some(End::Closed)),
        };
        let admission = self.gateway.memory.admit(&self.visitor, size).await?;
        drop(held);
        let reusable = Box::pin(self.exchange(admission)).await;
        if !reusable && self.stream.is_within_body() {
            // Closing with unread input would reset the connection before the client has read.
            let _ = timeout(DISCARD_TIMEOUT, self.stream.discard_all()).await;
        }
        Ok((!reusable).then_some(End::Closed))
    }

    /// Waits for a byte without reading it; false if none will come.
    async fn is_readable(&mut self) -> bool {
        let stopped = async {
            // An error means that the server is gone.
            let _ = self.stopping.wait_for(|stopping| *stopping).await;
            Box::pin(tokio::time::sleep(STOP_GRACE)).await;
        };
        let mut byte = [0];
        tokio::select! {
            biased;
            peeked = self.stream.inner().peek(&mut byte) => matches!(peeked, Ok(1..)),
            () = stopped => false,
        }
    }

    /// Reads until a head is complete or refused; `None` if the connection ends first.
    async fn read_head(&mut self, held: &mut Charge) -> Result<Option<Next>, Exhausted> {
        let started = Instant::now();
        // With nothing held, the caller has already waited for the first byte.
        let mut readable = self.stream.held_bytes() == 0;
        loop {
            if !readable {
                held.set(self.stream.held_bytes());
                if let Some(next) = self.stream.next() {
                    return Ok(Some(next));
                }
                let deadline = admission::deadline(started, HEAD_TIMEOUT, held);
                match timeout_at(deadline, self.is_readable()).await {
                    Ok(true) => {}
                    Ok(false) => return Ok(None),
                    Err(_) => return Ok(Some(self.stream.refuse(Violation::Slow))),
                }
            }
            let remaining = HELD_BYTES.saturating_sub(self.stream.held_bytes());
            held.grow(READ_BYTES, remaining.max(READ_BYTES)).await?;
            if !matches!(self.stream.fill().await, Ok(true)) {
                return Ok(None);
            }
            readable = false;
        }
    }

    /// Lets the HTTP library serve the request whose head is held; whether another may follow.
    async fn exchange(&mut self, admission: Admission) -> bool {
        let (gateway, visitor, admission) = (&self.gateway, &self.visitor, Arc::new(admission));
        let is_endless = &self.stream.watch_for_end();
        let service = service_fn(|request: Request<Incoming>| {
            let request = request.map(Either::Left);
            let admission = Arc::clone(&admission);
            async move {
                let response = gateway.handle(request, visitor, admission).await;
                let endless = response.extensions().get::<Endless>();
                is_endless.store(endless.is_some(), Ordering::Relaxed);
                Ok::<_, Infallible>(response)
            }
        });
        let served = Builder::new()
            // Only complete heads reach the parser.
            .header_read_timeout(None)
            // The screen ends the stream after each request.
            .half_close(true)
            .max_headers(MAX_FIELDS + 1)
            .max_buf_size(MAX_HEAD_BYTES + 1024)
            .serve_connection(TokioIo::new(&mut self.stream), service);
        if let Err(error) = served.await {
            tracing::debug!(%error, "a client's connection ended early");
            return false;
        }
        self.stream.resume()
    }

    /// Sends 503 without the HTTP library, for whose buffers there is no memory.
    async fn refuse(&mut self) {
        self.gateway.count_overload();
        let body = admission::overloaded().to_json();
        let head = format!(
            "HTTP/1.1 503 Service Unavailable\r\ncontent-type: {PROBLEM_MEDIA_TYPE}\r\n\
             cache-control: no-store\r\nretry-after: 1\r\nconnection: close\r\n\
             content-length: {}\r\n\r\n",
            body.len()
        );
        let response = [head.as_bytes(), body.as_ref()].concat();
        let sent = async {
            self.stream.write_all(&response).await?;
            self.stream.shutdown().await?;
            // Closing with unread input would reset the connection before the client has read.
            self.stream.discard_all().await
        };
        // The connection is closed either way.
        let _ = timeout(REFUSAL_TIMEOUT, sent).await;
    }
}
