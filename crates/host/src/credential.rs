//! The secret that the relay adds to an outcall, and that no replica may get.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use byzantine_cli_base::files::{self, FileError};
use http::{HeaderMap, HeaderValue};
use memchr::memmem;

/// Servers commonly refuse a longer field.
const MAX_BYTES: usize = 8 * 1024;

/// A shorter text may be in a file or a variable by chance.
const MIN_KEY_BYTES: usize = 12;

/// How much of a file is searched at a time.
const BLOCK_BYTES: u64 = 1 << 20;

/// The whole value of a header.
pub struct Credential(HeaderValue);

/// Why a file holds no credential. No message shows any of its contents.
#[derive(Debug, thiserror::Error)]
pub enum CredentialError {
    /// The file cannot be read.
    #[error(transparent)]
    File(#[from] FileError),
    /// Its content cannot be sent.
    #[error(
        "{} is not a credential: {why}\n  next: write the header's whole value into it as one \
         line, such as `Bearer TOKEN`", .file.display()
    )]
    Invalid {
        /// The file.
        file: PathBuf,
        /// What is wrong with its content.
        why: &'static str,
    },
}

impl Credential {
    /// Reads it, without the white space around it.
    pub fn read(path: &Path) -> Result<Self, CredentialError> {
        let bytes = files::read_start(path, MAX_BYTES as u64 + 1)?;
        let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
        let text = str::from_utf8(text).map_or(text.trim_ascii(), |it| it.trim().as_bytes());
        let why = match HeaderValue::from_bytes(text) {
            _ if bytes.len() > MAX_BYTES => "it is longer than 8 KiB",
            Err(_) => "it has several lines or control characters, or is UTF-16",
            Ok(value) if value.is_empty() => "it is empty",
            Ok(mut value) => {
                value.set_sensitive(true);
                return Ok(Self(value));
            }
        };
        let file = path.to_owned();
        Err(CredentialError::Invalid { file, why })
    }

    /// What the upstream gets.
    pub fn value(&self) -> HeaderValue {
        self.0.clone()
    }

    /// What makes it look mistyped as the value of `header`. Some services do take such a value.
    pub fn oddity(&self, header: &str) -> Option<&'static str> {
        let Ok(text) = self.0.to_str() else {
            return Some("has a character that is not ASCII, such as a no-break space");
        };
        let is_variable = |(name, value): (&str, &str)| {
            let mut name = name.trim_start_matches("export ").bytes();
            name.all(|it| matches!(it, b'A'..=b'Z' | b'0'..=b'9' | b'_'))
                && value.contains(|it| it != '=')
        };
        if (text.split_once(':')).is_some_and(|(name, _)| name.eq_ignore_ascii_case(header)) {
            Some("begins with the header's name")
        } else if text.starts_with(['"', '\'']) {
            Some("is in quotes")
        } else if text.split_once('=').is_some_and(is_variable) {
            Some("begins with the name of a variable")
        } else {
            None
        }
    }

    /// Whether a response has the secret as it is. An encoded or shortened copy is not found.
    pub fn is_in_response(&self, fields: &HeaderMap, body: &[u8]) -> bool {
        let secret = self.secret();
        let has = |bytes: &[u8], part: &[u8]| memmem::find(bytes, part).is_some();
        let lowered = secret.to_ascii_lowercase();
        has(body, secret)
            || fields.values().any(|it| has(it.as_bytes(), secret))
            || fields.keys().any(|it| has(it.as_ref(), &lowered))
    }

    /// Whether a variable's value has the key.
    pub fn is_in_text(&self, text: &[u8]) -> bool {
        has_any(text, &self.spellings())
    }

    /// Whether a file has the key.
    pub fn is_in_file(&self, path: &Path) -> io::Result<bool> {
        let (file, spellings, mut block) = (File::open(path)?, self.spellings(), Vec::new());
        let overlap = spellings.iter().map(Vec::len).max().unwrap_or_default();
        while (&file).take(BLOCK_BYTES).read_to_end(&mut block)? > 0 {
            if has_any(&block, &spellings) {
                return Ok(true);
            }
            block.drain(..block.len().saturating_sub(overlap));
        }
        Ok(false)
    }

    /// What follows a scheme such as `Bearer`, or else all of the value.
    fn secret(&self) -> &[u8] {
        let value = self.0.as_bytes();
        let start = value.iter().position(u8::is_ascii_whitespace);
        value[start.unwrap_or(0)..].trim_ascii_start()
    }

    /// The key as settings have it: without its scheme, decoded if it is a `Basic` one, and each in
    /// UTF-16 too.
    fn spellings(&self) -> Vec<Vec<u8>> {
        let text = String::from_utf8_lossy(self.0.as_bytes());
        let after_scheme = text
            .split_once(char::is_whitespace)
            .map_or(&*text, |it| it.1);
        let words = after_scheme.split(|it: char| it.is_whitespace() || ",;".contains(it));
        // As in `Token token="KEY"`.
        let values = words.clone().filter_map(|it| Some(it.split_once('=')?.1));
        let decoded = BASE64_STANDARD
            .decode(after_scheme.trim())
            .unwrap_or_default();
        // The user name is the key only if the password is a filler.
        let is_filler = |it: &[u8]| it.len() <= 1 || it == b"x-oauth-basic" || it == b"api_token";
        let password = decoded.rsplit(|it| *it == b':').find(|it| !is_filler(it));
        let keys = words
            .chain(values)
            .map(|it| it.trim_matches(['"', '\'']).as_bytes())
            .chain(password);
        let wide = |key: &[u8]| key.chunks(1).collect::<Vec<_>>().join(&0);
        keys.filter(|it| it.len() >= MIN_KEY_BYTES)
            .flat_map(|it| [it.to_vec(), wide(it)])
            .collect()
    }
}

fn has_any(bytes: &[u8], parts: &[Vec<u8>]) -> bool {
    parts.iter().any(|it| memmem::find(bytes, it).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "sk_test_0123456789";

    fn credential(text: &str) -> Credential {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        Credential::read(file.path()).unwrap()
    }

    #[test]
    fn each_common_mistake_is_cleaned_or_named() {
        assert_eq!(credential("Bearer a\u{a0}\r\n").value(), "Bearer a");
        for (text, is_odd) in [
            ("authorization: Bearer a", true),
            ("\"Bearer a\"", true),
            ("export PAYMENTS_KEY=a", true),
            ("Bearer\u{a0}a", true),
            ("Basic YTpi==", false),
            ("ABC123==", false),
            ("key=a:b", false),
        ] {
            let oddity = credential(text).oddity("Authorization");
            assert_eq!(oddity.is_some(), is_odd, "{text}");
        }
    }

    #[test]
    fn a_key_may_have_an_equals_sign() {
        let key = format!("{KEY}=1A2B");
        assert!(credential(&format!("Bearer {key}")).is_in_text(key.as_bytes()));
    }

    #[test]
    fn a_key_is_found_in_any_spelling_and_at_any_place_of_a_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let basic = ["KEY:", "KEY:X", "KEY:x-oauth-basic", "ann:KEY"]
            .map(|it| format!("Basic {}", BASE64_STANDARD.encode(it.replace("KEY", KEY))));
        let plain = ["Bearer KEY", "'KEY'", "Token token=\"KEY\", realm=a"]
            .map(|it| it.replace("KEY", KEY));
        let wide: Vec<u8> = KEY.encode_utf16().flat_map(u16::to_be_bytes).collect();
        let block = usize::try_from(BLOCK_BYTES).unwrap();
        for given in plain.into_iter().chain(basic) {
            for (content, is_found) in [
                (format!("KEY={KEY}\n").into_bytes(), true),
                ([&vec![b' '; block - 5], KEY.as_bytes()].concat(), true),
                (wide.clone(), true),
                (b"Bearer sk_test_placeholder".to_vec(), false),
            ] {
                std::fs::write(&file, content).unwrap();
                let found = credential(&given).is_in_file(file.path());
                assert_eq!(found.unwrap(), is_found, "{given}");
            }
        }
    }
}
