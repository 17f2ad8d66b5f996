//! Undoing the content codings that an app applied unasked. What these functions accept decides
//! what replicas certify, so verifiers have their own, stricter rule in `bare_stream`.

use std::io::{Cursor, Read};

use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

/// Codings applied on top of each other that are undone.
pub(crate) const MAX_CODINGS: usize = 3;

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

/// [`decode_content`] for a body that is not in memory. `None` when a coding is unknown, or the
/// start of the body cannot be read.
///
/// The reader fails on malformed bytes. It ends after `limit + 1` bytes, so a caller can tell that
/// the content is too long.
pub fn content_decoder<'a>(
    content_encoding: &str,
    body: impl Read + 'a,
    limit: u64,
) -> Option<Box<dyn Read + 'a>> {
    let codings: Vec<&str> = content_encoding.split(',').map(str::trim).collect();
    if codings.len() > MAX_CODINGS {
        return None;
    }
    let mut reader: Box<dyn Read + 'a> = Box::new(body);
    for coding in codings.iter().rev() {
        reader = Box::new(decoder(coding, reader)?.take(limit.saturating_add(1)));
    }
    Some(reader)
}

fn decoder<'a>(coding: &str, mut body: Box<dyn Read + 'a>) -> Option<Box<dyn Read + 'a>> {
    match coding.to_ascii_lowercase().as_str() {
        "gzip" | "x-gzip" => Some(Box::new(MultiGzDecoder::new(body))),
        "deflate" => {
            let mut start = [0; 2];
            body.read_exact(&mut start).ok()?;
            let body = Cursor::new(start).chain(body);
            if is_zlib(start) {
                Some(Box::new(ZlibDecoder::new(body)))
            } else {
                Some(Box::new(DeflateDecoder::new(body)))
            }
        }
        "identity" => Some(body),
        _ => None,
    }
}

/// A zlib header names method 8 and is a multiple of 31 (RFC 1950 §2.2).
pub(crate) fn is_zlib(start: [u8; 2]) -> bool {
    start[0] & 0x0f == 8 && u16::from_be_bytes(start).is_multiple_of(31)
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

pub(crate) fn read_up_to(decoder: impl Read, limit: u64) -> Option<Vec<u8>> {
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
    use flate2::write::{DeflateEncoder, GzEncoder, ZlibEncoder};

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
    fn a_stream_decodes_like_bytes_in_memory() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut decoded = 0;
        for _ in 0..500 {
            let mut body: Vec<u8> = (0..random.usize(..600)).map(|_| random.u8(..4)).collect();
            let codings: Vec<&str> = (0..random.usize(1..5))
                .map(|_| encode(random.u8(..5), &mut body))
                .collect();
            if random.u8(..4) == 0 {
                body.truncate(random.usize(..=body.len() / 2));
            }
            let (codings, limit) = (codings.join(", "), random.u64(300..900));
            let streamed = content_decoder(&codings, &body[..], limit);
            let streamed = streamed.and_then(|reader| read_up_to(reader, limit));
            let expected = decode_content(&codings, &body, limit);
            if let Some(expected) = expected.filter(|it| it.len() as u64 <= limit) {
                assert_eq!(streamed, Some(expected), "{codings}");
                decoded += 1;
            } else if codings.contains("br") || codings == "gzip" {
                assert_eq!(streamed, None, "{codings}");
            }
        }
        assert!(decoded > 100, "{decoded}");
    }

    /// Applies a coding, and returns its name.
    fn encode(choice: u8, body: &mut Vec<u8>) -> &'static str {
        let (name, coded) = match choice {
            0 => ("gzip", gzip(body)),
            1 => {
                let mut encoder = ZlibEncoder::new(Vec::new(), Compression::default());
                encoder.write_all(body).unwrap();
                ("deflate", encoder.finish().unwrap())
            }
            2 => {
                let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
                encoder.write_all(body).unwrap();
                ("Deflate", encoder.finish().unwrap())
            }
            3 => return "identity",
            _ => return "br",
        };
        *body = coded;
        name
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
