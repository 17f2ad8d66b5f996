//! The TCP sockets that listen on this machine.

use std::net::SocketAddr;
use std::path::PathBuf;

use byzantine_executor::{listening_socket, listening_sockets};

/// A listening TCP socket, as `/proc` reports it.
#[derive(Debug, PartialEq, Eq)]
pub struct Listener {
    /// The local port to which the socket is bound.
    pub port: u16,
    /// Whether it listens on all interfaces.
    pub is_wildcard: bool,
    /// What its descriptors in `/proc` link to.
    pub link: PathBuf,
}

/// The sockets that listen on any of `ports`.
pub fn on(ports: &[u16]) -> Vec<Listener> {
    let mut found = all();
    found.retain(|it| ports.contains(&it.port));
    found
}

pub(super) fn all() -> Vec<Listener> {
    let Ok(sockets) = listening_sockets(0) else {
        return from_tables();
    };
    sockets.into_iter().map(listener).collect()
}

/// This takes a hundred times as long.
fn from_tables() -> Vec<Listener> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(std::fs::read_to_string);
    let rows = tables.iter().flatten().flat_map(|table| table.lines());
    rows.filter_map(listening_socket).map(listener).collect()
}

fn listener((address, inode): (SocketAddr, u64)) -> Listener {
    Listener {
        port: address.port(),
        is_wildcard: address.ip().is_unspecified(),
        link: format!("socket:[{inode}]").into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_say_what_the_kernel_answers() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let found = on(&[socket.local_addr().unwrap().port()]);
        assert!(
            matches!(
                found[..],
                [Listener {
                    is_wildcard: false,
                    ..
                }]
            ),
            "{found:?}"
        );
        assert!(from_tables().contains(&found[0]));
    }
}
