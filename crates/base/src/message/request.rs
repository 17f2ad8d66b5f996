//! From an incoming HTTP request to the canonical one that is ordered (proof format §5).
//!
//! Whether a request is canonical is a pure function of its bytes and the service's settings:
//! the gateway applies it to what clients send, the executor to what other gateways had ordered.
//! Header fields are sorted by name, so that proxies which reorder them change no request-id.

pub mod addresses;
mod content_digest;
mod context;
mod hosts;
#[cfg(test)]
mod identity_tests;
mod legacy;
mod limits;
mod per_attempt;
mod schedules;
mod signatures;

use bytes::Bytes;
use byzantine_behavior::Feature;
use byzantine_consensus::{Body, Request, UnixMillis};
use byzantine_proof::{
    FieldNames, IdempotencyKey, ProofError, RequestBase, RequestParts, Schedules, forwarded,
    is_forwarded,
};
pub use content_digest::{check_sha512, names_sha512};
use context::Context;
pub use context::claimed_sites;
pub use hosts::{Hosts, InvalidHost};
pub use hosts::{Site, is_loopback};
use http::request::Parts;
use http::{HeaderMap, Method, Version, header};
use limits::HeadLimits;
use per_attempt::is_per_attempt;
pub use signatures::ClientSignatures;

use crate::config::Behavior;
use crate::message::idempotency::key_of;
use crate::message::legacy::migrated::MigratedCall;
use crate::message::problem::{Problem, ProblemKind};
use crate::telemetry::unix_milliseconds;

/// The longest method in bytes.
const MAX_METHOD_BYTES: usize = 32;

/// What a service's settings say about requests; equal on all its replicas.
#[derive(Debug, Clone)]
pub struct RequestRules {
    dropped: FieldNames,
    max_body_bytes: usize,
    /// Where the app's whole state is, in one spelling.
    reserved: Option<String>,
    behavior: Behavior,
    /// Present from behavior version 2 on.
    hosts: Option<Hosts>,
    signatures: ClientSignatures,
    schedules: Schedules,
}

impl RequestRules {
    /// The current rules, for clients on loopback. `dropped`: `spec.http.dropRequestHeaders`.
    pub fn new(dropped: FieldNames, max_body_bytes: usize) -> Self {
        Self {
            dropped,
            max_body_bytes,
            reserved: None,
            behavior: Behavior::LATEST,
            hosts: Hosts::local(&[]).ok(),
            signatures: ClientSignatures::default(),
            schedules: Schedules::default(),
        }
    }

    /// Sets the hosts that the app may see, if the behavior version shows it any.
    #[must_use]
    pub fn hosting(self, hosts: Hosts) -> Self {
        Self {
            hosts: self.hosts.and(Some(hosts)),
            ..self
        }
    }

    /// Changes the current rules to those of a behavior version.
    #[must_use]
    pub fn of_version(self, behavior: Behavior) -> Self {
        Self {
            behavior,
            hosts: self.hosts.filter(|_| behavior.has(Feature::ClientHost)),
            ..self
        }
    }

    /// Sets the rules for client signatures, which are off otherwise.
    #[must_use]
    pub fn signing(self, signatures: ClientSignatures) -> Self {
        Self { signatures, ..self }
    }

    /// The setting for client signatures.
    pub const fn signatures(&self) -> &ClientSignatures {
        &self.signatures
    }

    /// The fields of a canonical request that the app gets. Only a signed one has any others.
    pub fn app_fields<'a>(
        &'a self,
        request: &'a Request,
    ) -> impl Iterator<Item = &'a (String, Vec<u8>)> {
        let signed = self.signatures.applies_to(request);
        let fields = request.fields().iter();
        fields.filter(move |(name, _)| !signed || self.is_for_app(name))
    }

    fn is_for_app(&self, name: &str) -> bool {
        is_forwarded(name, &self.dropped) && !is_per_attempt(name, self.behavior)
    }

    /// Whether the digests of a canonical request cover all of it. A signature covers what they omit.
    pub(crate) fn is_covered(&self, request: &Request) -> bool {
        !self.signatures.applies_to(request) || self.is_for_app("signature")
    }

    /// The behavior version that these rules belong to.
    pub const fn behavior(&self) -> Behavior {
        self.behavior
    }

    /// Whether the service's behavior version includes `feature`.
    pub const fn has(&self, feature: Feature) -> bool {
        self.behavior.has(feature)
    }

    /// The hosts that the app may see, or `None` under behavior version 1.
    pub const fn hosts(&self) -> Option<&Hosts> {
        self.hosts.as_ref()
    }

    /// `Host`, and the other fields that tell the app where the client of a request is. Under
    /// version 1 that is always `fixed_host`.
    pub fn site_fields(&self, request: &Request, fixed_host: &str) -> Vec<(&'static str, String)> {
        let Some(hosts) = &self.hosts else {
            return vec![("host", fixed_host.to_owned())];
        };
        let mut context = self.context(request);
        if self.has(Feature::ClientAddress) && request.tick().is_none() {
            let told = context.addresses.filter(|_| self.tells_addresses(request));
            context.addresses = told.or_else(|| Some(vec![addresses::UNKNOWN]));
        }
        context.site_fields(hosts)
    }

    fn context(&self, request: &Request) -> Context {
        Context::of_request(request, self.behavior)
    }

    /// A gateway must not add to what a client has signed.
    fn tells_addresses(&self, request: &Request) -> bool {
        !self.signatures.applies_to(request) && self.dropped.iter().all(|it| it != addresses::FIELD)
    }

    /// What the app gets for a request to an unordered path.
    pub fn unordered<B>(
        &self,
        request: &Request,
        fixed_host: &str,
        body: B,
    ) -> Option<http::Request<B>> {
        let mut builder = http::Request::builder()
            .method(request.method.as_str())
            .uri(&request.target);
        for (name, value) in self.site_fields(request, fixed_host) {
            builder = builder.header(name, value);
        }
        let has_content = matches!(request.method.as_str(), "POST" | "PUT" | "PATCH");
        if has_content && self.has(Feature::LengthWithoutBody) {
            builder = builder.header(header::CONTENT_LENGTH, request.body.length());
        }
        for (name, value) in self.app_fields(request) {
            builder = builder.header(name, &value[..]);
        }
        builder.body(body).ok()
    }

    /// The `Idempotency-Key` field that the app gets.
    pub fn key_field(&self, request: &Request) -> Option<String> {
        if self.hosts.is_some() && self.context(request).is_bare(&request.key) {
            return Some(request.key.clone());
        }
        Some(IdempotencyKey::new(&request.key).ok()?.to_string())
    }

    /// Keeps clients away from `spec.app.state.snapshotPath`: a client that sent a PUT there would
    /// replace the state of every replica.
    #[must_use]
    pub fn reserving(self, path: Option<&str>) -> Self {
        let reserved = path.map(plain);
        Self { reserved, ..self }
    }

    /// Keeps clients away from these jobs.
    #[must_use]
    pub(crate) fn scheduling(self, schedules: Schedules) -> Self {
        Self { schedules, ..self }
    }

    /// The largest body in bytes, of requests and of responses.
    pub fn max_body_bytes(&self) -> usize {
        self.max_body_bytes
    }

    /// The canonical form of a request that came over HTTP.
    ///
    /// # Errors
    /// The problem that the client is told.
    pub fn canonicalise(&self, head: &Parts, body: Bytes) -> Result<Request, Problem> {
        self.canonicalise_at(head, Body::Inline(body), UnixMillis(unix_milliseconds()))
    }

    /// Like `canonicalise`, where a generated idempotency key expires a minute after `now`.
    pub fn canonicalise_at(
        &self,
        head: &Parts,
        body: Body,
        now: UnixMillis,
    ) -> Result<Request, Problem> {
        check_orderable(head)?;
        let key = key_of(&head.headers, now)?;
        let sent = head.headers.iter();
        let sent: Vec<_> = sent
            .map(|(name, value)| (name.as_str(), value.as_bytes()))
            .collect();
        let mut request = Request {
            method: head.method.as_str().to_owned(),
            target: target(head)?,
            headers: match self.signatures.select(&sent)? {
                Some(signed) => signed,
                None => self.anonymous_fields(&sent),
            },
            body,
            key: key.as_str().to_owned(),
        };
        if self.has(Feature::DigestIdentity) && has_empty_query(&request.target) {
            request.target.pop();
        }
        if let Some(hosts) = &self.hosts {
            let mut context = Context::of_head(head, hosts, self.behavior);
            if self.has(Feature::ClientAddress) && self.tells_addresses(&request) {
                context.addresses = Some(addresses::among(&head.headers));
            }
            request = request.with_context(context.encode());
        }
        self.check(&request)?;
        // Only gateways apply this before version 4, since ledgers have requests with such fields.
        self.check_lookalikes(&request, |name| name.starts_with("byzantine-"))?;
        self.signatures.check(&request).map(|()| request)
    }

    fn anonymous_fields(&self, sent: &[(&str, &[u8])]) -> Vec<(String, Vec<u8>)> {
        let mut fields = forwarded(sent, &self.dropped);
        fields.retain(|name, _| !is_per_attempt(name, self.behavior));
        fields.into_iter().collect()
    }

    /// Whether an ordered request is canonical, and the signature base whose digest is the
    /// leaf's `request`.
    ///
    /// # Errors
    /// Why a correct gateway would never have had it ordered.
    pub fn check(&self, request: &Request) -> Result<RequestBase, Problem> {
        MigratedCall::refuse(request)?;
        check_method(&request.method)?;
        let limits = if self.has(Feature::WideLimits) {
            limits::HEAD_LIMITS
        } else {
            legacy::HEAD_LIMITS
        };
        self.check_headers(request, limits)?;
        check_body(request, self.max_body_bytes)?;
        let problem = |error: ProofError| {
            let kind = match error {
                ProofError::Target { .. } => ProblemKind::InvalidTarget,
                ProofError::IdempotencyKey => ProblemKind::InvalidIdempotencyKey,
                ProofError::Method { .. } => ProblemKind::MalformedRequest,
                _ => ProblemKind::InvalidHeader,
            };
            Problem::new(kind, format!("{error}."))
        };
        if request.key.len() > limits.key_bytes {
            return Err(problem(ProofError::IdempotencyKey));
        }
        let key = IdempotencyKey::new(&request.key).map_err(problem)?;
        let (path, query) = Self::split_target(&request.target, limits)?;
        if self
            .reserved
            .as_ref()
            .is_some_and(|reserved| *reserved == plain(path))
        {
            let detail = "The path is app.state.snapshotPath, which is between the application and \
                          its sidecar.";
            return Err(Problem::new(ProblemKind::NotOrderable, detail));
        }
        schedules::check(&self.schedules, request, path)?;
        if self.has(Feature::RefusedLookalikes) {
            self.check_lookalikes(request, |name| !self.is_for_app(name))?;
        }
        if self.has(Feature::DigestIdentity)
            && has_empty_query(&request.target)
            && request.tick().is_none()
        {
            let detail = "The target has an empty query, which no digest covers.";
            return Err(Problem::new(ProblemKind::InvalidTarget, detail));
        }
        let headers: Vec<(&str, &[u8])> = self
            .app_fields(request)
            .flat_map(|(name, value)| self.lines(name, value).map(|line| (name.as_str(), line)))
            .collect();
        let parts = RequestParts {
            method: &request.method,
            path,
            query,
            key: &key,
            content: content_digest::sha256(&request.body),
            headers: &headers,
        };
        let dropped = self.listed_as_dropped(request).map_err(problem)?;
        parts.base(&dropped).map_err(problem)
    }

    /// Refuses a field that an app could read as a reserved one: PHP and CGI treat all punctuation
    /// in a name alike.
    fn check_lookalikes(
        &self,
        request: &Request,
        is_reserved: impl Fn(&str) -> bool,
    ) -> Result<(), Problem> {
        let is_unusual = |it: char| !it.is_ascii_alphanumeric() && it != '-';
        let names = self.app_fields(request).map(|(name, _)| name);
        for name in names.filter(|name| name.contains(is_unusual)) {
            let read_as = read_as(name);
            if is_reserved(&read_as) {
                let detail = format!(
                    "The header field `{name}` could be read as `{read_as}`, which a client cannot \
                     send to the application. Rename it."
                );
                return Err(Problem::new(ProblemKind::InvalidHeader, detail));
            }
        }
        Ok(())
    }

    /// The fields that the proof of a request says were kept from the app.
    fn listed_as_dropped(&self, request: &Request) -> Result<FieldNames, ProofError> {
        if self.hosts.is_none() {
            return Ok(self.dropped.clone());
        }
        let per_attempt = self.context(request).per_attempt;
        FieldNames::new(self.dropped.iter().chain(per_attempt.listed(self.behavior)))
    }

    /// The fields that were kept from the app, without the retry counters that this request did not
    /// have.
    pub(crate) fn dropped_from(&self, request: &Request) -> Result<FieldNames, ProofError> {
        let per_attempt = self.context(request).per_attempt;
        FieldNames::new(self.dropped.iter().chain(per_attempt.names(self.behavior)))
    }

    fn split_target(target: &str, limits: HeadLimits) -> Result<(&str, Option<&str>), Problem> {
        let refused = |why| Problem::new(ProblemKind::InvalidTarget, why);
        if target.len() > limits.target_bytes {
            return Err(refused(format!(
                "The target is longer than {} bytes.",
                limits.target_bytes
            )));
        }
        if !target.starts_with('/') {
            return Err(refused("The target is not an absolute path.".to_owned()));
        }
        // RFC 9112 §3.2.1 allows it; but http.server of Python reads one slash, RFC 3986 §4.2 a host.
        if target.starts_with("//") {
            let why = "The target begins with two slashes, which servers read differently.";
            return Err(refused(why.to_owned()));
        }
        Ok(target
            .split_once('?')
            .map_or((target, None), |(path, query)| (path, Some(query))))
    }

    fn check_headers(&self, request: &Request, limits: HeadLimits) -> Result<(), Problem> {
        let fields = request.fields();
        if fields.len() > limits.fields {
            let detail = format!("There are more than {} header fields.", limits.fields);
            return Err(Problem::new(ProblemKind::HeadersTooLarge, detail));
        }
        let names = fields.iter().map(|(name, _)| 1 + name.len());
        if names.sum::<usize>() > limits.name_bytes {
            let detail = format!(
                "The header fields' names have more than {} bytes.",
                limits.name_bytes
            );
            return Err(Problem::new(ProblemKind::HeadersTooLarge, detail));
        }
        let (mut bytes, signed) = (0, self.signatures.applies_to(request));
        for (name, value) in fields {
            bytes += name.len() + value.len() + 4;
            if bytes > limits.field_bytes {
                let detail = format!(
                    "The header fields have more than {} bytes.",
                    limits.field_bytes
                );
                return Err(Problem::new(ProblemKind::HeadersTooLarge, detail));
            }
            self.check_field(name, value, signed, limits)?;
        }
        // An overlong target has a refusal of its own.
        if bytes + request.target.len().min(limits.target_bytes) > limits.head_bytes {
            let most = limits.head_bytes;
            let detail = format!("The target and the header fields have more than {most} bytes.");
            return Err(Problem::new(ProblemKind::HeadersTooLarge, detail));
        }
        if fields.is_sorted_by(|left, right| left.0 < right.0) {
            return Ok(());
        }
        Err(Problem::new(
            ProblemKind::InvalidHeader,
            "The header fields are not sorted by name, one line each.",
        ))
    }

    /// Lines that join to this value. If a client's last lines of a field were empty, the value ends
    /// with the separator, and a verifier hashes that; version 1 refuses such a request.
    fn lines<'a>(
        &self,
        name: &str,
        mut value: &'a [u8],
    ) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let separator = if name == "cookie" { b"; " } else { b", " };
        let mut empty = 0;
        while let Some(before) = value
            .strip_suffix(separator)
            .filter(|_| self.hosts.is_some())
        {
            (value, empty) = (before, empty + 1);
        }
        std::iter::once(value).chain(std::iter::repeat_n(&b""[..], empty))
    }

    /// Whether a field of an ordered request is one that [`forwarded`] could have made.
    fn check_field(
        &self,
        name: &str,
        value: &[u8],
        signed: bool,
        limits: HeadLimits,
    ) -> Result<(), Problem> {
        let refused = |why: &str| {
            let detail = format!("The header field `{}` {why}.", name.escape_default());
            Err(Problem::new(ProblemKind::InvalidHeader, detail))
        };
        let lower = !name.bytes().any(|byte| byte.is_ascii_uppercase());
        if !lower || http::HeaderName::from_bytes(name.as_bytes()).is_err() {
            return refused("has no lower-case field name");
        }
        let ordered =
            self.is_for_app(name) || (signed && is_forwarded(name, &FieldNames::default()));
        if !ordered || self.signatures.is_lookalike(name) {
            return refused("is not for the application");
        }
        let opaque = |byte: &u8| limits.opaque_values && !byte.is_ascii();
        if !value
            .iter()
            .all(|byte| matches!(byte, b' '..=b'~' | b'\t') || opaque(byte))
        {
            return refused("has a value beyond visible ASCII");
        }
        if self
            .lines(name, value)
            .any(|line| line.trim_ascii().len() != line.len())
        {
            return refused("has outer white space");
        }
        Ok(())
    }
}

/// A path as an app may read it: decoded, without empty segments, in lower case.
fn plain(path: &str) -> String {
    let (mut decoded, mut rest) = (Vec::with_capacity(path.len()), path.as_bytes());
    while let Some((first, behind)) = rest.split_first() {
        let code = behind.get(..2).filter(|_| *first == b'%');
        let code = code.and_then(|code| std::str::from_utf8(code).ok());
        let byte = code.and_then(|code| u8::from_str_radix(code, 16).ok());
        decoded.push(byte.unwrap_or(*first));
        rest = if byte.is_some() { &behind[2..] } else { behind };
    }
    let text = String::from_utf8_lossy(&decoded).to_ascii_lowercase();
    let segments: Vec<&str> = text.split('/').filter(|it| !it.is_empty()).collect();
    segments.join("/")
}

/// Whether a response to `method` may not change the app's state (RFC 9110 §9.2.1).
pub fn is_safe(method: &str) -> bool {
    matches!(method, "GET" | "HEAD")
}

/// The name that an app could take a field's name for: PHP and CGI turn more than `-` into `_`.
fn read_as(name: &str) -> String {
    name.replace(|it: char| !it.is_ascii_alphanumeric(), "-")
}

/// Whether a target ends with the `?` that begins its query. Its digest is the same without that.
pub fn has_empty_query(target: &str) -> bool {
    target.split_once('?').is_some_and(|(_, it)| it.is_empty())
}

fn check_orderable(head: &Parts) -> Result<(), Problem> {
    let connect = head.method == Method::CONNECT;
    if connect || (head.version == Version::HTTP_11 && wants_upgrade(&head.headers)) {
        let detail = "The request asks to leave HTTP (CONNECT or Upgrade); what follows could not \
                      be ordered.";
        return Err(Problem::new(ProblemKind::NotOrderable, detail));
    }
    Ok(())
}

/// Whether the client asks to leave HTTP. An offer of h2c is passed over, as RFC 9113 §3.1 wants.
fn wants_upgrade(headers: &HeaderMap) -> bool {
    let h2c = |value: &http::HeaderValue| value.as_bytes().eq_ignore_ascii_case(b"h2c");
    headers
        .get_all(header::UPGRADE)
        .iter()
        .any(|value| !h2c(value))
}

fn check_method(method: &str) -> Result<(), Problem> {
    if method.len() > MAX_METHOD_BYTES {
        let detail = format!("The method has more than {MAX_METHOD_BYTES} characters.");
        return Err(Problem::new(ProblemKind::MalformedRequest, detail));
    }
    if matches!(method, "CONNECT" | "TRACE") {
        let detail = format!("{method} is not forwarded to the application.");
        return Err(Problem::new(ProblemKind::NotOrderable, detail));
    }
    Ok(())
}

/// Origin form: of an absolute-form target only path and query count (RFC 9112 §3.2.2).
fn target(head: &Parts) -> Result<String, Problem> {
    let refused = |why: &str| Err(Problem::new(ProblemKind::InvalidTarget, why));
    match head.uri.scheme_str() {
        None if head.uri.authority().is_some() => {
            return refused("The target is a host, which only CONNECT may name.");
        }
        None | Some("http" | "https") => {}
        Some(scheme) => return refused(&format!("The target has the scheme {scheme}.")),
    }
    match head
        .uri
        .path_and_query()
        .map(http::uri::PathAndQuery::as_str)
    {
        None | Some("") => Ok("/".to_owned()),
        Some(target) if target.starts_with('?') => Ok(format!("/{target}")),
        Some("*") => refused("The target `*` names no resource of the application."),
        Some(target) => Ok(target.to_owned()),
    }
}

fn check_body(request: &Request, limit: usize) -> Result<(), Problem> {
    if request.body.length() > limit as u64 {
        let detail = format!("The body has more than the {limit} bytes that are allowed.");
        return Err(Problem::new(ProblemKind::BodyTooLarge, detail));
    }
    content_digest::check(request.fields(), &request.body)
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::limits::{EXTENDED_REQUEST_FIELDS, REQUEST_FIELDS};
    use http::Request as HttpRequest;

    use super::*;

    fn rules() -> RequestRules {
        RequestRules::new(FieldNames::new(["X-Debug"]).unwrap(), 100)
    }

    fn canonical(builder: http::request::Builder, body: &'static [u8]) -> Result<Request, Problem> {
        let (head, ()) = builder.body(()).unwrap().into_parts();
        rules().canonicalise(&head, Bytes::from_static(body))
    }

    fn kind(builder: http::request::Builder) -> ProblemKind {
        canonical(builder, b"").unwrap_err().kind
    }

    #[test]
    fn end_to_end_fields_are_forwarded_sorted() {
        let builder = HttpRequest::post("/a/b?c=%20")
            .header("X-B", " 2 ")
            .header("x-a", "1")
            .header("x-b", "3")
            .header("host", "evil.example")
            .header("connection", "close, x-hop")
            .header("x-hop", "1")
            .header("x-forwarded-for", "1.2.3.4")
            .header("sec-fetch-mode", "cors")
            .header("byzantine-ordinal", "7")
            .header("x-debug", "1")
            .header("accept-encoding", "gzip")
            .header("cookie", "a=1")
            .header("cookie", "b=2")
            .header("idempotency-key", "\"k\"");
        let request = canonical(builder, b"x").unwrap();
        let fields: Vec<(&str, &[u8])> = request
            .fields()
            .iter()
            .map(|(name, value)| (name.as_str(), &value[..]))
            .collect();
        let expected: [(&str, &[u8]); 3] =
            [("cookie", b"a=1; b=2"), ("x-a", b"1"), ("x-b", b"2, 3")];
        assert_eq!(fields, expected);
        assert_eq!(
            (request.target.as_str(), request.key.as_str()),
            ("/a/b?c=%20", "k")
        );
    }

    #[test]
    fn absolute_form_loses_its_authority() {
        for (sent, target) in [
            ("http://evil.example/a?b", "/a?b"),
            ("https://evil.example", "/"),
            ("http://evil.example?x", "/?x"),
            ("/a?", "/a"),
        ] {
            assert_eq!(
                canonical(HttpRequest::get(sent), b"").unwrap().target,
                target,
                "{sent}"
            );
        }
    }

    #[test]
    fn targets_that_mean_another_are_refused() {
        for target in [
            "/a/../b",
            "//a",
            "/./a",
            "/a/%2e%2E/b",
            "/a/.%2e",
            "/..",
            "*",
            "ftp://a/b",
        ] {
            assert_eq!(
                kind(HttpRequest::get(target)),
                ProblemKind::InvalidTarget,
                "{target}"
            );
        }
        assert!(canonical(HttpRequest::get("/a..b/...?q=../x"), b"").is_ok());
    }

    #[test]
    fn what_cannot_be_ordered_is_refused() {
        let connect = HttpRequest::builder().method("CONNECT").uri("a.example:80");
        assert_eq!(kind(connect), ProblemKind::NotOrderable);
        let socket = HttpRequest::get("/").header("upgrade", "websocket");
        assert_eq!(kind(socket), ProblemKind::NotOrderable);
        let trace = HttpRequest::builder().method("TRACE").uri("/");
        assert_eq!(kind(trace), ProblemKind::NotOrderable);
        let h2c = HttpRequest::get("/")
            .header("upgrade", "h2c")
            .header("connection", "upgrade");
        assert!(canonical(h2c, b"").unwrap().fields().is_empty());
    }

    /// Old data: version 1 certified a refusal of them.
    #[test]
    fn header_values_keep_bytes_beyond_ascii() {
        for odd in [&b"\xc3\xa4"[..], b"\x80", b"a\xff"] {
            let value = http::HeaderValue::from_bytes(odd).unwrap();
            let builder = HttpRequest::get("/").header("x-city", value);
            let (head, ()) = builder.body(()).unwrap().into_parts();
            let request = rules().canonicalise(&head, Bytes::new()).unwrap();
            assert_eq!(request.fields()[0].1, odd);
            let refused = rules()
                .of_version(Behavior::V1)
                .canonicalise(&head, Bytes::new());
            assert_eq!(refused.unwrap_err().kind, ProblemKind::InvalidHeader);
        }
    }

    #[test]
    fn digests_of_other_bodies_are_refused() {
        let digest = "sha-256=:LXEWQrcmsEQBYnyp+6wy9chTD7GQPMTbAiWHF5IaSIE=:"; // of "x"
        let builder = || HttpRequest::post("/").header("content-digest", digest);
        assert!(canonical(builder(), b"x").is_ok());
        assert_eq!(kind(builder()), ProblemKind::ContentDigestMismatch);
    }

    #[test]
    fn bodies_have_a_limit() {
        let problem = canonical(HttpRequest::post("/"), &[b'x'; 101]).unwrap_err();
        assert_eq!(problem.kind, ProblemKind::BodyTooLarge);
    }

    /// Old data: version 1 has a lower limit.
    #[test]
    fn more_fields_than_the_core_takes_are_refused_since_http2_does_not_count_them() {
        let with = |count| {
            (0..count).fold(HttpRequest::get("/"), |it, at| {
                it.header(format!("x{at}"), "1")
            })
        };
        for (rules, limit) in [
            (rules(), EXTENDED_REQUEST_FIELDS),
            (rules().of_version(Behavior::V1), REQUEST_FIELDS),
        ] {
            let [most, more] = [limit, limit + 1].map(|count| {
                let (head, ()) = with(count).body(()).unwrap().into_parts();
                rules.canonicalise(&head, Bytes::new())
            });
            let most = most.unwrap();
            assert_eq!(Request::decode(&most.encode()), Some(most));
            assert_eq!(more.unwrap_err().kind, ProblemKind::HeadersTooLarge);
        }
    }

    #[test]
    fn what_a_faulty_gateway_orders_is_refused() {
        let good = canonical(HttpRequest::get("/"), b"").unwrap();
        let base = rules().check(&good).unwrap();
        assert!(base.text.starts_with("\"@method\": GET\n\"@path\": /\n"));
        let headers = |name: &str, value: &[u8]| Request {
            headers: vec![(name.to_owned(), value.to_vec())],
            ..good.clone()
        };
        let bad = [
            headers("byzantine-ordinal", b"1"),
            headers("transfer-encoding", b"chunked"),
            headers("x-debug", b"1"),
            headers("x\r\nevil", b"1"),
            headers("x", b"1\r\nevil: 2"),
            headers("X", b"1"),
            headers(&"x".repeat(32 << 10), b"1"),
            Request {
                headers: vec![("x".to_owned(), b"1".to_vec()); 2],
                ..good.clone()
            },
            Request {
                method: "GET / HTTP/1.1\r\n".to_owned(),
                ..good.clone()
            },
            Request {
                target: "/ HTTP/1.1\r\nevil: 1".to_owned(),
                ..good.clone()
            },
            Request {
                target: "a".to_owned(),
                ..good.clone()
            },
            Request {
                target: "/#a".to_owned(),
                ..good.clone()
            },
            Request {
                key: "\r\n".to_owned(),
                ..good.clone()
            },
        ];
        for request in bad {
            assert!(rules().check(&request).is_err(), "{request:?}");
        }
    }

    #[test]
    fn no_spelling_of_the_snapshot_path_is_forwarded() {
        let good = canonical(HttpRequest::get("/"), b"").unwrap();
        let rules = rules().reserving(Some("/byzantine/snapshot"));
        let spellings = [
            "/byzantine/snapshot",
            "/byzantine/snapshot?x=1",
            "/byzantine//snapshot/",
            "/Byzantine/%73napshot",
        ];
        for target in spellings {
            let target = target.to_owned();
            let refused = rules.check(&Request {
                target,
                ..good.clone()
            });
            assert!(refused.is_err(), "{refused:?}");
        }
        let target = "/byzantine/snapshots".to_owned();
        assert!(rules.check(&Request { target, ..good }).is_ok());
    }
}
