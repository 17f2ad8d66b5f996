//! The membership file in a data directory of `byz run`.
//!
//! Its digest identifies the service, so it is read strictly. Errors name what an editor did to it.

use std::path::Path;

use byzantine_proof::Membership;

use crate::error::CliError;
use crate::files;

const RESTORE: &str = "restore the file from a backup of the data directory; as a last resort, \
    `byz run --fresh` deletes all data and creates a new service";

/// Reads the membership in `directory`.
pub(crate) fn read(directory: &Path) -> Result<Membership, CliError> {
    let path = directory.join("membership");
    let bytes = files::read(&path)?;
    let parsed = Membership::parse(&String::from_utf8_lossy(&bytes));
    parsed.map_err(|error| {
        let (why, next) = match edit(&bytes) {
            Some((why, next)) => (why.to_owned(), next),
            None => (error.to_string(), RESTORE),
        };
        CliError::MembershipFile { path, why, next }
    })
}

/// A change that editors make, and how to undo it.
fn edit(bytes: &[u8]) -> Option<(&'static str, &'static str)> {
    let text = String::from_utf8_lossy(bytes);
    Some(if bytes.is_empty() {
        ("it is empty", RESTORE)
    } else if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
        ("it is encoded as UTF-16", "save it as UTF-8")
    } else if text.starts_with('\u{feff}') {
        let next = "save it as UTF-8 without a byte order mark";
        ("it starts with a byte order mark", next)
    } else if text.contains('\r') {
        let next = "convert the line endings to LF, for example with dos2unix";
        ("it has Windows line endings", next)
    } else if text.lines().any(|line| line.trim().is_empty()) {
        ("it contains an empty line", "remove all empty lines")
    } else if text.lines().any(|line| line.trim() != line) {
        (
            "a line starts or ends with whitespace",
            "remove that whitespace",
        )
    } else if !text.ends_with('\n') && Membership::parse(&format!("{text}\n")).is_ok() {
        ("it has no final newline", "add a newline to the last line")
    } else {
        return None;
    })
}
