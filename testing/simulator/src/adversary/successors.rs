//! Liars that force, delay or split a reconfiguration, or carry votes across it.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_consensus::{Batch, Content, Digest, Frame, Give, ReplicaId, request_id};
use byzantine_proof::Change;

use super::rewriting::rewrites;
use super::simple::{adds, says, to_all, withholds};
use super::{Attack, Scene};
use crate::roster::http;

/// How many frames of earlier configurations are kept to be sent again.
const KEPT: usize = 200;

/// A primary that proposes a RECONFIGURE in place of other batches: one that nobody approves, or
/// one that some may approve, without waiting for a quorum or a certificate. All liars claim to
/// approve whatever is offered.
pub(super) fn force_successor() -> impl Attack {
    let proposes = rewrites(|scene, batch| {
        if scene.random.chance(500) {
            batch.content = Content::Reconfigure(any_successor(scene));
        }
    });
    let approves = says(|scene, _, frames| {
        if let Some(text) = scene.offered.last()
            && frames.iter().any(|it| matches!(it, Frame::Status(_)))
        {
            frames.push(Frame::Approve(Digest::of(text.as_bytes())));
        }
    });
    (proposes, approves)
}

fn any_successor(scene: &mut Scene<'_>) -> String {
    let place = scene.random.place(scene.offered.len() + 1);
    let Some(offered) = scene.offered.get(place) else {
        let own = scene.configuration.successor(Change::Http(http(
            1 << 20,
            scene.configuration.http().behavior,
            false,
            scene.plan.key_retention,
        )));
        return own.map_or_else(|_| "no configuration".to_owned(), |it| it.to_text());
    };
    (*offered).to_owned()
}

/// A primary that never proposes the RECONFIGURE, and otherwise does its work. Its administrator
/// does not give it the text, so there is nothing to alter.
pub(super) struct PostponeSuccessor;

impl Attack for PostponeSuccessor {}

/// Liars that complete certificates at one replica alone, and give no proof to anyone.
pub(super) fn certify_at_one() -> impl Attack {
    let hides = withholds(|scene, to, frame| {
        let certifies = matches!(frame, Frame::Attest(_) | Frame::Give(Give::Entries(_)));
        certifies && !scene.is_liar(to) && to != scene.chosen(scene.configuration.number())
    });
    (hides, KeepsProofs)
}

struct KeepsProofs;

impl Attack for KeepsProofs {
    fn gives_proof(&mut self, _: &mut Scene<'_>, _: ReplicaId) -> bool {
        false
    }
}

/// Liars that complete certificates for themselves alone and leave one replica behind. Then they
/// give the proof, and none of the entries that lead to it.
pub(super) fn give_only_proof() -> impl Attack {
    withholds(|scene, to, frame| {
        let certifies = matches!(frame, Frame::Attest(_) | Frame::Give(_));
        !scene.is_liar(to) && (certifies || to == scene.chosen(scene.configuration.number()))
    })
}

/// A primary that orders requests right after a RECONFIGURE, and liars that send the votes,
/// certificates and entries of earlier configurations again.
pub(super) fn replay_configuration() -> impl Attack {
    let orders_on = says(|scene, _, frames| {
        let proposed = |frame: &Frame| match frame {
            Frame::PrePrepare(it, bytes) if it.sender == scene.me => Batch::decode(bytes),
            _ => None,
        };
        let mut batches = frames.iter().filter_map(proposed);
        if let Some(last) = batches.find(|it| matches!(it.content, Content::Reconfigure(_))) {
            let (sequence, content) = (last.sequence.next(), recent_request(scene));
            frames.push(scene.propose(&Batch { sequence, content }));
        }
    });
    let mut kept: BTreeMap<u64, Vec<Frame>> = BTreeMap::new();
    let replays = adds(1000, move |scene| {
        let number = scene.configuration.number();
        let current = kept.entry(number).or_default();
        current.extend((0..4).filter_map(|_| scene.heard.any_recent(scene.random)));
        current.drain(..current.len().saturating_sub(KEPT));
        let (_, old) = kept.range(..number).next_back()?;
        let drawn = (0..2).filter_map(|_| old.get(scene.random.place(old.len())));
        Some(to_all(drawn.cloned()))
    });
    (orders_on, replays)
}

/// A primary that proposes requests while the service is paused, once for each free sequence.
pub(super) fn order_in_pause() -> impl Attack {
    let mut proposed = BTreeSet::new();
    adds(1000, move |scene| {
        let paused = scene.configuration.switch().is_some() && scene.certified > scene.keys.start();
        (paused && scene.is_primary() && proposed.insert((scene.view, scene.certified)))
            .then_some(())?;
        let body = scene.heard.requests().next_back()?.clone();
        let (sequence, content) = (scene.certified.next(), recent_request(scene));
        let proposal = scene.propose(&Batch { sequence, content });
        Some(to_all([proposal, Frame::Give(Give::Bodies(vec![body]))]))
    })
}

/// A batch with the last request that was heard, if there is one.
fn recent_request(scene: &Scene<'_>) -> Content {
    let request = scene.heard.requests().next_back();
    request.map_or(Content::Empty, |it| Content::Requests {
        time: scene.clock,
        ids: vec![request_id(it)],
    })
}
