//! Listens on both address families, or on IPv4 if the node has no IPv6.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket};

use crate::error::OperatorError;

/// Connections that the kernel may hold until they are accepted.
const BACKLOG: u32 = 1024;

/// Listens on all addresses.
pub(crate) fn listen(port: u16) -> Result<TcpListener, OperatorError> {
    bind(port, TcpSocket::new_v6()).map_err(|source| OperatorError::Listen { port, source })
}

fn bind(port: u16, ipv6: io::Result<TcpSocket>) -> io::Result<TcpListener> {
    let (socket, any): (_, IpAddr) = match ipv6 {
        Ok(socket) => {
            SockRef::from(&socket).set_only_v6(false)?;
            (socket, Ipv6Addr::UNSPECIFIED.into())
        }
        Err(_) => (TcpSocket::new_v4()?, Ipv4Addr::UNSPECIFIED.into()),
    };
    socket.set_reuseaddr(true)?;
    socket.bind((any, port).into())?;
    socket.listen(BACKLOG)
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;

    use super::*;

    fn accepts(listener: &TcpListener, host: &str) -> bool {
        TcpStream::connect((host, listener.local_addr().unwrap().port())).is_ok()
    }

    #[tokio::test]
    async fn every_family_that_the_host_has_is_accepted() {
        let listener = listen(0).unwrap();
        assert!(accepts(&listener, "127.0.0.1"));
        let has_ipv6 = std::net::TcpListener::bind("[::1]:0").is_ok();
        assert_eq!(accepts(&listener, "::1"), has_ipv6);
    }

    #[tokio::test]
    async fn without_ipv6_it_listens_on_ipv4() {
        let listener = bind(0, Err(io::ErrorKind::Unsupported.into())).unwrap();
        assert!(accepts(&listener, "127.0.0.1"));
    }
}
