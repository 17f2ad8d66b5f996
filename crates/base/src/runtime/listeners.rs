//! The ports on which a sidecar listens.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use byzantine_config::Config;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::config::Listen;
use crate::error::SidecarError;

/// After an error of a listener, such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Connections that the kernel may hold until they are accepted, so that a burst loses none. The
/// kernel lowers it to `net.core.somaxconn`.
const BACKLOG: u16 = 8192;

/// The three ports.
pub struct Listeners {
    /// Accepts the requests of clients.
    pub http: TcpListener,
    /// Accepts the links of other replicas.
    pub peer: TcpListener,
    /// Serves the status, health checks and metrics.
    pub admin: TcpListener,
}

impl Listeners {
    /// Binds those that are not bound yet.
    pub fn bind(config: &Config, admin: Option<TcpListener>) -> Result<Self, SidecarError> {
        let listen = addresses(config);
        let http = bind(listen.http, "clients")?;
        let peer = bind(listen.peer, "peers")?;
        let admin = match admin {
            Some(admin) => admin,
            None => bind(listen.admin, "administration")?,
        };
        Ok(Self { http, peer, admin })
    }
}

/// The addresses to bind. In a pod, `0.0.0.0` stands for both address families. The operator cannot
/// write `[::]` instead, because older sidecars would then fail on nodes without IPv6.
pub fn addresses(config: &Config) -> Listen {
    let widened = |mut address: SocketAddr| {
        if config.enrolment.is_some() && address.ip().is_unspecified() {
            address.set_ip(Ipv6Addr::UNSPECIFIED.into());
        }
        address
    };
    Listen {
        http: widened(config.listen.http),
        peer: widened(config.listen.peer),
        admin: widened(config.listen.admin),
    }
}

/// Binds one of them.
pub fn bind(address: SocketAddr, purpose: &'static str) -> Result<TcpListener, SidecarError> {
    let bound = listen(address, TcpSocket::new_v6);
    bound.map_err(|source| SidecarError::Listen {
        address,
        purpose,
        source,
    })
}

/// `[::]` accepts both families whatever `net.ipv6.bindv6only` says, or IPv4 if there is no IPv6.
fn listen(
    mut address: SocketAddr,
    new_v6: fn() -> io::Result<TcpSocket>,
) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) if !address.ip().is_unspecified() => new_v6()?,
        SocketAddr::V6(_) => {
            if let Ok(socket) = new_v6() {
                SockRef::from(&socket).set_only_v6(false)?;
                socket
            } else {
                address.set_ip(Ipv4Addr::UNSPECIFIED.into());
                TcpSocket::new_v4()?
            }
        }
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG.into())
}

/// The connections that the kernel has already established. The port closes with the iterator.
pub fn backlog(listener: TcpListener) -> impl Iterator<Item = (TcpStream, IpAddr)> {
    // It stays non-blocking.
    let listener = listener.into_std().ok();
    let next = move || {
        let (stream, address) = listener.as_ref()?.accept().ok()?;
        stream.set_nonblocking(true).ok()?;
        let address = address.ip().to_canonical();
        Some((TcpStream::from_std(stream).ok()?, address))
    };
    std::iter::from_fn(next).take(BACKLOG.into())
}

/// The next connection, and from where it comes.
pub async fn accept(listener: &TcpListener, what: &str) -> (TcpStream, IpAddr) {
    loop {
        match listener.accept().await {
            Ok((stream, address)) => return (stream, address.ip().to_canonical()),
            Err(error) => {
                tracing::warn!(%error, "cannot accept {what}");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY: SocketAddr = SocketAddr::new(IpAddr::V6(Ipv6Addr::UNSPECIFIED), 0);

    async fn assert_accepts(listener: &TcpListener, client: IpAddr) {
        let port = listener.local_addr().unwrap().port();
        let _stream = TcpStream::connect((client, port)).await.unwrap();
        assert_eq!(accept(listener, "a test's connection").await.1, client);
    }

    #[tokio::test]
    async fn the_ipv6_wildcard_accepts_both_families() {
        let listener = bind(ANY, "a test").unwrap();
        assert_accepts(&listener, Ipv4Addr::LOCALHOST.into()).await;
        if std::net::TcpListener::bind("[::1]:0").is_ok() {
            assert_accepts(&listener, Ipv6Addr::LOCALHOST.into()).await;
        } else {
            assert!(
                std::env::var_os("BYZANTINE_WITHOUT_IPV6").is_some(),
                "this host has no IPv6 loopback address; set BYZANTINE_WITHOUT_IPV6=1 to skip it"
            );
        }
    }

    #[tokio::test]
    async fn without_ipv6_only_the_wildcard_falls_back_to_ipv4() {
        let unsupported = || Err(io::ErrorKind::Unsupported.into());
        let listener = listen(ANY, unsupported).unwrap();
        assert_accepts(&listener, Ipv4Addr::LOCALHOST.into()).await;
        assert!(listen("[::1]:0".parse().unwrap(), unsupported).is_err());
    }
}
