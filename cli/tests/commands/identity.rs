//! Every replica's app has the same process id, and a home directory of its own.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;

use crate::local::{Project, Run, free_ports, program};
use crate::stand_in::until;

const APP: &str = "-- /bin/sh start.sh";
const DIRECTORY: &str = "--state directory --restart-every 10";

/// The project and the data directory lie in the home directory, as they do for most users.
struct Service {
    project: Project,
    port: u16,
}

impl Service {
    /// `start` precedes the app in its script.
    fn new(start: &str) -> Self {
        let (project, port) = (Project::new(), free_ports());
        project.write("project/shell.py", include_str!("shell.py"));
        let script = format!("{start}\nexec python3 -S shell.py");
        project.write("project/start.sh", &script);
        Self { project, port }
    }

    fn command(&self, line: &str) -> Command {
        let mut command = self.project.command(line);
        command.env("HOME", &self.project.root);
        command
    }

    fn run_command(&self, options: &str) -> Command {
        let port = self.port;
        self.command(&format!("run --data ../data --port {port} {options} {APP}"))
    }

    fn run(&self, options: &str) -> Run {
        self.project.start(self.run_command(options))
    }

    /// The output of a script, on which a quorum has agreed.
    fn ask(&self, script: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let length = script.len();
        let head = format!("POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}");
        write!(stream, "{head}\r\nConnection: close\r\n\r\n{script}").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        let log = self.project.read("run.log");
        assert!(response.starts_with("HTTP/1.1 200"), "{response}\n{log}");
        response.split_once("\r\n\r\n").unwrap().1.to_owned()
    }

    /// Passes the first restart point, and waits until its snapshot is certified.
    fn certify(&self) {
        for _ in 0..11 {
            self.ask("true");
        }
        until("a certified snapshot", || {
            let (_, status) = self.project.byz("status --data ../data --output json");
            status.matches("\"certifiedOrdinal\": 10").count() == 4
        });
    }

    fn app(&self, replica: u8) -> Pid {
        let text = self
            .project
            .read(&format!("data/replica-{replica}/app.pid"));
        Pid::from_raw(text.trim().parse().unwrap())
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_process_id_is_equal_and_the_pid_file_names_the_real_one() {
    let service = Service::new("");
    let run = service.run("");
    let script = "echo $PPID; tr '\\0' ' ' < /proc/$PPID/cmdline | grep -o shell.py";
    assert_eq!(service.ask(script), "2\nshell.py\n");
    for replica in 0..4 {
        let app = service.app(replica);
        until("the app's own process", || {
            let command = fs::read_to_string(format!("/proc/{app}/cmdline"));
            command.is_ok_and(|it| it.contains("shell.py"))
        });
    }
    let killed = service.app(1);
    kill(killed, Signal::SIGKILL).unwrap();
    until("a new app", || service.app(1) != killed);
    drop(run);

    let _run = service.run("");
    assert_eq!(service.ask("echo $PPID"), "2\n");
    let log = service.project.read("run.log");
    assert!(!log.contains("differ"), "{log}");
}

const CHANGE_HOME: &str = "set -e; cd
echo new >> edited; echo new >> created; rm gone kept/gone
rm -r remade; mkdir -p remade/inner .cache/app; echo new > remade/created
echo $BYZANTINE_REPLICA > .cache/own; echo new > .cache/app/a.db; echo new > kept/.byzantine-deleted.old
mkdir untouched/__pycache__; test $BYZANTINE_REPLICA != 0 || touch quiet/brief; rm -f quiet/brief";

const SHOW_HOME: &str = "cd; grep -rs . .cache/app edited created gone kept remade | sort";

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn changes_to_the_home_directory_are_private_and_survive_in_a_snapshot() {
    let service = Service::new("");
    let project = &service.project;
    for directory in ["kept", "remade/inner", "untouched", "quiet"] {
        fs::create_dir_all(project.root.join(directory)).unwrap();
    }
    let old = [
        "edited",
        "gone",
        "kept/gone",
        "kept/old",
        "remade/old",
        "remade/inner/old",
    ];
    for name in old {
        project.write(name, "old\n");
    }
    let expected = ".cache/app/a.db:new\ncreated:new\nedited:new\nedited:old\n\
        kept/.byzantine-deleted.old:new\nkept/old:old\nremade/created:new\n";
    let run = service.run(DIRECTORY);
    service.ask(CHANGE_HOME);
    assert_eq!(service.ask(SHOW_HOME), expected);
    service.certify();
    assert_eq!(service.ask(SHOW_HOME), expected);
    drop(run);

    for replica in 0..4 {
        fs::remove_dir_all(project.root.join(format!("data/replica-{replica}/home"))).unwrap();
    }
    let run = service.run(DIRECTORY);
    assert_eq!(service.ask(SHOW_HOME), expected);
    drop(run);
    assert!(old.iter().all(|name| project.read(name) == "old\n"));
    assert!(!project.root.join("created").exists());
    let audit = format!("audit --replay --data ../data {APP}");
    let audited = service.command(&audit).output().unwrap();
    assert!(audited.status.success(), "{audited:?}");

    assert_refuses_a_shared_home(service.run_command(&format!("--shared-home {DIRECTORY}")));
}

fn assert_refuses_a_shared_home(mut run: Command) {
    let refused = run.output().unwrap();
    let printed = String::from_utf8([refused.stdout, refused.stderr].concat()).unwrap();
    assert!(printed.contains("which it would not get now"), "{printed}");
    assert!(!refused.status.success());
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_replay_begins_with_the_users_home_directory_also_without_a_project() {
    let service = Service::new("");
    let script = format!(
        "cd {}/project; exec python3 -S shell.py",
        service.project.root.display()
    );
    service.project.write("start.sh", &script);
    let (port, root) = (service.port, service.project.root.display());
    let line = format!("run --data ../data --port {port} --no-project -- /bin/sh {root}/start.sh");
    for expected in ["1\n", "2\n"] {
        let _run = service.project.start(service.command(&line));
        assert_eq!(service.ask("echo >> ~/count; wc -l < ~/count"), expected);
    }
    assert_refuses_a_shared_home(service.command(&line.replacen("run", "run --shared-home", 1)));
    assert!(!service.project.root.join("count").exists());
}

/// A guard without privileges, whose app has a private home directory.
fn guard_at_home(root: &Path, script: &str) -> Child {
    let (path, replica) = (root.join("home"), root.join("replica"));
    fs::create_dir_all(&path).unwrap();
    let home = json!({"path": path, "replica": replica, "kept": replica, "is_durable": false});
    let mut guard = Command::new("unshare");
    guard.args(["--map-user=1000", "--map-group=1000"]);
    guard.arg(program());
    guard.args([
        "guard",
        "--new-pids",
        "--pid-file",
        "pid",
        &format!("--home={home}"),
    ]);
    guard.args(["--", "sh", "-c", script]).current_dir(root);
    guard
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

fn output(mut guard: Child) -> String {
    // The end of its input would end the app.
    let _input = guard.stdin.take();
    String::from_utf8(guard.wait_with_output().unwrap().stdout).unwrap()
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_user_without_privileges_gets_the_same_and_can_remove_the_files() {
    let root = Project::new();
    let script =
        "touch home/a; echo $$; grep -E '^Cap(Inh|Prm|Eff|Amb)' /proc/2/status | cut -f2 | sort -u";
    assert_eq!(
        output(guard_at_home(&root.root, script)),
        "2\n0000000000000000\n"
    );
    assert!(root.root.join("replica/home/a").exists());
    let mut copy = Command::new("unshare");
    copy.args([
        "--map-user=1000",
        "sh",
        "-c",
        "cp -r replica copy && rm -rf replica",
    ]);
    assert!(copy.current_dir(&root.root).status().unwrap().success());
}

#[test]
fn a_user_without_privileges_is_confined_too() {
    let project = Project::new();
    let [own, shared] = ["project", "tmp"].map(|it| project.root.join(it));
    let confinement = json!({"replica": own, "own": [], "shared": [shared]});
    let new = format!("{}.new", project.root.display());
    let script =
        format!("for it in a ../tmp/b ../c {new} /var/tmp; do touch $it && echo $it; done");
    let mut guard = Command::new("unshare");
    guard.args(["--map-user=1000", "--map-group=1000"]);
    guard.arg(program()).arg("guard").current_dir(&own);
    guard.args([
        "--new-pids",
        "--pid-file=pid",
        &format!("--confine={confinement}"),
    ]);
    guard.args(["--", "sh", "-c", &script]);
    let guard = guard.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    assert_eq!(output(guard.unwrap()), format!("a\n../tmp/b\n{new}\n"));
    assert!(shared.join("b").exists() && !Path::new(&new).exists());
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn an_app_shares_no_system_v_objects() {
    let root = Project::new();
    let inside = output(guard_at_home(&root.root, "readlink /proc/self/ns/ipc"));
    let outside = fs::read_link("/proc/self/ns/ipc").unwrap();
    assert!(
        inside.starts_with("ipc:") && Path::new(inside.trim()) != outside,
        "{inside}"
    );
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn an_app_waits_for_the_last_one_that_had_its_home_directory() {
    let root = Project::new();
    let earlier = guard_at_home(&root.root, "touch begun; sleep 1; echo saved > home/a");
    until("the earlier app", || root.root.join("begun").exists());
    assert_eq!(output(guard_at_home(&root.root, "cat home/a")), "saved\n");
    output(earlier);
}

/// It leaves the app's process group and its input, and needs a moment to save.
const DAEMON: &str = r#"setsid sh -c 'trap "sleep 0.5; echo saved >> saves; exit" TERM
touch started; while :; do sleep 1 & wait; done' < /dev/null > /dev/null 2>&1 &
until rm started 2> /dev/null; do sleep 0.05; done"#;

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_daemon_saves_before_a_snapshot_is_taken() {
    let service = Service::new(DAEMON);
    let _run = service.run(DIRECTORY);
    service.certify();
    assert_eq!(service.ask("cat saves"), "saved\n");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_daemon_of_a_durable_app_saves_when_the_app_ends() {
    let directory = tempfile::tempdir().unwrap();
    let mut guard = Command::new(program())
        .args([
            "guard",
            "--new-pids",
            "--durable",
            "--pid-file",
            "pid",
            "--",
            "sh",
            "-c",
        ])
        .arg(format!("{DAEMON}; exit 3"))
        .current_dir(&directory)
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    let _input = guard.stdin.take();
    assert_eq!(guard.wait().unwrap().code(), Some(3));
    let saves = fs::read_to_string(directory.path().join("saves"));
    assert_eq!(saves.unwrap(), "saved\n");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_doctor_names_a_file_in_the_home_directory() {
    let service = Service::new("");
    let mut doctor = service.command("doctor --pause=0s --idle=0s --output=json");
    let script = "mkdir -p ~/.cache; echo >> ~/.cache/own; echo >> ~/notes; wc -l < ~/notes";
    doctor.arg(format!("--request=POST / {script}"));
    let ran = doctor.args(APP.split(' ')).output().unwrap();
    let report: serde_json::Value = serde_json::from_slice(&ran.stdout).unwrap();
    assert!(ran.status.success(), "{report:#}");
    assert_eq!(report["files"], json!(["~/notes"]));
    assert_eq!(report["warnings"][0]["kind"], "home-file", "{report:#}");
    assert!(!service.project.root.join("notes").exists());
}
