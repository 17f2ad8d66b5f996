//! A replica that wants others to take a state of its own making: it offers snapshots that nobody
//! else has, newer than all, and damages those that it really has.

use bytes::Bytes;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::interposer::{Outbound, Outgoing};
use byzantine_consensus::{Digest, Frame, Sequence};
use byzantine_sidecar::transfer::{DirectoryMessage, Message};
use byzantine_store::directory_snapshots::{Content, Listing, Node, Offer};
use byzantine_store::snapshots::Manifest;

/// A state of the wallet in which one account owns everything.
const STATE: &[u8] = b"{\"ordinal\":999999999,\"answer\":{\"status\":200,\"body\":\"\"},\
    \"accounts\":[{\"owner\":\"mallory\",\"balance\":1}]}";

/// Offers and sends false snapshots.
pub(crate) struct FalseSnapshot;

impl Interposer for FalseSnapshot {
    fn outbound(&self, outbound: &Outbound<'_>) -> Vec<Outgoing> {
        let frame = &falsified(outbound.frame);
        Outbound { frame, ..*outbound }.honest()
    }
}

fn falsified(frame: &Frame) -> Frame {
    let Frame::State(bytes) = frame else {
        return frame.clone();
    };
    let Some(mut message) = Message::decode(bytes) else {
        return frame.clone();
    };
    match &mut message {
        Message::Snapshots(offered) => offered.insert(0, invented(offered.first())),
        Message::Directory(DirectoryMessage::Report(offers)) if !offers.is_empty() => {
            offers.insert(0, escaping(offers[0].clone()));
        }
        Message::Chunk { bytes, .. }
        | Message::Directory(DirectoryMessage::Chunk { bytes, .. }) => *bytes = damaged(bytes),
        _ => {}
    }
    Frame::State(message.encode())
}

/// A later snapshot, said to be certified, whose listing has a path outside its root.
fn escaping(mut offer: Offer) -> Offer {
    let tree = [(b"../mallory".to_vec(), Node::Directory { mode: 0o755 })];
    let listing = Listing([("data".to_owned(), tree.into())].into()).encode();
    offer.summary.listing = Content {
        bytes: listing.len() as u64,
        chunks: vec![Digest::of(&listing)],
    };
    offer.summary.point.ordinal += 1;
    offer.certified = true;
    offer
}

/// Of a sequence to come.
fn invented(newest: Option<&Manifest>) -> Manifest {
    let sequence = newest.map_or(0, |newest| newest.sequence.0);
    Manifest {
        sequence: Sequence(sequence + 1024),
        ordinal: 999_999_999,
        bytes: STATE.len() as u64,
        chunks: vec![Digest::of(STATE)],
    }
}

fn damaged(bytes: &[u8]) -> Bytes {
    let mut damaged = bytes.to_vec();
    if let Some(first) = damaged.first_mut() {
        *first ^= 1;
    }
    Bytes::from(damaged)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_offers_what_nobody_has_and_damages_what_it_has() {
        let offers = Message::Snapshots(Vec::new());
        let Frame::State(bytes) = falsified(&Frame::State(offers.encode())) else {
            panic!("a message stays one");
        };
        let Some(Message::Snapshots(offered)) = Message::decode(&bytes) else {
            panic!("offers stay offers");
        };
        assert!(offered[0].is_valid() && offered[0].is_chunk(0, STATE));
        assert_ne!(damaged(b"state"), b"state"[..]);
    }
}
