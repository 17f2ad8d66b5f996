//! What a replica's administrator asks of it: a snapshot, its app's files, a pause, or to continue
//! from files.
//!
//! All are files in the data directory, because the admin port is open to everyone.

use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use byzantine_proof::Digest;
use byzantine_recovery::directory::Approval;

/// The name of the file of a [`SnapshotRequest`].
pub const SNAPSHOT_REQUESTED: &str = "snapshot-requested";

/// The name of the file of a [`FilesApproval`].
pub const FILES_APPROVED: &str = "files-approved";

const ACCEPT_LOSS: &str = "accept-loss";

/// How long a [`PauseRequest`] stands unless it is made again.
const PAUSE_LIFETIME: Duration = Duration::from_secs(30);

/// The request for a snapshot at one replica.
#[derive(Debug, Clone)]
pub struct SnapshotRequest(PathBuf);

/// The approval of kept files, or of another replica's snapshot, at one replica.
#[derive(Debug, Clone)]
pub struct FilesApproval(PathBuf);

/// The request for the files of one replica's serving app.
#[derive(Debug, Clone)]
pub struct FilesRequest(PathBuf);

/// The request to stop one replica's app at a restart point, so that its files can be chosen.
#[derive(Debug, Clone)]
pub struct PauseRequest(PathBuf);

impl PauseRequest {
    /// The request at the sidecar with this data directory.
    pub fn of(data: &Path) -> Self {
        Self(data.join("pause-requested"))
    }

    /// Asks for the stop at a restart point at or after this call, or with `None`, ends the pause. It
    /// also ends after 30 s without another request, so that no app waits for a command that has died.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn set(&self, covering: Option<u64>) -> io::Result<()> {
        match covering {
            Some(call) => {
                byzantine_files::write_atomically(&self.0, format!("{call}\n").as_bytes())
            }
            None => byzantine_files::remove_all(&self.0),
        }
    }

    /// The call that the requested stop must cover, or `None` if no unexpired request exists.
    pub fn covering(&self) -> Option<u64> {
        let made = self.0.metadata().and_then(|it| it.modified()).ok()?;
        // A clock that is set back must not prolong it.
        if made.elapsed().unwrap_or_else(|it| it.duration()) >= PAUSE_LIFETIME {
            // A file that stays has no effect.
            let _ = self.set(None);
            return None;
        }
        std::fs::read_to_string(&self.0).ok()?.trim().parse().ok()
    }
}

impl FilesRequest {
    /// The request at the sidecar with this data directory.
    pub fn of(data: &Path) -> Self {
        Self(data.join("files-requested"))
    }

    /// Asks it to stop its app in order and to keep the files. It does so only while too many other
    /// replicas report that their replays differ, and deletes the request either way.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn make(&self) -> io::Result<()> {
        byzantine_files::write_atomically(&self.0, b"")
    }

    /// Whether a request is pending.
    pub fn is_made(&self) -> bool {
        self.0.exists()
    }

    /// Removes the request. Succeeds also if none was made.
    pub fn withdraw(&self) -> io::Result<()> {
        byzantine_files::remove_all(&self.0)
    }
}

impl SnapshotRequest {
    /// The snapshot request of the sidecar with this data directory.
    pub fn of(data: &Path) -> Self {
        Self(data.join(SNAPSHOT_REQUESTED))
    }

    /// Asks for a restart point at or after this call. Once there is one, the request has no effect.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn make(&self, covering: u64) -> io::Result<()> {
        byzantine_files::write_atomically(&self.0, format!("{covering}\n").as_bytes())
    }

    /// The call that the requested snapshot must cover, or `None` if there is no request.
    pub fn covering(&self) -> Option<u64> {
        std::fs::read_to_string(&self.0).ok()?.trim().parse().ok()
    }
}

impl FilesApproval {
    /// The approval of the sidecar with this data directory.
    pub fn of(data: &Path) -> Self {
        Self(data.join(FILES_APPROVED))
    }

    /// Approves the files with this digest, which have every write up to the call `finished`. It
    /// counts only while the replica's replay differs, and ends when its app serves.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn give(&self, digest: Digest, finished: u64, accepts_loss: bool) -> io::Result<()> {
        let loss = if accepts_loss { ACCEPT_LOSS } else { "keep" };
        let text = format!("{digest} {finished} {loss}\n");
        byzantine_files::write_atomically(&self.0, text.as_bytes())
    }

    /// A file that cannot be read approves nothing.
    pub fn read(&self) -> Option<Approval> {
        let text = std::fs::read_to_string(&self.0).ok()?;
        let mut words = text.split_whitespace();
        let (digest, finished) = (
            Digest::from_hex(words.next()?)?,
            words.next()?.parse().ok()?,
        );
        let mut approval = Approval::new(digest, finished, words.next()? == ACCEPT_LOSS);
        let given = self.0.metadata().and_then(|it| it.modified()).ok()?;
        approval.given = given
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_nanos();
        Some(approval)
    }

    /// Removes the approval. Succeeds also if none was given.
    pub fn withdraw(&self) -> io::Result<()> {
        byzantine_files::remove_all(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn a_pause_ends_unless_its_request_is_recent() {
        let data = tempfile::tempdir().unwrap();
        let (request, now) = (PauseRequest::of(data.path()), SystemTime::now());
        for made in [now - PAUSE_LIFETIME, now + 1000 * PAUSE_LIFETIME] {
            request.set(Some(7)).unwrap();
            assert_eq!(request.covering(), Some(7));
            let file = std::fs::File::open(&request.0).unwrap();
            file.set_modified(made).unwrap();
            assert_eq!(request.covering(), None);
        }
    }
}
