//! The three secret keys of a replica: made where they live, readable by their owner only.
//!
//! Each file holds the base64 of 32 seed bytes and has mode 0400. Keys are replaced only by those
//! in the subdirectory `next`, once a membership lists them.

use std::fs;
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
pub use byzantine_base::error::KeystoreError;
use byzantine_proof::{Member, PublicKey, ReplicaId, SecretKey};
use zeroize::Zeroizing;

/// base64 of 32 bytes, and a line feed.
const MAX_FILE_BYTES: u64 = 45;

/// The files of the three keys.
pub const KEYS: [&str; 3] = ["vote.key", "cosigner.key", "link.key"];

/// The subdirectory with the keys for the next rotation.
pub const NEXT_KEYS: &str = "next";

/// The secret keys of one replica.
#[derive(Debug, Clone)]
pub struct Keystore {
    /// Signs the messages of the agreement.
    pub vote: SecretKey,
    /// Signs checkpoints; one per service and epoch.
    pub cosigner: SecretKey,
    /// Identifies the replica in TLS.
    pub link: SecretKey,
}

impl Keystore {
    /// Makes three keys in `directory`, which is created if needed with mode 0700.
    ///
    /// # Errors
    /// [`KeystoreError::Unwritable`], also when a key is there already, or
    /// [`KeystoreError::Randomness`].
    pub fn generate(directory: &Path) -> Result<Self, KeystoreError> {
        let mut builder = fs::DirBuilder::new();
        let made = builder.recursive(true).mode(0o700).create(directory);
        made.map_err(unwritable(directory))?;
        let key = |name| generate(&directory.join(name));
        Ok(Self {
            vote: key("vote.key")?,
            cosigner: key("cosigner.key")?,
            link: key("link.key")?,
        })
    }

    /// Reads the three keys.
    pub fn load(directory: &Path) -> Result<Self, KeystoreError> {
        let key = |name| load(&directory.join(name));
        Ok(Self {
            vote: key("vote.key")?,
            cosigner: key("cosigner.key")?,
            link: key("link.key")?,
        })
    }

    /// Takes from the group what the kubelet gives to it whenever it mounts a volume for a pod with
    /// an `fsGroup`: that group is this pod's own. What others may read is left to [`Self::load`].
    pub fn withhold_from_group(directory: &Path) -> Result<(), KeystoreError> {
        for name in KEYS {
            let path = directory.join(name);
            let narrowed = withhold_from_group(&path);
            narrowed.map_err(|source| KeystoreError::Unreadable { path, source })?;
        }
        Ok(())
    }

    /// Whether each of a member's keys is in `directory`, or among its next keys.
    pub fn holds(directory: &Path, member: &Member) -> bool {
        public_keys(member).all(|(name, key)| {
            let current = load(&directory.join(name));
            current.is_ok_and(|it| it.public_key() == key) || is_next(directory, name, key)
        })
    }

    /// Rule 40: replaces, and so erases, each key whose successor a membership lists. After a crash
    /// it continues with the remaining ones.
    pub fn rotate_to(directory: &Path, member: &Member) -> Result<(), KeystoreError> {
        let next = directory.join(NEXT_KEYS);
        for (name, _) in public_keys(member).filter(|(name, key)| is_next(directory, name, *key)) {
            let path = directory.join(name);
            byzantine_files::rename_durably(&next.join(name), &path).map_err(unwritable(&path))?;
        }
        // It fails unless the directory is there and empty.
        let _ = fs::remove_dir(next);
        Ok(())
    }

    /// The public halves, as a membership lists them.
    pub fn member(&self, id: ReplicaId) -> Member {
        Member {
            id,
            vote: self.vote.public_key(),
            cosigner: self.cosigner.public_key(),
            link: self.link.public_key(),
        }
    }
}

fn public_keys(member: &Member) -> impl Iterator<Item = (&'static str, PublicKey)> {
    KEYS.into_iter()
        .zip([member.vote, member.cosigner, member.link])
}

fn is_next(directory: &Path, name: &str, key: PublicKey) -> bool {
    let path = directory.join(NEXT_KEYS).join(name);
    withhold_from_group(&path).is_ok() && load(&path).is_ok_and(|it| it.public_key() == key)
}

fn withhold_from_group(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.permissions().mode();
    if mode & 0o070 == 0 {
        return Ok(());
    }
    fs::set_permissions(path, fs::Permissions::from_mode(mode & !0o070))
}

fn generate(path: &Path) -> Result<SecretKey, KeystoreError> {
    let mut seed = Zeroizing::new([0; 32]);
    getrandom::fill(&mut *seed).map_err(|source| KeystoreError::Randomness { source })?;
    let text = Zeroizing::new(format!("{}\n", STANDARD.encode(*seed)));
    byzantine_files::write_new(path, text.as_bytes(), 0o400).map_err(unwritable(path))?;
    Ok(SecretKey::from_seed(&seed))
}

fn load(path: &Path) -> Result<SecretKey, KeystoreError> {
    let unreadable = |source| KeystoreError::Unreadable {
        path: path.to_owned(),
        source,
    };
    let malformed = || KeystoreError::Malformed {
        path: path.to_owned(),
    };
    let metadata = fs::metadata(path).map_err(unreadable)?;
    let mode = metadata.permissions().mode() & 0o777;
    if mode & 0o077 != 0 {
        let path = path.to_owned();
        return Err(KeystoreError::Exposed { path, mode });
    }
    if metadata.len() > MAX_FILE_BYTES {
        return Err(malformed());
    }
    let text = Zeroizing::new(fs::read_to_string(path).map_err(unreadable)?);
    let mut seed = Zeroizing::new([0; 32]);
    // One byte more than needed, so that a longer key is told from a fitting one.
    let mut decoded = Zeroizing::new([0; 36]);
    let length = STANDARD.decode_slice(text.trim_end_matches('\n'), &mut *decoded);
    if length != Ok(seed.len()) {
        return Err(malformed());
    }
    seed.copy_from_slice(&decoded[..32]);
    Ok(SecretKey::from_seed(&seed))
}

fn unwritable(path: &Path) -> impl FnOnce(io::Error) -> KeystoreError {
    move |source| KeystoreError::Unwritable {
        path: path.to_owned(),
        source,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_back_and_never_overwritten() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        let generated = Keystore::generate(&path).unwrap();
        let loaded = Keystore::load(&path).unwrap();
        assert_eq!(generated.member(ReplicaId(1)), loaded.member(ReplicaId(1)));
        let mode = fs::metadata(path.join("vote.key"))
            .unwrap()
            .permissions()
            .mode();
        assert_eq!(mode & 0o777, 0o400);
        let again = Keystore::generate(&path);
        assert!(matches!(again, Err(KeystoreError::Unwritable { .. })));
    }

    #[test]
    fn exposed_and_broken_keys_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        Keystore::generate(directory.path()).unwrap();
        let path = directory.path().join("link.key");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o440)).unwrap();
        let exposed = Keystore::load(directory.path());
        assert!(matches!(
            exposed,
            Err(KeystoreError::Exposed { mode: 0o440, .. })
        ));
        for bad in ["", "short\n", &"A".repeat(44), &"A".repeat(4000)] {
            fs::remove_file(&path).unwrap();
            fs::write(&path, bad).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(0o400)).unwrap();
            let broken = Keystore::load(directory.path());
            assert!(
                matches!(broken, Err(KeystoreError::Malformed { .. })),
                "{bad}"
            );
        }
    }
}
