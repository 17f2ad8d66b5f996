//! Which header fields of a request reach the app (`docs/proof-format.md` §5).
//!
//! Left out is what belongs to one connection, differs between gateways or between retries, or is
//! set by the sidecar. Gateways and verifiers call the same function, so they cannot disagree.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::fields::trim;
use crate::header_list::{Headers, values};
use crate::request_fields::FieldNames;

/// Covered by the first digest, in this order; nothing drops them.
pub(crate) const ALWAYS_FORWARDED: [&str; 2] = ["authorization", "content-type"];

/// Belong to one connection (RFC 9110 §7.6.1), whether or not `Connection` names them.
const HOP_BY_HOP: [&str; 10] = [
    "connection",
    "http2-settings",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// Differ per gateway or retry, or are made anew.
const NOT_FORWARDED: [&str; 18] = [
    "accept-encoding",
    "cache-control",
    "cdn-loop",
    "content-length",
    "expect",
    "forwarded",
    "host",
    "idempotency-key",
    "origin",
    "pragma",
    "priority",
    "referer",
    "traceparent",
    "tracestate",
    "via",
    "x-real-ip",
    "x-request-id",
    "x-varnish",
];

const NOT_FORWARDED_PREFIXES: [&str; 3] = ["byzantine-", "sec-", "x-forwarded-"];

/// Whether a field belongs to one connection.
pub fn is_hop_by_hop(name: &str) -> bool {
    HOP_BY_HOP.contains(&name)
}

/// Whether a field of this lower-case name reaches the app; `dropped` is the service's own list.
/// `_` counts as `-`: CGI-like interfaces cannot tell them apart.
pub fn is_forwarded(name: &str, dropped: &FieldNames) -> bool {
    let plain = &*with_hyphens(name);
    let prefixed = NOT_FORWARDED_PREFIXES
        .iter()
        .any(|it| plain.starts_with(it));
    let never = prefixed || is_hop_by_hop(plain) || NOT_FORWARDED.contains(&plain);
    let unwanted = dropped.iter().any(|it| with_hyphens(it) == plain);
    ALWAYS_FORWARDED.contains(&name) || !(never || unwanted)
}

fn with_hyphens(name: &str) -> Cow<'_, str> {
    if name.contains('_') {
        Cow::Owned(name.replace('_', "-"))
    } else {
        Cow::Borrowed(name)
    }
}

/// The fields that reach the app: one line for each lower-case name.
pub fn forwarded(headers: Headers<'_>, dropped: &FieldNames) -> BTreeMap<String, Vec<u8>> {
    let nominated = nominated(headers);
    let mut fields: BTreeMap<String, Vec<u8>> = BTreeMap::new();
    for (name, value) in headers {
        let name = name.to_ascii_lowercase();
        let hop = nominated.contains(name.as_bytes()) && !ALWAYS_FORWARDED.contains(&&*name);
        if hop || !is_forwarded(&name, dropped) {
            continue;
        }
        // A field's lines as one (RFC 9110 §5.3; for cookies RFC 9113 §8.2.3).
        let separator: &[u8] = if name == "cookie" { b"; " } else { b", " };
        let joined = fields.entry(name).and_modify(|it| it.extend(separator));
        joined.or_default().extend(trim(value));
    }
    fields
}

/// The fields that `Connection` says are for the next hop alone, in lower case.
fn nominated(headers: Headers<'_>) -> BTreeSet<Vec<u8>> {
    let lists = values(headers, "connection");
    let options = lists.flat_map(|list| list.split(|byte| *byte == b','));
    options.map(|it| trim(it).to_ascii_lowercase()).collect()
}
