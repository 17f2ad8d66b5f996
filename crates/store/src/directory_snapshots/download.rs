//! Receives a snapshot from peers: first its listing, then the chunks that are not here yet.

use std::collections::BTreeMap;
use std::sync::Arc;

use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;

use super::DirectorySnapshots;
use super::chunks::Staging;
use super::listing::{Content, ListingError};
use super::summary::Offer;

/// So many chunks are made durable together; a restart loses no more.
const COMMIT_CHUNKS: usize = 128;

/// A snapshot that is being fetched.
pub struct Download {
    store: Arc<DirectorySnapshots>,
    offer: Offer,
    staging: Staging,
    /// The chunks that are needed next, with their lengths.
    missing: BTreeMap<Digest, usize>,
    has_listing: bool,
}

impl Download {
    /// Starts to receive the snapshot of `offer`, reusing the chunks that are already here.
    pub fn begin(store: Arc<DirectorySnapshots>, offer: Offer) -> Result<Self, SnapshotError> {
        let staging = store.chunks.stage("download");
        let pieces = offer.summary.listing.pieces();
        let missing = pieces.filter(|(digest, _)| !staging.has(digest)).collect();
        let mut download = Self {
            store,
            offer,
            staging,
            missing,
            has_listing: false,
        };
        download.advance()?;
        Ok(download)
    }

    /// The digest and length in bytes of each piece that must be fetched next.
    pub fn missing(&self) -> impl ExactSizeIterator<Item = (Digest, usize)> + '_ {
        self.missing
            .iter()
            .map(|(digest, length)| (*digest, *length))
    }

    /// Takes a chunk, and returns false if it does not match its digest.
    pub fn put(&mut self, digest: Digest, bytes: &[u8]) -> Result<bool, SnapshotError> {
        if Digest::of(bytes) != digest {
            return Ok(false);
        }
        let Some(length) = self.missing.remove(&digest) else {
            return Ok(true);
        };
        if length != bytes.len() {
            return Err(ListingError::Malformed.into());
        }
        self.staging.put(digest, bytes)?;
        self.advance().map(|()| true)
    }

    /// Keeps the chunks that have arrived, for the download that replaces this one.
    pub fn abandon(mut self) -> Result<(), SnapshotError> {
        self.staging.commit()
    }

    /// Once nothing is missing, the snapshot or the copy is in the store.
    fn advance(&mut self) -> Result<(), SnapshotError> {
        if self.missing.is_empty() || self.staging.count() >= COMMIT_CHUNKS {
            self.staging.commit()?;
        }
        if self.missing.is_empty() && !self.has_listing {
            let listing = self.store.listing(&self.offer.summary)?;
            let pieces = listing.contents().flat_map(Content::pieces);
            self.missing = pieces
                .filter(|(digest, _)| !self.staging.has(digest))
                .collect();
            self.has_listing = true;
        }
        if self.missing.is_empty() && self.offer.summary.is_copy() {
            self.store.set_staged(Some(self.offer.summary.clone()));
        } else if self.missing.is_empty() {
            self.store.insert(self.offer.clone())?;
        }
        Ok(())
    }
}
