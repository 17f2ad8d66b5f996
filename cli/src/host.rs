//! Runs apps as processes of this machine, each with a private view of its files.

pub(crate) mod app;
pub(crate) mod console;
pub(crate) mod executable;
pub(crate) mod project;
pub(crate) mod scratch;

/// Walks a tree of any depth. By default each level would keep a file descriptor open.
pub(crate) fn walk(root: impl AsRef<std::path::Path>) -> walkdir::WalkDir {
    const OPEN_DIRECTORIES: usize = 32;
    walkdir::WalkDir::new(root).max_open(OPEN_DIRECTORIES)
}
