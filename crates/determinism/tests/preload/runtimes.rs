//! Waits and files in Node.js, Python and Java.

use std::fs::{self, File};
use std::io::Write as _;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use byzantine_determinism::{Behavior, UpstreamFile};

use crate::libc::{compile, source};
use crate::outbound::server;
use crate::replica::{Process, Replica, in_parallel, numbers};

fn start(replica: &Replica, program: &str, app: &str) -> Process {
    let mut command = replica.command(program);
    let mut process = Process::start(
        command
            .arg(source(app))
            .env_remove("PYTHONDONTWRITEBYTECODE"),
    );
    // A JVM writes its own warnings to standard output, before the program starts.
    while process.greeting.contains("][warning]") {
        eprintln!("{}", process.greeting);
        process.greeting = process.line();
    }
    process
}

/// Each command must report only times that are this many milliseconds after its request's.
fn check(program: &str, app: &str, cases: &[(&str, u64)]) {
    in_parallel(cases, |&(command, later)| {
        let mut replica = Replica::new(Behavior::LATEST);
        let mut app = start(&replica, program, app);
        let mut times = numbers(&replica.request(&mut app, command));
        times.dedup();
        assert_eq!(times, [replica.time() + later], "{program}: {command}");
    });
}

#[test]
#[ignore = "needs Node.js; `cargo xtask ci` runs it"]
fn node() {
    let cases = [
        ("wait", 2000),
        ("spin", 200),
        ("yield", 200),
        ("compute", 0),
        ("sleep", 0),
        ("files", 0),
    ];
    check("node", "app.mjs", &cases);
}

/// A worker, such as that of the logger pino, seeds its own V8 whenever it happens to start.
#[test]
#[ignore = "needs Node.js; `cargo xtask ci` runs it"]
fn a_node_worker_does_not_change_what_the_main_thread_draws() {
    for is_request in [false, true] {
        let [alone, after_worker] = ["draw", "worker"].map(|command| {
            let mut replica = Replica::new(Behavior::LATEST);
            let mut app = start(&replica, "node", "app.mjs");
            if is_request {
                numbers(&replica.request(&mut app, command))
            } else {
                numbers(&app.ask(command))
            }
        });
        assert_eq!(alone, after_worker, "in a request: {is_request}");
    }
}

#[test]
#[ignore = "needs Python; `cargo xtask ci` runs it"]
fn python() {
    let cases = [
        ("wait", 2000),
        ("wait-async", 2000),
        ("compute", 0),
        ("sleep", 0),
        ("files", 0),
    ];
    check("python3", "app.py", &cases);
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs Python; `cargo xtask ci` runs it"]
fn python_objects_have_the_same_addresses_on_every_replica() {
    for (behavior, agree) in [(Behavior::V1, false), (Behavior::LATEST, true)] {
        // The first run may compile modules, which changes what is allocated.
        let [_, one, other] = [(); 3].map(|()| {
            let mut replica = Replica::new(behavior);
            let mut app = start(&replica, "python3", "app.py");
            numbers(&replica.request(&mut app, "addresses"))
        });
        assert_eq!(one.len(), 10);
        assert_eq!(one == other, agree, "{behavior:?}: {one:x?} {other:x?}");
    }
}

#[test]
#[ignore = "needs Python; `cargo xtask ci` runs it"]
fn python_sees_the_sleeps_between_its_outcalls_but_not_those_during_one() {
    let [(_taken, seen), (sidecar, real)] = [(); 2].map(|()| server());
    let mut replica = Replica::new(Behavior::LATEST);
    let upstreams = UpstreamFile::create(&replica.path("page"), &[(seen, real)]).unwrap();
    let mut command = replica.command("python3");
    command.arg(source("app.py"));
    let mut app = Process::start(command.env("UPSTREAM_PORT", seen.to_string()));
    upstreams.set_waiting(true);
    let answering = std::thread::spawn(move || {
        for delay in [2500, 0, 0] {
            let (mut connection, _) = sidecar.accept().unwrap();
            upstreams.set_waiting(true);
            std::thread::sleep(Duration::from_millis(delay));
            upstreams.set_waiting(false);
            connection.write_all(b"x").unwrap();
        }
    });
    let passed = numbers(&replica.request(&mut app, "outcalls"));
    assert_eq!(passed, [0, 0, 2000]);
    answering.join().unwrap();
}

/// Python loads OpenSSL with its module `ssl`. `BN_rand` draws by calls inside OpenSSL, as a signature does.
/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs Python; `cargo xtask ci` runs it"]
fn an_openssl_that_is_loaded_later_draws_agreed_bytes_without_shifting_the_app() {
    const PYTHON: &str = "
import _ssl, ctypes, os, sys
crypto = ctypes.CDLL(getattr(_ssl, '__file__', None))
crypto.BN_new.restype, crypto.BN_bn2hex.restype = ctypes.c_void_p, ctypes.c_char_p
number = ctypes.c_void_p(crypto.BN_new())
for _ in range(int(sys.argv[1])):
    assert crypto.BN_rand(number, 256, -1, 0)
print(crypto.BN_bn2hex(number).decode(), os.urandom(32).hex())";
    for (behavior, agree) in [(Behavior::V7, false), (Behavior::LATEST, true)] {
        let [one, other, after_more] = ["1", "1", "2"].map(|draws| {
            let replica = Replica::new(behavior);
            let app = Process::start(replica.command("python3").args(["-c", PYTHON, draws]));
            let words = app.greeting.split(' ');
            words.map(str::to_owned).collect::<Vec<_>>()
        });
        assert_eq!(one[0] == other[0], agree, "{behavior:?}");
        assert_ne!(one[0], after_more[0]);
        assert_eq!(one[1], after_more[1], "{behavior:?}");
    }
}

#[test]
#[ignore = "needs a JDK; `cargo xtask ci` runs it"]
fn java() {
    check(
        "java",
        "App.java",
        &[("wait", 2000), ("sleep", 0), ("files", 0)],
    );
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs a JDK; `cargo xtask ci` runs it"]
fn the_generators_of_java_follow_the_request() {
    for (behavior, agree) in [(Behavior::V2, false), (Behavior::LATEST, true)] {
        // The replicas differ in the thread, and in what they have drawn before.
        let [one, other] = [["main", "main"], ["temporary", "pool"]].map(|[earlier, thread]| {
            let mut replica = Replica::new(behavior);
            let mut app = start(&replica, "java", "Draws.java");
            replica.request(&mut app, earlier);
            let drawn = [thread, "seeded", thread].map(|it| replica.request(&mut app, it));
            let words = drawn.iter().flat_map(|line| line.split(", "));
            words.map(str::to_owned).collect::<Vec<_>>()
        });
        let mut distinct = one.clone();
        distinct.sort();
        distinct.dedup();
        assert_eq!(distinct.len(), 14, "{one:?}");
        for (one, other) in one.iter().zip(&other) {
            assert_eq!(one == other, agree, "{behavior:?}: {one} {other}");
        }
    }
}

#[test]
#[ignore = "needs a JDK; `cargo xtask ci` runs it"]
fn java_keeps_its_temporary_files_in_tmpdir() {
    let replica = Replica::new(Behavior::LATEST);
    let directory = replica.path("").display().to_string();
    let mut java = replica.command("java");
    java.arg("-XX:-UsePerfData").arg(source("Draws.java"));
    let mut app = Process::start(java.env("TMPDIR", &directory));
    assert_eq!(app.ask("temporary"), directory);
}

#[test]
#[ignore = "needs a C++ compiler; `cargo xtask ci` runs it"]
fn the_random_device_of_cpp_is_agreed() {
    let program = compile(Command::new("g++"), &["device.cc"], "device");
    let [one, other] = [(); 2].map(|()| {
        Replica::new(Behavior::LATEST)
            .start(&program)
            .greeting
            .clone()
    });
    assert_eq!(one, other);
}

/// Django's reloader and the validation of `.pyc` files both depend on a source file's time.
#[test]
#[ignore = "needs Python; `cargo xtask ci` runs it"]
fn python_sees_the_real_time_of_an_edited_source() {
    let mut replica = Replica::new(Behavior::LATEST);
    for value in [1, 2] {
        let (path, edited) = (
            replica.path("source.py"),
            Duration::new(1_700_000_000 + value, 7),
        );
        fs::write(&path, format!("VALUE = {value}")).unwrap();
        File::open(path)
            .unwrap()
            .set_modified(UNIX_EPOCH + edited)
            .unwrap();
        let mut app = start(&replica, "python3", "app.py");
        let edited = u64::try_from(edited.as_nanos()).unwrap();
        let seen = numbers(&replica.request(&mut app, "module"));
        assert_eq!(seen, [edited, edited, value]);
        assert!(replica.path("__pycache__").is_dir());
    }
}

/// libuv calls `mkdtemp` directly, and finds `mkostemp` with `dlsym(RTLD_DEFAULT)`, as Python does here.
/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs Node.js and Python; `cargo xtask ci` runs it"]
fn runtimes_get_the_agreed_temporary_names() {
    const NODE: &str = "console.log(fs.mkdtempSync('upload-'))";
    const PYTHON: &str = "
import ctypes
name = ctypes.create_string_buffer(b'upload-XXXXXX')
ctypes.CDLL('', handle=0).mkostemp(name, 0)
print(name.value.decode())";
    for (program, arguments) in [("node", ["-e", NODE]), ("python3", ["-c", PYTHON])] {
        for (behavior, agree) in [(Behavior::V3, false), (Behavior::LATEST, true)] {
            let [one, other] = [(); 2].map(|()| {
                let replica = Replica::new(behavior);
                let app = Process::start(replica.command(program).args(arguments));
                assert!(replica.path(&app.greeting).exists(), "{}", app.greeting);
                app.greeting.clone()
            });
            assert_eq!(one == other, agree, "{program}, {behavior:?}: {one}");
        }
    }
}
