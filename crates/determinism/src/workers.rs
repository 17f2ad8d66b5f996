//! Whether the library has seen several worker processes, and what users are told then.

use std::fs::{File, Permissions};
use std::io::{self, Read as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;

use crate::library::replace;

/// What is wrong, as a clause in lower case.
pub const PROBLEM: &str = "the app has several worker processes. Replicas give the same request to \
    different workers, so random numbers and whatever a worker remembers can differ";

/// What to do, as a clause in lower case.
pub const ADVICE: &str = "run one worker, since the app gets one request at a time anyway. To \
    serve reads in parallel, add readers with --readers or spec.app.readers";

/// The size of `struct record` in `library/process/workers.c`.
const RECORD_BYTES: usize = 16;

/// Whether the app that uses `page` has shown several workers since its start was announced.
pub fn are_several(page: &Path) -> bool {
    // The app could put a link there, or a pipe that nobody writes to.
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let mut options = File::options();
    let file = options.read(true).custom_flags(flags.bits());
    let mut field = [0; 8];
    let read = file
        .open(record(page))
        .and_then(|mut it| it.read_exact(&mut field));
    read.is_ok() && field != [0; 8]
}

/// Gives the next app a new record. Processes of the previous one keep theirs.
pub(crate) fn forget(page: &Path, permissions: Permissions) -> io::Result<()> {
    replace(&record(page), &[0; RECORD_BYTES], permissions)
}

fn record(page: &Path) -> PathBuf {
    page.with_added_extension("workers")
}
