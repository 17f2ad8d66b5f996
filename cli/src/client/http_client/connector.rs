//! Opens TCP connections: directly, or through a tunnel for each host.
//!
//! One address may stand for several machines, as a Kubernetes Service does, and lead to a dead one
//! for a minute. So further attempts race with a slow one, as in RFC 8305. None is given up, and a
//! slow link loses nothing.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use tower::service_fn;
use tower::util::BoxCloneSyncService;
use tower::{BoxError, ServiceExt as _};

use super::early_response::{Stream, wrap};

/// How long an attempt runs before another joins it.
const HEAD_START: Duration = Duration::from_millis(300);

/// The most attempts for one connection. With one of four machines dead, one connection in 65,536
/// meets it in all of them.
const ATTEMPTS: usize = 8;

/// Reaches hosts that have no address on this machine's network.
pub(crate) trait Tunnels: Send + Sync {
    /// The local address that leads to this host, or why there is none.
    fn entrance<'a>(&'a self, host: &'a str) -> BoxFuture<'a, Result<SocketAddr, String>>;
}

pub(super) type Connector = BoxCloneSyncService<Uri, TokioIo<Stream>, BoxError>;

pub(super) fn connector(tunnels: Option<Arc<dyn Tunnels>>) -> Connector {
    Connector::new(service_fn(move |url| connect(url, tunnels.clone())))
}

async fn connect(url: Uri, tunnels: Option<Arc<dyn Tunnels>>) -> Result<TokioIo<Stream>, BoxError> {
    let mut tcp = HttpConnector::new();
    tcp.set_nodelay(true);
    tcp.enforce_http(false);
    let Some(tunnels) = tunnels else {
        return Ok(wrap(race(|| tcp.clone().oneshot(url.clone())).await?));
    };
    let entrance = tunnels.entrance(url.host().unwrap_or_default()).await?;
    let entrance = format!("http://{entrance}").parse()?;
    Ok(wrap(tcp.oneshot(entrance).await?))
}

/// The first attempt that succeeds, or else the last error.
async fn race<T, E, F>(attempt: impl Fn() -> F) -> Result<T, E>
where
    E: std::error::Error,
    F: Future<Output = Result<T, E>>,
{
    let (mut running, mut left) = (FuturesUnordered::new(), ATTEMPTS);
    loop {
        if left > 0 {
            left -= 1;
            running.push(attempt());
        }
        let Ok(ended) = tokio::time::timeout(HEAD_START, running.next()).await else {
            continue;
        };
        match ended.expect("an attempt is running") {
            Ok(connection) => return Ok(connection),
            Err(error) => {
                left = if is_of_one_machine(&error) { left } else { 0 };
                if left == 0 && running.is_empty() {
                    return Err(error);
                }
            }
        }
    }
}

/// Whether another machine behind the same address may do better.
fn is_of_one_machine(error: &impl std::error::Error) -> bool {
    let cause = error.source().and_then(|it| it.downcast_ref::<io::Error>());
    matches!(
        cause.map(io::Error::kind),
        Some(
            ErrorKind::ConnectionRefused
                | ErrorKind::HostUnreachable
                | ErrorKind::NetworkUnreachable
        )
    )
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::time::Instant;

    use byzantine_test_support::PATIENCE;
    use tokio::net::{TcpListener, TcpSocket, TcpStream};

    use super::*;

    /// Connects to each address in turn, as a Service would, and to the last from then on.
    async fn connect(addresses: &[SocketAddr]) -> (Option<SocketAddr>, usize) {
        let attempts = Cell::new(0);
        let connected = race(|| {
            let address = addresses[attempts
                .replace(attempts.get() + 1)
                .min(addresses.len() - 1)];
            HttpConnector::new().oneshot(format!("http://{address}").parse().unwrap())
        });
        let connected = tokio::time::timeout(PATIENCE, connected).await;
        let peer = connected
            .unwrap()
            .ok()
            .map(|it| it.inner().peer_addr().unwrap());
        (peer, attempts.get())
    }

    fn bound() -> (SocketAddr, TcpSocket) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        (socket.local_addr().unwrap(), socket)
    }

    /// Linux drops a SYN while the backlog is full, as a dead machine does.
    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_silent_machine_delays_a_connection_only_briefly() {
        let (silent, socket) = bound();
        let _listener = socket.listen(0).unwrap();
        let _queued = TcpStream::connect(silent).await.unwrap();
        let live = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (live, started) = (live.local_addr().unwrap(), Instant::now());
        assert_eq!(connect(&[silent, silent, live]).await.0, Some(live));
        // Attempts at the silent machine never end, so only their head starts delay the third.
        let delay = HEAD_START * 2;
        assert!(started.elapsed() >= delay && delay < Duration::from_secs(3));
    }

    #[tokio::test]
    async fn refused_attempts_are_repeated_up_to_the_limit() {
        let (closed, _socket) = bound();
        let live = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let live = live.local_addr().unwrap();
        assert_eq!(connect(&[closed, closed, live]).await.0, Some(live));
        assert_eq!(connect(&[closed]).await, (None, ATTEMPTS));
    }

    #[tokio::test]
    async fn a_slow_attempt_is_not_given_up() {
        let slow = || async {
            tokio::time::sleep(HEAD_START * 4).await;
            Ok::<_, io::Error>(())
        };
        let connected = tokio::time::timeout(PATIENCE, race(slow)).await;
        assert!(matches!(connected, Ok(Ok(()))));
    }
}
