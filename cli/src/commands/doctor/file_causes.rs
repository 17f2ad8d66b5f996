//! Why a file differs between two stopped instances.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use byzantine_determinism::threaded_start;
use byzantine_sidecar::message::order::is_reordered;
use byzantine_status::FileCause;

use super::private_files::{is_log, locate};
use super::sidecar;
use crate::files;
use crate::host::project::{ProjectCopy, digest_of};

/// A longer file is not compared for its order.
const MAX_BYTES: u64 = 16 << 20;

/// The files whose difference has a known form.
pub(super) type FileCauses = BTreeMap<PathBuf, FileCause>;

/// Explains what it can of the `differing` files, other than logs.
pub(super) fn of(copies: &[ProjectCopy; 2], differing: &[PathBuf]) -> FileCauses {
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
