//! A file that holds a saved response, as editors and shells leave it.
//!
//! The text encoding and anything before the status line are normalized, since they are not part of
//! the response. The body is never repaired.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8};

use crate::saved_response::{SavedResponse, SavedResponseError};

/// The contents of a file, ready to be parsed as a response.
#[derive(Debug, Clone)]
pub struct SavedFile<'a> {
    bytes: Cow<'a, [u8]>,
    utf16: bool,
}

impl<'a> SavedFile<'a> {
    /// Decodes UTF-16 that has a byte order mark; other bytes are taken as they are.
    pub fn new(bytes: &'a [u8]) -> Self {
        let (encoding, mark) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
        let content = &bytes[mark..];
        // The body of a UTF-8 file may be binary.
        if encoding == UTF_8 {
            let (bytes, utf16) = (content.into(), false);
            return Self { bytes, utf16 };
        }
        let text = encoding.decode_without_bom_handling_and_without_replacement(content);
        Self {
            utf16: text.is_some(),
            bytes: text.map_or(bytes.into(), |it| it.into_owned().into_bytes().into()),
        }
    }

    /// For a file of headers alone: supplies the empty line that is missing from copied headers.
    #[must_use]
    pub fn with_final_empty_line(mut self) -> Self {
        if self.response() == Err(SavedResponseError::Unfinished) {
            self.bytes = [self.bytes.trim_ascii_end(), b"\n\n"].concat().into();
        }
        self
    }

    /// Whether the file was converted from UTF-16.
    pub fn is_utf16(&self) -> bool {
        self.utf16
    }

    /// Parses the response, skipping a byte order mark and empty lines before it.
    ///
    /// # Errors
    /// As [`SavedResponse::parse`].
    pub fn response(&self) -> Result<SavedResponse<'_>, SavedResponseError> {
        SavedResponse::parse(self.content())
    }

    fn content(&self) -> &[u8] {
        let mut bytes = &*self.bytes;
        while let [b'\r' | b'\n', rest @ ..] = bytes {
            bytes = rest;
        }
        bytes
    }
}

impl SavedResponse<'_> {
    /// The response as its `Content-Length` delimits it, if the file continues with line ends and
    /// nothing else. Editors add them, and they are not part of the HTTP message.
    pub fn without_added_line_ends(&self) -> Option<Self> {
        let coding = |name| self.field(name).is_some();
        if coding("transfer-encoding") || coding("content-encoding") {
            return None;
        }
        let length = self.field("content-length")?.parse().ok()?;
        let (body, added) = self.body.split_at_checked(length)?;
        let line_ends = added.iter().all(|byte| matches!(byte, b'\r' | b'\n'));
        (line_ends && !added.is_empty()).then(|| Self {
            body,
            ..self.clone()
        })
    }
}
