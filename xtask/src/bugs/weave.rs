//! A copy of the source in which each bug's expression is `if switched on { bug } else { itself }`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::path::Path;

use super::SWITCH;
use super::table::{Bug, Edit, FILE};
use crate::Done;
use crate::command::{files, read, root, unless_any};

/// Makes the copy anew. Files keep their times, so that cargo builds only what has changed.
pub(super) fn copy(bugs: &[Bug], to: &Path) -> Done {
    let woven = woven(bugs)?;
    if to.exists() {
        fs::remove_dir_all(to).map_err(|error| format!("{}: {error}", to.display()))?;
    }
    files("")?.iter().try_for_each(|file| {
        let copied = copy_file(&root().join(file), &to.join(file), woven.get(&**file));
        copied.map_err(|error| format!("{file}: {error}"))
    })
}

fn copy_file(from: &Path, to: &Path, woven: Option<&String>) -> io::Result<()> {
    let mut time = from.metadata()?.modified()?;
    fs::create_dir_all(to.with_file_name(""))?;
    fs::copy(from, to)?;
    if let Some(text) = woven {
        fs::write(to, text)?;
        time = time.max(root().join(FILE).metadata()?.modified()?);
    }
    File::open(to)?.set_modified(time)
}

/// The new text of each file that has bugs.
pub(super) fn woven(bugs: &[Bug]) -> Result<BTreeMap<&str, String>, String> {
    let edits = || {
        bugs.iter()
            .flat_map(|bug| bug.edits.iter().map(|edit| (&*bug.name, edit)))
    };
    let (mut woven, mut wrong) = (BTreeMap::new(), Vec::new());
    for file in edits()
        .map(|(_, edit)| &*edit.file)
        .collect::<BTreeSet<_>>()
    {
        let (source, mut places) = (read(file)?, Vec::new());
        for (name, edit) in edits().filter(|(_, edit)| edit.file == file) {
            match locate(&source, &edit.text) {
                Ok(place) => places.push((place, opening(name, edit))),
                Err(count) => wrong.push(format!("{name}: {count} times in {file}: {}", edit.text)),
            }
        }
        woven.insert(
            file,
            format!("#![allow(unused)] {}{}", wrap(source, &places), switch()),
        );
    }
    unless_any(&format!("each text of {FILE} must occur once"), &wrong).map(|()| woven)
}

fn opening(name: &str, edit: &Edit) -> String {
    format!("(if *BUG == {name:?} {{ {} }} else {{ ", edit.replacement)
}

fn switch() -> String {
    format!(
        "static BUG: std::sync::LazyLock<String> = \
         std::sync::LazyLock::new(|| std::env::var({SWITCH:?}).unwrap_or_default());\n"
    )
}

/// Puts its opening before each place, and closes it behind. Places may lie within each other.
fn wrap(mut source: String, places: &[(Range<usize>, String)]) -> String {
    let opens = places
        .iter()
        .map(|(at, text)| (Reverse(at.start), at.end, &**text));
    let closes = places.iter().map(|(at, _)| (Reverse(at.end), 0, " })"));
    let mut insertions: Vec<_> = opens.chain(closes).collect();
    insertions.sort_unstable();
    for (Reverse(at), _, text) in insertions {
        source.insert_str(at, text);
    }
    source
}

/// Where a text's expression is, however lines are broken; or how often the text occurs.
fn locate(source: &str, text: &str) -> Result<Range<usize>, usize> {
    let dense = |text: &str| text.split_ascii_whitespace().collect::<String>();
    let (before, rest) = text.split_once('«').unwrap_or(("", text));
    let (expression, after) = rest.split_once('»').unwrap_or((rest, ""));
    let whole = dense(&[before, expression, after].concat());
    let found: Vec<_> = dense(source)
        .match_indices(&whole)
        .map(|(at, _)| at)
        .collect();
    let [start] = found[..] else {
        return Err(found.len());
    };
    let kept = (0..source.len()).filter(|at| !source.as_bytes()[*at].is_ascii_whitespace());
    let offsets: Vec<_> = kept.skip(start + dense(before).len()).collect();
    Ok(offsets[0]..offsets[dense(expression).len() - 1] + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_must_occur_once_however_its_lines_are_broken() {
        let source = "// n−f\nif a\n    .b() { a.b() }";
        assert_eq!(
            &source[locate(source, "if «a.b()» {").unwrap()],
            "a\n    .b()"
        );
        assert_eq!(locate(source, "a.b()"), Err(2));
        assert_eq!(locate(source, "a.c()"), Err(0));
    }

    #[test]
    fn bugs_may_lie_within_each_other() {
        let places = [(0..1, "(inner { ".into()), (0..5, "(outer { ".into())];
        assert_eq!(
            wrap("a < b".into(), &places),
            "(outer { (inner { a }) < b })"
        );
    }
}
