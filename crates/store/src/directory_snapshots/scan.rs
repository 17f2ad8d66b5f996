//! Walks a directory and describes its entries.

use std::fs::{self, Metadata};
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;

use byzantine_base::config::limits::{DIRECTORY_ENTRIES, DIRECTORY_PATH_BYTES};
use byzantine_base::error::SnapshotError;

use super::anchored_path::{Child, children, shown};
use super::files::failed;
use super::listing::{Content, DIRECTORY_MODE, FILE_MODE, FileTime, Node};

/// Visits everything below `root`, a directory before its content. `visit` returns whether an entry
/// counts; a directory that does not count is not entered.
pub(super) fn walk(
    root: &Path,
    mut visit: impl FnMut(&Child) -> Result<bool, SnapshotError>,
) -> Result<(), SnapshotError> {
    let (mut pending, mut count) = (vec![Vec::new()], 0);
    while let Some(directory) = pending.pop() {
        for child in children(root, &directory)? {
            let child = child?;
            if !visit(&child)? {
                continue;
            }
            let Child { path, place, about } = child;
            count += 1;
            if count > DIRECTORY_ENTRIES {
                let limit = format!("has more than {DIRECTORY_ENTRIES} entries");
                return Err(SnapshotError::Limit {
                    path: root.to_owned(),
                    limit,
                });
            }
            if path.len() > DIRECTORY_PATH_BYTES {
                let limit = format!("is longer than {DIRECTORY_PATH_BYTES} bytes");
                return Err(SnapshotError::Limit {
                    path: shown(&place),
                    limit,
                });
            }
            if about.is_dir() {
                pending.push(path);
            }
        }
    }
    Ok(())
}

/// The node for what is at `path`; `None` for a socket or a device, which holds no state.
pub(super) fn describe(
    path: &Path,
    about: &Metadata,
    modified: FileTime,
    content: impl FnOnce() -> Result<Content, SnapshotError>,
) -> Result<Option<Node>, SnapshotError> {
    let mode = about.mode() & FILE_MODE;
    Ok(if about.is_dir() {
        Some(Node::Directory {
            mode: about.mode() & DIRECTORY_MODE,
        })
    } else if about.is_file() {
        Some(Node::File {
            mode,
            modified,
            content: content()?,
        })
    } else if about.is_symlink() {
        Some(Node::Symlink {
            modified,
            target: link_target(path)?,
        })
    } else {
        about
            .file_type()
            .is_fifo()
            .then_some(Node::Fifo { mode, modified })
    })
}

pub(super) fn link_target(path: &Path) -> Result<Vec<u8>, SnapshotError> {
    let target = fs::read_link(path).map_err(failed(path))?;
    Ok(target.into_os_string().into_vec())
}
