//! Standard output and error of the process.
//!
//! Much of what is printed comes from gateways, replicas and apps. None of it may steer a terminal,
//! where it could draw a success that never was, or [begin a line](foreign).
//!
//! A failed write never ends the process, which may be halfway through a change or have a failure
//! still to report. It is recorded here, and decides the exit code only of a command that succeeds.

pub mod foreign;
pub mod hangup;
pub mod instant;
pub mod prompt;

use std::fmt::{Display, Write as _};
use std::io::{self, IsTerminal as _, Write as _};
use std::sync::OnceLock;

use anstream::{AutoStream, ColorChoice};
use clap::ValueEnum;
use clap::builder::styling::{AnsiColor, Style};
use serde::Serialize;

/// Lines of a list that are shown; all of them are in the JSON.
const LISTED: usize = 20;

/// Why the first write to standard output failed.
static LOSS: OnceLock<io::ErrorKind> = OnceLock::new();

/// For people or for programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum OutputFormat {
    /// Human-readable text
    #[default]
    Text,
    /// One JSON document
    Json,
}

/// A number with the words that follow it, in the singular or the plural.
pub fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

/// Prints text to standard output.
pub fn print(text: impl Display) {
    print_bytes(format!("{}\n", printable(text)).as_bytes());
}

/// Prints what a quorum certified: byte by byte, but to a terminal as text that cannot steer it.
pub fn print_certified(bytes: &[u8]) {
    if io::stdout().is_terminal() {
        print_bytes(printable(String::from_utf8_lossy(bytes)).as_bytes());
    } else {
        print_bytes(bytes);
    }
}

/// Prints bytes to standard output as they are: our own, or those of who asked for that.
pub fn print_bytes(bytes: &[u8]) {
    print_with(|| io::stdout().write_all(bytes));
}

/// Runs something that writes to standard output, and reports the first failure at once.
pub fn print_with(write: impl FnOnce() -> io::Result<()>) {
    if let Err(error) = write().and_then(|()| io::stdout().flush())
        && LOSS.set(error.kind()).is_ok()
        && has_failed()
    {
        complain(&format_args!(
            "cannot write to standard output: {error}\n  next: check the free disk space; only the \
             output is lost, so see what the command has done before you repeat it"
        ));
    }
}

/// Whether some output did not arrive. A command that only prints can then stop.
pub fn is_lost() -> bool {
    LOSS.get().is_some()
}

/// Whether output is lost for another reason than a reader that has had enough (`| head`).
pub fn has_failed() -> bool {
    LOSS.get()
        .is_some_and(|kind| *kind != io::ErrorKind::BrokenPipe)
}

/// Prints `document` to standard output as indented JSON.
pub fn print_json(document: &impl Serialize) {
    let text = serde_json::to_string_pretty(document);
    print(text.expect("documents of strings and numbers always serialise"));
}

/// Lines as a list that does not fill a screen.
pub fn list(lines: &[String]) -> String {
    let shown = lines.iter().take(LISTED);
    let mut list: Vec<String> = shown.map(|line| format!("  - {line}")).collect();
    if let Some(more @ 1..) = lines.len().checked_sub(LISTED) {
        list.push(format!("  and {more} more: --output json"));
    }
    list.join("\n")
}

/// Prints text to standard error; nothing can be done when that fails.
pub fn note(text: impl Display) {
    let _ = writeln!(io::stderr().lock(), "{}", printable(text));
}

/// Replaces the current line of the terminal on standard error; an empty text erases it.
pub fn status_line(text: &str) {
    let _ = write!(io::stderr().lock(), "\r{text:<48}\r");
}

/// Prints an error with its cause and next step.
pub fn complain(error: &impl Display) {
    let word = styled(AnsiColor::Red.on_default(), "error:");
    let _ = writeln!(io::stderr().lock(), "{word} {}", printable(error));
}

/// Prints `text` to standard error after `warning:`, made safe for a terminal.
pub fn warn(text: impl Display) {
    let word = styled(AnsiColor::Yellow.on_default(), "warning:");
    let _ = writeln!(io::stderr().lock(), "{word} {}", printable(text));
}

/// Text without characters that a terminal obeys or that turn the order of others around; each
/// stands there as in JSON, so that a JSON document remains one.
pub fn printable(text: impl Display) -> String {
    let text = text.to_string();
    let mut printable = String::with_capacity(text.len());
    for letter in text.chars() {
        if steers(letter) {
            // Writing to a String cannot fail.
            let _ = write!(printable, "\\u{:04x}", u32::from(letter));
        } else {
            printable.push(letter);
        }
    }
    printable
}

/// A replica's text within a line of ours: it cannot begin another line, or fill the screen.
pub fn quoted(text: &str) -> String {
    const SHOWN: usize = 500;
    foreign::line(format_args!("{text:.SHOWN$}"))
}

/// One line for each item, whatever it contains.
pub fn lines(items: &[String], separator: &str) -> String {
    let lines: Vec<String> = items.iter().map(foreign::line).collect();
    lines.join(separator)
}

fn steers(letter: char) -> bool {
    let turns = matches!(letter, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}'
        | '\u{2066}'..='\u{2069}');
    let separates = matches!(letter, '\u{2028}' | '\u{2029}');
    turns || separates || (letter.is_control() && !matches!(letter, '\n' | '\t'))
}

/// Text in a style, where standard error shows styles.
pub fn styled(style: Style, text: impl Display) -> String {
    match AutoStream::choice(&io::stderr()) {
        ColorChoice::Never => text.to_string(),
        _ => format!("{style}{text}{style:#}"),
    }
}

/// Whether a person watches standard error.
pub fn is_watched() -> bool {
    io::stderr().is_terminal()
}

/// The first items of a list on one line, and how many more there are.
pub fn summary(items: &[impl Display]) -> String {
    const SHOWN: usize = 8;
    abridged(items, SHOWN)
}

/// Like [`summary`], with at most `limit` items.
pub fn abridged(items: &[impl Display], limit: usize) -> String {
    let shown: Vec<String> = items.iter().take(limit).map(foreign::line).collect();
    match items.len().saturating_sub(limit) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_is_singular() {
        let texts = [0, 1, 2].map(|count| counted(count, "call", "calls"));
        assert_eq!(texts, ["0 calls", "1 call", "2 calls"]);
    }

    #[test]
    fn no_item_begins_a_line() {
        let items = ["a\nb".to_owned(), "c\u{2028}d\u{85}e".to_owned()];
        assert_eq!(printable(summary(&items)), "a b, c\\u2028d\\u0085e");
        assert_eq!(printable(lines(&items, "\n")), "a b\nc\\u2028d\\u0085e");
    }

    #[test]
    fn nothing_steers_a_terminal() {
        let text = "a\tb\n\u{1b}[2Jc\u{7}\r\u{9b}1K\u{7f}\u{202e}é";
        let expected = "a\tb\n\\u001b[2Jc\\u0007\\u000d\\u009b1K\\u007f\\u202eé";
        assert_eq!(printable(text), expected);
        let json = serde_json::to_string(text).unwrap();
        assert_eq!(
            serde_json::from_str::<String>(&printable(json)).unwrap(),
            text
        );
    }
}
