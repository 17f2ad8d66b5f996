//! The bytes of an ordinary call: a request that is written at once, and a short response in the most
//! usual form of HTTP/1.1.
//!
//! This decides nothing about any other response. The HTTP library reads those from their first byte,
//! and it makes the same of every response that is taken here.

use std::io::Write as _;
use std::mem::MaybeUninit;

use bytes::Bytes;
use byzantine_base::message::response::{AppBody, AppResponse};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

/// The longest plain response, with its head. The HTTP library's first read takes as much.
pub(crate) const RESPONSE_BYTES: usize = 8 << 10;

/// The most header fields of a plain response.
const FIELDS: usize = 64;

/// A request's head as the HTTP library writes it, without what depends on the connection.
pub(crate) struct Head {
    bytes: Vec<u8>,
    /// Where the fields of the request end, and its framing begins.
    framing: usize,
}

impl Head {
    /// For a request in origin form, with a body of `length` bytes and no framing of its own.
    pub(crate) fn of<B>(request: &http::Request<B>, length: usize) -> Self {
        let mut bytes = Vec::with_capacity(512);
        // Writing to memory cannot fail.
        let _ = write!(bytes, "{} {} HTTP/1.1\r\n", request.method(), request.uri());
        for (name, value) in request.headers() {
            for part in [name.as_ref(), &b": "[..], value.as_bytes(), b"\r\n"] {
                bytes.extend_from_slice(part);
            }
        }
        let framing = bytes.len();
        if length > 0 {
            let _ = write!(bytes, "content-length: {length}\r\n");
        }
        bytes.extend_from_slice(b"\r\n");
        Self { bytes, framing }
    }

    /// Its bytes, with a field that asks the app to close the connection if `closes`.
    pub(crate) fn parts(&self, closes: bool) -> [&[u8]; 3] {
        let (fields, framing) = self.bytes.split_at(self.framing);
        let close: &[u8] = if closes {
            b"connection: close\r\n"
        } else {
            b""
        };
        [fields, close, framing]
    }
}

/// Why some bytes are no plain response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NotPlain {
    /// They may become one.
    Incomplete,
    /// More bytes follow its end.
    Surplus,
    Unusual,
}

/// A plain response.
#[derive(Debug)]
pub(crate) struct Plain {
    pub(crate) response: AppResponse,
    /// Whether the connection may carry another request.
    pub(crate) is_open: bool,
}

impl Plain {
    pub(crate) fn body_bytes(&self) -> usize {
        match &self.response.body {
            AppBody::Whole(body) => body.len(),
            AppBody::TooLarge => usize::MAX,
        }
    }
}

/// What the fields of a response say about its body and its connection.
#[derive(Default)]
struct Framing {
    length: Option<usize>,
    is_chunked: bool,
    closes: Option<bool>,
}

/// Reads all of `bytes` as the response to a request, which is a HEAD if `is_head`.
pub(crate) fn response(bytes: &[u8], is_head: bool) -> Result<Plain, NotPlain> {
    let (mut head, mut fields) = (
        httparse::Response::new(&mut []),
        [MaybeUninit::uninit(); FIELDS],
    );
    let parser = httparse::ParserConfig::default();
    let start = match parser.parse_response_with_uninit_headers(&mut head, bytes, &mut fields) {
        Ok(httparse::Status::Complete(start)) if head.version == Some(1) => start,
        Ok(httparse::Status::Partial) => return Err(NotPlain::Incomplete),
        _ => return Err(NotPlain::Unusual),
    };
    let status = head.code.filter(|code| *code >= 200);
    let status = status.and_then(|code| StatusCode::from_u16(code).ok());
    let (status, framing) = status.zip(framing(head.headers)).ok_or(NotPlain::Unusual)?;
    let is_bodiless = is_head || matches!(status.as_u16(), 204 | 304);
    let length = if is_bodiless { Some(0) } else { framing.length };
    let decoded = match length {
        Some(length) if length == bytes.len() - start => None,
        Some(length) if length < bytes.len() - start => return Err(NotPlain::Surplus),
        Some(..=RESPONSE_BYTES) => return Err(NotPlain::Incomplete),
        None if framing.is_chunked => Some(dechunked(&bytes[start..])?),
        _ => return Err(NotPlain::Unusual),
    };
    let copy = Bytes::copy_from_slice(bytes);
    let response = AppResponse {
        status,
        headers: header_map(head.headers, bytes, &copy).ok_or(NotPlain::Unusual)?,
        body: AppBody::Whole(decoded.unwrap_or_else(|| copy[start..].to_vec().into())),
    };
    let is_open = framing.closes != Some(true);
    Ok(Plain { response, is_open })
}

/// `None` if a field is repeated, has an unusual value, or needs a decision of the executor.
fn framing(fields: &[httparse::Header<'_>]) -> Option<Framing> {
    let mut framing = Framing::default();
    for httparse::Header { name, value } in fields {
        let is_named = |known: &str| name.eq_ignore_ascii_case(known);
        let says = |known: &str| value.eq_ignore_ascii_case(known.as_bytes());
        let is_framed = framing.is_chunked || framing.length.is_some();
        if is_named("content-length") {
            framing.length = Some(number(value, 10).filter(|_| !is_framed)?);
        } else if is_named("transfer-encoding") {
            framing.is_chunked = (says("chunked") && !is_framed).then_some(true)?;
        } else if is_named("connection") {
            let is_usual = framing.closes.is_none() && (says("close") || says("keep-alive"));
            framing.closes = Some(is_usual.then(|| says("close"))?);
        } else if is_named("content-encoding") || (is_named("content-type") && is_events(value)) {
            return None;
        }
    }
    Some(framing)
}

fn is_events(media_type: &[u8]) -> bool {
    let events = b"text/event-stream";
    let start = media_type.trim_ascii().get(..events.len());
    start.is_some_and(|it| it.eq_ignore_ascii_case(events))
}

/// Up to six digits, and nothing else.
fn number(digits: &[u8], radix: u32) -> Option<usize> {
    let add = |sum: u32, digit: &u8| Some(sum * radix + char::from(*digit).to_digit(radix)?);
    let sum = (1..=6)
        .contains(&digits.len())
        .then(|| digits.iter().try_fold(0, add))??;
    usize::try_from(sum).ok()
}

/// The content of chunks without extensions or trailers.
fn dechunked(mut rest: &[u8]) -> Result<Bytes, NotPlain> {
    let mut content = Vec::new();
    loop {
        let digits = rest.iter().take_while(|it| it.is_ascii_hexdigit()).count();
        let (size, behind) = rest.split_at(digits);
        let behind = after_line_end(behind)?;
        let size = number(size, 16).filter(|it| *it <= RESPONSE_BYTES);
        let chunk = behind.split_at_checked(size.ok_or(NotPlain::Unusual)?);
        let (chunk, behind) = chunk.ok_or(NotPlain::Incomplete)?;
        rest = after_line_end(behind)?;
        match (chunk, rest) {
            ([], []) => return Ok(content.into()),
            ([], _) => return Err(NotPlain::Surplus),
            _ => content.extend_from_slice(chunk),
        }
    }
}

fn after_line_end(bytes: &[u8]) -> Result<&[u8], NotPlain> {
    match bytes {
        [b'\r', b'\n', rest @ ..] => Ok(rest),
        [] | [b'\r'] => Err(NotPlain::Incomplete),
        _ => Err(NotPlain::Unusual),
    }
}

/// The values share `copy`, which has the same bytes as `parsed`.
fn header_map(fields: &[httparse::Header<'_>], parsed: &[u8], copy: &Bytes) -> Option<HeaderMap> {
    let mut headers = HeaderMap::with_capacity(fields.len());
    for httparse::Header { name, value } in fields {
        let start = value.as_ptr().addr().checked_sub(parsed.as_ptr().addr())?;
        let value = copy.slice_ref(copy.get(start..start + value.len())?);
        let name = HeaderName::from_bytes(name.as_bytes()).ok()?;
        headers.append(name, HeaderValue::from_maybe_shared(value).ok()?);
    }
    Some(headers)
}
