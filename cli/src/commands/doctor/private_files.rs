//! The files in an instance's working, data and home directories.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use super::logs;
use super::written::Listing;
use crate::host::project::{ProjectCopy, digest_of, home};

/// How reports name the app's data directory.
const DATA_PREFIX: &str = "{data}";

/// How reports name the private home directory.
pub(super) const HOME_PREFIX: &str = "~";

/// The app's private files, named as the user knows them.
pub(super) fn listing(copy: &ProjectCopy) -> Listing {
    let (working, data) = (copy.working_directory(), copy.data_directory());
    let mut listing = Listing::default();
    listing.add(&working, "");
    if data != working {
        listing.add(&data, DATA_PREFIX);
    }
    listing.add_except(&copy.home_layer(), HOME_PREFIX, home::is_cached);
    listing
}

/// The `written` files whose content differs between two stopped instances.
pub(super) fn differing(copies: &[ProjectCopy; 2], written: BTreeSet<PathBuf>) -> Vec<PathBuf> {
    differing_in(copies, written, |path| digest_of(path).ok())
}

/// The same, with the modification times that the library has set, which a snapshot keeps.
pub(super) fn differing_in_snapshots(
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

/// The patterns for `--state-logs` that cover the logs among the `differing` files. A file that is
/// equal may be state, whatever it is called, unless it is the log of a web server.
pub(super) fn log_patterns(
    copy: &ProjectCopy,
    written: &[PathBuf],
    differing: &[PathBuf],
) -> BTreeSet<String> {
    // A pattern applies in all directories, and another file of that name may be data.
    let roots = BTreeSet::from([
        copy.working_directory(),
        copy.data_directory(),
        copy.home_layer(),
    ]);
    let is_unique = |path: &Path| roots.iter().filter(|it| it.join(path).exists()).count() == 1;
    let of_server = written.iter().filter(|it| it.ends_with("access.log"));
    let places = differing
        .iter()
        .chain(of_server)
        .map(|name| locate(copy, name));
    let places = places.filter(|(_, inside)| is_unique(inside));
    places
        .filter_map(|(root, inside)| logs::pattern(&root, inside))
        .collect()
}

/// Whether one of the `patterns` covers a file that the app has written.
pub(super) fn is_covered(copy: &ProjectCopy, name: &Path, patterns: &BTreeSet<String>) -> bool {
    let (root, inside) = locate(copy, name);
    logs::pattern(&root, inside).is_some_and(|it| patterns.contains(&it))
}

/// Whether a file that the app has written is evidently a log.
pub(super) fn is_log(copy: &ProjectCopy, name: &Path) -> bool {
    let (root, inside) = locate(copy, name);
    logs::pattern(&root, inside).is_some()
}

/// The directory that holds a file of [`listing`], and its path there.
pub(super) fn locate<'a>(copy: &ProjectCopy, name: &'a Path) -> (PathBuf, &'a Path) {
    match [DATA_PREFIX, HOME_PREFIX].map(|it| name.strip_prefix(it)) {
        [Ok(inside), _] => (copy.data_directory(), inside),
        [_, Ok(inside)] => (copy.home_layer(), inside),
        _ => (copy.working_directory(), name),
    }
}
