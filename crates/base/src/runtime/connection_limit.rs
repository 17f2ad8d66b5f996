//! Limits the connections of one port to a number of slots.
//!
//! When all are taken, the address with the most connections gives one up: that which has waited
//! for its client longest. So one address may have every slot, and cannot keep it from others.
//! A connection that is only kept alive, beyond the usual silence, goes before any of those.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::runtime::tasks::lock;

/// The slowest that an answer may be read, in bytes a second.
const SLOWEST_READER: u64 = 16 * 1024;

/// The slots of one port.
pub struct ConnectionSlots {
    most: usize,
    idle_timeout: Duration,
    /// How much longer a connection without a request is kept.
    extension: Duration,
    taken: Shared,
}

type Shared = Arc<Mutex<Taken>>;

#[derive(Default)]
struct Taken {
    next: u64,
    count: usize,
    connections: BTreeMap<IpAddr, BTreeMap<u64, Connection>>,
}

struct Connection {
    /// Requests of it that are being worked on: its client waits, and not we for it.
    working: usize,
    /// Requests of it that hold memory.
    exchanges: usize,
    /// How long its client may be silent.
    until: Instant,
    /// Dropped when the slot is needed.
    _claim: oneshot::Sender<()>,
}

impl Connection {
    fn is_silent(&self, longer: Duration, now: Instant) -> bool {
        self.working == 0 && self.until + longer <= now
    }
}

impl ConnectionSlots {
    /// So many slots; a client may be silent for `idle_timeout` on one.
    pub fn new(most: usize, idle_timeout: Duration) -> Self {
        let taken = Shared::default();
        Self {
            most,
            idle_timeout,
            extension: Duration::ZERO,
            taken,
        }
    }

    /// Keeps a connection without an [`Exchange`] for this long instead, unless its slot is needed.
    #[must_use]
    pub fn keeping_idle(self, timeout: Duration) -> Self {
        let extension = timeout.saturating_sub(self.idle_timeout);
        Self { extension, ..self }
    }

    /// A slot for a connection from `address`, if need be another's; `None` while all are worked
    /// on and no address has more than this one.
    pub fn take(&self, peer: IpAddr) -> Option<ConnectionSlot> {
        let address = client(peer);
        let mut taken = lock(&self.taken);
        if taken.count >= self.most {
            let overdue = taken.longest_overdue(Instant::now());
            let (address, number) = overdue.or_else(|| taken.dispensable(address))?;
            taken.remove(address, number);
        }
        let (claim, claimed) = oneshot::channel();
        let connection = Connection {
            working: 0,
            exchanges: 0,
            until: Instant::now() + self.idle_timeout,
            _claim: claim,
        };
        let number = taken.add(address, connection);
        let visitor = Visitor {
            peer,
            address,
            number,
            idle_timeout: self.idle_timeout,
            taken: Arc::clone(&self.taken),
        };
        Some(ConnectionSlot { visitor, claimed })
    }

    /// Ends the connections whose clients were silent for too long.
    pub fn end_silent(&self) {
        self.end_silent_at(Instant::now());
    }

    fn end_silent_at(&self, now: Instant) {
        let silent = |connection: &Connection| match connection.exchanges {
            0 => connection.is_silent(self.extension, now),
            _ => connection.is_silent(Duration::ZERO, now),
        };
        let mut taken = lock(&self.taken);
        taken.connections.retain(|_, connections| {
            connections.retain(|_, connection| !silent(connection));
            !connections.is_empty()
        });
        taken.count = taken.connections.values().map(BTreeMap::len).sum();
    }
}

impl Taken {
    fn add(&mut self, address: IpAddr, connection: Connection) -> u64 {
        self.next += 1;
        self.count += 1;
        let connections = self.connections.entry(address).or_default();
        connections.insert(self.next, connection);
        self.next
    }

    fn remove(&mut self, address: IpAddr, number: u64) {
        if let Some(connections) = self.connections.get_mut(&address) {
            self.count -= usize::from(connections.remove(&number).is_some());
            if connections.is_empty() {
                self.connections.remove(&address);
            }
        }
    }

    /// The connection whose time for silence ran out first, of any address.
    fn longest_overdue(&self, now: Instant) -> Option<(IpAddr, u64)> {
        let addresses = self.connections.iter();
        let overdue = addresses
            .flat_map(|(address, connections)| connections.iter().map(|it| (*address, it)))
            .filter(|(_, (_, connection))| connection.is_silent(Duration::ZERO, now));
        let chosen = overdue.min_by_key(|(_, (_, connection))| connection.until);
        chosen.map(|(address, (number, _))| (address, *number))
    }

    /// The connection to end for a newcomer. Work is given up only for one who has less.
    fn dispensable(&self, newcomer: IpAddr) -> Option<(IpAddr, u64)> {
        let own = self.connections.get(&newcomer).map_or(0, BTreeMap::len);
        let most = self.connections.values().map(BTreeMap::len).max()?;
        let crowded = |address: IpAddr, count: usize| {
            if most > own {
                count == most
            } else {
                address == newcomer
            }
        };
        let addresses = self.connections.iter();
        let candidates = addresses
            .filter(|(address, connections)| crowded(**address, connections.len()))
            .flat_map(|(address, connections)| connections.iter().map(|it| (*address, it)))
            .filter(|(_, (_, connection))| most > own || connection.working == 0);
        let chosen =
            candidates.min_by_key(|(_, (_, connection))| (connection.working, connection.until));
        chosen.map(|(address, (number, _))| (address, *number))
    }
}

/// A taken slot; free again when dropped.
pub struct ConnectionSlot {
    visitor: Visitor,
    claimed: oneshot::Receiver<()>,
}

impl ConnectionSlot {
    /// Who has it.
    pub fn visitor(&self) -> &Visitor {
        &self.visitor
    }

    /// Serves a connection to its end, or until the slot is needed; `None` then.
    pub async fn hold<T>(mut self, connection: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            done = connection => Some(done),
            _ = &mut self.claimed => None,
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let visitor = &self.visitor;
        lock(&visitor.taken).remove(visitor.address, visitor.number);
    }
}

/// The client on a slot.
#[derive(Clone)]
pub struct Visitor {
    peer: IpAddr,
    address: IpAddr,
    number: u64,
    idle_timeout: Duration,
    taken: Shared,
}

impl Visitor {
    /// The other end of the connection.
    pub fn peer(&self) -> IpAddr {
        self.peer
    }

    /// Whom to count as one client.
    pub fn address(&self) -> IpAddr {
        self.address
    }

    /// Gives the client time to read an answer and to ask for more.
    pub fn expect_silence(&self, answer_bytes: usize) {
        let reading = Duration::from_secs(answer_bytes as u64 / SLOWEST_READER);
        let until = Instant::now() + self.idle_timeout + reading;
        self.change(|connection| connection.until = connection.until.max(until));
    }

    /// Until the value is dropped, a request holds memory, so the connection does not count as idle.
    pub fn exchange(&self) -> Exchange {
        self.change(|connection| connection.exchanges += 1);
        Exchange(self.clone())
    }

    /// Until the value is dropped, the client waits for us.
    pub fn work(&self) -> Work {
        self.change(|connection| connection.working += 1);
        Work(self.clone())
    }

    fn change(&self, change: impl FnOnce(&mut Connection)) {
        let mut taken = lock(&self.taken);
        let connections = taken.connections.get_mut(&self.address);
        if let Some(connection) = connections.and_then(|all| all.get_mut(&self.number)) {
            change(connection);
        }
    }
}

/// Something that a client waits for.
pub struct Work(Visitor);

impl Drop for Work {
    fn drop(&mut self) {
        self.0.expect_silence(0);
        self.0.change(|connection| connection.working -= 1);
    }
}

/// A request, from its admission until its response is sent.
pub struct Exchange(Visitor);

impl Drop for Exchange {
    fn drop(&mut self) {
        self.0.expect_silence(0);
        self.0.change(|connection| connection.exchanges -= 1);
    }
}

/// What one client has: an IPv4 address, or the /64 that every IPv6 host gets.
fn client(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((u128::from(address) >> 64 << 64).into()),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

    fn address(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    fn ended(slot: &mut ConnectionSlot) -> bool {
        slot.claimed.try_recv() == Err(oneshot::error::TryRecvError::Closed)
    }

    #[test]
    fn the_crowd_gives_up_its_longest_silent_connection() {
        let slots = ConnectionSlots::new(3, IDLE_TIMEOUT);
        let mut crowd: Vec<ConnectionSlot> =
            (0..3).filter_map(|_| slots.take(address(1))).collect();
        crowd[0].visitor().expect_silence(0);
        let _work = crowd[1].visitor().work();
        let mut newcomer = slots.take(address(2)).unwrap();
        assert_eq!(
            crowd.iter_mut().map(ended).collect::<Vec<_>>(),
            [false, false, true]
        );
        // One who has less is worth more than work of one who has most.
        let _work = crowd[0].visitor().work();
        let mut other = slots.take(address(3)).unwrap();
        assert!(ended(&mut crowd[0]) != ended(&mut crowd[1]));
        assert!(!ended(&mut newcomer) && !ended(&mut other));
    }

    #[test]
    fn nobody_displaces_own_work() {
        let slots = ConnectionSlots::new(2, IDLE_TIMEOUT);
        let first = slots.take(address(1)).unwrap();
        let mut second = slots.take(address(1)).unwrap();
        let _work = first.visitor().work();
        let third = slots.take(address(1)).unwrap();
        assert!(ended(&mut second));
        let _more = third.visitor().work();
        assert!(slots.take(address(1)).is_none());
        drop(third);
        assert!(slots.take(address(1)).is_some());
    }

    #[test]
    fn silence_ends_a_connection_and_work_does_not() {
        let slots = ConnectionSlots::new(3, IDLE_TIMEOUT);
        let mut all: Vec<ConnectionSlot> = (0..3).filter_map(|_| slots.take(address(1))).collect();
        let work = all[0].visitor().work();
        all[1].visitor().expect_silence(1024 * 1024);
        slots.end_silent_at(Instant::now() + IDLE_TIMEOUT);
        assert_eq!(
            all.iter_mut().map(ended).collect::<Vec<_>>(),
            [false, false, true]
        );
        drop(work);
        slots.end_silent_at(Instant::now() + IDLE_TIMEOUT);
        assert_eq!(
            all.iter_mut().map(ended).collect::<Vec<_>>(),
            [true, false, true]
        );
    }

    #[test]
    fn only_a_connection_without_a_request_is_kept_for_longer() {
        let slots = ConnectionSlots::new(2, IDLE_TIMEOUT).keeping_idle(10 * IDLE_TIMEOUT);
        let [mut idle, mut stalled] = [1, 2].map(|last| slots.take(address(last)).unwrap());
        drop(idle.visitor().exchange());
        let _unread = stalled.visitor().exchange();
        slots.end_silent_at(Instant::now() + IDLE_TIMEOUT);
        assert_eq!((ended(&mut idle), ended(&mut stalled)), (false, true));
        slots.end_silent_at(Instant::now() + 9 * IDLE_TIMEOUT);
        assert!(!ended(&mut idle));
        slots.end_silent_at(Instant::now() + 10 * IDLE_TIMEOUT);
        assert!(ended(&mut idle));
    }

    #[test]
    fn a_connection_that_is_kept_for_longer_gives_way_to_anyone() {
        let slots = ConnectionSlots::new(4, Duration::ZERO).keeping_idle(IDLE_TIMEOUT);
        let mut all = [1, 1, 2, 3].map(|last| slots.take(address(last)).unwrap());
        let _work = [all[0].visitor().work(), all[1].visitor().work()];
        let newcomer = slots.take(address(4)).unwrap();
        assert_eq!(all.each_mut().map(ended), [false, false, true, false]);
        let _more = newcomer.visitor().work();
        let _busiest = slots.take(address(1)).unwrap();
        assert_eq!(all.each_mut().map(ended), [false, false, true, true]);
    }

    #[test]
    fn a_host_with_many_addresses_is_one_client() {
        let of = |text: &str| client(text.parse().unwrap());
        assert_eq!(of("2001:db8::1:2:3:4"), of("2001:db8::9"));
        assert_ne!(of("2001:db8:0:1::1"), of("2001:db8::1"));
        assert_eq!(of("::ffff:10.0.0.1"), of("10.0.0.1"));
        assert_ne!(of("10.0.0.1"), of("10.0.0.2"));
    }
}
