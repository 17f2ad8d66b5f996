//! Log lines on standard error: JSON for machines, text for people. Bodies, keys and header
//! values are never logged.

use std::io::{self, IsTerminal as _, Write};

use tracing_subscriber::filter::LevelFilter;

use crate::config::{ConfigError, Log, LogFormat};
use crate::error::SidecarError;

/// Starts logging for the whole process; later calls change nothing.
pub fn start(log: &Log) -> Result<(), SidecarError> {
    let refused = |_| ConfigError::Field {
        field: "log.level",
        found: log.level.clone(),
        rule: "use error, warn, info, debug or trace",
    };
    let level: LevelFilter = log.level.parse().map_err(refused)?;
    let subscriber = tracing_subscriber::fmt()
        .with_max_level(level)
        .with_writer(|| OneLine(io::stderr()))
        .with_ansi(io::stderr().is_terminal());
    // Only the first subscriber counts: tests and embedders may have set theirs.
    let _ = match log.format {
        LogFormat::Json => subscriber.json().try_init(),
        LogFormat::Text => subscriber.try_init(),
    };
    Ok(())
}

/// Keeps an event on one line, whatever a client or an app has put into its message or its fields.
/// The subscriber writes each event at once.
struct OneLine<W>(W);

impl<W: Write> Write for OneLine<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = event.strip_suffix(b"\n").unwrap_or(event).iter();
        let text = text.map(|it| if b"\n\r".contains(it) { b' ' } else { *it });
        self.0.write_all(&text.chain(*b"\n").collect::<Vec<u8>>())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_message_nor_a_field_begins_a_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = file.reopen().unwrap();
        let writer = move || OneLine(log.try_clone().unwrap());
        let subscriber = tracing_subscriber::fmt().with_writer(writer).finish();
        let name = "a\nINFO forged";
        tracing::subscriber::with_default(subscriber, || tracing::warn!(%name, "wrote {name}"));
        let text = std::fs::read_to_string(file.path()).unwrap();
        assert_eq!(text.matches("a INFO forged").count(), 2, "{text}");
        assert_eq!(text.find('\n'), Some(text.len() - 1), "{text}");
    }
}
