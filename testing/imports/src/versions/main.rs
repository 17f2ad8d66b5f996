//! Checks that only `crates/behavior` compares behavior versions, and that a test names one only
//! for a stated reason. With `--list`, it prints those tests.

mod comparisons;
mod earlier;
mod words;

use std::process::{Command, ExitCode};

const SHIPPED: &str = "cli/src/*.rs crates/*/src/*.rs operator/src/*.rs sidecar/src/*.rs \
    crates/*.c crates/*.h :!crates/behavior :!crates/*/tests/* \
    :!crates/determinism/library/common/behavior.h";

const TESTED: &str = "*.rs *.seed */tests/*.txt */tests/*.yaml testing/bugs/table.txt \
    :!testing/imports :!xtask :!*/golden/*";

fn main() -> ExitCode {
    match check(std::env::args().any(|it| it == "--list")) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn check(lists: bool) -> Result<(), String> {
    let mut wrong = Vec::new();
    for (file, text) in read(SHIPPED)? {
        let tokens = if file.ends_with(['c', 'h']) {
            words::of_c(&text)
        } else {
            words::of_rust(words::parse(&file, &text)?)
        };
        let lines: Vec<_> = text.lines().collect();
        let show = |line: usize| format!("{file}:{line}: {}", lines[line - 1].trim());
        wrong.extend(comparisons::find(&tokens).into_iter().map(show));
    }
    unless_any(
        "These lines compare behavior versions. Name the feature in \
         crates/behavior/src/features.rs, and ask for it with `has` in Rust or `HAS` in C",
        &wrong,
    )?;
    for (file, text) in read(TESTED)? {
        for it in earlier::find(&file, &text)? {
            let place = format!("{file}:{} {}", it.line, it.name);
            match it.subject {
                Some(subject) if lists => println!("{place}\n    {subject}"),
                Some(_) => {}
                None => wrong.push(place),
            }
        }
    }
    unless_any(
        "These tests name a behavior version. Use `LATEST`, or state the subject in a line of the \
         doc comment with `Old data:`, `Adoption:` or `Before adoption:`",
        &wrong,
    )
}

/// The name and the text of each file that matches git's patterns and is not ignored.
fn read(patterns: &str) -> Result<Vec<(String, String)>, String> {
    let mut git = Command::new("git");
    git.args(["ls-files", "--cached", "--others", "--exclude-standard"]);
    let listed = git.args(patterns.split_whitespace()).output();
    let listed = listed.map_err(|error| format!("git does not start: {error}"))?;
    if !listed.status.success() {
        return Err(String::from_utf8_lossy(&listed.stderr).into_owned());
    }
    let listed = String::from_utf8_lossy(&listed.stdout);
    let files = listed
        .lines()
        .filter(|it| std::path::Path::new(it).is_file());
    let read = |file: &str| match std::fs::read_to_string(file) {
        Ok(text) => Ok((file.to_owned(), text)),
        Err(error) => Err(format!("{file}: {error}")),
    };
    files.map(read).collect()
}

fn unless_any(heading: &str, wrong: &[String]) -> Result<(), String> {
    if wrong.is_empty() {
        return Ok(());
    }
    Err(format!("{heading}:\n  {}", wrong.join("\n  ")))
}
