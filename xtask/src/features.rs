//! Checks that the tests of one crate give each dependency the features that it has in the whole
//! workspace. Otherwise `cargo test -p` compiles it again.

use std::collections::BTreeSet;

use crate::Done;
use crate::command::{command, output, unless_any};
use crate::directions::members;

/// Prints each package with its features. Macros appear with their own dependencies.
const TREE: &str = "cargo tree --locked --prefix none --color never --format {p}:{f}";

pub(crate) fn check() -> Done {
    let tree = |selection: &str| output(&mut command(&format!("{TREE} {selection}")));
    let (workspace, mut wrong) = (tree("--workspace")?, BTreeSet::new());
    for member in members()? {
        wrong.extend(differences(&workspace, &tree(&format!("-p {member}"))?));
    }
    unless_any(
        "`cargo test -p` would compile these again. Give them these features in \
         testing/support/Cargo.toml, and make that crate a dev-dependency of each member",
        &Vec::from_iter(wrong),
    )
}

/// The workspace's lines for the packages that have other features in `member`.
fn differences(workspace: &str, member: &str) -> Vec<String> {
    let (workspace, member) = (lines(workspace), lines(member));
    let package = |line: &str| line.rsplit_once(':').map(|(it, _)| it.to_owned());
    let differing: Vec<_> = member
        .difference(&workspace)
        .map(|it| package(it))
        .collect();
    let wanted = workspace.iter();
    let wanted = wanted.filter(|line| differing.contains(&package(line)));
    wanted.map(ToString::to_string).collect()
}

fn lines(tree: &str) -> BTreeSet<&str> {
    tree.lines().map(|it| it.trim_end_matches(" (*)")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dependency_with_fewer_features_is_named_with_those_that_it_needs() {
        let workspace = "a v1:std\nb v1:fs,net\na v1:std (*)\nc v2:";
        assert_eq!(differences(workspace, "a v1:std (*)\nc v2:"), [""; 0]);
        assert_eq!(differences(workspace, "c v2:\nb v1:fs"), ["b v1:fs,net"]);
    }
}
