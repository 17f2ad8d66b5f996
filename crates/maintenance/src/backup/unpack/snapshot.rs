//! Stores the snapshot and the kept files of a backup as if peers had sent them, which checks each chunk.

use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use byzantine_config::{StateDirectory, StateRoot};
use byzantine_proof::Digest;
use byzantine_store::directory_snapshots::{
    DirectorySnapshots, Download, Kept, Offer, STORE, Summary,
};
use byzantine_store::snapshots::{Manifest, Snapshots};
use byzantine_store::versions::SNAPSHOTS;

use crate::backup::error::invalid;
use crate::backup::format::Reader;
use crate::backup::{BackupError, Result};

/// `version` is the directory of the app version's files.
pub(super) fn of_app(
    reader: &mut Reader<impl Read>,
    version: &Path,
    manifest: Manifest,
) -> Result<()> {
    if !manifest.is_valid() {
        return Err(mismatch());
    }
    let store = Snapshots::open(version.join(SNAPSHOTS))?;
    let (mut part, mut index) = (store.part(manifest)?, 0);
    reader.data(|chunk| {
        index += 1;
        part.put(index - 1, chunk)?
            .then_some(())
            .ok_or_else(mismatch)
    })?;
    if index != part.manifest().count() {
        return Err(mismatch());
    }
    Ok(store.take_over(part, None)?)
}

pub(super) fn of_directories(
    reader: &mut Reader<impl Read>,
    version: &Path,
    roots: &[String],
    summary: Summary,
) -> Result<()> {
    if !summary.is_valid() || roots.len() > super::MAX_TREES {
        return Err(mismatch());
    }
    // The store needs the names of the roots, and does not touch their paths.
    let root = |(place, name)| StateRoot::new(name, version.join(format!("root-{place}")), None);
    let settings = StateDirectory {
        roots: roots.iter().enumerate().map(root).collect(),
        ..StateDirectory::default()
    };
    let store = Arc::new(DirectorySnapshots::open(version, &settings)?);
    let certified = true;
    let mut download = Download::begin(store, Offer { summary, certified })?;
    reader.data(|chunk| Ok(download.put(Digest::of(chunk), chunk).map(drop)?))?;
    let is_complete = download.missing().len() == 0;
    is_complete.then_some(()).ok_or_else(mismatch)
}

pub(super) fn kept_files(
    reader: &mut Reader<impl Read>,
    version: &Path,
    roots: &[String],
    kept: Kept,
    is_snapshot: bool,
) -> Result<()> {
    // Anything else would become a certified snapshot.
    if !kept.summary.is_copy() {
        return Err(mismatch());
    }
    of_directories(reader, version, roots, kept.summary.clone())?;
    Ok(kept.write_to(&version.join(STORE), is_snapshot)?)
}

fn mismatch() -> BackupError {
    invalid("its snapshot does not match the snapshot's manifest")
}
