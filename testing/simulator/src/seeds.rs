//! Recorded seeds: a file each, with a line of arguments behind lines of explanation.

use std::path::Path;

use crate::plan::Options;
use crate::selection::Selection;

/// A run that broke a promise once.
#[derive(Debug, Clone)]
pub struct Recorded {
    /// The file's name.
    pub name: String,
    pub options: Options,
}

/// Reads one file, or all files of a directory in the order of their names. Lines that begin
/// with `#` explain; every other line is the arguments of a run.
pub fn read(path: &Path) -> Result<Vec<Recorded>, String> {
    let unreadable = |error: std::io::Error| format!("cannot read {}: {error}", path.display());
    let mut files = vec![path.to_owned()];
    if path.is_dir() {
        let entries = std::fs::read_dir(path).map_err(unreadable)?;
        files = entries
            .filter_map(|entry| Some(entry.ok()?.path()))
            .collect();
        files.sort();
    }
    let mut recorded = Vec::new();
    for file in files {
        let text = std::fs::read_to_string(&file).map_err(unreadable)?;
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        for line in text
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
        {
            let selection = Selection::parse_line(line)
                .map_err(|reason| format!("{} is no seed file: {reason}", file.display()))?;
            recorded.push(Recorded {
                name: name.clone().into_owned(),
                options: selection.options(),
            });
        }
    }
    Ok(recorded)
}
