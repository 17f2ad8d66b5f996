//! Keeps an app's HTTP client from sleeping for as long as an upstream asks. Every other request would
//! wait with it, and so would every replay.

use byzantine_relay::SHOULD_RETRY_FIELDS;
use http::{HeaderMap, HeaderName, HeaderValue};

/// The fields that ask for a pause, each with the value that means one second.
const PAUSES: [(&str, f64); 2] = [("retry-after", 1.0), ("retry-after-ms", 1000.0)];

/// Puts `outcall-` before the name of each field that asks for more than a second, or for a date.
pub(super) fn hide_long_pauses(fields: &mut HeaderMap) {
    for (name, second) in PAUSES {
        let length = |it: &HeaderValue| it.to_str().ok()?.parse::<f64>().ok();
        let is_short = |it| length(it).is_some_and(|it| it <= second);
        if fields.get_all(name).iter().all(is_short) {
            continue;
        }
        let hidden = HeaderName::try_from(format!("outcall-{name}")).expect("it is a token");
        if let Some(value) = fields.remove(name) {
            fields.insert(hidden, value);
        }
        // An SDK would otherwise retry at once.
        for name in SHOULD_RETRY_FIELDS {
            fields.insert(name, HeaderValue::from_static("false"));
        }
    }
}
