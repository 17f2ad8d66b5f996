//! A replica that searches for an anchor gets entries, although the correct horizons move more often
//! than a question times out, and whatever f peers do.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_consensus::{LedgerState, Sequence};
use byzantine_proof::{Member, Membership, ReplicaId, SecretKey, ServiceName};
use byzantine_recovery::AnchorSearch;

/// In milliseconds. A thousand sequences pass in a second.
const REST: u64 = 2000;
const TIMEOUT: u64 = 3000;
const START: u64 = 1_000_000;

#[derive(Debug, Clone, Copy)]
enum Peer {
    /// Its horizon moves at this phase of each rest.
    Correct(u64),
    Dead,
    /// Shows the next certificate, after this delay.
    Creeping(u64),
    /// Shows a horizon just below the newest possible one if it is polled, and is a silent source.
    Stalling,
}

struct Joiner {
    peers: Vec<Peer>,
    members: Membership,
    search: AnchorSearch,
    last: u64,
    source: usize,
    asked: u64,
    /// By arrival and peer: a horizon, or else entries.
    replies: BTreeMap<(u64, usize), Option<u64>>,
}

fn id(place: usize) -> ReplicaId {
    ReplicaId(place.try_into().unwrap())
}

impl Joiner {
    fn ask(&mut self, place: usize, now: u64) {
        let (delay, reply) = match self.peers[place] {
            Peer::Correct(phase) => {
                let horizon = now - (now + phase) % REST;
                (5 + phase % 40, (horizon > self.last).then_some(horizon))
            }
            Peer::Creeping(delay) => (delay, Some(self.last + 1)),
            Peer::Stalling if place != self.source => (1, Some(now - REST / 2)),
            Peer::Dead | Peer::Stalling => return,
        };
        self.replies.insert((now + delay, place), reply);
    }

    fn ask_source(&mut self, source: usize, now: u64) {
        (self.source, self.asked) = (source % self.peers.len(), now);
        self.ask(self.source, now);
    }

    fn on_anchor(&mut self, from: usize, horizon: u64, now: u64) {
        let is_refusal = from == self.source && horizon > self.last;
        if !self.search.accept(id(from)) && !is_refusal {
            return;
        }
        let state = LedgerState {
            sequence: Sequence(horizon),
            ..LedgerState::default()
        };
        self.search.record(id(from), state);
        if is_refusal {
            self.note_failure(now);
            let all: Vec<_> = (0..self.peers.len()).map(id).collect();
            for peer in self.search.poll(id(from), &all, Duration::from_millis(now)) {
                self.ask(peer.0.into(), now);
            }
        }
        let anchor = self.search.choose(Sequence(self.last), &self.members);
        let anchor = anchor.map(|it| it.sequence.0);
        assert!(anchor <= Some(now), "no correct peer has pruned so far");
        if anchor.is_some() || is_refusal {
            self.last = anchor.unwrap_or(self.last);
            let supplier = self.search.supplier(Sequence(self.last));
            self.ask_source(supplier.map_or(self.source + 1, |it| it.0.into()), now);
        }
    }

    fn note_failure(&mut self, now: u64) {
        let waited = Duration::from_millis(now - self.asked);
        self.search.note_failure(id(self.source), waited);
    }

    /// The time until its source gives entries.
    fn run(mut self, limit: u64) -> Option<u64> {
        self.ask_source(0, START);
        loop {
            let timeout = self.asked + TIMEOUT;
            match self.replies.first_entry().filter(|it| it.key().0 < timeout) {
                _ if timeout > START + limit => return None,
                Some(entry) => match entry.remove_entry() {
                    ((now, from), None) if from == self.source => return Some(now - START),
                    ((now, from), Some(horizon)) => self.on_anchor(from, horizon, now),
                    ((_, from), None) => self.search.record_entries(id(from)),
                },
                None => {
                    self.note_failure(timeout);
                    self.ask_source(self.source + 1, timeout);
                }
            }
        }
    }
}

fn members(faults: usize) -> Membership {
    let key = |kind, place| SecretKey::from_seed(&[kind + 4 * id(place).0; 32]).public_key();
    let member = |place| Member {
        id: id(place),
        vote: key(0, place),
        cosigner: key(1, place),
        link: key(2, place),
    };
    let service = ServiceName::new("echo", "local", "test.example").unwrap();
    let members = (0..=3 * faults).map(member).collect();
    let faults = u8::try_from(faults).unwrap();
    Membership::new(service, 0, faults, 2 * faults + 1, members).unwrap()
}

#[test]
fn no_faulty_peers_hold_a_joining_replica_back() {
    for faults in [1, 2, 7] {
        let members = members(faults);
        for seed in 0..2000 {
            let mut random = fastrand::Rng::with_seed(seed);
            let mut draw = |place| match random.u8(..4) {
                _ if place >= faults => Peer::Correct(random.u64(..REST)),
                0 => Peer::Dead,
                1 => Peer::Creeping(1),
                2 => Peer::Creeping(TIMEOUT - 1),
                _ => Peer::Stalling,
            };
            let mut peers: Vec<_> = (0..3 * faults).map(&mut draw).collect();
            random.shuffle(&mut peers);
            let joiner = Joiner {
                peers: peers.clone(),
                members: members.clone(),
                search: AnchorSearch::default(),
                last: 0,
                source: 0,
                asked: START,
                replies: BTreeMap::new(),
            };
            let limit = (3 * faults as u64 + 3) * TIMEOUT;
            assert!(joiner.run(limit).is_some(), "seed {seed}: {peers:?}");
        }
    }
}
