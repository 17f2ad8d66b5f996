//! A project with a small app, for the commands that run an app on this machine.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{self, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::stand_in::until;

/// A temporary directory with `project/app.py` in it.
pub(crate) struct Project {
    pub(crate) root: PathBuf,
    _directory: TempDir,
}

/// A `byz run` that is ready. Dropping it stops it.
pub(crate) struct Run(pub(crate) Child);

impl Project {
    pub(crate) fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let project = Self {
            root: directory.path().canonicalize().unwrap(),
            _directory: directory,
        };
        for name in ["project", "tmp"] {
            fs::create_dir(project.root.join(name)).unwrap();
        }
        project.write("project/app.py", include_str!("app.py"));
        project
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.root.join(name), text).unwrap();
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.root.join(name)).unwrap()
    }

    /// Runs `byz` to its end. Returns its exit code, and all that it printed.
    pub(crate) fn byz(&self, line: &str) -> (i32, String) {
        let ran = self.command(line).output().unwrap();
        let printed = String::from_utf8([ran.stdout, ran.stderr].concat()).unwrap();
        (ran.status.code().unwrap(), printed)
    }

    /// Starts `byz run` on the data directory `data`, with its output in `run.log`.
    pub(crate) fn run(&self, options: &str) -> Run {
        self.run_in("data", options)
    }

    pub(crate) fn run_in(&self, data: &str, options: &str) -> Run {
        self.start(self.command(&format!("run --data ../{data} {options}")))
    }

    /// Starts a `command` that is a `byz run`.
    pub(crate) fn start(&self, mut command: Command) -> Run {
        let log = File::create(self.root.join("run.log")).unwrap();
        let mut run = Run(command
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap());
        until("a ready service", || {
            assert_eq!(run.0.try_wait().unwrap(), None, "{}", self.read("run.log"));
            self.read("run.log").contains("ready: ")
        });
        run
    }

    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(program());
        command.args(line.split_whitespace()).stdin(Stdio::null());
        command.current_dir(self.root.join("project")).env_clear();
        command.env("PATH", std::env::var_os("PATH").unwrap());
        command.env("TMPDIR", self.root.join("tmp"));
        command.env("INHERITED", self.root.join("project/inherited"));
        command
    }
}

impl Run {
    pub(crate) fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.0.id().cast_signed()), signal).unwrap();
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        if self.0.try_wait().unwrap().is_none() {
            self.signal(Signal::SIGTERM);
            self.0.wait().unwrap();
        }
    }
}

/// The `byz` in the directory `BYZANTINE_PROGRAMS`, or else the one that was built with the tests.
pub(crate) fn program() -> PathBuf {
    let given = std::env::var_os("BYZANTINE_PROGRAMS").and_then(|it| path::absolute(it).ok());
    let given = given.map(|it| it.join("byz")).filter(|it| it.is_file());
    given.unwrap_or_else(|| env!("CARGO_BIN_EXE_byz").into())
}

/// The first of forty free ports, below the range of outgoing connections and apart from other tests'.
/// They are reserved until this process ends, also while nothing listens on them.
pub(crate) fn free_ports() -> u16 {
    static RESERVED: Mutex<Vec<File>> = Mutex::new(Vec::new());
    let start = u16::try_from(std::process::id() % 100).unwrap();
    let mut firsts = (start..start + 100).map(|block| 5000 + block % 100 * 40);
    let found = firsts.find_map(|first| Some((first, reserve(first)?)));
    let (first, lock) = found.unwrap();
    RESERVED.lock().unwrap().push(lock);
    first
}

/// A lock file that another user has created can only be read, which is enough.
fn reserve(first: u16) -> Option<File> {
    let file = std::env::temp_dir().join(format!("byzantine-ports-{first}.lock"));
    let lock = File::create_new(&file)
        .or_else(|_| File::open(&file))
        .ok()?;
    lock.try_lock().ok()?;
    let is_free = |port| TcpListener::bind(("127.0.0.1", port)).is_ok();
    (first..first + 40).all(is_free).then_some(lock)
}
