//! Converts HTTP messages to the form that replicas agree on and certify. Performs no I/O.

pub mod diff;
pub mod git_packets;
pub mod idempotency;
pub mod legacy;
pub mod order;
pub mod outcall;
pub mod point_request;
pub mod problem;
pub mod request;
pub mod response;
pub mod rules;
pub mod signature_cache;
pub mod void_vote;

pub use legacy::migrated;

/// The Borsh encoding of a value.
pub fn encode(value: &impl borsh::BorshSerialize) -> Vec<u8> {
    borsh::to_vec(value).expect("writing to memory cannot fail")
}
