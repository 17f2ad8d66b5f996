//! Text of a sidecar or an app inside a message.

/// The longest text that a message quotes.
const MAX_QUOTED_CHARS: usize = 1000;

/// The text as one line of limited length, without control characters.
pub(crate) fn quoted(text: &str) -> String {
    let text = text.trim_end().trim_end_matches('.');
    let start: String = text.chars().take(MAX_QUOTED_CHARS).collect();
    start.replace(char::is_control, " ")
}
