//! SHA-256: the portable implementation of `sha2`, or with the feature `assembly` that of `ring`.
//!
//! Both use the processor's SHA extensions. Where those are missing, only `ring` has vectorized
//! assembly.

use std::fmt;

#[cfg(not(feature = "assembly"))]
use sha2::Digest as _;

/// A hash that is being computed.
#[derive(Clone)]
pub(crate) struct Sha256(
    #[cfg(feature = "assembly")] ring::digest::Context,
    #[cfg(not(feature = "assembly"))] sha2::Sha256,
);

impl Sha256 {
    pub(crate) fn new() -> Self {
        #[cfg(feature = "assembly")]
        let state = ring::digest::Context::new(&ring::digest::SHA256);
        #[cfg(not(feature = "assembly"))]
        let state = sha2::Sha256::new();
        Self(state)
    }

    pub(crate) fn update(&mut self, bytes: impl AsRef<[u8]>) {
        self.0.update(bytes.as_ref());
    }

    pub(crate) fn finalize(self) -> [u8; 32] {
        #[cfg(feature = "assembly")]
        let hash = self.0.finish();
        #[cfg(not(feature = "assembly"))]
        let hash = self.0.finalize();
        let mut bytes = [0; 32];
        bytes.copy_from_slice(hash.as_ref());
        bytes
    }
}

impl Default for Sha256 {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Sha256 {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Sha256").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use sha2::Digest as _;

    use super::Sha256;

    #[test]
    fn every_length_and_split_hashes_as_in_the_portable_implementation() {
        let mut random = fastrand::Rng::with_seed(1);
        for length in 0..600 {
            let bytes: Vec<u8> = std::iter::repeat_with(|| random.u8(..))
                .take(length)
                .collect();
            let (first, second) = bytes.split_at(random.usize(..=length));
            let mut hasher = Sha256::new();
            hasher.update(first);
            hasher.update(second);
            assert_eq!(hasher.finalize()[..], sha2::Sha256::digest(&bytes)[..]);
        }
    }
}
