//! Batches that a lying primary puts in the place of those that its core proposed.

use std::collections::BTreeMap;

use bytes::Bytes;
use byzantine_consensus::{Batch, Content, Digest, Frame, ReplicaId, RequestId, UnixMillis, Vote};

use super::simple::alters;
use super::{Attack, Scene, vote_of};

/// A primary that alters each of its batches once, for the members that are `deceived`. To these,
/// all liars vote for the altered one.
pub(super) fn rewrites_for(
    deceived: fn(ReplicaId) -> bool,
    mut rewrite: impl FnMut(&mut Scene<'_>, &mut Batch),
) -> impl Attack {
    let mut replaced: BTreeMap<Vote, (Digest, Bytes)> = BTreeMap::new();
    alters(move |scene, to, frame| {
        if !deceived(to) {
            return;
        }
        if let Frame::PrePrepare(signed, bytes) = frame
            && signed.sender == scene.me
            && let Some(mut batch) = Batch::decode(bytes)
        {
            let (_, other) = replaced.entry(signed.body).or_insert_with(|| {
                rewrite(scene, &mut batch);
                (batch.id().digest, batch.encode())
            });
            bytes.clone_from(other);
        }
        if let Some(vote) = vote_of(frame) {
            vote.digest = replaced.get(vote).map_or(vote.digest, |other| other.0);
        }
    })
}

/// The same for all members.
pub(super) fn rewrites(rewrite: impl FnMut(&mut Scene<'_>, &mut Batch)) -> impl Attack {
    rewrites_for(|_| true, rewrite)
}

/// The same for batches of requests only.
pub(super) fn reorders(
    mut rewrite: impl FnMut(&mut Scene<'_>, &mut UnixMillis, &mut Vec<RequestId>),
) -> impl Attack {
    rewrites(move |scene, batch| {
        if let Content::Requests { time, ids } = &mut batch.content {
            rewrite(scene, time, ids);
            if ids.is_empty() {
                batch.content = Content::Empty;
            }
        }
    })
}
