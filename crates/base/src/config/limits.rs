//! What of a sidecar's memory clients and peers can fill, in one place. `docs/reference/limits.md` is made from
//! this and from the limits of the agreement, and adds them up.

use std::time::Duration;

use byzantine_consensus::limits::{BLOB_BYTES, WINDOW};

/// The most connections of clients; fewer where the system gives fewer descriptors.
pub const CLIENT_CONNECTIONS: usize = 16_384;

/// How many of them may use HTTP/2.
pub const HTTP2_CONNECTIONS: usize = 512;

/// The most concurrent requests on one HTTP/2 connection. Clients assume this many until they have
/// the gateway's SETTINGS (RFC 9113 §6.5.2).
pub const CLIENT_STREAMS: u32 = 100;

/// How many connections at a time may have so many. The library's tables of streams and frames are
/// outside the pools, and do not shrink.
pub const WIDE_CONNECTIONS: usize = 64;

/// The most concurrent requests on each further HTTP/2 connection.
pub const NARROW_STREAMS: u32 = 16;

/// How long a client may be silent while its request holds memory. A connection that is idle for
/// longer is the first to lose its place.
pub const SILENCE_TIMEOUT: Duration = Duration::from_secs(75);

/// From one request to the next: longer than the 600 seconds of Google Cloud's load balancers.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(620);

/// What a request in progress takes besides its head: buffers, a small body and a small response.
pub const REQUEST_OVERHEAD: usize = 32 << 10;

/// What a parsed field takes besides its text.
pub const FIELD_OVERHEAD: usize = 128;

/// The pool for what was read of requests that wait for admission.
pub const QUEUED_BYTES: usize = 16 << 20;

/// What an HTTP/2 head of several frames may take while it is incomplete: some 3,000 parsed fields.
pub const SPLIT_HEAD_BYTES: usize = 512 << 10;

/// The pool for such heads.
pub const SPLIT_HEADS_BYTES: usize = 8 << 20;

/// The frames of one HTTP/2 connection that are decoded before the gateway takes them, and before
/// its client has read any reply. The library may hold those of two such turns.
pub const FRAMES_PER_TURN: usize = 128;

/// The pool for requests in progress. One address's half holds more than a gateway has in flight.
pub const ADMITTED_BYTES: usize = 24 << 20;

/// The pool for the additional read buffers of requests with large bodies.
pub const UPLOAD_BUFFER_BYTES: usize = 8 << 20;

/// The pool for responses that are streamed from the app.
pub const STREAMED_BYTES: usize = 16 << 20;

/// The pool for large request bodies; large responses have another of the same size.
const BODY_BYTES: usize = 12 << 20;

/// The size of a pool for large bodies, such that two of the longest fit into one address's half.
pub const fn body_bytes(longest_body: usize) -> usize {
    if 4 * longest_body > BODY_BYTES {
        4 * longest_body
    } else {
        BODY_BYTES
    }
}

/// The changes of HTTP settings across which a retry is recognized.
pub const EARLIER_RULES: usize = 8;

/// The longest body that is held in memory and sent to peers in one frame; longer ones are streamed.
/// Up to a limit of [`BLOB_BYTES`] that is every body, as sidecars of earlier releases expect.
pub const fn buffered_bytes(max_body_bytes: usize) -> usize {
    if max_body_bytes <= BLOB_BYTES {
        max_body_bytes
    } else {
        SHARED_BYTES
    }
}

/// The longest body that is held in memory while many others may be.
pub const SHARED_BYTES: usize = 1 << 20;

/// The most reads that are sent to the app at once.
pub const CONCURRENT_READS: usize = 16;

/// The batches that a replay reads at a time, with their short responses.
pub const REPLAYED_BATCHES: usize = 8;

/// What is read or written of a streamed body at a time.
pub const CHUNK_BYTES: usize = 128 << 10;

/// What a streamed body takes: one chunk at the disk, and one at the socket.
pub const TRANSFER_BYTES: usize = 2 * CHUNK_BYTES;

/// The pool for the chunks of streamed uploads and downloads.
pub const TRANSFERS_BYTES: usize = 16 << 20;

/// Streamed uploads that a gateway copies to its peers and has ordered at a time.
pub const COPIED_BODIES: usize = 4;

/// How long an upload may stall, not counting waits for memory.
pub const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// The lowest average rate of an upload, in bytes per second.
pub const SLOWEST_CLIENT: u64 = 16 << 10;

/// How long a request may wait for one pool.
pub const MEMORY_WAIT: Duration = Duration::from_mins(1);

/// How long a streamed response, which may never end, may wait for a pool.
pub const STREAMED_WAIT: Duration = Duration::from_secs(5);

/// How long an admitted request may wait to be sent to the other replicas: half the lifetime of a
/// key that the gateway generates.
pub const DISPATCH_WAIT: Duration = Duration::from_secs(30);

/// What queued requests may take after their clients have gone.
pub const ABANDONED_BYTES: usize = 2 << 20;

/// What may wait to be written to one peer, besides one frame of any length.
pub const LINK_BYTES: usize = 3 << 20;

/// No long body is queued for a peer while so much waits for it.
pub const OFFERED_BYTES: usize = LINK_BYTES / 2;

/// What the ledger gathers in memory before it writes to its file.
pub const TAIL_BYTES: usize = 1 << 20;

/// What may wait for one sync of the journal.
pub const JOURNAL_BYTES: u32 = 6 << 20;

/// The most idempotency keys that wait in memory for the ledger's index, and that a start reads
/// again. About half as many wait at a time.
pub const DEFERRED_KEYS: usize = 1 << 17;

/// Pages of the ledger that are kept in memory; the rest is the operating system's to keep.
pub const LEDGER_BYTES: usize = 8 << 20;

/// The part of its volume above which a bounded ledger keeps bodies only for `http.keyRetention`.
pub const BODIES_SHARE: u64 = 2;

/// The part of its volume in which a bounded ledger keeps the hashes of its leaves.
pub const HASHES_SHARE: u64 = 8;

/// The most leaf hashes that a replica gives a peer at a time.
pub const FETCHED_HASHES: u64 = 1 << 14;

/// A file of the ledger's archive ends with the piece that reaches this length.
pub const SEGMENT_BYTES: usize = 8 << 20;

/// The longest body that is cached when it is new, and packed. It is part of the format of a pack.
pub const SHORT_BYTES: usize = 128 << 10;

/// A pack takes no more bodies from this length on.
pub const PACK_BYTES: u32 = 4 << 20;

/// The most packed bodies. Further ones get files of their own.
pub const PACKED_BODIES: usize = 1 << 18;

/// While so many packs wait to be rewritten, new bodies get files, whose space is freed at once.
pub const SPARSE_PACKS: usize = 16;

/// Client signatures that are remembered as valid: four times what four gateways have in flight.
pub(crate) const VERIFIED_SIGNATURES: usize = 4096;

/// Certified sequences whose answers are still compared with those of late members.
pub const COMPARED_SEQUENCES: u64 = 3 * WINDOW;

/// What the answers kept for that may take.
pub const COMPARED_BYTES: usize = 4 << 20;

/// The evidence files that a replica keeps: twice the largest membership.
pub const EVIDENCE_FILES: usize = 64;

/// What their contents may take in `/status`, of which the operator reads 1 MiB.
pub(crate) const REPORTED_EVIDENCE_BYTES: usize = 256 << 10;

/// The most agreed time for which a vote to void a call counts.
pub const VOTE_LIFETIME_MS: u64 = 60_000;

/// The most calls that are remembered for having the votes of f+1 members, but not of a quorum.
pub const REMEMBERED_VOTED_CALLS: usize = 256;

/// The most void requests of each ground on the page `/voids`.
pub const LISTED_VOIDS: usize = 256;

/// The most entries in one directory of a `Directory` app, and in the listing of a snapshot.
pub const DIRECTORY_ENTRIES: usize = 500_000;

/// The most components and bytes of a path in such a directory.
pub const DIRECTORY_DEPTH: usize = 128;
/// The longest path in a `Directory` app's state, in bytes, relative to the root.
pub const DIRECTORY_PATH_BYTES: usize = 3072;

/// The largest file in such a directory.
pub const DIRECTORY_FILE_BYTES: u64 = 512 << 30;

/// The largest listing of a snapshot.
pub const DIRECTORY_LISTING_BYTES: usize = 64 << 20;

/// The unit in which files are hashed, stored and transferred. It is part of the format.
pub const DIRECTORY_CHUNK_BYTES: usize = 512 << 10;

/// The snapshots that a replica describes for an export.
pub const EXPORT_OFFERS: usize = 8;

/// What one restore copies to another file system to keep the files that it replaces.
pub const DISPLACED_COPY_BYTES: u64 = 1 << 30;

/// The restart points whose excluded database files are kept.
pub const EXCLUDED_POINTS: usize = 16;

/// The total size of those files. Only the first and the latest point together may exceed it.
pub const EXCLUDED_BYTES: u64 = 1 << 30;

#[cfg(test)]
mod reference;
