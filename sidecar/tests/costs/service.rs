//! Four replicas of a `Memory` app, and their clients. Apps and clients allocate nothing per request.

use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use byzantine_base::config::Config;
use byzantine_base::runtime::interposer::Honest;
use byzantine_consensus::limits::ASK_AFTER;
use byzantine_proof::ReplicaId;
use byzantine_sidecar::sidecar::serve_until;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::json;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::support::{Members, Sidecar, eventually, free_address, key_directory, page};

/// Without a body, since an unknown app gets a new connection after each one.
const REQUEST: &[u8] = b"POST /add HTTP/1.1\r\nhost: test\r\ncontent-length: 0\r\n\r\n";
const RESPONSE: &[u8] =
    b"HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\ncontent-length: 5\r\n\r\n<out>";

/// All but the calls that wait or manage memory: how many those are depends on the scheduler.
const TRACED: &str = "trace=!futex,/^epoll,sched_yield,/^clock_,%memory";

/// The calls that each app has executed.
static CALLS: [AtomicU64; 4] = [const { AtomicU64::new(0) }; 4];

pub(crate) struct Service {
    _counted: Runtime,
    traced: Child,
    _others: [Sidecar; 2],
    gateways: [SocketAddr; 4],
    admin: SocketAddr,
    directory: TempDir,
}

impl Drop for Service {
    fn drop(&mut self) {
        let group = Pid::from_raw(self.traced.id().cast_signed());
        // Nothing can be done about processes that are gone already.
        let _ = killpg(group, Signal::SIGKILL);
        let _ = self.traced.wait();
    }
}

impl Service {
    pub(crate) fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let home = directory.path();
        Members::new(home);
        crate::support::write_secret(home);
        std::fs::write(home.join("instance"), "1").unwrap();
        let [gateways, peers, admins] = [(); 3].map(|()| [(); 4].map(|()| free_address()));
        let config = |id| configure(home, id, [&gateways, &peers, &admins]);
        let (counted, settings) = (Runtime::new().unwrap(), std::fs::read(config(0)).unwrap());
        let settings: Config = serde_json::from_slice(&settings).unwrap();
        counted.spawn(serve_until(
            settings,
            Box::new(Honest),
            std::future::pending(),
        ));
        let traced = Command::new("strace")
            .args(["-f", "--seccomp-bpf", "-s0", "-e", TRACED, "-o"])
            .arg(home.join("trace"))
            .args([env!("CARGO_BIN_EXE_byzantine-sidecar"), "--config"])
            .arg(config(1))
            .process_group(0)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        let service = Self {
            _counted: counted,
            traced: traced.expect("this test needs strace; on Debian: apt-get install strace"),
            _others: [2, 3].map(|id| Sidecar::start(id, &config(id))),
            gateways,
            admin: admins[2],
            directory,
        };
        let is_linked = |it: &SocketAddr| {
            page(*it, "/metrics").is_ok_and(|(_, it)| it.contains("byzantine_peers_connected 3"))
        };
        eventually("all links", || admins.iter().all(is_linked));
        let answers = |it: &SocketAddr| matches!(page(*it, "/"), Ok((200, _)));
        eventually("an answer", || gateways.iter().all(answers));
        service
    }

    pub(crate) fn connect(&self, clients: usize) -> Load {
        let connect = |gateway: &SocketAddr| {
            let stream = TcpStream::connect(gateway).unwrap();
            stream
                .set_read_timeout(Some(Duration::from_mins(1)))
                .unwrap();
            stream
        };
        let gateways = self.gateways.iter().cycle().take(clients);
        Load {
            connections: gateways.map(connect).collect(),
            latencies: Vec::with_capacity(1024),
        }
    }

    /// The last batch that has run.
    pub(crate) fn sequence(&self) -> u32 {
        let (_, status) = page(self.admin, "/status").unwrap();
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        u32::try_from(status["executedSequence"].as_u64().unwrap()).unwrap()
    }

    pub(crate) fn system_calls(&self) -> SystemCalls {
        let trace = std::fs::read_to_string(self.directory.path().join("trace")).unwrap();
        let mut calls = SystemCalls::default();
        for line in trace.lines().filter(|it| !it.contains(" resumed>")) {
            // A line is the thread's id and `name(arguments) = result`.
            *match line.split([' ', '(']).filter(|it| !it.is_empty()).nth(1) {
                Some("fdatasync" | "fsync") => &mut calls.syncs,
                Some("writev" | "sendto" | "sendmsg") => &mut calls.sends,
                Some("write") => &mut calls.wakes,
                Some("recvfrom" | "recvmsg") => &mut calls.receives,
                _ => &mut calls.others,
            } += 1;
        }
        calls
    }
}

#[derive(Default)]
pub(crate) struct SystemCalls {
    pub(crate) syncs: u32,
    pub(crate) sends: u32,
    /// The writes with which one runtime wakes another.
    pub(crate) wakes: u32,
    pub(crate) receives: u32,
    /// Nearly all of them concern files.
    pub(crate) others: u32,
}

pub(crate) struct Load {
    connections: Vec<TcpStream>,
    /// The time to the last response of each round.
    latencies: Vec<Duration>,
}

impl Load {
    /// Sends a request on each connection, waits for all responses and apps, and returns how many
    /// there were.
    pub(crate) fn round(&mut self) -> u32 {
        let started = Instant::now();
        for stream in &mut self.connections {
            stream.write_all(REQUEST).unwrap();
        }
        for stream in &mut self.connections {
            read_until(stream, |it| it.ends_with(b"<out>")).unwrap();
        }
        self.latencies.push(started.elapsed());
        let calls = || CALLS.each_ref().map(|it| it.load(Ordering::Relaxed));
        eventually("all calls", || calls() == [calls()[0]; 4]);
        u32::try_from(self.connections.len()).unwrap()
    }

    /// The rounds that were delayed for so long that replicas may have asked each other for votes.
    pub(crate) fn stalls(mut self) -> u32 {
        self.latencies.sort_unstable();
        let usual = self.latencies[self.latencies.len() / 2];
        // A replica waits `ASK_AFTER` at least, and twice as long as agreement usually takes.
        let is_late = |it: &&Duration| **it > usual + ASK_AFTER / 2;
        u32::try_from(self.latencies.iter().filter(is_late).count()).unwrap()
    }
}

fn configure(home: &Path, id: u8, [gateways, peers, admins]: [&[SocketAddr; 4]; 3]) -> PathBuf {
    let (own, at) = (home.join(format!("replica-{id}")), usize::from(id));
    let settings = json!({
        "replica": id,
        "membership": home.join("membership"),
        "keys": key_directory(home, ReplicaId(id)),
        "data": own.join("data"),
        "listen": {"http": gateways[at], "peer": peers[at], "admin": admins[at]},
        "peers": peers,
        "consensus": {"requestTimeout": "30s"},
        "app": {
            "address": app(&CALLS[at]),
            "secret": home.join("secret"),
            "instanceFile": home.join("instance"),
            "determinism": {"library": own.join("library.so"), "page": own.join("page"), "start": 1},
            "state": {"type": "Memory"},
        },
    });
    crate::support::mark_reached(&own.join("page"));
    std::fs::write(own.join("sidecar.json"), settings.to_string()).unwrap();
    own.join("sidecar.json")
}

fn app(calls: &'static AtomicU64) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || answer(stream, calls));
        }
    });
    address
}

fn answer(mut stream: TcpStream, calls: &AtomicU64) -> io::Result<()> {
    const CLOSE: &[u8] = b"\r\nconnection: close\r\n";
    loop {
        let (mut is_write, mut closes) = (false, false);
        read_until(&mut stream, |it| {
            is_write = it.starts_with(b"POST");
            closes = it
                .windows(CLOSE.len())
                .any(|it| it.eq_ignore_ascii_case(CLOSE));
            it.ends_with(b"\r\n\r\n")
        })?;
        calls.fetch_add(u64::from(is_write), Ordering::Relaxed);
        stream.write_all(RESPONSE)?;
        if closes {
            return Ok(());
        }
    }
}

fn read_until(stream: &mut TcpStream, mut is_whole: impl FnMut(&[u8]) -> bool) -> io::Result<()> {
    let (mut buffer, mut length) = ([0; 8192], 0);
    while !is_whole(&buffer[..length]) {
        match stream.read(&mut buffer[length..])? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            read => length += read,
        }
    }
    Ok(())
}
