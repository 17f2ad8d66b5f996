//! Members with keys on disk, sidecar processes, and plain HTTP over a socket.

use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use byzantine_base::config::Behavior;
use byzantine_determinism::{Outbound, OutboundPolicy};
use byzantine_proof::{Membership, ReplicaId, SavedResponse, ServiceName};
use byzantine_store::behavior_record;
use byzantine_store::keystore::Keystore;
use byzantine_test_support::PATIENCE;
pub(crate) use byzantine_test_support::{eventually, free_address};

/// Four members whose keys lie under a directory.
pub(crate) struct Members {
    pub(crate) membership: Arc<Membership>,
    pub(crate) keys: Vec<Keystore>,
}

impl Members {
    pub(crate) fn new(directory: &Path) -> Self {
        let ids = (0..4).map(ReplicaId);
        let keys: Vec<Keystore> = ids
            .clone()
            .map(|id| Keystore::generate(&key_directory(directory, id)).unwrap())
            .collect();
        let members = ids.zip(&keys).map(|(id, keys)| keys.member(id)).collect();
        let service = ServiceName::new("echo", "local", "test.example").unwrap();
        let membership = Arc::new(Membership::new(service, 0, 1, 3, members).unwrap());
        std::fs::write(directory.join("membership"), membership.to_text()).unwrap();
        Self { membership, keys }
    }
}

/// Writes the secret of a new service, and its behavior version.
pub(crate) fn write_secret(directory: &Path) {
    std::fs::write(directory.join("secret"), "5".repeat(64)).unwrap();
    behavior_record::write(Behavior::LATEST, directory).unwrap();
}

/// A process that is killed when this is dropped.
pub(crate) struct Sidecar(Child);

impl Sidecar {
    pub(crate) fn start(replica: u8, config: &Path) -> Self {
        Self::start_with(replica, config, None)
    }

    pub(crate) fn start_with(replica: u8, config: &Path, preload: Option<&Path>) -> Self {
        let process = Command::new(env!("CARGO_BIN_EXE_byzantine-sidecar"))
            .envs(preload.map(|library| ("LD_PRELOAD", library)))
            .args(["--replica", &replica.to_string(), "--config"])
            .arg(config)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        Self(process.unwrap())
    }

    pub(crate) fn signal(&self, name: &str) {
        let arguments = ["-s", name, &self.0.id().to_string()];
        assert!(
            Command::new("kill")
                .args(arguments)
                .status()
                .unwrap()
                .success()
        );
    }

    pub(crate) fn kill(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }

    /// Asks it to end, and asserts that it ends well.
    pub(crate) fn stop(&mut self) {
        self.signal("TERM");
        assert!(self.0.wait().unwrap().success());
    }
}

impl Drop for Sidecar {
    fn drop(&mut self) {
        // Nothing can be done about a process that is gone already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(crate) fn key_directory(directory: &Path, replica: ReplicaId) -> PathBuf {
    directory.join(format!("replica-{replica}/keys"))
}

/// Status and body of a page.
pub(crate) fn page(address: SocketAddr, path: &str) -> io::Result<(u16, String)> {
    page_with(address, path, "")
}

/// The same with further header lines.
pub(crate) fn page_with(
    address: SocketAddr,
    path: &str,
    fields: &str,
) -> io::Result<(u16, String)> {
    let mut stream = TcpStream::connect_timeout(&address, PATIENCE)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nHost: test\r\n{fields}Connection: close\r\n\r\n"
    )?;
    let mut whole = Vec::new();
    stream.read_to_end(&mut whole)?;
    let saved = SavedResponse::parse(&whole).map_err(io::Error::other)?;
    Ok((saved.status, String::from_utf8_lossy(saved.body).into()))
}

/// Leaves the preloaded library's mark, which ends the table beside `page`, for an app that is a thread
/// of the test.
pub(crate) fn mark_reached(page: &Path) {
    Outbound::open(page, &OutboundPolicy::default()).unwrap();
    let path = page.with_added_extension("outbound");
    let mut table = std::fs::read(&path).unwrap();
    *table.last_mut().unwrap() = 1;
    std::fs::write(path, table).unwrap();
}
