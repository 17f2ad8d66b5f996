//! The archive of a bounded ledger: files that keep what the ledger prunes.
//!
//! They hold the pieces that replicas give each other, each with its certificate, so nobody has to
//! trust an archive. Each replica writes its own directory, and a reader can combine several.

mod reader;
mod segment;
mod writer;

use std::path::{Path, PathBuf};

use byzantine_proof::Membership;
pub use reader::LedgerArchive;
pub use writer::Archiver;

/// The directory with the large bodies, each under its digest.
const BODIES: &str = "bodies";

/// The directory of one service, so that a later one of the same name cannot use its files.
/// `first` is the membership of epoch 0.
fn directory_of(root: &Path, first: &Membership) -> PathBuf {
    root.join(format!("{:.16}", first.digest().to_string()))
}
