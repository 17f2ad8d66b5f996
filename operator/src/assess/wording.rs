//! Phrases that several messages share.

use std::fmt::Display;

/// Such as `0, 2`.
pub(super) fn listed(items: impl IntoIterator<Item = impl Display>) -> String {
    let each: Vec<String> = items.into_iter().map(|it| it.to_string()).collect();
    each.join(", ")
}

/// Replicas by their short names: `r0, r2`.
pub(super) fn named(ordinals: &[u32]) -> String {
    listed(ordinals.iter().map(|it| format!("r{it}")))
}
