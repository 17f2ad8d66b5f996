//! The cases that all clients share, and random redirects behind a gateway that runs ahead.
//!
//! `byz` follows no redirect, so each hop is a call of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard};

use byzantine_proof::tree::consistency_path;
use byzantine_proof::{Digest, IdempotencyKey, LeafKind, Policy, encode_header};
use nix::sys::signal::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::history::{History, members};
use crate::running_proxy::{Proxy, stop};
use crate::service::{Exchange, transfer};
use crate::stand_in::until;

fn cases() -> Value {
    serde_json::from_str(include_str!("../../../clients/cases.json")).unwrap()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

/// A service, and what its gateway does.
struct Shop {
    history: History,
    /// The status and location for each path that redirects.
    redirects: BTreeMap<String, (u16, String)>,
    /// The paths that the app has run, in order.
    ran: Vec<String>,
    /// The key of each request that the gateway got.
    keys: Vec<String>,
    /// The method, path and response for each key.
    responses: BTreeMap<String, (&'static str, &'static str, Vec<u8>)>,
    /// The requests that the gateway runs before the next one, each under the n-th derived key.
    early: Vec<(&'static str, &'static str, usize)>,
    /// The content coding and the body that the gateway sends in place of the content.
    coded: Option<(String, Vec<u8>)>,
}

impl Shop {
    /// `None` leaves the client waiting.
    fn respond(&mut self, head: &'static str) -> Option<Vec<u8>> {
        let mut words = head.split(' ');
        let (method, path) = (words.next()?, words.next()?);
        if let Some(sizes) = path.strip_prefix("/.well-known/byzantine/consistency/") {
            let (old, new) = sizes.split_once('/')?;
            let node = |level, index| self.history.log.node(level, index);
            let hashes = consistency_path(old.parse().ok()?, new.parse().ok()?, node)?;
            let lines: Vec<String> = hashes.iter().map(|it| it.to_base64() + "\n").collect();
            return Some(format!("200 OK\r\n\r\n{}", lines.concat()).into());
        }
        let fields = head.lines().filter_map(|line| line.split_once(": "));
        let Some((_, key)) = fields.clone().find(|it| it.0 == "idempotency-key") else {
            return Some(b"404 Not Found\r\n\r\n".into());
        };
        let key = IdempotencyKey::parse(key).unwrap().as_str().to_owned();
        self.keys.push(key.clone());
        let request = Exchange {
            method,
            path,
            key: key.clone().leak(),
            request_headers: fields.map(|(name, value)| (name, value.into())).collect(),
            request_body: Vec::new(),
            ..transfer()
        };
        for (method, path, times) in std::mem::take(&mut self.early) {
            let derive = |key, _| Digest::of(format!("byzantine-redirect/v1\n{key}\n").as_bytes());
            let key = (0..times).fold(key.clone(), |key, n| derive(key, n).to_string());
            self.order(Exchange {
                method,
                path,
                key: key.leak(),
                ..request.clone()
            });
        }
        match path {
            "/silent" => None,
            "/refused" => Some(b"400 Bad Request\r\n\r\n".into()),
            _ => Some(self.order(request)),
        }
    }

    /// Runs each key once. `x-ran` lists what the app ran before.
    fn order(&mut self, mut exchange: Exchange) -> Vec<u8> {
        let Exchange { method, path, .. } = exchange;
        exchange.fields = vec![("x-ran", self.ran.concat().into())];
        exchange.body = text(&cases()["content"]).into();
        match self.responses.get(exchange.key) {
            Some(first) if (first.0, first.1) == (method, path) => return first.2.clone(),
            Some(_) => (exchange.kind, exchange.status) = (LeafKind::Reused, 422),
            None => {
                self.ran.push(path.to_owned());
                exchange.status = 200;
                if let Some((status, location)) = self.redirects.get(path) {
                    exchange.status = *status;
                    exchange.fields.push(("location", location.clone().into()));
                }
            }
        }
        if method == "HEAD" {
            exchange.body.clear();
        }
        let proof = encode_header(&self.history.answer(&exchange).to_text());
        let (coding, body) = self.coded.clone().unzip();
        let mut fields = exchange.fields;
        fields.push(("byzantine-proof", proof.into()));
        fields.extend(coding.map(|it| ("content-encoding", it.into())));
        let mut response =
            format!("{} Certified\r\nconnection: close\r\n", exchange.status).into_bytes();
        for (name, value) in fields {
            response.extend([name.as_bytes(), b": ", &value, b"\r\n"].concat());
        }
        response.extend([&b"\r\n"[..], &body.unwrap_or(exchange.body)].concat());
        let first = self.responses.entry(exchange.key.to_owned());
        first.or_insert((method, path, response.clone()));
        response
    }
}

/// A directory with the policy, and a gateway.
struct Scene {
    directory: TempDir,
    shop: Arc<Mutex<Shop>>,
    url: String,
}

impl Scene {
    /// Writes the only response to the file `saved`, and its parts to `head` and `body`.
    fn save_response(&self, body: &[u8]) {
        let (_, (.., response)) = self.shop().responses.pop_first().unwrap();
        self.shop().responses.clear();
        let saved = [b"HTTP/1.1 ", &response[..]].concat();
        let head = &saved[..saved.len() - body.len()];
        for (name, bytes) in [("saved", &saved[..]), ("head", head), ("body", body)] {
            fs::write(self.directory.path().join(name), bytes).unwrap();
        }
    }

    fn new() -> Self {
        let (directory, members) = (tempfile::tempdir().unwrap(), members(0, 4, 1, 3));
        let policy = Policy::of(&members).to_string();
        fs::write(directory.path().join("policy"), policy).unwrap();
        let shop = Arc::new(Mutex::new(Shop {
            history: History::new(members),
            redirects: BTreeMap::new(),
            ran: Vec::new(),
            keys: Vec::new(),
            responses: BTreeMap::new(),
            early: Vec::new(),
            coded: None,
        }));
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (url, served) = (listener.local_addr().unwrap(), Arc::clone(&shop));
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let shop = Arc::clone(&served);
                std::thread::spawn(move || serve(&stream, &shop));
            }
        });
        Self {
            directory,
            shop,
            url: format!("http://{url}"),
        }
    }

    fn shop(&self) -> MutexGuard<'_, Shop> {
        self.shop.lock().unwrap()
    }

    /// `URL` is the gateway.
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_byz"));
        command.args(line.replace("URL", &self.url).split_whitespace());
        command.env("BYZANTINE_POLICY", "policy");
        command.current_dir(&self.directory);
        command
    }

    /// The exit code, and all output.
    fn byz(&self, line: &str) -> (i32, String) {
        let output = self.command(line).output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat());
        (output.status.code().unwrap(), printed.unwrap())
    }

    /// The head and body of the response or else the error, from `proxy` or from `byz call`.
    fn send(&self, proxy: Option<&Proxy>, method: &str, path: &str, key: Option<&str>) -> String {
        if let Some(proxy) = proxy {
            return proxy.send(method, path, key);
        }
        let key = key.map_or_default(|it| format!("--key {it}"));
        self.byz(&format!("call -i {method} URL{path} {key}")).1
    }
}

fn serve(mut stream: &TcpStream, shop: &Mutex<Shop>) -> io::Result<()> {
    let (mut reader, mut head) = (BufReader::new(stream), String::new());
    while reader.read_line(&mut head)? > 2 {}
    let response = shop.lock().unwrap().respond(head.leak());
    match response {
        Some(response) => stream.write_all(&[b"HTTP/1.1 ", &response[..]].concat()),
        None => io::copy(&mut reader, &mut io::sink()).map(drop),
    }
}

fn field<'a>(response: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = response.lines().filter_map(|line| line.split_once(": "));
    let (_, value) = fields.find(|(found, _)| found.trim() == name)?;
    Some(value.trim_matches('"'))
}

#[test]
fn redirects_are_returned_with_their_key() {
    let cases = cases();
    let chains = cases["redirects"].as_array().unwrap().iter().map(|case| {
        let path = text(&case["path"]);
        let location = format!("/{}", path.get(5..).unwrap_or_default());
        (
            text(&case["method"]),
            path,
            path[1..4].parse().unwrap(),
            location,
        )
    });
    let failures = cases["failures"].as_array().unwrap().iter().map(|case| {
        let status = case["status"].as_u64().unwrap().try_into().unwrap();
        ("POST", "/pay", status, text(&case["location"]).to_owned())
    });
    let scene = Scene::new();
    let proxy = Proxy::start(&mut scene.command("proxy URL"));
    for (number, (method, path, status, location)) in chains.chain(failures).enumerate() {
        scene.shop().redirects = [(path.to_owned(), (status, location.clone()))].into();
        for proxy in [None, Some(&proxy)] {
            let key = format!("{}-{number}-{}", text(&cases["key"]), proxy.is_some());
            let response = scene.send(proxy, method, path, Some(&key));
            assert!(
                response.starts_with(&format!("HTTP/1.1 {status}")),
                "{response}"
            );
            assert_eq!(field(&response, "location"), Some(&*location));
            assert_eq!(field(&response, "idempotency-key"), Some(&*key));
            assert_eq!(std::mem::take(&mut scene.shop().ran), [path]);
        }
    }
}

#[test]
fn codings_are_undone_as_in_the_other_clients() {
    let (cases, scene) = (cases(), Scene::new());
    for case in cases["codings"].as_array().unwrap() {
        let body = hex::decode(text(&case["body"])).unwrap();
        scene.shop().coded = Some((text(&case["coding"]).to_owned(), body.clone()));
        let (verifies, content) = (case["verifies"] == true, text(&cases["content"]));
        let (code, printed) = scene.byz("call -q URL");
        let expected = if verifies { content } else { "E_BODY" };
        assert!(printed.contains(expected), "{case}: {printed}");
        assert_eq!(code, i32::from(!verifies), "{case}");

        scene.save_response(&body);
        let is_content = body == content.as_bytes();
        for command in ["verify saved", "verify head body"] {
            let (code, printed) = scene.byz(command);
            assert_eq!(code, i32::from(!verifies), "{case}: {printed}");
            let has_note = printed.contains("note: ");
            assert_eq!(has_note, verifies && !is_content, "{case}");
            assert!(verifies || printed.contains("--compressed"), "{case}");
        }
    }
}

#[test]
fn a_compressed_body_file_that_opens_as_an_archive_does_not_verify() {
    let (cases, scene) = (cases(), Scene::new());
    let mut codings = cases["codings"].as_array().unwrap().iter();
    let gzip = codings.find(|it| it["about"] == "gzip").unwrap();
    let mut body = hex::decode(text(&gzip["body"])).unwrap();
    // No checksum covers the time in a gzip header.
    body[4..8].copy_from_slice(b"PK\x05\x06");
    scene.shop().coded = Some(("gzip".to_owned(), body.clone()));
    assert_eq!(scene.byz("call -q URL").0, 0);
    scene.save_response(&body);
    let (code, printed) = scene.byz("verify head body");
    assert_eq!(code, 1, "{printed}");
    assert!(printed.contains("ZIP archive"), "{printed}");
}

#[test]
fn chunk_extensions_and_trailers_do_not_verify() {
    let (scene, content) = (Scene::new(), text(&cases()["content"]).to_owned());
    let (_, saved) = scene.byz("call -qi URL");
    let head = saved.strip_suffix(&content).unwrap();
    let head = head.replace("content-length: 100", "transfer-encoding: chunked");
    for (body, code) in [
        (content.clone(), 0),
        (format!("{content}forged: 1\r\n"), 1),
        (format!("64;forged\r\n{content}\r\n0\r\n\r\n"), 1),
        (format!("64\r\n{content}\r\n0\r\nforged: 1\r\n\r\n"), 1),
    ] {
        fs::write(
            scene.directory.path().join("saved"),
            format!("{head}{body}"),
        )
        .unwrap();
        assert_eq!(scene.byz("verify saved").0, code, "{body}");
    }
}

#[test]
fn a_stopped_call_reports_its_key_and_ends_by_the_signal() {
    let scene = Scene::new();
    let mut command = scene.command("call POST URL/silent --timeout 1h");
    let mut call = command.stderr(Stdio::piped()).spawn().unwrap();
    until("the request", || !scene.shop().keys.is_empty());
    stop(&mut call, Signal::SIGTERM);
    let output = call.wait_with_output().unwrap();
    assert_eq!(output.status.signal(), Some(Signal::SIGTERM as i32));
    let printed = String::from_utf8(output.stderr).unwrap();
    let advice = format!("--key {}", scene.shop().keys[0]);
    assert!(printed.contains(&advice), "{printed}");
}

#[test]
fn a_stopped_call_ends_although_nobody_reads_its_messages() {
    let scene = Scene::new();
    let (full, _unread) = UnixStream::pair().unwrap();
    full.set_nonblocking(true).unwrap();
    while (&full).write(b"x").is_ok() {}
    full.set_nonblocking(false).unwrap();
    let mut command = scene.command("call POST URL/silent --timeout 1h");
    let mut call = command.stderr(OwnedFd::from(full)).spawn().unwrap();
    until("the request", || !scene.shop().keys.is_empty());
    stop(&mut call, Signal::SIGTERM);
    assert_eq!(call.wait().unwrap().signal(), Some(Signal::SIGTERM as i32));
}

#[test]
fn no_response_is_older_than_the_redirect_to_it_and_errors_have_the_key() {
    const PATHS: [&str; 4] = ["/0", "/1", "/2", "/3"];
    let (scene, mut outcomes) = (Scene::new(), BTreeSet::new());
    let proxy = Proxy::start(&mut scene.command("proxy URL"));
    for seed in 0..40 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut hops = vec![(random.choice(["POST", "PUT", "GET"]).unwrap(), PATHS[0])];
        let mut shop = scene.shop();
        shop.redirects.clear();
        shop.ran.clear();
        for (hop, next) in PATHS
            .into_iter()
            .enumerate()
            .take(random.usize(2..=4))
            .skip(1)
        {
            let (method, path) = hops[hop - 1];
            let status = random.choice([301, 302, 303, 307, 308]).unwrap();
            let becomes_get = status == 303 || (status < 303 && method == "POST");
            let method = if becomes_get { "GET" } else { method };
            let next = if random.u8(..10) == 0 {
                "/refused"
            } else {
                next
            };
            shop.redirects.insert(path.into(), (status, next.into()));
            shop.early.push((method, next, random.usize(..=hop)));
            hops.push((method, next));
        }
        shop.early.retain(|_| random.bool());
        drop(shop);
        let (proxy, given) = (random.bool().then_some(&proxy), format!("order-{seed}"));
        // `curl -L` sends the caller's key with every hop.
        let keyed_hops = random.choice([0, 1, hops.len()]).unwrap();
        let mut before = String::new();
        for (hop, (method, path)) in hops.into_iter().enumerate() {
            let response = scene.send(proxy, method, path, (hop < keyed_hops).then_some(&given));
            let Some(ran) = field(&response, "x-ran") else {
                let key = field(&response, "key").or(field(&response, "idempotency-key"));
                assert_eq!(key, scene.shop().keys.last().map(|it| &**it), "{seed}");
                outcomes.insert("failed");
                break;
            };
            if response.starts_with("HTTP/1.1 422") {
                outcomes.insert("reused");
                break;
            }
            assert!(ran.starts_with(&before), "{seed}: {ran} lacks {before}");
            before = format!("{ran}{path}");
            outcomes.extend(response.starts_with("HTTP/1.1 200").then_some("fresh"));
        }
    }
    assert_eq!(outcomes, ["failed", "fresh", "reused"].into());
}
