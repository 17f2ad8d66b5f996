//! Picks the line of a crashed container's output that most likely explains the crash.

use crate::shared::quotation::quoted;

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

/// The last line that looks like an error, or else the last line. Indented lines are stack frames,
/// and do not count as errors.
pub(super) fn last_error(output: &str) -> Option<String> {
    let mut lines = output.lines().filter(|it| !it.trim().is_empty());
    let is_error = |line: &&str| !line.starts_with([' ', '\t']) && has_any(line, &ERROR_WORDS);
    let line = lines
        .clone()
        .rfind(is_error)
        .or_else(|| lines.next_back())?;
    Some(quoted(line.trim()))
}

/// Whether the text reports denied access or a read-only file system.
pub(super) fn mentions_refused_access(text: &str) -> bool {
    has_any(text, &REFUSED_ACCESS)
}

fn has_any(text: &str, words: &[&str]) -> bool {
    let text = text.to_lowercase();
    words.iter().any(|word| text.contains(word))
}
