//! Documents name what exists: each file in a code span, and each file and heading in a link.

mod headings;

use crate::Done;
use crate::command::{files, read, root, unless_any};

/// The directories that contain crates.
const PARENTS: [&str; 3] = ["", "crates", "testing"];

/// Parts of a path that only source files and documents have.
const SOURCE_MARKS: [&str; 4] = ["/src/", "/tests/", ".rs", ".md"];

/// Lists every page of the manual.
const INDEX: &str = "docs/README.md";

/// Looks at every Markdown file.
pub(crate) fn check() -> Done {
    let mut missing = Vec::new();
    for document in files("*.md")? {
        let text = read(&document)?;
        let spans = spans(&text, "`", "`").filter(|span| is_path(span));
        let paths = spans.flat_map(expanded);
        let absent = paths.filter(|path| !root().join(path).exists());
        let broken = links(&text).filter(|link| !leads_somewhere(&document, link));
        let names = absent.chain(broken.map(str::to_owned));
        missing.extend(names.map(|name| format!("{document}: {name}")));
    }
    unless_any("documents name what does not exist", &missing)?;

    let index = read(INDEX)?;
    let is_listed = |page: &String| links(&index).any(|link| format!("docs/{link}") == *page);
    let mut unlisted = files("docs/*.md")?;
    unlisted.retain(|page| page != INDEX && !is_listed(page));
    unless_any(&format!("{INDEX} does not link to these pages"), &unlisted)
}

/// Whether the file that a link in `document` names exists, and has the heading that it names.
fn leads_somewhere(document: &str, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let mut target = root().join(document);
    if !file.is_empty() {
        target.set_file_name(file);
    }
    if anchor.is_empty() {
        return target.exists();
    }
    let text = std::fs::read_to_string(target);
    text.is_ok_and(|text| headings::anchors(&text).contains(anchor))
}

/// What stands between two marks on one line.
fn spans<'a>(text: &'a str, from: &'a str, to: &'a str) -> impl Iterator<Item = &'a str> {
    text.lines().flat_map(move |line| {
        let mut rest = line;
        std::iter::from_fn(move || {
            let start = rest.find(from)? + from.len();
            let end = start + rest[start..].find(to)?;
            let span = &rest[start..end];
            rest = &rest[end + to.len()..];
            Some(span)
        })
    })
}

/// Targets of links within the repository.
fn links(text: &str) -> impl Iterator<Item = &str> {
    spans(text, "](", ")").filter(|target| !target.contains("://"))
}

/// A path is relative and has no spaces or placeholders. It begins with a directory of the
/// repository or looks like source code, so that a path into a directory that was moved is checked.
fn is_path(span: &str) -> bool {
    let plain = |one: char| one.is_ascii_alphanumeric() || "._-/{},".contains(one);
    let Some((first, _)) = span.split_once('/') else {
        return false;
    };
    if !span.chars().all(plain) || ["", ".", "..", "target"].contains(&first) {
        return false;
    }
    let is_in = |parent: &&str| root().join(parent).join(first).is_dir();
    let is_source = |mark: &&str| span.contains(mark);
    PARENTS.iter().any(is_in) || SOURCE_MARKS.iter().any(is_source)
}

/// `a/{b,c}.rs` means `a/b.rs` and `a/c.rs`.
fn expanded(span: &str) -> Vec<String> {
    let parts = span.split_once('{');
    let parts = parts.and_then(|(before, rest)| Some((before, rest.split_once('}')?)));
    let Some((before, (inside, after))) = parts else {
        return vec![span.to_owned()];
    };
    let names = inside.split(',');
    names.map(|one| format!("{before}{one}{after}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_and_links_are_found() {
        let text = "see `xtask/src/{main,none}.rs`, [it](a.md#b) and [that](https://c.d)\n`a b`";
        let paths: Vec<_> = spans(text, "`", "`").filter(|span| is_path(span)).collect();
        assert_eq!(paths, ["xtask/src/{main,none}.rs"]);
        assert_eq!(
            expanded(paths[0]),
            ["xtask/src/main.rs", "xtask/src/none.rs"]
        );
        assert_eq!(links(text).collect::<Vec<_>>(), ["a.md#b"]);
    }

    #[test]
    fn a_link_needs_its_file_and_its_heading() {
        for link in [
            "README.md",
            "#contributing",
            "docs",
            "ARCHITECTURE.md#architecture",
        ] {
            assert!(leads_somewhere("CONTRIBUTING.md", link), "{link}");
        }
        for link in ["NONE.md", "#none", "ARCHITECTURE.md#none"] {
            assert!(!leads_somewhere("CONTRIBUTING.md", link), "{link}");
        }
    }

    #[test]
    fn a_path_into_a_missing_directory_is_checked() {
        assert!(is_path("moved/src/lib.rs"));
        assert!(is_path("moved/README.md"));
        assert!(!is_path("application/json"));
        assert!(!is_path("data/policy"));
    }
}
