//! Go programs under the launcher. `BYZANTINE_GO` lists the releases to test, such as
//! `go1.22.12,go1.23.12`, which the `go` command downloads. The default is the installed one.

mod reach;
mod time;
mod upstreams;

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use byzantine_determinism::reader::{Reach, ReaderRecord};
use byzantine_determinism::{
    Behavior, Connections, LauncherSupport, Outbound, OutboundPolicy, launcher_support,
};
use byzantine_test_support::{PATIENCE, free_address};

use crate::replica::{Process, Replica, START, numbers};
use crate::support::{
    self, IS_ARM64, build, confined, launched, launcher, outcome, recorded, served,
};

/// A name, the options of `go build`, and whether it uses cgo.
type Linkage = (&'static str, &'static [&'static str], bool);

const STATIC: Linkage = ("static", &["-ldflags=-s -w"], false);
const OTHER_LINKAGES: [Linkage; 3] = [
    ("cgo", &["-ldflags=-s -w"], true),
    ("pie", &["-buildmode=pie", "-ldflags=-s -w"], false),
    ("cgo-pie", &["-buildmode=pie", "-ldflags=-s -w"], true),
];

/// The static build of each release.
static APPS: LazyLock<Vec<PathBuf>> = LazyLock::new(|| compile(STATIC));

fn compile(linkage: Linkage) -> Vec<PathBuf> {
    compile_with(linkage, "off")
}

fn compile_with(linkage: Linkage, fips_module: &str) -> Vec<PathBuf> {
    let releases = std::env::var("BYZANTINE_GO").unwrap_or_else(|_| "local".to_owned());
    let releases = releases.split_terminator(',');
    let builds = releases.map(|release| compile_for(release, linkage, fips_module));
    let builds: Vec<_> = builds.collect();
    assert!(!builds.is_empty(), "BYZANTINE_GO names no release");
    builds
}

fn compile_for(release: &str, (name, options, uses_cgo): Linkage, fips_module: &str) -> PathBuf {
    let mut go = Command::new("go");
    go.arg("build").args(options).env("GOTOOLCHAIN", release);
    go.env("GOFIPS140", fips_module);
    go.env("CGO_ENABLED", if uses_cgo { "1" } else { "0" });
    let is_earlier = release < "go1.22";
    let generator = if is_earlier {
        "earlier.go"
    } else {
        "newest.go"
    };
    let mut sources = vec!["app.go", generator];
    // This one needs net/http, which takes long to compile.
    sources.extend((fips_module == "off").then_some("waits.go"));
    sources.extend(uses_cgo.then_some("cgo.go"));
    build(go, &format!("{release}-{name}"), &sources)
}

fn support(app: &Path, behavior: Behavior) -> LauncherSupport {
    launcher_support(launcher(), app, served(behavior)).unwrap()
}

/// What an app draws at its start and in three requests. The times are checked.
fn run(start: impl Fn(&Replica) -> Command, command: &str) -> Vec<String> {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = Process::start(&mut start(&replica));
    let (time, drawn) = app.greeting.split_once(' ').unwrap();
    assert_eq!(numbers(time), [START]);
    let mut lines = vec![drawn.to_owned()];
    for _ in 0..3 {
        lines.push(replica.request(&mut app, command));
        assert_eq!(numbers(&app.ask("time")), [replica.time()]);
    }
    lines
}

fn check_agreement(start: impl Fn(&Replica) -> Command) {
    let first = run(&start, "draw");
    assert_eq!(first, run(&start, "draw after background work"));
    let mut words: Vec<&str> = first.iter().flat_map(|line| line.split(' ')).collect();
    words.sort_unstable();
    words.dedup();
    assert_eq!(words.len(), 4 * 7, "a value repeats: {first:?}");
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn replicas_agree_although_one_works_in_the_background() {
    for app in &*APPS {
        check_agreement(|replica| launched(replica, app));
        check_agreement(|replica| confined(replica, "restricted", app));
    }
}

/// The order of maps is not among these values: Go's hash functions differ between processors.
/// Old data: replays need these numbers. Version 2 served only the Go releases that draw them.
#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn every_processor_draws_the_same_numbers() {
    let is_recent = |app: &&PathBuf| support(app, Behavior::V2) == LauncherSupport::Supported;
    for program in APPS.iter().filter(is_recent) {
        let mut replica = Replica::new(Behavior::LATEST);
        let mut app = Process::start(&mut launched(&replica, program));
        let drawn = replica.request(&mut app, "numbers");
        let drawn: Vec<&str> = drawn.split(' ').collect();
        let agreed = [
            "3913e53c398fb696d484d3a622f20226",
            "2616337598112062695",
            "8778084418667072183",
        ];
        assert_eq!(drawn, agreed);
    }
}

#[test]
#[ignore = "needs Go, and builds its library twice more; `cargo xtask nightly` runs it"]
fn dynamic_and_position_independent_programs_agree() {
    for app in OTHER_LINKAGES.into_iter().flat_map(compile) {
        check_agreement(|replica| launched(replica, &app));
        check_agreement(|replica| {
            let mut command = launched(replica, "sh");
            command.args(["-c", "exec \"$0\""]).arg(&app);
            command
        });
        time::check_all(&app);
        let replica = Replica::new(Behavior::LATEST);
        let process = Process::start(&mut launched(&replica, &app)).ask("process");
        let library = replica.path("library.so");
        let expected = format!(" {} {}", app.display(), library.display());
        assert!(process.ends_with(&expected), "{process}");
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn the_clock_changes_when_a_request_is_read_and_timers_stay_real() {
    for app in &*APPS {
        let mut replica = Replica::new(Behavior::LATEST);
        let mut app = Process::start(&mut launched(&replica, app));
        let time = replica.announce();
        assert_eq!(numbers(&app.ask("time")), [START]);
        // The header straddles the end of the app's buffer.
        let long = format!("{}\r\nByzantine-Time: 1\r\ntime", "x".repeat(4083));
        assert_eq!(numbers(&app.ask(&long)), [time]);
        let slept = numbers(&replica.request(&mut app, "sleep"));
        assert!(slept[0] < 30, "{slept:?}");
        assert_eq!(slept[1], replica.time());
        assert_eq!(replica.request(&mut app, "spin"), "1");
        assert_eq!(replica.request(&mut app, "stress"), "done");
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn every_value_depends_on_the_secret() {
    use byzantine_determinism::{Page, Secret, Start};
    let behavior = Behavior::LATEST;
    let with_secret = |byte| {
        let replica = Replica::new(behavior);
        let (time, key) = (START, Secret::new([byte; 32]).start_key());
        let (start, stands) = (Start::Agreed { time, key }, PATIENCE);
        Page::open(&replica.path("page"), &start, stands, behavior).unwrap();
        let app = Process::start(&mut launched(&replica, &APPS[0]));
        app.greeting.clone()
    };
    let (one, other) = (with_secret(1), with_secret(2));
    let pairs = one.split(' ').zip(other.split(' ')).skip(1);
    assert_eq!(pairs.filter(|(one, other)| one != other).count(), 7);
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn each_supervised_start_begins_with_the_start_state() {
    let mut replica = Replica::new(Behavior::LATEST);
    let listener = UnixListener::bind(replica.path("control")).unwrap();
    let mut command = replica.command(launcher());
    command.args(["--control", "control", "--"]).arg(&APPS[0]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut supervisor = support::Process(command.spawn().unwrap());
    let mut lines = BufReader::new(supervisor.0.stdout.take().unwrap()).lines();
    let greetings = [(); 2].map(|()| {
        let (mut stream, _) = listener.accept().unwrap();
        stream.write_all(b"S").unwrap();
        let greeting = lines.next().unwrap().unwrap();
        let time = replica.announce();
        let input = supervisor.0.stdin.as_mut().unwrap();
        input.write_all(b"\r\nbyzantine-time:\ntime\n").unwrap();
        assert_eq!(numbers(&lines.next().unwrap().unwrap()), [time]);
        greeting
    });
    assert_eq!(greetings[0], greetings[1]);
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn behavior_1_keeps_the_real_clock_and_randomness() {
    let greetings = [(); 2].map(|()| {
        let replica = Replica::new(Behavior::V1);
        let app = Process::start(&mut launched(&replica, &APPS[0]));
        app.greeting
            .split(' ')
            .map(str::to_owned)
            .collect::<Vec<_>>()
    });
    assert!(numbers(&greetings[0][0])[0] > START + 1_000_000_000);
    assert_ne!(greetings[0][1], greetings[1][1]);
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[cfg(target_arch = "x86_64")]
#[ignore = "needs Go, and downloads Debian 12's release of it; `cargo xtask ci` runs it"]
fn go_1_19_is_served_from_behavior_3_on() {
    let app = compile_for("go1.19.13", ("debian", STATIC.1, false), "off");
    check_agreement(|replica| launched(replica, &app));
    time::check_all(&app);
    let support = support(&app, Behavior::V2);
    assert!(matches!(support, LauncherSupport::Unsupported(why) if why.contains("version 2")));
    let replica = Replica::new(Behavior::V2);
    let mut script = launched(&replica, "sh");
    let app = Process::start(script.args(["-c", "exec \"$0\""]).arg(&app));
    let (time, _) = app.greeting.split_once(' ').unwrap();
    assert!(
        numbers(time)[0] > START + 1_000_000_000,
        "it runs as before"
    );
}

/// A copy of the app that claims another release.
fn relabel(app: &Path, copy: &Path, release: &[u8]) {
    let mut bytes = fs::read(app).unwrap();
    let magic = b"\xff Go buildinf:";
    let header = bytes.windows(magic.len()).rposition(|some| some == magic);
    bytes[header.unwrap() + 33..][..release.len()].copy_from_slice(release);
    // Another thread's child could inherit a file that this process writes, and keep it busy.
    let draft = copy.with_extension("draft");
    fs::write(&draft, bytes).unwrap();
    let installed = Command::new("install").arg(draft).arg(copy).status();
    assert!(installed.unwrap().success());
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn an_unsupported_program_is_refused_with_the_reason_and_the_alternative() {
    let replica = Replica::new(Behavior::LATEST);
    let future = replica.path("future");
    relabel(&APPS[0], &future, b"go1.99");
    let mut cases = vec![
        (launched(&replica, &future), "built with go1.99"),
        (confined(&replica, "no-ptrace", &APPS[0]), "ptrace is not"),
    ];
    let [earlier, current] = [Behavior::V6, Behavior::LATEST].map(Replica::new);
    if IS_ARM64 {
        let old = current.path("old");
        relabel(&APPS[0], &old, b"go1.21");
        cases.push((launched(&earlier, &APPS[0]), "behavior version 7"));
        cases.push((launched(&current, &old), "only Go 1.22 to"));
    }
    for (mut command, reason) in cases {
        let (code, stderr) = outcome(&mut command);
        assert_eq!((code, stderr.lines().count()), (Some(78), 1), "{stderr}");
        for part in [reason, "Byzantine-Time", "Byzantine-Seed"] {
            assert!(stderr.contains(part), "{stderr}");
        }
    }
    let support = support(&future, Behavior::LATEST);
    assert!(matches!(support, LauncherSupport::Unsupported(why) if why.contains("go1.99")));
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn an_unsupported_program_behind_a_script_runs_and_is_reported() {
    let replica = Replica::new(Behavior::LATEST);
    let future = replica.path("future");
    relabel(&APPS[0], &future, b"go1.99");
    let mut script = launched(&replica, "sh");
    let (code, stderr) = outcome(script.args(["-c", "exec \"$0\""]).arg(&future));
    assert!(code == Some(0) && stderr.contains("go1.99"), "{stderr}");
    assert_eq!(
        stderr,
        format!("byz-launch: warning: {}\n", recorded(&replica))
    );
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_program_in_fips_mode_runs_after_a_warning() {
    let builds = compile_with(("fips", STATIC.1, false), "latest");
    for (plain, fips) in APPS.iter().zip(&builds) {
        // Releases before Go 1.24 have no such mode, and ignore its settings.
        let about = Command::new("go")
            .args(["version", "-m"])
            .arg(fips)
            .output();
        let has_mode = String::from_utf8_lossy(&about.unwrap().stdout).contains("GOFIPS140");
        for (app, settings, is_on) in [
            (plain, "", false),
            (plain, "fips140=on", true),
            (plain, "http2client=0,fips140=only,panicnil=1", true),
            (plain, "fips140=on,fips140=off", false),
            (plain, "xfips140=on", false),
            (fips, "", true),
            (fips, "panicnil=1", true),
            (fips, "fips140=off", false),
        ] {
            for behavior in [served(Behavior::V3), Behavior::LATEST] {
                check_fips_warning(app, behavior, settings, has_mode && is_on);
            }
        }
        assert_eq!(support(fips, Behavior::LATEST), LauncherSupport::Supported);
    }
}

fn check_fips_warning(app: &Path, behavior: Behavior, settings: &str, is_fips: bool) {
    let case = format!("{} with {settings:?}", app.display());
    let greetings = [(); 2].map(|()| {
        let replica = Replica::new(behavior);
        let output = launched(&replica, app).env("GODEBUG", settings).output();
        let output = output.unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{case}: {stderr}");
        assert_eq!(stderr.contains("FIPS"), is_fips, "{case}: {stderr}");
        assert!(!is_fips || recorded(&replica).contains("FIPS"), "{case}");
        let greeting = String::from_utf8(output.stdout).unwrap();
        greeting.split(' ').map(str::to_owned).collect::<Vec<_>>()
    });
    // The time and both math/rand stay agreed, and so does /dev/urandom until crypto/rand is used.
    assert_eq!(numbers(&greetings[0][0]), [START], "{case}");
    assert_eq!(greetings[0][2..5], greetings[1][2..5], "{case}");
    assert!(is_fips || greetings[0] == greetings[1], "{case}");
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn the_port_and_the_host_name_are_agreed() {
    // It stays taken, so an app that really binds it fails.
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let seen = taken.local_addr().unwrap();
    for program in APPS.iter() {
        let replica = Replica::new(Behavior::LATEST);
        let real = free_address().port();
        let mut command = launched(&replica, program);
        command.env("PORT", seen.port().to_string());
        command.env("BYZANTINE_PORT", format!("{}:{real}", seen.port()));
        let mut app = Process::start(&mut command);
        assert_eq!(app.ask("machine"), format!("localhost {seen} {seen}"));
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn the_port_of_a_reader_is_translated() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let seen = taken.local_addr().unwrap();
    for program in APPS.iter() {
        let (port, real) = (seen.port(), free_address().port());
        let replica = Replica::new(Behavior::LATEST);
        let mut command = launched(&replica, program);
        command.env("PORT", port.to_string());
        command.env("BYZANTINE_PORT", format!("{port}:{real}"));
        let mut app = Process::start(command.env("BYZANTINE_READER", "1"));
        let machine = app.ask("machine");
        assert!(machine.ends_with(&format!(" {seen} {seen}")), "{machine}");
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn a_reader_connects_only_to_its_own_sockets() {
    let main = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = main.local_addr().unwrap().to_string();
    for program in APPS.iter() {
        let replica = Replica::new(Behavior::LATEST);
        let record = ReaderRecord::create(&replica.path("page"), true).unwrap();
        let mut command = launched(&replica, program);
        let mut app = Process::start(command.env("PROVIDER", &address).env("PORT", "0"));
        assert!(app.ask("machine").starts_with("localhost "));
        assert_eq!(Reach::of(&replica.path("page")), Reach::Watched);
        assert_eq!(app.ask("dial"), "blocked: true");
        let refused = Reach::Foreign(address.clone());
        assert_eq!(Reach::of(&replica.path("page")), refused);
        record.set_blocks(false).unwrap();
        assert_eq!(app.ask("dial"), "connected");
    }
}

#[test]
#[ignore = "needs Go; `cargo xtask ci` runs it"]
fn only_new_calls_connect_to_other_services() {
    let provider = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = provider.local_addr().unwrap().to_string();
    let policy = OutboundPolicy {
        blocks_replays: true,
        ..OutboundPolicy::default()
    };
    for program in APPS.iter() {
        let mut replica = Replica::new(Behavior::LATEST);
        let mut table = Outbound::open(&replica.path("page"), &policy).unwrap();
        let mut command = launched(&replica, program);
        let mut app = Process::start(command.env("PROVIDER", &address).env("PORT", "0"));
        assert!(
            app.ask("machine").starts_with("localhost "),
            "it reaches itself"
        );
        for (is_replay, command, expected) in [
            (true, "dial", "blocked: true"),
            (false, "dial", "connected"),
            (false, "again", "sent 1"),
            (true, "again", "sent 0"),
        ] {
            assert_eq!(
                replica.call(&mut table, is_replay, &mut app, command),
                expected
            );
        }
        let seen = Connections::read(&replica.path("page")).destinations;
        let seen: Vec<_> = seen
            .iter()
            .map(|it| (&it.address, it.allowed, it.blocked))
            .collect();
        assert_eq!(seen, [(&address, 1, 1)]);
    }
}
