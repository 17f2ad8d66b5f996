//! Written files get the agreed time.

use std::fs::{self, File};
use std::time::UNIX_EPOCH;

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Process, Replica, START, numbers};

crate::on_each_libc!(
    new_files_and_their_directories_get_the_agreed_time,
    changes_get_the_time_of_their_request,
    a_file_that_stays_open_gets_the_time_of_the_write,
    output_that_is_flushed_at_exit_gets_the_agreed_time,
    other_times_are_kept,
    v1_keeps_the_real_time,
);

fn started(libc: Libc, behavior: Behavior) -> (Replica, Process) {
    let replica = Replica::new(behavior);
    let app = replica.start(libc.app());
    (replica, app)
}

/// The modification time that a process without the library sees.
fn on_disk(replica: &Replica, name: &str) -> u64 {
    let modified = fs::symlink_metadata(replica.path(name)).and_then(|about| about.modified());
    let since = modified.expect("a file").duration_since(UNIX_EPOCH);
    u64::try_from(since.expect("after 1970").as_millis()).expect("a time")
}

fn assert_times(app: &mut Process, name: &str, expected: u64) {
    let mut times = numbers(&app.ask(&format!("times {name}")));
    times.dedup();
    assert_eq!(times, [expected], "{name}");
}

fn new_files_and_their_directories_get_the_agreed_time(libc: Libc) {
    let (mut replica, mut app) = started(libc, Behavior::LATEST);
    fs::create_dir(replica.path("in")).expect("a directory");
    let ways = "empty write pwritev copy raw-close dup map stdio append rename mkdtemp mkdir \
        symlink shell";
    for how in ways.split(' ') {
        let name = format!("in/{how}");
        assert_eq!(
            replica.request(&mut app, &format!("write {how} {name}")),
            ""
        );
        let written = replica.time();
        replica.request(&mut app, "moment");
        for name in [name.as_str(), "in"] {
            assert_eq!(on_disk(&replica, name), written, "{how}: {name}");
            assert_times(&mut app, name, written);
        }
    }
}

fn changes_get_the_time_of_their_request(libc: Libc) {
    let (mut replica, mut app) = started(libc, Behavior::LATEST);
    app.ask("write mkdir in");
    app.ask("write write in/file");
    for how in ["append", "write", "truncate", "touch"] {
        replica.request(&mut app, &format!("write {how} in/file"));
        assert_times(&mut app, "in/file", replica.time());
        assert_times(&mut app, "in", START);
    }
    replica.request(&mut app, "write remove in/file");
    assert_times(&mut app, "in", replica.time());
}

fn a_file_that_stays_open_gets_the_time_of_the_write(libc: Libc) {
    let (mut replica, mut app) = started(libc, Behavior::LATEST);
    for (open, write) in [("keep", "kept"), ("keep-stream", "kept-stream")] {
        replica.request(&mut app, &format!("write {open} {open}"));
        replica.request(&mut app, &format!("write {write}"));
        assert_times(&mut app, open, replica.time());
        replica.request(&mut app, &format!("write {write}"));
        let written = replica.time();
        replica.request(&mut app, "moment");
        assert_times(&mut app, open, written);
    }
}

fn output_that_is_flushed_at_exit_gets_the_agreed_time(libc: Libc) {
    let replica = Replica::new(Behavior::LATEST);
    for (how, name) in [("unclosed", "file"), ("print", "output")] {
        let output = File::create(replica.path("output")).expect("a file");
        // The write must get a later time from the kernel than the creation did.
        output.set_modified(UNIX_EPOCH).expect("our file");
        let mut command = replica.command(libc.app());
        let status = command.args([how, name]).stdout(output).status();
        assert!(status.expect("it runs").success());
        assert_ne!(fs::read(replica.path(name)).expect("a file"), b"");
        assert_eq!(on_disk(&replica, name), START, "{how}");
    }
}

fn other_times_are_kept(libc: Libc) {
    let (mut replica, mut app) = started(libc, Behavior::LATEST);
    fs::write(replica.path("source"), "").expect("a file");
    let real = on_disk(&replica, "source");
    replica.request(&mut app, "write nothing source");
    replica.request(&mut app, "write preserve copy");
    assert_eq!(replica.request(&mut app, "write full"), "");
    assert_times(&mut app, "source", real);
    assert_times(&mut app, "copy", 1_000_000_000_123);
}

/// Old data: a replay needs what the earlier library did.
fn v1_keeps_the_real_time(libc: Libc) {
    let (mut replica, mut app) = started(libc, Behavior::V1);
    let created = on_disk(&replica, "library.so");
    for how in ["write", "stdio", "mkdir"] {
        replica.request(&mut app, &format!("write {how} {how}"));
        let times = numbers(&app.ask(&format!("times {how}")));
        // Some file systems record no birth time, and report 0.
        assert!(
            times.iter().all(|&time| time >= created || time == 0),
            "{times:?}"
        );
    }
}
