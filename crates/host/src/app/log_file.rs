//! A log file that does not grow for ever.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// At this size the file becomes `NAME.old` and a new one begins.
const MAX_BYTES: u64 = 32 << 20;

/// Begins each line that says what the next lines belong to.
const HEADING: &str = "[byz]";

/// Replaces that text in a process's own lines.
const ESCAPED: &str = r"\[byz\]";

/// An open log file.
pub(super) struct LogFile {
    path: PathBuf,
    file: File,
    bytes: u64,
    /// That of the last line that was written since the file was opened.
    mark: String,
}

impl LogFile {
    /// Opens a file at its end.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = OpenOptions::new().create(true).append(true).open(path)?;
        let bytes = file.metadata()?.len();
        Ok(Self {
            path: path.to_owned(),
            file,
            bytes,
            mark: String::new(),
        })
    }

    /// Appends a line, below a heading if it has another mark than the last. `mark` may be empty.
    pub(super) fn line(&mut self, mark: &str, line: &str) -> io::Result<()> {
        if self.bytes >= MAX_BYTES {
            std::fs::rename(&self.path, self.path.with_extension("log.old"))?;
            *self = Self::open(&self.path)?;
        }
        let text = match mark {
            "" => format!("{line}\n"),
            _ if mark == self.mark => format!("{}\n", line.replace(HEADING, ESCAPED)),
            _ => format!("{HEADING} {mark}\n{}\n", line.replace(HEADING, ESCAPED)),
        };
        self.bytes += text.len() as u64;
        self.file.write_all(text.as_bytes())?;
        mark.clone_into(&mut self.mark);
        Ok(())
    }
}
