//! What a reader sees and may change, how its settings outlast a run, and how it fails to start.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use nix::unistd::geteuid;
use serde_json::{Value, json};

use crate::local::{Project, Run, free_ports};
use crate::stand_in::until;

const READERS: &str = "--faults 0 --state directory --crash-safe --readers 2";
const APP: &str = "-- /bin/sh start.sh";
const SERVE: &str = "exec python3 -S shell.py";

/// A file in each kind of directory that a replica's app has to itself.
const PRIVATE: &str = "row node_modules/row ~/row";

/// One replica. The project and the data directory lie in the home directory.
struct Service {
    project: Project,
    port: u16,
}

impl Service {
    fn new(script: &str) -> Self {
        let (project, port) = (Project::new(), free_ports());
        fs::create_dir(project.root.join("project/node_modules")).unwrap();
        project.write("project/shell.py", include_str!("shell.py"));
        project.write("project/start.sh", script);
        Self { project, port }
    }

    fn command(&self, options: &str) -> Command {
        let line = format!("run --data ../data --port {} {options} {APP}", self.port);
        let mut command = self.project.command(&line);
        command.env("HOME", &self.project.root);
        command
    }

    fn run(&self, options: &str) -> Run {
        self.project.start(self.command(options))
    }

    fn log(&self) -> String {
        self.project.read("run.log")
    }

    /// The output of a script that succeeds in the main process.
    fn write(&self, script: &str) -> String {
        let length = script.len();
        self.send(
            &format!("POST / HTTP/1.1\r\nContent-Length: {length}"),
            script,
        )
    }

    /// The same in a reader.
    fn read(&self, script: &str) -> String {
        self.send(&format!("GET / HTTP/1.1\r\nScript: {script}"), "")
    }

    fn send(&self, head: &str, body: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let rest = "Host: localhost\r\nConnection: close";
        write!(stream, "{head}\r\n{rest}\r\n\r\n{body}").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        let is_ok = response.starts_with("HTTP/1.1 200");
        assert!(is_ok, "{head}: {response}\n{}", self.log());
        response.split_once("\r\n\r\n").unwrap().1.to_owned()
    }

    /// Each reader looks before each write, so that the kernel could remember what it found.
    fn assert_live_and_read_only(&self, files: &str) {
        let (show, count) = (format!("cat {files} 2>&-; true"), files.split(' ').count());
        let replace = format!("for it in {files}; do echo 2 > $it.new; mv $it.new $it; done");
        let create = format!("for it in {files}; do echo 1 > $it; done");
        for (change, expected) in [("true", ""), (&create, "1\n"), (&replace, "2\n")] {
            self.write(change);
            for _ in 0..3 {
                assert_eq!(self.read(&show), expected.repeat(count));
            }
        }
        let errors = self.read(&format!("touch {files}; true"));
        let refused = errors.matches("Read-only file system").count();
        assert_eq!(refused, count, "{errors}");
        assert_eq!(self.read("touch $TMPDIR/a; echo $BYZANTINE_READER"), "1\n");
        assert_eq!(self.write("ls $TMPDIR | grep -cx a; true"), "0\n");
    }

    fn readers(&self) -> Value {
        let text = self.project.read("data/replica-0/sidecar.json");
        serde_json::from_str::<Value>(&text).unwrap()["readers"].take()
    }
}

/// The same command for a user without privileges, whoever runs the test.
fn unprivileged(byz: &Command) -> Command {
    // Each user has a mount point in /tmp, which belongs to the real user here.
    let user = 50_000 + geteuid().as_raw();
    let mut command = Command::new("unshare");
    command.args([format!("--map-user={user}"), format!("--map-group={user}")]);
    command.arg(byz.get_program()).args(byz.get_args());
    command.current_dir(byz.get_current_dir().unwrap());
    let variables = byz.get_envs().filter_map(|it| Some((it.0, it.1?)));
    command.env_clear().envs(variables);
    command
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_reader_sees_every_write_and_can_change_nothing() {
    for has_privileges in [true, false] {
        let service = Service::new(SERVE);
        let byz = service.command(READERS);
        let byz = if has_privileges {
            byz
        } else {
            unprivileged(&byz)
        };
        let _run = service.project.start(byz);
        service.assert_live_and_read_only(PRIVATE);
        let identity = "echo $PPID $PORT $PWD $HOME; uname -n";
        assert_eq!(service.read(identity), service.write(identity));
        service.read("echo from-a-reader > /proc/$PPID/fd/1");
        until("labelled output", || {
            let log = service.log();
            let mut lines = log.lines();
            lines.any(|it| it.starts_with("0 reader") && it.ends_with("| from-a-reader"))
        });
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn readers_work_without_the_library_a_shared_port_or_a_mounted_project() {
    // An app is refused unless one of its processes binds a socket with the library.
    let bypassing = r#"python3 -Sc 'import socket; socket.socket().bind(("", 0))'; exec env -u LD_PRELOAD python3 -S shell.py"#;
    for (script, options, files) in [
        (SERVE, "--determinism own", "row node_modules/row"),
        (SERVE, "--view copy", "row"),
        (bypassing, "", PRIVATE),
    ] {
        let service = Service::new(script);
        let _run = service.run(&format!("{READERS} {options}"));
        service.assert_live_and_read_only(files);
        assert!(!service.log().contains("error:"), "{}", service.log());
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_server_that_cannot_reuse_an_address_gets_its_port() {
    let mut service = Service::new(SERVE);
    // A connection of an earlier test may linger on the app's port, and would keep this server out.
    let is_unused = |port| {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], port).into()).is_ok()
    };
    while !is_unused(service.port + 3) {
        service.port = free_ports();
    }
    let strict = "HTTPServer.allow_reuse_address = False\nHTTPServer((";
    let app = include_str!("shell.py").replace("HTTPServer((", strict);
    service.project.write("project/shell.py", &app);
    let _run = service.run(READERS);
    assert_eq!(service.read("echo $BYZANTINE_READER"), "1\n");
    assert!(!service.log().contains("error:"), "{}", service.log());
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_reader_that_cannot_start_is_reported_once_and_the_advice_works() {
    let service = Service::new(&format!("set -e; echo started >> starts; {SERVE}"));
    let run = service.run(READERS);
    until("the report", || {
        service.log().contains("--readers 0 --switch")
    });
    service.write("echo kept > row");
    let log = service.log();
    assert_eq!(log.matches("Read-only file system").count(), 1, "{log}");
    assert!(log.contains("if BYZANTINE_READER is 1"), "{log}");
    drop(run);

    let _run = service.run("--readers 0 --switch");
    until("the switch", || service.log().contains("switched: "));
    assert_eq!(service.read("cat row; echo $BYZANTINE_READER"), "kept\n\n");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_restart_keeps_the_readers_and_can_change_only_their_number() {
    let service = Service::new(SERVE);
    drop(service.run(&format!("{READERS} --read-only-path !/logout")));
    for (options, count) in [("", 2), ("--readers 16", 16), ("--readers 1", 1), ("", 1)] {
        let _run = service.run(options);
        assert_eq!(service.read("echo $BYZANTINE_READER"), "1\n");
        let readers = service.readers();
        assert_eq!(readers["paths"], json!(["!/logout", "/"]));
        assert_eq!(readers["processes"].as_array().unwrap().len(), count);
    }
    for (options, now) in [
        ("--readers 0", "off"),
        ("--read-only-path /", "on for the paths under /"),
    ] {
        let refused = service.command(options).output().unwrap();
        let errors = String::from_utf8(refused.stderr).unwrap();
        let expected = format!(
            "was on for the paths under / except /logout, now it is {now}\n  next: add --switch"
        );
        assert!(errors.contains(&expected), "{errors}");
        assert_eq!(refused.status.code(), Some(2));
    }
}
