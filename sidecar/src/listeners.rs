//! The ports on which a sidecar listens.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};

use crate::config::Config;
use crate::error::SidecarError;

/// After an error of a listener, such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The three ports.
pub(crate) struct Listeners {
    pub(crate) http: TcpListener,
    pub(crate) peer: TcpListener,
    pub(crate) admin: TcpListener,
}

impl Listeners {
    /// Binds those that are not bound yet.
    pub(crate) async fn bind(
        config: &Config,
        admin: Option<TcpListener>,
    ) -> Result<Self, SidecarError> {
        let listen = &config.listen;
        let http = bind(listen.http, "clients").await?;
        let peer = bind(listen.peer, "peers").await?;
        let admin = match admin {
            Some(admin) => admin,
            None => bind(listen.admin, "administration").await?,
        };
        Ok(Self { http, peer, admin })
    }
}

/// Binds one of them.
pub(crate) async fn bind(
    address: SocketAddr,
    purpose: &'static str,
) -> Result<TcpListener, SidecarError> {
    let bound = TcpListener::bind(address).await;
    bound.map_err(|source| SidecarError::Listen {
        address,
        purpose,
        source,
    })
}

/// The next connection, and from where it comes.
pub async fn accept(listener: &TcpListener, what: &str) -> (TcpStream, IpAddr) {
    loop {
        match listener.accept().await {
            Ok((stream, address)) => return (stream, address.ip()),
            Err(error) => {
                tracing::warn!(%error, "cannot accept {what}");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}
