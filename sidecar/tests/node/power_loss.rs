//! All replicas of a `Durable` app lose power within a batch, and with it their unsynced outcomes.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::{fs, thread};

use byzantine_proof::ReplicaId;
use serde_json::json;

use crate::support::{Members, Sidecar, eventually, free_address, key_directory, page};

const WRITES: u64 = 12;

/// The call that each app commits, and does not respond to.
const INTERRUPTED: u64 = 8;

#[test]
fn executed_writes_keep_their_responses() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    Members::new(home);
    crate::support::write_secret(home);
    let library = compile(home);
    let [peers, gateways, admins] = [(); 3].map(|()| [(); 4].map(|()| free_address()));
    let applied = [(); 4].map(|()| Arc::new(AtomicU64::new(0)));
    let data = |id: u8| home.join(format!("replica-{id}/data"));
    let start = |id: u8| {
        let at = usize::from(id);
        let settings = json!({
            "membership": home.join("membership"),
            "keys": key_directory(home, ReplicaId(id)),
            "data": data(id),
            "listen": {"http": gateways[at], "peer": peers[at], "admin": admins[at]},
            "peers": peers,
            "app": {
                "address": app(Arc::clone(&applied[at])),
                "secret": home.join("secret"),
                "state": {"type": "Durable", "appliedPath": "/applied"},
            },
        });
        let config = home.join(format!("replica-{id}/sidecar.json"));
        fs::write(&config, settings.to_string()).unwrap();
        Sidecar::start_with(id, &config, Some(&library))
    };
    let sidecars = [0, 1, 2, 3].map(start);
    let is_ready = |admin: &SocketAddr| matches!(page(*admin, "/readyz"), Ok((200, _)));
    eventually("readiness", || admins.iter().all(is_ready));
    // The requests wait for the primary, and so share batches.
    sidecars[0].signal("STOP");
    let _clients: Vec<_> = (0..WRITES).map(|key| post(gateways[1], key)).collect();
    eventually("all requests", || {
        let all = format!("{{queue=\"in_flight\"}} {WRITES}");
        page(admins[1], "/metrics").is_ok_and(|(_, text)| text.contains(&all))
    });
    sidecars[0].signal("CONT");
    eventually("the interrupted call", || {
        applied.iter().all(|it| it.load(SeqCst) >= INTERRUPTED)
    });
    drop(sidecars);
    (0..4).for_each(|id| drop_unsynced(&data(id)));
    let _sidecars = [0, 1, 2, 3].map(start);
    for key in 0..WRITES {
        let mut status = String::new();
        eventually("a certified response", || {
            status.clear();
            let read =
                post(gateways[1], key).and_then(|it| BufReader::new(it).read_line(&mut status));
            read.is_ok() && (status.contains(" 200 ") || status.contains(" 502 "))
        });
        assert!(status.contains(" 200 "), "write {key}: {status}");
    }
    assert_eq!(applied[1].load(SeqCst), WRITES);
}

fn compile(directory: &Path) -> PathBuf {
    let library = directory.join("copy_synced.so");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/node/copy_synced.c");
    let mut compiler = Command::new("cc");
    compiler
        .args(["-shared", "-fPIC", source, "-o"])
        .arg(&library);
    assert!(compiler.status().unwrap().success());
    library
}

/// Takes the outcome files back to their last syncs.
fn drop_unsynced(data: &Path) {
    let paths = fs::read_dir(data).unwrap().map(|it| it.unwrap().path());
    let names = paths.map(|it| it.display().to_string());
    let logs: Vec<_> = names
        .filter(|it| it.contains("/outcomes") && !it.contains(".synced"))
        .collect();
    assert_eq!(logs.len(), 2);
    for log in logs {
        fs::write(&log, fs::read(format!("{log}.synced")).unwrap_or_default()).unwrap();
    }
}

fn post(gateway: SocketAddr, key: u64) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect(gateway)?;
    let fields = format!("Host: test\r\nIdempotency-Key: write-{key}\r\nContent-Length: 0");
    stream.write_all(format!("POST / HTTP/1.1\r\n{fields}\r\n\r\n").as_bytes())?;
    Ok(stream)
}

/// Starts an app whose state and response are its last ordinal.
fn app(applied: Arc<AtomicU64>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let applied = Arc::clone(&applied);
            thread::spawn(move || answer(&stream, &applied));
        }
    });
    address
}

fn answer(mut stream: &TcpStream, applied: &AtomicU64) -> io::Result<()> {
    let mut is_interrupted = false;
    for line in BufReader::new(stream).lines() {
        let line = line?.to_lowercase();
        if let Some(ordinal) = line.strip_prefix("byzantine-ordinal: ") {
            let ordinal = ordinal.parse().unwrap();
            is_interrupted = applied.swap(ordinal, SeqCst) < ordinal && ordinal == INTERRUPTED;
        } else if line.is_empty() && !is_interrupted {
            let body = json!({"ordinal": applied.load(SeqCst)}).to_string();
            let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}", body.len());
            stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;
        }
    }
    Ok(())
}
