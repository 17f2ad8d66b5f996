//! Ports for servers that a test starts later, or more than once.

use std::net::{Ipv4Addr, SocketAddr};

use socket2::{Domain, Socket, Type};

/// A loopback address on which nothing listens. Linux assigns its port to nobody else until this
/// process ends, and a server that sets `SO_REUSEADDR` can listen on it, as those of Rust and Go do.
///
/// Closing a listener does not do this: its port may be assigned again at once, and a child that
/// another test is just starting keeps the listener open.
pub fn free_address() -> SocketAddr {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
    socket.set_reuse_address(true).expect("TCP has the option");
    let any = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    socket.bind(&any.into()).expect("a free port");
    let bound = socket.local_addr().expect("it is bound").as_socket();
    // The socket is the reservation.
    std::mem::forget(socket);
    SocketAddr::from((Ipv4Addr::LOCALHOST, bound.expect("an IP address").port()))
}
