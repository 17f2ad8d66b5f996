//! Writes the bases of an app's directories from the record in an unpacked online backup.

use std::path::Path;

use byzantine_cli_base::files::read_record;

use super::super::store::{Placement, Store};
use super::super::{DATA, PROJECT};
use super::{Base, RECORD_FILE, Record, STORE_DIRECTORY};
use crate::project::ProjectError;

impl Base {
    /// Creates `bases/ROOT` for the app's directories, if `directory` has a record. `roots` has their
    /// names, which tell the layout.
    pub fn check_out(directory: &Path, roots: &[&str], bases: &Path) -> Result<(), ProjectError> {
        let Some(record) = read_record::<Record>(&directory.join(RECORD_FILE))? else {
            return Ok(());
        };
        let trees = if roots.contains(&PROJECT) {
            vec![(PROJECT, record.version), (DATA, record.seed)]
        } else {
            vec![(DATA, record.version.overlaid(&record.seed))]
        };
        let store = Store::open(directory.join(STORE_DIRECTORY))?;
        for (name, tree) in trees {
            let root = &bases.join(name);
            let placement = Placement {
                root,
                unmounted_project: None,
            };
            store.check_out(&tree, &placement, root)?;
        }
        Ok(())
    }
}
