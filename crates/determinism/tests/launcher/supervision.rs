//! The control protocol, with the test in the sidecar's role.

use std::fs;
use std::io::{Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_test_support::{PATIENCE, eventually};
use tempfile::TempDir;

use crate::support::{Process, launcher};

/// Starts a daemon in its own session, whose parent exits. It reports its id as `daemon`.
const DAEMON: &str = "(setsid sh -c 'echo $$ > daemon; exec sleep 600' &)";

struct Pod {
    supervisor: Process,
    listener: UnixListener,
    directory: TempDir,
}

impl Pod {
    fn new(script: &str) -> Self {
        Self::with("--control", script)
    }

    fn with(option: &str, script: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("control.sock");
        let mut command = Command::new(launcher());
        command.args(["--empty", "writable", option]).arg(&socket);
        command.args(["--", "sh", "-c", script]);
        command.env("BYZANTINE_SCRATCH", directory.path().join("scratch"));
        // The supervisor comes first, and has to retry.
        let supervisor = Process(command.current_dir(&directory).spawn().unwrap());
        let listener = UnixListener::bind(socket).unwrap();
        listener.set_nonblocking(true).unwrap();
        Self {
            supervisor,
            listener,
            directory,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn accept(&self) -> UnixStream {
        let (stream, _) = eventually("a connection", || self.listener.accept().ok());
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream
    }

    fn start(&self) -> UnixStream {
        let mut stream = self.accept();
        stream.write_all(b"S").unwrap();
        stream
    }

    /// Waits for the app to write a line to a file, and removes the file.
    fn take(&self, name: &str) -> String {
        let read = || fs::read_to_string(self.path(name)).ok();
        let line = eventually(name, || read().filter(|line| line.ends_with('\n')));
        fs::remove_file(self.path(name)).unwrap();
        line.trim().to_owned()
    }
}

fn exists(process: &str) -> bool {
    Path::new("/proc").join(process).exists()
}

/// What the supervisor writes before it closes the connection.
fn last_words(mut stream: UnixStream) -> String {
    let mut words = String::new();
    stream.read_to_string(&mut words).unwrap();
    words
}

#[test]
fn a_stop_ends_every_process_before_the_next_connection() {
    let trap = "trap 'echo clean > stopped; exit' TERM";
    let pod = Pod::new(&format!(
        "{trap}; {DAEMON}; sleep 600 & echo $$ > app; wait"
    ));
    for _ in 0..3 {
        let mut stream = pod.start();
        let processes = [pod.take("app"), pod.take("daemon")];
        assert!(processes.iter().all(|id| exists(id)));
        stream.write_all(b"T").unwrap();
        assert_eq!(last_words(stream), "D");
        assert!(!processes.iter().any(|id| exists(id)));
        assert_eq!(pod.take("stopped"), "clean");
    }
}

#[test]
fn a_lost_sidecar_kills_an_app_that_ignores_sigterm() {
    let pod = Pod::new(&format!("trap '' TERM; {DAEMON}; echo $$ > app; sleep 600"));
    for sent in ["", "T"] {
        let mut stream = pod.start();
        let processes = [pod.take("app"), pod.take("daemon")];
        stream.write_all(sent.as_bytes()).unwrap();
        drop(stream);
        drop(pod.accept());
        assert!(!processes.iter().any(|id| exists(id)));
    }
}

#[test]
#[ignore = "waits for 10 s; `cargo xtask nightly` runs it"]
fn an_app_that_ignores_a_stop_is_killed_after_the_grace_period() {
    let pod = Pod::new("trap '' TERM; echo $$ > app; sleep 600");
    let mut stream = pod.start();
    let app = pod.take("app");
    stream.write_all(b"T").unwrap();
    assert_eq!(last_words(stream), "D");
    assert!(!exists(&app));
}

#[test]
fn the_reply_says_how_the_app_ended() {
    let app =
        |trap: &str| format!("trap \"{trap}\" TERM; echo $$ > app; while :; do sleep 0.05; done");
    let wrapped = |trap| format!("sh -c '{}'; true", app(trap));
    for (script, command, reply) in [
        (app("exit 0"), "60000T", "D"),
        (app("exit 143"), "60000T", "D"),
        (app("-"), "60000T", "D"),
        (wrapped("exit 0"), "60000T", "D"),
        (app("exit 1"), "60000T", "F1"),
        (app("kill -USR1 $$"), "60000T", "F138"),
        (wrapped("exit 3"), "60000T", "F3"),
        (app(""), "100T", "K"),
        // The sidecar of an earlier release.
        (app("exit 1"), "T", "D"),
    ] {
        let pod = Pod::new(&script);
        let mut stream = pod.start();
        pod.take("app");
        stream.write_all(command.as_bytes()).unwrap();
        assert_eq!(last_words(stream), reply, "{script}");
    }
}

#[test]
fn a_shell_that_is_slow_to_die_hides_no_failure() {
    // The shell yields its only processor to the app, which therefore exits first if it can.
    let script = "taskset -cp \"$(taskset -cp $$ | sed 's/.*[ ,-]//')\" $$ > /dev/null; \
                  sh -c 'trap \"exit 1\" TERM; chrt --idle -p 0 $PPID; sleep 600 & echo $$ > app; wait'; \
                  true";
    for _ in 0..10 {
        let pod = Pod::new(script);
        let mut stream = pod.start();
        pod.take("app");
        std::thread::sleep(std::time::Duration::from_millis(20));
        stream.write_all(b"60000T").unwrap();
        assert_eq!(last_words(stream), "F1");
    }
}

#[test]
fn a_kill_from_elsewhere_during_a_stop_is_not_reported_as_done() {
    let pod = Pod::new("trap 'kill -KILL $$' TERM; sleep 600 & echo $$ > app; wait");
    let mut stream = pod.start();
    pod.take("app");
    stream.write_all(b"T").unwrap();
    assert_eq!(last_words(stream), "");
    pod.accept();
}

#[test]
fn a_crash_ends_the_remaining_processes_and_the_supervisor() {
    for (ending, code) in [("exit 7", 7), ("kill -KILL $$", 137)] {
        let wait = "until [ -s daemon ]; do sleep 0.01; done";
        let mut pod = Pod::new(&format!("{DAEMON}; {wait}; {ending}"));
        assert_eq!(last_words(pod.start()), "");
        assert!(!exists(&pod.take("daemon")));
        assert_eq!(pod.supervisor.exit_code(), Some(code));
    }
}

#[test]
fn sigterm_reaches_the_app_and_ends_a_waiting_supervisor() {
    let mut pod = Pod::new("trap 'exit 5' TERM; sleep 600 & echo $$ > app; wait");
    let _stream = pod.start();
    pod.take("app");
    pod.supervisor.terminate();
    assert_eq!(pod.supervisor.exit_code(), Some(5));

    let mut pod = Pod::new("echo $$ > app");
    let _stream = pod.accept();
    pod.supervisor.terminate();
    assert_eq!(pod.supervisor.exit_code(), Some(0));
    assert!(!pod.path("app").exists());
}

/// A pod whose app runs, and whose sidecar has just been told of SIGTERM.
fn stopping_pod() -> (Pod, UnixStream) {
    let pod = Pod::new("trap 'echo clean > stopped; exit 0' TERM; sleep 600 & echo $$ > app; wait");
    let notices = UnixListener::bind(pod.path("control.sock.stop")).unwrap();
    notices.set_nonblocking(true).unwrap();
    let stream = pod.start();
    pod.take("app");
    pod.supervisor.terminate();
    eventually("the notice", || notices.accept().ok());
    (pod, stream)
}

#[test]
fn a_sidecar_that_is_told_of_sigterm_can_restart_the_app_before_it_leaves() {
    let (mut pod, mut stream) = stopping_pod();
    stream.write_all(b"T").unwrap();
    assert_eq!(last_words(stream), "D");
    assert_eq!(pod.take("stopped"), "clean");
    let stream = pod.start();
    pod.take("app");
    drop(stream);
    assert_eq!(pod.supervisor.exit_code(), Some(0));
    assert_eq!(pod.take("stopped"), "clean");
    assert!(pod.listener.accept().is_err());
}

#[test]
fn a_second_sigterm_does_not_wait_for_the_sidecar() {
    let (mut pod, stream) = stopping_pod();
    pod.supervisor.terminate();
    // The app leaves a process behind.
    assert_eq!(last_words(stream), "X");
    assert!(pod.supervisor.exit_code().is_some());
    assert_eq!(pod.take("stopped"), "clean");
}

#[test]
fn an_end_in_order_is_reported_unasked() {
    for (script, words) in [
        ("exit 0", "E"),
        ("kill $$", "E"),
        ("sleep 600 & kill $$", ""),
    ] {
        let pod = Pod::new(script);
        assert_eq!(last_words(pod.start()), words, "{script}");
    }
}

#[test]
fn an_app_that_is_saving_gets_no_second_sigterm() {
    let pod = Pod::new(
        "trap 'echo >> signals' TERM; trap 'exit 0' USR1; echo $$ > app; \
         while :; do sleep 0.05; done",
    );
    let mut stream = pod.start();
    pod.take("app");
    stream.write_all(b"600000T").unwrap();
    pod.take("signals");
    pod.supervisor.terminate();
    // The shell would run the trap for SIGTERM in the meantime.
    std::thread::sleep(std::time::Duration::from_millis(300));
    let mut kill = Command::new("sh");
    kill.args(["-c", &format!("kill -USR1 {}", pod.supervisor.0.id())]);
    assert!(kill.status().unwrap().success());
    assert_eq!(last_words(stream), "D");
    assert!(!pod.path("signals").exists());
}

#[test]
fn the_supervisor_of_a_reader_outlives_crashes_and_failed_starts() {
    let script = format!("{DAEMON}; until [ -s daemon ]; do sleep 0.05; done; kill -KILL $$");
    let pod = Pod::with("--reader", &script);
    // A file cannot be emptied.
    fs::write(pod.path("scratch"), "").unwrap();
    assert_eq!(last_words(pod.start()), "");
    assert!(!pod.path("daemon").exists());
    fs::remove_file(pod.path("scratch")).unwrap();
    for _ in 0..2 {
        assert_eq!(last_words(pod.start()), "");
        assert!(!exists(&pod.take("daemon")));
    }
}

fn is_paused(process: &str) -> bool {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap();
    stat.contains(") T ")
}

/// The supervisor's report of locks, without its final byte.
fn locks(stream: &mut UnixStream, commands: &str) -> String {
    stream.write_all(commands.as_bytes()).unwrap();
    let (mut report, mut byte) = (Vec::new(), [0]);
    while report != [0] && !report.ends_with(&[0, 0]) {
        stream.read_exact(&mut byte).unwrap();
        report.extend(byte);
    }
    String::from_utf8(report[..report.len() - 1].to_vec()).unwrap()
}

#[test]
fn a_reader_is_paused_with_its_daemons_and_continues() {
    let pod = Pod::with(
        "--reader",
        &format!("{DAEMON}; echo $$ > app; exec sleep 600"),
    );
    let mut stream = pod.start();
    let processes = [pod.take("app"), pod.take("daemon")];
    for _ in 0..3 {
        assert_eq!(locks(&mut stream, "PL"), "");
        for process in &processes {
            eventually("a pause", || is_paused(process).then_some(()));
        }
        assert_eq!(locks(&mut stream, "CL"), "");
        assert!(!processes.iter().any(|it| is_paused(it)));
    }
    locks(&mut stream, "PL");
    drop(stream);
    drop(pod.accept());
    assert!(!processes.iter().any(|id| exists(id)));
}

#[test]
fn only_the_locks_of_a_reader_on_read_only_mounts_are_reported() {
    let inner = "mount --bind state state && mount -o remount,bind,ro state && \
        exec flock -s state/locked flock own sh -c 'echo > app; exec sleep 600' 7<state/open";
    let script = "mkdir state; touch state/locked state/open; exec unshare -rm sh -c";
    let pod = Pod::with("--reader", &format!("{script} \"{inner}\""));
    let mut stream = pod.start();
    pod.take("app");
    let report = locks(&mut stream, "L");
    let texts: Vec<_> = report.split('\0').collect();
    assert!(texts.len() > 2, "{report}");
    for [path, info] in texts.as_chunks().0 {
        assert!(
            path.ends_with("/state/locked") && info.contains("FLOCK"),
            "{report}"
        );
    }
    // The supervisor connects again once it has killed the reader.
    drop(stream);
    pod.accept();
}

#[test]
fn after_sigterm_a_reader_serves_and_is_replaced_until_the_sidecar_is_gone() {
    let script = "echo $$ > app; sleep 600";
    let mut pod = Pod::with("--reader", script);
    let stream = pod.start();
    let first = pod.take("app");
    pod.supervisor.terminate();
    drop(stream);
    let stream = pod.start();
    let second = pod.take("app");
    assert!(!exists(&first) && exists(&second));
    fs::remove_file(pod.path("control.sock")).unwrap();
    drop(stream);
    assert_eq!(pod.supervisor.exit_code(), Some(0));
    assert!(!exists(&second));
}

#[test]
fn orphans_are_reaped_while_the_app_runs() {
    let pod = Pod::new("(sh -c 'echo $$ > orphan' &); exec sleep 600");
    let _stream = pod.start();
    let orphan = pod.take("orphan");
    eventually("the reaping", || !exists(&orphan));
}

#[test]
fn each_start_finds_an_empty_scratch_directory() {
    let pod = Pod::new(
        "mkdir -p writable; found=$(ls -A scratch; ls -A writable); touch writable/file; \
         mkdir -p scratch/a/b kept; touch scratch/a/b/c kept/file; \
         seq 300 | (cd scratch; xargs touch); chmod 500 scratch/a/b; ln -s ../kept scratch/link; \
         echo \"[$found]\" > found; exec sleep 600",
    );
    fs::create_dir(pod.path("scratch")).unwrap();
    fs::create_dir(pod.path("kept")).unwrap();
    fs::write(pod.path("kept/original"), "").unwrap();
    for _ in 0..2 {
        let _stream = pod.start();
        assert_eq!(pod.take("found"), "[]");
    }
    assert!(pod.path("kept/original").exists());
}

#[test]
fn an_unsupervised_app_finds_every_scratch_directory_empty() {
    let directory = tempfile::tempdir().unwrap();
    for name in ["one", "two", "kept"] {
        fs::create_dir(directory.path().join(name)).unwrap();
        fs::write(directory.path().join(name).join("file"), "").unwrap();
    }
    let mut command = Command::new(launcher());
    command.args(["--empty", "absent", "--empty", "two"]);
    command.args(["--", "find", ".", "-type", "f"]);
    command.env("BYZANTINE_SCRATCH", "one");
    let output = command.current_dir(&directory).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "./kept/file\n");
}

#[test]
fn bad_command_lines_are_explained() {
    let long = "x".repeat(108);
    let cases: [(&[&str], i32, &str); 6] = [
        (&[], 2, "usage: byz-launch"),
        (&["--control", "socket", "--"], 2, "usage: byz-launch"),
        (&["--control", &long, "--", "true"], 2, "1 to 107 bytes"),
        (&["--", "absent\x1b"], 127, "cannot run `absent?`: no such"),
        (&["--", ""], 127, "no such file"),
        (&["--", "/"], 126, "permission denied"),
    ];
    for (arguments, code, message) in cases {
        let mut command = Command::new(launcher());
        let output = command.args(arguments).env_clear().output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{stderr}");
        assert!(stderr.contains(message), "{stderr}");
    }
}

#[test]
fn a_command_runs_in_place_of_the_app_and_the_supervisor_outlives_it() {
    let pod = Pod::new("echo app > started; exec sleep 600");
    let script = format!("{DAEMON}; until [ -s daemon ]; do :; done; cat; echo \"$0\" >&2; exit 7");
    let words = format!("sh\0-c\0{script}\0two words\0");
    for (ending, text) in [
        ("command", &*words),
        ("input", "in\n"),
        ("output", ""),
        ("errors", ""),
    ] {
        fs::write(pod.path(&format!("control.sock.{ending}")), text).unwrap();
    }
    let mut stream = pod.accept();
    stream.write_all(b"R").unwrap();
    assert_eq!(last_words(stream), "Q7");
    assert!(!exists(&pod.take("daemon")));
    assert_eq!(pod.take("control.sock.output"), "in");
    assert_eq!(pod.take("control.sock.errors"), "two words");
    let _stream = pod.start();
    assert_eq!(pod.take("started"), "app");
}
