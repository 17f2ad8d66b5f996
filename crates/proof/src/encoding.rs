//! The encodings in which editors and shells save text files.

use std::borrow::Cow;

use crate::error::ProofError;

/// Decodes a text file: UTF-16 if it starts with that byte order mark, and UTF-8 otherwise. The
/// mark stays in the result as U+FEFF. `format` names the kind of file in errors.
///
/// # Errors
/// [`ProofError::Encoding`].
pub fn decode_text<'a>(format: &'static str, bytes: &'a [u8]) -> Result<Cow<'a, str>, ProofError> {
    let invalid = |problem| ProofError::Encoding { format, problem };
    let unit = match bytes {
        [0xff, 0xfe, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] => u16::from_be_bytes,
        _ => {
            reject_nul(format, bytes)?;
            let text = std::str::from_utf8(bytes).map(Cow::Borrowed);
            return text.map_err(|_| invalid("is not valid UTF-8"));
        }
    };
    let (pairs, odd) = bytes.as_chunks::<2>();
    let text: Result<String, _> = char::decode_utf16(pairs.iter().copied().map(unit)).collect();
    let text = text.ok().filter(|_| odd.is_empty()).map(Cow::Owned);
    text.ok_or_else(|| invalid("has a UTF-16 byte order mark but is not valid UTF-16"))
}

/// ASCII text in UTF-16 is valid UTF-8 in which every other byte is NUL.
pub(crate) fn reject_nul(format: &'static str, bytes: &[u8]) -> Result<(), ProofError> {
    if !bytes.contains(&0) {
        return Ok(());
    }
    Err(ProofError::Encoding {
        format,
        problem: "contains NUL bytes, so it is probably UTF-16 without a byte order mark",
    })
}
