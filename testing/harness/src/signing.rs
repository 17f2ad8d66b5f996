//! Requests in the form in which clients sign them and gateways order them.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use byzantine_consensus::{Body, Request, UnixMillis};
use byzantine_proof::{IdempotencyKey, SIGNED_LIFETIME_MS};
use http_body_util::Full;

pub fn now() -> UnixMillis {
    let passed = SystemTime::now().duration_since(UNIX_EPOCH);
    UnixMillis(0).after(passed.expect("the clock is past 1970"))
}

/// An unsigned POST with a random key that expires as that of a signing client does.
pub fn post(target: &str, body: &Bytes) -> Request {
    let expiry = now().after(Duration::from_millis(SIGNED_LIFETIME_MS));
    Request {
        method: "POST".to_owned(),
        target: target.to_owned(),
        headers: vec![("content-type".to_owned(), b"text/plain".to_vec())],
        body: Body::of(body.clone()),
        key: format!("until-{}-{:032x}", expiry.0, fastrand::u128(..)),
    }
}

/// The HTTP request for a gateway; `body` is the one that `request` holds or names.
pub fn to_http(request: &Request, body: &Bytes, gateway: &str) -> http::Request<Full<Bytes>> {
    let key = IdempotencyKey::new(&request.key).expect("the test's key is valid");
    let mut builder = http::Request::builder()
        .method(request.method.as_str())
        .uri(format!("{gateway}{}", request.target))
        .header("idempotency-key", key.to_string());
    for (name, value) in request.fields() {
        builder = builder.header(name, value.as_slice());
    }
    let built = builder.body(Full::new(body.clone()));
    built.expect("the test's request is HTTP")
}
