//! Remembers which client signatures are valid, so that the gateway, the core and the executor of a
//! replica verify each of them once in all. A result never depends on what is remembered.

use std::sync::{LazyLock, Mutex};

use byzantine_proof::{ClientSignature, ClientSignatureError, Digest};

use crate::config::limits::VERIFIED_SIGNATURES;
use crate::runtime::tasks::lock;

/// Each digest has one slot, in which it replaces the one before.
static VERIFIED: LazyLock<Mutex<Vec<Option<Digest>>>> =
    LazyLock::new(|| Mutex::new(vec![None; VERIFIED_SIGNATURES]));

/// The result of [`ClientSignature::verify`].
pub fn verify(signature: &ClientSignature) -> Result<(), ClientSignatureError> {
    let digest = signature.digest();
    let [first, second, ..] = *digest.as_bytes();
    let slot = usize::from(u16::from_be_bytes([first, second])) % VERIFIED_SIGNATURES;
    if lock(&VERIFIED)[slot] != Some(digest) {
        signature.verify()?;
        lock(&VERIFIED)[slot] = Some(digest);
    }
    Ok(())
}
