//! Lets another process read what a running sidecar has handed over.

use std::path::Path;

use byzantine_proof::Digest;

use super::directory_snapshots::{DirectorySnapshots, Listing};
use super::versions::{self, HANDOVER};

/// The listing of the snapshot with this digest, if the version with this label has handed it over in
/// the data directory `data`. Nothing is written.
pub fn handed_over(data: &Path, label: &str, snapshot: Digest) -> Option<Listing> {
    DirectorySnapshots::peek(&versions::directory(data, label).join(HANDOVER), snapshot)
}
