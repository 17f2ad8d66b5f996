//! Reads the launcher's warning that a program runs without the agreed time or randomness.

use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use nix::fcntl::OFlag;

/// The most that is read of a warning.
const WARNING_BYTES: u64 = 1024;

/// The warning about the app that uses `page`, as one printable line.
pub(super) fn warning(page: &Path) -> Option<String> {
    // The app could put a link to the keys there, or a pipe that nobody writes to.
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let record = byzantine_determinism::warning_record(page);
    let file = File::options()
        .read(true)
        .custom_flags(flags.bits())
        .open(record)
        .ok()?;
    let mut bytes = Vec::new();
    file.take(WARNING_BYTES).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes).replace(char::is_control, "");
    (!text.is_empty()).then(|| format!("byz-launch: {text}"))
}
