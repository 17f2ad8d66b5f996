//! Raw HTTP over TCP, byte by byte.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::time::Duration;

/// How long a gateway may take to answer raw bytes.
const READ_TIMEOUT: Duration = Duration::from_mins(1);

/// Sends bytes and returns everything that comes back until the gateway closes, or until a whole
/// response is there.
pub fn exchange_raw(address: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).expect("the gateway listens");
    let _ = stream.set_read_timeout(Some(READ_TIMEOUT));
    // A gateway may refuse and close before it has read everything.
    let _ = stream.write_all(bytes);
    let _ = stream.shutdown(Shutdown::Write);
    let mut response = Vec::new();
    let _ = stream.read_to_end(&mut response);
    response
}
