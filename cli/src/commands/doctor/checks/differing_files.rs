//! Finds the files that differ between two stopped instances, and the causes that the doctor
//! recognizes.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use byzantine_base::message::order::is_reordered;
use byzantine_cli_base::files;
use byzantine_determinism::threaded_start;
use byzantine_host::project::{ProjectCopy, digest_of};
use byzantine_status::FileCause;

use super::logs::is_log;
use crate::commands::doctor::run::private_files::locate;
use crate::commands::doctor::run::sidecar;

/// A longer file is not compared for its order.
const MAX_BYTES: u64 = 16 << 20;

/// The cause of each differing file that has a known one.
pub(crate) type FileCauses = BTreeMap<PathBuf, FileCause>;

/// Returns the known causes of the `differing` files, other than logs.
pub(crate) fn causes(copies: &[ProjectCopy; 2], differing: &[PathBuf]) -> FileCauses {
    let data = differing.iter().filter(|it| !is_log(&copies[0], it));
    data.filter_map(|it| Some((it.clone(), cause(copies, it)?)))
        .collect()
}

fn cause(copies: &[ProjectCopy; 2], name: &Path) -> Option<FileCause> {
    let [ours, theirs] = copies.each_ref().map(|copy| {
        let (root, inside) = locate(copy, name);
        root.join(inside)
    });
    if digest_of(&ours).ok()? == digest_of(&theirs).ok()? {
        return Some(FileCause::FileTime);
    }
    let length = ours.metadata().ok()?.len();
    if length > MAX_BYTES || length != theirs.metadata().ok()?.len() {
        return None;
    }
    let [ours, theirs] = [ours, theirs].map(|it| files::read_start(&it, MAX_BYTES).ok());
    let page = sidecar::page_in(copies[0].directory());
    let is_of_start = threaded_start::has_written(&page, name.file_name()?);
    FileCause::of_content(is_reordered(&ours?, &theirs?), is_of_start)
}

/// The `written` files whose content differs between two stopped instances.
pub(crate) fn differing(copies: &[ProjectCopy; 2], written: BTreeSet<PathBuf>) -> Vec<PathBuf> {
    differing_in(copies, written, |path| digest_of(path).ok())
}

/// Like [`differing`], but also compares the modification times that the preloaded library has set,
/// because a snapshot keeps them.
pub(crate) fn differing_in_snapshots(
    copies: &[ProjectCopy; 2],
    written: BTreeSet<PathBuf>,
) -> Vec<PathBuf> {
    differing_in(copies, written, |path| {
        let file = path.metadata().ok()?;
        let modified = (file.mtime(), file.mtime_nsec());
        let is_agreed =
            modified.1 % 1_000_000 == 0 && modified != (file.ctime(), file.ctime_nsec());
        Some((digest_of(path).ok()?, is_agreed.then_some(modified)))
    })
}

fn differing_in<T: PartialEq>(
    copies: &[ProjectCopy; 2],
    written: BTreeSet<PathBuf>,
    property: impl Fn(&Path) -> T,
) -> Vec<PathBuf> {
    let of = |copy: &ProjectCopy, name: &Path| {
        let (root, inside) = locate(copy, name);
        property(&root.join(inside))
    };
    let differs = |name: &PathBuf| of(&copies[0], name) != of(&copies[1], name);
    written.into_iter().filter(differs).collect()
}
