//! A download from sources of which only one must be correct.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use byzantine_recovery::{CHUNK_TIMEOUT, Downloader, WINDOW_BYTES, WINDOW_CHUNKS};
use fastrand::Rng;

const TICK: Duration = Duration::from_millis(250);
const MAX_CHUNK_BYTES: usize = 256 << 10;

/// Until then, even the link of the correct source loses messages.
const STABLE: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Differences {
    Correct,
    Silent,
    /// Delivers just before or after the timeout.
    Slow,
    Lying,
    /// Delivers nothing, and leaves for a moment before its requests expire.
    Vanishing,
    /// Delivers one chunk in ten.
    Grudging,
}

const FAULTS: [Differences; 5] = [
    Differences::Silent,
    Differences::Slow,
    Differences::Lying,
    Differences::Vanishing,
    Differences::Grudging,
];

struct World {
    random: Rng,
    peers: Vec<Differences>,
    /// Whether a peer stops being a source once it has sent a wrong chunk.
    bans_liars: bool,
    banned: BTreeSet<usize>,
    missing: BTreeMap<u32, usize>,
    /// Responses with their time of arrival, sender and chunk.
    in_transit: Vec<(Duration, usize, u32)>,
    downloader: Downloader<usize, u32>,
    now: Duration,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        let faulty = (0..random.usize(..12)).map(|_| FAULTS[random.usize(..FAULTS.len())]);
        let mut peers: Vec<Differences> = faulty.chain([Differences::Correct]).collect();
        random.shuffle(&mut peers);
        let count = [1, 5, 300][random.usize(..3)];
        let longest = [100, MAX_CHUNK_BYTES][random.usize(..2)];
        Self {
            missing: (0..count)
                .map(|it| (it, random.usize(1..=longest)))
                .collect(),
            bans_liars: random.bool(),
            random,
            peers,
            banned: BTreeSet::new(),
            in_transit: Vec::new(),
            downloader: Downloader::default(),
            now: Duration::ZERO,
        }
    }

    fn sources(&self) -> Vec<usize> {
        let has_left = |peer: usize| {
            let second = self.now.as_secs() + peer as u64;
            self.peers[peer] == Differences::Vanishing && second.is_multiple_of(4)
        };
        let peers = 0..self.peers.len();
        peers
            .filter(|it| !has_left(*it) && !self.banned.contains(it))
            .collect()
    }

    fn delay(&mut self, peer: usize) -> Option<Duration> {
        let quick = Duration::from_millis(self.random.u64(..500));
        match self.peers[peer] {
            Differences::Correct => (self.now >= STABLE || self.random.bool()).then_some(quick),
            Differences::Lying => Some(quick),
            Differences::Slow => Some(Duration::from_millis(self.random.u64(4000..7000))),
            Differences::Grudging => (self.random.u8(..10) == 0).then_some(quick),
            Differences::Silent | Differences::Vanishing => None,
        }
    }

    fn tick(&mut self) {
        let (sources, mut sent) = (self.sources(), BTreeMap::<usize, Vec<usize>>::new());
        let requests = self
            .downloader
            .requests(&sources, self.missing.clone(), self.now);
        for (peer, chunk) in requests {
            assert!(sources.contains(&peer));
            sent.entry(peer).or_default().push(self.missing[&chunk]);
            if let Some(delay) = self.delay(peer) {
                self.in_transit.push((self.now + delay, peer, chunk));
            }
        }
        for lengths in sent.values() {
            assert!(lengths.len() <= WINDOW_CHUNKS);
            assert!(lengths.iter().sum::<usize>() < WINDOW_BYTES + MAX_CHUNK_BYTES);
        }
        let most = self.missing.len().min(sources.len() * WINDOW_CHUNKS);
        assert!(self.downloader.open_requests() <= most);
        self.now += TICK;
        for (_, peer, chunk) in self.in_transit.extract_if(.., |it| it.0 <= self.now) {
            if self.peers[peer] != Differences::Lying {
                self.missing.remove(&chunk);
                self.downloader.received(peer, chunk);
            } else if self.bans_liars {
                self.banned.insert(peer);
            }
        }
    }
}

#[test]
fn one_correct_source_is_enough_and_open_requests_are_bounded() {
    for seed in 0..1000 {
        let mut world = World::new(seed);
        while !world.missing.is_empty() {
            world.tick();
            let peers = &world.peers;
            assert!(world.now < Duration::from_mins(6), "seed {seed}: {peers:?}");
        }
        assert_eq!(world.downloader.open_requests(), 0, "seed {seed}");
    }
}

#[test]
fn a_source_that_leaves_before_each_timeout_does_not_keep_the_last_chunk() {
    let mut downloader = Downloader::default();
    let mut ask = |sources: &[char], now| downloader.requests(sources, [(7, 1)], now);
    assert_eq!(ask(&['a', 'b'], Duration::ZERO), [('a', 7)]);
    assert_eq!(ask(&[], TICK), []);
    assert_eq!(ask(&['a', 'b'], 2 * TICK), [('b', 7)]);
}

#[test]
fn a_source_that_failed_once_is_used_again_beside_a_slow_one() {
    let mut downloader = Downloader::default();
    let missing = |first: u64| (first..first + 9).map(|chunk| (chunk, WINDOW_BYTES));
    downloader.requests(&['a'], missing(0), Duration::ZERO);
    let is_asked_again = (2..20).any(|round| {
        let requests =
            downloader.requests(&['a', 'b'], missing(round), Duration::from_secs(4 * round));
        downloader.received('b', round);
        requests.iter().any(|(peer, _)| *peer == 'a')
    });
    assert!(is_asked_again);
}

#[test]
fn it_is_stalled_only_while_every_source_keeps_failing() {
    let (mut downloader, sources) = (Downloader::default(), ['a', 'b']);
    assert!(downloader.is_stalled(&[]));
    for round in 0..=3 {
        assert!(!downloader.is_stalled(&sources));
        let missing = (0..3).map(|chunk| (chunk, WINDOW_BYTES));
        downloader.requests(&sources, missing, round * CHUNK_TIMEOUT);
    }
    assert!(downloader.is_stalled(&sources));
    assert!(!downloader.is_stalled(&['a', 'b', 'c']));
    downloader.received('b', 1);
    assert!(!downloader.is_stalled(&sources));
}
