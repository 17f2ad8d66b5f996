//! The section `readers`: extra processes of a `Directory` app, and the requests that they serve.

use std::collections::BTreeSet;
use std::path::PathBuf;

use byzantine_proof::Digest;
use serde::{Deserialize, Serialize};

use crate::app::App;
use crate::error::{ConfigError, refused};
use crate::read_only::{LITERAL_RULE, covers, is_ambiguous, is_literal};
use crate::state_directory::StateDirectory;

/// Begins a path that is excluded.
const EXCLUSION: char = '!';

/// The most bytes of all paths together.
const MAX_PATH_BYTES: usize = 16 << 10;

/// Hexadecimal digits of the paths' fingerprint. They detect mistakes, and authenticate nothing.
pub(crate) const FINGERPRINT_DIGITS: usize = 6;

/// The readers of one replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Readers {
    /// The requests that they serve; equal on all replicas.
    #[serde(default)]
    pub paths: ReaderPaths,
    /// Their number may differ between replicas.
    pub processes: Vec<Reader>,
}

/// A process of the app that sees its files read-only.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Reader {
    /// `host:port` of its HTTP server.
    pub address: String,
    /// The Unix socket on which the sidecar waits for its supervisor.
    pub control: PathBuf,
    /// Takes the place of `app.determinism.page`, and is in a directory of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub page: Option<PathBuf>,
}

/// The paths at and below which GET and HEAD requests run on readers. One that begins with `!` is
/// excluded.
///
/// A replay must send the main process the calls that it got at first, so the meaning of a list must
/// never change between releases.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<String>")]
pub struct ReaderPaths(BTreeSet<String>);

impl Readers {
    /// The most readers of one replica.
    pub const MAX: usize = 16;

    /// The section with these values.
    pub const fn new(paths: ReaderPaths, processes: Vec<Reader>) -> Self {
        Self { paths, processes }
    }

    pub(crate) fn check(
        &self,
        app: &App,
        directory: Option<&StateDirectory>,
    ) -> Result<(), ConfigError> {
        let count = self.processes.len();
        if !(1..=Self::MAX).contains(&count) {
            let rule = "1 to 16 readers are supported";
            return Err(refused("readers.processes", &count, rule));
        }
        let Some(directory) = directory.filter(|it| it.crash_safe) else {
            let rule = "readers see only the app's files, so they need a Directory app with \
                        directory.crashSafe";
            return Err(refused("readers.processes", &count, rule));
        };
        if let Some(path) = app.read_only_paths.first() {
            let rule = "with readers all reads are ordered; move the path to readers.paths";
            return Err(refused("app.readOnlyPaths", path, rule));
        }
        let page = app.determinism.as_ref().map(|it| it.page.parent());
        let mut addresses = BTreeSet::from([&app.address]);
        let mut sockets = BTreeSet::from([&directory.control]);
        let mut directories = BTreeSet::from_iter(page);
        for reader in &self.processes {
            let is_apart = addresses.insert(&reader.address)
                && sockets.insert(&reader.control)
                && reader.page.is_some() == page.is_some()
                && (reader.page.iter()).all(|it| directories.insert(it.parent()));
            if !is_apart {
                let rule = "each reader needs its own address and control socket, and exactly with \
                            app.determinism a page in a directory of its own";
                return Err(refused("readers.processes", &reader.address, rule));
            }
        }
        self.paths.check()
    }
}

impl Reader {
    /// The reader with these values.
    pub fn new(address: impl Into<String>, control: PathBuf, page: Option<PathBuf>) -> Self {
        Self {
            address: address.into(),
            control,
            page,
        }
    }
}

impl ReaderPaths {
    /// The reader paths with these entries, which are not checked. If none is included, `/` is.
    pub fn new(entries: Vec<String>) -> Self {
        let mut entries = BTreeSet::from_iter(entries);
        if entries.iter().all(|it| it.starts_with(EXCLUSION)) {
            entries.insert("/".to_owned());
        }
        Self(entries)
    }

    /// The entries, sorted.
    pub fn entries(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Whether a request runs on a reader. `target` is its path and query.
    pub fn covers(&self, method: &str, target: &str) -> bool {
        let path = target.split_once('?').map_or(target, |(path, _)| path);
        let mut excluded = self.entries().filter_map(|it| it.strip_prefix(EXCLUSION));
        matches!(method, "GET" | "HEAD")
            && self.entries().any(|it| covers(it, path))
            && !is_ambiguous(path)
            && !excluded.any(|it| covers(&loosely(it), &loosely(path)))
    }

    /// What a [`Seal`](crate::Seal) says of them.
    pub fn fingerprint(&self) -> String {
        let text = self.entries().collect::<Vec<_>>().join("\n");
        Digest::of(text.as_bytes()).to_string()[..FINGERPRINT_DIGITS].to_owned()
    }

    /// Checks the entries.
    ///
    /// # Errors
    /// [`ConfigError::Field`] names the first that cannot work.
    pub fn check(&self) -> Result<(), ConfigError> {
        for entry in &self.0 {
            let path = entry.strip_prefix(EXCLUSION).unwrap_or(entry);
            let rule = match entry.as_str() {
                _ if !path.starts_with('/') => "a path must start with /, or with !/ to exclude it",
                _ if !is_literal(path) => LITERAL_RULE,
                "!/" => "that excludes every request; turn the readers off instead",
                _ => continue,
            };
            return Err(refused("readers.paths", entry, rule));
        }
        let bytes: usize = self.entries().map(str::len).sum();
        if bytes > MAX_PATH_BYTES {
            let rule = "the paths may have 16 KiB together; name their common prefixes";
            return Err(refused("readers.paths", &format!("{bytes} bytes"), rule));
        }
        Ok(())
    }
}

/// All GET and HEAD requests.
impl Default for ReaderPaths {
    fn default() -> Self {
        Self::new(Vec::new())
    }
}

impl From<Vec<String>> for ReaderPaths {
    fn from(entries: Vec<String>) -> Self {
        Self::new(entries)
    }
}

/// A path as the most lenient routers read it: decoded, in lowercase and without empty segments. An
/// exclusion thus covers every spelling that may reach its handler.
fn loosely(path: &str) -> String {
    let decoded = percent_encoding::percent_decode_str(path).decode_utf8_lossy();
    let segments = decoded.split('/').filter(|it| !it.is_empty());
    let parts: String = segments.flat_map(|it| ["/", it]).collect();
    parts.to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::Config;

    fn paths(entries: &[&str]) -> ReaderPaths {
        ReaderPaths::new(entries.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn without_a_path_every_get_and_head_is_covered() {
        let all = ReaderPaths::default();
        assert!(all.covers("GET", "/") && all.covers("HEAD", "/a/b?c"));
        for method in ["POST", "OPTIONS", "QUERY"] {
            assert!(!all.covers(method, "/"), "{method}");
        }
    }

    #[test]
    fn no_spelling_of_an_excluded_path_reaches_a_reader() {
        let paths = paths(&["!/a/Out/"]);
        for target in [
            "/a/Out",
            "/a/out/7?x",
            "//a//out",
            "/a/%6fut",
            "/b/../a/out",
            "/a%2fout",
            "/a/out;x",
        ] {
            assert!(!paths.covers("GET", target), "{target}");
        }
        for target in ["/", "/a", "/a/outer", "/b?/a/out", "/%c3%a4", "/%ff%"] {
            assert!(paths.covers("GET", target), "{target}");
        }
    }

    #[test]
    fn only_listed_paths_are_covered() {
        let paths = paths(&["/a", "!/a/b"]);
        let covered = ["/a/c", "/a/b", "/b", "/A"].map(|it| paths.covers("GET", it));
        assert_eq!(covered, [true, false, false, false]);
    }

    #[test]
    fn the_fingerprint_ignores_the_order_and_is_stable_across_releases() {
        assert_eq!(ReaderPaths::default().fingerprint(), "8a5eda");
        let [one, other] = [paths(&["!/a", "/", "!/a"]), paths(&["!/a"])];
        assert_eq!(one.fingerprint(), other.fingerprint());
        assert_ne!(one.fingerprint(), ReaderPaths::default().fingerprint());
    }

    #[test]
    fn readers_that_cannot_work_are_refused() {
        let check = |pointer: &str, value: Value| {
            let mut file = json!({
                "replica": 0, "membership": "m", "keys": "k", "data": "d", "peers": [],
                "listen": {"http": "[::]:1", "peer": "[::]:2", "admin": "[::]:3"},
                "app": {
                    "address": "a:1", "secret": "s", "state": {"type": "Directory"},
                    "determinism": {"library": "l", "page": "app/page", "start": 7},
                },
                "directory": {
                    "roots": [{"name": "a", "path": "a"}], "control": "c", "displaced": "d",
                    "crashSafe": true,
                },
                "readers": {
                    "paths": [],
                    "processes": [{"address": "a:2", "control": "r", "page": "reader/page"}],
                },
            });
            *file.pointer_mut(pointer).unwrap() = value;
            let config: Config = serde_json::from_value(file).unwrap();
            config.check().map_err(|it| it.to_string())
        };
        check("/readers/paths", json!(["/a", "!/a/b"])).unwrap();
        for (pointer, value, cause) in [
            ("/directory/crashSafe", json!(false), "crashSafe"),
            ("/readers/processes", json!([]), "1 to 16"),
            ("/readers/processes/0/address", json!("a:1"), "its own"),
            ("/readers/processes/0/control", json!("c"), "its own"),
            ("/readers/processes/0/page", json!("app/other"), "its own"),
            ("/readers/processes/0/page", Value::Null, "its own"),
            ("/readers/paths", json!(["a"]), "start with /"),
            ("/readers/paths", json!(["!/a/*"]), "literal"),
            ("/readers/paths", json!(["!/"]), "every request"),
            ("/readers/paths", json!(["/a".repeat(9000)]), "16 KiB"),
        ] {
            let error = check(pointer, value).unwrap_err();
            assert!(error.contains(cause), "{error}");
        }
    }
}
