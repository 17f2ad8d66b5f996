//! Recognizes the HTTP servers that frame their responses themselves.
//!
//! A program may contain such a server and listen with another. So the listener must also refuse
//! two malformed requests in that server's exact words. A program without such a server never gets
//! those requests.

use std::fs::File;
use std::io::Read as _;
use std::net::Ipv4Addr;

use memchr::memmem;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::commands::doctor::checks::random_sources::MAX_BYTES;

/// How much of a refusal is read.
const REFUSAL_BYTES: u64 = 1024;

/// The least number of header fields that hyper refuses.
const TOO_MANY_FIELDS: usize = 101;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Server {
    Go,
    Hyper,
}

impl Server {
    /// Returns the server that an executable contains. `program` must be positioned at its start.
    pub(crate) fn contained_in(program: &File) -> Option<Self> {
        let mut bytes = Vec::new();
        program.take(MAX_BYTES).read_to_end(&mut bytes).ok()?;
        let mut all = [Self::Hyper, Self::Go].into_iter();
        all.find(|it| memmem::find(&bytes, it.mark().as_bytes()).is_some())
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Go => "Go's net/http",
            Self::Hyper => "hyper",
        }
    }

    /// Returns true if this server listens on `port`. It refuses the test requests before they
    /// reach a handler.
    pub(crate) async fn listens_on(self, port: u16) -> bool {
        for (fields, expected) in self.refusals() {
            if refusal(port, &fields).await != Some(expected) {
                return false;
            }
        }
        true
    }

    /// Text that identifies the server. A stripped program keeps it, and a program that uses only
    /// the library's client lacks it.
    const fn mark(self) -> &'static str {
        match self {
            Self::Go => "net/http.(*conn).serve",
            Self::Hyper => "unexpected response version: ",
        }
    }

    /// The header fields of each request, and its response without a date.
    fn refusals(self) -> [(String, String); 2] {
        let go = |why| {
            format!(
                "HTTP/1.1 400 Bad Request: {why}\r\nContent-Type: text/plain; charset=utf-8\r\n\
                 Connection: close\r\n\r\n400 Bad Request: {why}"
            )
        };
        let hyper =
            |status| format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
        match self {
            Self::Go => [
                (String::new(), go("missing required Host header")),
                ("Host: a b\r\n".to_owned(), go("malformed Host header")),
            ],
            Self::Hyper => [
                ("Content-Length: a\r\n".to_owned(), hyper("400 Bad Request")),
                (
                    "A: b\r\n".repeat(TOO_MANY_FIELDS),
                    hyper("431 Request Header Fields Too Large"),
                ),
            ],
        }
    }
}

/// Returns the whole response to a request with these fields, without its date.
async fn refusal(port: u16, fields: &str) -> Option<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.ok()?;
    let request = format!("GET /byz-doctor-missing HTTP/1.1\r\nConnection: close\r\n{fields}\r\n");
    stream.write_all(request.as_bytes()).await.ok()?;
    let (mut limited, mut text) = (stream.take(REFUSAL_BYTES), String::new());
    limited.read_to_string(&mut text).await.ok()?;
    let lines = text.split_inclusive('\n');
    Some(lines.filter(|it| !it.starts_with("date: ")).collect())
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use hyper::server::conn::http1::Builder;
    use hyper::service::service_fn;
    use hyper_util::rt::TokioIo;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn the_hyper_of_this_program_is_recognized() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let empty = async |_| Ok::<_, Infallible>(http::Response::new(String::new()));
                let served =
                    Builder::new().serve_connection(TokioIo::new(stream), service_fn(empty));
                let _ = served.await;
            }
        });
        assert!(Server::Hyper.listens_on(port).await);
        assert!(!Server::Go.listens_on(port).await);
    }

    #[tokio::test]
    async fn a_server_that_shares_one_refusal_with_hyper_is_not() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        tokio::spawn(async move {
            let [(_, refusal), _] = Server::Hyper.refusals();
            while let Ok((mut stream, _)) = listener.accept().await {
                let _ = stream.read(&mut [0; 4096]).await;
                let _ = stream.write_all(refusal.as_bytes()).await;
            }
        });
        assert!(!Server::Hyper.listens_on(port).await);
    }
}
