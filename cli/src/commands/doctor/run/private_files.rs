//! The files in an instance's working, data and home directories.

use std::path::{Path, PathBuf};

use byzantine_host::project::{ProjectCopy, home};

use super::listing::Listing;

/// How reports name the app's data directory.
const DATA_PREFIX: &str = "{data}";

/// How reports name the private home directory.
pub(crate) const HOME_PREFIX: &str = "~";

/// The app's private files, named as the user knows them.
pub(crate) fn listing(copy: &ProjectCopy) -> Listing {
    let (working, data) = (copy.working_directory(), copy.data_directory());
    let mut listing = Listing::default();
    listing.add(&working, "");
    if data != working {
        listing.add(&data, DATA_PREFIX);
    }
    listing.add_except(&copy.home_layer(), HOME_PREFIX, home::is_cached);
    listing
}

/// Splits a name from [`listing`] into the directory that holds the file, and the file's path in
/// that directory.
pub(crate) fn locate<'a>(copy: &ProjectCopy, name: &'a Path) -> (PathBuf, &'a Path) {
    match [DATA_PREFIX, HOME_PREFIX].map(|it| name.strip_prefix(it)) {
        [Ok(inside), _] => (copy.data_directory(), inside),
        [_, Ok(inside)] => (copy.home_layer(), inside),
        _ => (copy.working_directory(), name),
    }
}
