//! Keeps the lines that a git server sends to a pusher, without its progress meters.
//!
//! A meter overwrites itself after a carriage return, as often as a timer says. Its last state goes
//! too: that may have a rate, and some meters appear only on a slow machine.

use super::{DATA_BYTES, MESSAGES, write_band};

/// A longer line is taken as several.
const LINE_BYTES: usize = 4096;

/// The words in a meter's figures.
const UNITS: [&str; 6] = ["byte", "bytes", "KiB", "MiB", "GiB", "s"];

/// The messages that are not written yet: less than a packet and a line.
#[derive(Debug, Default)]
pub(super) struct Messages {
    /// Lines that are kept.
    lines: Vec<u8>,
    line: Vec<u8>,
    /// Whether a carriage return has followed `line`. Only a line feed then keeps it.
    has_returned: bool,
}

impl Messages {
    /// Takes the text of a packet, and writes the packets that are full.
    pub(super) fn add(&mut self, text: &[u8], output: &mut Vec<u8>) {
        for &byte in text {
            let has_returned = std::mem::replace(&mut self.has_returned, byte == b'\r');
            if byte == b'\r' {
                continue;
            }
            if has_returned && byte != b'\n' {
                self.line.clear();
            }
            self.line.push(byte);
            if byte == b'\n' || self.line.len() == LINE_BYTES {
                self.end_line();
            }
        }
        let full = self.lines.len() - self.lines.len() % DATA_BYTES;
        write_band(MESSAGES, self.lines.drain(..full).as_slice(), output);
    }

    /// Nothing more is added to the current line.
    pub(super) fn end_line(&mut self) {
        if !std::mem::take(&mut self.has_returned) && !is_finished_meter(&self.line) {
            self.lines.extend_from_slice(&self.line);
        }
        self.line.clear();
    }

    /// Writes all lines that have ended.
    pub(super) fn write_lines(&mut self, output: &mut Vec<u8>) {
        write_band(MESSAGES, &std::mem::take(&mut self.lines), output);
    }
}

/// Whether a line is like `Title: 100% (5/5), 1.20 KiB | 3.00 MiB/s, done.`, or `Title: 5, done.`.
fn is_finished_meter(line: &[u8]) -> bool {
    let line = line.strip_suffix(b", done.\n").map(String::from_utf8_lossy);
    let Some((_, figures)) = line.as_ref().and_then(|it| it.rsplit_once(": ")) else {
        return false;
    };
    let mut words = figures.split(|it: char| it.is_ascii_digit() || " %(/),.|".contains(it));
    figures
        .trim_start()
        .starts_with(|it: char| it.is_ascii_digit())
        && words.all(|it| it.is_empty() || UNITS.contains(&it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_overwritten_text_and_finished_meters_are_removed() {
        for (said, kept) in [
            ("a\r\nb\r\r\n\r\n", "a\nb\n\n"),
            (
                "Counting:  5% (1/20)\rfatal: bad object\n",
                "fatal: bad object\n",
            ),
            ("\r1 of 2\r2 of 2\nlast\r", "2 of 2\n"),
            ("Writing: 3, 250 bytes | 1 byte/s  , done.\n", ""),
            (
                "Tests: 3 failed, done.\nDeploy: , done.\n",
                "Tests: 3 failed, done.\nDeploy: , done.\n",
            ),
        ] {
            let mut messages = Messages::default();
            messages.add(said.as_bytes(), &mut Vec::new());
            messages.end_line();
            assert_eq!(messages.lines, kept.as_bytes(), "{said:?}");
        }
    }
}
