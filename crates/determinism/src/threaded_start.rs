//! The files that Python wrote during its start while it had a second thread.

use std::ffi::OsStr;
use std::fs::{File, Permissions};
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;

use crate::library::replace;

/// The shape of `table` in `library/runtimes/threaded_start.c`.
const SLOTS: usize = 256;
const SLOT_BYTES: usize = 256;

/// Whether an app that used `page` has written a file of this name in such a start. Only the last
/// component counts, because the app may see its directories at other paths.
pub fn has_written(page: &Path, name: &OsStr) -> bool {
    // The app could put a link there, or a pipe that nobody writes to.
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let mut options = File::options();
    let file = options.read(true).custom_flags(flags.bits());
    let mut table = vec![0; SLOTS * SLOT_BYTES];
    let read = file
        .open(record(page))
        .and_then(|mut it| it.read_exact(&mut table));
    let is_named = |slot: &[u8]| slot.split(|it| *it == 0).next() == Some(name.as_bytes());
    read.is_ok() && !name.is_empty() && table.chunks(SLOT_BYTES).any(is_named)
}

/// Creates the record if it is missing. It outlasts the app, whose files are compared after its stop.
pub(crate) fn prepare(page: &Path, permissions: Permissions) -> io::Result<()> {
    if record(page).symlink_metadata().is_ok() {
        return Ok(());
    }
    replace(&record(page), &vec![0; SLOTS * SLOT_BYTES], permissions)
}

fn record(page: &Path) -> PathBuf {
    page.with_added_extension("threaded")
}
