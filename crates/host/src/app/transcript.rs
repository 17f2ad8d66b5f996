//! The output of one process, shortened for an error message.

use std::collections::VecDeque;
use std::fmt;

/// Lines kept at each end: Node.js names the cause of a crash first, Python last.
const KEPT: usize = 30;

/// So many lines of standard error stay among the last ones. The two streams are read in any order.
const KEPT_ERRORS: usize = 10;

/// What runtimes print, in lower case, when a port is taken.
const PORT_TAKEN: [&str; 2] = ["eaddrinuse", "already in use"];

/// The first and the last lines that a process printed.
#[derive(Debug, Clone, Default)]
pub struct Transcript {
    head: Vec<String>,
    omitted: usize,
    /// Each with whether it is from standard error.
    tail: VecDeque<(String, bool)>,
}

impl Transcript {
    pub(crate) fn push(&mut self, line: &str, is_error: bool) {
        if self.head.len() < KEPT {
            self.head.push(line.to_owned());
            return;
        }
        if self.tail.len() == KEPT {
            let are_few = self.tail.iter().filter(|it| it.1).count() <= KEPT_ERRORS;
            let place = self.tail.iter().position(|it| !(are_few && it.1));
            self.tail.remove(place.unwrap_or(0));
            self.omitted += 1;
        }
        self.tail.push_back((line.to_owned(), is_error));
    }

    /// Whether the process reported that its port is taken.
    pub fn reports_port_in_use(&self) -> bool {
        let lines = self.head.iter().chain(self.tail.iter().map(|it| &it.0));
        lines
            .map(|line| line.to_lowercase())
            .any(|line| PORT_TAKEN.iter().any(|phrase| line.contains(phrase)))
    }
}

/// Indented lines, each with its line end.
impl fmt::Display for Transcript {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let gap = (self.omitted > 0).then(|| format!("[lines omitted: {}]", self.omitted));
        let tail = self.tail.iter().map(|it| &it.0);
        let mut lines = self.head.iter().chain(&gap).chain(tail);
        lines.try_for_each(|line| writeln!(formatter, "    {line}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_output_keeps_both_ends() {
        let mut transcript = Transcript::default();
        (1..=100).for_each(|number| transcript.push(&number.to_string(), false));
        let text = transcript.to_string();
        assert!(text.starts_with("    1\n") && text.ends_with("    100\n"));
        assert!(text.contains("    30\n    [lines omitted: 40]\n    71\n"));
    }

    #[test]
    fn an_error_stays_although_much_output_is_read_after_it() {
        let mut transcript = Transcript::default();
        (1..=200).for_each(|number| transcript.push(&number.to_string(), number == 50));
        assert!(transcript.to_string().contains("]\n    50\n    172\n"));
    }
}
