//! Long bodies between sidecars. Each is sent before what names it; what did not come is asked for.
//!
//! Nobody's link is cut for them: where a peer does not read as fast as they come, it gets those that
//! there is room for, and asks for the others.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::config::limits::OFFERED_BYTES;
use byzantine_consensus::limits::{BLOB_BYTES, NAMES, SEQUENCES};
use byzantine_consensus::{Ask, Blob, Frame, Recipients, Request};
use byzantine_proof::ReplicaId;
use tokio::time::Instant;

use super::DriverIo;

/// What one question asks for: a link takes it at once.
const QUESTION_BYTES: u64 = OFFERED_BYTES as u64;

/// After this long a question counts as unanswered.
const ASK_TIMEOUT: Duration = Duration::from_millis(500);

/// Names that are remembered of one peer: what it gives in one answer names no more.
const WANTED: usize = 2 * NAMES * SEQUENCES;

/// What is lacking here, by the peer that named it.
#[derive(Debug, Default)]
pub(super) struct Lacking(BTreeMap<ReplicaId, Lack>);

#[derive(Debug, Default)]
struct Lack {
    wanted: BTreeSet<Blob>,
    asked: BTreeSet<Blob>,
    since: Option<Instant>,
}

impl Lacking {
    pub(super) fn want(&mut self, peer: ReplicaId, blob: Blob) {
        let wanted = &mut self.0.entry(peer).or_default().wanted;
        if wanted.len() < WANTED {
            wanted.insert(blob);
        }
    }

    /// What to ask each peer for next.
    fn questions(&mut self) -> Vec<(ReplicaId, Vec<Blob>)> {
        self.0
            .iter_mut()
            .filter_map(|(peer, lack)| Some((*peer, lack.question()?)))
            .collect()
    }

    /// Notes what came; whether its sender was asked for it.
    fn came(&mut self, from: ReplicaId, blob: &Blob) -> bool {
        for lack in self.0.values_mut() {
            lack.wanted.remove(blob);
        }
        let lack = self.0.get_mut(&from);
        lack.is_some_and(|lack| lack.asked.remove(blob))
    }
}

impl Lack {
    /// The next question; none while the peer still answers.
    fn question(&mut self) -> Option<Vec<Blob>> {
        let late = || self.since.is_none_or(|since| since.elapsed() > ASK_TIMEOUT);
        if self.wanted.is_empty() || !(self.asked.is_empty() || late()) {
            return None;
        }
        let mut bytes = 0;
        let next = self.wanted.iter().take(NAMES).take_while(|blob| {
            bytes += blob.length;
            bytes <= QUESTION_BYTES || bytes == blob.length
        });
        self.asked = next.copied().collect();
        self.wanted.retain(|blob| !self.asked.contains(blob));
        self.since = Some(Instant::now());
        Some(self.asked.iter().copied().collect())
    }
}

impl DriverIo {
    /// Has a body fetched from the peer that referred to it.
    pub(super) fn fetch_blob(&mut self, holder: ReplicaId, blob: Blob) {
        if self.is_framed(&blob) {
            self.lacking.want(holder, blob);
        } else if let Some(links) = self.parts.peers.bodies() {
            links.want(holder, blob);
        }
    }

    /// Whether a body travels in a frame. The driver never reads another.
    fn is_framed(&self, blob: &Blob) -> bool {
        let streamed = self.parts.peers.bodies().is_some_and(|it| it.carries(blob));
        !streamed && blob.length <= BLOB_BYTES as u64
    }

    /// Sends the long bodies of requests that all others are about to hear of.
    pub(in crate::driver) fn send_bodies(&self, requests: &[Request]) {
        for blob in requests.iter().filter_map(|request| request.body.blob()) {
            let Some(frame) = self.blob_frame(&blob) else {
                continue;
            };
            for peer in &self.others {
                self.parts.peers.offer(*peer, frame.clone());
            }
        }
    }

    /// Notes a peer's question. Only its last one before a turn counts, since reading is work.
    pub(in crate::driver) fn owe_blobs(&mut self, to: ReplicaId, names: Vec<Blob>) {
        self.owed.insert(to, names);
    }

    /// Answers the peers that lack long bodies, as far as their links have room.
    pub(super) fn give_blobs(&mut self) {
        while let Some((to, names)) = self.owed.pop_first() {
            for frame in names.iter().filter_map(|blob| self.blob_frame(blob)) {
                if !self.parts.peers.offer(to, frame) {
                    break;
                }
            }
        }
    }

    pub(in crate::driver) fn take_blob(&mut self, from: ReplicaId, bytes: &Bytes) {
        let blob = Blob::of(bytes);
        let asked = self.lacking.came(from, &blob);
        if !asked {
            self.parts.blobs.expect_call(blob, bytes);
        }
        if let Err(error) = self.parts.blobs.arrived((from, asked), &blob, bytes) {
            tracing::warn!(%error, "cannot store a large body; free disk space");
        }
    }

    /// Asks the peers that named long bodies for those that are not here.
    pub(super) fn ask_for_blobs(&mut self) {
        // Any peer may have a damaged body, so they are asked in turn.
        if let Some((round, damaged)) = self.parts.blobs.damage().next_round()
            && let Some(turn) = round.checked_rem(self.others.len())
        {
            for blob in damaged {
                self.fetch_blob(self.others[turn], blob);
            }
        }
        for (peer, names) in self.lacking.questions() {
            self.queue(Recipients::One(peer), &Frame::Ask(Ask::Blobs(names)));
        }
    }

    fn blob_frame(&self, blob: &Blob) -> Option<Bytes> {
        if !self.is_framed(blob) {
            return None;
        }
        // Its receiver looks whether these are the bytes.
        let read = self.parts.blobs.read_unchecked(blob);
        let told = |error| tracing::debug!(%error, "a peer requested a large body that this replica does not have");
        let bytes = read.map_err(told).ok()?;
        Some(Frame::Blob(bytes).encode())
    }
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Digest;

    use super::*;

    const PEER: ReplicaId = ReplicaId(2);

    #[test]
    fn a_peer_is_asked_for_so_much_at_a_time_and_then_for_the_rest() {
        let mut lacking = Lacking::default();
        let blobs = (0..10_u8).map(|number| Blob {
            digest: Digest::of(&[number]),
            length: QUESTION_BYTES / 4,
        });
        blobs.for_each(|blob| lacking.want(PEER, blob));
        let (_, first) = lacking.questions().remove(0);
        assert_eq!(first.len(), 4);
        assert_eq!(lacking.questions(), [], "it still answers");
        assert!(first.iter().all(|blob| lacking.came(PEER, blob)));
        assert!(!lacking.came(PEER, &first[0]), "once");
        let (_, second) = lacking.questions().remove(0);
        assert!(second.len() == 4 && !second.contains(&first[0]));
        let huge = Blob {
            digest: Digest::of(b"huge"),
            length: 2 * QUESTION_BYTES,
        };
        lacking.want(ReplicaId(1), huge);
        assert_eq!(lacking.questions(), [(ReplicaId(1), vec![huge])]);
    }
}
