//! Every limit of the core, in one place. Nothing in this crate grows past what stands here.

use std::time::Duration;

/// Sequences above the newest certificate for which votes are kept. Two certificates of a ledger
/// are never further apart.
pub const WINDOW: u64 = SEQUENCES as u64;
/// [`WINDOW`] as the length of a list.
pub const SEQUENCES: usize = 32;

/// The longest body that a request or an answer holds itself. A longer one lies beside the core.
pub const INLINE_BYTES: usize = 8 << 10;
/// The longest body that travels in one frame. Sidecars stream longer ones.
pub const BLOB_BYTES: usize = 8 << 20;
/// The longest body of all: the most that `spec.http.maxBodyBytes` may allow.
pub const BODY_BYTES: usize = 1 << 30;
/// The longest encoded request: a head of 25 kB, and what it holds of its body.
pub const REQUEST_BYTES: usize = 36 << 10;
/// The most header fields of a request.
pub const REQUEST_FIELDS: usize = 100;
/// The longest idempotency key.
pub const KEY_BYTES: usize = 128;
/// The longest extended request: a head of 64 KiB, its context, and what it holds of its body.
pub const EXTENDED_REQUEST_BYTES: usize = 84 << 10;
/// The most header fields of an extended request, not counting its context.
pub const EXTENDED_REQUEST_FIELDS: usize = 1024;
/// The longest context of a request.
pub(crate) const CONTEXT_BYTES: usize = 512;
/// The most bytes of response fields in an answer, where requests are extended.
pub const EXTENDED_FIELD_BYTES: usize = 32 << 10;
/// The most requests that a gateway has in flight.
pub const GATEWAY_REQUESTS: usize = 256;
/// The most bytes of requests that a gateway has in flight; one request always goes.
pub const GATEWAY_BYTES: usize = 512 << 10;
/// Requests that a replica holds of one gateway, and again of those that it passed on. Twice what
/// is in flight, since a request that has run there may still wait here.
pub const HELD_REQUESTS: usize = 2 * GATEWAY_REQUESTS;
/// The limit of [`HELD_REQUESTS`] in bytes.
pub const HELD_BYTES: usize = 2 * GATEWAY_BYTES;
/// How long a request is held after its gateway took it in.
pub const REQUEST_LIFETIME: Duration = Duration::from_mins(1);
/// How long a key is remembered after its end, and a read or a refusal after it was judged.
pub const KEY_GRACE: Duration = Duration::from_mins(10);
/// How long a replica waits before it submits a tick again.
pub(crate) const TICK_RETRY: Duration = Duration::from_secs(1);
/// The most ticks of one schedule that one gap in the agreed time counts as missed.
pub const MISSED_TICKS: usize = 1440;

/// The most outcalls of one request that can get a response.
pub const OUTCALLS: u8 = 16;
/// How long a relay holds a vote that has no quorum.
pub const VOTE_LIFETIME: Duration = Duration::from_secs(2);

/// The most requests in one batch.
pub const BATCH_REQUESTS: usize = 256;
/// The most request bytes in one batch, long bodies apart. A single request always makes a batch.
pub const BATCH_BYTES: usize = 48 << 10;
/// What the long bodies in one batch may come to: so many others wait for them.
pub const BATCH_BLOB_BYTES: u64 = 1 << 20;
/// How many batches may wait for the primary's app before it lets requests gather.
pub const PIPELINE: u64 = 2;
/// How long they gather at most.
pub(crate) const BATCH_TIMEOUT: Duration = Duration::from_millis(20);
/// How far a primary's timestamps lead its clock at most, however large the clock bound is.
pub(crate) const CLOCK_LEAD: Duration = Duration::from_millis(250);
/// No requests are proposed while so many bytes of answers wait for their certificate.
pub const UNCERTIFIED_BYTES: usize = 4 << 20;
/// A backup agrees to none while so many do, whatever its primary proposes.
pub const UNCERTIFIED_BYTES_AT_MOST: usize = 4 * UNCERTIFIED_BYTES;

/// What one PROMISE shows of leaves and fields, in bytes.
pub const PROMISE_BYTES: usize = 5 << 10;
/// The longest field block that a PROMISE shows.
pub(crate) const PROMISED_FIELDS: usize = 4 << 10;
/// The default of `app.timeout`.
pub(crate) const APP_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a member counts as unreliable after it differed, or missed a long wait.
pub(crate) const UNRELIABLE_FOR: Duration = Duration::from_mins(10);

/// How often T doubles before it stays as it is.
pub(crate) const TIMEOUT_DOUBLINGS: u32 = 3;
/// After how many times the first T a request that others overtake makes its primary suspect.
pub const STARVATION: u32 = 10;
/// Where there was no room, so many sequences must have overtaken it in the second half of that.
pub(crate) const OVERTAKEN: u64 = 4;
/// How long the median delay of a primary may be at least, however fast others were.
pub(crate) const SLOWNESS_FLOOR: Duration = Duration::from_millis(50);
/// How many times as slow as the best of the last views a primary may be.
pub(crate) const SLOWNESS: u32 = 4;
/// The delays of a primary, and agreements, of which the median is taken.
pub(crate) const RECENT_DELAYS: usize = 16;
/// The fewest delays, and agreements, from which a primary is judged.
pub(crate) const FEW_DELAYS: usize = 5;
/// Requests whose delay is measured at a time.
pub(crate) const MEASURED_REQUESTS: usize = 64;
/// How often a SUSPECT for slowness doubles the limit.
pub const SLOWNESS_DOUBLINGS: u32 = 8;
/// After what time one such doubling is undone.
pub(crate) const SLOWNESS_DECAY: Duration = Duration::from_mins(10);
/// Windows of empty batches that a primary proposes for one abstaining member in a period.
pub const EMPTY_WINDOWS: u64 = 16;
/// That period.
pub(crate) const EMPTY_PERIOD: Duration = Duration::from_hours(1);

/// How often a STATUS goes out.
pub(crate) const STATUS_INTERVAL: Duration = Duration::from_millis(250);
/// How long a batch or a body may be missing before it is asked for.
pub(crate) const ASK_SOON: Duration = Duration::from_millis(2);
/// How long anything else may be.
pub const ASK_AFTER: Duration = Duration::from_millis(20);
/// The longest time between two questions for one thing.
pub(crate) const ASK_AT_LEAST: Duration = Duration::from_secs(1);
/// The most names in one ASK or WAITING.
pub const NAMES: usize = 256;
/// The most bytes in one GIVE, and what a member is given in [`ASK_AFTER`]; one item always goes.
pub const GIVE_BYTES: usize = 1 << 20;
/// What a question counts for at least, so that their number is bounded too.
pub(crate) const QUESTION_BYTES: usize = 16 << 10;

/// The most unordered reads that a replica holds for one gateway. Further ones are ordered.
pub const GATEWAY_READS: usize = 64;
/// The longest encoded request of an unordered read.
pub const READ_BYTES: usize = 16 << 10;
/// The longest response body of an unordered read.
pub const READ_RESPONSE_BYTES: usize = 256 << 10;

/// The longest PREPARE, COMMIT, ATTEST, SUSPECT or STATUS.
pub(crate) const VOTE_FRAME: usize = 256;
/// The longest RESULT, WAITING or ASK.
pub const LIST_FRAME: usize = 11 << 10;
/// The longest PROMISE.
pub const PROMISE_FRAME: usize = 14 << 10;
/// The longest VIEW-CHANGE.
pub const VIEW_CHANGE_FRAME: usize = 64 << 10;
/// The longest NEW-VIEW, and the longest REQUESTS.
pub const NEW_VIEW_FRAME: usize = 1536 << 10;

/// The longest RESOLVE among so many members: all their PROMISEs for a whole window.
pub const fn operation_bytes(members: usize) -> usize {
    SEQUENCES * members * PROMISE_FRAME
}

/// The longest frame or record among so many members, where no body is longer than `body`. It is
/// such a body, or an entry with a RESOLVE or with 256 answers.
pub fn frame_bytes(members: usize, body: usize) -> usize {
    let entry = (4 << 20).max(operation_bytes(members) + (512 << 10));
    entry.max(body + (64 << 10))
}

/// The longest frame or record where requests are extended, so that each of the 256 answers may
/// have long fields.
pub fn extended_frame_bytes(members: usize, body: usize) -> usize {
    let answers = BATCH_REQUESTS * (INLINE_BYTES + EXTENDED_FIELD_BYTES + (3 << 10));
    frame_bytes(members, body).max(answers + (512 << 10))
}
