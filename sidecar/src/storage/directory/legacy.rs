//! The data directory of a service of behavior version 1, which earlier releases can still open.

use std::fs;
use std::path::Path;

use super::{FORMAT_FILE, name, parse, unusable};
use crate::config::Behavior;
use crate::error::SidecarError;

/// Rule 55: called before a RECONFIGURE or its proof is stored. Until then a sidecar can go back to
/// a release of format 4.
pub(crate) fn allow_reconfiguration(path: &Path) -> Result<(), SidecarError> {
    let file = path.join(FORMAT_FILE);
    let changed = fs::read(&file).and_then(|named| {
        if parse(&named) == Some((4, Behavior::V1)) {
            byzantine_files::write_atomically(&file, name(6, Behavior::V1).as_bytes())?;
        }
        Ok(())
    });
    changed.map_err(|source| unusable(path, source))
}
