//! A port that is kept free for an app.

use std::net::{Ipv4Addr, SocketAddr};

use socket2::{Domain, Socket, Type};

/// While the socket is open, the kernel assigns the port to nobody else, and an app that sets
/// `SO_REUSEADDR` can listen on it.
///
/// Closing a listener does not do this: a child that another test is just starting keeps it open.
pub(crate) fn reserve() -> (Socket, u16) {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
    socket.set_reuse_address(true).expect("Linux has it");
    let any = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    socket.bind(&any.into()).expect("a free port");
    let bound = socket.local_addr().expect("it is bound").as_socket();
    (socket, bound.expect("it is an IP address").port())
}
