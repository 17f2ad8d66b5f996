//! A response as `curl -si` saves it: status line, header fields, an empty line, the body.
//!
//! What precedes it is skipped only if a reader can take no other content from it: a proxy's empty
//! `200 Connection established`, and interim responses that agree with the final one. A redirect
//! that was followed (`curl -L`) is noted, for such a response proves nothing about the URL asked for.

use crate::header_list::values;
use crate::verify::ReceivedResponse;
use crate::verify_error::VerifyError;

/// More responses before the last one than any client follows.
const MAX_HOPS: usize = 64;

/// More header fields than any gateway sends.
const MAX_FIELDS: usize = 1100;

/// How much of a wrong first line an error shows.
const SHOWN_BYTES: usize = 32;

/// Fields that are never certified, and that each message of an exchange has for itself.
const PER_MESSAGE: [&str; 2] = ["connection", "date"];

/// The parts of a saved response: all of them lie in the bytes that were read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedResponse<'a> {
    /// The status code.
    pub status: u16,
    /// What follows it on its line, the space included; empty in HTTP/2.
    pub reason: &'a [u8],
    /// The header fields in order, names as they were spelt.
    pub fields: Vec<(&'a str, &'a [u8])>,
    /// Everything behind them.
    pub body: &'a [u8],
    /// Whether a redirect was followed before.
    pub redirected: bool,
}

/// Why bytes are no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SavedResponseError {
    /// The first line is another one; this is its start, escaped.
    #[error("it starts with \"{0}\" instead of a status line such as \"HTTP/1.1 200 OK\\r\\n\"")]
    NoStatusLine(String),
    /// The status is no number of three digits.
    #[error("`{0}` is not a status code")]
    Status(String),
    /// A header line is none; they count from 1.
    #[error("header line {0} is not `name: value`, or exceeds the limit of {MAX_FIELDS} lines")]
    Field(usize),
    /// The bytes end before the body.
    #[error("there is no empty line after its headers")]
    Unfinished,
    /// Redirects or interim responses without end.
    #[error("more than {MAX_HOPS} responses come before the last one")]
    TooManyHops,
}

impl SavedResponseError {
    /// The verifier's name for the same fact.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Status(_) => "E_STATUS",
            Self::Field(_) => "E_FIELDS",
            // Without a readable head there is no proof either.
            _ => VerifyError::NoProof { link: None }.name(),
        }
    }
}

impl<'a> SavedResponse<'a> {
    /// Reads the first response that cannot be skipped. All that follows its head is its body.
    ///
    /// # Errors
    /// [`SavedResponseError`].
    pub fn parse(bytes: &'a [u8]) -> Result<Self, SavedResponseError> {
        let (mut rest, mut redirected) = (bytes, false);
        let (mut interims, mut may_tunnel) = (Vec::<Self>::new(), true);
        for _ in 0..MAX_HOPS {
            let read = Self::first(rest)?;
            let follows = read.body.starts_with(b"HTTP/");
            let interim = matches!(read.status, 100 | 102..200);
            let tunnel = follows && may_tunnel && read.is_empty_preamble();
            let hop = follows && (300..400).contains(&read.status);
            if !(interim || tunnel || hop) {
                let other = interims.into_iter().find(|it| it.contradicts(&read));
                let read = other.unwrap_or(read);
                return Ok(Self { redirected, ..read });
            }
            redirected |= hop;
            // Only a new request can open another tunnel.
            may_tunnel = hop;
            rest = read.body;
            interims.extend(interim.then_some(read));
        }
        Err(SavedResponseError::TooManyHops)
    }

    /// The first value of a header field, if it is text.
    pub fn field(&self, name: &str) -> Option<&'a str> {
        let mut fields = self.fields.iter();
        let (_, value) = fields.find(|(other, _)| other.eq_ignore_ascii_case(name))?;
        std::str::from_utf8(value).ok()
    }

    /// What a verifier sees of it.
    pub fn received(&self) -> ReceivedResponse<'_> {
        ReceivedResponse {
            status: self.status,
            headers: &self.fields,
            body: self.body,
        }
    }

    /// Whether this is a proxy's response to `CONNECT` that says nothing but the proxy's name.
    fn is_empty_preamble(&self) -> bool {
        let mut names = self.fields.iter().map(|(name, _)| name);
        self.status == 200
            && self.reason.eq_ignore_ascii_case(b" connection established")
            && names.all(|name| name.eq_ignore_ascii_case("proxy-agent"))
    }

    /// Whether it gives a field of `last` another value. A reader may take the first that it finds.
    fn contradicts(&self, last: &Self) -> bool {
        self.fields.iter().any(|(name, value)| {
            let mut later = values(&last.fields, name).peekable();
            let may_differ = PER_MESSAGE.iter().any(|it| it.eq_ignore_ascii_case(name));
            !may_differ && later.peek().is_some() && later.all(|it| it != *value)
        })
    }

    fn first(bytes: &'a [u8]) -> Result<Self, SavedResponseError> {
        let end = bytes.iter().position(|byte| *byte == b'\n');
        let (line, rest) = bytes.split_at(end.ok_or_else(|| no_status_line(bytes))?);
        let (status, reason) = status(line.strip_suffix(b"\r").unwrap_or(line))?;
        let mut fields = vec![httparse::EMPTY_HEADER; MAX_FIELDS];
        let length = match httparse::parse_headers(&rest[1..], &mut fields) {
            Ok(httparse::Status::Complete((length, _))) => Ok(length),
            Ok(httparse::Status::Partial) => Err(SavedResponseError::Unfinished),
            Err(_) => Err(SavedResponseError::Field(1 + named(&fields).count())),
        }?;
        Ok(Self {
            status,
            reason,
            fields: named(&fields).collect(),
            body: &rest[1 + length..],
            redirected: false,
        })
    }
}

/// The fields that were read; the places behind them have no names.
fn named<'a>(fields: &[httparse::Header<'a>]) -> impl Iterator<Item = (&'a str, &'a [u8])> {
    let read = fields.iter().take_while(|field| !field.name.is_empty());
    read.map(|field| (field.name, field.value))
}

/// `HTTP/1.1 200 OK`, or `HTTP/2 200` without a reason, which `httparse` does not know.
fn status(line: &[u8]) -> Result<(u16, &[u8]), SavedResponseError> {
    let versions: [&[u8]; 5] = [b"1.1 ", b"1.0 ", b"2 ", b"2.0 ", b"3 "];
    let version = line.strip_prefix(b"HTTP/");
    let code = version.and_then(|text| versions.iter().find_map(|known| text.strip_prefix(*known)));
    let code = code.ok_or_else(|| no_status_line(line))?;
    let end = code.iter().position(|byte| *byte == b' ');
    let (word, reason) = code.split_at(end.unwrap_or(code.len()));
    let digits = word.len() == 3 && word.iter().all(u8::is_ascii_digit);
    let number = std::str::from_utf8(word).ok().filter(|_| digits);
    let number = number.and_then(|text| text.parse().ok());
    let refused = || SavedResponseError::Status(word.escape_ascii().to_string());
    let number = number.ok_or_else(refused)?;
    // After a CR, for example, a reader would find header fields and a body in the reason phrase.
    let is_control = |byte: &u8| byte.is_ascii_control() && *byte != b'\t';
    if reason.iter().any(is_control) {
        return Err(no_status_line(line));
    }
    Ok((number, reason))
}

fn no_status_line(bytes: &[u8]) -> SavedResponseError {
    let start = &bytes[..bytes.len().min(SHOWN_BYTES)];
    SavedResponseError::NoStatusLine(start.escape_ascii().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_curl_writes_is_read() {
        let cases = [
            ("HTTP/1.1 200 OK\r\nA: b\r\n\r\nbody", 200, false),
            ("HTTP/2 200 \r\na:b \r\n\r\nbody", 200, false),
            (
                "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 \r\na: b\r\n\r\nbody",
                201,
                false,
            ),
            (
                "HTTP/1.1 200 Connection established\r\n\r\nHTTP/1.1 200 OK\na: b\n\nbody",
                200,
                false,
            ),
            (
                "HTTP/1.1 302 Found\r\nlocation: /\r\n\r\nHTTP/1.1 200 OK\r\na: b\r\n\r\nbody",
                200,
                true,
            ),
            ("HTTP/1.1 302 Found\r\na: b\r\n\r\nbody", 302, false),
        ];
        for (text, status, redirected) in cases {
            let read = SavedResponse::parse(text.as_bytes()).unwrap();
            assert_eq!((read.status, read.redirected), (status, redirected));
            assert_eq!((read.field("A"), read.fields.len()), (Some("b"), 1));
            assert_eq!(read.body, b"body");
        }
    }

    #[test]
    fn only_heads_without_content_of_their_own_are_skipped() {
        let tunnel = "HTTP/1.1 200 Connection established\r\n";
        let (hints, last) = (
            "HTTP/1.1 103\r\n",
            "HTTP/1.1 402\r\na: b\r\ndate: 2\r\n\r\nbody",
        );
        for (before, status) in [
            (tunnel.to_owned(), 402),
            (format!("{tunnel}Proxy-agent: tinyproxy\r\n"), 402),
            (format!("{tunnel}\r\nHTTP/1.1 100 Continue\r\n"), 402),
            (format!("{hints}link: </a>\r\nA: b\r\nDate: 1\r\n"), 402),
            (format!("{tunnel}x-payment: accepted\r\n"), 200),
            (format!("{tunnel}content-length: 40\r\n"), 200),
            (format!("{tunnel}\r\n{tunnel}"), 200),
            (format!("{hints}\r\n{tunnel}"), 200),
            (tunnel.replace("200", "201"), 201),
            (tunnel.replace("200", "200 Paid."), 200),
            (format!("{hints}A: c\r\n"), 103),
            (format!("{hints}a: c\r\n\r\nHTTP/1.1 100\r\n"), 103),
        ] {
            let text = format!("{before}\r\n{last}");
            let read = SavedResponse::parse(text.as_bytes()).unwrap();
            assert_eq!(read.status, status, "{before}");
            assert_eq!(read.body == b"body", status == 402, "{before}");
        }
        let followed = format!("{tunnel}\r\nHTTP/1.1 302\r\n\r\n{tunnel}\r\n{last}");
        let read = SavedResponse::parse(followed.as_bytes()).unwrap();
        assert_eq!((read.status, read.redirected), (402, true));
    }

    #[test]
    fn other_bytes_are_refused() {
        let many = format!(
            "HTTP/1.1 200 OK\r\n{}\r\n",
            "a: b\r\n".repeat(MAX_FIELDS + 1)
        );
        let cases = [
            ("", "E_NO_PROOF"),
            ("hello\r\n\r\n", "E_NO_PROOF"),
            ("HTTP/1.1 200 OK\ra: b\r\rbody\r\n\r\n", "E_NO_PROOF"),
            ("HTTP/1.1 2x0 OK\r\n\r\n", "E_STATUS"),
            ("HTTP/1.1 2000 OK\r\n\r\n", "E_STATUS"),
            ("HTTP/1.1 200 OK\r\nno colon\r\n\r\n", "E_FIELDS"),
            ("HTTP/1.1 200 OK\r\na: b\r\n c\r\n\r\n", "E_FIELDS"),
            (&many, "E_FIELDS"),
            ("HTTP/1.1 200 OK\r\na: b\r\n", "E_NO_PROOF"),
            (&"HTTP/1.1 100 C\r\n\r\n".repeat(99), "E_NO_PROOF"),
        ];
        for (text, name) in cases {
            let error = SavedResponse::parse(text.as_bytes()).unwrap_err();
            assert_eq!(error.name(), name, "{error}");
        }
        let second = SavedResponse::parse(b"HTTP/1.1 200 OK\r\na: b\r\nc\r\n\r\n");
        assert_eq!(second, Err(SavedResponseError::Field(2)));
    }
}
