//! Four exchanges with real stores, connected by a queue and run on a simulated clock.

use std::path::PathBuf;

use byzantine_base::config::limits::DIRECTORY_CHUNK_BYTES;
use byzantine_consensus::Sequence;
use byzantine_proof::ServiceName;
use byzantine_recovery::directory::{Approval, Condition, Event, View};
use byzantine_store::directory_snapshots::RestartPoint;
use byzantine_store::directory_snapshots::{Content, FileTime, Listing, Node, Shutdown, Summary};
use byzantine_store::keystore::Keystore;

use super::*;

/// The replica that differs, or that has lost its data.
const LAST: usize = 3;

/// One replica's root and store.
struct Replica {
    home: tempfile::TempDir,
    store: Arc<DirectorySnapshots>,
}

fn point(number: u64) -> RestartPoint {
    RestartPoint {
        sequence: Sequence(number * 10),
        ordinal: number * 100,
        time: 1_790_000_000_123 + number * 1000,
    }
}

fn open(home: &std::path::Path) -> Arc<DirectorySnapshots> {
    let settings = serde_json::json!({
        "roots": [{"name": "data", "path": home.join("root"), "base": home.join("base")}],
        "control": home.join("control"),
        "displaced": home.join("displaced"),
        "exclude": ["*.log"],
        "logs": ["*.out", "*-wal", "logs/", "!logs/state", "database:/a/events.db"],
    });
    let settings = serde_json::from_value(settings).unwrap();
    Arc::new(DirectorySnapshots::open(home, &settings).unwrap())
}

impl Replica {
    fn new() -> Self {
        let home = tempfile::tempdir().unwrap();
        let base = home.path().join("base");
        std::fs::create_dir(&base).unwrap();
        let time = std::time::UNIX_EPOCH + Duration::from_secs(1_780_000_000);
        std::fs::File::open(base)
            .unwrap()
            .set_modified(time)
            .unwrap();
        let store = open(home.path());
        assert_eq!(store.restore().unwrap(), None);
        Self { home, store }
    }

    fn reopen(&mut self) {
        self.store = open(self.home.path());
    }

    fn path(&self, path: &str) -> PathBuf {
        self.home.path().join("root").join(path)
    }

    fn write(&self, path: &str, bytes: impl AsRef<[u8]>) {
        let path = self.path(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }

    /// The path, mode, time and content of everything in the root.
    fn view(&self) -> std::collections::BTreeMap<PathBuf, String> {
        use std::os::unix::fs::MetadataExt as _;
        let (top, mut all) = (self.path(""), std::collections::BTreeMap::new());
        let mut pending = vec![top.clone()];
        while let Some(path) = pending.pop() {
            let about = std::fs::symlink_metadata(&path).unwrap();
            let content = std::fs::read(&path).ok().map(|bytes| Digest::of(&bytes));
            let facts = (
                about.mode(),
                about.nlink(),
                about.modified().unwrap(),
                content,
            );
            all.insert(
                path.strip_prefix(&top).unwrap().to_owned(),
                format!("{facts:?}"),
            );
            let children = std::fs::read_dir(&path).into_iter().flatten();
            pending.extend(children.map(|child| child.unwrap().path()));
        }
        all
    }

    fn chunk_path(&self, bytes: &[u8]) -> PathBuf {
        let chunks = self.home.path().join("directory-snapshots/chunks");
        chunks.join(Digest::of(bytes).to_string())
    }

    fn capture(&self, number: u64) -> Summary {
        self.store.capture(point(number)).unwrap();
        let mut summaries = self.store.offers().into_iter().map(|offer| offer.summary);
        summaries
            .find(|summary| summary.point == point(number))
            .unwrap()
    }
}

struct Group {
    replicas: Vec<Replica>,
    exchanges: Vec<Exchange>,
    now: Instant,
    /// The chunks that were delivered to the last replica.
    delivered: usize,
}

fn exchange(replica: &Replica, id: usize) -> Exchange {
    let snapshots = Snapshots::open(replica.home.path().join("snapshots")).unwrap();
    let snapshots = Arc::new(snapshots.with_directories(Arc::clone(&replica.store)));
    let home = tempfile::tempdir().unwrap();
    let members = (0..4).map(|id| {
        Keystore::generate(&home.path().join(id.to_string()))
            .unwrap()
            .member(ReplicaId(id))
    });
    let service = ServiceName::new("app", "local", "test.example").unwrap();
    let membership = Membership::new(service, 0, 1, 3, members.collect()).unwrap();
    Exchange::new(&snapshots, &membership, ReplicaId(id.try_into().unwrap())).unwrap()
}

impl Group {
    fn new() -> Self {
        let replicas: Vec<Replica> = (0..4).map(|_| Replica::new()).collect();
        let exchanges = replicas
            .iter()
            .zip(0..)
            .map(|(it, id)| exchange(it, id))
            .collect();
        Self {
            replicas,
            exchanges,
            now: Instant::now(),
            delivered: 0,
        }
    }

    /// Runs for some seconds. `link` sees each message with its sender, and may change or drop it.
    fn run(
        &mut self,
        seconds: u32,
        mut link: impl FnMut(usize, DirectoryMessage) -> Option<DirectoryMessage>,
    ) {
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            let ticks = self.exchanges.iter_mut().map(|it| it.tick(self.now));
            let mut queue: VecDeque<(usize, Outbox)> = ticks.enumerate().collect();
            while let Some((from, outbox)) = queue.pop_front() {
                for (to, message) in outbox {
                    let Some(message) = link(from, message) else {
                        continue;
                    };
                    let (sender, to) = (ReplicaId(from.try_into().unwrap()), usize::from(to.0));
                    self.delivered += usize::from(
                        to == LAST && matches!(message, DirectoryMessage::Chunk { .. }),
                    );
                    queue.push_back((to, self.exchanges[to].receive(sender, message, self.now)));
                }
            }
        }
    }

    fn settle(&mut self) {
        self.run(7, |_, message| Some(message));
    }

    fn capture(&self, replicas: usize, number: u64, write: impl Fn(usize, &Replica)) {
        for (index, replica) in self.replicas[..replicas].iter().enumerate() {
            write(index, replica);
            replica.capture(number);
        }
    }

    fn certified(&self) -> Vec<Option<u64>> {
        self.replicas
            .iter()
            .map(|it| it.store.status().certified_ordinal)
            .collect()
    }

    fn want(&self) {
        self.exchanges[LAST].snapshots.want(Sequence(1));
    }

    fn assert_last_recovers(&self, number: u64) {
        assert_eq!(
            self.replicas[LAST].store.restore().unwrap(),
            Some(point(number))
        );
        assert_eq!(self.replicas[LAST].view(), self.replicas[1].view());
    }
}

#[test]
fn an_unclean_snapshot_is_certified_only_by_a_quorum_of_clean_ones() {
    for (clean, certified) in [(2, None), (3, Some(100))] {
        let mut group = Group::new();
        group.capture(clean, 1, |_, _| {});
        for Replica { store, .. } in &group.replicas[clean..] {
            store.capture_after(point(1), Shutdown::Unclean).unwrap();
        }
        group.settle();
        assert_eq!(group.certified(), [certified; 4]);
        let last = &mut group.replicas[LAST];
        assert_eq!(last.store.has_unclean_origin(), certified.is_none());
        last.reopen();
        last.store.restore().unwrap();
        assert_eq!(last.store.has_unclean_origin(), certified.is_none());
    }
}

#[test]
fn the_snapshot_of_a_single_peer_is_fetched_only_if_the_administrator_or_the_log_names_it() {
    for is_adopted in [false, true] {
        let mut group = Group::new();
        group.capture(1, 1, |_, it| it.write("notes", "single"));
        let summary = group.replicas[0].store.newest_summary().unwrap();
        let store = Arc::clone(&group.replicas[LAST].store);
        let vouch = |summary: &Summary| {
            let (mut member, mut view) = (store.point_state().member(), View::default());
            if is_adopted {
                let copy = summary.as_copy().digest();
                member.observe(Event::Adopted(copy, summary.point.into()));
            } else {
                view.app = Condition::Differs;
                view.approval = Some(Approval::new(summary.digest(), 1, false));
                member.observe(Event::Halted(1));
                while member.duty(&view).is_some() {}
            }
        };
        vouch(&Summary {
            point: point(2),
            ..summary.clone()
        });
        group.want();
        group.run(15, |_, message| Some(message));
        assert_eq!(store.newest(), None);
        vouch(&summary);
        group.settle();
        assert_eq!(store.newest(), Some(point(1)));
    }
}

#[test]
fn a_replica_notices_that_correct_peers_have_restarted_where_it_has_not() {
    for (holders, interval, differs) in [(2, 1..101, true), (1, 1..101, false), (3, 1..100, false)]
    {
        let mut group = Group::new();
        group.capture(holders, 1, |_, _| {});
        group.replicas[LAST].store.note_interval(interval);
        group.settle();
        let warnings = group.replicas[LAST].store.status().warnings;
        let names_call = warnings.iter().any(|it| it.contains("after call 100"));
        assert_eq!(names_call, differs, "{holders} {warnings:?}");
    }
}

fn files(_: usize, replica: &Replica) {
    let big: Vec<u8> = (0..251)
        .cycle()
        .take(3 * DIRECTORY_CHUNK_BYTES + 1)
        .collect();
    replica.write("packages/big", big);
    for number in 0..200 {
        replica.write(&format!("small/{number}"), number.to_string());
    }
}

#[test]
fn a_snapshot_is_certified_by_a_quorum_and_not_by_one_peers_word() {
    let mut group = Group::new();
    group.capture(2, 1, |_, replica| replica.write("db", "state"));
    group.run(3, |from, mut message| {
        if let (0, DirectoryMessage::Report(offers)) = (from, &mut message) {
            *offers = vec![
                Offer {
                    certified: true,
                    ..offers[0].clone()
                };
                3
            ];
        }
        Some(message)
    });
    assert_eq!(group.certified(), [None; 4]);
    group.capture(3, 1, |_, replica| replica.write("db", "state"));
    group.settle();
    assert_eq!(group.certified(), [Some(100), Some(100), Some(100), None]);
    group.replicas[0].reopen();
    assert_eq!(group.certified()[0], Some(100));
}

#[test]
fn a_download_survives_wrong_content_a_silent_peer_and_a_restart() {
    let mut group = Group::new();
    group.capture(3, 1, files);
    group.settle();
    group.want();
    let mut budget = 150_u32;
    group.run(2, |_, message| {
        budget = budget.saturating_sub(matches!(message, DirectoryMessage::Chunk { .. }).into());
        (budget > 0).then_some(message)
    });
    assert_eq!(group.replicas[LAST].store.newest(), None);
    group.replicas[LAST].reopen();
    group.exchanges[LAST] = exchange(&group.replicas[LAST], LAST);
    group.delivered = 0;
    group.want();
    group.run(9, |from, message| match (from, message) {
        (0, DirectoryMessage::Chunk { chunk, .. }) => Some(DirectoryMessage::Chunk {
            chunk,
            bytes: "wrong".into(),
        }),
        (1, DirectoryMessage::Chunk { .. }) => None,
        (_, message) => Some(message),
    });
    assert!(group.delivered < 120, "{} of 205 chunks", group.delivered);
    assert_eq!(group.exchanges[LAST].snapshots.wanted(), None);
    assert_eq!(group.certified()[LAST], Some(100));
    group.assert_last_recovers(1);
}

#[test]
fn a_corrupt_chunk_is_repaired_from_peers() {
    let mut group = Group::new();
    group.capture(4, 1, files);
    group.settle();
    let last = &group.replicas[LAST];
    std::fs::write(last.chunk_path(b"7"), "rot").unwrap();
    last.write("small/7", "lost");
    assert_eq!(last.store.restore().unwrap(), None);
    group.want();
    group.settle();
    assert_eq!(group.delivered, 1);
    group.assert_last_recovers(1);
}

#[test]
fn a_snapshot_that_a_faulty_peer_helped_to_certify_elsewhere_is_fetched_after_a_wait() {
    let mut group = Group::new();
    group.capture(2, 1, |_, replica| replica.write("db", "state"));
    group.want();
    group.settle();
    assert_eq!(group.replicas[LAST].store.newest(), None);
    group.settle();
    group.assert_last_recovers(1);
    assert_eq!(group.certified()[LAST], Some(100));
}

#[test]
fn an_escaping_listing_is_refused_even_if_all_peers_offer_it() {
    let link = Node::Symlink {
        modified: FileTime::default(),
        target: b"..".into(),
    };
    let directory = Node::Directory { mode: 0o755 };
    let trees = [
        vec![("../escaped", directory.clone())],
        vec![("link", link), ("link/escaped", directory)],
    ];
    for tree in trees {
        let tree = tree.into_iter().map(|(path, node)| (path.into(), node));
        let bytes = Bytes::from(Listing([("data".into(), tree.collect())].into()).encode());
        let chunk = Digest::of(&bytes);
        let listing = Content {
            bytes: bytes.len() as u64,
            chunks: vec![chunk],
        };
        let offer = Offer {
            summary: Summary {
                point: point(1),
                bytes: 0,
                listing,
            },
            certified: true,
        };
        let mut group = Group::new();
        group.want();
        let (exchange, now) = (&mut group.exchanges[LAST], group.now);
        for peer in 0..3 {
            exchange.receive(
                ReplicaId(peer),
                DirectoryMessage::Report(vec![offer.clone()]),
                now,
            );
        }
        exchange.tick(now);
        exchange.receive(ReplicaId(0), DirectoryMessage::Chunk { chunk, bytes }, now);
        let trouble = exchange.snapshots.report().trouble.unwrap();
        assert!(
            trouble.contains("refused") && trouble.contains("escaped"),
            "{trouble}"
        );
        assert_eq!(exchange.candidate(None, now), None);
        assert_eq!(group.replicas[LAST].store.restore().unwrap(), None);
        assert!(!group.replicas[LAST].home.path().join("escaped").exists());
    }
}

#[test]
fn two_restart_points_in_one_batch_are_not_compared() {
    let mut group = Group::new();
    group.capture(4, 1, |_, replica| replica.write("db", "state"));
    let (ahead, mut second) = (&group.replicas[LAST], point(1));
    second.ordinal += 10;
    ahead.write("db", "later state");
    ahead.store.capture(second).unwrap();
    group.settle();
    assert_eq!(group.certified(), [Some(100); 4]);
    assert_eq!(group.replicas[LAST].store.status().difference, None);
}

#[test]
fn differing_files_are_named_until_the_directories_agree_again() {
    let mut group = Group::new();
    group.capture(4, 1, |index, replica| {
        replica.write("db", "state");
        for number in 0..12 {
            replica.write(&format!("run/\x1b{number:02}.pid"), index.to_string());
        }
    });
    group.settle();
    assert_eq!(group.certified(), [None; 4]);
    for replica in &group.replicas {
        assert_eq!(replica.store.newest(), Some(point(1)));
        let text = replica.store.status().difference.unwrap().to_string();
        assert!(text.contains(r": /run/\u{1b}00.pid (content), "), "{text}");
        assert!(
            text.contains(" and 2 more. ") && text.ends_with("state.exclude (--state-exclude)"),
            "{text}"
        );
    }
    group.capture(4, 2, |_, replica| {
        std::fs::remove_dir_all(replica.path("run")).unwrap();
    });
    group.settle();
    assert_eq!(group.certified(), [Some(200); 4]);
    assert!(
        group
            .replicas
            .iter()
            .all(|it| it.store.status().difference.is_none())
    );
}

#[test]
fn a_snapshot_at_a_later_sequence_after_the_same_call_is_no_difference() {
    let mut group = Group::new();
    let mut later = point(1);
    later.sequence = Sequence(later.sequence.0 + 1);
    for (index, replica) in group.replicas.iter().enumerate() {
        let (content, point) = match index {
            LAST => ("running", point(1)),
            _ => ("stopped", later),
        };
        replica.write("db", content);
        replica.store.export(point).unwrap();
    }
    group.settle();
    assert_eq!(group.certified()[0], Some(100));
    assert_eq!(group.replicas[LAST].store.status().difference, None);
}

#[test]
fn a_replica_that_differs_alone_fetches_the_certified_snapshot() {
    let mut group = Group::new();
    group.capture(4, 1, |index, replica| {
        replica.write("db", if index == LAST { "odd" } else { "state" });
    });
    group.settle();
    assert_eq!(group.certified(), [Some(100); 4]);
    let difference = group.replicas[LAST].store.status().difference.unwrap();
    assert!(difference.from_certified);
    assert_eq!(difference.files, ["/db (content)"]);
    assert_eq!(group.replicas[0].store.status().difference, None);
    group.assert_last_recovers(1);
}

#[test]
fn snapshots_that_differ_only_in_an_index_of_sqlite_are_certified() {
    // The content of each replica's index, and whether the certified snapshot still has one.
    for (marks, has_content) in [
        ([0, 0, 0, 0], true),
        ([0, 0, 0, 1], true),
        ([0, 0, 1, 1], false),
        ([0, 1, 2, 3], false),
    ] {
        let mut group = Group::new();
        group.capture(4, 1, |index, replica| {
            replica.write("db-wal", "rows");
            replica.write("db-shm", vec![marks[index]; 32 << 10]);
        });
        group.settle();
        assert_eq!(group.certified(), [Some(100); 4], "{marks:?}");
        for replica in &group.replicas {
            assert_eq!(replica.store.status().difference, None);
            replica.store.restore().unwrap();
            let index = std::fs::read(replica.path("db-shm")).unwrap();
            assert_eq!(!index.is_empty(), has_content, "{marks:?}");
            assert_eq!(replica.view(), group.replicas[0].view());
        }
    }
}

#[test]
fn a_file_that_is_only_named_like_an_index_is_compared() {
    let mut group = Group::new();
    group.capture(4, 1, |index, replica| {
        for name in ["db-wal", "other-wal"] {
            replica.write(name, "rows");
        }
        let mark = u8::from(index < 2);
        replica.write("db-shm", vec![mark; 32 << 10]);
        replica.write("lone-shm", vec![mark; 32 << 10]);
        replica.write("other-shm", [mark]);
    });
    group.settle();
    assert_eq!(group.certified(), [None; 4]);
    let store = &group.replicas[0].store;
    let files = store.status().difference.unwrap().files;
    assert_eq!(files, ["/lone-shm (content)", "/other-shm (content)"]);
    assert_eq!(store.offers().len(), 1);
}

/// In seconds, and so early that a capture keeps them.
type Times = [u64; 4];

impl Group {
    /// With a snapshot whose files have these times, before the next call.
    fn with_times(files: &[(&str, Times)], content: [&str; 4]) -> Self {
        let group = Self::new();
        for replica in &group.replicas {
            replica.store.retiming().open(point(1));
        }
        group.capture(4, 1, |index, replica| {
            for (name, times) in files {
                replica.write(name, content[index]);
                let time = std::time::UNIX_EPOCH + Duration::from_secs(times[index]);
                let file = std::fs::File::open(replica.path(name)).unwrap();
                file.set_modified(time).unwrap();
            }
        });
        group
    }

    fn restored_time(&self, replica: usize, name: &str) -> i64 {
        use std::os::unix::fs::MetadataExt as _;
        let replica = &self.replicas[replica];
        replica.store.restore().unwrap();
        replica.path(name).metadata().unwrap().mtime()
    }
}

#[test]
fn snapshots_that_differ_only_in_times_are_certified_with_the_second_latest() {
    let files = [
        ("each", [1, 2, 3, 4]),
        ("even", [5, 5, 6, 6]),
        ("first", [9, 7, 7, 7]),
        ("none", [8; 4]),
    ];
    let mut group = Group::with_times(&files, ["saved"; 4]);
    group.settle();
    assert_eq!(group.certified(), [Some(100); 4]);
    for replica in 0..4 {
        assert_eq!(group.replicas[replica].store.status().difference, None);
        let times = files.map(|(name, _)| group.restored_time(replica, name));
        assert_eq!(times, [3, 6, 7, 8]);
    }
}

#[test]
fn a_replica_that_differs_or_crashes_neither_prevents_common_times_nor_chooses_one() {
    let files = [("timed", [1, 2, 3, 999]), ("page", [8, 8, 8, 999])];
    for (content, crashes) in [("saved", false), ("other", false), ("saved", true)] {
        let mut group = Group::with_times(&files, ["saved", "saved", "saved", content]);
        group.run(1, |_, message| Some(message));
        group.run(30, |from, it| (!crashes || from != LAST).then_some(it));
        assert_eq!(group.certified()[..LAST], [Some(100); 3], "{content}");
        assert!((1..=3).contains(&group.restored_time(0, "timed")));
        assert_eq!(group.restored_time(0, "page"), 8);
    }
}

#[test]
fn common_times_hide_no_difference_in_content() {
    let mut group = Group::with_times(&[("notes", [1, 2, 3, 4])], ["one", "one", "two", "two"]);
    group.run(30, |_, message| Some(message));
    assert_eq!(group.certified(), [None; 4]);
    for replica in &group.replicas {
        let difference = replica.store.status().difference.unwrap();
        assert_eq!(difference.files, ["/notes (content)"]);
    }
}

#[test]
fn times_stay_once_the_app_has_continued() {
    let mut group = Group::with_times(&[("notes", [1, 2, 3, 4])], ["saved"; 4]);
    for replica in &group.replicas {
        replica.store.retiming().end();
    }
    group.run(30, |_, message| Some(message));
    assert_eq!(group.certified(), [None; 4]);
    let difference = group.replicas[0].store.status().difference.unwrap();
    assert_eq!(difference.files, ["/notes (modification time)"]);
}
