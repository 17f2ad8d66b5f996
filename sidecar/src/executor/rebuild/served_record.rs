//! Tells `byz run` that the running `Memory` app has had every call, so that its files are worth more
//! than those of a replay that ended early.
//!
//! `byz run` empties the record before each start of the app. Nobody else creates it.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::path::Path;

/// The record's name, beside the instance file.
pub const SERVED_RECORD: &str = "instance.served";

/// Its content if responses differed in the app's replay.
pub const SERVED_AFTER_DIFFERENCES: &str = "differed\n";

const SERVED: &str = "equal\n";

/// The first entry stands: a later sidecar process knows nothing of this app's replay.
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
