//! Requests and responses from a seed.

use std::net::SocketAddr;

use byzantine_harness::message::Message;
use fastrand::Rng;

const METHODS: &str =
    "GET GET HEAD POST POST PUT PATCH DELETE OPTIONS PROPFIND MKCOL REPORT QUERY M-SEARCH";

/// Fields that browsers, SDKs and proxies send, whether or not they are documented as removed.
const REQUEST_FIELDS: &str = "Accept Accept-Charset Accept-Encoding Accept-Language Authorization \
    Baggage Byzantine-Ordinal Cache-Control CF-Ray Content-Disposition Content-Encoding \
    Content-Language Content-MD5 Content-Range Content-Type Cookie Cookie Date Depth Destination \
    DNT Forwarded From If-Match If-Modified-Since If-None-Match If-Range Last-Event-ID \
    Max-Forwards Mcp-Session-Id Pragma Prefer Priority Proxy-Authorization Range Referer \
    Sec-CH-UA Sentry-Trace Signature TE Traceparent Upgrade-Insecure-Requests User-Agent Via \
    X-Amz-Date X-API-Key X-CSRFToken X-Envoy-Attempt-Count X-Forwarded-For X-Real-IP \
    X-Request-Id X-Requested-With X-Scheme X-Stainless-Lang X-Stainless-Retry-Count x_role";

const RESPONSE_FIELDS: &str = "Accept-Ranges Access-Control-Allow-Origin Age Allow Alt-Svc \
    Byzantine-Proof Cache-Control Content-Disposition Content-Language Content-Location \
    Content-Range Content-Security-Policy Content-Type Date DAV ETag Expires Keep-Alive \
    Last-Modified Link Location Mcp-Session-Id Pragma Refresh Retry-After Server Server-Timing \
    Set-Cookie Set-Cookie Strict-Transport-Security Vary Via WWW-Authenticate X-Frame-Options \
    X-Powered-By X-Request-Id X-Runtime";

const SEGMENTS: &str =
    "a index.html ... .hidden %2F %20 %C3%BC %zz a;b=c a:b @scope ~ + * ( ' [1] | ^ {x} \"";

/// One case: what the client sends, and what the app responds.
pub(super) struct Exchange {
    pub(super) request: Message,
    pub(super) response: Message,
    /// The gateway's status, and words from the documented reason, if it must refuse the request.
    pub(super) refusal: Option<(u16, &'static str)>,
}

impl Exchange {
    pub(super) fn generate(case: u64, to: SocketAddr) -> Self {
        let random = &mut Rng::with_seed(case);
        let (method, target) = (word(random, METHODS), target(random));
        let (method, target, refusal) = match random.u8(..100) {
            0 => ("TRACE", target, Some((501, "`TRACE`"))),
            1 => (method, "/a/../b".to_owned(), Some((400, "`..`"))),
            2 => (method, "/a/%2e/b".to_owned(), Some((400, "`.`"))),
            _ if target.starts_with("//") => (method, target, Some((400, "`//`"))),
            _ => (method, target, None),
        };
        let mut request = Message::request(method, &target, to).with("X-Case", case.to_string());
        if random.bool() {
            let quote = if random.bool() { "\"" } else { "" };
            request = request.with("Idempotency-Key", format!("{quote}case:{case}=={quote}"));
        }
        request
            .fields
            .extend(fields(random, REQUEST_FIELDS, 40_000));
        request.body = body(random);
        if !request.body.is_empty() || random.bool() {
            let length = request.body.len().to_string();
            request = request.with("Content-Length", length);
        }
        Self {
            response: response(random, method),
            request,
            refusal,
        }
    }
}

fn response(random: &mut Rng, method: &str) -> Message {
    let status = match random.u8(..3) {
        // A 407 is documented as unusable.
        0 => Some(random.u16(200..600))
            .filter(|it| *it != 407)
            .unwrap_or(406),
        _ => word(
            random,
            "200 200 201 204 206 301 304 307 401 404 500 502 503",
        )
        .parse()
        .expect("it is a number"),
    };
    let mut response = Message {
        line: format!("HTTP/1.1 {status} Reason"),
        fields: fields(random, RESPONSE_FIELDS, 18_000),
        body: Vec::new(),
    };
    if !matches!(status, 204 | 304) {
        let body = body(random);
        // Without a length, the end of the connection ends the body.
        if random.u8(..4) > 0 {
            response = response.with("Content-Length", body.len().to_string());
        }
        response.body = if method == "HEAD" { Vec::new() } else { body };
    }
    response.with("Connection", "close")
}

fn target(random: &mut Rng) -> String {
    let segment = |random: &mut Rng| {
        if random.u8(..24) == 0 {
            ""
        } else {
            word(random, SEGMENTS)
        }
    };
    let path: Vec<_> = (0..random.u8(1..5)).map(|_| segment(random)).collect();
    let query = match random.u8(..10) {
        0 => "?".to_owned(),
        1 => "?a=1&a=2&b=%00/../?[]={}|".to_owned(),
        2 => format!("?q={}", "x".repeat(random.usize(..20_000))),
        _ => String::new(),
    };
    format!("/{}{query}", path.join("/"))
}

/// A few ordinary fields; now and then very many, or one of up to `longest` bytes.
fn fields(random: &mut Rng, names: &'static str, longest: usize) -> Vec<(String, Vec<u8>)> {
    let mut fields = Vec::new();
    for _ in 0..random.u8(..10) {
        let length = random.usize(..40);
        fields.push((word(random, names).to_owned(), value(random, length)));
    }
    match random.u8(..10) {
        0 => fields.extend((0..random.u16(100..1000)).map(|it| (format!("X-{it}"), b"1".to_vec()))),
        1 => {
            let length = random.usize(4000..longest);
            fields.push((word(random, names).to_owned(), value(random, length)));
        }
        _ => {}
    }
    fields
}

/// Any bytes that RFC 9110 §5.5 allows.
fn value(random: &mut Rng, length: usize) -> Vec<u8> {
    let highest = if random.u8(..4) == 0 { 255 } else { 126 };
    let bytes = (0..length).map(|_| random.u8(32..=highest));
    let bytes: Vec<_> = bytes
        .map(|byte| if byte == 127 { b'\t' } else { byte })
        .collect();
    bytes.trim_ascii().to_vec()
}

fn body(random: &mut Rng) -> Vec<u8> {
    let length = word(random, "0 0 0 1 100 4097 8192 8193 70000")
        .parse()
        .expect("it is a number");
    let mut body = vec![0; length];
    random.fill(&mut body);
    body
}

fn word(random: &mut Rng, words: &'static str) -> &'static str {
    let words: Vec<_> = words.split(' ').collect();
    words[random.usize(..words.len())]
}
