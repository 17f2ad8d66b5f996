//! The content codings that a verifier undoes (`docs/proof-format.md` §11, step 14).
//!
//! Each is one stream with nothing around it. Decompressors skip further members, trailing bytes
//! and the optional fields of a gzip header, and another reader may take its content from those.

use std::io::{self, BufRead as _, BufReader, Cursor, Read};

use flate2::bufread::{DeflateDecoder, GzDecoder, ZlibDecoder};

use crate::decoding::{MAX_CODINGS, is_zlib};

/// The flags of a gzip header that announce an extra field, a file name and a comment.
const GZIP_FIELDS: u8 = 0b1_1100;

type Reader<'a> = Box<dyn Read + 'a>;

/// Undoes the codings that `Content-Encoding` lists, the last one first. The reader fails if one
/// of them yields more than `limit` bytes.
pub(crate) fn undo<'a>(
    content_encoding: &str,
    body: impl Read + 'a,
    limit: u64,
) -> Option<Reader<'a>> {
    let mut codings = content_encoding.rsplit(',').map(str::trim);
    if codings.clone().count() > MAX_CODINGS {
        return None;
    }
    let body: Reader<'a> = Box::new(body);
    codings.try_fold(body, |body, coding| undo_one(coding, body, limit))
}

fn undo_one<'a>(coding: &str, mut body: Reader<'a>, limit: u64) -> Option<Reader<'a>> {
    let coding = coding.to_ascii_lowercase();
    if coding == "identity" {
        return Some(body);
    }
    let mut start = Vec::new();
    body.by_ref().take(4).read_to_end(&mut start).ok()?;
    let coded = BufReader::new(Cursor::new(start.clone()).chain(body));
    match (coding.as_str(), &start[..]) {
        ("gzip" | "x-gzip", [_, _, _, flags]) if flags & GZIP_FIELDS == 0 => {
            Some(bare(GzDecoder::new(coded), GzDecoder::get_mut, limit))
        }
        ("deflate", &[first, second, ..]) if is_zlib([first, second]) => {
            Some(bare(ZlibDecoder::new(coded), ZlibDecoder::get_mut, limit))
        }
        ("deflate", _) => Some(bare(
            DeflateDecoder::new(coded),
            DeflateDecoder::get_mut,
            limit,
        )),
        _ => None,
    }
}

fn bare<'a, D: Read + 'a, R: Read + 'a>(
    decoder: D,
    input: fn(&mut D) -> &mut BufReader<R>,
    left: u64,
) -> Reader<'a> {
    Box::new(BareStream {
        decoder,
        input,
        left,
    })
}

/// A decoder whose input must end with its stream.
struct BareStream<D, R> {
    decoder: D,
    input: fn(&mut D) -> &mut BufReader<R>,
    /// How many more bytes it may yield.
    left: u64,
}

impl<D: Read, R: Read> Read for BareStream<D, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let invalid = |why| io::Error::new(io::ErrorKind::InvalidData, why);
        let count = self.decoder.read(buffer)?;
        let has_ended = count == 0 && !buffer.is_empty();
        if has_ended && !(self.input)(&mut self.decoder).fill_buf()?.is_empty() {
            return Err(invalid("bytes follow the compressed stream"));
        }
        let left = self.left.checked_sub(count as u64);
        self.left = left.ok_or_else(|| invalid("the content is longer than certified"))?;
        Ok(count)
    }
}
