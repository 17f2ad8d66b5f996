//! An outcall in the form that members vote on, and its outcome in the form that is ordered.
//!
//! A replay compares digests with those in the log, and an app may store what it is told. So all bytes
//! here are part of the format.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
#[cfg(doc)]
use byzantine_behavior::Feature;
use byzantine_proof::{Digest, is_hop_by_hop};
use byzantine_status::OutcallOutcome;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

use super::encode;

/// The longest body of an outcall, and of its response.
pub const OUTCALL_BODY_BYTES: usize = 1 << 20;

/// The longest head of either.
pub const OUTCALL_HEAD_BYTES: usize = 64 << 10;

/// The longest encoding of either.
pub const OUTCALL_BYTES: usize = OUTCALL_BODY_BYTES + 2 * OUTCALL_HEAD_BYTES;

/// The relay sets these itself, or they tell of the replica's machine and timing.
const DROPPED: [&str; 12] = [
    "accept-encoding",
    "b3",
    "baggage",
    "content-length",
    "expect",
    "host",
    "sentry-trace",
    "traceparent",
    "tracestate",
    "user-agent",
    "x-stripe-client-telemetry",
    "x-stripe-client-user-agent",
];

const DROPPED_PREFIXES: [&str; 3] = ["x-b3-", "x-datadog-", "x-stainless-"];

/// What precedes the status in every response, and so can be sent before the outcome is known.
pub const RESPONSE_START: &[u8] = b"HTTP/1.1 ";

/// The field that asks the relay for [`Feature::FaithfulOutcalls`]. It is among the bytes that the
/// members vote on, so no replica chooses it alone, and a replay finds the same digest.
pub const FAITHFUL_FIELD: &str = "byzantine-outcall";

/// In the 504 that takes the place of a redirect, its `Location`.
const LOCATION_FIELD: &str = "outcall-location";

/// Where these are `false`, the SDKs of Stripe, `OpenAI` and others do not retry.
pub const SHOULD_RETRY_FIELDS: [&str; 2] = ["stripe-should-retry", "x-should-retry"];

type Fields = Vec<(String, Vec<u8>)>;

/// What an app asks of an upstream.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct OutcallRequest {
    /// The name of the upstream.
    pub upstream: String,
    /// The method.
    pub method: String,
    /// The path and query, as the app sent them.
    pub target: String,
    /// The header fields, sorted by their lower-case names.
    pub fields: Fields,
    /// The content.
    pub body: Bytes,
}

/// What an upstream has responded.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct OutcallResponse {
    /// The status code.
    pub status: u16,
    /// The header fields, sorted by their lower-case names.
    pub fields: Fields,
    /// The content.
    pub body: Bytes,
}

/// Why a relay has recorded no response. [`OutcallOutcome`] describes each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
#[allow(missing_docs, reason = "see above")]
pub enum OutcallFailure {
    Unreachable,
    TimedOut,
    Broken,
    Oversized,
    Withheld,
    Unconfigured,
}

/// The body of an outcall record.
pub type Recorded = Result<OutcallResponse, OutcallFailure>;

impl OutcallRequest {
    /// The canonical form of what an app has sent to an upstream's port.
    pub fn new(upstream: &str, head: &http::request::Parts, body: Bytes) -> Self {
        let is_dropped = |name: &str| {
            DROPPED.contains(&name) || DROPPED_PREFIXES.iter().any(|it| name.starts_with(it))
        };
        let target = head.uri.path_and_query().map_or("/", |it| it.as_str());
        Self {
            upstream: upstream.to_owned(),
            method: head.method.to_string(),
            target: target.to_owned(),
            fields: end_to_end(&head.headers, is_dropped),
            body,
        }
    }

    /// The same outcall under [`Feature::FaithfulOutcalls`]. A client that has followed a redirect may
    /// name the app's URL as `Referer`, of which only the path is the same on all replicas.
    #[must_use]
    pub fn faithful(&self) -> Self {
        let mut fields = self.fields.clone();
        for (_, value) in fields.iter_mut().filter(|it| it.0 == "referer") {
            if let Some(rest) = value.strip_prefix(b"http://127.0.") {
                *value = rest.iter().copied().skip_while(|it| *it != b'/').collect();
            }
        }
        fields.push((FAITHFUL_FIELD.to_owned(), b"2".to_vec()));
        fields.sort_by(|one, other| one.0.cmp(&other.0));
        Self {
            fields,
            ..self.clone()
        }
    }

    /// Whether it is the result of [`Self::faithful`].
    pub fn is_faithful(&self) -> bool {
        self.values(FAITHFUL_FIELD).next().is_some()
    }

    /// What a record names it by.
    pub fn digest(&self) -> Digest {
        Digest::tagged("byzantine-outcall/v1", &[&encode(self)])
    }

    /// The first part in which two differ. It has no value of either, which may be a secret.
    pub fn difference(&self, other: &Self) -> Option<String> {
        let mut names = self.fields.iter().chain(&other.fields).map(|it| &it.0);
        let field = names.find(|name| !self.values(name).eq(other.values(name)));
        let part = match field {
            _ if self.upstream != other.upstream => "the upstream",
            _ if self.method != other.method => "the method",
            _ if self.target != other.target => "the path or query",
            Some(name) => {
                let name: String = name.chars().take(64).collect();
                return Some(format!("the field `{}`", name.escape_default()));
            }
            None if self.body != other.body => "the body",
            None => return None,
        };
        Some(part.to_owned())
    }

    fn values<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a [u8]> {
        let named = self.fields.iter().filter(move |it| it.0 == name);
        named.map(|it| &it.1[..])
    }
}

impl OutcallResponse {
    /// The canonical form of an upstream's response.
    ///
    /// # Errors
    /// [`OutcallFailure::Oversized`], or [`OutcallFailure::Broken`] for a status that is not final.
    pub fn new(status: u16, headers: &HeaderMap, body: Bytes) -> Result<Self, OutcallFailure> {
        let fields = end_to_end(headers, |name| name == "content-length");
        if body.len() > OUTCALL_BODY_BYTES || encode(&fields).len() > OUTCALL_HEAD_BYTES {
            return Err(OutcallFailure::Oversized);
        }
        let response = Self {
            status,
            fields,
            body,
        };
        let is_valid = response.is_valid();
        is_valid.then_some(response).ok_or(OutcallFailure::Broken)
    }

    /// A response without content, such as that to HEAD, with the length that its upstream has stated.
    #[must_use]
    pub fn stating(mut self, length: u64) -> Self {
        let field = ("content-length".to_owned(), length.to_string().into());
        self.fields.push(field);
        self.fields.sort_by(|one, other| one.0.cmp(&other.0));
        self
    }

    /// What takes the place of a redirect that the app could only follow without the relay.
    pub fn redirected(location: &HeaderValue) -> Self {
        let detail = "The upstream has redirected the call to a URL that is not below its own.";
        let mut response = Self::problem(504, detail);
        let field = (LOCATION_FIELD.to_owned(), location.as_bytes().to_vec());
        response.fields.push(field);
        // The call has run, and a retry would end the same way.
        let refusals = SHOULD_RETRY_FIELDS.map(|it| (it.to_owned(), b"false".to_vec()));
        response.fields.extend(refusals);
        response
    }

    /// The outcome of an outcall for which the log has no usable record.
    pub fn unrecorded() -> Self {
        Self::problem(504, "No response was recorded. The call may have run.")
    }

    /// The response to a call outside a calling request.
    pub fn not_calling() -> Self {
        let detail = "The app can call other services only while it handles a POST, PUT, PATCH or \
                      DELETE at one of spec.outbound.paths. Nothing was sent.";
        Self::problem(503, detail)
    }

    /// The response to a call whose body is too long.
    pub fn too_large() -> Self {
        Self::problem(413, "The body is larger than 1 MiB. Nothing was sent.")
    }

    /// What the app gets for the body of a record, and how that counts.
    pub fn of_record(body: &[u8]) -> (Self, OutcallOutcome) {
        use {OutcallFailure as Failure, OutcallOutcome as Outcome};
        let failure = match borsh::from_slice::<Recorded>(body) {
            Ok(Ok(response)) if response.is_valid() => {
                let is_redirect = response.fields.iter().any(|it| it.0 == LOCATION_FIELD);
                let outcome = match response.status {
                    504 if is_redirect => Outcome::Redirected,
                    _ => Outcome::Responded,
                };
                return (response, outcome);
            }
            Ok(Err(failure)) => failure,
            _ => Failure::Broken,
        };
        let (outcome, detail) = match failure {
            Failure::Unreachable => (Outcome::Unreachable, "The upstream is unreachable."),
            Failure::TimedOut => (Outcome::TimedOut, "The upstream did not respond in time."),
            Failure::Broken => (Outcome::Broken, "The upstream's response is unusable."),
            Failure::Oversized => (Outcome::Oversized, "The upstream's response is too large."),
            Failure::Withheld => (Outcome::Withheld, "The response contains the credential."),
            Failure::Unconfigured => (Outcome::Unconfigured, "The relay cannot use the upstream."),
        };
        (Self::problem(504, detail), outcome)
    }

    /// The message after [`RESPONSE_START`], for a request with this method.
    pub fn rest(&self, method: &str) -> Vec<u8> {
        let reason = StatusCode::from_u16(self.status).ok();
        let reason = reason.and_then(|it| it.canonical_reason()).unwrap_or("");
        let mut bytes = format!("{} {reason}\r\n", self.status).into_bytes();
        let has_content = method != "HEAD" && !matches!(self.status, 204 | 304);
        for (name, value) in &self.fields {
            if name != "content-length" || !has_content {
                bytes.extend([name.as_bytes(), b": ", value, b"\r\n"].concat());
            }
        }
        if has_content {
            bytes.extend(format!("content-length: {}\r\n", self.body.len()).into_bytes());
        }
        bytes.extend(b"connection: close\r\n\r\n");
        bytes.extend(self.body.iter().filter(|_| has_content));
        bytes
    }

    /// `detail` needs no escaping in JSON.
    fn problem(status: u16, detail: &str) -> Self {
        let kind = ("content-type".into(), b"application/problem+json".into());
        // Stripe's SDK for Node.js takes JSON without this member for a success, whatever the status.
        let error = format!(r#""error":{{"type":"api_error","message":"{detail}"}}"#);
        let body = format!(
            r#"{{"status":{status},"title":"Outcall failed","detail":"{detail}",{error}}}"#
        );
        Self {
            status,
            fields: vec![kind],
            body: body.into(),
        }
    }

    /// Whether it is one final response, whatever a relay has signed.
    fn is_valid(&self) -> bool {
        let is_field = |(name, value): &(String, Vec<u8>)| {
            HeaderName::from_lowercase(name.as_bytes()).is_ok()
                && HeaderValue::from_bytes(value).is_ok()
                && !is_hop_by_hop(name)
                && (name != "content-length" || self.body.is_empty())
        };
        (200..1000).contains(&self.status) && self.fields.iter().all(is_field)
    }
}

/// The fields that are not meant for one connection. Those with one name keep their order.
fn end_to_end(headers: &HeaderMap, is_dropped: impl Fn(&str) -> bool) -> Fields {
    let options = headers.get_all(http::header::CONNECTION).iter();
    let options = options.filter_map(|it| it.to_str().ok());
    let options: Vec<_> = options.flat_map(|it| it.split(',')).collect();
    let is_option = |name: &str| {
        options
            .iter()
            .any(|it| it.trim().eq_ignore_ascii_case(name))
    };
    let all = headers.iter().map(|(name, value)| (name.as_str(), value));
    let kept = all.filter(|(it, _)| !is_hop_by_hop(it) && !is_option(it) && !is_dropped(it));
    let mut fields: Fields = kept
        .map(|(name, value)| (name.to_owned(), value.as_bytes().to_vec()))
        .collect();
    fields.sort_by(|one, other| one.0.cmp(&other.0));
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(fields: &[(&str, &str)], body: &'static str) -> OutcallRequest {
        let mut builder = http::Request::post("/v1/payments?expand=1");
        for (name, value) in fields {
            builder = builder.header(*name, *value);
        }
        let (head, ()) = builder.body(()).unwrap().into_parts();
        OutcallRequest::new("payments", &head, body.into())
    }

    fn paid() -> Recorded {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("x-b", "1"),
            ("content-length", "2"),
            ("a", "2"),
            ("x-b", "0"),
        ] {
            headers.append(name, HeaderValue::from_static(value));
        }
        OutcallResponse::new(201, &headers, "{}".into())
    }

    fn shown(recorded: &[u8], method: &str) -> String {
        String::from_utf8(OutcallResponse::of_record(recorded).0.rest(method)).unwrap()
    }

    #[test]
    fn what_depends_on_the_replica_is_no_part_of_an_outcall() {
        let plain = request(&[("a", "1"), ("Idempotency-Key", "7")], "{}");
        let noisy = [
            ("idempotency-key", "7"),
            ("host", "127.0.0.1:4"),
            ("connection", "keep-alive, X-Own"),
            ("x-own", "1"),
            ("x-stainless-retry-count", "1"),
            ("a", "1"),
        ];
        assert_eq!(request(&noisy, "{}"), plain);
        let other = request(&[("a", "1"), ("idempotency-key", "8")], "{}");
        assert_eq!(
            plain.difference(&other).unwrap(),
            "the field `idempotency-key`"
        );
        assert_ne!(plain.digest(), other.digest());
    }

    #[test]
    fn the_format_is_pinned() {
        use OutcallFailure::{Broken, Oversized, TimedOut, Unconfigured, Unreachable, Withheld};
        let failures = [
            Unreachable,
            TimedOut,
            Broken,
            Oversized,
            Withheld,
            Unconfigured,
        ];
        let mut lines = vec![
            request(&[("a", "1")], "{}").digest().to_string(),
            format!("{DROPPED:?} {DROPPED_PREFIXES:?}"),
            format!("{:?}", shown(&encode(&paid()), "HEAD")),
        ];
        let mut faithful = request(&[("referer", "http://127.0.0.2:4/a?b")], "{}").faithful();
        assert_eq!(faithful.fields[1], ("referer".to_owned(), b"/a?b".to_vec()));
        faithful.fields.pop();
        assert_eq!(
            faithful.fields,
            [(FAITHFUL_FIELD.to_owned(), b"2".to_vec())]
        );
        for recorded in failures.map(Err).into_iter().chain([paid()]) {
            let bytes = encode(&recorded);
            lines.push(format!(
                "{} {:?}",
                hex::encode(&bytes),
                shown(&bytes, "POST")
            ));
        }
        let own = [
            OutcallResponse::unrecorded(),
            OutcallResponse::not_calling(),
            OutcallResponse::too_large(),
        ];
        lines.extend(own.map(|it| format!("{:?}", String::from_utf8(it.rest("POST")).unwrap())));
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/golden/certified-outcalls.txt"
        );
        let text = lines.join("\n") + "\n";
        if std::env::var_os("BYZANTINE_REWRITE").is_some() {
            std::fs::write(path, &text).unwrap();
        }
        assert_eq!(text, std::fs::read_to_string(path).unwrap());
    }

    #[test]
    fn every_record_gives_the_app_exactly_one_response() {
        for seed in 0..5000 {
            let (mut random, mut bytes) = (fastrand::Rng::with_seed(seed), encode(&paid()));
            let at = random.usize(..bytes.len());
            match random.u8(..4) {
                0 => bytes.truncate(at),
                1 => bytes[at] = b'\n',
                _ => bytes[at] = random.u8(..),
            }
            let (response, _) = OutcallResponse::of_record(&bytes);
            let message = [RESPONSE_START, &response.rest("POST")].concat();
            let mut fields = [httparse::EMPTY_HEADER; 16];
            let head = httparse::Response::new(&mut fields).parse(&message);
            let content = &message[head.unwrap().unwrap()..];
            assert!(
                content == response.body || [204, 304].contains(&response.status),
                "{seed}"
            );
        }
    }
}
