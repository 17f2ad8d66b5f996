//! Makes room for the response of an app that may close the connection with the body unread.
//!
//! That resets the connection, and discards what the app has written but its system has not sent.
//! A response that fits into our receive buffer is sent as it is written, however late we read it.

use std::io;
use std::net::SocketAddr;

use hyper::body::Body as _;
use tokio::net::{TcpSocket, TcpStream};

use super::outgoing::CallBody;
use crate::runtime::resolver::connect;

/// Servers read at least so much of a body together with the head, whatever the handler does.
const SHORT_BYTES: u64 = 1024;

/// Linux grants at most `net.core.rmem_max`. Only the filled part takes memory.
const WIDE_BUFFER_BYTES: u32 = 16 << 20;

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

    pub(in crate::executor) async fn connect(self, address: &str) -> io::Result<TcpStream> {
        let Some(Ok(literal)) = (self == Self::Wide).then(|| address.parse()) else {
            return connect(address).await;
        };
        let socket = match literal {
            SocketAddr::V4(_) => TcpSocket::new_v4(),
            SocketAddr::V6(_) => TcpSocket::new_v6(),
        }?;
        // The handshake fixes the largest window.
        socket.set_recv_buffer_size(WIDE_BUFFER_BYTES)?;
        socket.connect(literal).await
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
