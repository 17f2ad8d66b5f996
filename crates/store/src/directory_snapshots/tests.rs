//! Captures and restores real directories.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, symlink};
use std::os::unix::net::UnixListener;

use byzantine_base::config::limits::{DIRECTORY_CHUNK_BYTES, EXCLUDED_BYTES};

use super::*;
use crate::snapshots::Snapshots;

/// An agreed time in 2026.
const NOW: u64 = 1_790_000_000_123;

/// One replica's root, base and store.
pub(super) struct Replica {
    pub(super) home: tempfile::TempDir,
    pub(super) store: Arc<DirectorySnapshots>,
}

pub(super) fn point(number: u64) -> RestartPoint {
    RestartPoint {
        sequence: Sequence(number * 10),
        ordinal: number * 100,
        time: NOW + number * 1000,
    }
}

fn settings(home: &Path) -> StateDirectory {
    let settings = serde_json::json!({
        "roots": [{"name": "data", "path": home.join("root"), "base": home.join("base")}],
        "control": home.join("control"),
        "displaced": home.join("displaced"),
        "exclude": ["*.log"],
        "logs": ["*.out", "*-wal", "logs/", "!logs/state", "database:/a/events.db"],
    });
    serde_json::from_value(settings).unwrap()
}

impl Replica {
    pub(super) fn new() -> Self {
        Self::with_base(|_| {})
    }

    fn with_base(fill: impl FnOnce(&Path)) -> Self {
        let home = tempfile::tempdir().unwrap();
        let base = home.path().join("base");
        fs::create_dir(&base).unwrap();
        fill(&base);
        let time = FileTime {
            seconds: 1_780_000_000,
            nanoseconds: 7,
        };
        for path in describe(&base).into_keys() {
            files::set_times(&base.join(path), time).unwrap();
        }
        let store =
            Arc::new(DirectorySnapshots::open(home.path(), &settings(home.path())).unwrap());
        assert_eq!(store.restore().unwrap(), None);
        Self { home, store }
    }

    pub(super) fn reopen(&mut self) {
        let home = self.home.path();
        self.store = Arc::new(DirectorySnapshots::open(home, &settings(home)).unwrap());
    }

    pub(super) fn path(&self, path: &str) -> PathBuf {
        self.home.path().join("root").join(path)
    }

    pub(super) fn write(&self, path: &str, bytes: impl AsRef<[u8]>) {
        write(&self.path(path), bytes);
    }

    pub(super) fn view(&self) -> BTreeMap<PathBuf, String> {
        describe(&self.path(""))
    }

    pub(super) fn capture(&self, number: u64) -> Summary {
        self.store.capture(point(number)).unwrap();
        let mut offers = self.store.offers().into_iter();
        offers
            .find(|it| it.summary.point == point(number))
            .unwrap()
            .summary
    }

    pub(super) fn chunk_path(&self, bytes: &[u8]) -> PathBuf {
        self.home
            .path()
            .join(STORE)
            .join("chunks")
            .join(Digest::of(bytes).to_string())
    }

    fn ordinals(&self) -> Vec<u64> {
        self.store
            .offers()
            .iter()
            .map(|it| it.summary.point.ordinal)
            .collect()
    }

    fn wipe(&self) {
        byzantine_files::remove_all(&self.home.path().join("root")).unwrap();
    }
}

fn write(path: &Path, bytes: impl AsRef<[u8]>) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, bytes).unwrap();
}

/// Everything that an app can see below `top`.
fn describe(top: &Path) -> BTreeMap<PathBuf, String> {
    let (mut all, mut pending) = (BTreeMap::new(), vec![top.to_owned()]);
    while let Some(path) = pending.pop() {
        let about = fs::symlink_metadata(&path).unwrap();
        let content = about
            .is_file()
            .then(|| fs::read(&path).map(|it| Digest::of(&it)).ok());
        let facts = (about.mode(), about.nlink(), files::modified(&about));
        let text = format!("{facts:?} {content:?} {:?}", fs::read_link(&path).ok());
        all.insert(path.strip_prefix(top).unwrap().to_owned(), text);
        if about.is_dir() {
            pending.extend(
                fs::read_dir(&path)
                    .into_iter()
                    .flatten()
                    .map(|it| it.unwrap().path()),
            );
        }
    }
    all
}

fn modified(path: &Path) -> FileTime {
    files::modified(&fs::symlink_metadata(path).unwrap())
}

fn project(base: &Path) {
    for path in [
        "app.py",
        "lib/old.py",
        "lib/kept.py",
        "gone/a/b",
        "lib/__pycache__/kept.pyc",
    ] {
        write(&base.join(path), path);
    }
}

/// Writes one of everything.
fn run_app(replica: &Replica) {
    replica.write("app.py", "edited");
    replica.write("sealed/inner/secret", "secret");
    replica.write("big", vec![7; 2 * DIRECTORY_CHUNK_BYTES + 1]);
    replica.write("empty", "");
    replica.write("lib/__pycache__/new.pyc", "bytecode");
    replica.write("sealed/app.log", format!("{:?}", replica.home));
    write(
        &replica.path("").join(OsStr::from_bytes(b"\xff\n")),
        "odd name",
    );
    fs::remove_file(replica.path("lib/old.py")).unwrap();
    fs::remove_dir_all(replica.path("gone")).unwrap();
    symlink("/etc", replica.path("gone")).unwrap();
    fs::hard_link(replica.path("big"), replica.path("sealed/link")).unwrap();
    File::create(replica.path("sparse"))
        .unwrap()
        .set_len(3 << 20)
        .unwrap();
    nix::unistd::mkfifo(&replica.path("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    UnixListener::bind(replica.path("socket")).unwrap();
    for (path, mode) in [
        ("empty", 0o4755),
        ("sealed/inner/secret", 0),
        ("sealed/inner", 0),
        ("sealed", 0o555),
    ] {
        byzantine_files::set_mode(&replica.path(path), mode).unwrap();
    }
}

#[test]
fn the_first_snapshot_that_leaves_out_an_extended_attribute_says_so() {
    let replica = Replica::new();
    replica.write("photo", "");
    replica.capture(1);
    assert_eq!(replica.store.status().warnings, [""; 0]);
    let flags = rustix::fs::XattrFlags::empty();
    rustix::fs::setxattr(replica.path("photo"), "user.owner", b"ada", flags).unwrap();
    replica.capture(2);
    let warning = replica.store.status().warnings.concat();
    assert!(warning.contains("user.owner of data/photo"), "{warning}");
}

#[test]
fn excluded_database_files_are_set_aside_and_named_and_change_no_snapshot() {
    let (replica, without) = (Replica::new(), Replica::new());
    let aside = replica.home.path().join("displaced/excluded");
    for number in 1..=20 {
        replica.write("000003.log", number.to_string());
        replica.write("cache.log/deep/app.db-wal", "write");
        replica.write("app.log", "line");
        assert_eq!(replica.capture(number), without.capture(number));
    }
    assert_eq!(fs::read_dir(replica.path("")).unwrap().count(), 0);
    assert_eq!(fs::read_dir(&aside).unwrap().count(), 16);
    for number in [1, 20] {
        let kept = aside.join(format!("{number}00/data"));
        let log = fs::read_to_string(kept.join("000003.log")).unwrap();
        assert_eq!(log, number.to_string());
        assert!(kept.join("cache.log/deep/app.db-wal").exists());
        assert!(!kept.join("app.log").exists());
    }
    let warning = replica.store.status().warnings.concat();
    assert!(warning.contains("data/000003.log") || warning.contains("deep/app.db-wal"));

    replica.write("000004.log", "write");
    replica.store.restore().unwrap();
    assert!(
        aside
            .with_file_name("first")
            .join("data/000004.log")
            .exists()
    );
}

#[test]
fn excluded_database_files_have_a_byte_limit_and_no_deletion_is_silent() {
    let replica = Replica::new();
    let aside = replica.home.path().join("displaced/excluded");
    let pass = |number, bytes| {
        let file = File::create(replica.path("000003.log")).unwrap();
        file.set_len(bytes).unwrap();
        replica.capture(number);
        let is_kept = |it: &u64| aside.join(format!("{it}00/data/000003.log")).exists();
        let kept: Vec<u64> = (1..=number).filter(is_kept).collect();
        (kept, replica.store.status().warnings.concat())
    };
    pass(1, EXCLUDED_BYTES / 3);
    pass(2, EXCLUDED_BYTES / 3);
    let (kept, warning) = pass(3, EXCLUDED_BYTES / 3);
    assert!(
        kept == [1, 2, 3] && !warning.contains("deleted"),
        "{warning}"
    );
    let (kept, warning) = pass(4, 2 * EXCLUDED_BYTES);
    assert_eq!(kept, [1, 4]);
    assert!(warning.contains("excluded/300, excluded/200 had to be deleted"));

    // A file is in the way, so nothing can be moved.
    fs::write(aside.join("500"), "").unwrap();
    let (_, warning) = pass(5, 1);
    assert!(warning.contains("but data/000003.log"), "{warning}");
}

#[test]
fn a_log_that_was_state_under_a_second_name_is_restored() {
    let replica = Replica::new();
    replica.write("app.out", "first");
    fs::hard_link(replica.path("app.out"), replica.path("state")).unwrap();
    replica.capture(1);
    fs::remove_file(replica.path("state")).unwrap();
    replica.write("app.out", "later");
    replica.store.restore().unwrap();
    assert_eq!(fs::read_to_string(replica.path("state")).unwrap(), "first");
}

#[test]
fn logs_stay_in_place_and_change_no_snapshot_and_hide_no_state() {
    let seed = |base: &Path| write(&base.join("app.out"), "seeded");
    let (replica, other) = (Replica::with_base(seed), Replica::with_base(seed));
    for (replica, name) in [(&replica, "one"), (&other, "other")] {
        for log in [
            "app.out",
            "a/b.out",
            "a/events.db",
            "a/events.db-wal",
            &format!("logs/{name}/today"),
        ] {
            replica.write(log, name);
        }
        for state in ["app.db-wal", "logs/state", "logs/db/000003.ldb"] {
            replica.write(state, "first");
        }
    }
    assert_eq!(replica.capture(1), other.capture(1));
    let read = |path| fs::read_to_string(replica.path(path)).unwrap_or_default();
    let logs = || ["app.out", "a/b.out", "logs/one/today"].map(read);
    let state = || ["app.db-wal", "logs/state", "logs/db/000003.ldb"].map(read);
    assert_eq!(logs(), ["one"; 3]);

    for path in ["app.out", "app.db-wal", "logs/state", "logs/one/new.db"] {
        replica.write(path, "later");
    }
    replica.store.restore().unwrap();
    assert_eq!(logs(), ["later", "one", "one"]);
    assert_eq!(["a/events.db", "a/events.db-wal"].map(read), ["one"; 2]);
    assert_eq!(state(), ["first"; 3]);
    assert!(!replica.path("logs/one/new.db").exists());

    replica.wipe();
    replica.store.restore().unwrap();
    assert_eq!(state(), ["first"; 3]);
    assert_eq!(replica.capture(2), other.capture(2));
}

#[test]
fn unclean_snapshots_are_never_certified_and_displace_no_clean_one() {
    let mut replica = Replica::new();
    let clean = replica.capture(1);
    replica.store.note_shutdown(Shutdown::Clean);
    for number in 2..=5 {
        replica.write("file", number.to_string());
        let store = &replica.store;
        store
            .capture_after(point(number), Shutdown::Unclean)
            .unwrap();
    }
    replica.reopen();
    let store = &replica.store;
    assert_eq!(store.last_shutdown(), Some(Shutdown::Clean));
    store.certify(store.newest_summary().unwrap()).unwrap();
    assert_eq!(
        (replica.ordinals(), store.certified()),
        (vec![500, 400, 100], None)
    );
    let offered = store.clean_offers().into_iter().map(|it| it.summary);
    assert_eq!(offered.collect::<Vec<_>>(), [clean]);
    assert_eq!(store.restore().unwrap(), Some(point(5)));
}

#[test]
fn a_capture_leaves_what_a_restore_gives_and_replicas_agree() {
    let (mut one, other) = (Replica::with_base(project), Replica::with_base(project));
    run_app(&one);
    let summary = one.capture(1);
    run_app(&other);
    assert_eq!(other.capture(1), summary);
    let view = one.view();
    assert_eq!(other.view(), view);
    for gone in [
        "socket",
        "sealed/app.log",
        "lib/__pycache__/new.pyc",
        "lib/old.py",
    ] {
        assert!(!view.contains_key(Path::new(gone)), "{gone}");
    }
    assert!(view.contains_key(Path::new("lib/__pycache__/kept.pyc")));
    assert_eq!(one.path("empty").metadata().unwrap().mode() & 0o7777, 0o755);
    assert_eq!(one.path("big").metadata().unwrap().nlink(), 2);
    assert!(!one.chunk_path(b"lib/kept.py").exists());
    assert_eq!(one.capture(1), summary);

    one.wipe();
    one.reopen();
    assert_eq!(one.store.restore().unwrap(), Some(point(1)));
    assert_eq!(one.view(), view);
    assert_eq!(one.capture(2), other.capture(2));
    for replica in [one, other] {
        replica.store.discard_uncertified();
        assert_eq!(replica.store.restore().unwrap(), None);
        assert_eq!(replica.view(), describe(&replica.home.path().join("base")));
    }
}

#[test]
fn agreed_times_stay_and_kernel_times_become_the_points() {
    let replica = Replica::new();
    let stamp = FileTime::from_millis(NOW);
    let old = FileTime {
        seconds: 1_500_000_000,
        nanoseconds: 123_456_789,
    };
    for name in ["stamped", "old", "kernel", "directory/moved"] {
        replica.write(name, name);
    }
    files::set_times(&replica.path("old"), old).unwrap();
    // As the library leaves a file: a stamp, and an inode number in the access time.
    let at = |millis| std::time::UNIX_EPOCH + std::time::Duration::from_millis(millis);
    let times = fs::FileTimes::new()
        .set_modified(at(NOW))
        .set_accessed(at(1000 << 33));
    File::open(replica.path("stamped"))
        .unwrap()
        .set_times(times)
        .unwrap();
    fs::rename(replica.path("directory/moved"), replica.path("moved")).unwrap();
    replica.capture(1);
    replica.capture(2);
    let times =
        ["stamped", "old", "kernel", "moved", "directory"].map(|it| modified(&replica.path(it)));
    let [first, second] = [1, 2].map(|it| FileTime::from_millis(point(it).time));
    assert_eq!(times, [stamp, old, first, first, second]);
    assert!(replica.path("stamped").metadata().unwrap().atime() < 1 << 33);
}

#[test]
fn a_write_that_keeps_size_and_time_is_seen_and_an_unchanged_file_is_not_read() {
    let mut replica = Replica::new();
    replica.write("db", "one");
    replica.write("still", "still");
    replica.capture(1);
    let time = modified(&replica.path("db"));
    let file = File::options()
        .write(true)
        .open(replica.path("db"))
        .unwrap();
    file.write_all_at(b"two", 0).unwrap();
    files::set_times(&replica.path("db"), time).unwrap();
    replica.reopen();
    let mut read = Vec::new();
    let mut roots = lock(&replica.store.roots);
    roots.prepare(false).unwrap();
    roots
        .list(point(2), &mut Omitted::new(), &mut |_, bytes| {
            read.push(bytes.to_vec());
        })
        .unwrap();
    let on_tmpfs = nix::sys::statfs::statfs(replica.home.path())
        .unwrap()
        .filesystem_type()
        == nix::sys::statfs::TMPFS_MAGIC;
    assert!(read.contains(&b"two".to_vec()));
    assert_eq!(read.len(), if on_tmpfs { 2 } else { 1 });
}

#[test]
fn a_restore_rewrites_only_what_differs_and_keeps_the_first_and_latest_displaced_files() {
    let replica = Replica::new();
    replica.write("same", "same");
    replica.write("d/db", "snapshot");
    replica.write("lost+found/x", "the file system's");
    replica.capture(1);
    let (view, same) = (replica.view(), File::open(replica.path("same")).unwrap());
    for round in ["first", "second", "third"] {
        replica.write("d/db", round);
        replica.write(&format!("{round}/new"), round);
        replica.write("app.log", round);
        replica.store.restore().unwrap();
        assert_eq!(replica.view(), view);
    }
    assert_eq!(same.metadata().unwrap().nlink(), 1);
    let displaced = replica.home.path().join("displaced");
    let kept = describe(&displaced).into_keys().filter_map(|path| {
        let text = fs::read_to_string(displaced.join(&path)).ok()?;
        Some(format!("{} {text}", path.display()))
    });
    let expected = [
        "first/data/d/db first",
        "first/data/first/new first",
        "latest/data/d/db third",
        "latest/data/third/new third",
    ];
    assert_eq!(kept.collect::<Vec<_>>(), expected);
}

#[test]
fn a_restore_does_not_write_through_links_that_the_app_made() {
    let replica = Replica::new();
    replica.write("d/file", "state");
    replica.write("linked", "same");
    replica.capture(1);
    let (view, outside) = (replica.view(), replica.home.path().join("outside"));
    write(&outside.join("file"), "same");
    fs::remove_dir_all(replica.path("d")).unwrap();
    fs::remove_file(replica.path("linked")).unwrap();
    symlink(&outside, replica.path("d")).unwrap();
    let untouched = describe(&outside);
    fs::hard_link(outside.join("file"), replica.path("linked")).unwrap();
    replica.store.restore().unwrap();
    assert_eq!((replica.view(), describe(&outside)), (view, untouched));
}

#[test]
fn a_corrupt_snapshot_is_skipped_and_stored_again_by_the_replay() {
    let replica = Replica::new();
    replica.write("db", "one");
    replica.capture(1);
    let view = replica.view();
    replica.write("db", "two");
    let second = replica.capture(2);
    fs::write(replica.chunk_path(b"two"), "rot").unwrap();
    replica.wipe();
    assert_eq!(replica.store.restore().unwrap(), Some(point(1)));
    assert_eq!(
        (replica.view(), replica.store.newest()),
        (view, Some(point(1)))
    );
    replica.write("db", "two");
    assert_eq!(replica.capture(2), second);
    replica.wipe();
    assert_eq!(replica.store.restore().unwrap(), Some(point(2)));
}

#[test]
fn only_certified_snapshots_allow_pruning_and_unused_content_is_collected() {
    let mut replica = Replica::new();
    let mut leased = None;
    for number in 1..=8 {
        replica.write("db", number.to_string());
        let summary = replica.capture(number);
        assert_eq!(replica.store.retention().covered().is_some(), number > 2);
        if number == 1 {
            leased = replica
                .store
                .serve(ReplicaId(1), summary.digest(), &Digest::of(b"1"));
        }
        if number <= 4 {
            replica.store.certify(summary).unwrap();
        }
    }
    assert_eq!(leased.unwrap(), b"1");
    replica.store.collect_garbage().unwrap();
    let stored = (1..=8).filter(|it| replica.chunk_path(it.to_string().as_bytes()).exists());
    assert_eq!(stored.collect::<Vec<_>>(), [1, 3, 4, 7, 8]);
    replica.reopen();
    assert_eq!(replica.ordinals(), [800, 700, 400, 300, 100]);
    assert_eq!(replica.store.retention().covered(), Some(point(3).sequence));
    replica.store.discard_uncertified();
    assert_eq!(replica.store.restore().unwrap(), Some(point(4)));
}

#[test]
fn frequent_points_leave_a_window_of_bodies_below_the_newest_certified_snapshot() {
    let replica = Replica::new();
    let snapshots = Snapshots::open(replica.home.path().join("snapshots")).unwrap();
    let snapshots = snapshots.with_directories(Arc::clone(&replica.store));
    let prunable = [1, 2, 4, 5, 6, 20].map(|number| {
        replica.store.certify(replica.capture(number)).unwrap();
        snapshots.prunable(point(number).sequence).map(|it| it.0)
    });
    let expected = [None, Some(0), Some(8), Some(18), Some(28), Some(60)];
    assert_eq!(prunable, expected);
    // A replica that has followed to 190 without bodies does not lead a peer that far.
    let assured = snapshots.assured(Sequence(191), Sequence(200));
    assert_eq!(assured, Sequence(169));
}

#[test]
fn the_roots_are_normalized_when_the_store_fails() {
    let (broken, healthy) = (Replica::new(), Replica::new());
    for replica in [&broken, &healthy] {
        replica.write("db", "state");
        replica.write("app.log", "noise");
    }
    let chunks = broken.home.path().join(STORE).join("chunks");
    fs::remove_dir(&chunks).unwrap();
    fs::write(&chunks, "").unwrap();
    broken.store.capture(point(1)).unwrap_err();
    fs::remove_file(&chunks).unwrap();
    fs::create_dir(&chunks).unwrap();
    healthy.capture(1);
    assert_eq!(
        (broken.view(), broken.store.newest()),
        (healthy.view(), None)
    );
    assert_eq!(broken.capture(2), healthy.capture(2));
}

#[test]
fn a_path_beyond_the_limits_is_named_and_a_restore_removes_it() {
    let replica = Replica::new();
    replica.write(&format!("{}file", "d/".repeat(128)), "");
    let error = replica.store.capture(point(1)).unwrap_err().to_string();
    assert!(
        error.contains("d/file\" is deeper than 128 levels"),
        "{error}"
    );
    replica.store.restore().unwrap();
    assert_eq!(replica.view().len(), 1);
}

#[test]
fn a_root_that_contains_the_sidecars_data_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let opened = DirectorySnapshots::open(&home.path().join("root/data"), &settings(home.path()));
    assert!(matches!(opened, Err(SnapshotError::Nested { .. })));
}

#[test]
fn a_new_version_gets_the_old_ones_changes_on_its_own_base() {
    let old = Replica::with_base(|base| {
        write(&base.join("app.py"), "v1");
        write(&base.join("dropped.py"), "v1");
    });
    old.write("db", "rows");
    old.write("server.log", "disposable");
    let untouched = old.view();
    let summary = old.store.export(point(1)).unwrap();
    assert_eq!(old.view(), untouched, "the app may still be running");
    let new = Replica::with_base(|base| write(&base.join("app.py"), "v2"));
    let (permit, source) = (Permit::for_scratch_files(), (&*old.store, &summary));
    new.store.replace_roots(permit, Some(source)).unwrap();
    let files = ["app.py", "db", "dropped.py", "server.log"];
    let found = files.map(|it| fs::read_to_string(new.path(it)).unwrap_or_default());
    assert_eq!(found, ["v2", "rows", "", ""]);
}

#[test]
fn the_floor_is_certified_and_another_result_of_the_migration_is_dropped() {
    let (agreeing, differing) = (Replica::new(), Replica::new());
    agreeing.write("db", "migrated");
    differing.write("db", "ruined");
    let (at, digest) = (point(2), agreeing.capture(2).digest());
    let floor = crate::snapshots::Floor::new(at.sequence, at.ordinal, digest);
    differing.capture(1);
    differing.capture(2);
    for replica in [&agreeing, &differing] {
        replica.store.set_floor(floor).unwrap();
    }
    agreeing.store.discard_uncertified();
    assert_eq!(agreeing.ordinals(), [200]);
    differing.store.capture(point(2)).unwrap();
    assert!(differing.ordinals().is_empty());
}
