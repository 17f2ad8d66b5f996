//! How good and broken manifests are read.

mod broken;
mod misplaced;
mod reading;
mod variants;
