//! A machine that dies closes no connection. `byz call` and `byz proxy` do not wait for it.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use byzantine_proof::Policy;
use tempfile::TempDir;

use crate::epochs::gateway::{Behavior, Service};
use crate::history::{History, members};
use crate::limits::WITHOUT_TIMEOUTS;
use crate::running_proxy::Proxy;
use crate::stand_in::until;

/// One address for several machines, which keeps connections open.
#[derive(Default)]
struct Balancer {
    /// A connection is dead once this has changed.
    deaths: usize,
    /// The machine dies when it has received a request with these words.
    fatal: Option<&'static str>,
    /// How long the app takes.
    delay: Duration,
    /// The first payment waits until a second one has arrived, which gets no response.
    awaits_standby: bool,
    /// How many requests are told of a pause.
    pauses: usize,
    /// The key of each payment that arrived.
    keys: Vec<String>,
}

struct Scene {
    directory: TempDir,
    service: Service,
    balancer: Arc<Mutex<Balancer>>,
    url: String,
}

impl Scene {
    fn new(balancer: Balancer) -> Self {
        let (first, directory) = (members(0, 4, 1, 3), tempfile::tempdir().unwrap());
        let policy = Policy::of(&first).to_string();
        std::fs::write(directory.path().join("policy"), policy).unwrap();
        let service = Service::new(History::new(first));
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let gateway = service.gateway(Behavior::Paused(balancer.pauses));
        let balancer = Arc::new(Mutex::new(balancer));
        let shared = Arc::clone(&balancer);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (shared, gateway) = (Arc::clone(&shared), gateway.clone());
                std::thread::spawn(move || relay(&stream, &gateway, &shared));
            }
        });
        Self {
            directory,
            service,
            balancer,
            url,
        }
    }

    fn byz(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_byz"));
        command.args(line.split(' ')).arg("--policy=policy");
        command.current_dir(&self.directory);
        command
    }

    /// Returns what it notes.
    fn pay(&self, urls: &str) -> String {
        let line = format!("call POST {urls} {WITHOUT_TIMEOUTS}");
        let output = self.byz(&line).output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{said}");
        said
    }

    /// How often payments arrived, and under how many keys.
    fn arrivals(&self) -> (usize, usize) {
        let keys = &self.balancer.lock().unwrap().keys;
        let distinct: std::collections::BTreeSet<_> = keys.iter().collect();
        (keys.len(), distinct.len())
    }
}

fn relay(mut stream: &TcpStream, gateway: &str, shared: &Mutex<Balancer>) -> io::Result<()> {
    let (born, mut reader) = (shared.lock().unwrap().deaths, BufReader::new(stream));
    loop {
        let mut head = String::new();
        while reader.read_line(&mut head)? > 2 {}
        if head.is_empty() {
            return Ok(());
        }
        let mut balancer = shared.lock().unwrap();
        let key = head.lines().find(|it| it.starts_with("idempotency-key"));
        balancer.keys.extend(key.map(str::to_owned));
        balancer.deaths += usize::from(balancer.fatal.take_if(|it| head.contains(*it)).is_some());
        let (is_dead, delay) = (balancer.deaths != born, balancer.delay);
        let number = (balancer.awaits_standby && key.is_some()).then_some(balancer.keys.len());
        drop(balancer);
        if is_dead || number == Some(2) {
            return io::copy(&mut reader, &mut io::sink()).map(drop);
        }
        if number == Some(1) {
            until("a standby", || shared.lock().unwrap().keys.len() > 1);
        }
        std::thread::sleep(delay);
        let mut upstream = TcpStream::connect(gateway.trim_start_matches("http://"))?;
        upstream.write_all(head.as_bytes())?;
        let response = io::read_to_string(upstream)?;
        let length = response.split_once("\r\n\r\n").unwrap().1.len();
        let kept = response.replacen("connection: close", &format!("content-length: {length}"), 1);
        stream.write_all(kept.as_bytes())?;
    }
}

#[test]
fn a_request_that_was_sent_to_a_dying_machine_is_repeated_with_its_key() {
    let scene = Scene::new(Balancer {
        fatal: Some("POST"),
        ..Balancer::default()
    });
    scene.pay(&scene.url);
    assert_eq!(scene.arrivals(), (2, 1));
}

#[test]
fn a_machine_may_die_between_the_response_and_its_consistency_proof() {
    let scene = Scene::new(Balancer::default());
    scene.pay(&scene.url);
    scene.balancer.lock().unwrap().fatal = Some("/consistency/");
    scene.pay(&scene.url);
    assert_eq!(scene.balancer.lock().unwrap().deaths, 1);
    assert_eq!(scene.arrivals().1, 2);
}

#[test]
fn a_proxy_gives_up_all_kept_connections_to_a_dead_machine() {
    let scene = Scene::new(Balancer {
        delay: Duration::from_millis(200),
        ..Balancer::default()
    });
    let proxy = Proxy::start(&mut scene.byz(&format!("proxy {}", scene.url)));
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| proxy.post());
        }
    });
    scene.balancer.lock().unwrap().deaths += 1;
    for _ in 0..3 {
        assert!(proxy.post().ends_with("epoch 0"));
    }
    assert_eq!(scene.arrivals().1, 11);
}

#[test]
fn a_silent_gateway_is_named_and_another_one_serves() {
    let scene = Scene::new(Balancer::default());
    let silent = scene.service.gateway(Behavior::Silent);
    let said = scene.pay(&format!("{silent} {}", scene.url));
    assert!(said.contains(&format!("{silent}/: no response")), "{said}");
}

#[test]
fn a_slow_app_keeps_its_attempt_and_gets_one_standby() {
    let scene = Scene::new(Balancer {
        // Long enough for a second standby to start.
        delay: Duration::from_millis(2500),
        awaits_standby: true,
        ..Balancer::default()
    });
    let said = scene.pay(&scene.url);
    assert!(!said.contains("no response"), "{said}");
    assert_eq!(scene.arrivals(), (2, 1));
}

#[test]
fn a_pause_is_not_waited_out_once_a_standby_may_have_run_the_request() {
    let scene = Scene::new(Balancer {
        awaits_standby: true,
        pauses: 1,
        ..Balancer::default()
    });
    let said = scene.pay(&scene.url);
    assert!(said.contains("retrying for up to 30s"), "{said}");
}
