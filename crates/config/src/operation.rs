//! What a switch does besides changing the app. The name at the start of its label states that.
//!
//! ```text
//! v4-exec-mfrggzdfmztwq2lk    the salted digest of a command and its input
//! v5-purge-nbswy3dpeb3w64tm   check digits of the text before them
//! ```

use byzantine_proof::Digest;

/// The characters of a digest in a name, which are 80 bits.
const DIGITS: usize = 16;

pub(crate) const EXEC: &str = "exec";
const PURGE: &str = "purge";

/// An administrator's operation on the data of a `Directory` app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Rule 94: a [`Command`](crate::Command) changes the files before they are handed over.
    Exec,
    /// Rule 95: once the new version serves, every earlier copy of the data is removed.
    Purge,
}

impl Operation {
    /// That of the switch to the version with this label.
    pub fn of_label(label: &str) -> Option<Self> {
        let (stem, word, digits) = split(label)?;
        match word {
            EXEC => Some(Self::Exec),
            // A label that only happens to have the word must never destroy anything.
            PURGE if digits == purge_digits(stem) => Some(Self::Purge),
            _ => None,
        }
    }

    /// The name of a version that purges. `stem` must have no dot, and differ for each attempt.
    pub fn purge_name(stem: &str) -> String {
        format!("{stem}-{PURGE}-{}", purge_digits(stem))
    }
}

/// The stem, the operation's word and the digits of a label's name.
pub(crate) fn split(label: &str) -> Option<(&str, &str, &str)> {
    let (rest, digits) = label.split('.').next()?.rsplit_once('-')?;
    let (stem, word) = rest.rsplit_once('-')?;
    let is_digit = |it: u8| matches!(it, b'a'..=b'z' | b'2'..=b'7');
    (digits.len() == DIGITS && digits.bytes().all(is_digit)).then_some((stem, word, digits))
}

/// The start of a digest, in lower-case base 32.
pub(crate) fn digits(digest: Digest) -> String {
    let mut text = data_encoding::BASE32_NOPAD.encode(digest.as_bytes());
    text.truncate(DIGITS);
    text.to_ascii_lowercase()
}

fn purge_digits(stem: &str) -> String {
    digits(Digest::tagged("byzantine-purge/v1", &[stem.as_bytes()]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_purges_only_with_its_check_digits() {
        let name = Operation::purge_name("v5-0a1b");
        assert!(byzantine_proof::is_version_label(&name));
        for label in [name.clone(), format!("{name}.g2e1.dir-5000-s1a2b3c4d")] {
            assert_eq!(Operation::of_label(&label), Some(Operation::Purge));
        }
        let others = [
            "initial",
            "v2-purge",
            "v2-purge-5f0c1e7a",
            "v2-exec-5f0c1e7a",
        ];
        let edited = [name.replace("v5", "v6"), format!("v2.{name}")];
        for label in others.map(str::to_owned).iter().chain(&edited) {
            assert_eq!(Operation::of_label(label), None, "{label}");
        }
    }

    #[test]
    fn no_edit_of_a_name_purges() {
        let (name, mut random) = (Operation::purge_name("v5"), fastrand::Rng::with_seed(7));
        for _ in 0..10_000 {
            let mut label: Vec<char> = name.chars().collect();
            let place = random.usize(..label.len());
            label[place] = random.choice(['a', 'b', '2', '7', '-', '.', 'é']).unwrap();
            let label: String = label.into_iter().collect();
            let purges = Operation::of_label(&label) == Some(Operation::Purge);
            assert_eq!(purges, label == name, "{label}");
        }
    }
}
