//! What replicas send each other, and how it is checked. Nothing here has state.

mod batch;
mod blob;
mod certificate;
mod counted;
mod evidence;
mod frame;
mod message;
mod request;
mod signed;
mod view_change;

use borsh::BorshSerialize;
use bytes::Bytes;

pub use batch::{Batch, BatchId, Content};
pub(crate) use batch::{BatchLength, KnownBatch, WholeBatch};
pub use blob::{Blob, Body};
pub use certificate::{Certificate, CheckpointCertificate, Prepared, Suspicions};
pub(crate) use evidence::{Decision, agreed_leaves, support};
pub use evidence::{Evidence, Resolution, Results};
pub use frame::{Ask, Entries, Entry, Frame, Give, Submitted};
pub use message::{
    Attestation, NewView, Promise, PromisedAnswer, ResultVote, Status, Suspicion, ViewChange, Vote,
};
pub use request::{KnownRequest, Request, key_end, request_id};
pub use signed::{Authority, Keys, Members, Signed, Statement};
pub(crate) use view_change::Demands;

/// The one encoding of a value, in no more memory than it needs.
pub(crate) fn encode(value: &impl BorshSerialize) -> Bytes {
    let mut bytes = Vec::with_capacity(length(value));
    borsh::to_writer(&mut bytes, value).expect("writing to memory cannot fail");
    Bytes::from(bytes)
}

/// How long the encoding of a value is.
pub(crate) fn length(value: &impl BorshSerialize) -> usize {
    borsh::object_length(value).expect("lengths are far below 2^32")
}
