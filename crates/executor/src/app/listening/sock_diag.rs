//! Asks the kernel which sockets listen on a port (`sock_diag(7)`).
//!
//! That takes some 50 µs. The tables below `/proc/net` tell the same in milliseconds, since they
//! list all connections behind it; they are for where the kernel does not answer.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use socket2::{Domain, Protocol, Socket, Type};

const AF_NETLINK: i32 = 16;
const NETLINK_SOCK_DIAG: i32 = 4;

const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const IPPROTO_TCP: u8 = 6;

/// The state `TCP_LISTEN`, as a bit.
const LISTENS: u32 = 1 << 10;

/// `NLM_F_REQUEST | NLM_F_DUMP`: all that fit, not one.
const ALL: u16 = 0x301;

const NLMSG_DONE: u16 = 3;
const SOCK_DIAG_BY_FAMILY: u16 = 20;

/// `struct nlmsghdr`, and with `struct inet_diag_req_v2` behind it.
const HEAD_BYTES: usize = 16;
const QUESTION_BYTES: usize = HEAD_BYTES + 56;

/// `struct inet_diag_msg`.
const ANSWER_BYTES: usize = 72;

/// What the kernel writes at once at most; some 400 sockets, and one port has a few.
const PAGE_BYTES: usize = 32 * 1024;
const MAX_PAGES: usize = 16;

/// Address and inode of each socket that listens on a port; on any, if that is 0.
///
/// # Errors
/// If the kernel does not answer such questions.
pub fn listening(port: u16) -> io::Result<Vec<(SocketAddr, u64)>> {
    let mut found = ask(AF_INET, port)?;
    // Without IPv6 there is no second answer.
    found.extend(ask(AF_INET6, port).unwrap_or_default());
    Ok(found)
}

fn ask(family: u8, port: u16) -> io::Result<Vec<(SocketAddr, u64)>> {
    let (domain, protocol) = (Domain::from(AF_NETLINK), Protocol::from(NETLINK_SOCK_DIAG));
    let mut socket = Socket::new(domain, Type::RAW, Some(protocol))?;
    socket.write_all(&question(family, port))?;
    let (mut found, mut page) = (Vec::new(), vec![0; PAGE_BYTES]);
    for _ in 0..MAX_PAGES {
        let length = socket.read(&mut page)?;
        if read(&page[..length], &mut found)? {
            return Ok(found);
        }
    }
    Err(ErrorKind::QuotaExceeded.into())
}

fn question(family: u8, port: u16) -> Vec<u8> {
    let length = u32::try_from(QUESTION_BYTES).unwrap_or_default();
    let mut question = Vec::with_capacity(QUESTION_BYTES);
    question.extend(length.to_ne_bytes());
    question.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    question.extend(ALL.to_ne_bytes());
    question.extend([0; 8]);
    question.extend([family, IPPROTO_TCP, 0, 0]);
    question.extend(LISTENS.to_ne_bytes());
    question.extend(port.to_be_bytes());
    question.resize(QUESTION_BYTES, 0);
    question
}

/// Takes the messages of a page; true behind the last one.
fn read(mut page: &[u8], found: &mut Vec<(SocketAddr, u64)>) -> io::Result<bool> {
    while let Some((head, _)) = page.split_first_chunk::<HEAD_BYTES>() {
        let length = u32::from_ne_bytes([head[0], head[1], head[2], head[3]]);
        let length = usize::try_from(length).unwrap_or(usize::MAX);
        match u16::from_ne_bytes([head[4], head[5]]) {
            NLMSG_DONE => return Ok(true),
            SOCK_DIAG_BY_FAMILY => {}
            _ => return Err(ErrorKind::Unsupported.into()),
        }
        let message = page.get(HEAD_BYTES..length);
        let message = message.ok_or(ErrorKind::InvalidData)?;
        found.push(socket(message).ok_or(ErrorKind::InvalidData)?);
        // Messages begin at multiples of four.
        page = page.get(length.next_multiple_of(4)..).unwrap_or_default();
    }
    Ok(false)
}

fn socket(message: &[u8]) -> Option<(SocketAddr, u64)> {
    let message = message.first_chunk::<ANSWER_BYTES>()?;
    let port = u16::from_be_bytes([message[4], message[5]]);
    let address = match message[0] {
        AF_INET => IpAddr::from(Ipv4Addr::from(*message[8..].first_chunk::<4>()?)),
        AF_INET6 => IpAddr::from(Ipv6Addr::from(*message[8..].first_chunk::<16>()?)),
        _ => return None,
    };
    let inode = u32::from_ne_bytes(*message.last_chunk::<4>()?);
    Some((SocketAddr::new(address, port), inode.into()))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_listener_is_found_by_its_port_alone() {
        for bound in ["127.0.0.1:0", "[::]:0"] {
            let Ok(listener) = TcpListener::bind(bound) else {
                continue;
            };
            let address = listener.local_addr().unwrap();
            let _other = TcpListener::bind("127.0.0.1:0").unwrap();
            let found = listening(address.port()).unwrap();
            assert_eq!(found.len(), 1, "{found:?}");
            assert_eq!(found[0].0, address);
            drop(listener);
            assert_eq!(listening(address.port()).unwrap(), []);
        }
    }

    #[test]
    fn what_is_cut_off_or_unknown_is_an_error() {
        let mut found = Vec::new();
        let mut refusal = question(AF_INET, 1);
        refusal[4..6].copy_from_slice(&2_u16.to_ne_bytes());
        assert!(read(&refusal, &mut found).is_err());
        assert!(read(&question(AF_INET, 1)[..40], &mut found).is_err());
        assert!(!read(&[], &mut found).unwrap());
        assert_eq!(found, []);
    }
}
