//! What the answers said that differed: for who may read this replica's files, and not for who
//! reaches its port.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use byzantine_base::runtime::tasks::lock;
use byzantine_base::telemetry::status::Divergence;

/// The file's name in a replica's data directory.
pub(crate) const EXCERPTS_FILE: &str = byzantine_status::EXCERPTS_FILE;

/// The file, written when somebody asks for the status, since only such people read it.
#[derive(Debug)]
pub(crate) struct Excerpts {
    path: PathBuf,
    written: Mutex<Vec<Divergence>>,
}

impl Excerpts {
    /// Nothing is written yet.
    pub(crate) fn new(directory: &Path) -> Self {
        Self {
            path: directory.join(EXCERPTS_FILE),
            written: Mutex::default(),
        }
    }

    /// Writes them where they are news. Nobody depends on them: a failure is told and no more.
    pub(super) fn keep(&self, divergences: &[Divergence]) {
        let mut written = lock(&self.written);
        if *written == divergences {
            return;
        }
        let text = serde_json::to_vec_pretty(divergences).unwrap_or_default();
        if let Err(error) = byzantine_files::write_unsynced(&self.path, &text) {
            tracing::warn!(%error, path = %self.path.display(), "cannot write the differing responses");
        }
        divergences.clone_into(&mut written);
    }
}
