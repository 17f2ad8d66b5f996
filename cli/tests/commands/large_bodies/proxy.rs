//! Large bodies through `byz proxy`.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Stdio};

use super::gateway::{Behavior, Gateway, pattern};
use super::{LARGE, MIB, Scene, peak_memory};

struct Proxy {
    child: Child,
    address: String,
}

/// A connection to the proxy that has sent the head of a request.
struct Connection(BufReader<TcpStream>);

impl Proxy {
    fn start(scene: &Scene, options: &str, gateways: &[Gateway]) -> Self {
        let mut command = scene.byz(format!("proxy -q --listen 127.0.0.1:0 {options}").trim());
        command.args(gateways.iter().map(|it| &it.url));
        let (mut child, mut line) = (
            command.stdout(Stdio::piped()).spawn().unwrap(),
            String::new(),
        );
        BufReader::new(child.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        let address = line.trim().rsplit('/').next().unwrap().to_owned();
        Self { child, address }
    }

    fn open(&self, start: &str, fields: &str) -> Connection {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        write!(
            stream,
            "{start} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n{fields}\r\n"
        )
        .unwrap();
        Connection(BufReader::new(stream))
    }

    /// Announces a body, and waits to be asked for it.
    fn announce(&self, length: usize) -> Connection {
        self.open(
            "PUT /make/1",
            &format!("expect: 100-continue\r\ncontent-length: {length}\r\n"),
        )
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

impl Connection {
    fn send(mut self, parts: &[&[u8]]) -> Self {
        for part in parts {
            self.0.get_mut().write_all(part).unwrap();
        }
        self
    }

    /// The status of the next response, which may be an interim one.
    fn status(&mut self) -> u16 {
        let mut head = String::new();
        while self.0.read_line(&mut head).unwrap() > 2 {}
        head[9..12].parse().unwrap()
    }

    #[track_caller]
    fn body(mut self, status: u16) -> Vec<u8> {
        let (received, mut body) = (self.status(), Vec::new());
        self.0.read_to_end(&mut body).unwrap();
        assert_eq!(
            received,
            status,
            "{}",
            String::from_utf8_lossy(&body[..body.len().min(500)])
        );
        body
    }

    #[track_caller]
    fn refusal(self, status: u16, words: &str) {
        let text = String::from_utf8(self.body(status)).unwrap();
        assert!(text.contains(words), "{text}");
    }
}

#[test]
fn transfers_at_the_same_time_take_less_memory_than_one_body() {
    let (scene, body) = (Scene::new(), pattern(LARGE));
    let proxy = Proxy::start(
        &scene,
        "",
        &scene.gateways([Behavior::Floods, Behavior::Correct]),
    );
    let download = proxy.open(&format!("GET /make/{LARGE}"), "");
    let chunks = [format!("{LARGE:x}\r\n"), "\r\n0\r\n\r\n".to_owned()];
    let upload = proxy.open("PUT /", "transfer-encoding: chunked\r\n");
    let upload = upload.send(&[chunks[0].as_bytes(), &body, chunks[1].as_bytes()]);
    assert_eq!(proxy.open("GET /make/3", "").body(200), [0, 1, 2]);
    assert!(upload.body(200) == body && download.body(200) == body);
    assert!(
        peak_memory(&proxy.child) < LARGE,
        "{}",
        peak_memory(&proxy.child)
    );
}

#[test]
fn a_body_over_the_limit_is_refused_before_it_is_read() {
    let scene = Scene::new();
    let gateways = scene.gateways([Behavior::ClaimsLimit; 2]);
    let proxy = Proxy::start(&scene, "", &gateways);
    proxy.announce(9 * MIB).refusal(413, "at most 1000.");
    let eager = proxy.open("PUT /", &format!("content-length: {}\r\n", 20 * MIB));
    eager
        .send(&[&pattern(20 * MIB)])
        .refusal(413, "at most 1000.");
    assert_eq!(gateways[0].requests() + gateways[1].requests(), 0);
    let proxy = Proxy::start(&scene, "", &scene.gateways([Behavior::Correct]));
    proxy.announce(1024 * MIB + 1).refusal(413, "1073741824");
}

#[test]
fn one_body_leaves_space_for_others() {
    let scene = Scene::new();
    let options = format!("--max-spool-bytes {}", 8 * MIB);
    let proxy = Proxy::start(&scene, &options, &scene.gateways([Behavior::Correct]));
    let download = |length: usize| proxy.open(&format!("GET /make/{length}"), "");
    let mut holder = proxy.announce(4 * MIB);
    assert_eq!(holder.status(), 100);
    proxy.announce(3 * MIB).refusal(503, "did not run");
    download(3 * MIB).refusal(503, "--max-spool-bytes");
    assert!(download(2 * MIB).body(200) == pattern(2 * MIB));
    assert_eq!(holder.send(&[&pattern(4 * MIB)]).body(200), [0]);
    assert!(download(3 * MIB).body(200) == pattern(3 * MIB));
}

#[test]
fn only_pip_gets_interim_responses() {
    let scene = Scene::new();
    let waits = |agent: &str| {
        let gateways = scene.gateways([Behavior::Stalls, Behavior::Correct]);
        let proxy = Proxy::start(&scene, "--timeout 7s", &gateways);
        (
            proxy.open("GET /make/1", &format!("user-agent: {agent}\r\n")),
            proxy,
        )
    };
    let ((mut pip, _first), (node, _second)) = (waits("pip/25.0"), waits("node"));
    assert_eq!(pip.status(), 100);
    assert_eq!(
        std::iter::repeat_with(|| pip.status()).find(|it| *it != 100),
        Some(200)
    );
    assert_eq!(node.body(200), [0]);
}
