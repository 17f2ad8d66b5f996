//! Accepts connections and serves HTTP/1.1 and h2c on them, within limits.

use std::convert::Infallible;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::GracefulShutdown;
use tokio::net::{TcpListener, TcpStream};

use super::Gateway;
use super::head::{MAX_FIELDS, MAX_HEAD_BYTES};
use super::screened::{HEAD_TIMEOUT, Screened};
use crate::limits::{CLIENT_CONNECTIONS, CLIENT_STREAMS};
use crate::listeners::accept;
use crate::places::{Places, Visitor};
use crate::process::connections_for_clients;

/// From one request to the next, and longer than load balancers keep theirs.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// Between two looks for connections that are idle.
const IDLE_CHECK: Duration = Duration::from_secs(5);

/// What a client may send on an h2c connection, and on each stream of it, before we have read it:
/// the least that the protocol begins with. 512 connections hold 32 MiB, if nothing is read.
const WINDOW_BYTES: u32 = 65_535;

/// The HTTP/1.1 head limits as HTTP/2 counts them: 32 extra bytes for each field, including the four
/// pseudo-header fields (RFC 9113 §6.5.2).
#[allow(clippy::cast_possible_truncation, reason = "about 100,000")]
const HEADER_LIST_BYTES: u32 = (MAX_HEAD_BYTES + 32 * (MAX_FIELDS + 4)) as u32;

/// Streams that a peer may reset, or make us reset, before its connection is closed
/// (CVE-2023-44487, CVE-2025-8671).
const MAX_RESET_STREAMS: usize = 32;

/// How often a silent h2c peer is pinged, and how long it may take to answer.
const PING_INTERVAL: Duration = Duration::from_secs(20);

/// Serves until `stop` resolves; then finishes what was accepted, for at most `drain`.
pub(super) async fn serve(
    gateway: Arc<Gateway>,
    listener: TcpListener,
    stop: impl Future<Output = ()>,
    drain: Duration,
) {
    let connections = GracefulShutdown::new();
    let places = Places::new(connections_for_clients(CLIENT_CONNECTIONS), IDLE_TIMEOUT);
    let mut idle_check = tokio::time::interval(IDLE_CHECK);
    tokio::pin!(stop);
    loop {
        tokio::select! {
            biased;
            () = &mut stop => break,
            _ = idle_check.tick() => places.end_silent(),
            (stream, address) = accept(&listener, "a client's connection") => {
                let Some(place) = places.take(address) else { continue };
                let connection = connection(&gateway, stream, place.visitor(), &connections);
                tokio::spawn(place.hold(connection));
            }
        }
    }
    gateway.refuse_new();
    drop(listener);
    if tokio::time::timeout(drain, connections.shutdown())
        .await
        .is_err()
    {
        tracing::warn!("closed client connections that were not finished after {drain:?}");
    }
}

/// One connection's whole life.
fn connection(
    gateway: &Arc<Gateway>,
    stream: TcpStream,
    visitor: &Visitor,
    connections: &GracefulShutdown,
) -> impl Future<Output = ()> + use<> {
    // Answers are small and waited for.
    let _ = stream.set_nodelay(true);
    let (gateway, visitor) = (Arc::clone(gateway), visitor.clone());
    let service = service_fn(move |request: hyper::Request<Incoming>| {
        let (gateway, visitor) = (Arc::clone(&gateway), visitor.clone());
        async move { Ok::<_, Infallible>(gateway.handle(request, &visitor).await) }
    });
    let stream = TokioIo::new(Screened::new(stream, HEAD_TIMEOUT));
    let served = builder().serve_connection(stream, service).into_owned();
    let served = connections.watch(served);
    async move {
        if let Err(error) = served.await {
            tracing::debug!(%error, "a client's connection ended early");
        }
    }
}

fn builder() -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        // Whole heads reach the parser, and connections between them are timed with their places.
        .header_read_timeout(None)
        .half_close(true)
        .max_headers(MAX_FIELDS + 1)
        .max_buf_size(MAX_HEAD_BYTES + 1024);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(CLIENT_STREAMS)
        .initial_connection_window_size(WINDOW_BYTES)
        .initial_stream_window_size(WINDOW_BYTES)
        .max_send_buf_size(WINDOW_BYTES as usize)
        .max_pending_accept_reset_streams(MAX_RESET_STREAMS)
        .max_local_error_reset_streams(MAX_RESET_STREAMS)
        .max_header_list_size(HEADER_LIST_BYTES)
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_INTERVAL);
    builder
}
