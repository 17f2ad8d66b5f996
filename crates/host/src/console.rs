//! One place that writes to the terminal, so that logs and the status line do not mix.
//!
//! Announcements go to standard output, logs and the status line to standard error. Logs that come
//! faster than the terminal takes them are left out there, counted, and whole in their files.

use std::fmt::Display;
use std::io::{self, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use byzantine_cli_base::output;
use clap::builder::styling::{AnsiColor, Style};
use tokio::sync::{mpsc, oneshot};

/// Lines waiting for the terminal.
const QUEUE: usize = 4096;

const COLOURS: [AnsiColor; 6] = [
    AnsiColor::Cyan,
    AnsiColor::Green,
    AnsiColor::Yellow,
    AnsiColor::Blue,
    AnsiColor::Magenta,
    AnsiColor::BrightRed,
];

enum Item {
    /// For standard output.
    Announcement(String),
    /// For standard error.
    Log(String),
    /// The last line of a terminal.
    Status(String),
    End(oneshot::Sender<()>),
}

/// The way to the terminal.
#[derive(Clone)]
pub struct Console {
    items: mpsc::Sender<Item>,
    dropped: Arc<AtomicU64>,
    quiet: bool,
}

impl Console {
    /// Starts the thread that writes; a slow terminal holds up nobody else.
    pub fn start(quiet: bool) -> Self {
        let (items, received) = mpsc::channel(QUEUE);
        let dropped = Arc::new(AtomicU64::new(0));
        let lost = Arc::clone(&dropped);
        std::thread::spawn(move || write(received, &lost));
        Self {
            items,
            dropped,
            quiet,
        }
    }

    /// Says something of `byz run` itself.
    pub async fn announce(&self, text: impl Display) {
        // The writer lives until `end`.
        let _ = self.items.send(Item::Announcement(text.to_string())).await;
    }

    /// Shows a warning on standard error. It is never left out, not even with `--quiet`.
    pub async fn warn(&self, text: impl Display) {
        self.alert(AnsiColor::Yellow, "warning:", text).await;
    }

    /// Shows an error that does not end the run, like [`Console::warn`].
    pub async fn complain(&self, text: impl Display) {
        self.alert(AnsiColor::Red, "error:", text).await;
    }

    async fn alert(&self, color: AnsiColor, word: &str, text: impl Display) {
        let word = output::styled(color.on_default(), word);
        let line = format!("{word} {}", output::printable(text));
        let _ = self.items.send(Item::Log(line)).await;
    }

    /// Shows a line of a process, or leaves it out when too many wait.
    pub(crate) fn log(&self, label: &Label, line: &str) {
        if self.quiet {
            return;
        }
        let item = Item::Log(format!("{} {}", label.0, output::printable(line)));
        if self.items.try_send(item).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Replaces the status line, where there is a terminal.
    pub fn status(&self, line: &str) {
        // The next one follows in a second.
        let _ = self.items.try_send(Item::Status(output::printable(line)));
    }

    /// Waits until everything said so far is written.
    pub async fn end(&self) {
        let (done, written) = oneshot::channel();
        if self.items.send(Item::End(done)).await.is_ok() {
            let _ = written.await;
        }
    }
}

/// Which process a line is of.
#[derive(Debug, Clone)]
pub struct Label(String);

impl Label {
    /// A prefix with the replica's number and `part`, in the color of that replica.
    pub fn new(replica: usize, part: &str) -> Self {
        let colour = COLOURS[replica % COLOURS.len()].on_default();
        Self(output::styled(colour, format_args!("{replica} {part:<7}|")))
    }

    /// For a process that belongs to no replica.
    pub fn of_service(part: &str) -> Self {
        Self(format!("{part:<9}|"))
    }
}

/// A closed terminal or a full disk must not end the service.
fn write(mut items: mpsc::Receiver<Item>, dropped: &AtomicU64) {
    let live = output::is_watched();
    let (mut status, dimmed) = (String::new(), Style::new().dimmed());
    while let Some(item) = items.blocking_recv() {
        let mut stderr = io::stderr().lock();
        if live && !status.is_empty() {
            let _ = write!(stderr, "\r\x1b[2K");
        }
        let lost = dropped.swap(0, Ordering::Relaxed);
        if lost > 0 {
            let _ = writeln!(stderr, "({lost} lines omitted; they are in the log files)");
        }
        match item {
            Item::Announcement(text) => output::print(text),
            Item::Log(text) => {
                let _ = writeln!(stderr, "{text}");
            }
            Item::Status(text) => status = text,
            Item::End(done) => {
                let _ = done.send(());
                return;
            }
        }
        if live && !status.is_empty() {
            let _ = write!(stderr, "{dimmed}{status}{dimmed:#}");
            let _ = stderr.flush();
        }
    }
}
