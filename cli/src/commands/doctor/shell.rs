//! Command lines that a user can paste into a shell.

use std::fmt::Write as _;

use crate::output::printable;

/// Joins the words, and quotes those that need it.
pub(super) fn line(words: &[String]) -> String {
    let quoted = words.iter().map(|word| {
        if printable(word) == *word && !word.contains(['\t', '\n']) {
            quote(word)
        } else {
            escape(word)
        }
    });
    quoted.collect::<Vec<_>>().join(" ")
}

fn quote(word: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "_-./:=,@+".contains(it);
    if !word.is_empty() && !word.starts_with('=') && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// Quotes a word as `$'…'`, for characters that a terminal would interpret or alter.
fn escape(word: &str) -> String {
    let mut text = "$'".to_owned();
    for byte in word.bytes() {
        if matches!(byte, b' '..=b'~') && !b"'\\!".contains(&byte) {
            text.push(byte.into());
        } else {
            // Writing to a String cannot fail.
            let _ = write!(text, "\\{byte:03o}");
        }
    }
    text + "'"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_gets_the_words_back() {
        let words = ["a", "", "{port}", "it's $HOME; *", "é\u{1b}[2J\n1\\'", "~"].map(String::from);
        let script = printable(format!("printf '%s\\0' {}", line(&words)));
        let mut bash = std::process::Command::new("bash");
        let printed = bash.args(["-c", &script]).output().unwrap().stdout;
        assert_eq!(String::from_utf8(printed).unwrap(), words.join("\0") + "\0");
    }
}
