//! Undoing content codings: those that an app applied unasked, or a proxy on the way.

use std::io::Read;

use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

/// Codings applied on top of each other that are undone.
const MAX_CODINGS: usize = 3;

/// Undoes the codings that `Content-Encoding` lists, the last one first. `None` when one is unknown,
/// the bytes are malformed, or more than `limit` come out.
pub fn decode_content(content_encoding: &str, body: &[u8], limit: u64) -> Option<Vec<u8>> {
    let codings: Vec<&str> = content_encoding.split(',').map(str::trim).collect();
    if codings.len() > MAX_CODINGS {
        return None;
    }
    let mut decoded = body.to_vec();
    for coding in codings.iter().rev() {
        decoded = decode_one(coding, &decoded, limit)?;
    }
    Some(decoded)
}

fn decode_one(coding: &str, body: &[u8], limit: u64) -> Option<Vec<u8>> {
    match coding.to_ascii_lowercase().as_str() {
        "gzip" | "x-gzip" => read_up_to(MultiGzDecoder::new(body), limit),
        // The bare stream that some servers send has no zlib header (RFC 1950 §2.2).
        "deflate" => read_up_to(ZlibDecoder::new(body), limit)
            .or_else(|| read_up_to(DeflateDecoder::new(body), limit)),
        "identity" => Some(body.to_vec()),
        _ => None,
    }
}

fn read_up_to(decoder: impl Read, limit: u64) -> Option<Vec<u8>> {
    let mut plain = Vec::new();
    decoder
        .take(limit.saturating_add(1))
        .read_to_end(&mut plain)
        .ok()?;
    (plain.len() as u64 <= limit).then_some(plain)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::{GzEncoder, ZlibEncoder};

    use super::*;

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn known_codings_are_undone() {
        let mut zlib = ZlibEncoder::new(Vec::new(), Compression::default());
        zlib.write_all(b"hello").unwrap();
        let deflated = zlib.finish().unwrap();
        assert_eq!(
            decode_content("deflate", &deflated, 5).as_deref(),
            Some(&b"hello"[..])
        );
        assert_eq!(
            decode_content("deflate, GZIP", &gzip(&deflated), 50).as_deref(),
            Some(&b"hello"[..])
        );
        assert_eq!(decode_content("br", b"x", 5), None);
        assert_eq!(decode_content("gzip, gzip, gzip, gzip", b"x", 5), None);
        assert_eq!(decode_content("gzip", b"not gzip", 50), None);
    }

    #[test]
    fn bombs_do_not_explode() {
        let bomb = gzip(&vec![0; 1 << 20]);
        assert_eq!(decode_content("gzip", &bomb, 1000), None);
        assert_eq!(
            decode_content("gzip", &bomb, 1 << 20).map(|bytes| bytes.len()),
            Some(1 << 20)
        );
    }
}
