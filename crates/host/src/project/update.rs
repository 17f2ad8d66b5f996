//! Applies a project's edits to a directory that also holds the app's own data.
//!
//! A file that the app created, changed or deleted is never touched. Every step can be repeated,
//! so the next start completes an update that was interrupted.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::{FileError, remove_all, write_error};

use super::journals;
use super::store::{Placement, Store, digest_of};
use super::tree::{Content, Entry, Tree};

/// Changes the directory from `old` to `new`. Returns the paths at which the app's copy was kept.
pub(super) fn apply(
    store: &Store,
    old: &Tree,
    new: &Tree,
    placement: &Placement<'_>,
) -> Result<Vec<PathBuf>, FileError> {
    let mut conflicts = Vec::new();
    for (path, entry) in old.entries().rev() {
        let kept = new.entry(path).is_some_and(|new| same_kind(entry, new));
        if !kept
            && !has_open_journal(path, placement)
            && is_reachable(path, placement)
            && holds(path, entry, placement)
        {
            discard(path, placement)?;
        }
    }
    for (path, entry) in new.entries() {
        let before = old.entry(path).filter(|old| same_kind(old, entry));
        if entry.content == Content::Linked {
            // It is a mount point or a symbolic link, which may differ from the last run.
            discard_link(path, placement);
        } else if before == Some(entry) || path.as_os_str().is_empty() {
            continue;
        }
        let exists = fs::symlink_metadata(placement.root.join(path)).is_ok();
        let unchanged = before.map_or(!exists, |before| holds(path, before, placement));
        let free = unchanged || (entry.content == Content::Linked && !exists);
        // A journal from the project would be applied to the app's own database.
        let is_database = matches!(entry.content, Content::File(_))
            && (journals::database_of(path).is_some() || has_open_journal(path, placement));
        if is_reachable(path, placement) && free && !is_database {
            install(store, path, entry, placement)?;
        } else if !holds(path, entry, placement) {
            conflicts.push(path.to_owned());
        }
    }
    Ok(conflicts)
}

/// The app's writes to a database may all be in its journal, so the file only looks unchanged.
fn has_open_journal(path: &Path, placement: &Placement<'_>) -> bool {
    let database = placement.root.join(path);
    let exists = |suffix: &&str| journals::with_suffix(&database, suffix).is_file();
    journals::SUFFIXES.iter().any(exists)
}

fn same_kind(one: &Entry, other: &Entry) -> bool {
    std::mem::discriminant(&one.content) == std::mem::discriminant(&other.content)
}

/// Whether every parent is still a directory. The app may have replaced one by a symbolic link.
fn is_reachable(path: &Path, placement: &Placement<'_>) -> bool {
    let mut parents = path.ancestors().skip(1);
    parents.all(|parent| is_directory(&placement.root.join(parent)))
}

fn is_directory(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_dir())
}

/// Whether the directory has the content of `entry` at `path`.
fn holds(path: &Path, entry: &Entry, placement: &Placement<'_>) -> bool {
    let absolute = placement.root.join(path);
    if let Some(target) = placement.link_target(path, &entry.content) {
        return fs::read_link(&absolute).is_ok_and(|found| found == target);
    }
    let Content::File(digest) = &entry.content else {
        return is_directory(&absolute);
    };
    fs::symlink_metadata(&absolute).is_ok_and(|metadata| metadata.is_file())
        && digest_of(&absolute).is_ok_and(|found| found == *digest)
}

fn discard(path: &Path, placement: &Placement<'_>) -> Result<(), FileError> {
    let absolute = placement.root.join(path);
    if !is_directory(&absolute) {
        return remove_all(&absolute);
    }
    // A directory with files of the app stays, and so does the root.
    if !path.as_os_str().is_empty() {
        let _ = fs::remove_dir(&absolute);
    }
    Ok(())
}

fn discard_link(path: &Path, placement: &Placement<'_>) {
    let absolute = placement.root.join(path);
    // Whatever remains is reported as a conflict.
    if is_reachable(path, placement) && absolute.is_symlink() {
        let _ = fs::remove_file(&absolute);
    } else if is_reachable(path, placement) {
        let _ = fs::remove_dir(&absolute);
    }
}

fn install(
    store: &Store,
    path: &Path,
    entry: &Entry,
    placement: &Placement<'_>,
) -> Result<(), FileError> {
    let destination = placement.root.join(path);
    if matches!(entry.content, Content::Directory | Content::Linked) {
        store.create(&destination, path, entry, placement)?;
    } else {
        let staging = placement.root.with_extension("new");
        remove_all(&staging)?;
        store.create(&staging, path, entry, placement)?;
        fs::rename(&staging, &destination).map_err(write_error(&destination))?;
    }
    entry.set_time(&destination)
}
