//! Runs apps as processes of this machine, each with a private view of its files.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

pub mod app;
pub mod console;
pub mod credential;
pub mod executable;
pub mod project;
pub mod scratch;

/// Walks a tree of any depth. By default each level would keep a file descriptor open.
pub fn walk(root: impl AsRef<std::path::Path>) -> walkdir::WalkDir {
    const OPEN_DIRECTORIES: usize = 32;
    walkdir::WalkDir::new(root).max_open(OPEN_DIRECTORIES)
}
