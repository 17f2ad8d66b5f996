//! The `Idempotency-Key` request header (httpapi draft): a structured-field string.

use std::fmt;

use sfv::{BareItem, Item, Parser};

use crate::error::ProofError;

/// The longest key in characters.
const MAX_LENGTH: usize = 255;

/// A key that names one request of one client, whatever gateway it is sent to and however often.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IdempotencyKey(String);

impl IdempotencyKey {
    /// Reads a header value: a quoted RFC 9651 string without parameters, or 1 to 255 visible
    /// ASCII characters that do not start with a double quote, which mean the same quoted.
    ///
    /// # Errors
    /// [`ProofError::IdempotencyKey`].
    pub fn parse(header: &str) -> Result<Self, ProofError> {
        if is_bare(header) {
            return Self::new(header);
        }
        let item = Parser::new(header)
            .parse::<Item>()
            .map_err(|_| ProofError::IdempotencyKey)?;
        match item.bare_item {
            BareItem::String(key) if item.params.is_empty() => Self::new(key.as_str()),
            _ => Err(ProofError::IdempotencyKey),
        }
    }

    /// A key of 1 to 255 printable ASCII characters, spaces among them.
    ///
    /// # Errors
    /// [`ProofError::IdempotencyKey`].
    pub fn new(key: &str) -> Result<Self, ProofError> {
        let printable = key.bytes().all(|byte| matches!(byte, b' '..=b'~'));
        let fits = (1..=MAX_LENGTH).contains(&key.len());
        if fits && printable {
            Ok(Self(key.to_owned()))
        } else {
            Err(ProofError::IdempotencyKey)
        }
    }

    /// The key without quotes and escapes.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The header value: quoted, with `"` and `\` escaped.
impl fmt::Display for IdempotencyKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.0.bytes().any(|byte| matches!(byte, b'\\' | b'"')) {
            return write!(formatter, "\"{}\"", self.0);
        }
        let escaped = self.0.replace('\\', "\\\\").replace('"', "\\\"");
        write!(formatter, "\"{escaped}\"")
    }
}

/// The expiry that a key of the form `until-<13 digits>-<anything>` names, in milliseconds since 1970.
pub fn key_expiry_ms(key: &str) -> Option<u64> {
    let (digits, _) = key.strip_prefix("until-")?.split_once('-')?;
    let plain = digits.len() == 13 && digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|_| plain)
}

fn is_bare(text: &str) -> bool {
    !text.starts_with('"') && text.bytes().all(|byte| byte.is_ascii_graphic())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bare_and_quoted_mean_the_same() {
        for text in ["abc-1", "\"abc-1\"", " \"abc-1\" "] {
            assert_eq!(
                IdempotencyKey::parse(text).unwrap().as_str(),
                "abc-1",
                "{text}"
            );
        }
        assert_eq!(
            IdempotencyKey::parse("1234").unwrap().to_string(),
            "\"1234\""
        );
        let escaped = IdempotencyKey::parse(r#""a\"\\b""#).unwrap();
        assert_eq!(escaped.as_str(), r#"a"\b"#);
        assert_eq!(escaped.to_string(), r#""a\"\\b""#);
    }

    #[test]
    fn unquoted_keys_may_have_any_visible_character() {
        let longest = "k".repeat(255);
        for text in ["order:17", "YQ+/==", "?1", r#"a"\b"#, "a;b,c", &longest] {
            let key = IdempotencyKey::parse(text).unwrap();
            assert_eq!(key.as_str(), text);
            assert_eq!(IdempotencyKey::parse(&key.to_string()), Ok(key));
        }
    }

    #[test]
    fn other_values_are_refused() {
        let long = "a".repeat(256);
        let quoted = format!("\"{long}\"");
        let bad = [
            "",
            "\"\"",
            "a b",
            "\"a",
            "\"a\";b",
            "\"a\", \"b\"",
            " a",
            "a\u{7f}",
            "ä",
        ];
        for text in bad.into_iter().chain([long.as_str(), quoted.as_str()]) {
            assert!(IdempotencyKey::parse(text).is_err(), "{text}");
        }
    }
}
