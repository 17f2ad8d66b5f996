//! Phrases that several messages share.

use std::fmt::Display;

use byzantine_resource::Problem;

/// Joins items with commas, as in `0, 2`.
pub(super) fn listed(items: impl IntoIterator<Item = impl Display>) -> String {
    let each: Vec<String> = items.into_iter().map(|it| it.to_string()).collect();
    each.join(", ")
}

/// The message while these replicas have not enrolled.
pub(super) fn awaiting_keys(ordinals: impl Iterator<Item = u32>) -> String {
    let missing = listed(ordinals);
    format!(
        "waiting for the keys of replicas {missing}. Next: if this persists, see status.members"
    )
}

/// Replicas by their short names: `r0, r2`.
pub(super) fn named(ordinals: &[u32]) -> String {
    listed(ordinals.iter().map(|it| format!("r{it}")))
}

pub(super) fn one_line(problem: &Problem) -> String {
    let (path, given) = (&problem.path, &problem.given);
    format!(
        "{path} is {given}: {}. Next: {}",
        problem.why, problem.next_step
    )
}
