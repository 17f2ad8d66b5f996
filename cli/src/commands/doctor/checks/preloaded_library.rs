//! Finds out why the preloaded library did not see an app's requests, for the warnings
//! `static-binary`, `library-bypassed` and `library-not-loaded`.
//!
//! The command may be a script or a launcher, so this looks at the process that listens.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_determinism::is_static;
use byzantine_host::app::{launcher, listeners};

/// Why a program has its own clock and random numbers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Unreached {
    /// The program is static. The text says why the launcher cannot serve it; `None` means that the
    /// launcher was not used.
    Static(PathBuf, Option<String>),
    /// The program is linked dynamically, but was started without the library.
    NotLoaded(PathBuf),
    /// The program has the library, but makes system calls directly. The text is as for `Static`.
    Bypassed(PathBuf, Option<String>),
    /// The listening process cannot be inspected, as with a server in a container.
    Unknown,
}

impl Unreached {
    /// Inspects the process that listens on `port`, which was started with `page`.
    pub(crate) fn of_listener(port: u16, page: &Path) -> Option<Self> {
        let inspected = listener(port).and_then(|process| {
            let link = process.join("exe");
            let mapped = fs::read_to_string(process.join("maps")).ok()?;
            Some((fs::read_link(&link).ok()?, is_static(&link), mapped))
        });
        let Some((program, is_static, mapped)) = inspected else {
            return Some(Self::Unknown);
        };
        // The launcher sees the reads only of Go programs. Another static program that maps the
        // page is served by it nonetheless.
        let has_page = mapped.lines().any(|line| line.ends_with("/page"));
        if is_static && has_page {
            return None;
        }
        let obstacle =
            launcher::obstacle(page, &program, byzantine_behavior::LibraryVersion::LATEST);
        Some(if is_static {
            Self::Static(program, obstacle)
        } else if mapped.contains("libbyzantine.so") {
            Self::Bypassed(program, obstacle)
        } else {
            Self::NotLoaded(program)
        })
    }
}

/// The directory in `/proc` of a process that holds a socket listening on `port`.
pub(crate) fn listener(port: u16) -> Option<PathBuf> {
    let sockets = listeners::on(&[port]);
    let holds_one = |process: &PathBuf| {
        let descriptors = fs::read_dir(process.join("fd")).into_iter().flatten();
        let mut targets = descriptors
            .flatten()
            .flat_map(|fd| fs::read_link(fd.path()));
        targets.any(|target| sockets.iter().any(|it| it.link == target))
    };
    let processes = fs::read_dir("/proc").ok()?.flatten();
    processes.map(|entry| entry.path()).find(holds_one)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_listening_process_is_found() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let directory = tempfile::tempdir().unwrap();
        let page = directory.path().join("page");
        let found = Unreached::of_listener(socket.local_addr().unwrap().port(), &page);
        let this_test = std::env::current_exe().unwrap();
        assert_eq!(found, Some(Unreached::NotLoaded(this_test)));
    }
}
