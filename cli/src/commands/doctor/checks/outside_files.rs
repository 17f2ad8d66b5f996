//! Watches the paths outside the project that the app's command names, for the warnings
//! `shared-file` and `outside-file`.
//!
//! They are compared before and after each instance's requests. That finds files which only one
//! instance writes, and those that a static binary opens briefly.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::commands::doctor::run::listing::Listing;

/// Kernel interfaces, which hold no state of the app.
const IGNORED: [&str; 3] = ["/proc", "/sys", "/dev"];

/// Files and directories that all instances share. They need not exist yet.
pub(crate) struct Outside(BTreeSet<PathBuf>);

impl Outside {
    /// Finds the paths in `words`, such as `/srv/data`, `--db=sqlite:////srv/db` or those in a
    /// shell script. A path that overlaps the project or the doctor's `own` directory is not
    /// watched.
    pub(crate) fn named_in(words: &[String], project: Option<&Path>, own: &Path) -> Self {
        let is_separator = |letter: char| letter.is_whitespace() || "=:,;'\"<>".contains(letter);
        let parts = words.iter().flat_map(|word| {
            let whole = std::iter::once(word.as_str());
            whole.chain(word.split(is_separator))
        });
        let paths = parts.filter_map(|part| resolve(&part.replace("{replica}", "0"), project));
        let overlaps =
            |path: &Path, other: &Path| path.starts_with(other) || other.starts_with(path);
        let excluded = IGNORED.iter().map(Path::new).chain(project).chain([own]);
        let excluded: Vec<&Path> = excluded.collect();
        let outside = paths.filter(|path| !excluded.iter().any(|other| overlaps(path, other)));
        Self(outside.collect())
    }

    pub(crate) fn listing(&self) -> Listing {
        let mut listing = Listing::default();
        for path in &self.0 {
            listing.add(path, path);
        }
        listing
    }
}

fn resolve(text: &str, project: Option<&Path>) -> Option<PathBuf> {
    let path: PathBuf = match project {
        _ if text.starts_with('/') => Path::new(text).components().collect(),
        Some(project) if text.starts_with("../") => project.join(text),
        _ => return None,
    };
    Some(path.canonicalize().unwrap_or(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_specific_paths_outside_the_project_are_watched() {
        let words = [
            "/code/shop/server",
            "--db=sqlite:////srv/shop.db",
            "exec app --cache /srv/cache-{replica} --root / 2>/dev/null",
            "/code",
            "/scratch",
            "{data}/db",
        ];
        let (project, own) = (Path::new("/code/shop"), Path::new("/scratch/doctor"));
        let found = Outside::named_in(&words.map(String::from), Some(project), own).0;
        let expected = ["/srv/cache-0", "/srv/shop.db"].map(PathBuf::from);
        assert_eq!(found, BTreeSet::from(expected));
    }
}
