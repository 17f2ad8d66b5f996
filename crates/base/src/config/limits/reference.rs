//! Adds up the limits, and generates `docs/reference/limits.md`.

use std::fmt::Write as _;
use std::path::Path;

use byzantine_consensus::limits::{
    BATCH_BYTES, BATCH_REQUESTS, BLOB_BYTES, BODY_BYTES as LONGEST_BODY, EXTENDED_FIELD_BYTES,
    EXTENDED_REQUEST_BYTES, GATEWAY_READS, GATEWAY_REQUESTS, HELD_BYTES, INLINE_BYTES, LIST_FRAME,
    MISSED_TICKS, PROMISE_FRAME, READ_BYTES, READ_RESPONSE_BYTES, REQUEST_BYTES, SEQUENCES,
    UNCERTIFIED_BYTES, UNCERTIFIED_BYTES_AT_MOST, extended_frame_bytes, frame_bytes,
};
use byzantine_evidence::{MAX_EVIDENCE_BYTES, WITNESSED_SEQUENCES};
use byzantine_proof::MAX_SCHEDULES;
use byzantine_recovery::replay::REMEMBERED_502_WRITES;
use byzantine_recovery::{CERTIFIED_SNAPSHOTS, MAX_VOTED_CALLS, UNCERTIFIED_SNAPSHOTS};

use super::*;

/// The memory limit that a sidecar is given.
const SIDECAR_BYTES: usize = 256 << 20;

/// Idle, as measured: the program, and what its libraries need.
const PROGRAM_BYTES: usize = 15_000_000;

/// A row of 88 bytes in a B-tree whose nodes are half full.
const DEFERRED_KEY_BYTES: usize = 176;

/// A row of 48 bytes in such a B-tree.
const PACKED_BODY_BYTES: usize = 96;

/// An idle or waiting connection, and what HTTP/2 adds to it; both are estimates.
const CONNECTION_BYTES: usize = 2_000;
const HTTP2_BYTES: usize = 24_000;

/// What the HTTP/2 library keeps for each stream that a connection once had at the same time: its
/// state, and two frames in each direction. This is an estimate too.
const STREAM_BYTES: usize = 1_400;

/// What it keeps for a tiny frame, or for the stream that an invalid one makes it reset; an estimate.
const FRAME_BYTES: usize = 500;

/// The usual service: four replicas, and the longest body that they hold in memory.
const REPLICAS: usize = 4;
const BODY: usize = buffered_bytes(LONGEST_BODY);

const SIZING_HEAD: &str = "| With | What one client can make a sidecar hold | Maximum, MB |\n";

/// What may fill memory, how much of it, and what happens then.
type Row = (String, usize, &'static str);

fn rows() -> Vec<Row> {
    [of_clients(), of_agreement(), of_peers_and_disk()].concat()
}

fn of_clients() -> Vec<Row> {
    let evicted = "the address with the most connections loses the one that was idle longest";
    let pool = |what: &str, bytes| (what.to_owned(), bytes, "further ones wait");
    vec![
        ("the program, idle".into(), PROGRAM_BYTES, ""),
        (
            format!("{VERIFIED_SIGNATURES} verified client signatures"),
            VERIFIED_SIGNATURES * size_of::<Option<byzantine_proof::Digest>>(),
            "a new one replaces an old one",
        ),
        (
            format!("{CLIENT_CONNECTIONS} client connections"),
            CLIENT_CONNECTIONS * CONNECTION_BYTES,
            evicted,
        ),
        (
            format!("{HTTP2_CONNECTIONS} of them with HTTP/2, {NARROW_STREAMS} streams each"),
            HTTP2_CONNECTIONS * HTTP2_BYTES,
            evicted,
        ),
        (
            format!("{WIDE_CONNECTIONS} of those with {CLIENT_STREAMS} streams instead"),
            // The library's tables grow by doubling.
            WIDE_CONNECTIONS
                * (CLIENT_STREAMS.next_power_of_two() - NARROW_STREAMS) as usize
                * STREAM_BYTES,
            "a new connection gets the lower number",
        ),
        pool(
            "pool: incomplete HTTP/2 heads of several frames",
            SPLIT_HEADS_BYTES,
        ),
        (
            "pool: requests that wait for admission".into(),
            QUEUED_BYTES,
            "HTTP/1.1 requests wait unread; HTTP/2 requests get 503",
        ),
        pool("pool: requests in progress", ADMITTED_BYTES),
        pool("pool: read buffers of uploads", UPLOAD_BUFFER_BYTES),
        pool("pool: large request bodies", body_bytes(BODY)),
        (
            "pool: large responses, also to retries and of the gateway's own routes".into(),
            body_bytes(BODY),
            "further ones wait on the disk; an unordered read is ordered",
        ),
        pool("pool: responses on unordered paths", STREAMED_BYTES),
        (
            "queued requests whose clients have gone".into(),
            ABANDONED_BYTES,
            "they are dropped",
        ),
    ]
}

fn of_agreement() -> Vec<Row> {
    vec![
        (
            format!("votes for a window of {SEQUENCES} sequences"),
            SEQUENCES * REPLICAS * (LIST_FRAME + PROMISE_FRAME),
            "later ones are ignored, and requested when the window has moved",
        ),
        (
            "signed votes that may become evidence".into(),
            usize::try_from(WITNESSED_SEQUENCES).unwrap() * REPLICAS * LIST_FRAME,
            "the oldest are forgotten",
        ),
        (
            "requests in the window's batches".into(),
            SEQUENCES * BATCH_BYTES,
            "further requests go into the next batch",
        ),
        (
            "requests that each replica sent or forwarded".into(),
            REPLICAS * 2 * HELD_BYTES,
            "further ones are ignored, and requested when a batch refers to them",
        ),
        (
            "responses of unsettled batches, and those kept for comparison".into(),
            COMPARED_BYTES + UNCERTIFIED_BYTES_AT_MOST + BATCH_REQUESTS * (INLINE_BYTES + 4_800),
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
            "the connection is closed and the peer is reported",
        ),
        (
            "what each peer has not read yet".into(),
            (REPLICAS - 1) * (LINK_BYTES + frame),
            "the connection is closed; the peer requests what it missed",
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
        "# Limits\n\nThe largest request or response body is `spec.http.maxBodyBytes` or `byz run --max-body`:\n128 MiB by default and 1 GiB at most. A larger upload gets 413 before it is read.\n\nThis page is \
         generated from the constants that the programs use\n(`crates/consensus/src/limits.rs`, \
         `crates/base/src/config/limits.rs`).\n\n## Memory of a sidecar\n\nFour replicas, \
         with bodies of up to {BODY} bytes in memory.\n\n| Item | Maximum, MB | At the limit |\n|---|---:|---|\n"
    );
    for (what, bytes, then) in rows() {
        writeln!(page, "| {what} | {:.1} | {then} |", megabytes(bytes)).unwrap();
    }
    let sum = rows().iter().map(|(_, bytes, _)| bytes).sum();
    writeln!(
        page,
        "| **Total** | **{:.0}** | |\n\nMore replicas need more memory: \
         the largest protocol message grows with their number. Idempotency keys are stored on disk. Bodies longer than\n{INLINE_BYTES} bytes are \
         files. They use memory while they are sent, and up to 4 MiB of new request bodies of at most 128 KiB stay in memory\n\
         until the app gets them. With behavior version 1 and a body limit of 1 MiB, a memory limit of 256Mi covers this table.\n",
        megabytes(sum)
    )
    .unwrap();
    page + &long_fields()
        + &packs()
        + &further()
        + &streaming()
        + &backpressure()
        + &others()
        + &reads()
        + &history()
        + &reconfiguration()
        + &schedules()
        + &outcalls()
        + &voiding()
        + &evidence()
        + TIMERS
        + &tools()
        + &directories()
}

/// What the first table lacks: when it is held, what it is, its bytes, and what happens at the limit.
#[expect(clippy::too_many_lines, reason = "it is one table")]
fn further_rows() -> Vec<(&'static str, Row)> {
    let row = |when, what: &str, bytes, then| (when, (what.to_owned(), bytes, then));
    let batch = BATCH_REQUESTS * (INLINE_BYTES + 4_800);
    let long_batch = batch + BATCH_REQUESTS * EXTENDED_FIELD_BYTES;
    // A buffer grows by doubling, and a call has its request, its response and the decoded content.
    let (shared, call) = (2 * SHARED_BYTES, |body| 3 * body);
    let whole =
        |body| 2 * body_bytes(body) + call(body) + 2 * (REPLICAS - 1) * frame_bytes(REPLICAS, body);
    let stored = "a longer body is streamed to the disk";
    vec![
        row(
            "every service",
            "the call in progress, and the short responses before it",
            call(BODY) + BATCH_REQUESTS * 2 * INLINE_BYTES,
            "a longer response is stored before the next call",
        ),
        row(
            "every service",
            "floods of tiny or invalid frames on all HTTP/2 connections",
            HTTP2_CONNECTIONS * 2 * FRAMES_PER_TURN * FRAME_BYTES,
            "further frames wait unread",
        ),
        row(
            "a replay",
            "batches that were read ahead, with their short responses",
            REPLAYED_BATCHES * batch,
            "the others stay on the disk",
        ),
        row(
            "`maxBodyBytes` of 8 MiB",
            "bodies that are not streamed",
            whole(BLOB_BYTES) - whole(BODY),
            "further ones wait",
        ),
        row(
            "`readers`",
            "responses that are arriving from 16 readers",
            byzantine_config::Readers::MAX * shared,
            stored,
        ),
        row(
            "`concurrentReads`",
            "responses of reads that run at once",
            CONCURRENT_READS * shared,
            stored,
        ),
        row(
            "`tentativeExecution`",
            "responses of two batches that have not committed",
            2 * (UNCERTIFIED_BYTES + CONCURRENT_READS * SHARED_BYTES),
            "the other calls wait for the commit",
        ),
        row(
            "`readOnlyPaths`",
            "unordered reads of all gateways",
            REPLICAS * GATEWAY_READS * (READ_BYTES + READ_RESPONSE_BYTES),
            "further ones are ordered",
        ),
        row(
            "`unorderedPaths`",
            "buffers of streams and long polls, beyond their pool",
            STREAMED_BYTES,
            "the rest stays with the app",
        ),
        row(
            "`publicLedger`",
            "the piece that is being read, and one beyond the pool",
            3 * batch,
            "further ones wait on the disk",
        ),
        row(
            "response fields of 32 KiB",
            "certified responses that wait for their pool",
            ADMITTED_BYTES / REQUEST_OVERHEAD * 2 * EXTENDED_FIELD_BYTES,
            "further requests wait for admission",
        ),
        row(
            "response fields of 32 KiB",
            "what they add to a replay and to `publicLedger`",
            (REPLAYED_BATCHES + 3) * (long_batch - batch),
            "as in those rows",
        ),
    ]
}

fn further() -> String {
    let mut text =
        "## Further memory\n\nThese maxima come on top, and are rarely reached together.\n\n\
                    | With | Item | Maximum, MB | At the limit |\n|---|---|---:|---|\n"
            .to_owned();
    for (when, (what, bytes, then)) in further_rows() {
        writeln!(
            text,
            "| {when} | {what} | {:.0} | {then} |",
            megabytes(bytes)
        )
        .unwrap();
    }
    text + "\nThe admin port serves 64 connections, each with a head of up to 0.4 MB and one page. Keep clients away from it.\n\n"
}

/// The table in the guide to sizing. One address gets half of a pool, and all of the rest.
fn sizing_table() -> String {
    let sum = |rows: Vec<Row>| -> usize {
        let of_one = |(what, bytes, _): Row| bytes / if what.starts_with("pool") { 2 } else { 1 };
        rows.into_iter().map(of_one).sum()
    };
    let always = [
        (
            "connections, HTTP/2 streams, heads, queued requests, bodies, and responses that it retries or does not read",
            sum(of_clients()) - PROGRAM_BYTES,
        ),
        (
            "requests and votes of unsettled batches, their responses, and those kept for comparison",
            sum(of_agreement()),
        ),
        (
            "messages of peers, the journal and the ledger",
            sum(of_peers_and_disk()),
        ),
    ];
    let always = always.map(|(what, bytes)| ("every service", (what.to_owned(), bytes, "")));
    let mut text = format!("{SIZING_HEAD}|---|---|---:|\n");
    let what = "what they add to unsettled batches and to messages of peers".to_owned();
    let long = ("response fields of 32 KiB", (what, long_field_bytes(), ""));
    for (when, (what, bytes, _)) in always.into_iter().chain(further_rows()).chain([long]) {
        writeln!(text, "| {when} | {what} | {:.0} |", megabytes(bytes)).unwrap();
    }
    text
}

fn outcalls() -> String {
    use byzantine_consensus::limits::OUTCALLS;

    use crate::message::outcall::{OUTCALL_BODY_BYTES, OUTCALL_HEAD_BYTES};
    let (upstreams, body, head) = (
        byzantine_config::Upstream::MAX,
        OUTCALL_BODY_BYTES >> 20,
        OUTCALL_HEAD_BYTES >> 10,
    );
    format!(
        "\n## Outcalls\n\n| Item | Limit | At the limit |\n|---|---|---|\n\
         | upstreams of one service | {upstreams} | the manifest is refused |\n\
         | [outcalls](outcalls.md) of one request | {OUTCALLS} | further ones get a 504, and are not sent |\n\
         | an outcall | {body} MiB of body, {head} KiB of head | it gets a 413 or a 431, and is not sent |\n\
         | its response | the same | the app gets a 504, although the call has run |\n"
    )
}

fn schedules() -> String {
    format!(
        "\n## Schedules\n\n| Item | Limit | At the limit |\n|---|---|---|\n\
         | [schedules](../guides/schedules.md) of one service | {MAX_SCHEDULES} | the change is refused |\n\
         | ticks of one schedule that one outage counts as missed | {MISSED_TICKS} | further ones are not counted |\n"
    )
}

fn reads() -> String {
    format!(
        "\n## Unordered reads\n\n| Item | Limit | At the limit |\n|---|---|---|\n\
         | [unordered reads](../guides/unordered-reads.md) in progress at one gateway | {GATEWAY_READS} | further ones are ordered |\n\
         | the request: method, target, header fields and key | {} KiB | it is ordered |\n\
         | the response body | {} KiB | the request is ordered |\n",
        READ_BYTES >> 10,
        READ_RESPONSE_BYTES >> 10,
    )
}

fn voiding() -> String {
    format!(
        "\n## Voiding\n\n| Item | Limit | At the limit |\n|---|---|---|\n\
         | requests in one [vote](../protocol.md#voiding) | {MAX_VOTED_CALLS} | further ones go into the next vote |\n\
         | votes of one member that count, for each ground | 32 | a new one replaces the oldest |\n\
         | the time for which a vote counts | {} seconds of agreed time, within its epoch | the member votes again if its administrator's approval stands, or if another member invites it |\n\
         | approvals of [`byz void`](../guides/state-and-snapshots.md#void-a-write) that a replica holds | 1 | a new one replaces it |\n\
         | calls with the votes of f+1 members, but not of a quorum | {REMEMBERED_VOTED_CALLS} | the oldest is forgotten |\n\
         | replayed writes with a 502, among which a [differing replay](../guides/state-and-snapshots.md#failed-writes) looks for those | {REMEMBERED_502_WRITES} | the oldest is forgotten |\n\
         | void requests on `/voids`, for each ground | {LISTED_VOIDS} | earlier ones are not listed, and stay void |\n\n\
         The number of void requests is not limited. Each takes the votes of a quorum.\n",
        VOTE_LIFETIME_MS / 1000,
    )
}

fn evidence() -> String {
    format!(
        "\n## Evidence\n\n| Item | Limit | At the limit |\n|---|---|---|\n\
         | an [evidence file](../guides/evidence.md) | {} KiB | refused before it is parsed |\n\
         | files that a replica keeps | one for each convicted key, {EVIDENCE_FILES} in all | no more are kept until some are moved away |\n\
         | their contents in `/status` | {} KiB | the others are listed without contents |\n\
         | votes that a replica compares | {WITNESSED_SEQUENCES} sequences around its last certified one, in its view and the two adjacent ones | other conflicts go unnoticed |\n",
        MAX_EVIDENCE_BYTES >> 10,
        REPORTED_EVIDENCE_BYTES >> 10,
    )
}

/// What the longest fields add to the rows for responses and peers.
fn long_field_bytes() -> usize {
    let longer = extended_frame_bytes(REPLICAS, BODY) - frame_bytes(REPLICAS, BODY);
    2 * (REPLICAS - 1) * longer + BATCH_REQUESTS * EXTENDED_FIELD_BYTES
}

fn long_fields() -> String {
    format!(
        "From behavior version 2, and so in new services, responses may have longer fields. If every response of a batch has the longest, the rows for\n\
         responses and peers grow by {:.0} MB in total. Up to {DEFERRED_KEYS} new idempotency keys, or {:.0} MB, also wait in memory to be indexed.\n\
         Give the sidecars of such a service at least 320Mi.\n\n",
        megabytes(long_field_bytes()),
        megabytes(DEFERRED_KEYS * DEFERRED_KEY_BYTES)
    )
}

fn packs() -> String {
    format!(
        "From behavior version 3, up to {PACKED_BODIES} bodies of at most {} KiB are packed into shared files of {} MiB, and their index takes up to {:.0} MB. Further\n\
         bodies get files of their own, which is slower. A shared file is rewritten once three quarters of it are no longer needed.\n\
         While {SPARSE_PACKS} shared files wait for that, new bodies get files of their own too.\n\n",
        SHORT_BYTES >> 10,
        PACK_BYTES >> 20,
        megabytes(PACKED_BODIES * PACKED_BODY_BYTES)
    )
}

fn streaming() -> String {
    format!(
        "## Streamed bodies\n\n\
         With a body limit above {BLOB_BYTES} bytes, bodies above {BODY} bytes are streamed through the disk in chunks of {} KiB.\n\
         That adds a pool of {:.0} MB and the buffers of the transfers between replicas, whatever the size of the bodies.\n\
         With a lower limit every body passes through memory, and the rows for large bodies and peers grow with the limit.\n\n\
         | Item | Limit | At the limit |\n|---|---|---|\n\
         | streamed uploads and downloads of one address | {} | others wait |\n\
         | uploads that a gateway copies to its peers and has ordered at a time | {COPIED_BODIES} | others wait {} seconds, then 503 |\n\
         | a download | no progress for about 200 seconds | closed |\n\
         | a transfer between replicas | no progress for 30 seconds, or less than 256 KiB/s | closed; 503 if no quorum has the upload |\n\
         | a transfer to or from the app | no progress for `app.timeout`, or less than 1 MiB/s | as when the app exceeds `app.timeout` |\n\n\
         Small requests pass an upload or a download, but wait while the app itself reads or writes the body: it runs one request at a time.\n\n",
        CHUNK_BYTES >> 10,
        megabytes(TRANSFERS_BYTES),
        TRANSFERS_BYTES / 2 / TRANSFER_BYTES,
        MEMORY_WAIT.as_secs(),
    )
}

fn backpressure() -> String {
    let share = |pool: usize| pool / 2 / REQUEST_OVERHEAD;
    format!(
        "## Backpressure\n\n\
         A request that does not fit into a pool waits, and the gateway does not read the rest of it meanwhile. Waiting does\n\
         not count against the timeouts for a head, a body or a response. Addresses take turns. One address, such as an\n\
         ingress, may use as much of a pool as remains free for all others: half, if it is alone.\n\n\
         | Item | Limit | At the limit |\n|---|---|---|\n\
         | requests in progress, from one address | up to {}; fewer with large heads | others wait |\n\
         | of those, with a chunked body or one above {INLINE_BYTES} bytes | {} | others wait; small requests pass them |\n\
         | open responses on unordered paths, to one address | {}; fewer with heads above 8 KiB | others wait {} seconds, then 503 |\n\
         | HTTP/2 heads of several frames that are arriving, from one address | {} | the other connections are not read; closed after 20 to 40 seconds |\n\
         | the wait for any other pool | {} seconds | 503 with `Retry-After` |\n\
         | the wait to be sent to the other replicas | {} seconds | 503 with `Retry-After`; the request has not run |\n\n\
         A sidecar raises its open-files limit to the hard limit and keeps up to 768 descriptors for itself. If the rest is\n\
         less than {CLIENT_CONNECTIONS}, it logs how many connections it serves. The listen backlog is 8192, or `net.core.somaxconn`\n\
         if that is lower. While unread replies fill the socket of an HTTP/2 connection, at most {} more of its frames are read.\n\
         Streams beyond a connection's limit get\n\
         `REFUSED_STREAM` and have not run; after 1,024 refused or invalid streams, the connection is closed.\n\n",
        share(ADMITTED_BYTES),
        share(UPLOAD_BUFFER_BYTES),
        share(STREAMED_BYTES),
        STREAMED_WAIT.as_secs(),
        SPLIT_HEADS_BYTES / 2 / SPLIT_HEAD_BYTES,
        MEMORY_WAIT.as_secs(),
        DISPATCH_WAIT.as_secs(),
        2 * FRAMES_PER_TURN,
    )
}

fn others() -> String {
    let (idle, silence) = (IDLE_TIMEOUT.as_secs(), SILENCE_TIMEOUT.as_secs());
    format!(
        "## Requests\n\n| Item | Limit | At the limit |\n|---|---|---|\n\
         | a request or response body | `http.maxBodyBytes`, {LONGEST_BODY} at most | 413; a certified 502 |\n\
         | a request's head | 64 KiB, 1,024 fields; with behavior version 1, 16 KiB, 100 forwarded fields and 1 KiB of their names | 431 |\n\
         | an encoded request, without a large body | {EXTENDED_REQUEST_BYTES} bytes; with behavior version 1, {REQUEST_BYTES} | refused |\n\
         | a response's fields, from behavior version 2 | {EXTENDED_FIELD_BYTES} bytes | a certified 502 |\n\
         | requests of one gateway in flight | {GATEWAY_REQUESTS} | others wait; clients take turns, by address |\n\
         | requests in a batch | {BATCH_REQUESTS} | the next batch takes them |\n\
         | a key's expiry | `http.keyRetention` ahead | 400. After the expiry: a certified 408, and ten minutes later 410 |\n\
         | time to send a head | 10 seconds | 408 |\n\
         | time to send a body | 30 seconds without progress, or 30 seconds behind an average of 16 KiB/s | 408 |\n\
         | an idle connection | {idle} seconds | closed; after {silence} seconds, it is the first to give its place to a new connection |\n\
         | time to read a response | {silence} seconds, and one more for each 16 KiB | closed |\n\
         | the app's response time | `app.timeout` | a certified 502; other requests wait until the app responds |\n\n\
         ## Stopping\n\n\
         On SIGTERM a gateway closes its port and its idle connections, and finishes the requests that have reached it.\n\
         Requests that are still not admitted after 7.5 seconds get 503. The replica keeps voting while other replicas that\n\
         are stopping have requests to finish, and leaves 18 seconds after the signal at the latest. A replica that stops\n\
         alone waits only for its own clients.\n\n\
         ## Disk\n\nWith less than an eighth of the disk free (at least 40 MB, at most 256 MB) a replica's gateway \
         refuses new requests with 503, prunes what\n`storage.ledger.keepBodies` allows, and resumes \
         when space is freed. With less than half of that, it drops large responses to reads, which get a certified 502 if the\n\
         other replicas drop them too. With less than a third the app gets no calls, and with less than a quarter the replica pauses. Large bodies\n\
         and `snapshotPath` snapshots leave an eighth of it free. If a write fails because another program has filled the disk, the sidecar restarts\n\
         itself and waits for space. Responses to writes wait for space. A streamed response that does not fit is lost, and its client may get a 502. A batch whose written or streamed responses exceed the disk needs a larger volume.\n\n\
         With less than a sixteenth of a `Directory` or `Durable` app's volume free (at most 256 MB), a gateway refuses writes with 503. So that space can be freed,\n\
         it still accepts DELETE, and every ten seconds one other write whose body has at most {INLINE_BYTES} bytes.\n\n\
         Streamed uploads leave a further eighth of the disk free, 2 GiB at most, as a reserve for small requests. Above the reserve, an\n\
         address may use as much as remains free for all others; a further upload gets 503. Its use at a gateway is its uploads in progress,\n\
         and the distinct request and response bodies above {INLINE_BYTES} bytes that were stored for it. Those count half after each day, and\n\
         are forgotten when the sidecar restarts. The size of a response is not known in advance, so once the reserve is in use, every\n\
         request from an address whose stored bodies exceed the free space gets 503. All clients behind an ingress share one address.\n\n\
         Bodies that peers stream leave half of the reserve free. A faulty replica can therefore use up the space for large bodies, but\n\
         cannot take that half with them.\n"
    )
}

fn history() -> String {
    format!(
        "\n## A bounded ledger\n\n| Item | Limit | At the limit |\n|---|---|---|\n\
         | entries that have bodies | about 1/{BODIES_SHARE} of the volume | bodies are kept only for `http.keyRetention` |\n\
         | hashes of leaves | 1/{HASHES_SHARE} of the volume | the oldest are pruned, and their consistency proofs get a 410 |\n\
         | hashes in one message to a peer | {FETCHED_HASHES} | it asks again |\n\
         | a file of the archive | {} MiB and one more piece, which are in memory twice while it is written | the next file begins |\n",
        SEGMENT_BYTES >> 20,
    )
}

fn reconfiguration() -> String {
    format!(
        "\n## Reconfiguration\n\n| Item | Limit |\n|---|---|\n\
         | reconfigurations of a service; an app switch takes two, and each pod of the operator's relay one | {}; each replica keeps every proof, on disk and in memory |\n\
         | changes of the HTTP settings or schedules across which a retry gets its original response | {EARLIER_RULES}; after more it may get a 422, and still does not run again |\n\
         | the text of a configuration | {} KiB |\n\
         | a reconfiguration proof | {} KiB, with 15 cosignatures: enough for every service of up to 22 replicas |\n",
        byzantine_proof::MAX_RECONFIGURATIONS,
        byzantine_proof::MAX_CONFIGURATION_BYTES >> 10,
        byzantine_proof::MAX_RECONFIGURATION_BYTES >> 10,
    )
}

const TIMERS: &str = "
## Agreed timers

| Item | Limit |
|---|---|
| threads of an app that wait with a timeout at once | 8,192; further waits have their real length |
| processes whose threads must be idle before a timer fires | 1,024 |
| the wait of a request for timers | `app.timeout` and 1 s; 100 ms and 1 s after two requests have waited that long, until the app is idle again |
";

fn tools() -> String {
    format!(
        "\n## Audit by replay

| Item | Limit |
|---|---|
| a gateway's description of its ledger | 64 KiB |
| a piece of a ledger | 32 sequences, and 1 MiB unless it is a single entry; an auditor reads at most 15 MiB |
| calls that a replay leaves out because the app does not survive them | 16; the audit is then undecided |
| a content in which a difference is located | 8 MiB; a larger one is compared by its digest |
| the auditor's temporary files | a copy of the ledger without large bodies, and the app's files |

## Connections to other services

| Item | Limit |
|---|---|
| destinations that a replica names | 64; further ones are only counted |
| `outbound.databasePorts` | 16 |
| loopback ports that count as the app's own | the first 128 and the latest 128 |
| Unix sockets that count as the app's own | the latest 128 that it bound while it started, and the latest 128 others |
| open connections of one process that a replay shuts down | 1,024; fewer if descriptors exceed that number |

## Files outside the project

| Item | Limit |
|---|---|
| shared paths | 64 |
| the private `/tmp`, `/dev/shm` and inherited `TMPDIR` of an app | half of the machine's memory each |
| the entries that each of those has when an app starts | 20000; with more, the app does not start |
| [refused writes](app-environment.md#files-outside-the-project) that are recorded | the first 32 paths after each start, with 1015 bytes each; a run names 64 |

## Readers

| Item | Limit |
|---|---|
| [readers](../guides/readers.md) of one replica | 16 |
| their paths | 64 in a manifest, and 16 KiB together |
| the body of a response that is in memory | 1 MiB for each reader, whatever the body limit |
| attempts at one read | 3 |
| a reader's start | 1 minute, or `app.timeout` if that is longer |
| the pause after starts that fail in a row | 1 to 30 seconds |
| the wait of reads for a start, until one succeeds | four times the usual start, within 10 to 60 seconds; at least `app.timeout` |
| sockets that count as a reader's own | the first 128, and the latest 128 |
| the list of a reader's locks | 16 MiB; with a longer one, the reader is replaced |
| the comparison with a new reader | 8 reads; it begins in an idle second after a write, and after 50, 200, 800 and then every 3,200 reads |
| paths of earlier versions that are kept for audits | the newest 32 KiB |

## The doctor

| Item | Limit |
|---|---|
| a [recording](../guides/doctor.md#record-your-own-client) | 100 requests, with 16 MiB of targets, header fields and bodies; it then ends, and a request that does not fit gets 413 |
| an examination | 15 minutes plus its idle period and pauses, or `--time-limit`, up to 48 hours; it then ends with a problem |
| the file of `--recording` | 64 MiB |
| connections of the recorded client | 32; further ones wait |
| `--idle` | 24 hours |

## Exports

| Item | Limit |
|---|---|
| the snapshots that a replica offers to [`byz export`](../guides/your-data.md#exports) | the newest {EXPORT_OFFERS}, described in at most 256 KiB |
| the entries and the listing of an export | those of a snapshot, for the base and the snapshot together |
| the wait for offers | 2 minutes; 3 seconds for the last f replicas, once the others agree |
| a replica that sends no chunk for a minute | is not asked again |
| a replica that sends less than 8 MiB in a minute | is asked again after the others |
| memory | grows with the number of entries, and by about 100 bytes for each 512 KiB of content |
"
    )
}

fn directories() -> String {
    format!(
        "\n## Directory apps\n\n\
         Beyond the first four limits no [snapshot](../internals/directory-snapshots.md) is taken, and `/status` names the cause.\n\
         Files that match `state.exclude` do not count. The total size is limited by the listing, which has 32 bytes for each\n\
         {} KiB of content.\n\n| Item | Limit |\n|---|---|\n\
         | files, links and directories | {DIRECTORY_ENTRIES} |\n\
         | a path, relative to the directory | {DIRECTORY_PATH_BYTES} bytes, {DIRECTORY_DEPTH} levels |\n\
         | a file | {} GiB |\n\
         | the listing of a snapshot | {} MiB |\n\
         | snapshots kept | {CERTIFIED_SNAPSHOTS} certified, {UNCERTIFIED_SNAPSHOTS} uncertified, 1 that awaits repair, and 1 for each peer that is fetching |\n\
         | bodies that are not pruned while the disk has room | those after the older certified snapshot, and at least {SEQUENCES} sequences below the newer one |\n\
         | kept files | 1 copy of the app's own; while a replay differs, also the copies that an administrator has approved |\n\
         | files in `displaced/not-chosen` | 1 copy each time that the service continues from another replica's files; only you delete them |\n\
         | restart points for repairs | 1 in {} minutes; the others need an administrator or a stop of the whole service |\n\
         | replaced files that a restore copies to another file system | {} GiB; the rest is deleted |\n\
         | database files in `displaced/excluded` | {EXCLUDED_POINTS} restart points and {} GiB, but always the first and the latest point; the log and `/status` name what is deleted |\n",
        DIRECTORY_CHUNK_BYTES >> 10,
        DIRECTORY_FILE_BYTES >> 30,
        DIRECTORY_LISTING_BYTES >> 20,
        byzantine_recovery::REPAIR_INTERVAL_MS / 60_000,
        DISPLACED_COPY_BYTES >> 30,
        EXCLUDED_BYTES >> 30,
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
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/limits.md");
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        std::fs::write(&path, page()).unwrap();
    }
    let written = std::fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(written, page(), "BYZANTINE_REWRITE=1 updates the page");
}

#[test]
fn the_table_for_sizing_is_what_the_constants_say() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/operations/sizing.md");
    let guide = std::fs::read_to_string(&path).unwrap();
    let start = guide.find(SIZING_HEAD).unwrap();
    let end = start + guide[start..].find("\n\n").unwrap() + 1;
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        let guide = [&guide[..start], &sizing_table(), &guide[end..]].concat();
        return std::fs::write(&path, guide).unwrap();
    }
    assert_eq!(
        guide[start..end],
        sizing_table(),
        "BYZANTINE_REWRITE=1 updates the table"
    );
}
