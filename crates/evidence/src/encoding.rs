//! The binary encoding of the parts of an evidence file, and the limit of its size.

use borsh::BorshSerialize;

/// The longest evidence file, in bytes. The longest configuration and two full RESULTs take 67 kB.
pub const MAX_EVIDENCE_BYTES: usize = 128 * 1024;

pub(crate) fn encode(value: &impl BorshSerialize) -> Vec<u8> {
    borsh::to_vec(value).expect("writing to memory cannot fail")
}
