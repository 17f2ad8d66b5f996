//! `cargo xtask rules`: the functions that implement each rule of `docs/protocol.md`.
//!
//! A function says so in its doc comment: `Rule 7`, `Rules 7 and 8`, `Rules 4, 7 and 8`.

use std::collections::BTreeMap;

use crate::Done;
use crate::command::{files, read, unless_any};

const PROTOCOL: &str = "docs/protocol.md";
const SOURCES: &str = "crates/base/src/*.rs crates/config/src/*.rs crates/consensus/src/*.rs \
     crates/executor/src/*.rs crates/gateway/src/*.rs crates/maintenance/src/*.rs \
     crates/peers/src/*.rs crates/proof/src/*.rs crates/recovery/src/*.rs crates/relay/src/*.rs \
     crates/store/src/*.rs crates/submission/src/*.rs crates/switch/src/*.rs sidecar/src/*.rs";

/// Prints each rule with its functions.
pub(crate) fn run() -> Done {
    let (protocol, functions) = (read(PROTOCOL)?, functions()?);
    for (number, title) in rules(&protocol) {
        println!("{number:>2}. {title}");
        for function in functions.get(&number).into_iter().flatten() {
            println!("      {function}");
        }
    }
    check()
}

/// Each rule has a function, and each rule that a function names exists.
pub(crate) fn check() -> Done {
    let (mut functions, mut wrong) = (functions()?, Vec::new());
    for (number, title) in rules(&read(PROTOCOL)?) {
        if functions.remove(&number).is_none() {
            wrong.push(format!("no function names rule {number} ({title})"));
        }
    }
    for (number, naming) in functions {
        wrong.push(format!("there is no rule {number}: {}", naming.join(", ")));
    }
    unless_any(&format!("{PROTOCOL} and the code differ"), &wrong)
}

/// A rule begins with `7. **Its title.**`.
fn rules(protocol: &str) -> impl Iterator<Item = (u32, &str)> {
    protocol.lines().filter_map(|line| {
        let (number, rest) = line.split_once('.')?;
        let (title, _) = rest.trim_start().strip_prefix("**")?.split_once(".**")?;
        Some((number.parse().ok()?, title))
    })
}

fn functions() -> Result<BTreeMap<u32, Vec<String>>, String> {
    let mut functions = BTreeMap::<_, Vec<_>>::new();
    for file in files(SOURCES)? {
        for (number, line, name) in claims(&read(&file)?) {
            functions
                .entry(number)
                .or_default()
                .push(format!("{file}:{line} {name}"));
        }
    }
    Ok(functions)
}

/// Each rule that a function's doc comment names, with the function's line and name.
fn claims(source: &str) -> Vec<(u32, usize, &str)> {
    let (mut claims, mut comment) = (Vec::new(), String::new());
    for (line, text) in (1..).zip(source.lines().map(str::trim)) {
        if let Some(more) = text.strip_prefix("///") {
            comment.push_str(more);
        } else if !text.starts_with("#[") {
            let name = text
                .split_once("fn ")
                .and_then(|(_, rest)| rest.split(['(', '<']).next());
            claims.extend(named(&comment).filter_map(|number| Some((number, line, name?))));
            comment.clear();
        }
    }
    claims
}

fn named(comment: &str) -> impl Iterator<Item = u32> {
    comment.split("Rule").skip(1).flat_map(|rest| {
        let list = rest.split([':', '.', ')']).next().unwrap_or(rest);
        let words = list
            .split([' ', ','])
            .filter(|word| !["", "s", "and"].contains(word));
        words.map_while(|word| word.parse().ok())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_doc_comments_of_functions_count() {
        let source = "/// Rules 4, 7 and\n/// 8: 20 ms.\n#[inline]\npub fn one<T>() {}\n\
                      /// Rule 9.\nstruct Two;\n// Rule 10\nfn three() {}";
        assert_eq!(claims(source), [4, 7, 8].map(|rule| (rule, 4, "one")));
    }

    #[test]
    fn a_rule_has_a_number_and_a_title() {
        let found: Vec<_> = rules("1. A step.\n7.  **PREPARE.** A backup").collect();
        assert_eq!(found, [(7, "PREPARE")]);
    }
}
