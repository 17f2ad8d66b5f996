//! The API server's rules for the labels and annotations of any object.

use std::sync::LazyLock;

use regex_lite::Regex;

use crate::format::Format;
use crate::problem::{Problem, excerpt};
use crate::service::Metadata;

const WORD: &str = "up to 63 letters, digits and `-_.`, with a letter or digit at both ends";

pub(super) fn problems(metadata: &Metadata) -> Vec<Problem> {
    let [labels, annotations] = [&metadata.labels, &metadata.annotations]
        .map(|all| all.iter().map(|(key, it)| (key.as_str(), it.as_str())));
    let mut found = of_labels("metadata.labels", labels);
    found.extend(of_annotations("metadata.annotations", annotations));
    found
}

pub(super) fn of_labels<'a>(
    path: &str,
    labels: impl Iterator<Item = (&'a str, &'a str)>,
) -> Vec<Problem> {
    let problems = labels.filter_map(|(key, value)| {
        if !is_key(key) {
            return Some(invalid_key(path, key));
        }
        (!value.is_empty() && !is_word(value)).then(|| {
            let why = "Kubernetes does not allow this value in a label";
            let next = format!("write {WORD}, or use an annotation");
            let path = format!("{path}.{}", excerpt(key));
            Problem::new(path, format!("\"{value}\""), why, next)
        })
    });
    problems.collect()
}

pub(super) fn of_annotations<'a>(
    path: &str,
    annotations: impl Iterator<Item = (&'a str, &'a str)>,
) -> Vec<Problem> {
    // Only the prefix of an annotation may have upper-case letters.
    let invalid = annotations.filter(|(key, _)| !is_key(&key.to_ascii_lowercase()));
    invalid.map(|(key, _)| invalid_key(path, key)).collect()
}

fn invalid_key(path: &str, key: &str) -> Problem {
    let next = format!("write an optional DNS name and `/`, then {WORD}");
    let path = format!("{path}.{}", excerpt(key));
    Problem::new(path, "", "Kubernetes does not allow this key", next)
}

fn is_key(key: &str) -> bool {
    let is_domain = |text| Format::named("domain").is_some_and(|it| it.fits(text));
    match key.split_once('/') {
        Some((prefix, name)) => is_domain(prefix) && is_word(name),
        None => is_word(key),
    }
}

fn is_word(text: &str) -> bool {
    static PATTERN: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new("^[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$").expect("it is constant")
    });
    PATTERN.is_match(text)
}
