//! The request field `Byzantine-Seen`. Its fuzz target compiles this file by itself.

use http::HeaderMap;

/// The size of the largest tree that the client has seen.
const SEEN_HEADER: &str = "byzantine-seen";

/// The smaller and the larger size of the trees whose path a request asks for, if the response's
/// checkpoint has `size`.
pub(super) fn asked_sizes(request: &HeaderMap, size: u64) -> Option<(u64, u64)> {
    let seen: u64 = request.get(SEEN_HEADER)?.to_str().ok()?.parse().ok()?;
    (seen != size).then(|| (seen.min(size), seen.max(size)))
}
