//! Turns an outcall into a request that stays at its upstream's host, and below its base path.

use bytes::Bytes;
use byzantine_relay::{BaseUrl, FAITHFUL_FIELD, OutcallRequest};
use http::header::{ACCEPT_ENCODING, CONNECTION, CONTENT_LENGTH, HOST, REFERER, USER_AGENT};
use http::{HeaderName, HeaderValue, Method, Request};
use http_body_util::Full;

/// The starts of the names of fields that frame a message, belong to one connection, or make some
/// servers and proxies choose another host or path.
const DROPPED_PREFIXES: [&str; 2] = ["proxy-", "x-forwarded-"];

/// More such fields, besides those that the relay sets.
const DROPPED: [&str; 15] = [
    FAITHFUL_FIELD,
    "content-length",
    "expect",
    "forwarded",
    "http2-settings",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "x-host",
    "x-http-host-override",
    "x-original-host",
    "x-original-url",
    "x-rewrite-url",
];

/// The request in origin form, or why it must not be sent. The reason quotes nothing of it.
pub(super) fn request(
    url: &BaseUrl,
    outcall: &OutcallRequest,
) -> Result<Request<Full<Bytes>>, &'static str> {
    let method = Method::from_bytes(outcall.method.as_bytes()).ok();
    let is_plain = |it: &Method| {
        let is = |name| it.as_str().eq_ignore_ascii_case(name);
        !is("CONNECT") && !is("TRACE")
    };
    let method = method.filter(is_plain).ok_or("its method is not allowed")?;
    let has_length =
        !outcall.body.is_empty() || matches!(method, Method::POST | Method::PUT | Method::PATCH);
    let mut request = Request::new(Full::new(outcall.body.clone()));
    *request.method_mut() = method;
    *request.uri_mut() = url.target(&outcall.target, outcall.is_faithful())?;
    let fields = request.headers_mut();
    for (name, value) in &outcall.fields {
        let name = HeaderName::from_bytes(name.as_bytes()).ok();
        let field = name.zip(HeaderValue::from_bytes(value).ok());
        let (name, value) = field.ok_or("it has a malformed header")?;
        if !is_dropped(name.as_str()) {
            let appended = fields.try_append(name, value);
            appended.map_err(|_| "it has too many headers")?;
        }
    }
    let referer = fields.get(REFERER).filter(|_| outcall.is_faithful());
    if let Some(whole) = referer.and_then(|it| url.absolute(it.to_str().ok()?)?.parse().ok()) {
        fields.insert(REFERER, whole);
    }
    let host = url
        .uri()
        .authority()
        .and_then(|it| it.as_str().parse().ok());
    fields.insert(HOST, host.ok_or("its upstream has no host")?);
    let agent = concat!("byzantine-relay/", env!("CARGO_PKG_VERSION"));
    fields.insert(USER_AGENT, HeaderValue::from_static(agent));
    fields.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
    fields.insert(CONNECTION, HeaderValue::from_static("close"));
    if has_length {
        fields.insert(CONTENT_LENGTH, outcall.body.len().into());
    }
    Ok(request)
}

/// Some servers read an underscore in a name as a hyphen.
fn is_dropped(name: &str) -> bool {
    let name = name.replace('_', "-");
    DROPPED.contains(&name.as_str()) || DROPPED_PREFIXES.iter().any(|it| name.starts_with(it))
}
