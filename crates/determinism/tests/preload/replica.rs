//! One page with its directory, and the processes that run on it.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::Duration;

use byzantine_determinism::{Behavior, Outbound, Page, Secret, Start, timers};
use byzantine_test_support::PATIENCE;
use tempfile::TempDir;

/// The agreed time at the app's start, in 2020.
pub(crate) const START: u64 = 1_600_000_000_000;

/// Longer than a test waits for a line, so a timeout cannot be what ends a wait.
const STANDS: Duration = Duration::from_secs(1000);

/// The agreed time of a request.
pub(crate) fn time_of(request: u64) -> u64 {
    START + request * 100_001
}

pub(crate) fn numbers(line: &str) -> Vec<u64> {
    let number = |word: &str| {
        word.parse()
            .unwrap_or_else(|_| panic!("the app said: {line}"))
    };
    line.split_whitespace().map(number).collect()
}

pub(crate) struct Replica {
    directory: TempDir,
    page: Page,
    requests: u64,
    /// Ends the thread that lets time pass.
    _is_alive: Sender<()>,
}

impl Replica {
    pub(crate) fn new(behavior: Behavior) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        byzantine_determinism::install(&directory.path().join("library.so")).expect("a library");
        let page = open(&directory.path().join("page"), behavior);
        let (is_alive, has_ended) = mpsc::channel();
        let socket = timers::socket(&directory.path().join("page"));
        std::thread::spawn(move || pass_time(&socket, &has_ended));
        Self {
            _is_alive: is_alive,
            directory,
            page,
            requests: 0,
        }
    }

    /// As a restarted sidecar does.
    pub(crate) fn reopen(&mut self, behavior: Behavior) {
        self.page = open(&self.path("page"), behavior);
    }

    /// Sets for how long a request may run.
    pub(crate) fn set_timeout(&mut self, behavior: Behavior, timeout: Duration) {
        self.page = open_with(&self.path("page"), behavior, timeout);
    }

    pub(crate) const fn page(&self) -> &Page {
        &self.page
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// A program with the environment of the app's container.
    pub(crate) fn command(&self, program: impl AsRef<Path>) -> Command {
        let (library, page) = (self.path("library.so"), self.path("page"));
        let mut command = Command::new(program.as_ref());
        command.envs(byzantine_determinism::environment(&library, &page, None));
        command.current_dir(self.directory.path());
        command
    }

    pub(crate) fn start(&self, program: &Path) -> Process {
        Process::start(&mut self.command(program))
    }

    /// Announces the next request without sending it, and returns its time.
    pub(crate) fn announce(&mut self) -> u64 {
        self.requests += 1;
        let key = secret().key(&[self.requests.to_le_bytes()[0]; 32]);
        let time = time_of(self.requests);
        self.page.begin(time, &key).expect("a writable page");
        time
    }

    /// Announces a request at the time of the last one, as in a batch.
    pub(crate) fn announce_same_time(&mut self) {
        let (time, key) = (time_of(self.requests), secret().start_key());
        self.page.begin(time, &key).expect("a writable page");
    }

    /// Sends a command as an ordered request.
    pub(crate) fn request(&mut self, app: &mut Process, command: &str) -> String {
        self.announce();
        app.ask(&format!("GET / HTTP/1.1\r\nbyzantine-time: 1\r\n{command}"))
    }

    /// The same for a call that is new, or a replay.
    pub(crate) fn call(
        &mut self,
        table: &mut Outbound,
        is_replay: bool,
        app: &mut Process,
        command: &str,
    ) -> String {
        self.announce();
        table
            .begin(&self.page, is_replay)
            .expect("a writable table");
        app.ask(&format!("GET / HTTP/1.1\r\nbyzantine-time: 1\r\n{command}"))
    }

    /// What the library says about the latest request, or nothing.
    pub(crate) fn drift(&self) -> String {
        let drift = self.page.drift().expect("a readable page");
        drift.map_or_default(|it| it.to_string())
    }

    /// The time of the latest request.
    pub(crate) fn time(&self) -> u64 {
        time_of(self.requests)
    }
}

/// Lets time pass for an app with agreed timers, as a sidecar does while it waits for a response.
fn pass_time(socket: &Path, has_ended: &Receiver<()>) {
    while has_ended.recv_timeout(Duration::from_millis(2)) == Err(RecvTimeoutError::Timeout) {
        // Most apps have no such socket.
        let _ = UnixStream::connect(socket).and_then(|mut watcher| {
            watcher.write_all(b"P")?;
            watcher.read_exact(&mut [0])
        });
    }
}

fn secret() -> Secret {
    Secret::new([1; 32])
}

fn open(path: &Path, behavior: Behavior) -> Page {
    open_with(path, behavior, STANDS)
}

fn open_with(path: &Path, behavior: Behavior, stands: Duration) -> Page {
    let (time, key) = (START, secret().start_key());
    Page::open(path, &Start::Agreed { time, key }, stands, behavior).expect("a page")
}

/// A process that answers each command with a line, and is killed when dropped.
pub(crate) struct Process {
    child: Child,
    input: ChildStdin,
    lines: Receiver<String>,
    /// What it printed at its start.
    pub(crate) greeting: String,
}

impl Process {
    pub(crate) fn start(command: &mut Command) -> Self {
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = child.unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let output = BufReader::new(child.stdout.take().expect("piped"));
        let (sender, lines) = mpsc::channel();
        let mut output = output.lines().map_while(Result::ok);
        std::thread::spawn(move || output.try_for_each(|line| sender.send(line)));
        let mut process = Self {
            input: child.stdin.take().expect("piped"),
            child,
            lines,
            greeting: String::new(),
        };
        process.greeting = process.line();
        process
    }

    /// Sends a command that is not an ordered request.
    pub(crate) fn ask(&mut self, command: &str) -> String {
        let sent = self.input.write_all(format!("{command}\n").as_bytes());
        sent.expect("the process reads its input");
        self.line()
    }

    pub(crate) fn line(&mut self) -> String {
        let line = self.lines.recv_timeout(PATIENCE);
        line.unwrap_or_else(|error| panic!("no answer: {error}; {:?}", self.child.try_wait()))
    }

    /// Kills it, and leaves it unreaped.
    pub(crate) fn kill(&mut self) {
        self.child.kill().expect("it is our child");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _ended = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// Runs `check` on all cases at once, since most of their time is spent asleep.
pub(crate) fn in_parallel<Case: Sync>(cases: &[Case], check: impl Fn(&Case) + Sync) {
    std::thread::scope(|scope| {
        for case in cases {
            scope.spawn(|| check(case));
        }
    });
}
