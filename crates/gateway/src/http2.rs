//! One h2c connection.
//!
//! The library has already parsed a stream's head when the gateway sees it, so the request is
//! charged for that while it waits for admission. Flow control holds back the rest of its body.

use std::future::{pending, poll_fn};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::config::limits::{CLIENT_STREAMS, NARROW_STREAMS};
use byzantine_base::runtime::connection_limit::Visitor;
use h2::server::{Builder, SendResponse};
use h2::{Ping, PingPong, RecvStream};
use http::{HeaderValue, Request, Response, StatusCode, header};
use http_body_util::{Either, Full};
use hyper::body::Body as _;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::admission::RequestSize;
use super::budget::{Charge, Exhausted};
use super::http1::Connection;
use super::http2_body::{Feeder, Http2Body};
use super::http2_input::{Input, Turns};
use super::strict_http1::Screened;
use super::strict_http1::{MAX_FIELDS, MAX_HEAD_BYTES};
use super::{Gateway, RETRY_SECONDS, ReplyBody, http2_response};

/// What a client may send on a stream before the gateway has read it: the protocol's default.
const WINDOW_BYTES: u32 = 65_535;

/// What a stream that waits for admission takes besides its head and its body.
const STREAM_OVERHEAD: usize = 3 << 10;

/// The HTTP/1.1 head limits as HTTP/2 counts them: 32 extra bytes for each field, including the four
/// pseudo-header fields (RFC 9113 §6.5.2).
#[allow(clippy::cast_possible_truncation, reason = "about 100,000")]
const HEADER_LIST_BYTES: u32 = (MAX_HEAD_BYTES + 32 * (MAX_FIELDS + 4)) as u32;

/// Streams that a peer may reset before they are accepted, without losing its connection
/// (CVE-2023-44487).
const MAX_RESET_STREAMS: usize = 32;

/// Streams that a peer may make us reset (CVE-2025-8671). This is the library's default. It
/// includes the streams that a correct client opens beyond the limit before it has our SETTINGS.
const MAX_LOCAL_RESETS: usize = 1024;

/// What the library may spend on tiny DATA frames. Its default grows with the number of streams.
const FRAME_OVERHEAD_BYTES: usize = 512 << 10;

/// How often an h2c peer is pinged, and how long it may take to answer.
const PING_INTERVAL: Duration = Duration::from_secs(20);

/// The streams of one connection.
struct Streams {
    gateway: Arc<Gateway>,
    visitor: Visitor,
    connection: h2::server::Connection<Input<Screened<TcpStream>>, Bytes>,
    turns: Turns,
    /// The request bodies that are still arriving.
    feeders: Vec<Feeder>,
}

/// Serves streams until the connection ends. It gets fewer if `wide` has no permit left.
pub(super) async fn serve(client: Connection, wide: &Semaphore) -> Result<(), h2::Error> {
    let permit = wide.try_acquire();
    let most = permit.as_ref().map_or(NARROW_STREAMS, |_| CLIENT_STREAMS);
    let heads = &client.gateway.memory.split_heads;
    let stream = Input::new(client.stream, heads, &client.visitor);
    let turns = stream.turns();
    let (mut connection, mut stopping) = (builder(most).handshake(stream).await?, client.stopping);
    let unresponsive = unresponsive(connection.ping_pong());
    tokio::pin!(unresponsive);
    let mut streams = Streams {
        gateway: client.gateway,
        visitor: client.visitor,
        connection,
        turns,
        feeders: Vec::new(),
    };
    let mut closing = false;
    loop {
        // An error means that the server is gone.
        let stopped = async { drop(stopping.wait_for(|stopping| *stopping).await) };
        tokio::select! {
            ended = poll_fn(|context| streams.poll(context)) => return ended,
            () = &mut unresponsive => return Ok(()),
            () = stopped, if !closing => {
                closing = true;
                streams.connection.graceful_shutdown();
            }
        }
    }
}

/// Resolves when the client has not answered a ping.
async fn unresponsive(pings: Option<PingPong>) {
    let Some(mut pings) = pings else {
        return pending().await;
    };
    loop {
        sleep(PING_INTERVAL).await;
        let answered = timeout(PING_INTERVAL, pings.ping(Ping::opaque())).await;
        if !matches!(answered, Ok(Ok(_))) {
            return;
        }
    }
}

impl Streams {
    /// Drives the connection. Whatever it reads is charged or dropped before this returns.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Result<(), h2::Error>> {
        loop {
            let accepted = self.connection.poll_accept(context);
            self.feeders.retain(Feeder::feed);
            if accepted.is_pending() {
                self.turns.end();
            }
            match ready!(accepted).transpose()? {
                Some((request, sender)) => self.start(request, sender),
                None => return Poll::Ready(Ok(())),
            }
        }
    }

    /// Starts a stream's task, or refuses it if there is no memory in which it could wait.
    fn start(&mut self, request: Request<RecvStream>, mut sender: SendResponse<Bytes>) {
        let (head, stream) = request.into_parts();
        let length = head.headers.get(header::CONTENT_LENGTH);
        let length = length.and_then(|length| length.to_str().ok()?.parse().ok());
        let (body, feeder) = Http2Body::new(stream, length);
        let request = Request::from_parts(head, body);
        let size = size(&request);
        let bytes = STREAM_OVERHEAD + size.parsed_bytes() + window(size);
        let (gateway, visitor) = (Arc::clone(&self.gateway), self.visitor.clone());
        let Ok(queued) = gateway.memory.queued.try_charge(&visitor, bytes) else {
            gateway.count_overload();
            // It fails only if the client has reset the stream.
            let _ = sender.send_response(refusal(), true);
            return;
        };
        self.feeders.push(feeder);
        tokio::spawn(async move {
            let response = tokio::select! {
                response = respond(&gateway, request, &visitor, queued) => response,
                _ = poll_fn(|context| sender.poll_reset(context)) => return,
            };
            let response = response.unwrap_or_else(|Exhausted| {
                gateway.count_overload();
                refusal().map(|()| Either::Left(Full::default()))
            });
            if let Err(error) = Box::pin(http2_response::send(response, sender)).await {
                tracing::debug!(%error, "a client's stream ended early");
            }
        });
    }
}

async fn respond(
    gateway: &Gateway,
    request: Request<Http2Body>,
    visitor: &Visitor,
    queued: Charge,
) -> Result<Response<ReplyBody>, Exhausted> {
    let size = size(&request);
    let admission = gateway.memory.admit(visitor, size).await?;
    // The client can fill the window again whenever the body waits for memory.
    queued.set(window(size));
    let admission = Arc::new(admission.with(queued));
    // Boxed, so that a waiting stream does not hold the handler's state.
    Ok(Box::pin(gateway.handle(request.map(Either::Right), visitor, admission)).await)
}

fn size(request: &Request<Http2Body>) -> RequestSize {
    let fields = request.headers().iter();
    let lengths = fields.map(|(name, value)| name.as_str().len() + value.len());
    let target = request.uri().path_and_query();
    let authority = request.uri().authority();
    RequestSize {
        head_bytes: lengths.sum::<usize>()
            + request.method().as_str().len()
            + request.uri().scheme_str().map_or(0, str::len)
            + authority.map_or(0, |authority| authority.as_str().len())
            + target.map_or(0, |target| target.as_str().len()),
        fields: request.headers().len(),
        body_bytes: request.body().size_hint().exact(),
    }
}

/// How much of a body can arrive before the handler reads it.
fn window(size: RequestSize) -> usize {
    let announced = size.body_bytes.and_then(|bytes| u32::try_from(bytes).ok());
    announced.unwrap_or(WINDOW_BYTES).min(WINDOW_BYTES) as usize
}

/// 503 without a body, which flow control could keep in memory for as long as the client likes.
fn refusal() -> Response<()> {
    let mut response = Response::new(());
    *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    let headers = response.headers_mut();
    headers.insert(header::RETRY_AFTER, HeaderValue::from(RETRY_SECONDS));
    response
}

fn builder(streams: u32) -> Builder {
    let mut builder = Builder::new();
    builder
        .max_concurrent_streams(streams)
        // Room for every stream's window: a body that waits must not block one that is being read.
        .initial_connection_window_size(streams * WINDOW_BYTES)
        .initial_window_size(WINDOW_BYTES)
        .max_send_buffer_size(WINDOW_BYTES as usize)
        .max_pending_accept_reset_streams(MAX_RESET_STREAMS)
        .max_local_error_reset_streams(Some(MAX_LOCAL_RESETS))
        .data_frame_budget(FRAME_OVERHEAD_BYTES)
        .max_header_list_size(HEADER_LIST_BYTES);
    builder
}
