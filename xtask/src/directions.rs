//! Which crate may link which: dependencies point one way, and the core links nothing impure.
//!
//! Proved from what cargo resolves, build dependencies included. Dev-dependencies are free: they
//! are in no binary.

use crate::Done;
use crate::command::{command, output};

/// Each crate of the workspace, and those that it may link, with all that they may link in turn.
const MAY_LINK: &str = "
    byzantine-behavior:
    byzantine-files:
    byzantine-journal:
    byzantine-status:
    byzantine-version:
    byzantine-proof: behavior
    byzantine-determinism: behavior
    byzantine-config: proof
    byzantine-consensus: proof
    byzantine-resource: config status
    byzantine-switch: resource
    byzantine-evidence: consensus
    byzantine-recovery: consensus status
    byzantine-base: config determinism evidence files recovery
    byzantine-store: base journal
    byzantine-submission: store
    byzantine-peers: store
    byzantine-executor: submission
    byzantine-gateway: peers submission
    byzantine-relay: peers
    byzantine-maintenance: executor
    byzantine-sidecar: gateway maintenance relay version
    byzantine-adversary: sidecar
    byzantine-migration: store
    byzantine-cli-base: files proof
    byzantine-host: cli-base executor resource
    byz: adversary host migration switch
    byzantine-operator: determinism evidence switch version
    byzantine-chart:
    byzantine-harness: adversary
    byzantine-acceptance: harness
    byzantine-scripted: harness test-support
    byzantine-benchmarks: harness
    byzantine-demos: harness
    byzantine-e2e: harness
    byzantine-e2e-tool:
    byzantine-models: recovery
    byzantine-simulator: evidence journal recovery
    byzantine-test-support: proof
    byzantine-fuzzing: index migration resource sidecar simulator
    bank: proof
    index: evidence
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
    let pure = !listed(IMPURE, member).is_some_and(|banned| banned.contains(&name));
    pure && (!ours || reaches(member, name))
}

fn reaches(member: &str, name: &str) -> bool {
    let allowed = listed(MAY_LINK, member).unwrap_or_default();
    allowed.iter().any(|&short| {
        let prefixed = format!("byzantine-{short}");
        short == name || prefixed == name || reaches(&prefixed, name)
    })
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
        assert!(may_link("byzantine-gateway", "byzantine-proof"));
        assert!(!may_link("byzantine-gateway", "byzantine-executor"));
        assert!(!may_link("one-that-is-new", "byzantine-proof"));
    }

    #[test]
    fn the_core_is_pure() {
        assert!(may_link("byzantine-consensus", "borsh"));
        assert!(!may_link("byzantine-consensus", "tokio"));
        assert!(may_link("byzantine-sidecar", "tokio"));
    }
}
