//! The line of a crashed container's output that most likely says why.

use crate::observe::sidecar_status::quoted;

const ERROR_WORDS: [&str; 8] = [
    "error",
    "fail",
    "fatal",
    "panic",
    "exception",
    "denied",
    "cannot",
    "not permitted",
];

const REFUSED_ACCESS: [&str; 5] = [
    "read-only file system",
    "permission denied",
    "operation not permitted",
    "eacces",
    "erofs",
];

/// The last line that reads like an error, else the last line. Stack frames are indented.
pub(super) fn last_error(output: &str) -> Option<String> {
    let mut lines = output.lines().filter(|it| !it.trim().is_empty());
    let is_error = |line: &&str| !line.starts_with([' ', '\t']) && has_any(line, &ERROR_WORDS);
    let line = lines
        .clone()
        .rfind(is_error)
        .or_else(|| lines.next_back())?;
    Some(quoted(line.trim()))
}

/// Whether the text says that the app lacks a right that it would have in an ordinary pod.
pub(super) fn mentions_refused_access(text: &str) -> bool {
    has_any(text, &REFUSED_ACCESS)
}

fn has_any(text: &str, words: &[&str]) -> bool {
    let text = text.to_lowercase();
    words.iter().any(|word| text.contains(word))
}
