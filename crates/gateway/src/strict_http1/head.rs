//! The strict reading of one HTTP/1.1 head: only what every implementation reads alike.
//!
//! The HTTP parser behind is lenient where RFC 9112 lets it be, and such leniency, combined with
//! another one in front, is what request smuggling is made of.

use super::violation::Violation;

/// The longest head in bytes.
pub(crate) const MAX_HEAD_BYTES: usize = 64 * 1024;

/// The most header fields.
pub(crate) const MAX_FIELDS: usize = 1024;

/// No body is longer; what is beyond makes parsers overflow.
const MAX_CONTENT_LENGTH: u64 = 1 << 48;

/// How the body behind a head is framed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BodyFraming {
    /// This many bytes; 0 for none.
    Fixed(u64),
    /// In chunks.
    Chunked,
}

/// Reads a head that ends with its empty line.
pub(crate) fn check(head: &[u8]) -> Result<BodyFraming, Violation> {
    let lines = head.strip_suffix(b"\r\n").ok_or(Violation::LineEnding)?;
    let mut lines = lines
        .split_inclusive(|byte| *byte == b'\n')
        .map(|line| line.strip_suffix(b"\r\n").ok_or(Violation::LineEnding));
    let first = lines.next().ok_or(Violation::LineEnding)??;
    let version = request_line(std::str::from_utf8(first).map_err(|_| Violation::Byte)?)?;
    let mut fields = Fields::default();
    for (number, line) in lines.enumerate() {
        if number == MAX_FIELDS {
            return Err(Violation::TooLarge);
        }
        let (name, value) = field_line(line?)?;
        fields.take(name, value)?;
    }
    fields.framing(version)
}

/// A field line's name and trimmed value. The value may contain bytes above 127 (RFC 9110 §5.5).
pub(crate) fn field_line(line: &[u8]) -> Result<(&[u8], &[u8]), Violation> {
    if matches!(line.first(), Some(b' ' | b'\t')) {
        return Err(Violation::Folding);
    }
    let colon = line.iter().position(|byte| *byte == b':');
    let colon = colon.ok_or(Violation::FieldLine)?;
    let (name, value) = (&line[..colon], &line[colon + 1..]);
    if !is_token(name) {
        return Err(Violation::FieldLine);
    }
    let allowed = |byte: &u8| matches!(byte, b' '..=b'~' | b'\t' | 0x80..);
    if value.iter().all(allowed) {
        Ok((name, value.trim_ascii()))
    } else {
        Err(Violation::Byte)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    Http10,
    Http11,
}

fn request_line(line: &str) -> Result<Version, Violation> {
    let mut parts = line.split(' ');
    let (Some(method), Some(target), Some(version), None) =
        (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return Err(Violation::RequestLine);
    };
    let target_is_visible = target.bytes().all(|byte| byte.is_ascii_graphic());
    if !target_is_visible {
        return Err(Violation::Byte);
    }
    if !is_token(method.as_bytes()) || target.is_empty() || target.contains('#') {
        return Err(Violation::RequestLine);
    }
    match version {
        "HTTP/1.1" => Ok(Version::Http11),
        "HTTP/1.0" => Ok(Version::Http10),
        _ => Err(Violation::RequestLine),
    }
}

/// The fields that decide where a request ends.
#[derive(Default)]
struct Fields {
    hosts: usize,
    length: Option<u64>,
    chunked: bool,
}

impl Fields {
    fn take(&mut self, name: &[u8], value: &[u8]) -> Result<(), Violation> {
        if name.eq_ignore_ascii_case(b"host") {
            self.hosts += 1;
            is_host(value).then_some(()).ok_or(Violation::Host)
        } else if name.eq_ignore_ascii_case(b"content-length") {
            let length = self.length.replace(content_length(value)?);
            length
                .is_none()
                .then_some(())
                .ok_or(Violation::ContentLength)
        } else if name.eq_ignore_ascii_case(b"transfer-encoding") {
            let first = !std::mem::replace(&mut self.chunked, true);
            let known = first && value.eq_ignore_ascii_case(b"chunked");
            known.then_some(()).ok_or(Violation::TransferEncoding)
        } else {
            Ok(())
        }
    }

    fn framing(&self, version: Version) -> Result<BodyFraming, Violation> {
        let hosts_fit = self.hosts == 1 || (self.hosts == 0 && version == Version::Http10);
        if !hosts_fit {
            return Err(Violation::Host);
        }
        match (self.chunked, self.length) {
            (true, _) if version == Version::Http10 => Err(Violation::TransferEncoding),
            (true, Some(_)) => Err(Violation::TwoLengths),
            (true, None) => Ok(BodyFraming::Chunked),
            (false, length) => Ok(BodyFraming::Fixed(length.unwrap_or(0))),
        }
    }
}

fn content_length(value: &[u8]) -> Result<u64, Violation> {
    let value = std::str::from_utf8(value).map_err(|_| Violation::ContentLength)?;
    let digits = !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit());
    let length = digits.then(|| value.parse().ok()).flatten();
    length
        .filter(|length| *length <= MAX_CONTENT_LENGTH)
        .ok_or(Violation::ContentLength)
}

fn is_host(value: &[u8]) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~!$&'()*+;=:[]%".contains(&byte);
    value.iter().copied().all(allowed)
}

fn is_token(name: &[u8]) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte);
    !name.is_empty() && name.iter().copied().all(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(lines: &[&str]) -> Result<BodyFraming, Violation> {
        check(format!("{}\r\n\r\n", lines.join("\r\n")).as_bytes())
    }

    #[test]
    fn plain_heads_pass() {
        assert_eq!(
            checked(&["GET / HTTP/1.1", "Host: a"]),
            Ok(BodyFraming::Fixed(0))
        );
        assert_eq!(checked(&["GET / HTTP/1.0"]), Ok(BodyFraming::Fixed(0)));
        let post = ["POST /a?b HTTP/1.1", "host:a:1", "Content-Length: \t5 "];
        assert_eq!(checked(&post), Ok(BodyFraming::Fixed(5)));
        let chunked = [
            "POST / HTTP/1.1",
            "host: [::1]:80",
            "transfer-encoding: Chunked",
        ];
        assert_eq!(checked(&chunked), Ok(BodyFraming::Chunked));
    }

    #[test]
    fn field_values_may_contain_any_byte_above_127() {
        let value: Vec<u8> = (0x80..=0xff).collect();
        let head = [b"GET / HTTP/1.1\r\nhost: a\r\nx: ", &value[..], b"\r\n\r\n"].concat();
        assert_eq!(check(&head), Ok(BodyFraming::Fixed(0)));
    }

    #[test]
    fn request_lines_have_one_form() {
        let bad = [
            "GET /",
            "GET  / HTTP/1.1",
            "GET / HTTP/1.1 ",
            " GET / HTTP/1.1",
            "GET / HTTP/2.0",
            "G@T / HTTP/1.1",
            "GET /#a HTTP/1.1",
            "GET / http/1.1",
            "GET / HTTP/1.10",
            "",
        ];
        for line in bad {
            assert_eq!(
                checked(&[line, "host: a"]),
                Err(Violation::RequestLine),
                "{line}"
            );
        }
    }

    fn refuse(cases: &[(&[&str], Violation)]) {
        for (fields, violation) in cases {
            let lines = [&["POST / HTTP/1.1"][..], fields].concat();
            assert_eq!(checked(&lines), Err(*violation), "{fields:?}");
        }
    }

    #[test]
    fn fields_that_frame_are_unambiguous() {
        let cases = [
            (&["host: a", "host: a"][..], Violation::Host),
            (&[], Violation::Host),
            (&["host: a b"], Violation::Host),
            (&["host: a,b"], Violation::Host),
            (&["host: a", "x : 1"], Violation::FieldLine),
            (&["host: a", "x"], Violation::FieldLine),
            (&["host: a", ": x"], Violation::FieldLine),
            (&["host: a", " x: 1"], Violation::Folding),
            (&["host: a", "x: a\0"], Violation::Byte),
            (&["host: a", "x: a\x7f"], Violation::Byte),
            (&["host: a", "ä: x"], Violation::FieldLine),
            (&["host: ä"], Violation::Host),
            (
                &["host: a", "content-length: 5\u{a0}"],
                Violation::ContentLength,
            ),
            (
                &["host: a", "transfer-encoding: \u{85}chunked"],
                Violation::TransferEncoding,
            ),
        ];
        refuse(&cases);
    }

    #[test]
    fn lengths_are_unambiguous() {
        let cases = [
            (
                &["host: a", "content-length: +5"][..],
                Violation::ContentLength,
            ),
            (
                &["host: a", "content-length: 5, 5"],
                Violation::ContentLength,
            ),
            (
                &["host: a", "content-length: 0x5"],
                Violation::ContentLength,
            ),
            (&["host: a", "content-length: "], Violation::ContentLength),
            (
                &["host: a", "content-length: 5", "content-length: 5"],
                Violation::ContentLength,
            ),
            (
                &["host: a", "content-length: 99999999999999999999"],
                Violation::ContentLength,
            ),
            (
                &["host: a", "transfer-encoding: gzip, chunked"],
                Violation::TransferEncoding,
            ),
            (
                &["host: a", "transfer-encoding: identity"],
                Violation::TransferEncoding,
            ),
            (
                &["host: a", "transfer-encoding: xchunked"],
                Violation::TransferEncoding,
            ),
            (
                &[
                    "host: a",
                    "transfer-encoding: chunked",
                    "transfer-encoding: chunked",
                ],
                Violation::TransferEncoding,
            ),
            (
                &["host: a", "transfer-encoding: chunked", "content-length: 5"],
                Violation::TwoLengths,
            ),
        ];
        refuse(&cases);
        let old = ["POST / HTTP/1.0", "host: a", "transfer-encoding: chunked"];
        assert_eq!(checked(&old), Err(Violation::TransferEncoding));
        let many = vec!["x: 1"; MAX_FIELDS];
        let lines = [&["GET / HTTP/1.1", "host: a"][..], &many].concat();
        assert_eq!(checked(&lines), Err(Violation::TooLarge));
    }
}
