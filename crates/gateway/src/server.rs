//! Accepts connections and serves HTTP/1.1 and h2c on them, within limits.

use std::future::Future;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::limits::{
    CLIENT_CONNECTIONS, HTTP2_CONNECTIONS, IDLE_TIMEOUT, SILENCE_TIMEOUT, WIDE_CONNECTIONS,
};
use byzantine_base::runtime::connection_limit::ConnectionSlots;
use byzantine_base::runtime::listeners::{accept, backlog};
use byzantine_base::runtime::process::connections_for_clients;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use super::http1::{Connection, End};
use super::strict_http1::Screened;
use super::{Gateway, http2};

/// Between two looks for connections that are idle.
const IDLE_CHECK: Duration = Duration::from_secs(5);

struct Server {
    gateway: Arc<Gateway>,
    slots: ConnectionSlots,
    /// An h2c connection keeps its buffers while it is idle, so it needs one of these as well.
    http2_slots: Arc<ConnectionSlots>,
    /// A permit for each h2c connection that may have the full number of streams.
    wide: Arc<Semaphore>,
    /// Every connection holds a receiver.
    stopping: watch::Sender<bool>,
}

/// Serves until `stop` resolves; then finishes what was accepted, for at most `drain`.
pub(super) async fn serve(
    gateway: Arc<Gateway>,
    listener: TcpListener,
    stop: impl Future<Output = ()>,
    drain: Duration,
) {
    let slots = |most| ConnectionSlots::new(most, SILENCE_TIMEOUT).keeping_idle(IDLE_TIMEOUT);
    let server = Server {
        gateway,
        slots: slots(connections_for_clients(CLIENT_CONNECTIONS)),
        http2_slots: Arc::new(slots(HTTP2_CONNECTIONS)),
        wide: Arc::new(Semaphore::new(WIDE_CONNECTIONS)),
        stopping: watch::Sender::new(false),
    };
    let mut idle_check = tokio::time::interval(IDLE_CHECK);
    tokio::pin!(stop);
    loop {
        tokio::select! {
            biased;
            () = &mut stop => break,
            _ = idle_check.tick() => {
                server.slots.end_silent();
                server.http2_slots.end_silent();
            }
            (stream, address) = accept(&listener, "a client's connection") => {
                server.start(stream, address);
            }
        }
    }
    server.gateway.close_after_responses();
    server.stopping.send_replace(true);
    // These clients are connected already, and may have sent a request.
    for (stream, address) in backlog(listener) {
        server.start(stream, address);
    }
    server.drain(drain).await;
}

impl Server {
    /// Starts a connection's task, if there is a slot for it.
    fn start(&self, stream: TcpStream, address: IpAddr) {
        let Some(slot) = self.slots.take(address) else {
            return;
        };
        // Answers are small and waited for.
        let _ = stream.set_nodelay(true);
        let mut connection = Connection {
            gateway: Arc::clone(&self.gateway),
            stream: Screened::new(stream),
            visitor: slot.visitor().clone(),
            stopping: self.stopping.subscribe(),
        };
        let (http2_slots, wide) = (Arc::clone(&self.http2_slots), Arc::clone(&self.wide));
        tokio::spawn(slot.hold(async move {
            if connection.serve_http1().await == End::Http2 {
                Box::pin(serve_http2(connection, &http2_slots, &wide)).await;
            }
        }));
    }

    /// Waits for all connections. Late in the time allowed, requests that still wait for admission
    /// get 503, so that their clients know that they did not run.
    async fn drain(&self, limit: Duration) {
        let last_part = limit / 4;
        let finished = timeout(limit.saturating_sub(last_part), self.stopping.closed());
        if finished.await.is_ok() {
            return;
        }
        self.gateway.memory.stop_admitting();
        if timeout(last_part, self.stopping.closed()).await.is_err() {
            tracing::warn!("closed client connections that were not finished after {limit:?}");
        }
    }
}

async fn serve_http2(connection: Connection, slots: &ConnectionSlots, wide: &Semaphore) {
    let Some(slot) = slots.take(connection.visitor.peer()) else {
        return;
    };
    // From now on the second slot decides when the connection is idle.
    let _work = connection.visitor.work();
    let visitor = slot.visitor().clone();
    let connection = Connection {
        visitor,
        ..connection
    };
    if let Some(Err(error)) = slot.hold(http2::serve(connection, wide)).await {
        tracing::debug!(%error, "a client's connection ended early");
    }
}
