//! From the app's response to the canonical one that replicas certify (proof format §6).
//!
//! Every function here is deterministic: the same response gives the same bytes on every
//! replica. What cannot be certified becomes a certified problem that says why.

mod compact;
mod fields;
#[cfg(test)]
mod golden_v2;
#[cfg(test)]
mod golden_v4;
#[cfg(test)]
mod golden_v8;
mod verdict;

use std::collections::BTreeSet;

use bytes::Bytes;
use byzantine_behavior::Feature;
pub use byzantine_consensus::Place;
use byzantine_consensus::limits::KEY_BYTES;
use byzantine_consensus::{Answer, Blob, Body, Request, Sequence};
use byzantine_proof::{
    Digest, FieldBlock, LeafKind, RequestBase, RequestFields, ResponseLeaf, ServiceName,
    decode_content,
};
use fields::ResponseFields;
pub use fields::state as stated_digest;
use http::{HeaderMap, StatusCode, header};

use crate::config::limits::FIELD_OVERHEAD;
use crate::message::git_packets::{GitPackets, GitRequest};
use crate::message::problem::{PROBLEM_MEDIA_TYPE, Problem, ProblemKind};
use crate::message::request::{RequestRules, is_safe};

/// What the app sent back.
#[derive(Debug, Clone)]
pub struct AppResponse {
    /// The final status.
    pub status: StatusCode,
    /// The header fields as received.
    pub headers: HeaderMap,
    /// What was received of the body.
    pub body: AppBody,
}

/// The body of the app's response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AppBody {
    /// All of it.
    Whole(Bytes),
    /// It exceeds the service's limit.
    TooLarge,
}

/// A response as the executor received it.
#[derive(Debug)]
pub struct Received {
    /// The app's status, header fields and body, before they are made canonical.
    pub response: AppResponse,
    /// Takes the place of the response's body.
    pub spooled: Option<Spooled>,
}

impl Received {
    /// What its head takes of memory, with the fields that will not be certified.
    pub fn head_bytes(&self) -> usize {
        let fields = self.response.headers.iter();
        let lengths = fields.map(|(name, value)| name.as_str().len() + value.len());
        lengths.map(|length| length + FIELD_OVERHEAD).sum()
    }
}

/// A body that was streamed, and whose content codings were undone on the way.
#[derive(Debug)]
pub enum Spooled {
    /// The decoded bytes of the body.
    Content(Body),
    /// It is malformed, has an unknown coding, or decodes to more than the service's limit.
    Undecodable,
}

/// Builds answers; equal on all replicas of a service.
#[derive(Debug, Clone)]
pub struct Responder {
    service: ServiceName,
    rules: RequestRules,
    dropped: BTreeSet<String>,
    /// Up to this sequence, the same bytes from a client could make another request than now.
    earlier_identities: Sequence,
}

/// An answer before it has a leaf.
struct Draft {
    kind: LeafKind,
    status: StatusCode,
    fields: FieldBlock,
    content: Body,
    state: Option<Digest>,
}

impl Responder {
    /// `dropped`: `spec.http.dropResponseHeaders`.
    pub fn new<'a>(
        service: ServiceName,
        rules: RequestRules,
        dropped: impl IntoIterator<Item = &'a str>,
    ) -> Self {
        let dropped = dropped.into_iter().map(str::to_ascii_lowercase).collect();
        Self {
            service,
            rules,
            dropped,
            earlier_identities: Sequence(0),
        }
    }

    /// Notes the last change of the settings that decide which bytes of a request are ordered.
    pub(super) const fn set_earlier_identities(&mut self, sequence: Sequence) {
        self.earlier_identities = sequence;
    }

    /// The signature base of a request, if a correct gateway could have had it ordered; if not, the
    /// certified answer that takes the place of an app call.
    ///
    /// # Errors
    /// That answer.
    pub fn admit(&self, place: Place, request: &Request) -> Result<RequestBase, Box<Answer>> {
        let refusal = |problem| Box::new(self.problem(place, request, LeafKind::App, &problem));
        self.rules.check(request).map_err(refusal)
    }

    /// The answer that the app's response makes.
    pub fn answer(&self, place: Place, request: &Request, response: AppResponse) -> Answer {
        let received = Received {
            response,
            spooled: None,
        };
        self.answer_admitted(place, request, &self.base(request), received)
    }

    /// The content codings of a response that must be undone.
    pub fn codings(&self, headers: &HeaderMap) -> Option<String> {
        let coded = headers.contains_key(header::CONTENT_ENCODING);
        coded.then(|| ResponseFields::select(headers, &self.dropped).codings())?
    }

    /// The answer for the app's response, given the base that [`Responder::admit`] returned.
    pub fn answer_admitted(
        &self,
        place: Place,
        request: &Request,
        base: &RequestBase,
        response: Received,
    ) -> Answer {
        match self.draft(request, &base.fields, response) {
            Ok(draft) => self.seal(place, request, base, draft),
            Err(problem) => self.problem(place, request, LeafKind::App, &problem),
        }
    }

    /// The answer when what the app sent back is no HTTP response.
    pub fn unreadable(&self, place: Place, request: &Request) -> Answer {
        let problem = unusable("It is not valid HTTP, or its header section exceeds the limits.");
        self.problem(place, request, LeafKind::App, &problem)
    }

    /// The 502 when the app closed the connection before its response was complete, and went on
    /// running.
    pub fn dropped(&self, place: Place, request: &Request) -> Answer {
        let detail = "The application closed the connection without a complete response and kept \
                      running, as servers do when a handler throws an exception.";
        let problem = Problem::new(ProblemKind::NoResponse, detail);
        self.problem(place, request, LeafKind::App, &problem)
    }

    /// The 405 when the app responded to a GET with an event stream of unknown length.
    pub fn event_stream(&self, place: Place, request: &Request) -> Answer {
        let detail = "The application responded with text/event-stream. Only complete responses \
                      are certified, and all other requests would wait for the stream to end.";
        let problem = Problem::new(ProblemKind::EventStream, detail);
        self.problem(place, request, LeafKind::App, &problem)
    }

    /// The rules for the requests whose responses this responder makes canonical.
    pub const fn rules(&self) -> &RequestRules {
        &self.rules
    }

    /// Rule 11: the 422 for a request whose key belongs to the call at another place. From version 4
    /// on, it verifies for no request if that call may have come from the same bytes.
    pub fn reused(
        &self,
        place: Place,
        request: &Request,
        (sequence, index): (Sequence, u32),
    ) -> Answer {
        let detail = format!(
            "An earlier request with this key (sequence {sequence}, index {index}) differs from \
             this one in method, target, header fields or body, so this one was not executed."
        );
        let problem = Problem::new(ProblemKind::KeyReused, detail);
        let differs = sequence > self.earlier_identities && self.rules.is_covered(request);
        let base = if differs || !self.rules.has(Feature::TrueRefusals) {
            self.base(request)
        } else {
            unverifiable(request)
        };
        self.problem_with(place, request, &base, LeafKind::Reused, &problem)
    }

    /// Rule 11: the 408 for a request whose key has ended. A read is not remembered up to its end,
    /// so it may have run.
    pub fn late(&self, place: Place, request: &Request) -> Answer {
        let detail = if is_safe(&request.method) {
            "The end that the key names has passed: this request will not run."
        } else {
            "The end that the key names has passed: this request has not run and never will."
        };
        let problem = Problem::new(ProblemKind::KeyEnded, detail);
        self.problem(place, request, LeafKind::Late, &problem)
    }

    fn problem(&self, place: Place, request: &Request, kind: LeafKind, why: &Problem) -> Answer {
        self.problem_with(place, request, &self.base(request), kind, why)
    }

    fn problem_with(
        &self,
        place: Place,
        request: &Request,
        base: &RequestBase,
        kind: LeafKind,
        why: &Problem,
    ) -> Answer {
        let (status, json) = (why.kind.status(), why.to_json());
        let fixed = [
            (header::CACHE_CONTROL.as_str(), &b"no-store"[..]),
            (header::CONTENT_TYPE.as_str(), PROBLEM_MEDIA_TYPE.as_bytes()),
        ];
        // A 405 must name a method (RFC 9110 §15.5.6); a stream in response to POST has an end.
        let allow = (status == StatusCode::METHOD_NOT_ALLOWED).then_some(("allow", &b"POST"[..]));
        let build = |of_request: &RequestFields| {
            fields::block(
                of_request,
                fixed.into_iter().chain(allow),
                self.rules.behavior(),
            )
        };
        let block = build(&base.fields).or_else(|_| build(&RequestFields::default()));
        let head = request.method == "HEAD";
        let draft = Draft {
            kind,
            status,
            fields: block.expect("two short fields and no request fields make a block"),
            content: Body::Inline(if head { Bytes::new() } else { json }),
            state: None,
        };
        self.seal(place, request, base, draft)
    }

    /// The signature base. Only a faulty gateway has a request without one ordered.
    fn base(&self, request: &Request) -> RequestBase {
        let base = self.rules.check(request);
        base.unwrap_or_else(|_| unverifiable(request))
    }

    fn draft(
        &self,
        request: &Request,
        request_fields: &RequestFields,
        Received { response, spooled }: Received,
    ) -> Result<Draft, Problem> {
        let status = response.status;
        // Only a proxy may send a 407, and `fetch` hides one from its caller.
        let is_for_proxies = status == StatusCode::PROXY_AUTHENTICATION_REQUIRED
            && self.rules.has(Feature::RepairedResponses);
        if !(200..=999).contains(&status.as_u16()) || is_for_proxies {
            return Err(unusable(&format!("It has the status {}.", status.as_u16())));
        }
        let bodiless = request.method == "HEAD" || matches!(status.as_u16(), 204 | 304);
        if !bodiless && self.rules.has(Feature::RepairedResponses) {
            check_transfer_codings(&response.headers)?;
        }
        let mut fields = ResponseFields::select(&response.headers, &self.dropped);
        if request.method == "HEAD" && self.rules.has(Feature::LengthWithoutBody) {
            fields.keep_length(&response.headers, &self.dropped);
        }
        let limit = self.rules.max_body_bytes();
        let body = whole(response.body, limit)?;
        let body = if bodiless { Bytes::new() } else { body };
        let codings = fields.codings();
        let git = git_request(&self.rules, request);
        let packets = GitPackets::of(git, &response.headers, self.rules.behavior());
        if codings.is_some() {
            fields.forget_coding();
        }
        // Whether the packets change depends on this replica's speed, so the fields must not.
        if packets.is_some() && self.rules.has(Feature::TrueDigests) {
            fields.forget_content();
        }
        let content = match (codings, spooled.filter(|_| !bodiless)) {
            (Some(_), _) if status == StatusCode::PARTIAL_CONTENT => {
                return Err(unusable(
                    "It is a part (206) of compressed content, which cannot be decoded.",
                ));
            }
            (_, Some(Spooled::Content(content))) => content,
            (codings, Some(Spooled::Undecodable)) => {
                return Err(undecodable(&codings.unwrap_or_default(), limit));
            }
            (Some(codings), None) => Body::Inline(decoded(&codings, &body, limit)?),
            (None, None) => match packets {
                Some(packets) => Body::Inline(packets.finish(&body).into()),
                None => Body::Inline(body),
            },
        };
        let state = fields.take_state();
        fields.forbid_caching_by_default();
        let fields = fields.block(request_fields, self.rules.behavior())?;
        let fields = compact::compact(fields, request, &self.rules);
        Ok(Draft {
            kind: LeafKind::App,
            status,
            fields,
            content,
            state,
        })
    }

    fn seal(&self, place: Place, request: &Request, base: &RequestBase, draft: Draft) -> Answer {
        let valid_key = self.rules.has(Feature::WideLimits) || request.key.len() <= KEY_BYTES;
        let signer = self.rules.signatures().signer_key_hash(request);
        let key = signer.or_else(|| request.key_hash().filter(|_| valid_key));
        let (name, content) = match draft.content {
            Body::Inline(bytes) => (Blob::of(&bytes), bytes),
            Body::Blob(blob) => (blob, Bytes::new()),
        };
        let leaf = ResponseLeaf {
            service: self.service.clone(),
            sequence: place.sequence.0,
            index: place.index,
            time_ms: place.time.0,
            kind: draft.kind,
            key: key.unwrap_or_else(|| Digest::of(request.key.as_bytes())),
            id: request.identity().0,
            until_ms: place.until.0,
            request: base.digest,
            status: draft.status.as_u16(),
            fields: draft.fields.digest(),
            content_length: name.length,
            content: name.digest,
            state: draft.state,
        };
        Answer {
            leaf: Bytes::from(leaf.to_text()),
            fields: Bytes::from(draft.fields.to_text()),
            content,
        }
    }
}

fn git_request(rules: &RequestRules, request: &Request) -> Option<GitRequest> {
    let mut fields = rules.app_fields(request);
    let media_type = fields.find(|(name, _)| name == header::CONTENT_TYPE.as_str());
    GitRequest::of(&request.method, media_type.map(|(_, value)| &value[..]))
}

/// Names a request by its ordered bytes, which no verifier computes.
fn unverifiable(request: &Request) -> RequestBase {
    RequestBase {
        text: String::new(),
        digest: Digest::of(&request.encode()),
        fields: RequestFields::default(),
    }
}

/// Refuses a body that is not the content yet, because only a final `chunked` is undone.
fn check_transfer_codings(headers: &HeaderMap) -> Result<(), Problem> {
    let lines = headers.get_all(header::TRANSFER_ENCODING).iter();
    let lines: Vec<_> = lines
        .map(|it| String::from_utf8_lossy(it.as_bytes()))
        .collect();
    let named = lines.join(",").to_ascii_lowercase();
    let before = named.strip_suffix("chunked").unwrap_or(&named);
    if (before.split(',')).all(|it| matches!(it.trim(), "" | "identity")) {
        return Ok(());
    }
    let shown: String = named.escape_default().take(100).collect();
    Err(unusable(&format!(
        "It has the transfer coding `{shown}`; only `chunked` is decoded."
    )))
}

fn whole(body: AppBody, limit: usize) -> Result<Bytes, Problem> {
    match body {
        AppBody::Whole(body) if body.len() <= limit => Ok(body),
        _ => Err(unusable(&format!(
            "Its body exceeds spec.http.maxBodyBytes, {limit} bytes."
        ))),
    }
}

/// The content without the codings that the app applied although it was asked for `identity`.
fn decoded(codings: &str, body: &Bytes, limit: usize) -> Result<Bytes, Problem> {
    if body.is_empty() {
        return Ok(Bytes::new());
    }
    let content = decode_content(codings, body, limit as u64).map(Bytes::from);
    content.ok_or_else(|| undecodable(codings, limit))
}

fn undecodable(codings: &str, limit: usize) -> Problem {
    let codings = codings.escape_default();
    unusable(&format!(
        "It came with the content coding `{codings}` although `identity` was asked for; only \
             valid gzip and deflate data are decoded, up to {limit} bytes."
    ))
}

/// A certified 502 saying why the app's response is none.
fn unusable(why: &str) -> Problem {
    let detail =
        format!("The application executed the request, but its response is unusable. {why}");
    Problem::new(ProblemKind::UnusableAnswer, detail)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use byzantine_consensus::Body;
    use byzantine_consensus::UnixMillis;
    use flate2::Compression;
    use flate2::write::{DeflateEncoder, GzEncoder, ZlibEncoder};
    use http::HeaderValue;

    use super::*;

    const PLACE: Place = Place {
        sequence: Sequence(7),
        index: 1,
        time: UnixMillis(1000),
        until: UnixMillis(9000),
    };

    fn responder() -> Responder {
        let rules = RequestRules::new(byzantine_proof::FieldNames::default(), 1000);
        Responder::new(ServiceName::parse("a.b.c").unwrap(), rules, ["X-Pod"])
    }

    fn request(method: &str) -> Request {
        Request {
            method: method.into(),
            target: "/a".into(),
            headers: vec![("content-type".into(), b"text/plain".to_vec())],
            body: Body::of(Bytes::new()),
            key: "k".into(),
        }
    }

    fn response(
        status: u16,
        headers: &[(&'static str, &'static [u8])],
        body: &[u8],
    ) -> AppResponse {
        let field = |(name, value): &(&'static str, &'static [u8])| {
            (
                http::HeaderName::from_static(name),
                HeaderValue::from_bytes(value).unwrap(),
            )
        };
        AppResponse {
            status: StatusCode::from_u16(status).unwrap(),
            headers: headers.iter().map(field).collect(),
            body: AppBody::Whole(Bytes::copy_from_slice(body)),
        }
    }

    fn answer(method: &str, response: AppResponse) -> (ResponseLeaf, FieldBlock, Bytes) {
        let answer = responder().answer(PLACE, &request(method), response);
        let leaf = ResponseLeaf::parse(std::str::from_utf8(&answer.leaf).unwrap()).unwrap();
        let block = FieldBlock::parse(std::str::from_utf8(&answer.fields).unwrap()).unwrap();
        assert_eq!(leaf.fields, block.digest());
        assert_eq!(leaf.content, Digest::of(&answer.content));
        assert_eq!((leaf.id, leaf.until_ms), (request(method).id().0, 9000));
        (leaf, block, answer.content)
    }

    #[test]
    fn what_differs_between_replicas_is_dropped() {
        let headers: [(&str, &[u8]); 12] = [
            ("date", b"now"),
            ("server", b"x"),
            ("content-length", b"2"),
            ("x-pod", b"pod-1"),
            ("access-control-allow-service", b"*"),
            ("byzantine-proof", b"x"),
            ("traceparent", b"x"),
            ("connection", b"close, x-hop"),
            ("x-hop", b"1"),
            ("set-cookie", b"b=1"),
            ("set-cookie", b"a=1"),
            ("x-city", b"Z\xc3\xbcrich"),
        ];
        let (leaf, block, content) = answer("GET", response(200, &headers, b"hi"));
        let expected = "request-dropped grpc-previous-rpc-attempts retry-attempt x-retry-count \
            x-stainless-retry-count\n\
            cache-control: no-store\nset-cookie: b=1\nset-cookie: a=1\nx-city;bs: WsO8cmljaA==\n";
        assert!(block.to_text().ends_with(expected), "{block:?}");
        assert_eq!(
            (leaf.status, leaf.kind, &content[..]),
            (200, LeafKind::App, &b"hi"[..])
        );
        assert_eq!((leaf.sequence, leaf.index, leaf.time_ms), (7, 1, 1000));
    }

    #[test]
    fn the_apps_cache_control_stays() {
        let (_, block, _) = answer(
            "GET",
            response(200, &[("cache-control", b"max-age=1")], b""),
        );
        assert_eq!(
            block.values("cache-control").collect::<Vec<_>>(),
            [b"max-age=1"]
        );
    }

    #[test]
    fn bodiless_answers_have_no_content() {
        for (method, status) in [("HEAD", 200), ("GET", 204), ("GET", 304)] {
            let (leaf, _, content) = answer(method, response(status, &[], b"ignored"));
            assert_eq!((leaf.status, leaf.content_length), (status, 0));
            assert!(content.is_empty());
        }
        let (leaf, _, _) = answer(
            "GET",
            response(206, &[("content-range", b"bytes 0-1/9")], b"ab"),
        );
        assert_eq!((leaf.status, leaf.content_length), (206, 2));
    }

    fn compressed(write: impl FnOnce() -> std::io::Result<Vec<u8>>) -> Vec<u8> {
        write().unwrap()
    }

    fn gzip(text: &[u8]) -> Vec<u8> {
        compressed(|| {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
            encoder.write_all(text)?;
            encoder.finish()
        })
    }

    #[test]
    fn gzip_and_deflate_are_decoded() {
        let text = b"hello hello hello";
        let zlib = compressed(|| {
            let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(text)?;
            encoder.finish()
        });
        let raw = compressed(|| {
            let mut encoder = DeflateEncoder::new(Vec::new(), Compression::best());
            encoder.write_all(text)?;
            encoder.finish()
        });
        let coded: [(&[u8], Vec<u8>); 4] = [
            (b"gzip", gzip(text)),
            (b"X-GZIP", gzip(text)),
            (b"deflate", zlib),
            (b"deflate", raw),
        ];
        for (name, body) in coded {
            let name = name.to_vec();
            let mut response = response(200, &[("etag", b"\"v1\"")], &body);
            let coding = HeaderValue::from_bytes(&name).unwrap();
            response.headers.insert(header::CONTENT_ENCODING, coding);
            let (leaf, block, content) = answer("GET", response);
            assert_eq!((leaf.status, &content[..]), (200, &text[..]));
            assert_eq!(block.values("etag").collect::<Vec<_>>(), [b"W/\"v1\""]);
            assert_eq!(block.values("content-encoding").count(), 0);
        }
    }

    fn refused(response: AppResponse) -> String {
        let (leaf, block, content) = answer("GET", response);
        assert_eq!(leaf.status, 502);
        assert_eq!(
            block.values("content-type").collect::<Vec<_>>(),
            [PROBLEM_MEDIA_TYPE.as_bytes()]
        );
        let json: serde_json::Value = serde_json::from_slice(&content).unwrap();
        json["detail"].as_str().unwrap().to_owned()
    }

    #[test]
    fn what_cannot_be_certified_is_a_certified_502() {
        use byzantine_consensus::limits::EXTENDED_FIELD_BYTES;

        let coding = |name| response(200, &[("content-encoding", name)], b"x");
        assert!(refused(coding(b"br")).contains("coding"));
        assert!(refused(coding(b"gzip, gzip")).contains("coding"));
        assert!(refused(coding(b"gzip")).contains("gzip"));
        let bomb = gzip(&vec![0; 5000]);
        assert!(refused(response(200, &[("content-encoding", b"gzip")], &bomb)).contains("1000"));
        let part = response(206, &[("content-encoding", b"gzip")], &gzip(b"x"));
        assert!(refused(part).contains("206"));
        assert!(refused(response(200, &[], &[0; 1001])).contains("maxBodyBytes"));
        let mut large = response(200, &[], b"");
        large.body = AppBody::TooLarge;
        assert!(refused(large).contains("maxBodyBytes"));
        let mut long = response(200, &[], b"");
        long.headers.insert(
            "x-long",
            HeaderValue::from_bytes(&vec![b'x'; FieldBlock::MAX_BYTES]).unwrap(),
        );
        assert!(refused(long).contains(&format!("at most {EXTENDED_FIELD_BYTES} ")));
        assert!(refused(response(101, &[], b"")).contains("101"));
    }

    #[test]
    fn the_state_goes_into_the_leaf() {
        let value = format!("sha-256=:{}:", Digest::of(b"s").to_base64());
        let mut good = response(200, &[], b"");
        good.headers
            .insert("byzantine-state", HeaderValue::from_str(&value).unwrap());
        assert_eq!(answer("GET", good).0.state, Some(Digest::of(b"s")));
        let bad = response(200, &[("byzantine-state", b"sha-256=1")], b"");
        assert_eq!(answer("GET", bad).0.state, None);
    }

    #[test]
    fn a_late_request_is_promised_no_more_than_the_log_knows() {
        let [write, read] = ["POST", "GET"].map(|it| responder().late(PLACE, &request(it)));
        let leaf = ResponseLeaf::parse(std::str::from_utf8(&write.leaf).unwrap()).unwrap();
        assert_eq!(
            (leaf.kind, leaf.status, leaf.until_ms),
            (LeafKind::Late, 408, 9000)
        );
        assert!(String::from_utf8_lossy(&write.content).contains("has not run"));
        assert!(!String::from_utf8_lossy(&read.content).contains("has not run"));
    }

    #[test]
    fn a_reused_key_has_one_answer_that_names_the_first_use() {
        let reused = |method| responder().reused(PLACE, &request(method), (Sequence(3), 2));
        let answer = reused("POST");
        let leaf = ResponseLeaf::parse(std::str::from_utf8(&answer.leaf).unwrap()).unwrap();
        assert_eq!(
            (leaf.kind, leaf.status, leaf.until_ms),
            (LeafKind::Reused, 422, 9000)
        );
        assert!(String::from_utf8_lossy(&answer.content).contains("sequence 3, index 2"));
        assert_eq!(answer, reused("POST"));
        assert!(reused("HEAD").content.is_empty());
    }

    #[test]
    fn a_faulty_gateways_request_is_answered_without_the_app() {
        let mut odd = request("GET");
        assert!(responder().admit(PLACE, &odd).is_ok());
        odd.headers = vec![("byzantine-ordinal".into(), b"1".to_vec())];
        let answer = responder().admit(PLACE, &odd).unwrap_err();
        let leaf = ResponseLeaf::parse(std::str::from_utf8(&answer.leaf).unwrap()).unwrap();
        assert_eq!(leaf.status, 400);
    }
}
