//! Turns an outcall into a request that stays at its upstream's host, and below its base path.

use bytes::Bytes;
use byzantine_relay::OutcallRequest;
use http::header::{ACCEPT_ENCODING, CONNECTION, CONTENT_LENGTH, HOST, USER_AGENT};
use http::{HeaderName, HeaderValue, Method, Request, Uri};
use http_body_util::Full;
use percent_encoding::percent_decode;

/// The starts of the names of fields that frame a message, belong to one connection, or make some
/// servers and proxies choose another host or path.
const DROPPED_PREFIXES: [&str; 2] = ["proxy-", "x-forwarded-"];

/// More such fields, besides those that the relay sets.
const DROPPED: [&str; 14] = [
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

/// How many layers of percent-encoding a path may have. Each proxy on its way may remove one.
const MAX_ENCODINGS: usize = 3;

/// The request in origin form, or why it must not be sent. The reason quotes nothing of it.
pub(super) fn request(
    url: &Uri,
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
    *request.uri_mut() = target(url, &outcall.target)?;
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
    let host = url.authority().and_then(|it| it.as_str().parse().ok());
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

fn target(url: &Uri, target: &str) -> Result<Uri, &'static str> {
    const MALFORMED: &str = "its target is not a path with an optional query";
    let is_allowed = |it: u8| it.is_ascii_graphic() && it != b'#';
    if !target.starts_with('/') || !target.bytes().all(is_allowed) {
        return Err(MALFORMED);
    }
    let path = target.split('?').next().unwrap_or_default();
    if may_escape(path) {
        return Err("its path could leave the upstream's URL");
    }
    let base = url.path().trim_end_matches('/');
    let joined = Uri::builder().path_and_query(format!("{base}{target}"));
    joined.build().map_err(|_| MALFORMED)
}

/// Whether any server could read a host or a parent directory into the path.
fn may_escape(path: &str) -> bool {
    let mut path = path.to_owned();
    for _ in 0..=MAX_ENCODINGS {
        // Overlong UTF-8 is another spelling of dots and slashes.
        let Ok(decoded) = percent_decode(path.as_bytes()).decode_utf8() else {
            return true;
        };
        if decoded == path {
            let mut segments = path.split(['/', ';', '?', '#', '\0']);
            return path.starts_with("//")
                || path.contains('\\')
                || segments.any(|it| it.trim() == "..");
        }
        path = decoded.into_owned();
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn joined(url: &str, path: &str) -> Option<String> {
        let joined = target(&url.parse().unwrap(), path);
        joined.ok().map(|it| it.to_string())
    }

    #[test]
    fn a_target_follows_the_base_path_unchanged() {
        for path in ["/", "/a..b/...", "/a%2Fb/%C3%A9", "/a//b", "/?to=//x/../\\"] {
            assert_eq!(joined("http://u.test", path).as_deref(), Some(path));
            for url in ["http://u.test/v1", "http://u.test/v1/"] {
                assert_eq!(joined(url, path), Some(format!("/v1{path}")));
            }
        }
    }

    #[test]
    fn no_target_leaves_the_url() {
        let targets = "* ?a x @other.test/ .other.test http://other.test/ //other.test/ /%2fother.test \
             /.. /../a /a/../.. /..?a /%2e%2E/a /.%2e/a /..%2fa /%252e%252e/a /%252525252e./a /..;/a \
             /..%20/a /..%00/a /..%3f /\\other.test /a\\..\\b /..%5ca /%c0%ae%c0%ae/a /a#b /é";
        for path in targets.split(' ').chain(["", "/a b", "/a\r\nhost: b"]) {
            assert_eq!(joined("http://u.test/v1", path), None, "{path}");
        }
    }
}
