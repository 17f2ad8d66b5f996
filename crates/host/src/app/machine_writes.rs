//! Finds the places that an app without a confinement writes to, and that one would make read-only.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::opt_outs::OptOuts;
use super::process_group::ProcessGroup;
use super::{identity, shared_files, write_log};
use crate::project::{ProjectCopy, temporary_directories};

/// The files that the last processes of the app in `copy` have opened for writing. The next launch
/// forgets them.
pub fn logged(copy: &ProjectCopy) -> Vec<PathBuf> {
    write_log::read(copy.directory())
}

/// The repositories and the files outside its project that the app in `copy` has written to, also among
/// the `earlier` ones. `None` while it does not run, because only its mounts tell which are its own.
pub fn find(
    copy: &ProjectCopy,
    opt_outs: &OptOuts,
    earlier: &[PathBuf],
) -> Option<BTreeSet<PathBuf>> {
    if !identity::can_confine(copy) {
        return Some(BTreeSet::new());
    }
    let processes = ProcessGroup::of(copy.directory())?;
    let repositories = copy.mounts().map_or_default(|it| it.repositories());
    let own = [copy.directory().to_owned(), copy.data_directory()];
    let own = own.into_iter().flat_map(|it| it.canonicalize());
    let own = own.chain(copy.project().map(Path::to_owned));
    let own: Vec<_> = own.chain(identity::private_home(copy, opt_outs)).collect();
    let written = [processes.written_files(), logged(copy), earlier.to_vec()].concat();
    let place = |path: PathBuf| {
        if let Some(repository) = repositories.iter().find(|it| path.starts_with(it)) {
            return Some(repository.clone());
        }
        let is_own = shared_files::is_ignored(&path) || own.iter().any(|it| path.starts_with(it));
        (!is_own && processes.shares_directory_of(&path)).then_some(path)
    };
    Some(written.into_iter().filter_map(place).collect())
}

/// What must be writable for another write to `path`: the file, or its directory once the file has
/// been renamed or removed. Every app may create entries in a temporary directory.
pub fn needed(path: &Path) -> Option<PathBuf> {
    if path.exists() {
        return Some(path.to_owned());
    }
    let parent = path.parent().filter(|it| it.is_dir())?.to_owned();
    (!temporary_directories().contains(&parent)).then_some(parent)
}
