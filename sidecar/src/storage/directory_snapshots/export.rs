//! Lists the chunks of a snapshot for a backup.

use std::collections::HashSet;

use byzantine_proof::Digest;

use super::{DirectorySnapshots, Summary};
use crate::error::SnapshotError;

impl DirectorySnapshots {
    /// Each chunk once, in an order that a [`Download`](super::Download) takes: the listing's first.
    pub(crate) fn chunks_of(&self, summary: &Summary) -> Result<Vec<Digest>, SnapshotError> {
        let (listing, mut seen) = (self.listing(summary)?, HashSet::new());
        let contents = [&summary.listing].into_iter().chain(listing.contents());
        let chunks = contents.flat_map(|it| it.chunks.iter().copied());
        Ok(chunks.filter(|it| seen.insert(*it)).collect())
    }
}
