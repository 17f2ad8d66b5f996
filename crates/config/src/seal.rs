//! The end of an app version's label, which states the settings that all its replicas must have.
//!
//! ```text
//! v3-5f0c1e7a.g2e1.dir-5000-50000-s1a2b3c4d
//! name        |    seal: the state type, the restart rule and the secret's fingerprint
//!             the name of the secret, unless it is the service's first
//! ```
//!
//! With readers, the fingerprint of their paths follows the restart rule, as in `-r8a5eda`.
//!
//! The number of a library version follows the state type, as in `durable9`. `dir` then becomes `d`, as
//! in `d9`, because the longest labels have no character to spare.

use std::fmt;

use byzantine_behavior::{LibraryVersion, Version};

use crate::app::StateKind;
use crate::readers::{FINGERPRINT_DIGITS, ReaderPaths};

/// Hexadecimal digits of the secret's fingerprint. They detect mistakes, and authenticate nothing.
const DIGITS: usize = 8;

/// Sidecars without this behavior version cannot read a seal that states a library.
const FIRST_STATED: LibraryVersion = LibraryVersion::V9;

/// The settings that only a switch can change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seal {
    kind: StateKind,
    /// Absent for the library that the service was created with.
    library: Option<LibraryVersion>,
    /// `restartEvery` and `restartAtMost` of a `Directory` app.
    restarts: Option<(u64, Option<u64>)>,
    /// The fingerprint of the paths that run on readers.
    readers: Option<String>,
    secret: String,
}

/// Names a secret that a rotation has created. Sidecars do not use it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SecretName {
    /// `spec.app.secretGeneration`.
    pub generation: u64,
    /// The epoch whose members were given it first. A member that has left knows none of a later one.
    pub epoch: u64,
}

impl Seal {
    /// The seal of an app with this state type. `secret` is the part `secret` of its fingerprint.
    pub fn new(kind: StateKind, secret: &str) -> Self {
        Self {
            kind,
            library: None,
            restarts: None,
            readers: None,
            secret: secret.chars().take(DIGITS).collect(),
        }
    }

    /// Adds the restart rule as it is stated, if the app is a `Directory` app.
    #[must_use]
    pub fn restarting(mut self, every: u64, at_most: Option<u64>) -> Self {
        self.restarts = (self.kind == StateKind::Directory).then_some((every, at_most));
        self
    }

    /// Adds the paths that run on readers, if the app is a `Directory` app.
    #[must_use]
    pub fn reading(mut self, paths: Option<&ReaderPaths>) -> Self {
        let paths = paths.filter(|_| self.kind == StateKind::Directory);
        self.readers = paths.map(ReaderPaths::fingerprint);
        self
    }

    /// States the library, or with `None` that it is the one which the service was created with.
    ///
    /// # Panics
    /// If no seal [can state](Self::can_state) it.
    #[must_use]
    pub fn with_library(mut self, library: Option<LibraryVersion>) -> Self {
        assert!(library.is_none_or(Self::can_state), "{library:?}");
        self.library = library;
        self
    }

    /// States the library that `label` states, if any.
    #[must_use]
    pub fn with_library_of(self, label: &str) -> Self {
        self.with_library(Self::of_label(label).and_then(|it| it.library))
    }

    /// Whether every sidecar that has this library reads a seal that states it.
    pub fn can_state(library: LibraryVersion) -> bool {
        library >= FIRST_STATED
    }

    /// Reads the text that it displays as, and no other spelling.
    pub fn parse(text: &str) -> Option<Self> {
        let (settings, secret) = text.rsplit_once("-s")?;
        let parts = settings.split_once("-r");
        let (settings, readers) = parts.map_or((settings, None), |(it, end)| (it, Some(end)));
        let mut words: Vec<_> = settings.split('-').collect();
        let (word, library) = split_library(words[0])?;
        words[0] = word;
        let (kind, restarts) = match words[..] {
            ["none"] => (StateKind::None, None),
            ["memory"] => (StateKind::Memory, None),
            ["durable"] => (StateKind::Durable, None),
            ["dir" | "d", every] => (StateKind::Directory, Some((every.parse().ok()?, None))),
            ["dir" | "d", every, at_most] => {
                let rule = (every.parse().ok()?, Some(at_most.parse().ok()?));
                (StateKind::Directory, Some(rule))
            }
            _ => return None,
        };
        let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        let has_digits = |text: &str, count| text.len() == count && text.bytes().all(is_digit);
        let is_valid = has_digits(secret, DIGITS)
            && readers.is_none_or(|it| restarts.is_some() && has_digits(it, FINGERPRINT_DIGITS));
        let seal = Self {
            kind,
            library,
            restarts,
            readers: readers.map(str::to_owned),
            secret: secret.to_owned(),
        };
        (is_valid && seal.to_string() == text).then_some(seal)
    }

    /// The one that a label ends in, if any.
    pub fn of_label(label: &str) -> Option<Self> {
        Self::parse(label.rsplit_once('.')?.1)
    }

    /// The label of a version with this name and secret.
    pub fn label(&self, name: &str, secret: Option<SecretName>) -> String {
        match secret {
            Some(secret) => format!("{name}.{secret}.{self}"),
            None => format!("{name}.{self}"),
        }
    }

    /// The state type.
    pub const fn kind(&self) -> StateKind {
        self.kind
    }

    /// `restartEvery` and `restartAtMost` of a `Directory` app.
    pub const fn restarts(&self) -> Option<(u64, Option<u64>)> {
        self.restarts
    }

    /// The fingerprint of the paths that run on readers, if there are any.
    pub fn readers(&self) -> Option<&str> {
        self.readers.as_deref()
    }

    /// The library that it states. [`library_of`](crate::library_of) gives that of any version.
    pub const fn library(&self) -> Option<LibraryVersion> {
        self.library
    }

    /// The start of the secret's fingerprint.
    pub fn secret(&self) -> &str {
        &self.secret
    }

    /// Whether the two differ in nothing but the secret and the library.
    pub fn has_settings_of(&self, other: &Self) -> bool {
        (self.kind, self.restarts, &self.readers) == (other.kind, other.restarts, &other.readers)
    }
}

/// The word for the state type, and the library whose number follows it.
fn split_library(text: &str) -> Option<(&str, Option<LibraryVersion>)> {
    let Some(start) = text.find(|it: char| it.is_ascii_digit()) else {
        return Some((text, None));
    };
    let (word, number) = text.split_at(start);
    let number = number.parse().ok();
    let version = number.filter(|it| byzantine_behavior::is_known(*it))?;
    let library = Version::of(version).library;
    Seal::can_state(library).then_some((word, Some(library)))
}

impl fmt::Display for Seal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self.kind {
            StateKind::None => "none",
            StateKind::Memory => "memory",
            StateKind::Durable => "durable",
            StateKind::Directory if self.library.is_some() => "d",
            StateKind::Directory => "dir",
        })?;
        if let Some(library) = self.library {
            write!(out, "{}", library.number())?;
        }
        match self.restarts {
            Some((every, Some(at_most))) => write!(out, "-{every}-{at_most}")?,
            Some((every, None)) => write!(out, "-{every}")?,
            None => {}
        }
        if let Some(readers) = &self.readers {
            write!(out, "-r{readers}")?;
        }
        write!(out, "-s{}", self.secret)
    }
}

impl SecretName {
    /// The name with these values.
    pub const fn new(generation: u64, epoch: u64) -> Self {
        Self { generation, epoch }
    }

    /// The name of the secret of the version with this label; `None` for the service's first
    /// secret.
    pub fn of_label(label: &str) -> Option<Self> {
        Seal::of_label(label)?;
        let (unsealed, _seal) = label.rsplit_once('.')?;
        let (_version, text) = unsealed.rsplit_once('.')?;
        let (generation, epoch) = text.strip_prefix('g')?.split_once('e')?;
        let name = Self::new(generation.parse().ok()?, epoch.parse().ok()?);
        (name.to_string() == text).then_some(name)
    }

    /// The file that holds it, beside the first secret.
    pub fn file(self) -> String {
        format!("secret-{self}")
    }
}

impl fmt::Display for SecretName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "g{}e{}", self.generation, self.epoch)
    }
}

#[cfg(test)]
mod tests {
    use byzantine_proof::is_version_label;

    use super::*;

    const LABEL: &str = "v3-5f0c1e7a.g2e1.dir-5000-50000-s1a2b3c4d";

    fn directory(every: u64, at_most: Option<u64>) -> Seal {
        Seal::new(StateKind::Directory, "1a2b3c4d5e6f7a8b").restarting(every, at_most)
    }

    #[test]
    fn the_spelling_is_stable_across_releases() {
        let (seal, secret) = (directory(5000, Some(50_000)), SecretName::new(2, 1));
        assert_eq!(seal.label("v3-5f0c1e7a", Some(secret)), LABEL);
        assert_eq!(Seal::of_label(LABEL), Some(seal));
        assert_eq!(SecretName::of_label(LABEL), Some(secret));
        for (kind, label) in [
            (StateKind::None, "v2.none-s00000000"),
            (StateKind::Memory, "v2.memory-s00000000"),
            (StateKind::Durable, "v2.durable-s00000000"),
            (StateKind::Directory, "v2.dir-10-s00000000"),
        ] {
            let seal = Seal::new(kind, &"0".repeat(16)).restarting(10, None);
            assert_eq!(seal.label("v2", None), label);
            assert_eq!(Seal::of_label(label), Some(seal));
            assert_eq!(SecretName::of_label(label), None);
        }
    }

    /// Old data: labels are in the log, so this spelling must not change either.
    #[test]
    fn a_library_follows_the_state_type() {
        let library = Some(LibraryVersion::V9);
        for (kind, label) in [
            (StateKind::None, "v2.none9-s00000000"),
            (StateKind::Memory, "v2.memory9-s00000000"),
            (StateKind::Durable, "v2.durable9-s00000000"),
            (StateKind::Directory, "v2.d9-10-s00000000"),
        ] {
            let plain = Seal::new(kind, &"0".repeat(16)).restarting(10, None);
            let seal = plain.clone().with_library(library);
            assert_eq!(seal.label("v2", None), label);
            assert!(seal.has_settings_of(&plain));
            assert_eq!(plain.with_library_of(label), seal);
            assert_eq!(Seal::of_label(label), Some(seal));
        }
        assert_eq!(Seal::of_label(LABEL).unwrap().library(), None);
    }

    #[test]
    fn a_library_has_one_spelling_and_is_one_that_a_seal_can_state() {
        let others = ["d-10", "dir9-10", "d09-10", "d8-10", "d0-10", "d999-10"];
        for text in others
            .into_iter()
            .chain(["d9", "9", "memory9x", "memory+9"])
        {
            assert_eq!(Seal::parse(&format!("{text}-s00000000")), None, "{text}");
        }
    }

    #[test]
    fn the_paths_of_readers_are_a_setting() {
        let plain = directory(5000, None);
        let seal = plain.clone().reading(Some(&ReaderPaths::default()));
        assert_eq!(seal.to_string(), "dir-5000-r8a5eda-s1a2b3c4d");
        assert!(!seal.has_settings_of(&plain));
        assert_eq!(Seal::parse(&seal.to_string()), Some(seal));
        for text in ["memory-r8a5eda-s1a2b3c4d", "dir-5000-r8a5-s1a2b3c4d"] {
            assert_eq!(Seal::parse(text), None, "{text}");
        }
    }

    #[test]
    fn labels_of_earlier_releases_have_no_seal() {
        for label in ["initial", "v2-5f0c1e7a", "v1767000000.3", "1.g1e0.memory"] {
            assert_eq!(Seal::of_label(label), None, "{label}");
            assert_eq!(SecretName::of_label(label), None, "{label}");
        }
    }

    #[test]
    fn the_name_of_a_version_is_not_read_as_that_of_a_secret() {
        let seal = directory(5000, None);
        for secret in [None, Some(SecretName::new(3, 2))] {
            let label = seal.label("g2e1", secret);
            assert_eq!(SecretName::of_label(&label), secret, "{label}");
        }
    }

    #[test]
    fn the_longest_settings_fit_into_a_label() {
        let seal = directory(1_000_000_000, Some(1_000_000_000));
        let label = seal.label("v1767000000.1234", Some(SecretName::new(9999, 999)));
        assert!(is_version_label(&label), "{label}");
        let stating = seal.clone().with_library(Some(LibraryVersion::LATEST));
        assert!(stating.to_string().len() <= seal.to_string().len());
    }

    #[test]
    fn a_mutated_label_has_no_seal_or_ends_in_its_spelling() {
        let (mut random, mut accepted) = (fastrand::Rng::with_seed(68), 0);
        let labels = [LABEL, "v3-5f0c1e7a.g2e1.d9-5000-50000-s1a2b3c4d"];
        for label in labels.repeat(2500) {
            let mut bytes = label.as_bytes().to_vec();
            for _ in 0..random.usize(1..3) {
                let place = random.usize(..bytes.len());
                bytes[place] = random.choice(*b"019+-.aesgF").unwrap();
            }
            let label = String::from_utf8(bytes).unwrap();
            if let Some(seal) = Seal::of_label(&label) {
                let end = seal.label("", SecretName::of_label(&label));
                assert!(label.ends_with(&end), "{label}");
                accepted += 1;
            }
        }
        assert!((500..4500).contains(&accepted), "{accepted}");
    }
}
