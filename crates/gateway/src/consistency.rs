//! The consistency proof that travels with a response, and saves its client a second request.

use byzantine_base::config::ProofTransport;
use byzantine_base::runtime::tasks::{in_turn, run_blocking};
use byzantine_proof::Digest;
use http::request::Parts;
use http::{HeaderMap, HeaderValue};

use super::front::Front;
use super::{Gateway, Served};

mod seen;

/// The path between the client's tree and the one in the response's proof.
const CONSISTENCY_HEADER: &str = "byzantine-consistency";

/// Common proxies buffer 4 KiB of a head. The rest is for the status line, `Date` and the length.
const MAX_FIELDS_BYTES: usize = 4096 - 256;

impl Gateway {
    /// Adds the path to a response whose checkpoint has this size, if the request asks for it.
    /// Whatever prevents that is no error: the client then asks for the path, and is told why.
    pub(super) async fn add_consistency(
        &self,
        front: &Front,
        head: &Parts,
        size: u64,
        served: &mut Served,
    ) {
        let (Served::Whole(reply) | Served::Stored(reply, ..)) = served else {
            return;
        };
        let wanted = self.transport != ProofTransport::Link;
        let Some((old, new)) = seen::asked_sizes(&head.headers, size).filter(|_| wanted) else {
            return;
        };
        let driver = front.driver.clone();
        let read = move || driver.ledger().consistency(old, new);
        let path = run_blocking(in_turn(&self.lookups, read).await);
        let Some(value) = path.await.ok().flatten().as_deref().and_then(encode) else {
            return;
        };
        let mut sent = reply.headers().clone();
        sent.insert(CONSISTENCY_HEADER, value.clone());
        self.add_fields(head, &mut sent);
        if length(&sent) <= MAX_FIELDS_BYTES {
            reply.headers_mut().insert(CONSISTENCY_HEADER, value);
        }
    }
}

/// Like a proof, it is never indexed in HPACK.
fn encode(path: &[Digest]) -> Option<HeaderValue> {
    let hashes: Vec<String> = path.iter().map(|hash| hash.to_base64()).collect();
    let mut value = HeaderValue::try_from(hashes.join(" ")).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// The length of the fields in HTTP/1.1.
fn length(fields: &HeaderMap) -> usize {
    let lines = fields.iter();
    lines
        .map(|(name, value)| name.as_str().len() + value.len() + ": \r\n".len())
        .sum()
}
