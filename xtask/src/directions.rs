//! Which crate may link which: dependencies point one way, and the core links nothing impure.
//!
//! Proved from what cargo resolves, build dependencies included. Dev-dependencies are free: they
//! are in no binary.

use crate::Done;
use crate::command::{command, output};

/// Each crate of the workspace, and those of the workspace that it links, itself or through others.
const MAY_LINK: &str = "
    byzantine-behavior:
    byzantine-proof: behavior
    byzantine-files:
    byzantine-journal:
    byzantine-determinism: behavior
    byzantine-config: behavior proof
    byzantine-resource: behavior config proof status
    byzantine-status:
    byzantine-version:
    byzantine-switch: behavior config proof resource status
    byzantine-consensus: behavior proof
    byzantine-evidence: behavior consensus proof
    byzantine-recovery: behavior consensus proof status
    byzantine-sidecar: behavior config consensus determinism evidence files journal proof recovery status version
    byzantine-adversary: behavior sidecar config consensus determinism evidence files journal proof recovery status version
    byzantine-migration: behavior sidecar config consensus determinism evidence files journal proof recovery status version
    byz: behavior adversary migration resource sidecar config consensus determinism evidence files journal proof recovery status switch version
    byzantine-harness: behavior adversary sidecar config consensus determinism evidence files journal proof recovery status version
    byzantine-acceptance: behavior harness adversary sidecar config consensus determinism evidence files journal proof recovery status version
    byzantine-benchmarks: behavior harness adversary sidecar config consensus determinism evidence files journal proof recovery status version
    byzantine-demos: behavior harness adversary sidecar config consensus determinism evidence files journal proof recovery status version
    byzantine-chart:
    byzantine-models: behavior consensus proof recovery status
    byzantine-test-support: behavior proof
    byzantine-operator: behavior config consensus determinism evidence resource proof status switch version
    byzantine-simulator: behavior consensus evidence journal proof recovery status
    byzantine-e2e: behavior harness adversary sidecar config consensus determinism evidence files journal proof recovery status version
    byzantine-e2e-tool:
    byzantine-fuzzing: behavior index migration resource sidecar simulator config consensus determinism evidence files journal proof recovery status version
    bank: behavior proof
    index: behavior consensus evidence proof
    wallet:
    xtask:";

/// Crates that are functions of their arguments, and what would end that.
const IMPURE: &str = "
    byzantine-consensus: tokio hyper rustls rand getrandom
    byzantine-evidence: tokio hyper rustls rand getrandom
    byzantine-journal: tokio hyper rustls rand
    byzantine-proof: tokio hyper rustls rand getrandom
    byzantine-recovery: tokio hyper rustls rand getrandom
    byzantine-switch: tokio hyper rustls rand getrandom";

/// Looks at what every crate links.
pub(crate) fn check() -> Done {
    let mut wrong = Vec::new();
    for member in members()? {
        let linked = linked(&member)?;
        let unwanted = linked.iter().filter(|name| !may_link(&member, name));
        wrong.extend(unwanted.map(|name| format!("{member} links {name}")));
    }
    if wrong.is_empty() {
        return Ok(());
    }
    let wrong = wrong.join("\n  ");
    Err(format!(
        "dependencies against their direction:\n  {wrong}\n`cargo tree -p CRATE -i OTHER` shows \
         the way; what both need belongs into a crate below both (xtask/src/directions.rs)"
    ))
}

fn may_link(member: &str, name: &str) -> bool {
    // A crate that is missing in the table may link none of ours.
    let ours = listed(MAY_LINK, name).is_some();
    let allowed = listed(MAY_LINK, member).unwrap_or_default();
    let short = name.trim_start_matches("byzantine-");
    let pure = !listed(IMPURE, member).is_some_and(|banned| banned.contains(&name));
    pure && (!ours || allowed.contains(&short))
}

/// What a table says of a crate.
fn listed<'a>(table: &'a str, member: &str) -> Option<Vec<&'a str>> {
    let mut rows = table.lines().filter_map(|line| line.trim().split_once(':'));
    let (_, names) = rows.find(|(one, _)| *one == member)?;
    Some(names.split_whitespace().collect())
}

pub(crate) fn members() -> Result<Vec<String>, String> {
    let tree = output(&mut command(
        "cargo tree --workspace --depth 0 --prefix none",
    ))?;
    Ok(names(&tree))
}

fn linked(member: &str) -> Result<Vec<String>, String> {
    let line =
        format!("cargo tree --package {member} --edges normal,build --prefix none --no-dedupe");
    let mut names = names(&output(&mut command(&line))?);
    names.retain(|name| name != member);
    names.sort_unstable();
    names.dedup();
    Ok(names)
}

/// The first word of each line.
fn names(tree: &str) -> Vec<String> {
    let names = tree
        .lines()
        .filter_map(|line| line.split_whitespace().next());
    names.map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_point_one_way() {
        assert!(may_link("byzantine-consensus", "byzantine-proof"));
        assert!(!may_link("byzantine-proof", "byzantine-consensus"));
        assert!(!may_link("byzantine-sidecar", "byzantine-adversary"));
        assert!(!may_link("one-that-is-new", "byzantine-proof"));
    }

    #[test]
    fn the_core_is_pure() {
        assert!(may_link("byzantine-consensus", "borsh"));
        assert!(!may_link("byzantine-consensus", "tokio"));
        assert!(may_link("byzantine-sidecar", "tokio"));
    }
}
