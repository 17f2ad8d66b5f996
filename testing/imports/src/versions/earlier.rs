//! Finds the tests that name a behavior version, and the subject that each states.
//!
//! It recognizes `Behavior::V3`, a number after a name that ends with `behavior`, and a call of a
//! function whose name ends with `of_version`. A helper that takes a version must have such a name.

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use crate::words;

const SUBJECTS: [&str; 3] = ["Old data:", "Adoption:", "Before adoption:"];

/// A test or a helper that names a version, states a subject, or uses a helper of its file that does.
#[derive(Debug)]
pub struct Use {
    pub line: usize,
    pub name: String,
    pub subject: Option<String>,
}

/// A function, constant or type in test code, or a paragraph of a file that is not Rust.
struct Item {
    found: Use,
    is_test: bool,
    words: Vec<String>,
}

pub fn find(file: &str, text: &str) -> Result<Vec<Use>, String> {
    let mut items = Vec::new();
    if std::path::Path::new(file).extension() == Some("rs".as_ref()) {
        let tested = ["testing/", "e2e/", "benchmarks/", "demos/"];
        let is_tested = tested.iter().any(|it| file.starts_with(it))
            || ["tests/", "tests.rs", "/golden_"]
                .iter()
                .any(|it| file.contains(it));
        collect(words::parse(file, text)?, is_tested, &mut items);
    } else {
        let mut line = 1;
        for paragraph in text.split("\n\n") {
            let (name, subject) = (String::new(), paragraph.lines().find_map(subject));
            let code = paragraph.lines().filter(|it| !it.starts_with('#'));
            items.push(Item {
                found: Use {
                    line,
                    name,
                    subject,
                },
                is_test: true,
                words: code.flat_map(words::of_text).collect(),
            });
            line += paragraph.lines().count() + 1;
        }
    }
    let mut header = text.lines().take_while(|it| it.starts_with("//!"));
    let of_file = header.find_map(subject);
    let is_named = |it: &Item| names_version(&it.words);
    for item in items.iter_mut().filter(|it| it.is_test || is_named(it)) {
        item.found.subject = item.found.subject.take().or_else(|| of_file.clone());
    }
    let is_listed = |it: &Item| it.found.subject.is_some() || is_named(it);
    let (mut listed, mut others): (Vec<_>, Vec<_>) = items.into_iter().partition(is_listed);
    let mut next = 0;
    while let Some(Item { found, .. }) = listed.get(next) {
        let (name, subject) = (found.name.clone(), found.subject.clone());
        for mut user in others.extract_if(.., |it| subject.is_some() && it.words.contains(&name)) {
            user.found.subject.clone_from(&subject);
            listed.push(user);
        }
        next += 1;
    }
    listed.sort_by_key(|it| it.found.line);
    Ok(listed.into_iter().map(|it| it.found).collect())
}

fn subject(line: &str) -> Option<String> {
    let start = SUBJECTS.iter().find_map(|it| line.find(it))?;
    Some(line[start..].trim_end_matches('"').to_owned())
}

fn collect(stream: TokenStream, is_tested: bool, items: &mut Vec<Item>) {
    let trees: Vec<_> = stream.into_iter().collect();
    let ends = |tree: &TokenTree| match tree {
        TokenTree::Group(it) => it.delimiter() == Delimiter::Brace,
        other => other.to_string() == ";",
    };
    for item in trees.split_inclusive(ends) {
        let tokens = words::of_rust(item.iter().cloned());
        let all: Vec<&str> = tokens.iter().map(|it| it.0.as_str()).collect();
        let has = |words: &[&str]| all.windows(words.len()).any(|it| it == words);
        let kinds = ["mod", "impl", "proptest", "fn", "const", "static", "use"];
        let kind = all.iter().position(|it| kinds.contains(it)).unwrap_or(0);
        let is_tested = is_tested || all[..kind].windows(3).any(|it| it == ["cfg", "(", "test"]);
        match (all[kind], item.last()) {
            ("mod" | "impl" | "proptest", Some(TokenTree::Group(body))) => {
                collect(body.stream(), is_tested, items);
            }
            ("use" | "mod", _) => {}
            _ if is_tested => {
                let name = all[kind..].iter().find(|it| !kinds.contains(it));
                let found = Use {
                    line: tokens[kind].1,
                    name: name.copied().unwrap_or_default().to_owned(),
                    subject: all[..kind].iter().find_map(|it| subject(it)),
                };
                let words = all[kind..].iter().flat_map(|it| words::of_text(it));
                items.push(Item {
                    found,
                    is_test: has(&["[", "test"]) || has(&["tokio", "::", "test"]),
                    words: words.collect(),
                });
            }
            _ => {}
        }
    }
}

fn names_version(words: &[String]) -> bool {
    let is_number = |it: &str| it.parse::<u8>().is_ok();
    words.iter().enumerate().any(|(at, word)| {
        let mut rest = words[at + 1..].iter().map(String::as_str);
        if word.ends_with("of_version") && at > 0 && words[at - 1] != "fn" {
            let is_call = rest.next() == Some("(");
            let mut depth = 1;
            let is_inside = |it: &&str| {
                depth += i32::from(*it == "(") - i32::from(*it == ")");
                depth > 0
            };
            let arguments: Vec<_> = rest.take_while(is_inside).collect();
            // The first two patterns are about the versions of an app.
            let is_current = matches!(arguments[..], ["&", ..] | ["label" | "path"] | [.., "None"])
                || arguments.contains(&"LATEST");
            return is_call && !is_current;
        }
        let is_filler = |it: &&str| {
            ["Some", "json", "in", "::", "=="].contains(it) || "\"\\:=,!()[]".contains(it)
        };
        let next = rest.find(|it| !is_filler(it)).unwrap_or_default();
        (word.to_lowercase().ends_with("behavior") || word == "LibraryVersion")
            && is_number(next.strip_prefix('V').unwrap_or(next))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(file: &str, text: &str) -> Vec<String> {
        let uses = find(file, text).expect("it is Rust").into_iter();
        let show = |it: Use| {
            format!(
                "{} {}: {}",
                it.line,
                it.name,
                it.subject.unwrap_or_default()
            )
        };
        uses.map(show).collect()
    }

    #[test]
    fn each_way_to_name_a_version_is_found() {
        for (body, is_found) in [
            ("Replica::new(Behavior::V3)", true),
            ("HttpSettings { behavior: 2, ..http }", true),
            ("spec.http.behavior = Some(8)", true),
            (r#"it["behavior"] = json!(7)"#, true),
            (r#"apply(&["--behavior", "5"])"#, true),
            (r#"write(home.join("behavior"), "3\n")"#, true),
            (r#"read("http: {behavior: 7}")"#, true),
            ("Group::of_version(4, 1, 8, OLD)", true),
            ("of_version(Launch::command(&app), 3)", true),
            ("Group::of_version(4, 1, 8, LATEST)", false),
            ("Replica::new(Behavior::LATEST)", false),
            ("Group::new(4, 1, 8) // behavior: 3\n", false),
        ] {
            let found = found("a/tests/a.rs", &format!("#[test] fn a() {{ {body} }}"));
            assert_eq!(found, Vec::from_iter(is_found.then_some("1 a: ")), "{body}");
        }
    }

    #[test]
    fn a_test_inherits_the_subject_of_its_helper_unless_it_names_a_version_itself() {
        let text = "fn shipped() { Behavior::V1 }
            #[cfg(test)] mod tests {
                /// Old data: a replay.
                fn old() { Behavior::V1 }
                #[test] fn user() { old() }
                #[test] fn namer() { old(); Behavior::V2 }
                #[test] fn other() {}
            }";
        let expected = [
            "4 old: Old data: a replay.",
            "5 user: Old data: a replay.",
            "6 namer: ",
        ];
        assert_eq!(found("a/src/a.rs", text), expected);
    }

    #[test]
    fn a_header_covers_its_file_and_a_comment_its_paragraph() {
        let rust = "//! Adoption: all.\n#[test] fn a() {}\nfn b() {}";
        assert_eq!(found("a/tests/a.rs", rust), ["2 a: Adoption: all."]);
        let seeds = "# Adoption: one.\n--behavior 3\n\n--seed 1\n\n--behavior 4";
        assert_eq!(found("a.seed", seeds), ["1 : Adoption: one.", "6 : "]);
    }
}
