//! The released path of [`byzantine_files::write_atomically`].

pub use byzantine_files::write_atomically as write;
