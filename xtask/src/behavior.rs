//! Checks that only `crates/behavior` compares behavior versions.
//!
//! It reads text, and takes a value for a version by its name. That finds what one writes by habit,
//! but not a version that is passed to a parameter with another name.

use crate::Done;
use crate::command::{files, read, unless_any};

const SOURCES: &str = "cli/src/*.rs crates/*/src/*.rs operator/src/*.rs sidecar/src/*.rs \
    crates/*.c crates/*.h :!crates/behavior :!crates/*/tests/* \
    :!crates/determinism/library/common/behavior.h";

const OPERATORS: [&str; 6] = ["<", "<=", ">", ">=", "==", "!="];

/// Methods that compare their receiver with their argument.
const METHODS: [&str; 9] = [
    "cmp",
    "partial_cmp",
    "lt",
    "le",
    "gt",
    "ge",
    "max",
    "min",
    "contains",
];

pub(crate) fn check() -> Done {
    let mut wrong = Vec::new();
    for file in files(SOURCES)? {
        let (text, is_c) = (read(&file)?, file.ends_with(['c', 'h']));
        let lines: Vec<_> = text.lines().collect();
        for line in comparisons(&text, is_c) {
            wrong.push(format!("{file}:{}: {}", line + 1, lines[line].trim()));
        }
    }
    unless_any(
        "these lines compare behavior versions. Name the feature in \
         crates/behavior/src/features.rs, and ask for it with `has` in Rust or `HAS` in C",
        &wrong,
    )
}

/// A word or an operator, and the index of its line.
type Token<'a> = (&'a str, usize);

/// The indexes of the lines that compare a version.
fn comparisons(source: &str, is_c: bool) -> Vec<usize> {
    let tokens = tokens(source, is_c);
    let words: Vec<_> = tokens.iter().map(|it| it.0).collect();
    let mut aliases = Vec::new();
    let mut lines = Vec::new();
    for (at, (word, line)) in tokens.iter().enumerate() {
        let (before, after) = (&words[..at], &words[at + 1..]);
        let (left, right) = (operand_before(before), operand_after(after));
        let is_version = |operand: &[&str]| is_version(operand, &aliases);
        let compares = match *word {
            // Two versions may be checked for equality, which names neither.
            "==" | "!=" => {
                (is_version(left) || is_version(right)) && (is_constant(left) || is_constant(right))
            }
            _ if OPERATORS.contains(word) => is_version(left) || is_version(right),
            "switch" => is_version(right),
            "match" => {
                let mut arms = after[right.len()..].iter().take_while(|it| **it != "=>");
                is_version(right) && arms.any(|it| it.starts_with(char::is_numeric))
            }
            "matches!" => is_version(operand_after(after.get(1..).unwrap_or_default())),
            "=" if is_version(right) => {
                let is_pattern = is_constant(left) || left.ends_with(&[".."]);
                aliases.extend(left.last().filter(|_| !is_pattern));
                is_pattern && before[..at - left.len()].ends_with(&["let"])
            }
            "=>" | "|" | "=" => is_version(left) && is_constant(left),
            _ if METHODS.contains(word) && before.ends_with(&["."]) => {
                is_version(operand_before(&before[..at - 1])) || is_version(right)
            }
            // A `}` in the first column ends the function that declared them.
            "\n}" => {
                aliases.clear();
                false
            }
            _ => false,
        };
        if compares && lines.last() != Some(line) {
            lines.push(*line);
        }
    }
    lines
}

/// Whether an operand ends with the name of a version, apart from conversions.
fn is_version(operand: &[&str], aliases: &[&str]) -> bool {
    const CONVERSIONS: [&str; 3] = ["number", "LATEST", "unwrap_or_default"];
    // What a function gets is not what it returns.
    let (mut names, mut calls) = (Vec::new(), Vec::new());
    for word in operand {
        match *word {
            "(" => calls.push(names.last().is_some_and(|it| *it != "Some")),
            ")" => drop(calls.pop()),
            _ if calls.contains(&true) || CONVERSIONS.contains(word) => {}
            _ if word.starts_with(char::is_alphabetic) => names.push(*word),
            _ => {}
        }
    }
    match names[..] {
        [.., owner, name] if is_variant(name) => !owner.ends_with("Addr"),
        [.., name] => name.to_lowercase().ends_with("behavior") || aliases.contains(&name),
        [] => false,
    }
}

fn is_variant(word: &str) -> bool {
    word.strip_prefix('V')
        .is_some_and(|it| it.parse::<u8>().is_ok())
}

/// Whether an operand is a number, a constant or a version's variant, possibly in `Some`.
fn is_constant(operand: &[&str]) -> bool {
    let is_word = |it: &&&str| it.starts_with(char::is_alphanumeric) && **it != "number";
    let last = operand.iter().rfind(is_word);
    last.is_some_and(|it| !it.contains(char::is_lowercase))
}

fn operand_before<'a, 'b>(words: &'a [&'b str]) -> &'a [&'b str] {
    &words[words.len() - operand_length(words.iter().rev(), [")", "("])..]
}

fn operand_after<'a, 'b>(words: &'a [&'b str]) -> &'a [&'b str] {
    &words[..operand_length(words.iter(), ["(", ")"])]
}

/// How many of the words form a path with its calls and fields.
fn operand_length<'a>(words: impl Iterator<Item = &'a &'a str>, [open, close]: [&str; 2]) -> usize {
    let (mut depth, mut follows_name) = (0, false);
    let belongs = |word: &&&str| {
        let is_name = word.starts_with(|it: char| it.is_alphanumeric() || it == '_');
        let is_second_name = std::mem::replace(&mut follows_name, is_name) && is_name;
        depth += i32::from(**word == open) - i32::from(**word == close);
        let joins = [".", "..", "..=", "::", "->", "*", "&", close].contains(*word);
        depth > 0 || (depth == 0 && (joins || (is_name && !is_second_name)))
    };
    words.take_while(belongs).count()
}

/// The source without comments and strings. In Rust, `<` and `>` count only between spaces, where
/// rustfmt puts operators.
fn tokens(source: &str, is_c: bool) -> Vec<Token<'_>> {
    const LONG: [&str; 15] = [
        "\n}", "'\"'", "..=", "<=", ">=", "==", "!=", "=>", "->", "::", "..", "<<", ">>", "&&",
        "||",
    ];
    let (mut tokens, mut line, mut at) = (Vec::new(), 0, 0);
    while let Some(first) = source[at..].chars().next() {
        let rest = &source[at..];
        let is_in_name = |it: char| it.is_alphanumeric() || it == '_';
        let length = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("r#\"") {
            rest.find("\"#").map_or(rest.len(), |it| it + 2)
        } else if first == '"' {
            string_length(rest)
        } else if rest.starts_with("matches!") {
            "matches!".len()
        } else if is_in_name(first) {
            rest.find(|it| !is_in_name(it)).unwrap_or(rest.len())
        } else {
            let long = LONG.iter().find(|it| rest.starts_with(**it));
            long.map_or(first.len_utf8(), |it| it.len())
        };
        let text = &rest[..length];
        let is_bracket = !is_c && ["<", ">"].contains(&text) && !source[..at].ends_with(' ');
        if is_bracket {
            tokens.push((",", line));
        } else if !text.trim().is_empty() && !text.starts_with("//") {
            tokens.push((text, line));
        }
        line += text.matches('\n').count();
        at += length;
    }
    tokens
}

fn string_length(text: &str) -> usize {
    let mut is_escaped = true;
    let is_end = |it| {
        let is_end = it == '"' && !is_escaped;
        is_escaped = it == '\\' && !is_escaped;
        is_end
    };
    text.find(is_end).map_or(text.len(), |it| it + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comparisons_are_found_in_rust() {
        for source in [
            "if self.behavior() >= Behavior::V4 {",
            "let late = call.is_none() || cx.members.behavior < 4;",
            "if 3 <= http.behavior {",
            "rules\n    .behavior()\n    .number()\n    > FIRST",
            "if version >= Behavior::V8 {",
            "if self < Self::V2 {",
            "if found != Some(Behavior::V1) {",
            "if current.behavior == 1 {",
            "if behavior.number() == REQUESTED_POINTS {",
            "match self.chain.current().http().behavior { ..3 => None,",
            "match read(path)? { Some(Behavior::V1) => {",
            "matches!(http.behavior, 1 | 2)",
            "if let 1..=3 = http.behavior {",
            "if let Some(Behavior::V1) = read(path) {",
            "let next = current.behavior.max(wanted);",
            "(1..=3).contains(&settings.behavior)",
            "let version = http.behavior; version > 3",
        ] {
            assert_eq!(comparisons(source, false).len(), 1, "{source}");
        }
    }

    #[test]
    fn comparisons_are_found_in_c() {
        for source in [
            "if (page->behavior >= 8) return;",
            "if (map_page(path)->behavior<LAUNCHER) return;",
            "int is_old = agent.page->behavior == 2;",
            "switch (page->behavior) {",
            "uint64_t version = page->behavior; return version > 3;",
        ] {
            assert_eq!(comparisons(source, true).len(), 1, "{source}");
        }
    }

    #[test]
    fn features_equality_types_and_text_are_allowed() {
        let rust = r#"
            fn read(behavior: Option<Behavior>) -> Result<Behavior, Error> {
                // behavior < 4
                warn("a \" behavior < 4");
                let is_late = !behavior.has(Feature::TrueRefusals) && count < 4;
                match open(path, behavior) { 0 => {} }
                match behavior(path)? { Some(it) => {} }
                match address { IpAddr::V4(_) => old.behavior != new.behavior }
            "#;
        assert_eq!(comparisons(rust, false), [0; 0]);
        let c = "for (int i = 0; i < COUNT && HAS(page->behavior, AGREED_FILES); i++)";
        assert_eq!(comparisons(c, true), [0; 0]);
    }
}
