//! The messages on a connection to a relay: a [`Greeting`] and an outcall, and then a [`Reply`]. Each is
//! its length in four bytes, and its Borsh encoding.

use std::io;

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_base::message::encode;
use byzantine_base::message::outcall::{OutcallRequest, OutcallResponse};
use byzantine_consensus::{Outcall, Request};
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// The ALPN name.
pub(super) const PROTOCOL: &[u8] = b"byzantine-relay/1";

pub(super) const GREETING_BYTES: usize = 64;

#[derive(Debug, BorshSerialize, BorshDeserialize)]
pub(super) struct Greeting {
    /// That of the voter's membership. A quorum is one of a single epoch.
    pub(super) epoch: u64,
    pub(super) outcall: Outcall,
}

#[derive(Debug, BorshSerialize, BorshDeserialize)]
pub(super) enum Reply {
    /// The record, and its body, which the record only names if it is large.
    Record(Request, Bytes),
    NoQuorum,
    /// The voter is no member of the epoch that the relay knows, if it knows one.
    NoMember(Option<u64>),
}

/// For the fuzzer: reads the bytes as each message and as a record, and returns whether any fits.
pub fn decodes(bytes: &[u8]) -> bool {
    let _ = OutcallResponse::of_record(bytes).0.rest("GET");
    borsh::from_slice::<Greeting>(bytes).is_ok()
        | borsh::from_slice::<OutcallRequest>(bytes).is_ok()
        | borsh::from_slice::<Reply>(bytes).is_ok()
}

pub(super) fn frame(message: &impl BorshSerialize) -> Vec<u8> {
    let bytes = encode(message);
    let length = u32::try_from(bytes.len()).expect("a message has less than 2 MiB");
    [&length.to_be_bytes()[..], &bytes].concat()
}

/// Reads a message of at most `limit` bytes.
pub(super) async fn read<T: BorshDeserialize>(
    stream: &mut (impl AsyncRead + Unpin),
    limit: usize,
) -> io::Result<T> {
    let (length, mut bytes) = (u64::from(stream.read_u32().await?), Vec::new());
    if length > limit as u64 {
        return Err(io::Error::other("the message is too long"));
    }
    stream.take(length).read_to_end(&mut bytes).await?;
    borsh::from_slice(&bytes)
}
