//! The limits on the structure of YAML text.
//!
//! The YAML library scans a whole document before it applies a limit. That takes time in the square
//! of the depth, and about 100 bytes for each element. So a parser that can be stopped at any event
//! reads the text first.

use granit_parser::{ErrorKind, Event, Parser};

/// The deepest nesting of lists and mappings, which is also that of the YAML and JSON libraries.
const MAX_DEPTH: usize = 128;

/// The most keys and values, and starts and ends of lists, mappings and documents.
const MAX_ELEMENTS: usize = 250_000;

/// The library also accepts some invalid YAML, as kubectl does. The depth of such a document is
/// unknown, so it may have this many opening brackets in all, and each byte counts as an element.
const MAX_UNPARSED_BRACKETS: usize = 1000;

/// The line, from 1, in which `text` exceeds a limit, and what it has there.
pub fn yaml_excess(text: &str) -> Option<(usize, String)> {
    // These end a line for the library, which reads YAML 1.1.
    let text = text.replace("\r\n", "\n");
    let text = text.replace(['\r', '\u{85}', '\u{2028}', '\u{2029}'], "\n");
    let starts = text.match_indices("\n---").map(|(at, _)| at + 1);
    let starts = starts.filter(|at| text[at + 3..].starts_with([' ', '\t', '\n']));
    let (mut from, mut elements) = (0, 0);
    for end in starts.chain([text.len()]) {
        if let Some((line, what)) = in_document(&text[from..end], &mut elements) {
            return Some((text[..from].matches('\n').count() + line, what));
        }
        from = end;
    }
    None
}

fn in_document(text: &str, elements: &mut usize) -> Option<(usize, String)> {
    let too_deep = || format!("a value that is nested more than {MAX_DEPTH} levels deep");
    let mut depth = 0_usize;
    for event in Parser::new_from_str(text) {
        let (event, span) = match event {
            Ok(event) => event,
            Err(error) if *error.kind() == ErrorKind::RecursionLimitExceeded => {
                return Some((error.marker().line(), too_deep()));
            }
            Err(error) => {
                *elements += text.len();
                let brackets = text.matches(['[', '{']).count();
                let is_large = brackets > MAX_UNPARSED_BRACKETS || *elements > MAX_ELEMENTS;
                let what = format!("invalid YAML ({})", error.kind());
                return is_large.then_some((error.marker().line(), what));
            }
        };
        match event {
            Event::SequenceStart { .. } | Event::MappingStart { .. } => depth += 1,
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => depth = depth.saturating_sub(1),
            _ => {}
        }
        *elements += 1;
        if depth > MAX_DEPTH {
            return Some((span.start.line(), too_deep()));
        }
        if *elements > MAX_ELEMENTS {
            let what = format!("an element beyond the limit of {MAX_ELEMENTS} for a file");
            return Some((span.start.line(), what));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_nesting_counts_as_depth() {
        for seed in 0..200 {
            let mut random = fastrand::Rng::with_seed(seed);
            let depth = random.usize(MAX_DEPTH - 3..MAX_DEPTH + 3);
            let (mut start, mut end) = (String::new(), String::new());
            for _ in 0..depth {
                let levels = [("[", "]"), ("{a: ", "}"), ("['[',", "]"), ("[\"]\",", "]")];
                let (opening, closing) = random.choice(levels).unwrap();
                (start, end) = (start + opening, closing.to_owned() + &end);
            }
            let text = format!("a: |\r\n  {}\n--- # [\n{start}1{end}", "[".repeat(2000));
            let line = yaml_excess(&text).map(|(line, _)| line);
            assert_eq!(line, (depth > MAX_DEPTH).then_some(4), "seed {seed}");
        }
    }

    #[test]
    fn invalid_yaml_is_left_to_the_library_only_in_a_small_document() {
        let (lenient, lists) = ("a: \"b\"#c\n", format!("d: [{}]", "[],".repeat(2000)));
        assert_eq!(yaml_excess(&format!("{lenient}---\n{lists}")), None);
        let (_, what) = yaml_excess(&format!("{lenient}{lists}")).unwrap();
        assert!(what.starts_with("invalid YAML"), "{what}");
    }
}
