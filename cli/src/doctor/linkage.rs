//! Why the preloaded library did not see an app's requests.
//!
//! The command may be a script or a launcher, so this looks at the process that listens.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_determinism::is_static;

/// Why a program has its own clock and random numbers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Unreached {
    Static(PathBuf),
    /// It is linked dynamically, but was started without the library.
    NotLoaded(PathBuf),
    /// It has the library, but makes system calls directly.
    Bypassed(PathBuf),
    /// The listening process cannot be inspected, as with a server in a container.
    Unknown,
}

impl Unreached {
    /// Inspects the process that listens on `port`.
    pub(super) fn of_listener(port: u16) -> Self {
        listener(port)
            .and_then(|process| Self::of_process(&process))
            .unwrap_or(Self::Unknown)
    }

    fn of_process(process: &Path) -> Option<Self> {
        let link = process.join("exe");
        let program = fs::read_link(&link).ok()?;
        if is_static(&link) {
            return Some(Self::Static(program));
        }
        let mapped = fs::read_to_string(process.join("maps")).ok()?;
        Some(if mapped.contains("libbyzantine.so") {
            Self::Bypassed(program)
        } else {
            Self::NotLoaded(program)
        })
    }
}

/// The directory in `/proc` of a process that holds a socket listening on `port`.
fn listener(port: u16) -> Option<PathBuf> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(fs::read_to_string);
    let rows = tables.iter().flatten().flat_map(|table| table.lines());
    let sockets: Vec<PathBuf> = rows.filter_map(|row| listening_socket(row, port)).collect();
    let holds_one = |process: &PathBuf| {
        let descriptors = fs::read_dir(process.join("fd")).into_iter().flatten();
        let mut targets = descriptors
            .flatten()
            .flat_map(|fd| fs::read_link(fd.path()));
        targets.any(|target| sockets.contains(&target))
    };
    let processes = fs::read_dir("/proc").ok()?.flatten();
    processes.map(|entry| entry.path()).find(holds_one)
}

/// What a descriptor links to, if this row of `/proc/net/tcp` is a socket listening on `port`.
fn listening_socket(row: &str, port: u16) -> Option<PathBuf> {
    const LISTEN: &str = "0A";
    let columns: Vec<&str> = row.split_whitespace().collect();
    let (address, state, inode) = (columns.get(1)?, columns.get(3)?, columns.get(9)?);
    let is_it = *state == LISTEN && address.ends_with(&format!(":{port:04X}"));
    is_it.then(|| format!("socket:[{inode}]").into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_listening_process_is_found() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let found = Unreached::of_listener(socket.local_addr().unwrap().port());
        let this_test = std::env::current_exe().unwrap();
        assert_eq!(found, Unreached::NotLoaded(this_test));
    }
}
