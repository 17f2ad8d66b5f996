//! The check of `Content-Digest` (RFC 9530 §2) against the body.

use byzantine_consensus::{Body, Digest, Request};
use sfv::{BareItem, Dictionary, ListEntry, Parser};
use sha2::{Digest as _, Sha512};

use crate::message::problem::{Problem, ProblemKind};

/// The SHA-256 of a body, wherever that lies.
pub(super) fn sha256(body: &Body) -> Digest {
    match body {
        Body::Inline(bytes) => Digest::of(bytes),
        Body::Blob(blob) => blob.digest,
    }
}

/// Compares every digest whose algorithm is known (sha-256, sha-512); others say nothing. Of a long
/// body nobody but its gateway, which has all of it here, compares more than its name.
pub(super) fn check(headers: &[(String, Vec<u8>)], body: &Body) -> Result<(), Problem> {
    compare(headers, body, |algorithm, claimed| {
        matches(algorithm, claimed, body)
    })
}

/// Whether the gateway must compute the SHA-512 of a streamed body for [`check_sha512`].
pub fn names_sha512(request: &Request) -> bool {
    compare(request.fields(), &request.body, |algorithm, _| {
        algorithm != "sha-512"
    })
    .is_err()
}

/// Compares the SHA-512 of a streamed body.
pub fn check_sha512(request: &Request, actual: &[u8]) -> Result<(), Problem> {
    let matches = |algorithm: &str, claimed: &[u8]| algorithm != "sha-512" || claimed == actual;
    compare(request.fields(), &request.body, matches)
}

fn compare(
    headers: &[(String, Vec<u8>)],
    body: &Body,
    matches: impl Fn(&str, &[u8]) -> bool,
) -> Result<(), Problem> {
    let named = headers.iter().filter(|(name, _)| name == "content-digest");
    let values: Vec<&[u8]> = named.map(|(_, value)| value.as_slice()).collect();
    if values.is_empty() {
        return Ok(());
    }
    let malformed = || refused("Content-Digest is no dictionary of byte sequences (RFC 9530 §2).");
    let joined = values.join(&b", "[..]);
    let digests = Parser::new(&joined)
        .parse::<Dictionary>()
        .map_err(|_| malformed())?;
    for (algorithm, entry) in digests {
        let ListEntry::Item(item) = entry else {
            return Err(malformed());
        };
        let BareItem::ByteSequence(claimed) = item.bare_item else {
            return Err(malformed());
        };
        if !matches(algorithm.as_str(), &claimed) {
            return Err(refused(&format!(
                "The {algorithm} of the {} body bytes that arrived \
                is not the one in Content-Digest.",
                body.length()
            )));
        }
    }
    Ok(())
}

fn matches(algorithm: &str, claimed: &[u8], body: &Body) -> bool {
    match (algorithm, body) {
        ("sha-256", body) => claimed == sha256(body).as_bytes(),
        ("sha-512", Body::Inline(bytes)) => claimed == &Sha512::digest(bytes)[..],
        _ => true,
    }
}

fn refused(detail: &str) -> Problem {
    Problem::new(ProblemKind::ContentDigestMismatch, detail)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn checked(values: &[&str]) -> bool {
        let headers: Vec<(String, Vec<u8>)> = values
            .iter()
            .map(|value| ("content-digest".to_owned(), value.as_bytes().to_vec()))
            .collect();
        check(&headers, &Body::Inline(Bytes::new())).is_ok()
    }

    #[test]
    fn known_algorithms_are_compared() {
        let empty = "sha-256=:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=:";
        assert!(checked(&[]));
        assert!(checked(&[empty]));
        assert!(checked(&["md5=:AAAA:", empty]));
        for bad in [
            "sha-256=:AAAA:",
            "sha-512=:AAAA:",
            "sha-256=1",
            "sha-256=(:AAAA:)",
            "x y",
        ] {
            assert!(!checked(&[bad]), "{bad}");
            assert!(!checked(&[empty, bad]), "{bad}");
        }
    }
}
