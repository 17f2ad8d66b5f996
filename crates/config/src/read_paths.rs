//! Which requests only read: those with a safe method, and the POST requests that are declared to.
//!
//! Nothing checks a declaration, and replicas need not agree on it. So it decides only whether a
//! replay continues after a differing response. Whatever skips, voids or discards a call goes by the
//! method alone.

mod graphql;

use serde::{Deserialize, Serialize};

use crate::error::{ConfigError, refused};
use crate::read_only::{is_ambiguous, is_literal};

/// The methods that IANA registers as safe and that a gateway forwards.
const SAFE_METHODS: [&str; 7] = [
    "GET", "HEAD", "OPTIONS", "PROPFIND", "QUERY", "REPORT", "SEARCH",
];

/// The most bytes of a pattern.
const MAX_PATTERN_BYTES: usize = 256;

/// Where git fetches from any repository.
const GIT_FETCH: &str = "/**/git-upload-pack";

/// The last segments of paths at which a POST searches, without a leading underscore. `query` is none,
/// because databases also take statements that write there.
const SEARCHES: [&str; 4] = ["find", "msearch", "multi-search", "search"];

/// The paths at which a POST only reads. Each is a whole path, in which `*` stands for any part of
/// one segment, and `**` for any number of segments.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ReadPaths(Vec<String>);

impl ReadPaths {
    /// The read paths with these patterns, which are not checked.
    pub const fn new(patterns: Vec<String>) -> Self {
        Self(patterns)
    }

    /// Whether none is declared.
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a method promises to change nothing.
    pub fn is_safe_method(method: &str) -> bool {
        SAFE_METHODS.contains(&method)
    }

    /// Whether a request has a safe method or is declared. `target` is its path and query.
    pub fn is_read(&self, method: &str, target: &str, body: &[u8]) -> bool {
        Self::is_safe_method(method) || self.declares(method, target, body)
    }

    /// Whether a request is a POST to one of the paths, other than a GraphQL mutation.
    pub fn declares(&self, method: &str, target: &str, body: &[u8]) -> bool {
        let is_listed = |path| self.0.iter().any(|pattern| covers(pattern, path));
        declarable_path(method, target, body).is_some_and(is_listed)
    }

    /// Whether a replay continues after a declared request with these statuses. A success that has
    /// become an error would be a lost write, if the declaration is wrong.
    pub const fn tolerates(certified: u16, replayed: u16) -> bool {
        certified >= 400 || replayed < 400
    }

    /// A pattern that would declare this request, if it is evidently a read: a fetch of git, a GraphQL
    /// query or a search. Any other POST may be a login or create something. The pattern needs no
    /// escaping within single quotes.
    pub fn suggestion(method: &str, target: &str, body: &[u8]) -> Option<String> {
        let path = declarable_path(method, target, body)?;
        if covers(GIT_FETCH, path) {
            return Some(GIT_FETCH.to_owned());
        }
        let last = path.trim_end_matches('/').rsplit('/').next()?;
        let is_read = SEARCHES.contains(&last.trim_start_matches('_'))
            || last == "graphql" && graphql::has_document(body);
        (is_read && is_pattern(path) && !path.contains(['*', '\'', '`'])).then(|| path.to_owned())
    }

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        let rule = "a read path is an absolute path such as /graphql or /**/git-upload-pack, \
                    without parameters, commas, a query or dot segments, and not only wildcards";
        let invalid = self.0.iter().find(|it| !is_pattern(it));
        invalid.map_or(Ok(()), |it| Err(refused("readPaths", it, rule)))
    }
}

/// The path of a request that a pattern could declare.
fn declarable_path<'a>(method: &str, target: &'a str, body: &[u8]) -> Option<&'a str> {
    let path = target.split_once('?').map_or(target, |(path, _)| path);
    (method == "POST" && !is_ambiguous(path) && !graphql::has_mutation(body)).then_some(path)
}

/// As the format `route` of a manifest.
fn is_pattern(text: &str) -> bool {
    let has_only_wildcards = text.contains('*') && text.trim_matches(['/', '*']).is_empty();
    text.starts_with('/')
        && text.len() <= MAX_PATTERN_BYTES
        && is_literal(&text.replace('*', "a"))
        && text.split('/').all(|it| it == "**" || !it.contains("**"))
        && !has_only_wildcards
}

fn covers(pattern: &str, path: &str) -> bool {
    let [pattern, path] = [pattern, path].map(|it| it.split('/').collect::<Vec<_>>());
    fits(&pattern, &path, &"**", |pattern, segment| {
        fits(pattern.as_bytes(), segment.as_bytes(), &b'*', u8::eq)
    })
}

/// Whether the items match a pattern in which `any` stands for any number of them. It takes at most
/// as many steps as the product of the lengths.
fn fits<T: PartialEq>(pattern: &[T], items: &[T], any: &T, equal: impl Fn(&T, &T) -> bool) -> bool {
    let (mut expected, mut given, mut retry) = (0, 0, None);
    while let Some(item) = items.get(given) {
        match (pattern.get(expected), retry) {
            (Some(it), _) if it == any => {
                expected += 1;
                retry = Some((expected, given));
            }
            (Some(it), _) if equal(it, item) => (expected, given) = (expected + 1, given + 1),
            (_, Some((after, skipped))) => {
                (expected, given) = (after, skipped + 1);
                retry = Some((expected, given));
            }
            (_, None) => return false,
        }
    }
    pattern[expected..].iter().all(|it| it == any)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(patterns: &str) -> ReadPaths {
        ReadPaths::new(patterns.split(' ').map(str::to_owned).collect())
    }

    #[test]
    fn a_pattern_covers_whole_paths_for_post_alone() {
        let paths = paths("/graphql /**/git-upload-pack /indexes/*/search /v*.x/_find");
        let declared = "/graphql /graphql?a=.. /git-upload-pack /a/b.git/git-upload-pack \
                        /git-upload-pack/git-upload-pack /indexes/a/search /v1.x.x/_find";
        for target in declared.split(' ') {
            assert!(paths.is_read("POST", target, b""), "{target}");
            assert!(!paths.is_read("PUT", target, b""), "{target}");
        }
        let others = "/ /graphql/ /graphql/a /Graphql /%67raphql /a?/graphql /a/git-receive-pack \
                      /a/git-receive-pack?/git-upload-pack /a/xgit-upload-pack /indexes/search \
                      /indexes/a/b/search /v1/_find";
        for target in others.split(' ') {
            assert!(!paths.is_read("POST", target, b""), "{target}");
            assert!(paths.is_read("REPORT", target, b""), "{target}");
        }
    }

    #[test]
    fn matching_agrees_with_trying_every_split() {
        fn slowly(pattern: &[u8], text: &[u8]) -> bool {
            match pattern.split_first() {
                None => text.is_empty(),
                Some((b'*', rest)) => (0..=text.len()).any(|it| slowly(rest, &text[it..])),
                Some((first, rest)) => text.first() == Some(first) && slowly(rest, &text[1..]),
            }
        }
        let mut random = fastrand::Rng::with_seed(1);
        let mut word = |letters: &[u8]| -> Vec<u8> {
            let length = random.usize(..8);
            (0..length)
                .map(|_| letters[random.usize(..letters.len())])
                .collect()
        };
        for _ in 0..20_000 {
            let (pattern, text) = (word(b"ab**"), word(b"aab*"));
            let is_match = fits(&pattern, &text, &b'*', u8::eq);
            assert_eq!(is_match, slowly(&pattern, &text), "{pattern:?} {text:?}");
        }
    }

    #[test]
    fn no_spelling_leads_out_of_a_pattern() {
        for target in ["/a/../b", "/a/%2E%2e/b", "/a/b;/c", "/a/b%2fc", "/a/%252e"] {
            assert!(!paths("/a/**").declares("POST", target, b""), "{target}");
        }
    }

    #[test]
    fn a_mutation_is_never_declared_or_suggested() {
        let body = br#"{"query":"mutation { add }"}"#;
        assert!(!paths("/graphql").declares("POST", "/graphql", body));
        assert_eq!(ReadPaths::suggestion("POST", "/graphql", body), None);
    }

    #[test]
    fn a_suggestion_declares_its_request() {
        for (target, pattern) in [
            ("/a/b.git/git-upload-pack", GIT_FETCH),
            ("/search?token=secret", "/search"),
            ("/books/_find/", "/books/_find/"),
            ("/v1/graphql", "/v1/graphql"),
        ] {
            let suggested = ReadPaths::suggestion("POST", target, br#"{"query":"{a}"}"#).unwrap();
            assert_eq!(suggested, pattern);
            assert!(paths(pattern).check().is_ok() && paths(pattern).declares("POST", target, b""));
        }
        for target in ["/a'b/search", "/*/search", "/a/../search", "/a,b/search"] {
            assert_eq!(ReadPaths::suggestion("POST", target, b""), None, "{target}");
        }
    }

    #[test]
    fn nothing_is_suggested_for_what_may_log_in_or_create() {
        let others = "/ /login /api/auth/token /notes /search/jobs /research /notes?a=/search \
                      /db/query /graphql /a/git-receive-pack";
        for target in others.split(' ') {
            assert_eq!(ReadPaths::suggestion("POST", target, b""), None, "{target}");
        }
    }

    #[test]
    fn invalid_and_boundless_patterns_are_refused() {
        for pattern in "a /* /** /**/* /a** /a,/b /a/:id /a/{id} /a?b /a/../b //a".split(' ') {
            assert!(paths(pattern).check().is_err(), "{pattern}");
        }
    }
}
