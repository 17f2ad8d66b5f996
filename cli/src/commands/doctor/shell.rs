//! Command lines that a user can paste into a shell.

use std::fmt::Write as _;

use byzantine_cli_base::output::printable;

/// Joins the words, and quotes those that need it.
pub(super) fn line(words: &[String]) -> String {
    let quoted = words.iter().map(|word| {
        let is_visible = printable(word) == *word && !word.contains(['\t', '\n']);
        let quoted = shlex::try_quote(word).ok().filter(|_| is_visible);
        quoted.unwrap_or_else(|| escape(word).into())
    });
    quoted.collect::<Vec<_>>().join(" ")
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
