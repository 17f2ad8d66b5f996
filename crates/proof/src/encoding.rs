//! Decodes text files.

use std::borrow::Cow;

/// Why bytes are not text. The message is a predicate: it follows the name of the file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodingError {
    /// There is a NUL character, which no format allows.
    #[error("has NUL bytes, so it is probably UTF-16 without a byte order mark, or UTF-32")]
    Nul,
    /// Some bytes are no character.
    #[error("is not valid {encoding} in line {line}")]
    Malformed {
        /// The encoding that the file was read in.
        encoding: &'static str,
        /// The line, counted from 1.
        line: usize,
    },
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. The mark is not part of the result.
///
/// # Errors
/// [`EncodingError`].
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    reject_nul(&text)?;
    if is_malformed {
        let valid = text.split(char::REPLACEMENT_CHARACTER).next();
        let line = valid.unwrap_or_default().split('\n').count();
        let encoding = encoding.name();
        return Err(EncodingError::Malformed { encoding, line });
    }
    Ok(text)
}

pub(crate) fn reject_nul(text: &str) -> Result<(), EncodingError> {
    if text.contains('\0') {
        return Err(EncodingError::Nul);
    }
    Ok(())
}
