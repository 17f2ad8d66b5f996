//! How the parent of an app under `byz run` reports a stop.

use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::stand_in::until;

/// How long the guard waits for a shell to die.
const DYING: Duration = Duration::from_secs(1);

/// The shell yields its only processor to the app, which therefore exits first if it can.
const SLOW_SHELL: &str = r#"taskset -cp "$(taskset -cp $$ | sed 's/.*[ ,-]//')" $$ > /dev/null
sh -c 'trap "exit 1" TERM; chrt --idle -p 0 $PPID; sleep 600 & touch ready; wait'; true"#;

#[test]
fn a_shell_that_is_slow_to_die_hides_no_failed_stop() {
    for _ in 0..10 {
        stop_is_seen_to_fail();
    }
    until("a failed stop", stop_is_seen_to_fail);
}

/// Only a guard that has given up waiting for the shell may miss the failure.
fn stop_is_seen_to_fail() -> bool {
    let directory = tempfile::tempdir().unwrap();
    let mut guard = Command::new(env!("CARGO_BIN_EXE_byz"))
        .args(["guard", "--pid-file", "pid", "--lock", "lock", "--"])
        .args(["sh", "-c", SLOW_SHELL])
        .current_dir(&directory)
        .process_group(0)
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = guard.stdin.take().unwrap();
    until("an app", || directory.path().join("ready").exists());
    std::thread::sleep(Duration::from_millis(20));
    let started = Instant::now();
    input.write_all(b"T").unwrap();
    let code = guard.wait().unwrap().code();
    // A busy machine may give the shell no turn for longer than the guard waits.
    assert!(code == Some(1) || started.elapsed() >= DYING, "{code:?}");
    code == Some(1)
}
