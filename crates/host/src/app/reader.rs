//! The files of a reader: an extra process of an app, which sees the app's own files read-only.
//!
//! They are named like those of the main process, in `readers/N` of the replica's directory.

use std::fs;
use std::path::Path;

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::files::write_error;
use byzantine_determinism::reader::Reach;

use super::AppError;
use super::renewal::{TEMPORARY, renew_instance};
use crate::project::ReadOnlyView;

/// Is 1 in every reader.
pub(super) const VARIABLE: &str = "BYZANTINE_READER";

const READERS: &str = "readers";

/// The directory of one reader.
#[derive(Debug, Clone)]
pub struct ReaderFiles {
    number: usize,
    own: ReplicaDirectory,
    seen: ReplicaDirectory,
}

impl ReaderFiles {
    /// Creates the directory of a reader of the app that is kept in `replica`, unless it exists.
    pub fn create(replica: &Path, number: usize) -> Result<Self, AppError> {
        let seen = replica.join(READERS);
        let own = seen.join(number.to_string());
        fs::create_dir_all(&own).map_err(write_error(&own))?;
        Ok(Self {
            number,
            own: ReplicaDirectory(own),
            seen: ReplicaDirectory(seen),
        })
    }

    /// The `N` of this reader's directory `readers/N`.
    pub const fn number(&self) -> usize {
        self.number
    }

    /// Holds its page, control socket, log and process id.
    pub const fn directory(&self) -> &ReplicaDirectory {
        &self.own
    }

    /// Before each start: empties its temporary directory.
    pub fn renew(&self) -> Result<(), AppError> {
        renew_instance(&self.own.instance())
    }

    /// What it has reached since its start.
    pub fn reach(&self) -> Reach {
        Reach::of(&self.own.page())
    }

    /// The names of what it has put into its temporary directory.
    pub fn temporary_files(&self) -> Vec<String> {
        let entries = fs::read_dir(self.own.0.join(TEMPORARY))
            .into_iter()
            .flatten();
        let name = |it: fs::DirEntry| it.file_name().to_string_lossy().into_owned();
        let mut names: Vec<_> = entries.flatten().map(name).collect();
        names.sort();
        names
    }

    /// Fails if this machine cannot run readers.
    pub fn check_support(&self) -> Result<(), AppError> {
        let probed = ReadOnlyView::probe(&self.seen.0, &self.own.0);
        probed.map_err(|source| AppError::NoReadOnlyView { source })
    }

    /// Where the reader finds that directory.
    pub(super) fn seen(&self) -> ReplicaDirectory {
        self.seen.clone()
    }

    /// The label of its output.
    pub(super) fn name(&self) -> String {
        format!("reader{}", self.number)
    }
}
