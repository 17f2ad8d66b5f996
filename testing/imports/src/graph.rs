//! The dependencies between sibling modules, and their cycles.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use crate::source::{Crate, Segments};

/// For each child of one module, the siblings that it uses, each with an example.
type Siblings = BTreeMap<String, BTreeMap<String, String>>;

/// The dependencies among the children of each module of a crate.
pub(crate) struct Graph {
    levels: BTreeMap<Segments, (PathBuf, Siblings)>,
}

impl Graph {
    pub(crate) fn of(source: &Crate) -> Self {
        let modules = source.modules();
        let mut levels: BTreeMap<_, _> = modules
            .map(|(name, module)| (name.clone(), (module.directory.clone(), Siblings::new())))
            .collect();
        for (from, module) in source.modules() {
            for path in &module.paths {
                let to = source.resolve(from, path);
                let shared = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
                if let (Some(user), Some(used)) = (from.get(shared), to.get(shared))
                    && let Some((_, siblings)) = levels.get_mut(&from[..shared])
                {
                    let example = format!("{} uses {}", module.file.display(), path.join("::"));
                    let uses = siblings.entry(user.clone()).or_default();
                    uses.entry(used.clone()).or_insert(example);
                }
            }
        }
        Self { levels }
    }

    /// Describes each group of siblings that all depend on each other.
    pub(crate) fn cycles(&self) -> Vec<String> {
        let mut described = Vec::new();
        for (directory, siblings) in self.levels.values() {
            let group = |module| -> Vec<&str> {
                let others = reachable(siblings, module).into_iter();
                let back = |other: &&str| reachable(siblings, other).contains(module);
                others.filter(back).collect()
            };
            let groups: BTreeSet<Vec<&str>> =
                siblings.keys().map(String::as_str).map(group).collect();
            for group in groups.iter().filter(|group| !group.is_empty()) {
                let heading = format!("{}: cycle among {}", directory.display(), group.join(", "));
                let mut lines = vec![heading];
                for user in group {
                    let uses = siblings[*user].iter();
                    let inside = uses.filter(|(used, _)| group.contains(&used.as_str()));
                    lines.extend(inside.map(|(used, how)| format!("  {user} -> {used}: {how}")));
                }
                described.push(lines.join("\n"));
            }
        }
        described
    }
}

/// What `start` depends on, directly or not. It includes `start` only if that is on a cycle.
fn reachable<'a>(siblings: &'a Siblings, start: &'a str) -> BTreeSet<&'a str> {
    let (mut seen, mut pending) = (BTreeSet::new(), vec![start]);
    while let Some(module) = pending.pop() {
        let used = siblings.get(module).into_iter().flat_map(BTreeMap::keys);
        pending.extend(used.map(String::as_str).filter(|used| seen.insert(*used)));
    }
    seen
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn graph(files: &[(&str, &str)]) -> Graph {
        let reader = |path: &Path| {
            let found = files.iter().find(|(name, _)| Path::new(name) == path);
            found.map(|(_, text)| (*text).to_owned())
        };
        Graph::of(&Crate::read(Path::new("src/lib.rs"), &reader).unwrap())
    }

    /// The cycles if `x::y::b` uses its sibling `a`, which contains `code`.
    fn cycles_with(code: &str) -> Vec<String> {
        let cycles = graph(&[
            ("src/lib.rs", "mod x; pub use x::Far;"),
            ("src/x.rs", "mod y; pub use y::Near as Far;"),
            (
                "src/x/y.rs",
                "mod a; mod b; pub use b::B as Near; struct Y;",
            ),
            ("src/x/y/a.rs", code),
            ("src/x/y/b.rs", "use super::a::A; pub struct B;"),
        ])
        .cycles();
        let headings = cycles.iter().filter_map(|cycle| cycle.lines().next());
        headings.map(str::to_owned).collect()
    }

    #[test]
    fn a_nested_cycle_is_found_however_it_is_written() {
        for code in [
            "use super::b::B;",
            "use crate::x::y::{b::{self, B}};",
            "use super::b::*;",
            "use super::Near;",
            "use crate::Far;",
            "use crate::x as top; fn f(_: top::Far) {}",
            "fn f() -> Vec<super::b::B> {}",
            "fn f() { use super::b::B; }",
            "fn f() { println!(\"{}\", (super::b::B)); }",
            "mod inner { use super::super::b::B; }",
        ] {
            assert_eq!(cycles_with(code), ["src/x/y: cycle among a, b"], "{code}");
        }
    }

    #[test]
    fn tests_comments_ancestors_and_other_crates_make_no_cycle() {
        for code in [
            "#[cfg(test)] mod tests { use super::super::b::B; }",
            "/// [`super::b::B`]\nconst TEXT: &str = \"super::b::B\";",
            "use super::Y;",
            "use b; use other::b::B;",
            "pub(in crate::x::y) fn f(b: u8) -> u8 { b }",
        ] {
            assert_eq!(cycles_with(code), [""; 0], "{code}");
        }
    }

    #[test]
    fn a_cycle_is_reported_without_its_neighbors() {
        let root = "mod top { use crate::a; } mod a { use crate::{b, leaf}; } \
                    mod b { mod deep { use crate::c; } } mod c { use crate::a; } mod leaf {}";
        let expected = "src: cycle among a, b, c\n  a -> b: src/lib.rs uses crate::b\n  \
                        b -> c: src/lib.rs uses crate::c\n  c -> a: src/lib.rs uses crate::a";
        assert_eq!(graph(&[("src/lib.rs", root)]).cycles(), [expected]);
    }
}
