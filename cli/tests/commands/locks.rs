//! `byz run` ends what is left of an earlier app, also where file locks are limited.

use std::fs::File;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Command;

use crate::local::{Project, free_ports};

/// As on NFS, an exclusive lock needs a file that is open for writing. `NO_LOCKS` refuses all on `app.lock`.
const FLOCK: &str = r#"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

int flock(int file, int operation) {
    char link[64], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (!(operation & LOCK_EX) || readlink(link, path, sizeof path - 1) < 0)
        return syscall(SYS_flock, file, operation);
    if (getenv("NO_LOCKS") && strstr(path, "/app.lock")) return errno = ENOLCK, -1;
    if ((fcntl(file, F_GETFL) & O_ACCMODE) == O_RDONLY) return errno = EBADF, -1;
    return syscall(SYS_flock, file, operation);
}
"#;

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_surviving_app_is_ended_with_the_locks_of_nfs_and_when_the_test_of_a_lock_fails() {
    let (project, port) = (Project::new(), free_ports());
    project.write("flock.c", FLOCK);
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "flock.c", "-o", "flock.so"]);
    assert!(
        compiler
            .current_dir(&project.root)
            .status()
            .unwrap()
            .success()
    );
    let options = format!("--port {port} --faults 0 --state directory -- python3 app.py");
    drop(project.run(&options));

    for fails in [false, true] {
        let lock = File::open(project.root.join("data/replica-0/app.lock")).unwrap();
        lock.lock_shared().unwrap();
        let mut survivor = Command::new("sleep")
            .arg("600")
            .stdin(lock)
            .spawn()
            .unwrap();
        let mut command = project.command(&format!("run --data ../data {options}"));
        command.env("LD_PRELOAD", project.root.join("flock.so"));
        command.envs(fails.then_some(("NO_LOCKS", "1")));
        let _run = project.start(command);

        // A process that is still alive ends with another signal.
        let id = nix::unistd::Pid::from_raw(survivor.id().cast_signed());
        nix::sys::signal::kill(id, nix::sys::signal::SIGTERM).unwrap();
        assert_eq!(survivor.wait().unwrap().signal(), Some(9), "fails: {fails}");
        let log = project.read("run.log");
        assert_eq!(log.contains("cannot test the lock"), fails, "{log}");
    }
}
