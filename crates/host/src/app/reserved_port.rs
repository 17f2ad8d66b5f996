//! A port that stays free for a process that may be restarted.

use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpSocket;

use super::AppError;

/// Is bound and does not listen. The kernel then gives the port to nobody else, while a server that
/// sets `SO_REUSEADDR` can use it.
pub struct ReservedPort {
    /// The TCP port to pass to the server.
    pub number: u16,
    _socket: TcpSocket,
}

impl ReservedPort {
    /// Reserves a free TCP port that the kernel chooses, on all IPv4 interfaces.
    pub fn new() -> Result<Self, AppError> {
        let reserve = || {
            let socket = TcpSocket::new_v4()?;
            socket.set_reuseaddr(true)?;
            socket.bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)))?;
            Ok(Self {
                number: socket.local_addr()?.port(),
                _socket: socket,
            })
        };
        reserve().map_err(|source| AppError::Runtime { source })
    }
}
