//! Ports that nobody listens on, and that no other test is given.

use std::collections::VecDeque;
use std::fs::File;
use std::net::{Ipv4Addr, TcpListener};
use std::sync::{Mutex, PoisonError};

use crate::locks;

/// Below the range from which the system takes the ports of outgoing connections.
const LOWEST: u16 = 20_000;

const BLOCKS: u16 = 120;

/// Enough for ten replicas.
const BLOCK_SIZE: u16 = 100;

/// More blocks than one test uses. A process that runs many tests releases its oldest.
const MAX_RESERVED: usize = 24;

/// The first of `count` adjacent free ports. Their block stays reserved while nothing listens on
/// it, as before a service starts and while it restarts.
pub fn free_block(count: u16) -> u16 {
    static RESERVED: Mutex<VecDeque<File>> = Mutex::new(VecDeque::new());
    assert!(count <= BLOCK_SIZE, "a block has only {BLOCK_SIZE} ports");
    let first = fastrand::u16(..BLOCKS);
    let mut bases = (first..first + BLOCKS).map(|block| LOWEST + block % BLOCKS * BLOCK_SIZE);
    let found = bases.find_map(|base| Some((base, reserve(base, count)?)));
    let (base, lock) = found.expect("the machine has a block of free ports");
    let mut reserved = RESERVED.lock().unwrap_or_else(PoisonError::into_inner);
    reserved.push_front(lock);
    reserved.truncate(MAX_RESERVED);
    base
}

fn reserve(base: u16, count: u16) -> Option<File> {
    let lock = locks::open(&format!("ports-{base}"));
    lock.try_lock().ok()?;
    (base..base + count).all(is_free).then_some(lock)
}

fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_that_is_reserved_or_has_a_taken_port_is_passed_over() {
        let first = free_block(3);
        assert!(reserve(first, 3).is_none());
        let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, first + 1)).unwrap();
        assert!((0..240).all(|_| free_block(3) != first));
        assert_ne!(free_block(3), free_block(3));
    }
}
