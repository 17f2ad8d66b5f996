//! Checks that the folders of the preloaded C library include each other in one direction.
//!
//! It reads every `#include`, also those that an `#if` leaves out. It does not see a call to a
//! function that the caller declares itself.

use std::io::Write as _;
use std::path::Path;

use crate::Done;
use crate::command::{command, files, output, read, root, unless_any};

const LIBRARY: &str = "crates/determinism/library/";
const LAUNCHER: &str = "crates/determinism/launcher/";

/// A file may include files of its own folder and of earlier ones. The launcher may include only
/// the first.
const FOLDERS: [&str; 10] = [
    "common", "process", "random", "legacy", "timers", "time", "runtimes", "files", "network",
    "entry",
];

pub(crate) fn check() -> Done {
    let all = files(&format!("{LIBRARY} {LAUNCHER}"))?;
    if !all.iter().any(|file| file.starts_with(LIBRARY)) {
        return Err(format!("{LIBRARY} has no files (xtask/src/includes.rs)"));
    }
    let mut wrong = Vec::new();
    for file in &all {
        if root().join(file).is_symlink() {
            wrong.push(format!("{file}: is a symbolic link"));
        }
        let found = violations(file, &read(file)?, &all);
        wrong.extend(found.iter().map(|it| format!("{file}: {it}")));
    }
    let order = FOLDERS.join(", ");
    let heading = format!(
        "a folder of the preloaded library may include only itself and earlier folders, in this \
         order: {order} (xtask/src/includes.rs). Move what two folders need into the earlier one"
    );
    unless_any(&heading, &wrong)
}

/// What is wrong with one file. `all` has the files of the library and the launcher.
fn violations(file: &str, source: &str, all: &[String]) -> Vec<String> {
    if file.starts_with(LIBRARY) && position(file).is_none() {
        return vec!["is not in a listed folder".to_owned()];
    }
    let code = match without_comments(source) {
        Ok(code) => code,
        Err(error) => return vec![error],
    };
    let operands = code.lines().filter_map(include_operand);
    operands
        .filter_map(|it| Some(format!("{it} {}", objection(file, it, all)?)))
        .collect()
}

/// Why `file` may not have an `#include` with this operand.
fn objection(file: &str, operand: &str, all: &[String]) -> Option<&'static str> {
    let between = |open, close| operand.strip_prefix(open)?.strip_suffix(close);
    let Some(path) = between('"', '"').or_else(|| between('<', '>')) else {
        return Some("is not a literal path");
    };
    if operand.starts_with('<') {
        return (!is_system_header(path, all)).then_some("is not a system header");
    }
    let Some(target) = resolve(file, path) else {
        return Some("is not a relative path within the repository");
    };
    if file.starts_with(LAUNCHER) {
        let is_allowed = target.starts_with(LAUNCHER) || position(&target) == Some(0);
        return (!is_allowed).then_some("is neither in the launcher nor in common");
    }
    if target.starts_with(LAUNCHER) {
        Some("belongs to the launcher")
    } else if !all.contains(&target) {
        Some("is not a file of the library")
    } else {
        (position(&target) > position(file)).then_some("is in a later folder")
    }
}

/// The index in `FOLDERS` of the folder that directly contains a file.
fn position(file: &str) -> Option<usize> {
    let (folder, _) = file.strip_prefix(LIBRARY)?.rsplit_once('/')?;
    FOLDERS.iter().position(|it| *it == folder)
}

/// Returns false for a path in angle brackets that could reach a file of ours, as with `-I`.
fn is_system_header(path: &str, all: &[String]) -> bool {
    let is_plain = path.split('/').all(|it| !["", ".", ".."].contains(&it));
    let is_reached = |file: &String| {
        Path::new(file).ends_with(path) && (file.starts_with(LAUNCHER) || path.contains('/'))
    };
    is_plain && !all.iter().any(is_reached)
}

/// The file that a quoted path in `file` names, relative to the root of the repository.
fn resolve(file: &str, path: &str) -> Option<String> {
    if path.starts_with('/') {
        return None;
    }
    let mut parts: Vec<_> = file.split('/').collect();
    parts.pop();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => parts.truncate(parts.len().checked_sub(1)?),
            name => parts.push(name),
        }
    }
    Some(parts.join("/"))
}

/// What follows the directive, if the line includes a file.
fn include_operand(line: &str) -> Option<&str> {
    let line = line.trim();
    let directive = line.strip_prefix('#').or_else(|| line.strip_prefix("%:"))?;
    let mut names = ["include_next", "include", "import", "embed"].into_iter();
    let operand = names.find_map(|name| directive.trim_start().strip_prefix(name))?;
    Some(operand.trim_start())
}

/// Joins continued lines and removes comments, but obeys no directive.
fn without_comments(source: &str) -> Result<String, String> {
    let joined = source.replace("\\\r\n", "").replace("\\\n", "");
    let (reader, mut writer) = std::io::pipe().map_err(|error| error.to_string())?;
    std::thread::spawn(move || writer.write_all(joined.as_bytes()));
    output(command("cc -fpreprocessed -dD -E -P -w -xc -").stdin(reader))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations_in(file: &str, source: &str) -> Vec<String> {
        let path = |file| format!("crates/determinism/{file}");
        let all = [
            "library/common/page.h",
            "library/time/clock.h",
            "library/files/files.h",
            "library/entry/spawn.h",
            "launcher/base.h",
            "launcher/x86_64/processor.h",
        ];
        violations(&path(file), source, &all.map(path))
    }

    #[test]
    fn earlier_folders_and_system_headers_are_allowed() {
        let source = r#"
            #include <spawn.h>
            #include <sys/stat.h>
            #include "../common/page.h" // the page
            #include "clock.h"
            // #include "../files/files.h"
            /*
            #include "../files/files.h"
            */"#;
        assert_eq!(violations_in("library/time/waits.c", source), [""; 0]);
    }

    #[test]
    fn a_later_folder_is_rejected_in_any_spelling() {
        for source in [
            r#"#include "../files/files.h""#,
            r#"  #  include"./..//files/./files.h""#,
            r#"#include "../common/../files/files.h""#,
            r#"#include "../../library/files/files.h""#,
            r#"/* a */ # /* b */ include /* c */ "../files/files.h" // d"#,
            r#"%:include_next "../files/files.h""#,
            "#inc\\\nlude \\\n\"../files/files.h\"",
            "char q = '\"', *s = \"\\\"/*\"; // /*\n#include \"../files/files.h\"",
        ] {
            let found = violations_in("library/time/waits.c", source);
            let is_found = matches!(&found[..], [it] if it.ends_with("is in a later folder"));
            assert!(is_found, "{source}: {found:?}");
        }
    }

    #[test]
    fn a_path_that_cannot_be_followed_is_rejected() {
        for operand in [
            "FILES_HEADER",
            r#""files/files.h""#,
            r#""/src/crates/determinism/library/files/files.h""#,
            r#""../../../../../src/crates/determinism/library/files/files.h""#,
            "<files/files.h>",
            "<../../library/files/files.h>",
            "</src/crates/determinism/library/files/files.h>",
        ] {
            let found = violations_in("library/time/waits.c", &format!("#include {operand}"));
            assert_eq!(found.len(), 1, "{operand}");
        }
    }

    #[test]
    fn a_file_needs_a_listed_folder() {
        for file in ["library/a.c", "library/new/a.h", "library/time/new/a.c"] {
            assert_eq!(violations_in(file, ""), ["is not in a listed folder"]);
        }
    }

    #[test]
    fn the_library_does_not_include_the_launcher() {
        let found = violations_in(
            "library/entry/exec.c",
            r#"#include "../../launcher/base.h""#,
        );
        assert_eq!(
            found,
            [r#""../../launcher/base.h" belongs to the launcher"#]
        );
        // The launcher's build finds these through `-I`.
        for source in ["#include <processor.h>", r#"#include "processor.h""#] {
            assert_eq!(violations_in("library/common/page.h", source).len(), 1);
        }
    }

    #[test]
    fn the_launcher_includes_only_common() {
        let count = |path| violations_in("launcher/go.c", &format!("#include \"{path}\"")).len();
        assert_eq!(count("processor.h"), 0);
        assert_eq!(count("../library/common/page.h"), 0);
        assert_eq!(count("../library/time/clock.h"), 1);
    }
}
