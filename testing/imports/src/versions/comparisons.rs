//! Finds the lines that compare behavior versions.
//!
//! It reads text, and takes a value for a version by its name. That finds what one writes by habit,
//! but not a version that is passed to a parameter with another name.

use crate::words::{END, Token};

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

/// The numbers of the lines that compare a version.
pub fn find(tokens: &[Token]) -> Vec<usize> {
    let words: Vec<_> = tokens.iter().map(|it| it.0.as_str()).collect();
    let mut aliases = Vec::new();
    let mut lines = Vec::new();
    for (at, (word, line)) in tokens.iter().enumerate() {
        let (before, after) = (&words[..at], &words[at + 1..]);
        let (left, right) = (operand_before(before), operand_after(after));
        let is_version = |operand: &[&str]| is_version(operand, &aliases);
        let compares = match word.as_str() {
            // Two versions may be checked for equality, which names neither.
            "==" | "!=" => {
                (is_version(left) || is_version(right)) && (is_constant(left) || is_constant(right))
            }
            _ if OPERATORS.contains(&words[at]) => is_version(left) || is_version(right),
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
            _ if METHODS.contains(&words[at]) && before.ends_with(&["."]) => {
                is_version(operand_before(&before[..at - 1])) || is_version(right)
            }
            END => {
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

#[cfg(test)]
mod tests {
    use crate::words;

    fn comparisons(source: &str, is_c: bool) -> Vec<usize> {
        if is_c {
            return super::find(&words::of_c(source));
        }
        super::find(&words::of_rust(
            words::parse("test", source).expect("it is Rust"),
        ))
    }

    #[test]
    fn comparisons_are_found_in_rust() {
        for source in [
            "if self.behavior() >= Behavior::V4 {}",
            "let late = call.is_none() || cx.members.behavior < 4;",
            "if 3 <= http.behavior {}",
            "rules\n    .behavior()\n    .number()\n    > FIRST",
            "if version >= Behavior::V8 {}",
            "if self < Self::V2 {}",
            "if found != Some(Behavior::V1) {}",
            "if current.behavior == 1 {}",
            "if behavior.number() == REQUESTED_POINTS {}",
            "match self.chain.current().http().behavior { ..3 => None }",
            "match read(path)? { Some(Behavior::V1) => {} }",
            "matches!(http.behavior, 1 | 2)",
            "if let 1..=3 = http.behavior {}",
            "if let Some(Behavior::V1) = read(path) {}",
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
            "switch (page->behavior) {}",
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
            }
            "#;
        assert_eq!(comparisons(rust, false), [0; 0]);
        let c = "for (int i = 0; i < COUNT && HAS(page->behavior, AGREED_FILES); i++)";
        assert_eq!(comparisons(c, true), [0; 0]);
    }
}
