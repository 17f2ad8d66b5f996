//! The directory that is emptied at each start of a pod's container.

use std::fs;
use std::os::unix::fs::symlink;
use std::time::Duration;

use byzantine_determinism::Behavior;

use crate::libc::Libc;
use crate::replica::{Process, Replica};

/// A replica whose earlier container has left files in `tmp`.
fn used(behavior: Behavior) -> Replica {
    let replica = Replica::new(behavior);
    for directory in ["tmp/cache/deep", "tmp/work", "tmp/mounted", "state"] {
        fs::create_dir_all(replica.path(directory)).expect("a directory");
    }
    for file in [
        "tmp/orders",
        "tmp/cache/deep/page",
        "tmp/work/draft",
        "state/rows",
    ] {
        fs::write(replica.path(file), "1").expect("a file");
    }
    fs::hard_link(replica.path("tmp/orders"), replica.path("tmp/copy")).expect("a link");
    symlink(replica.path("state"), replica.path("tmp/link")).expect("a link");
    // A process's start time has a resolution of 10 ms.
    std::thread::sleep(Duration::from_millis(50));
    replica
}

/// Runs `script` as process 1 without the library, as a static entrypoint would run. `$0` starts the app.
fn start(replica: &Replica, script: &str) -> Process {
    let mut command = replica.command("unshare");
    command.args([
        "--map-root-user",
        "--mount-proc",
        "--pid",
        "--fork",
        "--kill-child",
    ]);
    let library = replica.path("library.so");
    let script = script.replace("$0", &format!("env LD_PRELOAD={} $0", library.display()));
    command.args(["sh", "-c", &script]).arg(Libc::Host.app());
    command.env_remove("LD_PRELOAD");
    Process::start(command.env("BYZANTINE_FRESH_TMP", replica.path("tmp")))
}

fn left(replica: &Replica, directory: &str) -> Vec<String> {
    let entries = fs::read_dir(replica.path(directory)).expect("a directory");
    let mut names: Vec<_> = entries
        .flatten()
        .map(|it| it.file_name().display().to_string())
        .collect();
    names.sort();
    names
}

#[test]
#[ignore = "needs user namespaces; `cargo xtask ci` runs it"]
fn only_what_an_earlier_container_left_is_removed() {
    let replica = used(Behavior::LATEST);
    let script = "mount --bind state tmp/mounted && echo > tmp/settings && cd tmp/work && exec $0";
    let mut app = start(&replica, script);
    assert_eq!(left(&replica, "tmp"), ["mounted", "settings", "work"]);
    assert_eq!(left(&replica, "tmp/work"), [""; 0]);
    assert_eq!(left(&replica, "state"), ["rows"]);

    fs::write(replica.path("tmp/orders"), "2").unwrap();
    app.ask("exec");
    assert!(replica.path("tmp/orders").exists());
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs user namespaces; `cargo xtask ci` runs it"]
fn another_process_or_an_earlier_library_removes_nothing() {
    for (behavior, script) in [(Behavior::LATEST, "$0; true"), (Behavior::V8, "exec $0")] {
        let replica = used(behavior);
        let before = left(&replica, "tmp");
        let _app = start(&replica, script);
        assert_eq!(left(&replica, "tmp"), before, "{script}");
    }
}
