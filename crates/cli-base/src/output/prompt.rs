//! Yes-or-no questions on a terminal.

use std::io::{self, IsTerminal as _, Write as _};
use std::sync::mpsc;
use std::time::Duration;

use crate::output;

/// Asks a question whose default is no. Returns `None` if there is no terminal, or no answer came
/// within `patience`.
pub fn confirm(question: &str, patience: Option<Duration>) -> Option<bool> {
    if !(io::stdin().is_terminal() && output::is_watched() && is_in_foreground()) {
        return None;
    }
    write!(io::stderr(), "{} [y/N] ", output::printable(question)).ok()?;
    let (sender, answer) = mpsc::channel();
    std::thread::spawn(move || sender.send(io::stdin().lines().next()));
    let Ok(line) = answer.recv_timeout(patience.unwrap_or(Duration::MAX)) else {
        output::note("no answer");
        return None;
    };
    let line = line.and_then(Result::ok).unwrap_or_default();
    Some(matches!(line.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// A background job that reads its terminal is stopped. Only Linux tells.
fn is_in_foreground() -> bool {
    if cfg!(not(target_os = "linux")) {
        return true;
    }
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    let fields: Vec<&str> = after_name.split_whitespace().collect();
    matches!(fields[..], [_, _, group, _, _, foreground, ..] if group == foreground)
}
