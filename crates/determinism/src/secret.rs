//! The secret that makes the replicas' randomness theirs.
//!
//! Seeds are public: they stand in the log. A number computed from one alone could be computed by
//! every reader of the log, and with it each session token that the app ever made.

use std::fmt;
use std::path::{Path, PathBuf};

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

/// 32 bytes that the replicas of one service share, and nobody else knows.
pub struct Secret(Zeroizing<[u8; 32]>);

/// The key of one request's random bytes. It tells nothing of the secret.
pub struct Key(pub(crate) Zeroizing<[u8; 32]>);

/// Why there is no secret.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The file cannot be read.
    #[error(
        "cannot read the replicas' shared secret {}: {source}; it was created with the \
         service, so restore it from a backup",
        path.display()
    )]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    /// The file does not hold a secret.
    #[error("{} must hold 64 hexadecimal digits, the secret that the replicas share", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
    },
}

impl Secret {
    /// Takes 32 random bytes.
    pub fn new(bytes: [u8; 32]) -> Self {
        Self(Zeroizing::new(bytes))
    }

    /// Reads the file that [`Secret::to_hex`] was written to.
    ///
    /// # Errors
    /// [`SecretError`].
    pub fn read(path: &Path) -> Result<Self, SecretError> {
        let text = std::fs::read(path).map(Zeroizing::new);
        let text = text.map_err(|source| SecretError::Unreadable {
            path: path.to_owned(),
            source,
        })?;
        let mut secret = Self::new([0; 32]);
        let decoded = hex::decode_to_slice(text.trim_ascii(), &mut *secret.0);
        decoded.map_err(|_| SecretError::Malformed {
            path: path.to_owned(),
        })?;
        Ok(secret)
    }

    /// How it is written to a file.
    pub fn to_hex(&self) -> Zeroizing<String> {
        Zeroizing::new(hex::encode(*self.0))
    }

    /// What an app is given as `Byzantine-Seed`, from the `public` seed of its request.
    pub fn seed(&self, public: &[u8; 32]) -> [u8; 32] {
        self.derive(b"byzantine-seed", public)
    }

    /// What an unmodified app's randomness is made of, from the `public` seed of its request.
    pub fn key(&self, public: &[u8; 32]) -> Key {
        Key(Zeroizing::new(self.derive(b"byzantine-key", public)))
    }

    /// The key of the random numbers that timers draw just before the request or stop with `key`.
    pub fn timer_key(&self, key: &Key) -> Key {
        Key(Zeroizing::new(self.derive(b"byzantine-timers", &key.0)))
    }

    /// The key of the random numbers that an app draws before its first request.
    pub fn start_key(&self) -> Key {
        Key(Zeroizing::new(self.derive(b"byzantine-start", &[0; 32])))
    }

    /// The key of the random numbers that an app draws when it starts at the restart point after
    /// this many calls.
    pub fn restart_key(&self, calls: u64) -> Key {
        self.numbered(b"byzantine-restart", calls)
    }

    /// The key of the random numbers that an app draws when it shuts down at the restart point
    /// after this many calls.
    pub fn stop_key(&self, calls: u64) -> Key {
        self.numbered(b"byzantine-stop", calls)
    }

    /// The key of the random numbers that a new app version draws while it migrates the old one's
    /// state.
    pub fn migration_key(&self) -> Key {
        self.numbered(b"byzantine-migration", 0)
    }

    /// The secret for the starts and stops of an app version that began with a snapshot. With the
    /// keys of an earlier version, it would make that version's identifiers again.
    #[must_use]
    pub fn of_version(&self, label: &str) -> Self {
        Self::new(self.derive(b"byzantine-version", &Sha256::digest(label).into()))
    }

    /// The secret for the starts of an app after the recovery with this digest. With the earlier keys,
    /// the app would draw the random numbers of lost requests again.
    #[must_use]
    pub fn of_recovery(&self, digest: &[u8; 32]) -> Self {
        Self::new(self.derive(b"byzantine-recovery", digest))
    }

    fn numbered(&self, purpose: &[u8], number: u64) -> Key {
        let mut public = [0; 32];
        public[24..].copy_from_slice(&number.to_be_bytes());
        Key(Zeroizing::new(self.derive(purpose, &public)))
    }

    /// HMAC-SHA-256. An app that is given a seed learns no key: the purposes differ.
    fn derive(&self, purpose: &[u8], public: &[u8; 32]) -> [u8; 32] {
        let mac = Hmac::<Sha256>::new_from_slice(&*self.0).expect("HMAC takes a key of any length");
        let mac = mac.chain_update(purpose).chain_update(public);
        mac.finalize().into_bytes().into()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whoever has the log has all public seeds. Without the secret they say nothing.
    #[test]
    fn nothing_follows_from_the_public_seed_alone() {
        let public = [7; 32];
        let [ours, theirs] = [Secret::new([1; 32]), Secret::new([2; 32])];
        assert_ne!(ours.seed(&public), theirs.seed(&public));
        assert_ne!(ours.key(&public).0, theirs.key(&public).0);
        assert_ne!(ours.start_key().0, theirs.start_key().0);
    }

    #[test]
    fn an_app_learns_no_key_from_its_seed() {
        let (secret, public) = (Secret::new([1; 32]), [0; 32]);
        let all = [
            secret.seed(&public),
            *secret.key(&public).0,
            *secret.start_key().0,
        ];
        assert!(all[0] != all[1] && all[1] != all[2] && all[0] != all[2]);
    }

    #[test]
    fn only_a_secret_is_read() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("secret");
        assert!(matches!(
            Secret::read(&path),
            Err(SecretError::Unreadable { .. })
        ));
        std::fs::write(&path, format!("{}\n", *Secret::new([9; 32]).to_hex())).unwrap();
        assert_eq!(*Secret::read(&path).unwrap().0, [9; 32]);
        std::fs::write(&path, "secret").unwrap();
        assert!(matches!(
            Secret::read(&path),
            Err(SecretError::Malformed { .. })
        ));
    }
}
