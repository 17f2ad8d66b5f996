//! The data directory of a service of behavior version 1, which earlier releases can still open.

use std::fs;
use std::path::Path;

use byzantine_base::config::Behavior;
use byzantine_base::error::SidecarError;

use super::{FORMAT_FILE, name, parse, unusable};

/// The format of such a service once it has been reconfigured.
pub(super) const RECONFIGURED: (u32, Behavior) = (6, Behavior::V1);

/// Rule 55: called before a RECONFIGURE or its proof is stored. Until then a sidecar can go back to
/// a release of format 4.
pub fn allow_reconfiguration(path: &Path) -> Result<(), SidecarError> {
    let file = path.join(FORMAT_FILE);
    let changed = fs::read(&file).and_then(|named| {
        if let Some((4, behavior)) = parse(&named) {
            byzantine_files::write_atomically(&file, name(RECONFIGURED.0, behavior).as_bytes())?;
        }
        Ok(())
    });
    changed.map_err(|source| unusable(path, source))
}
