//! Online backups: a running replica's ledger, snapshot and secret in one encrypted, signed file.
//!
//! `docs/reference/backup-format.md` specifies the file. [`Source`] writes it, and [`unpack()`]
//! verifies it and makes a replica's directory of it. [`export`] gives out the app's own files.

mod age;
mod contents;
mod error;
pub mod export;
mod format;
mod rebuild;
mod socket;
mod source;
mod unpack;

pub use age::{Decryptor, Identities, Recipient};
pub use byzantine_store::archive::export as pack;
pub use error::BackupError;
pub use socket::connect;
pub use socket::{MAX_REQUEST_BYTES, Server};
pub use source::Source;
pub use unpack::{Unpacked, UnpackedSnapshot, unpack, unpack_decrypted};

type Result<T> = std::result::Result<T, BackupError>;
