//! What of a sidecar's memory clients and peers can fill, in one place. `docs/limits.md` is made from
//! this and from the limits of the agreement, and adds them up.

use byzantine_consensus::limits::WINDOW;

/// The most connections of clients; fewer where the system gives fewer descriptors.
pub(crate) const CLIENT_CONNECTIONS: usize = 512;

/// The most concurrent requests on one HTTP/2 connection.
pub(crate) const CLIENT_STREAMS: u32 = 16;

/// What clients' requests and unread answers may take; one address has half of it at most.
const CLIENT_BYTES: usize = 8 << 20;

/// The same where longer bodies than usual are allowed: two of them fit into an address's half.
pub(crate) const fn client_bytes(longest_body: usize) -> usize {
    if 4 * longest_body > CLIENT_BYTES {
        4 * longest_body
    } else {
        CLIENT_BYTES
    }
}

/// What requests may take that wait to be sent to the other replicas.
pub(crate) const WAITING_BYTES: usize = 2 << 20;

/// What may wait to be written to one peer, besides one frame of any length.
pub(crate) const LINK_BYTES: usize = 3 << 20;

/// No long body is queued for a peer while so much waits for it.
pub(crate) const OFFERED_BYTES: usize = LINK_BYTES / 2;

/// What the ledger gathers in memory before it writes to its file.
pub(crate) const TAIL_BYTES: usize = 4 << 20;

/// What may wait for one sync of the journal.
pub(crate) const JOURNAL_BYTES: u32 = 6 << 20;

/// Pages of the ledger that are kept in memory; the rest is the operating system's to keep.
pub(crate) const LEDGER_BYTES: usize = 8 << 20;

/// Certified sequences whose answers are still compared with those of late members.
pub(crate) const COMPARED_SEQUENCES: u64 = 3 * WINDOW;

/// What the answers kept for that may take.
pub(crate) const COMPARED_BYTES: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;
    use std::path::Path;

    use byzantine_consensus::limits::{
        BATCH_BYTES, BATCH_REQUESTS, BLOB_BYTES, GATEWAY_REQUESTS, HELD_BYTES, INLINE_BYTES,
        LIST_FRAME, PROMISE_FRAME, REQUEST_BYTES, SEQUENCES, UNCERTIFIED_BYTES_AT_MOST,
        frame_bytes,
    };

    use super::*;

    /// What a sidecar may use.
    const SIDECAR_BYTES: usize = 150_000_000;

    /// Idle, as measured: the program, and what its libraries need.
    const PROGRAM_BYTES: usize = 15_000_000;

    /// A connection, and each request on it until it is refused or charged for, as measured.
    const CONNECTION_BYTES: usize = 12_000;
    const STREAM_BYTES: usize = 2_700;

    /// The usual service: four replicas, and the longest body.
    const REPLICAS: usize = 4;
    const BODY: usize = 1 << 20;

    /// What may fill memory, how much of it, and what happens then.
    type Row = (String, usize, &'static str);

    fn rows() -> Vec<Row> {
        [of_clients(), of_agreement(), of_peers_and_disk()].concat()
    }

    fn of_clients() -> Vec<Row> {
        let streams = usize::try_from(CLIENT_STREAMS).unwrap() * STREAM_BYTES;
        vec![
            ("the program, idle".into(), PROGRAM_BYTES, ""),
            (
                format!(
                    "{CLIENT_CONNECTIONS} connections of clients, {CLIENT_STREAMS} requests on each"
                ),
                CLIENT_CONNECTIONS * (CONNECTION_BYTES + streams),
                "the address with most connections loses the one that was silent longest",
            ),
            (
                "clients' requests and unread answers".into(),
                client_bytes(BODY),
                "503 with `Retry-After`; one address alone gets half",
            ),
            (
                "requests that wait to be ordered".into(),
                WAITING_BYTES,
                "503 with `Retry-After`",
            ),
        ]
    }

    fn of_agreement() -> Vec<Row> {
        vec![
            (
                format!("votes for a window of {SEQUENCES} sequences"),
                SEQUENCES * REPLICAS * (LIST_FRAME + PROMISE_FRAME),
                "later ones are ignored, and asked for when the window has moved",
            ),
            (
                "requests in the window's batches".into(),
                SEQUENCES * BATCH_BYTES,
                "a batch takes no more",
            ),
            (
                "requests that each member sent or passed on".into(),
                REPLICAS * 2 * HELD_BYTES,
                "more of that member's are ignored, and asked for when a batch names them",
            ),
            (
                "answers".into(),
                COMPARED_BYTES
                    + UNCERTIFIED_BYTES_AT_MOST
                    + BATCH_REQUESTS * (INLINE_BYTES + 4_800),
                "the oldest are left to the ledger; nothing new is ordered until some are certified",
            ),
        ]
    }

    fn of_peers_and_disk() -> Vec<Row> {
        let frame = frame_bytes(REPLICAS, BODY);
        vec![
            (
                "a message of each peer".into(),
                (REPLICAS - 1) * frame,
                "its link is cut, and its operator told",
            ),
            (
                "what each peer has not read yet".into(),
                (REPLICAS - 1) * (LINK_BYTES + frame),
                "its link is cut; it asks for what it lacks",
            ),
            (
                "the journal's next write".into(),
                usize::try_from(JOURNAL_BYTES).unwrap(),
                "it is written at once",
            ),
            (
                "the ledger's next write".into(),
                TAIL_BYTES,
                "it is written at once",
            ),
            (
                "pages of the ledger".into(),
                LEDGER_BYTES,
                "others are read from disk",
            ),
        ]
    }

    fn page() -> String {
        let mut page = format!(
            "# Limits\n\nWhat clients and faulty replicas can fill, and what happens then. This page is \
             written by a test from the constants that the\nprograms use (`consensus/src/limits.rs`, \
             `sidecar/src/limits.rs`).\n\n## Memory of a sidecar\n\nFour replicas, \
             `maxBodyBytes` {BODY}.\n\n| what | at most, MB | then |\n|---|---:|---|\n"
        );
        for (what, bytes, then) in rows() {
            writeln!(page, "| {what} | {:.1} | {then} |", megabytes(bytes)).unwrap();
        }
        let sum = rows().iter().map(|(_, bytes, _)| bytes).sum();
        writeln!(
            page,
            "| **all at once** | **{:.0}** | |\n\nMore replicas take more: \
             a RESOLVE may show what all promised in a window. Keys lie on disk. Bodies longer than\n{INLINE_BYTES} bytes are \
             files, and take no memory but while they are sent. Give a sidecar a memory limit of 256Mi.\n",
            megabytes(sum)
        )
        .unwrap();
        page + &others()
    }

    fn others() -> String {
        format!(
            "## Requests\n\n| what | limit | then |\n|---|---|---|\n\
             | a request's or an answer's body | `http.maxBodyBytes`, {BLOB_BYTES} at most | 413; a certified 502 |\n\
             | a request's head | 64 KiB, 1,024 fields; with behavior version 1, 16 KiB, 100 forwarded fields and 1 KiB of their names | 431 |\n\
             | an encoded request, long bodies apart | {REQUEST_BYTES} bytes | refused |\n\
             | requests of one gateway in flight | {GATEWAY_REQUESTS} | others wait; clients take turns, by address |\n\
             | requests in a batch | {BATCH_REQUESTS} | the next batch takes them |\n\
             | the end that a key names | `http.keyRetention` ahead | 400; once it has passed a certified 408, ten minutes later 410 |\n\
             | a body on its way | 30 seconds | 408 |\n\
             | a silent connection | 75 seconds | closed |\n\
             | an app's answer | `app.timeout` | a certified 502; others wait until it comes |\n\n\
             ## Disk\n\nWith less than an eighth of the disk free (at least 40 MB, at most 256 MB) a replica's gateway \
             refuses new requests with 503, drops what\n`storage.ledger.keepBodies` lets it drop, and goes on by \
             itself when there is room. With less than a quarter of that the replica stands still.\n"
        )
    }

    fn megabytes(bytes: usize) -> f64 {
        let kilobytes = u32::try_from(bytes / 1000).unwrap();
        f64::from(kilobytes) / 1000.0
    }

    #[test]
    fn all_limits_together_are_what_a_sidecar_may_use() {
        let sum: usize = rows().iter().map(|(_, bytes, _)| bytes).sum();
        assert!(sum <= SIDECAR_BYTES, "{sum}: {:#?}", rows());
    }

    #[test]
    fn the_page_of_limits_is_what_the_constants_say() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/limits.md");
        if std::env::var_os("BYZANTINE_REWRITE").is_some() {
            std::fs::write(&path, page()).unwrap();
        }
        let written = std::fs::read_to_string(&path).unwrap_or_default();
        assert_eq!(written, page(), "BYZANTINE_REWRITE=1 writes it anew");
    }
}
