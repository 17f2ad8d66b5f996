//! The command of `byz exec`, and what has come of running it.

use byzantine_proof::Digest;
use serde::{Deserialize, Serialize};

use crate::operation::{self, EXEC};

/// A command for the files of a `Directory` app. A replica is given it as JSON, beside its keys.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Command {
    words: Vec<String>,
    #[serde(default, with = "base64_text")]
    input: Vec<u8>,
    /// Configurations are public, and a command may be easy to guess.
    salt: String,
}

/// Why a command cannot be run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// It names no program.
    #[error("the command is empty")]
    Empty,
    /// No program can be given such a word.
    #[error("a word of the command has a zero byte")]
    ZeroByte,
    /// It exceeds [`Command::MAX_WORDS`] or [`Command::MAX_WORD_BYTES`].
    #[error("the command has more than 1,024 words, or more than 64 KiB")]
    TooLong,
    /// It exceeds [`Command::MAX_INPUT_BYTES`].
    #[error("the command's input is longer than 512 KiB")]
    InputTooLong,
}

/// How a command has ended on one replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CommandResult {
    /// The label of the attempt.
    pub label: String,
    /// Whether it ran in the trial, and not in the pause.
    pub is_trial: bool,
    /// Its exit code, as a shell tells it. `None` if it was ended before it had one.
    pub code: Option<u8>,
    /// The start of its standard output.
    #[serde(with = "base64_text")]
    pub output: Vec<u8>,
    /// The start of its standard error.
    #[serde(with = "base64_text")]
    pub errors: Vec<u8>,
    /// Whether either had more than [`Self::MAX_OUTPUT_BYTES`].
    pub is_cut: bool,
}

impl CommandResult {
    /// How much of each output is kept.
    pub const MAX_OUTPUT_BYTES: usize = 1 << 20;

    /// The file in a sidecar's data directory that holds the latest result, as JSON.
    pub const FILE: &str = "command-result";
}

impl Command {
    /// The most words.
    pub(crate) const MAX_WORDS: usize = 1024;

    /// The most bytes of all words together.
    pub const MAX_WORD_BYTES: usize = 64 << 10;

    /// The most bytes of standard input.
    pub const MAX_INPUT_BYTES: usize = 512 << 10;

    /// The command with these words and this standard input. No client may know `salt`, and each
    /// attempt needs another.
    ///
    /// # Errors
    /// Why it cannot be run.
    pub fn new(words: Vec<String>, input: Vec<u8>, salt: String) -> Result<Self, CommandError> {
        let command = Self { words, input, salt };
        command.check().map(|()| command)
    }

    /// The program and its arguments.
    pub fn words(&self) -> &[String] {
        &self.words
    }

    /// Its standard input.
    pub fn input(&self) -> &[u8] {
        &self.input
    }

    /// The name of the version that it leads to. `stem` must have no dot.
    pub fn name(&self, stem: &str) -> String {
        format!("{stem}-{EXEC}-{}", self.digits())
    }

    /// Whether it can be run, and is the one that a label names.
    pub fn is_named_by(&self, label: &str) -> bool {
        let named = operation::split(label).filter(|(_, word, _)| *word == EXEC);
        self.check().is_ok() && named.is_some_and(|(.., digits)| digits == self.digits())
    }

    fn check(&self) -> Result<(), CommandError> {
        let bytes: usize = self.words.iter().map(String::len).sum();
        if self.words.first().is_none_or(String::is_empty) {
            Err(CommandError::Empty)
        } else if self.words.iter().any(|it| it.contains('\0')) {
            Err(CommandError::ZeroByte)
        } else if self.words.len() > Self::MAX_WORDS || bytes > Self::MAX_WORD_BYTES {
            Err(CommandError::TooLong)
        } else if self.input.len() > Self::MAX_INPUT_BYTES {
            Err(CommandError::InputTooLong)
        } else {
            Ok(())
        }
    }

    fn digits(&self) -> String {
        let words = self.words.join("\0");
        let parts = [self.salt.as_bytes(), words.as_bytes(), &self.input];
        operation::digits(Digest::tagged("byzantine-command/v1", &parts))
    }
}

/// Shows none of it, since a command may hold personal data.
impl std::fmt::Debug for Command {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "Command({})", self.digits())
    }
}

mod base64_text {
    use data_encoding::BASE64;
    use serde::{Deserialize as _, Deserializer, Serializer, de};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&BASE64.encode(bytes))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
        let text = String::deserialize(from)?;
        BASE64.decode(text.as_bytes()).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Operation;

    fn command(words: &[&str], input: &[u8], salt: &str) -> Result<Command, CommandError> {
        let words = words.iter().map(|it| (*it).to_owned()).collect();
        Command::new(words, input.to_vec(), salt.to_owned())
    }

    #[test]
    fn a_label_names_one_command_with_its_input_and_salt() {
        let first = command(&["sh", "-c"], b"\xff", "salt").unwrap();
        let label = format!("{}.dir-5000-s1a2b3c4d", first.name("v3"));
        assert_eq!(Operation::of_label(&label), Some(Operation::Exec));
        let read: Command = serde_json::from_value(serde_json::json!(first)).unwrap();
        assert!(read.is_named_by(&label));
        for other in [
            command(&["sh-c"], b"\xff", "salt"),
            command(&["sh", "-c", ""], b"\xff", "salt"),
            command(&["sh", "-c"], b"", "salt"),
            command(&["sh", "-c"], b"\xff", "pepper"),
        ] {
            assert!(!other.unwrap().is_named_by(&label));
        }
    }

    #[test]
    fn a_command_that_cannot_be_run_is_refused() {
        let (long, input) = ("x".repeat(64 << 10), vec![0; 512 << 10]);
        assert!(command(&[&long], &input, "").is_ok());
        assert_eq!(command(&[], b"", ""), Err(CommandError::Empty));
        assert_eq!(command(&["a\0"], b"", ""), Err(CommandError::ZeroByte));
        assert_eq!(command(&[&long, "x"], b"", ""), Err(CommandError::TooLong));
        let more = [&input[..], b"x"].concat();
        assert_eq!(command(&["x"], &more, ""), Err(CommandError::InputTooLong));
    }
}
