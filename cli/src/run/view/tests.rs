//! Views of real directories.
