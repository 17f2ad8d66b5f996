//! Checks that imports point one way, at every depth of every shipped crate.
//!
//! Among the children of any module, no two may depend on each other, directly or through others.
//! A child includes its descendants. A module and its own descendants are one unit, and may use
//! each other.

mod graph;
mod source;

use std::path::PathBuf;
use std::process::ExitCode;

use graph::Graph;
use source::Crate;

fn main() -> ExitCode {
    match check() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn check() -> Result<(), String> {
    let (mut problems, mut modules) = (Vec::new(), 0);
    let roots = crate_roots()?;
    for root in &roots {
        let source = Crate::read(root, &|file| std::fs::read_to_string(file).ok())?;
        let graph = Graph::of(&source);
        modules += source.modules().count();
        problems.extend(graph.cycles());
    }
    if problems.is_empty() {
        println!("imports point one way in {modules} modules");
        return Ok(());
    }
    Err(format!(
        "{}\nMove what both sides need into a module below them.",
        problems.join("\n")
    ))
}

/// The `lib.rs` and `main.rs` of each shipped package.
fn crate_roots() -> Result<Vec<PathBuf>, String> {
    let crates = std::fs::read_dir("crates")
        .map_err(|error| format!("cannot list crates/: {error}; run `cargo xtask check`"))?;
    let mut packages: Vec<PathBuf> = crates.flatten().map(|entry| entry.path()).collect();
    packages.extend(["cli", "operator", "sidecar"].map(PathBuf::from));
    packages.sort();
    let candidates = |package: &PathBuf| ["src/lib.rs", "src/main.rs"].map(|it| package.join(it));
    let roots = packages.iter().flat_map(candidates);
    Ok(roots.filter(|root| root.exists()).collect())
}
