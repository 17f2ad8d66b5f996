//! The behavior versions of a service, and the features that each has.
//!
//! A replay must send the app what it received the first time, and all replicas must certify the
//! same bytes. A change to either is therefore a [`Feature`], which only later versions have. No
//! other crate compares versions.

mod features;
mod versions;

pub use features::{Feature, Scope};
pub use versions::{LATEST, LibraryVersion, Version, adopted, is_known};
