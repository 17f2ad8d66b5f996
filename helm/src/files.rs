//! Files of the repository.

use std::path::{Path, PathBuf};

/// A path below the root of the repository.
pub fn path(relative: &str) -> PathBuf {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let root = package.parent().expect("a package lies in its workspace");
    root.join(relative)
}

/// Every document of the repository, by its path: those at the root, and all below `docs/`.
pub fn documents() -> Vec<String> {
    let mut found = Vec::new();
    let manual = [
        "earlier-releases",
        "guides",
        "internals",
        "operations",
        "reference",
    ]
    .map(|part| format!("docs/{part}/"));
    let others = ["", "docs/", "helm/byzantine-operator/"].map(str::to_owned);
    for directory in others.iter().chain(&manual) {
        let entries = std::fs::read_dir(path(directory));
        let entries = entries.unwrap_or_else(|error| panic!("{directory}: {error}"));
        let names = entries
            .flatten()
            .map(|entry| entry.file_name().to_string_lossy().into_owned());
        let documents = names.filter(|name| {
            let extension = Path::new(name).extension();
            extension.is_some_and(|extension| extension == "md")
        });
        found.extend(documents.map(|name| format!("{directory}{name}")));
    }
    found
}

/// The text of a file.
pub fn text(relative: &str) -> String {
    let read = std::fs::read_to_string(path(relative));
    read.unwrap_or_else(|error| panic!("{relative}: {error}"))
}
