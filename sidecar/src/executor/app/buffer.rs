//! Opens connections to the app, with room for the response of one that closes them with the body unread.
//!
//! That resets the connection, and discards what the app has written but its system has not sent.
//! A response that fits into our receive buffer is sent as it is written, however late we read it.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use hyper::body::Body as _;
use nix::libc::EINPROGRESS;
use socket2::{Domain, Socket, Type};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::outgoing::CallBody;
use crate::runtime::resolver::connect;

/// Servers read at least so much of a body together with the head, whatever the handler does.
const SHORT_BYTES: u64 = 1024;

/// Linux grants at most `net.core.rmem_max`. Only the filled part takes memory.
const WIDE_BUFFER_BYTES: usize = 16 << 20;

/// How long the app's listener may take to accept.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The size of a new connection's receive buffer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::executor) enum Buffer {
    Usual,
    Wide,
}

impl Buffer {
    pub(in crate::executor) fn for_body(body: &CallBody) -> Self {
        if body.size_hint().lower() > SHORT_BYTES {
            Self::Wide
        } else {
            Self::Usual
        }
    }

    /// Opens a connection with this buffer.
    pub(in crate::executor) async fn connect(self, address: &str) -> io::Result<TcpStream> {
        let Ok(literal) = address.parse::<SocketAddr>() else {
            return timeout(CONNECT_TIMEOUT, Box::pin(connect(address))).await?;
        };
        let kind = Type::STREAM.nonblocking();
        let socket = Socket::new(Domain::for_address(literal), kind, None)?;
        if self == Self::Wide {
            // The handshake fixes the largest window.
            socket.set_recv_buffer_size(WIDE_BUFFER_BYTES)?;
        }
        // The request then completes the handshake, and the app is woken once instead of twice.
        let _ = socket.set_tcp_quickack(false);
        match socket.connect(&literal.into()) {
            Err(error) if error.raw_os_error() != Some(EINPROGRESS) => return Err(error),
            _ => {}
        }
        let stream = TcpStream::from_std(socket.into())?;
        // On loopback the app's kernel has usually answered already.
        if stream.peer_addr().is_err() {
            timeout(CONNECT_TIMEOUT, stream.writable()).await??;
            stream.take_error()?.map_or(Ok(()), Err)?;
        }
        Ok(stream)
    }
}

#[cfg(test)]
mod tests {
    use socket2::SockRef;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn only_a_long_body_gets_a_wide_buffer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, mut sizes) = (listener.local_addr().unwrap().to_string(), Vec::new());
        for length in [0, 1024, 1025] {
            let body = CallBody::Left(vec![0; length].into());
            let stream = Buffer::for_body(&body).connect(&address).await.unwrap();
            sizes.push(SockRef::from(&stream).recv_buffer_size().unwrap());
        }
        assert!(sizes[0] == sizes[1] && sizes[1] < sizes[2], "{sizes:?}");
    }
}
