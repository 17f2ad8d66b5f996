//! The two messages of an unordered read.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_proof::Signature;

use crate::{Digest, RequestId, Sequence};

/// A gateway asks for the response to a request that changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Read {
    /// The app must have executed exactly the sequences up to this one.
    pub sequence: Sequence,
    /// The encoded request.
    pub request: Bytes,
}

/// What a member tells the gateway that sent a [`Read`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct ReadResult {
    /// The ID of the request.
    pub id: RequestId,
    /// The sequence that was asked for.
    pub sequence: Sequence,
    /// The hash of the response's leaf, signed with the cosigner key; `None` is a refusal.
    pub signed: Option<(Digest, Signature)>,
}
