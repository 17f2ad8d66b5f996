//! The file format `age-encryption.org/v1` with X25519 recipients, as <https://c2sp.org/age> has it.
//!
//! Only the format is implemented here. The primitives are those of `ring` and `curve25519-dalek`.

mod header;
mod keys;
mod stream;
#[cfg(test)]
mod tests;

use std::io;

pub use keys::{Identities, Recipient};
use ring::aead::{CHACHA20_POLY1305, LessSafeKey, UnboundKey};
use ring::hkdf::{HKDF_SHA256, KeyType, Okm, Salt};
pub use stream::Decryptor;
pub(super) use stream::Encryptor;

/// Why a key or an encrypted file cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum AgeError {
    #[error("a recipient is not an X25519 recipient of age, or has a typing error")]
    Recipient,
    #[error(
        "the identity file has no X25519 identity of age (post-quantum and plugin identities cannot \
         decrypt a backup), or a line that is no identity"
    )]
    Identity,
    #[error("the file is not encrypted with age, or its header is altered")]
    Header,
    #[error("the file is not encrypted to this identity, or its header is altered")]
    OtherIdentity,
    #[error("the file is altered between bytes {from} and {to}")]
    Altered { from: u64, to: u64 },
    #[error("the file is truncated after {bytes} bytes")]
    Truncated { bytes: u64 },
    #[error("the file is truncated after {bytes} bytes, or altered after byte {from}")]
    End { from: u64, bytes: u64 },
}

impl AgeError {
    /// What the user can do.
    pub(crate) const fn next_step(&self) -> &'static str {
        match self {
            Self::Recipient => "give the line age1... that `age-keygen -y IDENTITY` prints",
            Self::Identity => "give the file that age-keygen wrote, without a passphrase",
            Self::Header => "check that it is the right file, and not ASCII-armored",
            Self::OtherIdentity => "give the identity of the backup's recipient",
            _ => "copy the backup again, or use another one",
        }
    }
}

impl From<AgeError> for io::Error {
    fn from(error: AgeError) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// HKDF-SHA-256.
fn derive<L: KeyType, K>(secret: &[u8], salt: &[u8], info: &str, kind: L) -> K
where
    K: for<'a> From<Okm<'a, L>>,
{
    let (key, info) = (
        Salt::new(HKDF_SHA256, salt).extract(secret),
        [info.as_bytes()],
    );
    let derived = key.expand(&info, kind);
    derived.expect("a key is far shorter than the limit").into()
}

fn cipher(secret: &[u8], salt: &[u8], info: &str) -> LessSafeKey {
    LessSafeKey::new(derive::<_, UnboundKey>(
        secret,
        salt,
        info,
        &CHACHA20_POLY1305,
    ))
}

fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|it| io::Error::other(it.to_string()))?;
    Ok(bytes)
}
