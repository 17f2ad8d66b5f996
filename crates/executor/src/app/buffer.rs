//! Opens connections to the app, with room for the response of one that closes them with the body unread.
//!
//! That resets the connection, and discards what the app has written but its system has not sent.
//! A response that fits into our receive buffer is sent as it is written, however late we read it.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use byzantine_base::runtime::resolver::connect;
use hyper::body::Body as _;
use nix::libc::EINPROGRESS;
use socket2::{Domain, Socket, Type};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::outgoing::CallBody;

/// Servers read at least so much of a body together with the head, whatever the handler does.
const SHORT_BYTES: u64 = 1024;

/// Linux grants at most `net.core.rmem_max`. Only the filled part takes memory.
const WIDE_BUFFER_BYTES: usize = 16 << 20;

/// How long the app's listener may take to accept.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The size of a new connection's receive buffer, and when it acknowledges.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Buffer {
    /// The usual size, and the request completes the handshake, so that the app is woken only once. The
    /// response's first piece is then acknowledged late too, which makes a reset discard the next.
    Deferring,
    Usual,
    Wide,
}

impl Buffer {
    /// `discards` says whether the app's server is declared to read what its handler has left of a body.
    pub(crate) fn for_body(body: &CallBody, discards: bool) -> Self {
        match body.size_hint().lower() {
            0..=SHORT_BYTES if discards => Self::Deferring,
            0..=SHORT_BYTES => Self::Usual,
            _ => Self::Wide,
        }
    }

    /// Opens a connection with this buffer.
    pub(crate) async fn connect(self, address: &str) -> io::Result<TcpStream> {
        let Ok(literal) = address.parse::<SocketAddr>() else {
            return timeout(CONNECT_TIMEOUT, Box::pin(connect(address))).await?;
        };
        let kind = Type::STREAM.nonblocking();
        let socket = Socket::new(Domain::for_address(literal), kind, None)?;
        match self {
            // Without it the connection works all the same.
            Self::Deferring => drop(socket.set_tcp_quickack(false)),
            Self::Usual => {}
            // The handshake fixes the largest window.
            Self::Wide => socket.set_recv_buffer_size(WIDE_BUFFER_BYTES)?,
        }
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
    use std::io::{Read as _, Write as _};

    use socket2::SockRef;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn only_a_long_body_gets_a_wide_buffer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, mut sizes) = (listener.local_addr().unwrap().to_string(), Vec::new());
        for length in [0, 1024, 1025] {
            let body = CallBody::Left(vec![0; length].into());
            let stream = Buffer::for_body(&body, false)
                .connect(&address)
                .await
                .unwrap();
            sizes.push(SockRef::from(&stream).recv_buffer_size().unwrap());
        }
        assert!(sizes[0] == sizes[1] && sizes[1] < sizes[2], "{sizes:?}");
    }

    /// The server holds back its second piece until the first is acknowledged, and then resets.
    #[tokio::test]
    async fn a_response_in_pieces_survives_a_body_that_is_left_unread() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        for (length, discards) in [(1025, true), (2, false)] {
            let buffer = Buffer::for_body(&CallBody::Left(vec![0; length].into()), discards);
            let mut ours = buffer.connect(&address).await.unwrap();
            ours.write_all(&vec![0; length]).await.unwrap();
            let (mut theirs, _) = listener.accept().unwrap();
            theirs.read_exact(&mut [0]).unwrap();
            theirs.write_all(b"head").unwrap();
            theirs.write_all(b"body").unwrap();
            drop(theirs);
            let mut response = [0; 8];
            ours.read_exact(&mut response).await.unwrap();
            assert_eq!(&response, b"headbody");
        }
    }
}
