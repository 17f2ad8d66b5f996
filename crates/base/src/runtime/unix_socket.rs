//! Unix sockets at paths of any length.
//!
//! A socket address holds 107 bytes, fewer than the path of a data directory may have. The socket
//! is therefore named through an open descriptor of its directory.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use tokio::net::{UnixListener, UnixStream};

/// The peer may run as another user. The directory limits who has access.
const SHARED_MODE: u32 = 0o666;

/// Listens at `path`, replacing the socket of an earlier process.
pub fn listen(path: &Path) -> io::Result<UnixListener> {
    byzantine_files::ignore_missing(fs::remove_file(path))?;
    let (_directory, short) = shortened(path)?;
    let listener = UnixListener::bind(short)?;
    fs::set_permissions(path, Permissions::from_mode(SHARED_MODE))?;
    Ok(listener)
}

/// Connects to the socket at `path`.
///
/// # Errors
/// The system's, also while nothing listens there.
pub async fn connect(path: &Path) -> io::Result<UnixStream> {
    let (_directory, short) = shortened(path)?;
    UnixStream::connect(short).await
}

/// A short name for `path`, valid while the returned directory is open.
fn shortened(path: &Path) -> io::Result<(File, PathBuf)> {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    let directory = File::open(parent.unwrap_or(Path::new(".")))?;
    let name = path.file_name().ok_or(ErrorKind::InvalidInput)?;
    let short = Path::new(&format!("/proc/self/fd/{}", directory.as_raw_fd())).join(name);
    Ok((directory, short))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_socket_works_at_a_long_path_and_replaces_an_old_one() {
        let directory = tempfile::tempdir().unwrap();
        let deep = directory.path().join("d".repeat(200));
        fs::create_dir(&deep).unwrap();
        let path = deep.join("control.sock");
        drop(listen(&path).unwrap());
        assert!(connect(&path).await.is_err());
        let listener = listen(&path).unwrap();
        connect(&path).await.unwrap();
        listener.accept().await.unwrap();
    }
}
