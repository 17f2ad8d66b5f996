//! A service of sidecar processes, each with an app that has no state.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::thread;

use byzantine_base::config::Behavior;
use byzantine_proof::ReplicaId;
use byzantine_store::behavior_record;
use serde_json::json;
use tempfile::TempDir;

use crate::support::{Members, Sidecar, eventually, free_address, key_directory, page};

pub(crate) struct Replica {
    pub(crate) config: PathBuf,
    pub(crate) http: SocketAddr,
    pub(crate) admin: SocketAddr,
    pub(crate) process: Sidecar,
    pub(crate) peers: Vec<SocketAddr>,
}

impl Replica {
    pub(crate) fn start(directory: &Path, id: u8, peers: &[SocketAddr]) -> Self {
        let (http, admin) = (free_address(), free_address());
        let settings = json!({
            "membership": directory.join("membership"),
            "keys": key_directory(directory, ReplicaId(id)),
            "data": directory.join(format!("replica-{id}/data")),
            "listen": {"http": http, "peer": peers[usize::from(id)], "admin": admin},
            "peers": peers,
            "app": {
                "address": app(),
                "secret": directory.join("secret"),
                "state": {"type": "None"},
            },
        });
        let config = directory.join(format!("replica-{id}/sidecar.json"));
        std::fs::write(&config, settings.to_string()).unwrap();
        let process = Sidecar::start(id, &config);
        Self {
            config,
            http,
            admin,
            process,
            peers: peers.to_vec(),
        }
    }

    pub(crate) fn answers(&self) -> bool {
        matches!(page(self.http, "/"), Ok((200, _)))
    }
}

/// Four replicas that have each answered a request.
pub(crate) fn serving() -> (TempDir, [Replica; 4]) {
    serving_of_version(Behavior::LATEST)
}

pub(crate) fn serving_of_version(behavior: Behavior) -> (TempDir, [Replica; 4]) {
    let directory = tempfile::tempdir().unwrap();
    Members::new(directory.path());
    crate::support::write_secret(directory.path());
    behavior_record::write(behavior, directory.path()).unwrap();
    let peers = [(); 4].map(|()| free_address());
    let replicas = [0, 1, 2, 3].map(|id| Replica::start(directory.path(), id, &peers));
    let is_linked = |it: &Replica| {
        page(it.admin, "/metrics").is_ok_and(|(_, it)| it.contains("byzantine_peers_connected 3"))
    };
    eventually("all links", || replicas.iter().all(is_linked));
    eventually("an answer", || replicas.iter().all(Replica::answers));
    (directory, replicas)
}

/// Starts an app that answers each GET with an empty 200.
fn app() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || answer(&stream));
        }
    });
    address
}

fn answer(mut stream: &TcpStream) -> std::io::Result<()> {
    for line in BufReader::new(stream).lines() {
        if line?.is_empty() {
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")?;
        }
    }
    Ok(())
}
