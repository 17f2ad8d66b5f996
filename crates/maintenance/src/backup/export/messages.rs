//! What `byz export` asks on the backup socket, and what a replica offers.
//!
//! A request is one line of JSON, and its response is sent like the bytes of a backup.

use byzantine_base::config::limits::{DIRECTORY_CHUNK_BYTES, DIRECTORY_LISTING_BYTES};
use byzantine_proof::Digest;
use byzantine_store::directory_snapshots::Content;
use serde::{Deserialize, Serialize};

/// One step of an export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "export", rename_all = "camelCase")]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Request {
    /// Asks for a JSON array of [`Offer`]s.
    Offers,
    /// Asks for the listing `of` an offer after `call`, without the `first` chunks.
    Listing {
        call: u64,
        of: Description,
        first: usize,
    },
    /// The same for the content of its files, in the order of the listing.
    Files {
        call: u64,
        of: Description,
        first: usize,
    },
}

/// The app's files after one call, as one replica has them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Offer {
    /// The last call whose effects they have; 0 for the base.
    pub call: u64,
    /// Their listing.
    pub exact: Description,
    /// Their listing without times, and with only the owner's permissions.
    pub plain: Description,
    /// The request of that call, if the ledger has it.
    pub request: Option<LastRequest>,
    /// The number of acknowledged writes after that call, if it is known.
    pub later_writes: Option<u64>,
    /// The last call in the replica's ledger.
    pub last_call: u64,
}

/// Identifies an encoded listing, and through it all content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    bytes: u64,
    /// The SHA-256 of each chunk, in hexadecimal.
    chunks: Vec<String>,
}

/// The place of a request in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LastRequest {
    /// Its batch.
    pub sequence: u64,
    /// Its place in the batch.
    pub index: usize,
    /// Its agreed time.
    pub time_ms: u64,
}

impl Description {
    /// That of an encoded listing.
    pub fn of(listing: &[u8]) -> Self {
        let chunks = listing.chunks(DIRECTORY_CHUNK_BYTES);
        Self {
            bytes: listing.len() as u64,
            chunks: chunks.map(|it| Digest::of(it).to_string()).collect(),
        }
    }

    /// The chunks of the listing; `None` if no listing can have this description.
    pub fn content(&self) -> Option<Content> {
        let chunks = self.chunks.iter().map(|it| Digest::from_hex(it));
        let content = Content {
            bytes: self.bytes,
            chunks: chunks.collect::<Option<_>>()?,
        };
        (self.bytes <= DIRECTORY_LISTING_BYTES as u64 && content.is_valid()).then_some(content)
    }
}

#[cfg(test)]
mod tests {
    use byzantine_status::BackupRequest;

    use super::*;

    #[test]
    fn no_request_passes_for_one_of_the_other_kind() {
        let export = serde_json::to_vec(&Request::Offers).unwrap();
        let error = serde_json::from_slice::<BackupRequest>(&export).unwrap_err();
        assert!(error.to_string().starts_with("unknown field `export`"));
        let backup = serde_json::to_vec(&BackupRequest::default()).unwrap();
        serde_json::from_slice::<Request>(&backup).unwrap_err();
    }
}
