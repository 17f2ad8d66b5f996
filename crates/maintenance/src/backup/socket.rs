//! The Unix socket in the data directory on which a sidecar gives out backups and exports.
//!
//! Whoever asks names the recipient, and so can read the secret and all requests. Therefore only
//! the sidecar's own user and root may ask, who can read its files anyway.

use std::fs::{self, Permissions};
use std::io::{self, BufRead as _, BufReader, Read as _, Write};
use std::net::Shutdown;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use byzantine_base::runtime::tasks::lock;
use byzantine_base::runtime::unix_socket;
use byzantine_proof::ContentHasher;
use byzantine_status::{BackupMessage, BackupReport, BackupRequest};
use tokio::net::UnixListener;
use tokio::task::JoinHandle;

use super::error::refused;
use super::{Result, Source, export};

/// The longest request, with a manifest and some `ConfigMap`s in it.
pub const MAX_REQUEST_BYTES: u64 = 8 << 20;

const SOCKET: &str = "backup.sock";

/// How long a client may send or read nothing.
const STALL_LIMIT: Duration = Duration::from_mins(1);

/// How long a backup may take, so that a client that trickles does not block all later ones.
const DURATION_LIMIT: Duration = Duration::from_hours(12);

/// Between two reports of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// After a failed `accept`, as when the process has no descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_secs(1);

/// The connection of the backup that is being taken.
type Current = Arc<Mutex<Option<Arc<UnixStream>>>>;

/// Serves backups, one at a time, until it is dropped.
pub struct Server {
    path: PathBuf,
    current: Current,
    accepting: JoinHandle<()>,
}

/// Frees the place of a backup when it ends in any way.
struct Turn(Current);

/// Sends the encrypted bytes as messages.
struct Output<'a> {
    stream: &'a UnixStream,
    hasher: ContentHasher,
    began: Instant,
}

/// Connects to the sidecar with this data directory.
pub async fn connect(data: &Path) -> io::Result<tokio::net::UnixStream> {
    unix_socket::connect(&data.join(SOCKET)).await
}

impl Server {
    /// Starts to serve `source` on a socket in `data` that only the owner may use.
    pub fn start(data: &Path, source: Source) -> io::Result<Self> {
        let (path, current) = (data.join(SOCKET), Current::default());
        let listener = unix_socket::listen(&path)?;
        fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        Ok(Self {
            accepting: tokio::spawn(accept(listener, Arc::new(source), Arc::clone(&current))),
            path,
            current,
        })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.accepting.abort();
        if let Some(stream) = lock(&self.current).as_ref() {
            let _ = stream.shutdown(Shutdown::Both);
        }
        // The next start replaces a socket that stays.
        let _ = fs::remove_file(&self.path);
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        *lock(&self.0) = None;
    }
}

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.began.elapsed() > DURATION_LIMIT {
            return Err(io::ErrorKind::TimedOut.into());
        }
        self.hasher.update(bytes);
        send(self.stream, &BackupMessage::Data(bytes.len() as u64))?;
        self.stream.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

async fn accept(listener: UnixListener, source: Arc<Source>, current: Current) {
    loop {
        let accepted = listener.accept().await;
        if let Err(error) = accepted.and_then(|(stream, _)| admit(stream, &source, &current)) {
            tracing::warn!(%error, "cannot accept a request for a backup");
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
    }
}

fn admit(
    stream: tokio::net::UnixStream,
    source: &Arc<Source>,
    current: &Current,
) -> io::Result<()> {
    // The mode does not suffice: it is set after the socket exists, and a kubelet may widen it.
    let user = stream.peer_cred()?.uid();
    let stream = Arc::new(stream.into_std()?);
    let refusal = if user != 0 && user != nix::unistd::geteuid().as_raw() {
        Some(refused(
            "this user may not ask for a backup",
            "run the command as the sidecar's user",
        ))
    } else if lock(current).is_some() {
        Some(refused(
            "another backup is being taken, or an export",
            "try again when that has ended",
        ))
    } else {
        None
    };
    if let Some(refusal) = refusal {
        // It fits into the socket's buffer, unless the client has gone.
        let _ = send(&stream, &BackupMessage::Failed(refusal.to_string()));
        return Ok(());
    }
    stream.set_nonblocking(false)?;
    stream.set_read_timeout(Some(STALL_LIMIT))?;
    stream.set_write_timeout(Some(STALL_LIMIT))?;
    *lock(current) = Some(Arc::clone(&stream));
    let (source, turn) = (Arc::clone(source), Turn(Arc::clone(current)));
    // The runtime would wait for a thread of its blocking pool before the process can end.
    let thread = std::thread::Builder::new().name("backup".to_owned());
    thread
        .spawn(move || serve(&stream, &source, turn))
        .map(drop)
}

fn serve(stream: &UnixStream, source: &Source, turn: Turn) {
    let last = match respond(stream, source) {
        Ok(report) => BackupMessage::Done(report),
        Err(error) => BackupMessage::Failed(error.to_string()),
    };
    // The client may ask again as soon as it has the last message.
    drop(turn);
    // A client that gets none discards what it has.
    let _ = send(stream, &last);
}

fn respond(stream: &UnixStream, source: &Source) -> Result<BackupReport> {
    let mut line = Vec::new();
    BufReader::new(stream.take(MAX_REQUEST_BYTES)).read_until(b'\n', &mut line)?;
    let mut output = Output {
        stream,
        hasher: ContentHasher::default(),
        began: Instant::now(),
    };
    let mut report = BackupReport::default();
    if let Ok(request) = serde_json::from_slice(&line) {
        let exporter = source.exporter()?;
        exporter.respond(&request, &mut |bytes| output.write_all(bytes))?;
        if matches!(request, export::Request::Files { .. }) {
            tracing::info!("the app's files were exported");
        }
    } else {
        let taken = take(&line, source, &mut output);
        report = taken.inspect_err(|error| tracing::warn!(%error, "a backup has failed"))?;
        tracing::info!(sequence = report.sequence, "a backup was taken");
    }
    report.sha256 = output.hasher.finish().digest.to_string();
    Ok(report)
}

fn take(request: &[u8], source: &Source, output: &mut Output<'_>) -> Result<BackupReport> {
    let request: BackupRequest = serde_json::from_slice(request).map_err(|error| {
        let why = format!("the request cannot be read: {error}");
        refused(why, "use the byz of the sidecar's release")
    })?;
    let (stream, mut reported) = (output.stream, output.began);
    source.take(&request, output, |copied, end| {
        if reported.elapsed() < PROGRESS_INTERVAL {
            return Ok(());
        }
        reported = Instant::now();
        send(stream, &BackupMessage::Progress(copied.0, end.0))
    })
}

fn send(mut stream: &UnixStream, message: &BackupMessage) -> io::Result<()> {
    stream.write_all((serde_json::to_string(message)? + "\n").as_bytes())
}
