//! Phrases that several messages share.

/// Replicas by their short names: `r0, r2`.
pub(super) fn named(ordinals: &[u32]) -> String {
    let names: Vec<String> = ordinals.iter().map(|it| format!("r{it}")).collect();
    names.join(", ")
}
