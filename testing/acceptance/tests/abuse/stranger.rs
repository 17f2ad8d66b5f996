//! A client at another address, with many connections and bad manners.

use std::net::SocketAddr;

use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpSocket, TcpStream};

/// All of 127.0.0.0/8 is this machine: to the service this is somebody else than the test.
const ADDRESS: &str = "127.0.0.2:0";

/// Says hello so many times, and neither reads nor goes on. The connections last until dropped.
///
/// # Panics
/// When nobody listens.
pub(crate) async fn crowd(to: SocketAddr, count: usize, hello: &[u8]) -> Vec<TcpStream> {
    let mut crowd = Vec::with_capacity(count);
    for _ in 0..count {
        let socket = TcpSocket::new_v4().expect("the test may have this many sockets");
        socket
            .bind(ADDRESS.parse().expect("it is an address"))
            .expect("loopback has all addresses of 127.0.0.0/8");
        // A full backlog drops the attempt, and that does for an attack.
        let dialled = tokio::time::timeout(STEP_TIMEOUT, socket.connect(to)).await;
        let Ok(Ok(mut stream)) = dialled else { break };
        let written = tokio::time::timeout(STEP_TIMEOUT, stream.write_all(hello)).await;
        drop(written);
        crowd.push(stream);
    }
    crowd
}

/// For one step of an attack.
const STEP_TIMEOUT: std::time::Duration = std::time::Duration::from_millis(200);
