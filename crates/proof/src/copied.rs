//! Reads the files that administrators copy and mail to each other: a proposed configuration, and
//! the public keys of a replica.
//!
//! Both are read as a sequence of words, so the encoding, line breaks, quoting and surrounding text
//! do not matter. The words themselves must be exact.

use crate::configuration::{Configuration, MAX_CONFIGURATION_BYTES};
use crate::encoding::reject_nul;
use crate::error::ProofError;
use crate::keys::PublicKey;
use crate::membership::Member;
use crate::replica_id::ReplicaId;

/// Leaves room for UTF-16, and for the mail around the text.
const MAX_FILE_BYTES: usize = 8 * MAX_CONFIGURATION_BYTES;

const FORMAT: &str = "file";

const FIRST_WORD: &str = "byzantine-configuration/v1";

impl Configuration {
    /// Reads a configuration that may have passed through an editor, a shell or a mail program.
    ///
    /// # Errors
    /// [`ProofError::Copied`] if the file holds none or several different ones; otherwise as
    /// [`Configuration::parse`], with lines counted from the first one of the configuration.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, ProofError> {
        let text = decode(bytes)?;
        let words = words(&text, |_| false);
        let copies = words.split(|word| *word == FIRST_WORD).skip(1);
        let copies: Result<Vec<_>, _> = copies.map(|it| Self::parse(&reflow(it))).collect();
        only(copies?).map_err(|count| ProofError::Copied {
            problem: match count {
                0 => "has no line `byzantine-configuration/v1`",
                _ => "holds several different configurations",
            },
        })
    }
}

impl Member {
    /// Reads the public keys that `byz keygen` printed, as text or as JSON.
    ///
    /// # Errors
    /// [`ProofError::Copied`] if a key is missing or given twice; otherwise as
    /// [`PublicKey::from_base64`].
    pub fn from_bytes(id: ReplicaId, bytes: &[u8]) -> Result<Self, ProofError> {
        let text = decode(bytes)?;
        let words = words(&text, |letter| "{}\":,“”>".contains(letter));
        let key = |name: &str, missing| {
            // The names also occur in ordinary sentences.
            let pairs = words.windows(2);
            let named = pairs.filter(|pair| pair[0] == name && pair[1].len() > 32);
            let keys: Result<_, _> = named.map(|pair| PublicKey::from_base64(pair[1])).collect();
            only(keys?).map_err(|count| ProofError::Copied {
                problem: match count {
                    0 => missing,
                    _ => "holds the keys of several replicas",
                },
            })
        };
        Ok(Self {
            id,
            vote: key("vote", "has no vote key")?,
            cosigner: key("cosigner", "has no cosigner key")?,
            link: key("link", "has no link key")?,
        })
    }
}

fn decode(bytes: &[u8]) -> Result<String, ProofError> {
    if bytes.len() > MAX_FILE_BYTES {
        return Err(ProofError::TooLong {
            format: FORMAT,
            length: bytes.len(),
            limit: MAX_FILE_BYTES,
        });
    }
    // The words are ASCII, so the text around them may be malformed, as in a legacy code page.
    let (text, ..) = encoding_rs::UTF_8.decode(bytes);
    let format = FORMAT;
    reject_nul(&text).map_err(|problem| ProofError::Encoding { format, problem })?;
    Ok(text.into_owned())
}

/// The words of a text, without the marks that quote a mail.
fn words(text: &str, separates: impl Fn(char) -> bool) -> Vec<&str> {
    let is_invisible = |letter| matches!(letter, '\u{feff}' | '\u{200b}' | '\u{1a}');
    let is_gap = |letter: char| letter.is_whitespace() || is_invisible(letter) || separates(letter);
    // The marks start a line; within a word, such as a list of hosts, `>` is a letter.
    let words = text.split(is_gap).map(|it| it.trim_start_matches('>'));
    words.filter(|it| !it.is_empty()).collect()
}

/// Puts the words that follow [`FIRST_WORD`] on their lines. The text ends with the last replica.
fn reflow(mut words: &[&str]) -> String {
    let (mut text, mut members, mut replicas) = (format!("{FIRST_WORD}\n"), 0, 0);
    while replicas == 0 || replicas < members {
        let length = match words {
            [] => break,
            ["byzantine-membership/v1", ..] => 1,
            ["switch" | "initial-http", "-", ..] => 2,
            ["switch" | "member", ..] => 4,
            // Each setting is a word `name=value`, and the name of no line has a `=`.
            ["http" | "initial-http", rest @ ..] => {
                1 + rest.iter().take_while(|it| it.contains('=')).count()
            }
            ["replica", ..] => 5,
            _ => 2,
        };
        let (line, rest) = words.split_at(length.min(words.len()));
        members += usize::from(line[0] == "member");
        replicas += usize::from(line[0] == "replica");
        text = text + &line.join(" ") + "\n";
        words = rest;
    }
    text
}

/// The value that all items share, or the number of different ones.
fn only<T: PartialEq>(mut items: Vec<T>) -> Result<T, usize> {
    items.dedup();
    let count = items.len();
    items.pop().filter(|_| count == 1).ok_or(count)
}
