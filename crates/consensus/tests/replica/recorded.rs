//! Files with recorded output. `BYZANTINE_REWRITE=1` records them anew.
#![allow(clippy::disallowed_methods, reason = "what is recorded lies in files")]

use std::path::{Path, PathBuf};

/// A path below `tests/`.
pub(crate) fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests")
        .join(name)
}

/// Asserts that `print`, given the text of a file, prints that text.
pub(crate) fn compare(file: &Path, print: impl FnOnce(&str) -> String) {
    println!("{}", file.display());
    let recorded = std::fs::read_to_string(file).unwrap();
    let printed = print(&recorded);
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        return std::fs::write(file, printed).unwrap();
    }
    for (number, (printed, recorded)) in (1..).zip(printed.lines().zip(recorded.lines())) {
        assert_eq!(
            printed,
            recorded,
            "{}:{number}: see CONTRIBUTING.md on golden files",
            file.display()
        );
    }
    assert_eq!(printed, recorded);
}
