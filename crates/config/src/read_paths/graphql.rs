//! Recognizes a GraphQL mutation, which clients send to the same path as their queries.
//!
//! The body is searched and not parsed, so that one rule covers JSON, batches, multipart uploads and
//! plain documents. A false match only keeps a request a write.

/// The escapes with which JSON writes white space.
const ESCAPES: [&str; 3] = ["\\n", "\\r", "\\t"];

/// Whether a body has the keyword `mutation`, an optional name, and the start of an operation.
pub(super) fn has_mutation(body: &[u8]) -> bool {
    let text = String::from_utf8_lossy(body);
    text.match_indices("mutation").any(|(start, keyword)| {
        let (before, after) = (&text[..start], &text[start + keyword.len()..]);
        let begins_word =
            !before.ends_with(is_name) || ESCAPES.iter().any(|it| before.ends_with(it));
        let rest = || skip_space(skip_space(after).trim_start_matches(is_name));
        begins_word && !after.starts_with(is_name) && rest().starts_with(['{', '(', '@', '#'])
    })
}

/// Whether a body has its operations as text in JSON. An identifier alone may stand for a mutation.
pub(super) fn has_document(body: &[u8]) -> bool {
    String::from_utf8_lossy(body).contains("\"query\"")
}

const fn is_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

fn skip_space(mut text: &str) -> &str {
    loop {
        text = text.trim_start_matches([' ', '\n', '\r', '\t', ',']);
        match ESCAPES.iter().find_map(|it| text.strip_prefix(it)) {
            Some(rest) => text = rest,
            None => return text,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mutation_is_found_in_every_usual_body() {
        for body in [
            "mutation{add}",
            r#"{"query":"mutation Add($a: Int) { add(a: $a) }"}"#,
            r#"{"query":"\nmutation\n\tAdd\n{ add }"}"#,
            r#"[{"query":"{ a }"},{"query":"query A { a } mutation B @x { b }"}]"#,
            "--x\r\nname=\"operations\"\r\n\r\n{\"query\":\"mutation ($f: Upload!) { up }\"}",
        ] {
            assert!(has_mutation(body.as_bytes()), "{body}");
        }
    }

    #[test]
    fn a_mutation_is_found_whatever_precedes_and_follows_it() {
        let parts = ["mutation", " ", "\\", "\\n", "a", "{", "\"", "é", ",", "#"];
        let mut random = fastrand::Rng::with_seed(1);
        let mut noise = || -> String {
            let length = random.usize(..8);
            (0..length)
                .map(|_| parts[random.usize(..parts.len())])
                .collect()
        };
        for _ in 0..5000 {
            let body = format!("{} mutation Add {{{}", noise(), noise());
            assert!(has_mutation(body.as_bytes()), "{body}");
        }
    }

    #[test]
    fn the_word_alone_is_none() {
        for body in [
            r#"{"q":"mutation"}"#,
            r#"{"q":"mutation rate of a gene"}"#,
            r#"{"query":"{ __schema { mutationType { name } } }"}"#,
            r#"{"query":"{ permutation { a } mutations(first: 1) { b } }"}"#,
        ] {
            assert!(!has_mutation(body.as_bytes()), "{body}");
        }
    }
}
