//! Whose request is sent next. Clients take turns, by address; and none has more in flight than a
//! share of bytes, so that a few large requests of one do not keep the small ones of others waiting.
//!
//! How long an answer will be is not known before: it is estimated from the client's recent responses.
//! One address may be an ingress, so a single large response must not serialize all its requests.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use byzantine_consensus::RequestId;
use byzantine_consensus::limits::BLOB_BYTES;
use tokio::time::Instant;

/// What one address may have in flight, requests and answers; one request always may be.
const SHARE_BYTES: u64 = 1 << 20;

/// After this long without one, the longest answer counts half.
const LATELY: Duration = Duration::from_secs(10);

/// About this many of the latest responses make up the average.
const AVERAGED: u64 = 8;

/// A response is expected to be at least this fraction of the longest recent one. That bounds a burst
/// of large responses from a client that lowers its average with small ones.
const LONGEST_FRACTION: u64 = 32;

/// Addresses that are remembered though nothing of theirs is here.
const REMEMBERED: usize = 4096;

/// All requests that wait to be sent.
#[derive(Debug, Default)]
pub(super) struct Queue {
    clients: BTreeMap<IpAddr, Client>,
    /// The clients with waiting requests, the next one first.
    order: VecDeque<IpAddr>,
    waiting: usize,
}

#[derive(Debug)]
struct Client {
    waiting: VecDeque<(RequestId, u64)>,
    in_flight: u64,
    average: u64,
    longest: u64,
    since: Instant,
}

/// What a request in flight counts for, and for whom.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Share {
    client: IpAddr,
    bytes: u64,
}

impl Client {
    const fn new(now: Instant) -> Self {
        Self {
            waiting: VecDeque::new(),
            in_flight: 0,
            average: 0,
            longest: 0,
            since: now,
        }
    }

    /// What its next request counts for, if it may be sent.
    fn next(&self) -> Option<u64> {
        let (_, length) = self.waiting.front()?;
        let bytes = length + self.average.max(self.longest / LONGEST_FRACTION);
        let fits = self.in_flight == 0 || self.in_flight + bytes <= SHARE_BYTES;
        fits.then_some(bytes)
    }

    fn is_idle(&self) -> bool {
        self.in_flight == 0 && self.waiting.is_empty()
    }
}

impl Queue {
    /// A request of `length` bytes waits.
    pub(super) fn push(&mut self, client: IpAddr, request: RequestId, length: u64) {
        if self.clients.len() >= REMEMBERED {
            self.clients.retain(|_, client| !client.is_idle());
        }
        let known = self.clients.entry(client);
        let known = known.or_insert_with(|| Client::new(Instant::now()));
        if known.waiting.is_empty() {
            self.order.push_back(client);
        }
        known.waiting.push_back((request, length));
        self.waiting += 1;
    }

    /// The next request that may be sent.
    pub(super) fn pop(&mut self) -> Option<(RequestId, Share)> {
        for _ in 0..self.order.len() {
            let client = self.order.pop_front()?;
            let known = self.clients.get_mut(&client)?;
            let next = known.next();
            let request = next.and_then(|_| known.waiting.pop_front());
            if !known.waiting.is_empty() {
                self.order.push_back(client);
            }
            if let (Some(bytes), Some((request, _))) = (next, request) {
                known.in_flight += bytes;
                self.waiting -= 1;
                return Some((request, Share { client, bytes }));
            }
        }
        None
    }

    /// A request is over, with an answer of `length` bytes if it was sent at all.
    pub(super) fn end(&mut self, share: Share, length: u64) {
        self.end_at(share, length, Instant::now());
    }

    fn end_at(&mut self, share: Share, length: u64, now: Instant) {
        let Some(client) = self.clients.get_mut(&share.client) else {
            return;
        };
        client.in_flight -= share.bytes;
        // One download of a gigabyte must not serialize an address for a minute.
        let length = length.min(BLOB_BYTES as u64);
        client.average = (client.average * (AVERAGED - 1) + length) / AVERAGED;
        if length >= client.longest {
            (client.longest, client.since) = (length, now);
        } else if now.saturating_duration_since(client.since) > LATELY {
            (client.longest, client.since) = (client.longest / 2, now);
        }
    }

    /// Takes out what `keep` does not want.
    pub(super) fn retain(&mut self, mut keep: impl FnMut(&RequestId) -> bool) {
        for client in self.clients.values_mut() {
            client.waiting.retain(|(request, _)| keep(request));
        }
        let clients = &self.clients;
        let waits = |client: &IpAddr| clients.get(client).is_some_and(|it| !it.waiting.is_empty());
        self.order.retain(waits);
        self.waiting = clients.values().map(|client| client.waiting.len()).sum();
    }

    /// How many wait.
    pub(super) const fn len(&self) -> usize {
        self.waiting
    }

    /// Whether one of them may be sent.
    pub(super) fn is_ready(&self) -> bool {
        let mut clients = self.order.iter().filter_map(|it| self.clients.get(it));
        clients.any(|client| client.next().is_some())
    }
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Digest;

    use super::*;

    const RUDE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 0, 2));
    const POLITE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 0, 3));

    fn request(number: u8) -> RequestId {
        RequestId(Digest::of(&[number]))
    }

    fn next(queue: &mut Queue) -> Option<RequestId> {
        queue.pop().map(|(request, _)| request)
    }

    /// Completes one request for each response length.
    fn respond(queue: &mut Queue, lengths: &[u64], now: Instant) {
        for length in lengths {
            queue.push(RUDE, request(0), 1);
            let (_, share) = queue.pop().unwrap();
            queue.end_at(share, *length, now);
        }
    }

    #[test]
    fn one_large_response_among_small_ones_leaves_many_requests_in_flight() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        respond(&mut queue, &[SHARE_BYTES], now);
        respond(&mut queue, &[100; 100], now);
        for number in 0..100 {
            queue.push(RUDE, request(number), 0);
        }
        let sent = std::iter::from_fn(|| next(&mut queue)).count();
        assert_eq!(sent as u64, LONGEST_FRACTION);
    }

    #[test]
    fn clients_take_turns() {
        let mut queue = Queue::default();
        for number in 0..3 {
            queue.push(RUDE, request(number), 1);
        }
        queue.push(POLITE, request(9), 1);
        let order = [0, 9, 1, 2].map(|number| Some(request(number)));
        assert_eq!(order.map(|_| next(&mut queue)), order);
        assert_eq!((next(&mut queue), queue.len()), (None, 0));
    }

    #[test]
    fn who_gets_long_answers_has_few_in_flight() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        respond(&mut queue, &[SHARE_BYTES / 2; 16], now);
        for number in 1..5 {
            queue.push(RUDE, request(number), 0);
        }
        assert!(next(&mut queue).is_some() && next(&mut queue).is_some());
        assert!(!queue.is_ready() && next(&mut queue).is_none());
        queue.push(POLITE, request(9), 1);
        assert_eq!(next(&mut queue), Some(request(9)));
        assert_eq!(queue.len(), 2);
    }

    #[test]
    fn one_request_always_may_be_sent_and_long_answers_are_forgotten() {
        let (mut queue, mut now) = (Queue::default(), Instant::now());
        for _ in 0..30 {
            queue.push(RUDE, request(0), 9 * SHARE_BYTES);
            let (_, share) = queue.pop().unwrap();
            queue.push(RUDE, request(1), 0);
            assert!(!queue.is_ready());
            queue.retain(|_| false);
            queue.end_at(share, 0, now);
            now += 2 * LATELY;
        }
        assert_eq!(queue.clients[&RUDE].longest, 0);
        assert!(queue.order.is_empty() && queue.clients[&RUDE].is_idle());
    }
}
