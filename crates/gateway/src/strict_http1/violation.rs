//! What a connection is refused for before its bytes reach the HTTP parser.
//!
//! A refusal travels through the parser as a request of its own, so that it is answered in turn,
//! with a problem document, and the connection closes behind it.

use byzantine_base::message::problem::{Problem, ProblemKind};

/// The method of the request that stands for a refused one. A client may send it, too: it only
/// gets the refusal.
pub(crate) const REFUSED_METHOD: &str = "BYZANTINE-REFUSED";

/// A shape that two HTTP implementations may read differently, or that takes too much.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[cfg_attr(test, derive(strum::VariantArray))]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Violation {
    /// A line that does not end in CR LF, or a CR elsewhere.
    LineEnding,
    /// A control character, or a byte above 127 in the request line.
    Byte,
    /// Not `method target HTTP/1.x`.
    RequestLine,
    /// A field line without a token and a colon behind it.
    FieldLine,
    /// A folded field line (RFC 9112 §5.2).
    Folding,
    /// No, several or odd `Host` fields.
    Host,
    /// Several or malformed `Content-Length` fields.
    ContentLength,
    /// `Transfer-Encoding` other than one `chunked`, or in HTTP/1.0.
    TransferEncoding,
    /// Both lengths at once.
    TwoLengths,
    /// A chunked body whose framing is wrong.
    Chunk,
    /// The head is too long or has too many fields.
    TooLarge,
    /// The head did not arrive in time.
    Slow,
}

impl Violation {
    /// What is wrong, for the client.
    pub(crate) fn detail(self) -> &'static str {
        match self {
            Self::LineEnding => "A line of the head does not end in CR LF, or contains another CR.",
            Self::Byte => {
                "The head has a control character, or its first line has a byte above 127."
            }
            Self::RequestLine => "The first line is not `method target HTTP/1.1`.",
            Self::FieldLine => "A header line is not a field name, a colon and a value.",
            Self::Folding => "A header line is folded, which RFC 9112 §5.2 forbids.",
            Self::Host => "There must be exactly one Host, a host name with or without a port.",
            Self::ContentLength => "There must be at most one Content-Length, of digits only.",
            Self::TransferEncoding => {
                "There must be at most one Transfer-Encoding, `chunked`, and only in HTTP/1.1."
            }
            Self::TwoLengths => "The request has both Transfer-Encoding and Content-Length.",
            Self::Chunk => "The chunked body is malformed.",
            Self::TooLarge => "The head has more than 64 KiB or more than 1,024 fields.",
            Self::Slow => "The head of the request did not arrive within 10 seconds.",
        }
    }

    /// The bytes that stand for the refused request.
    pub(crate) fn request(self) -> Vec<u8> {
        let name = <&str>::from(self);
        let line = format!("{REFUSED_METHOD} /{name} HTTP/1.1\r\n");
        format!("{line}host: refused\r\nconnection: close\r\n\r\n").into_bytes()
    }

    /// The problem document for the target of such a request.
    pub(crate) fn problem(target: &str) -> Problem {
        let found = target.strip_prefix('/').and_then(|name| name.parse().ok());
        let violation = found.unwrap_or(Self::RequestLine);
        let kind = match violation {
            Self::TooLarge => ProblemKind::HeadersTooLarge,
            Self::Slow => ProblemKind::SlowRequest,
            _ => ProblemKind::MalformedRequest,
        };
        Problem::new(kind, violation.detail())
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantArray as _;

    use super::*;

    #[test]
    fn each_comes_back_as_its_own_problem() {
        for &violation in Violation::VARIANTS {
            let target = format!("/{}", <&str>::from(violation));
            let problem = Violation::problem(&target);
            assert_eq!(problem.detail, violation.detail());
            let request = String::from_utf8(violation.request()).unwrap();
            assert!(request.contains(&target) && request.ends_with("\r\n\r\n"));
        }
        assert_eq!(Violation::problem("/x").kind, ProblemKind::MalformedRequest);
    }
}
