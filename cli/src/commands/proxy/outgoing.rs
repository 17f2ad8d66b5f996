//! The header fields that go to a gateway: those for the app, and those that tell the gateway how
//! the client reached the proxy.

use byzantine_proof::{FieldNames, forwarded};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, header};

use super::problem::{INVALID_KEY, Problem};
use crate::client::Key;
use crate::client::request::borrowed;

/// The fields for a request that has passed the proxy's own cross-origin check.
pub(super) fn fields(head: &Parts, body_bytes: u64) -> HeaderMap {
    let sent = &head.headers;
    let for_app = forwarded(&borrowed(sent), &FieldNames::default());
    let field = |(name, value): (String, Vec<u8>)| {
        HeaderName::try_from(name)
            .ok()
            .zip(HeaderValue::try_from(value).ok())
    };
    let mut fields: HeaderMap = for_app.into_iter().filter_map(field).collect();
    add_address(&mut fields, head);
    add_page(&mut fields, head);
    let framing = [header::CONTENT_LENGTH, header::TRANSFER_ENCODING];
    if framing.iter().any(|name| sent.contains_key(name)) {
        fields.insert(header::CONTENT_LENGTH, body_bytes.into());
    }
    fields
}

/// The client's key as it was spelled, or a random one. A gateway's own key would name an expiry,
/// and this machine's clock need not be the service's.
pub(super) fn key(sent: &HeaderMap) -> Result<Key, Problem> {
    let refused = |detail| Problem::new(&INVALID_KEY, detail);
    let mut values = sent.get_all("idempotency-key").iter();
    match (values.next(), values.next()) {
        (None, _) => Ok(Key::fresh()),
        (Some(value), None) => Key::given(value.to_str().unwrap_or_default())
            .map_err(|_| refused("The key is not 1 to 255 visible ASCII characters.")),
        _ => Err(refused("There are several Idempotency-Key fields.")),
    }
}

/// The client's address, host and scheme; a proxy in front of this one knows them better.
fn add_address(fields: &mut HeaderMap, head: &Parts) {
    for name in ["x-forwarded-for", "x-real-ip", "forwarded"] {
        for value in head.headers.get_all(name) {
            fields.append(name, value.clone());
        }
    }
    let in_target = || HeaderValue::from_str(head.uri.authority()?.as_str()).ok();
    let host = head.headers.get(header::HOST).cloned().or_else(in_target);
    let scheme = Some(HeaderValue::from_static("http"));
    for (name, own) in [("x-forwarded-host", host), ("x-forwarded-proto", scheme)] {
        if let Some(value) = head.headers.get(name).cloned().or(own) {
            fields.insert(name, value);
        }
    }
}

/// The page that sent the request.
fn add_page(fields: &mut HeaderMap, head: &Parts) {
    // A gateway would answer a preflight itself, without a proof.
    if head.method == Method::OPTIONS {
        return;
    }
    for name in [header::ORIGIN, header::REFERER] {
        if let Some(value) = head.headers.get(&name) {
            fields.insert(name, value.clone());
        }
    }
    // The proxy has refused unsafe requests of other origins. Gateways that compare `Origin` with
    // their own `Host` need to be told.
    if fields.contains_key(header::ORIGIN) && !matches!(head.method, Method::GET | Method::HEAD) {
        fields.insert("sec-fetch-site", HeaderValue::from_static("same-origin"));
    }
}
