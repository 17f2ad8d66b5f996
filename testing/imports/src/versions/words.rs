//! Source text as a flat list of words and operators.

use proc_macro2::{Delimiter, LineColumn, TokenStream, TokenTree};

/// A word or an operator, and the number of its line.
pub type Token = (String, usize);

/// Stands for a `}` in the first column, which ends a function.
pub const END: &str = "\n}";

/// What is one token although Rust's lexer gives several.
const JOINED: [&str; 14] = [
    "..=", "<=", ">=", "==", "!=", "=>", "->", "::", "..", "<<", ">>", "&&", "||", "matches!",
];

pub fn parse(file: &str, text: &str) -> Result<TokenStream, String> {
    text.parse().map_err(|error| format!("{file}: {error}"))
}

/// `<` and `>` count only after a space, where rustfmt puts operators. Otherwise they become `,`.
pub fn of_rust(trees: impl IntoIterator<Item = TokenTree>) -> Vec<Token> {
    let (mut tokens, mut end) = (Vec::<Token>::new(), LineColumn { line: 0, column: 0 });
    let mut brackets = Vec::new();
    for tree in trees {
        let start = tree.span().start();
        let is_adjacent = std::mem::replace(&mut end, tree.span().end()) == start;
        if let TokenTree::Group(group) = &tree {
            let (open, close) = match group.delimiter() {
                Delimiter::Brace if end.column == 1 => ("{", END),
                Delimiter::Brace => ("{", "}"),
                Delimiter::Bracket => ("[", "]"),
                _ => ("(", ")"),
            };
            tokens.push((open.to_owned(), start.line));
            tokens.extend(of_rust(group.stream()));
            tokens.push((close.to_owned(), end.line));
            continue;
        }
        let text = tree.to_string();
        match tokens.last_mut() {
            Some((last, _)) if is_adjacent && JOINED.contains(&&*format!("{last}{text}")) => {
                last.push_str(&text);
            }
            _ => {
                brackets.extend(is_adjacent.then_some(tokens.len()));
                tokens.push((text, start.line));
            }
        }
    }
    for at in brackets {
        if ["<", ">"].contains(&&*tokens[at].0) {
            ",".clone_into(&mut tokens[at].0);
        }
    }
    tokens
}

/// Without `//` comments. The words of a string count like any others.
pub fn of_c(text: &str) -> Vec<Token> {
    let lines = text.lines().zip(1..).flat_map(|(line, number)| {
        let code = line.split("//").next().unwrap_or_default();
        let end = code.starts_with('}').then(|| END.to_owned());
        let words = end.into_iter().chain(of_text(code));
        words.map(move |it| (it, number))
    });
    lines.collect()
}

/// Names, numbers, comparisons and single other characters.
pub fn of_text(text: &str) -> Vec<String> {
    let is_in_name = |it: &char| it.is_alphanumeric() || *it == '_';
    let joins = |one: &char, next: &char| {
        (is_in_name(one) && is_in_name(next)) || JOINED.contains(&&*format!("{one}{next}"))
    };
    let characters: Vec<char> = text.chars().collect();
    let words = characters.chunk_by(joins).map(String::from_iter);
    words.filter(|it| !it.trim().is_empty()).collect()
}
