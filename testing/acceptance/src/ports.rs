//! Ports that nobody listens on.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};

/// Below the range from which the system takes the ports of outgoing connections.
const LOWEST: u16 = 20_000;

/// Above the last block tried.
const HIGHEST: u16 = 32_000;

/// The first of `count` adjacent free ports.
pub fn free_block(count: u16) -> u16 {
    // A block is not bound at once, so two tests of one program must not be given the same.
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let steps = (0..120).map(|_| NEXT.fetch_add(1, Ordering::Relaxed) % 120);
    // Different test programs start at different places, so that they seldom meet.
    let spread = u16::try_from(std::process::id() % 100).unwrap_or(0) * 100;
    let bases = steps.map(|step| LOWEST + (spread + step * 100) % (HIGHEST - LOWEST));
    let mut free = bases.filter(|base| (*base..base + count).all(is_free));
    free.next().expect("the machine has a block of free ports")
}

fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_with_a_taken_port_is_passed_over() {
        let first = free_block(3);
        let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, first + 1)).unwrap();
        assert!((0..240).all(|_| free_block(3) != first));
        assert_ne!(free_block(3), free_block(3));
    }
}
