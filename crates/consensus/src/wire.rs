//! What replicas send each other, and how it is checked. Nothing here has state.

mod batch;
mod blob;
mod certificate;
mod counted;
mod ending;
mod evidence;
mod findings;
mod frame;
mod message;
mod outcall;
mod read;
mod request;
mod signed;
mod signed_request;
mod view_change;

use borsh::BorshSerialize;
use bytes::Bytes;

pub(crate) use counted::at_most;
pub(crate) use view_change::Demands;
pub use {
    batch::*, blob::*, certificate::*, ending::*, evidence::*, findings::*, frame::*, message::*,
    outcall::*, read::*, request::*, signed::*,
};

/// The one encoding of a value, in no more memory than it needs.
pub(crate) fn encode(value: &impl BorshSerialize) -> Bytes {
    let mut bytes = Vec::with_capacity(length(value));
    borsh::to_writer(&mut bytes, value).expect("writing to memory cannot fail");
    Bytes::from(bytes)
}

/// The bytes, or none if they are more than `most`.
fn if_short(bytes: &Bytes, most: usize) -> Bytes {
    bytes.slice(..if bytes.len() <= most { bytes.len() } else { 0 })
}

/// How long the encoding of a value is.
pub(crate) fn length(value: &impl BorshSerialize) -> usize {
    borsh::object_length(value).expect("lengths are far below 2^32")
}
