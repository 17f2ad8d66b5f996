//! The data directory of a service of behavior version 1, which earlier releases can still open.

use std::fs;
use std::path::Path;

use super::{FORMAT_FILE, format, unusable};
use crate::config::Behavior;
use crate::error::SidecarError;

/// Format 4 with reconfigurations, which releases that know none must not open.
pub(super) const RECONFIGURED_V1: &[u8] = b"byzantine-data/6\n";

/// Rule 55: called before a RECONFIGURE or its proof is stored. Until then a sidecar can go back to
/// a release of format 4.
pub(crate) fn allow_reconfiguration(path: &Path) -> Result<(), SidecarError> {
    let file = path.join(FORMAT_FILE);
    let changed = fs::read(&file).and_then(|named| {
        if named == format(Behavior::V1) {
            byzantine_files::write_atomically(&file, RECONFIGURED_V1)?;
        }
        Ok(())
    });
    changed.map_err(|source| unusable(path, source))
}
