//! A bounded ledger against one that keeps everything: pruning, anchors, old hashes and the archive.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_consensus::{Blob, CallTimes, Follower, LedgerState, Sequence, UnixMillis};
use byzantine_proof::{Digest, HttpSettings, Tile};
use byzantine_store::blobs::BlobStore;
use byzantine_store::ledger::{Dispensable, Ledger, LedgerError};
use byzantine_store::ledger_archive::{Archiver, LedgerArchive};
use byzantine_submission::History as _;

use crate::ledger::{Chain, answer_to, request};

const MINUTE: u64 = 60_000;

/// How long after its sequence a leaf may be remembered: the retention, and two grace periods.
const EXPIRY: u64 = 21 * MINUTE;

/// A volume that has space for so many hashes.
const fn volume(hashes: u64) -> u64 {
    hashes * 34 * 8
}

/// Two ledgers of one log.
struct Pair {
    chain: Chain,
    whole: Ledger,
    bounded: Arc<Ledger>,
    volume: u64,
    directory: tempfile::TempDir,
}

impl Pair {
    fn new(volume: u64) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let chain = Chain::new(directory.path());
        Self {
            whole: open(&chain, &directory.path().join("whole"), None),
            bounded: Arc::new(open(
                &chain,
                &directory.path().join("bounded"),
                Some(volume),
            )),
            chain,
            volume,
            directory,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn open(&self, name: &str) -> Ledger {
        open(&self.chain, &self.path(name), Some(self.volume))
    }

    /// Appends so many certificates, each for `sequences`.
    fn append(&mut self, certificates: usize, sequences: usize) {
        for _ in 0..certificates {
            let certified = self.chain.next(sequences);
            self.whole.append(certified.clone()).unwrap();
            self.bounded.append(certified).unwrap();
        }
    }

    /// Lets all that is there expire, and prunes as far as possible.
    fn age(&mut self) {
        self.chain.idle += EXPIRY;
        self.append(1, 1);
        prune(&self.bounded, self.bounded.sequence().0);
    }

    /// What a power failure leaves of a ledger.
    fn crashed(&self, name: &str) -> Ledger {
        fs::copy(self.path(name), self.path("crashed")).unwrap();
        self.open("crashed")
    }

    fn crashed_after_sync(&self) -> Ledger {
        self.bounded.make_durable().unwrap();
        self.crashed("bounded")
    }

    /// Every proof and tile is the whole ledger's, or else older than the promised reach.
    fn compare(&self, ledger: &Ledger) {
        let (oldest, size) = (ledger.oldest_provable_size(), ledger.head().0);
        assert_eq!(self.whole.root_at(size).unwrap(), Some(ledger.head().1));
        let sampled = (1..size).step_by(61).chain(oldest..size.min(oldest + 3));
        for first in sampled.chain([size]) {
            match ledger.consistency(first, size) {
                Err(LedgerError::Expired { oldest: said }) => {
                    assert!(first < said && said == oldest);
                }
                path => assert_eq!(path.unwrap(), self.whole.consistency(first, size).unwrap()),
            }
        }
        let tiles = (0..=size / 256).map(|index| (0, index)).chain([(1, 0)]);
        for tile in tiles.filter_map(|(level, index)| Tile::of_tree(level, index, size)) {
            match ledger.tile(tile) {
                Err(LedgerError::Expired { .. }) => assert!(
                    ledger.fetches_hashes() || (tile.level() == 0 && tile.index() * 256 < oldest)
                ),
                hashes => assert_eq!(hashes.unwrap(), self.whole.tile(tile).unwrap(), "{tile}"),
            }
        }
        let (from, count) = (
            ledger.horizon().next(),
            ledger.sequence().0 - ledger.horizon().0,
        );
        let digests = |it: &Ledger| it.entry_digests(from, count.try_into().unwrap()).unwrap();
        assert_eq!(digests(ledger), digests(&self.whole));
    }

    fn archiver(&self, name: &str) -> Archiver {
        let blobs = Arc::new(BlobStore::open(self.path("blobs"), |_| true).unwrap());
        let (first, ledger) = (&self.chain.members.membership, Arc::clone(&self.bounded));
        Archiver::new(&self.path(name), first, ledger, blobs)
    }

    /// Verifies the archives below a directory from the start, and returns how far they lead.
    fn read_archive(&self, name: &str, whole: bool) -> u64 {
        let archive = LedgerArchive::open(&[self.path(name)], &self.chain.members.membership);
        let (archive, signers) = (archive.unwrap(), self.chain.signers());
        let mut follower = Follower::default();
        while let Ok(piece) = archive.piece(follower.next(), whole) {
            assert!(!whole || piece.entries.iter().all(|it| !it.requests.is_empty()));
            follower.follow(piece, &signers, |_| true).unwrap();
        }
        follower.next().0 - 1
    }
}

fn open(chain: &Chain, path: &Path, volume: Option<u64>) -> Ledger {
    let http = HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes: 1 << 20,
        key_retention_ms: MINUTE,
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: Vec::new(),
        client_signatures: false,
    };
    let (ledger, membership) = (chain.open(path).unwrap(), &*chain.members.membership);
    ledger.sign_by(&byzantine_proof::Chain::new(membership.clone(), http));
    if let Some(volume) = volume {
        ledger.bound(volume);
    }
    ledger
}

/// Prunes the bodies up to a sequence, and then all entries that may go.
fn prune(ledger: &Ledger, upto: u64) {
    let (upto, before) = (Sequence(upto), UnixMillis(u64::MAX));
    let mut first = None;
    while first.replace(ledger.first_bodies()) != Some(ledger.first_bodies()) {
        ledger.prune(Dispensable { upto, before }).unwrap();
    }
    while ledger.prune_entries().unwrap().has_more {}
}

fn is_pruned<T>(result: &Result<T, LedgerError>) -> bool {
    matches!(result, Err(LedgerError::Pruned { .. }))
}

fn fetch_hashes(taker: &Ledger, giver: &Ledger) {
    while let Some(given) = taker
        .wanted_hashes()
        .and_then(|it| giver.old_hashes(it).unwrap())
    {
        assert!(taker.take_hashes(&given).unwrap());
    }
    taker.stop_fetching_hashes().unwrap();
}

#[test]
fn the_first_calls_above_an_anchor_have_the_times_of_the_whole_ledger() {
    let mut pair = Pair::new(u64::MAX);
    pair.append(1, 3);
    let joined = pair.open("joined");
    joined.adopt(pair.whole.tip()).unwrap();
    let certified = pair.chain.next(2);
    pair.whole.append(certified.clone()).unwrap();
    joined.append(certified).unwrap();
    let [ours, whole] = [&joined, &pair.whole].map(|it| it.calls_from(Sequence(4), 2).unwrap());
    assert_eq!(ours, whole);
    let behavior = HttpSettings::LATEST_BEHAVIOR;
    let times = CallTimes::new(behavior, UnixMillis(3), UnixMillis(4), &(4..5));
    assert_eq!(ours[0].times, times);
}

#[test]
fn an_entry_stays_while_anything_may_need_it() {
    let mut pair = Pair::new(u64::MAX);
    pair.append(10, 32);
    pair.chain.idle = EXPIRY - 257;
    pair.append(1, 1);
    // The time is exactly the expiry of sequence 64.
    prune(&pair.bounded, 320);
    assert_eq!(pair.bounded.horizon(), Sequence(32));
    pair.append(1, 1);
    prune(&pair.bounded, 320);
    assert_eq!(pair.bounded.horizon(), Sequence(64));
    let later = |milliseconds| UnixMillis(pair.bounded.time().0 + milliseconds);
    let awaits = [31, 32].map(|it| pair.bounded.awaits_time(later(it)).unwrap());
    assert_eq!(awaits, [false, true]);
    // The last call without bodies names a snapshot's state.
    pair.chain.idle += EXPIRY;
    pair.append(1, 1);
    prune(&pair.bounded, 320);
    assert_eq!(pair.bounded.horizon(), Sequence(288));
    assert!(
        pair.bounded
            .leaf_of_call(320, Sequence(320))
            .unwrap()
            .is_some()
    );
    assert_eq!(pair.bounded.leaf_of_call(288, Sequence(288)).unwrap(), None);
    assert_eq!(pair.bounded.batch_of_call(289).unwrap(), Sequence(289));
    assert!(is_pruned(&pair.bounded.batch_of_call(288)));
    assert!(is_pruned(&pair.bounded.bare_entries(Sequence(288))));
    assert!(is_pruned(&pair.bounded.answer_at(Sequence(1), 0)));
    assert!(is_pruned(&pair.bounded.kept(Sequence(1), 1)));
    // A ledger that was never bounded loses bodies alone.
    prune(&pair.whole, 320);
    assert_eq!(pair.whole.kept(Sequence(1), 999).unwrap().len(), 323);
    pair.compare(&pair.bounded);
}

/// The file of configuration 0 may have had a longer retention than the chain knows of.
#[test]
fn a_key_that_is_remembered_for_longer_holds_the_horizon() {
    let mut pair = Pair::new(u64::MAX);
    pair.append(2, 32);
    pair.chain.remembered = 3 * EXPIRY;
    pair.append(1, 1);
    pair.chain.remembered = 1000;
    pair.append(4, 32);
    pair.age();
    assert_eq!(pair.bounded.horizon(), Sequence(64));
    let (key, id) = (request(65).key_hash().unwrap(), request(65).id());
    assert!(
        pair.crashed_after_sync()
            .remembered(&key, id)
            .unwrap()
            .is_some()
    );
    (0..2).for_each(|_| pair.age());
    assert!(pair.bounded.horizon() > Sequence(65));
    assert_eq!(answer_to(&pair.bounded, &request(65)).unwrap(), None);
}

#[test]
fn proofs_reach_back_as_far_as_the_hashes_fit_also_after_a_crash() {
    let (mut pair, mut random) = (Pair::new(volume(1500)), fastrand::Rng::with_seed(3));
    for _ in 0..8 {
        pair.append(random.usize(5..30), random.usize(1..=32));
        pair.bounded.make_durable().unwrap();
        let durable = pair.bounded.horizon();
        pair.age();
        assert!(pair.bounded.horizon() > durable);
        pair.compare(&pair.bounded);
        let crashed = pair.crashed("bounded");
        assert_eq!(crashed.horizon(), durable);
        pair.compare(&crashed);
    }
    let reopened = pair.crashed_after_sync();
    assert_eq!(reopened.anchor(), pair.bounded.anchor());
    pair.compare(&reopened);
    let reach = reopened.head().0 - reopened.oldest_provable_size();
    assert!((1000..=1500 + 512).contains(&reach), "{reach}");
    let expired = reopened.consistency(3, reopened.head().0);
    assert!(matches!(expired, Err(LedgerError::Expired { .. })));
}

#[test]
fn a_lagging_ledger_continues_at_an_anchor_and_fetches_the_hashes_below() {
    let mut pair = Pair::new(u64::MAX);
    pair.append(3, 7);
    let lagging = pair.open("lagging");
    pair.chain
        .follow(&lagging, |first| pair.whole.entries(first).unwrap());
    pair.append(40, 31);
    pair.age();
    let shown = pair.bounded.anchor().checkpoint.unwrap();
    let anchor = LedgerState::proved(shown, &pair.chain.signers()).unwrap();
    lagging.adopt(anchor.clone()).unwrap();
    assert!(lagging.adopt(anchor.clone()).is_err() && lagging.spare() > 0);
    // Adopting is durable by itself, and so are the wait and what is left to fetch.
    let joined = pair.crashed("lagging");
    assert_eq!(
        (joined.tip(), joined.anchor()),
        (anchor.clone(), anchor.clone())
    );
    assert_eq!(
        joined.lacks_keys_until(),
        Some(UnixMillis(anchor.time.0 + EXPIRY))
    );
    assert_eq!(joined.wanted_hashes(), Some(anchor.frontier.size()));
    assert!(joined.fetches_hashes() && is_pruned(&joined.bare_entries(Sequence(2))));
    pair.chain
        .follow(&joined, |first| pair.bounded.bare_entries(first).unwrap());
    assert_eq!(
        (joined.tip(), joined.lacks_keys_until()),
        (pair.whole.tip(), None)
    );
    pair.compare(&joined);
    fetch_hashes(&joined, &pair.bounded);
    assert_eq!(joined.oldest_provable_size(), 1);
    pair.compare(&joined);
}

/// Each replica gets the hashes from the one before, and some prune before they have fetched any.
#[test]
fn hashes_outlive_the_replacement_of_every_replica() {
    let mut pair = Pair::new(volume(3000));
    for generation in 0..6 {
        pair.append(15, 29);
        pair.age();
        let joined = pair.open(&format!("generation-{generation}"));
        joined.adopt(pair.bounded.anchor()).unwrap();
        pair.append(9, 30);
        pair.chain.idle += EXPIRY;
        pair.append(1, 1);
        pair.chain
            .follow(&joined, |first| pair.bounded.bare_entries(first).unwrap());
        if generation % 2 == 1 {
            prune(&joined, 0);
            pair.compare(&joined);
        }
        fetch_hashes(&joined, &pair.bounded);
        pair.compare(&joined);
        let reach = joined.head().0 - joined.oldest_provable_size();
        assert!(reach + 257 > joined.head().0.min(3000), "{reach}");
        pair.bounded = Arc::new(joined);
    }
    assert!(pair.bounded.oldest_provable_size() > 1);
}

#[test]
fn no_altered_hash_is_taken() {
    let mut pair = Pair::new(volume(600));
    pair.append(25, 31);
    pair.age();
    let joined = open(&pair.chain, &pair.path("joined"), None);
    joined.adopt(pair.bounded.anchor()).unwrap();
    let end = joined.wanted_hashes().unwrap();
    let given = pair.bounded.old_hashes(end).unwrap().unwrap();
    assert!(!given.before.is_empty());
    let (bytes, mut random) = (borsh::to_vec(&given).unwrap(), fastrand::Rng::with_seed(5));
    let early = 0..16 + 32 * given.before.len();
    for place in early {
        assert!(!takes_altered(&joined, &bytes, place), "{place}");
    }
    for _ in 0..100 {
        assert!(!takes_altered(&joined, &bytes, random.usize(..bytes.len())));
    }
    let mut longer = given.clone();
    longer.before.push(Digest::of(b""));
    let earlier = pair.bounded.old_hashes(end - 1).unwrap().unwrap();
    assert!(!joined.take_hashes(&longer).unwrap() && !joined.take_hashes(&earlier).unwrap());
    assert!(joined.take_hashes(&given).unwrap() && !joined.take_hashes(&given).unwrap());
    assert_eq!(pair.bounded.old_hashes(given.first).unwrap(), None);
    assert_eq!(pair.bounded.old_hashes(u64::MAX).unwrap(), None);
}

fn takes_altered(ledger: &Ledger, hashes: &[u8], place: usize) -> bool {
    let mut bytes = hashes.to_vec();
    bytes[place] ^= 1;
    borsh::from_slice(&bytes).is_ok_and(|it| ledger.take_hashes(&it).unwrap())
}

#[test]
fn the_file_stops_growing_and_its_spare_bytes_do_not_drift() {
    let mut pair = Pair::new(volume(2000));
    let mut seen = Vec::new();
    for _ in 0..12 {
        for _ in 0..16 {
            pair.bounded.append(pair.chain.next(32)).unwrap();
        }
        pair.chain.idle += EXPIRY;
        prune(&pair.bounded, pair.bounded.sequence().0);
        pair.bounded.make_durable().unwrap();
        let used = fs::metadata(pair.path("bounded")).unwrap().blocks() * 512;
        seen.push((used, pair.bounded.spare()));
    }
    let ((used, spare), (finally, finally_spare)) = (seen[5], seen[11]);
    assert!(finally <= used + used / 8, "{seen:?}");
    assert!(
        finally_spare.abs_diff(spare) < spare / 20 && spare < used,
        "{seen:?}"
    );
}

#[test]
fn a_compaction_leaves_no_spare_bytes() {
    let mut pair = Pair::new(u64::MAX);
    pair.append(10, 32);
    pair.chain.idle += EXPIRY;
    pair.append(1, 1);
    // As at a start, it is opened, pruned and compacted.
    let mut ledger = pair.crashed_after_sync();
    prune(&ledger, 320);
    assert!(ledger.spare() > 0);
    ledger.compact().unwrap();
    assert_eq!(ledger.spare(), 0);
    pair.compare(&ledger);
}

#[test]
fn bodies_exceed_their_share_at_half_of_the_volume() {
    let mut pair = Pair::new(1_000_000);
    while !pair.bounded.exceeds_share().unwrap() {
        pair.append(1, 16);
        pair.bounded.make_durable().unwrap();
        assert!(pair.bounded.sequence() < Sequence(500));
    }
    assert!(pair.bounded.sequence() > Sequence(250));
    assert!(pair.crashed("bounded").exceeds_share().unwrap());
    prune(&pair.bounded, 40);
    assert!(!pair.bounded.exceeds_share().unwrap() && !pair.whole.exceeds_share().unwrap());
}

#[test]
fn nothing_is_pruned_before_the_archive_has_it() {
    let mut pair = Pair::new(u64::MAX);
    pair.append(6, 20);
    fs::write(pair.path("archive"), "not a directory").unwrap();
    let mut archiver = pair.archiver("archive");
    pair.age();
    assert!(!archiver.step() && pair.bounded.archive_error().is_some());
    prune(&pair.bounded, 121);
    assert!(pair.bounded.first_bodies() <= Sequence(1) && pair.bounded.horizon() == Sequence(0));
    fs::remove_file(pair.path("archive")).unwrap();
    while archiver.step() {}
    assert_eq!(pair.bounded.archive_error(), None);
    pair.append(3, 20);
    pair.age();
    assert_eq!(pair.bounded.first_bodies(), Sequence(122));
    assert_eq!(pair.read_archive("archive", true), 121);
    // A new process goes on where the files end.
    let mut archiver = pair.archiver("archive");
    assert!(!archiver.step());
    prune(&pair.bounded, 182);
    assert!(archiver.step() && !archiver.step());
    prune(&pair.bounded, 182);
    assert_eq!(pair.bounded.first_bodies(), Sequence(183));
    assert_eq!(pair.read_archive("archive", true), 182);
}

#[test]
fn entries_that_lost_their_bodies_earlier_are_archived_too() {
    let mut pair = Pair::new(u64::MAX);
    pair.append(6, 20);
    prune(&pair.bounded, 50);
    let mut archiver = pair.archiver("archive");
    pair.age();
    assert_eq!(pair.bounded.horizon(), Sequence(0));
    for _ in 0..3 {
        archiver.step();
        prune(&pair.bounded, 121);
    }
    assert!(pair.bounded.horizon() > Sequence(50));
    assert_eq!(pair.read_archive("archive", false), 121);
    let first = &pair.chain.members.membership;
    let archive = LedgerArchive::open(&[pair.path("archive")], first).unwrap();
    let reaches = [true, false].map(|whole| archive.reaches(Sequence(122), whole).0);
    assert_eq!(reaches, [51, 1]);
}

#[test]
fn a_corrupt_file_is_named_unless_another_replica_has_the_entries() {
    let mut pair = Pair::new(u64::MAX);
    pair.append(2, 20);
    for replica in ["all/0", "all/1"] {
        let mut archiver = pair.archiver(replica);
        prune(&pair.bounded, 40);
        assert!(archiver.step());
    }
    let service = fs::read_dir(pair.path("all/1")).unwrap().next().unwrap();
    let files = fs::read_dir(service.unwrap().path()).unwrap().flatten();
    let file = files.map(|it| it.path()).find(|it| it.is_file()).unwrap();
    let bytes = fs::read(&file).unwrap();
    fs::write(&file, &bytes[..bytes.len() - 1]).unwrap();
    assert_eq!(pair.read_archive("all", true), 40);
    let archive = LedgerArchive::open(&[pair.path("all/1")], &pair.chain.members.membership);
    let error = archive.unwrap().piece(Sequence(1), true).unwrap_err();
    assert!(
        error
            .to_string()
            .ends_with(".whole: it is truncated or corrupt"),
        "{error}"
    );
}

/// After a restore from a backup, the log goes on differently from what the archive has.
#[test]
fn an_archive_of_a_log_that_was_replaced_does_not_stand_for_the_new_one() {
    let mut pair = Pair::new(u64::MAX);
    pair.append(2, 20);
    let mut archiver = pair.archiver("archive");
    prune(&pair.bounded, 40);
    assert!(archiver.step());
    pair.chain.start_over(7);
    pair.bounded = Arc::new(pair.open("restored"));
    pair.bounded.append(pair.chain.next(32)).unwrap();
    pair.bounded.append(pair.chain.next(32)).unwrap();
    let mut archiver = pair.archiver("archive");
    assert!(!archiver.step());
    prune(&pair.bounded, 64);
    assert!(pair.bounded.first_bodies() <= Sequence(1));
    assert!(archiver.step());
    assert_eq!(pair.read_archive("archive", true), 64);
}

#[test]
fn large_bodies_are_archived_and_a_lost_one_does_not_stop_pruning_for_ever() {
    let mut pair = Pair::new(u64::MAX);
    let bodies = [1, 2].map(|byte| vec![byte; 20_000]);
    for body in &bodies {
        pair.chain.body = body.clone().into();
        pair.append(1, 1);
    }
    let store = BlobStore::open(pair.path("blobs"), |_| true).unwrap();
    store.keep(&Blob::of(&bodies[0]), &bodies[0]).unwrap();
    store.sync().unwrap();
    drop(store);
    let mut archiver = pair.archiver("archive");
    prune(&pair.bounded, 2);
    assert!(!archiver.step());
    let (error, lost) = (pair.bounded.archive_error(), Blob::of(&bodies[1]).digest);
    assert!(error.unwrap().contains(&lost.to_string()));
    assert_eq!((1..1000).find(|_| archiver.step()), Some(600));
    let archive = LedgerArchive::open(&[pair.path("archive")], &pair.chain.members.membership);
    let archive = archive.unwrap();
    let read = |body: &Vec<u8>| {
        archive
            .bodies(&Blob::of(body))
            .find_map(|it| fs::read(it).ok())
    };
    assert_eq!(bodies.each_ref().map(read), [Some(bodies[0].clone()), None]);
    prune(&pair.bounded, 2);
    assert_eq!(pair.bounded.first_bodies(), Sequence(3));
}
