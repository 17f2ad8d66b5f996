//! How much one client, and all together, may ask for.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use crate::shared::lock::lock;

/// Connections of one address at a time; all replicas of a node may share one.
const CONNECTIONS_PER_ADDRESS: usize = 64;

/// Requests of one address at once, and a second.
const REQUEST_BURST: u32 = 100;
const REQUESTS_PER_SECOND: f64 = 10.0;

/// Addresses that are remembered.
const MAX_ADDRESSES: usize = 4096;

/// Something that is used up, and comes back with time.
#[derive(Debug)]
pub(super) struct TokenBucket {
    left: f64,
    burst: f64,
    per_second: f64,
    counted: Option<Instant>,
}

impl TokenBucket {
    pub(super) fn new(burst: u32, per_second: f64) -> Self {
        let burst = f64::from(burst);
        Self {
            left: burst,
            burst,
            per_second,
            counted: None,
        }
    }

    /// Takes one, if there is one.
    pub(super) fn take(&mut self, now: Instant) -> bool {
        self.count(now);
        let enough = self.left >= 1.0;
        if enough {
            self.left -= 1.0;
        }
        enough
    }

    fn is_full(&mut self, now: Instant) -> bool {
        self.count(now);
        self.left >= self.burst
    }

    fn count(&mut self, now: Instant) {
        let last = self.counted.replace(now).unwrap_or(now);
        let elapsed = now.saturating_duration_since(last).as_secs_f64();
        self.left = (self.left + elapsed * self.per_second).min(self.burst);
    }
}

/// The addresses that are connected, or recently were.
#[derive(Debug, Default)]
pub(super) struct Clients(Mutex<HashMap<IpAddr, ClientUsage>>);

#[derive(Debug)]
struct ClientUsage {
    connections: usize,
    requests: TokenBucket,
}

/// Counts one connection of a client until it is dropped.
#[derive(Debug)]
pub(super) struct Permit {
    clients: Arc<Clients>,
    address: IpAddr,
}

impl Clients {
    /// Lets a connection in, if its address has not too many already.
    pub(super) fn admit(self: &Arc<Self>, address: IpAddr) -> Option<Permit> {
        let mut all = lock(&self.0);
        evict_idle(&mut all);
        if all.len() >= MAX_ADDRESSES && !all.contains_key(&address) {
            return None;
        }
        let client = all.entry(address).or_insert_with(|| ClientUsage {
            connections: 0,
            requests: TokenBucket::new(REQUEST_BURST, REQUESTS_PER_SECOND),
        });
        if client.connections >= CONNECTIONS_PER_ADDRESS {
            return None;
        }
        client.connections += 1;
        let clients = Arc::clone(self);
        Some(Permit { clients, address })
    }
}

fn evict_idle(all: &mut HashMap<IpAddr, ClientUsage>) {
    if all.len() >= MAX_ADDRESSES {
        let now = Instant::now();
        all.retain(|_, client| client.connections > 0 || !client.requests.is_full(now));
    }
}

impl Permit {
    /// Whether one more request is not too many.
    pub(super) fn allows_request(&self) -> bool {
        let mut all = lock(&self.clients.0);
        all.get_mut(&self.address)
            .is_none_or(|client| client.requests.take(Instant::now()))
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if let Some(client) = lock(&self.clients.0).get_mut(&self.address) {
            client.connections -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_budget_comes_back_with_time() {
        let mut budget = TokenBucket::new(2, 1.0);
        let start = Instant::now();
        assert!(budget.take(start) && budget.take(start) && !budget.take(start));
        let later = start + Duration::from_millis(1500);
        assert!(budget.take(later) && !budget.take(later));
        assert!(!budget.is_full(later));
        assert!(budget.is_full(later + Duration::from_mins(1)));
    }

    #[test]
    fn one_address_has_so_many_connections_and_others_theirs() {
        let clients = Arc::new(Clients::default());
        let address = |last| IpAddr::from([10, 0, 0, last]);
        let mut permits: Vec<_> = (0..CONNECTIONS_PER_ADDRESS)
            .map(|_| clients.admit(address(1)).unwrap())
            .collect();
        assert!(clients.admit(address(1)).is_none());
        assert!(clients.admit(address(2)).is_some());
        permits.pop();
        assert!(clients.admit(address(1)).is_some());
    }

    #[test]
    fn one_address_asks_so_often() {
        let clients = Arc::new(Clients::default());
        let permit = clients.admit(IpAddr::from([10, 0, 0, 1])).unwrap();
        let asked = (0..10 * REQUEST_BURST)
            .filter(|_| permit.allows_request())
            .count();
        assert!((100..200).contains(&asked), "{asked}");
    }

    #[test]
    fn the_quiet_are_forgotten_before_anybody_is_refused() {
        let clients = Arc::new(Clients::default());
        for number in 0..MAX_ADDRESSES * 2 {
            let [.., a, b] = u32::try_from(number).unwrap().to_be_bytes();
            assert!(clients.admit(IpAddr::from([10, 0, a, b])).is_some());
        }
        assert!(lock(&clients.0).len() <= MAX_ADDRESSES);
    }
}
