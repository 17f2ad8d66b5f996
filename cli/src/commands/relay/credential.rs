//! The secret that the relay adds to an outcall, and keeps out of the response.

use std::path::Path;

use byzantine_cli_base::files;
use http::{HeaderMap, HeaderValue};

use crate::error::CliError;

/// Servers commonly refuse a longer field.
const MAX_BYTES: usize = 8 * 1024;

/// The whole value of a header.
pub(super) struct Credential(HeaderValue);

impl Credential {
    /// No error shows any of the file's contents.
    pub(super) fn read(path: &Path) -> Result<Self, CliError> {
        let bytes = files::read_start(path, MAX_BYTES as u64 + 1)?;
        let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
        let why = match HeaderValue::from_bytes(text.trim_ascii()) {
            _ if bytes.len() > MAX_BYTES => "it is longer than 8 KiB",
            Err(_) => "it has several lines or control characters, or is UTF-16",
            Ok(value) if value.is_empty() => "it is empty",
            Ok(mut value) => {
                value.set_sensitive(true);
                return Ok(Self(value));
            }
        };
        Err(CliError::Usage {
            problem: format!("{} is not a credential: {why}", path.display()),
            next: "write the header's whole value into it as one line, such as `Bearer TOKEN`",
        })
    }

    pub(super) fn value(&self) -> HeaderValue {
        self.0.clone()
    }

    /// Whether a response has the secret as it is. An encoded or shortened copy is not found.
    pub(super) fn is_in(&self, fields: &HeaderMap, body: &[u8]) -> bool {
        let secret = self.secret();
        let has = |bytes: &[u8], part: &[u8]| memchr::memmem::find(bytes, part).is_some();
        let lowered = secret.to_ascii_lowercase();
        has(body, secret)
            || fields.values().any(|it| has(it.as_bytes(), secret))
            || fields.keys().any(|it| has(it.as_ref(), &lowered))
    }

    /// What follows a scheme such as `Bearer`, or else all of the value.
    fn secret(&self) -> &[u8] {
        let value = self.0.as_bytes();
        let start = value.iter().position(u8::is_ascii_whitespace);
        value[start.unwrap_or(0)..].trim_ascii_start()
    }
}
