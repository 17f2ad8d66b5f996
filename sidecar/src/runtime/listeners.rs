//! The ports on which a sidecar listens.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::config::Config;
use crate::error::SidecarError;

/// The `target` of log lines, which is part of the JSON output and does not follow this file.
const LOG_TARGET: &str = "byzantine_sidecar::listeners";

/// After an error of a listener, such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Connections that the kernel may hold until they are accepted, so that a burst loses none. The
/// kernel lowers it to `net.core.somaxconn`.
const BACKLOG: u16 = 8192;

/// The three ports.
pub(crate) struct Listeners {
    pub(crate) http: TcpListener,
    pub(crate) peer: TcpListener,
    pub(crate) admin: TcpListener,
}

impl Listeners {
    /// Binds those that are not bound yet.
    pub(crate) fn bind(config: &Config, admin: Option<TcpListener>) -> Result<Self, SidecarError> {
        let listen = &config.listen;
        let http = bind(listen.http, "clients")?;
        let peer = bind(listen.peer, "peers")?;
        let admin = match admin {
            Some(admin) => admin,
            None => bind(listen.admin, "administration")?,
        };
        Ok(Self { http, peer, admin })
    }
}

/// Binds one of them.
pub(crate) fn bind(
    address: SocketAddr,
    purpose: &'static str,
) -> Result<TcpListener, SidecarError> {
    let bound = listen(address);
    bound.map_err(|source| SidecarError::Listen {
        address,
        purpose,
        source,
    })
}

fn listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG.into())
}

/// The connections that the kernel has already established. The port closes with the iterator.
pub(crate) fn backlog(listener: TcpListener) -> impl Iterator<Item = (TcpStream, IpAddr)> {
    // It stays non-blocking.
    let listener = listener.into_std().ok();
    let next = move || {
        let (stream, address) = listener.as_ref()?.accept().ok()?;
        stream.set_nonblocking(true).ok()?;
        Some((TcpStream::from_std(stream).ok()?, address.ip()))
    };
    std::iter::from_fn(next).take(BACKLOG.into())
}

/// The next connection, and from where it comes.
pub async fn accept(listener: &TcpListener, what: &str) -> (TcpStream, IpAddr) {
    loop {
        match listener.accept().await {
            Ok((stream, address)) => return (stream, address.ip()),
            Err(error) => {
                tracing::warn!(target: LOG_TARGET, %error, "cannot accept {what}");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}
