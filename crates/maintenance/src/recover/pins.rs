//! The files beside the keys that hold what the service was created with.

use std::path::Path;

use super::{Result, files};

/// The names of the files with pinned settings.
pub(super) const PINS: [&str; 4] = ["behavior", "start", "secret-fingerprint", "restart-at-most"];

/// The pins that a new replica takes from beside the secret, and that no data directory records.
pub(super) const BESIDE_SECRET: [&str; 2] = ["start", "restart-at-most"];

const MAX_PIN_BYTES: usize = 128;

/// Names and contents.
pub(super) type Pins = Vec<(String, String)>;

/// Reads the pins among `names` that a directory has.
pub(super) fn read(directory: &Path, names: &[&str]) -> Result<Pins> {
    let mut pins = Vec::new();
    for &name in names {
        let text = files::read(&directory.join(name), MAX_PIN_BYTES)?;
        pins.extend(text.map(|text| (name.to_owned(), text)));
    }
    Ok(pins)
}
