//! Records that the running `Memory` app has executed every call. `byz run` reads the record to
//! tell this app's files from those of a replay that ended early.
//!
//! `byz run` creates the record, and empties it before each start of the app. The sidecar never
//! creates it.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::path::Path;

/// The name of the record's file, which is in the same directory as the instance file.
pub const SERVED_RECORD: &str = "instance.served";

/// The record's content if responses differed in the app's replay.
pub const SERVED_AFTER_DIFFERENCES: &str = "differed\n";

const SERVED: &str = "equal\n";

/// Writes the record if it exists and is empty. It is never overwritten, because a later sidecar
/// process does not know whether this app's replay differed.
pub(super) fn record(instance_file: &Path, has_differences: bool) -> io::Result<()> {
    let path = instance_file.with_file_name(SERVED_RECORD);
    let mut file = match OpenOptions::new().write(true).open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        file => file?,
    };
    if file.metadata()?.len() > 0 {
        return Ok(());
    }
    let text = if has_differences {
        SERVED_AFTER_DIFFERENCES
    } else {
        SERVED
    };
    file.write_all(text.as_bytes())?;
    file.sync_data()
}
