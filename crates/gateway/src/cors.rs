//! Cross-origin access, which the gateway answers itself (the Fetch standard's CORS protocol).
//!
//! What the app says about it is dropped: answers are certified for all origins alike.

use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header, request::Parts};

use super::reply::{self, Reply};

/// The gateway's own fields, which pages may always read.
const EXPOSED: &str =
    "Byzantine-Proof, Link, Idempotency-Key, Unencoded-Digest, Repr-Digest, Retry-After";

/// Fields that browsers show without being told to, and the one that they never show.
const NOT_LISTED: [HeaderName; 8] = [
    header::CACHE_CONTROL,
    header::CONTENT_LANGUAGE,
    header::CONTENT_LENGTH,
    header::CONTENT_TYPE,
    header::EXPIRES,
    header::LAST_MODIFIED,
    header::PRAGMA,
    header::SET_COOKIE,
];

/// How long a browser may remember a preflight, in seconds.
const MAX_AGE: HeaderValue = HeaderValue::from_static("600");

/// The origins whose pages may read responses.
#[derive(Debug, Clone, Default)]
pub(super) struct Cors {
    origins: Vec<String>,
    /// The pages that the service's gateways serve. They need no credentials.
    own: Vec<String>,
}

impl Cors {
    /// `origins`: `spec.http.cors.allowOrigins`; `*` allows all, without credentials.
    pub(super) fn new(origins: Vec<String>) -> Self {
        let own = Vec::new();
        Self { origins, own }
    }

    /// Also allows the pages of the service's own gateways on these loopback ports.
    pub(super) fn among(mut self, ports: &[u16]) -> Self {
        let own = |port| ["127.0.0.1", "localhost"].map(|host| format!("http://{host}:{port}"));
        self.own.extend(ports.iter().flat_map(own));
        self
    }

    /// Also allows the pages of the service's own gateways with these origins.
    pub(super) fn including(mut self, gateways: &[String]) -> Self {
        self.own.extend_from_slice(gateways);
        self
    }

    /// The answer to a preflight, which never reaches the app; `None` for other requests.
    pub(super) fn preflight(&self, head: &Parts) -> Option<Reply> {
        let asked = head.headers.get(header::ACCESS_CONTROL_REQUEST_METHOD)?;
        let preflight = head.method == Method::OPTIONS && head.headers.contains_key(header::ORIGIN);
        if !preflight {
            return None;
        }
        let mut reply = reply::empty(StatusCode::NO_CONTENT);
        if self.allowed(&head.headers).is_some() {
            let headers = reply.headers_mut();
            headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, asked.clone());
            if let Some(names) = head.headers.get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
                headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
            }
            headers.insert(header::ACCESS_CONTROL_MAX_AGE, MAX_AGE);
        }
        Some(reply)
    }

    /// Adds what lets a page of an allowed origin read the response.
    pub(super) fn apply(&self, request: &HeaderMap, response: &mut HeaderMap) {
        if let Some(origin) = self.allowed(request) {
            response.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed(response));
            if self.allows_credentials(&origin) {
                let allowed = HeaderValue::from_static("true");
                response.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, allowed);
            } else {
                // The app's fields are still there on an unordered path.
                response.remove(header::ACCESS_CONTROL_ALLOW_CREDENTIALS);
            }
            response.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        }
        if self.depends_on_origin() {
            response.append(header::VARY, HeaderValue::from_static("origin"));
        }
    }

    fn depends_on_origin(&self) -> bool {
        let named = self.origins.iter().any(|origin| origin != "*");
        named || (!self.own.is_empty() && !self.allows_all())
    }

    /// Only named origins get credentials. Any site can send `null`, from a sandboxed frame.
    fn allows_credentials(&self, origin: &HeaderValue) -> bool {
        origin != "*" && origin != "null" && is_listed(&self.origins, origin)
    }

    fn allows_all(&self) -> bool {
        self.origins.iter().any(|origin| origin == "*")
    }

    /// The value of `Access-Control-Allow-Origin` for a request.
    fn allowed(&self, request: &HeaderMap) -> Option<HeaderValue> {
        let origin = request.get(header::ORIGIN)?;
        if self.allows_all() && !self.allows_credentials(origin) {
            return Some(HeaderValue::from_static("*"));
        }
        let listed = is_listed(&self.origins, origin) || is_listed(&self.own, origin);
        listed.then(|| origin.clone())
    }
}

fn is_listed(origins: &[String], origin: &HeaderValue) -> bool {
    origins.iter().any(|listed| origin == listed)
}

/// The value of `Access-Control-Expose-Headers`. It lists names, because browsers do not treat `*`
/// as a wildcard in a request with credentials.
fn exposed(response: &HeaderMap) -> HeaderValue {
    let is_own = |name: &str| EXPOSED.split(", ").any(|it| it.eq_ignore_ascii_case(name));
    let others = response
        .keys()
        .filter(|name| !NOT_LISTED.contains(name))
        .map(HeaderName::as_str)
        .filter(|name| !is_own(name) && !name.starts_with("access-control-"));
    let names: Vec<&str> = std::iter::once(EXPOSED).chain(others).collect();
    // Field names are tokens, so their list is a valid value.
    HeaderValue::from_str(&names.join(", ")).unwrap_or(HeaderValue::from_static(EXPOSED))
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    fn head(method: &str, origin: &str) -> Parts {
        let builder = Request::builder()
            .method(method)
            .uri("/")
            .header("origin", origin);
        let builder = builder
            .header("access-control-request-method", "PUT")
            .header("access-control-request-headers", "x-a");
        builder.body(()).unwrap().into_parts().0
    }

    #[test]
    fn preflights_of_allowed_origins_are_granted() {
        let cors = Cors::new(vec!["https://a.example".to_owned()]);
        let mut reply = cors
            .preflight(&head("OPTIONS", "https://a.example"))
            .unwrap();
        cors.apply(
            &head("OPTIONS", "https://a.example").headers,
            reply.headers_mut(),
        );
        let headers = reply.headers();
        assert_eq!(headers["access-control-allow-methods"], "PUT");
        assert_eq!(headers["access-control-allow-headers"], "x-a");
        assert_eq!(headers["access-control-allow-origin"], "https://a.example");
        let refused = cors
            .preflight(&head("OPTIONS", "https://b.example"))
            .unwrap();
        assert!(
            refused
                .headers()
                .get("access-control-allow-methods")
                .is_none()
        );
        assert!(cors.preflight(&head("PUT", "https://a.example")).is_none());
    }

    #[test]
    fn only_named_origins_may_send_credentials() {
        let listed = ["*", "null", "https://a.example"].map(str::to_owned);
        let cors = Cors::new(listed.into()).among(&[80]);
        for (origin, allowed, credentials) in [
            ("https://a.example", "https://a.example", true),
            ("https://b.example", "*", false),
            ("http://localhost:80", "*", false),
            ("null", "*", false),
            ("*", "*", false),
        ] {
            let mut headers = HeaderMap::new();
            cors.apply(&head("GET", origin).headers, &mut headers);
            assert_eq!(headers["access-control-allow-origin"], allowed);
            let granted = headers.contains_key("access-control-allow-credentials");
            assert_eq!(granted, credentials, "{origin}");
            assert_eq!(headers["vary"], "origin");
        }
    }

    #[test]
    fn responses_name_the_origin_and_what_is_exposed() {
        let mut headers = HeaderMap::new();
        Cors::default().apply(&head("GET", "https://a.example").headers, &mut headers);
        assert!(headers.is_empty());
        let all = Cors::new(vec!["*".to_owned()]);
        all.apply(&head("GET", "https://a.example").headers, &mut headers);
        assert_eq!(headers["access-control-allow-origin"], "*");
        assert!(
            headers["access-control-expose-headers"]
                .to_str()
                .unwrap()
                .contains("Byzantine")
        );
        let mut headers = HeaderMap::new();
        let one = Cors::new(vec!["https://b.example".to_owned()]);
        one.apply(&head("GET", "https://a.example").headers, &mut headers);
        assert_eq!(headers["vary"], "origin");
        assert_eq!(headers.len(), 1);
    }
}
