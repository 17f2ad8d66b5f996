//! Rule 64: how a replica that is behind its peers' horizons begins anew, and what liars offer it.

use std::time::Duration;

use byzantine_consensus::{CheckpointCertificate, LedgerState, ReplicaId, Sequence};
use byzantine_proof::BatchLeaf;
use byzantine_proof::tree::Frontier;
use byzantine_recovery::key_expiry;

use super::happening::Parcel;
use super::{Happening, World};
use crate::check::{Violation, expires_in_time, is_a_state_of};
use crate::plan::SECOND;
use crate::transfer::{Message, Transfer};

/// What a liar responds to a request for entries.
#[derive(Debug, Clone, Copy)]
enum Manner {
    /// Its newest certificate, whose keys have not expired.
    Fresh,
    /// Its oldest one.
    Stale,
    /// The first that takes the asker any further, slowly.
    Creeping,
    /// The same at once, and nothing once the asker has adopted an anchor.
    Stalling,
    /// The same, with another time or number of calls.
    Forged,
}

const MANNERS: [Manner; 5] = [
    Manner::Fresh,
    Manner::Stale,
    Manner::Creeping,
    Manner::Stalling,
    Manner::Forged,
];

impl World {
    /// Notes a peer's horizon. If the source has pruned the next entries, all peers are asked.
    pub(super) fn on_anchor(
        &mut self,
        slot: usize,
        from: ReplicaId,
        anchor: CheckpointCertificate,
    ) -> Result<(), Violation> {
        let place = &mut self.places[slot];
        let Some(Transfer {
            following: Some(following),
            others,
            ..
        }) = &mut place.transfer
        else {
            return Ok(());
        };
        let next = following.follower.next();
        let is_refusal = others[following.source] == from && anchor.sequence() >= next;
        if !following.anchors.accept(from) && !is_refusal {
            return Ok(());
        }
        let Some(proved) = LedgerState::proved(anchor, &place.node.role.members) else {
            return Ok(());
        };
        is_a_state_of(&self.log.borrow(), &proved)?;
        following.anchors.record(from, proved);
        let mut polled = Vec::new();
        if is_refusal {
            following.fail(from, self.now);
            polled = following
                .anchors
                .poll(from, others, Duration::from_micros(self.now));
        }
        let (ledger, membership) = (&place.node.ledger, &place.node.role.config.membership);
        let chosen = following.anchors.choose(ledger.last(), membership).cloned();
        let is_round = following.fruitless >= others.len();
        let loses_nothing = ledger.last() == Sequence(0) || ledger.anchor().is_some();
        let ask = |peer| (peer, Message::AskEntries(next));
        self.post(slot, polled.into_iter().map(ask).collect());
        match chosen {
            Some(anchor) if !self.aging.keeps(slot) || (is_round && loses_nothing) => {
                self.adopt(slot, &anchor)?;
            }
            Some(_) if is_round && self.healed_at.is_some() => {
                self.trace.count("history bounded by hand");
                self.aging.bound(slot);
            }
            _ if is_refusal && !is_round => self.ask_supplier(slot),
            _ => {}
        }
        Ok(())
    }

    fn adopt(&mut self, slot: usize, anchor: &LedgerState) -> Result<(), Violation> {
        if self.is_cut(slot, "cut before an adoption", 150) {
            return Ok(());
        }
        let (at, horizons) = (
            anchor.sequence,
            self.correct_horizons(slot, anchor.sequence),
        );
        let expiry = key_expiry(&self.stage(slot).chain, at, anchor.time);
        expires_in_time(&self.log.borrow(), at, expiry)?;
        let place = &mut self.places[slot];
        let (id, node) = (place.node.id(), &mut place.node);
        self.trace.count("anchor adopted");
        self.trace.line(self.now, || format!("r{id} adopts s{at}"));
        if node.ledger.last() > node.ledger.horizon() {
            self.trace.count("anchor adopted by a lagging replica");
        }
        if node.configuration() > 0 {
            self.trace.count("anchor adopted after a reconfiguration");
        }
        let certificate = anchor.checkpoint.clone().expect("it was proved by one");
        node.ledger.adopt(certificate, expiry);
        self.checks.gave_up_history(slot);
        let transfer = place.transfer.as_mut().expect("it follows");
        let futile = transfer.begin_at(anchor, horizons);
        // Liars cannot lead a replica through old certificates one by one.
        Violation::unless(
            futile <= node.role.config.membership.n(),
            "held-back",
            || format!("replica {id} adopts {futile} anchors in a row while no horizon moves"),
        )?;
        if !self.is_cut(slot, "cut after an adoption", 150) {
            self.ask_supplier(slot);
        }
        Ok(())
    }

    /// Asks a peer that is known to have the next entries, or else the next one.
    fn ask_supplier(&mut self, slot: usize) {
        let place = &mut self.places[slot];
        if let Some(transfer) = &mut place.transfer
            && let Some(following) = &mut transfer.following
        {
            let supplier = following.anchors.supplier(place.node.ledger.last());
            let known = transfer.others.iter().position(|it| Some(*it) == supplier);
            following.source = known.unwrap_or(following.source + 1);
        }
        self.ask_for_entries(slot, 0);
    }

    /// The horizons of all correct peers, if each can be reached and is beyond an anchor.
    fn correct_horizons(&self, slot: usize, anchor: Sequence) -> Option<Vec<Sequence>> {
        self.healed_at?;
        let (peers, own) = (&self.stage(slot).roster.slots, &self.places[slot].node);
        let correct = peers
            .iter()
            .filter(|it| **it != slot && !self.is_liar(**it));
        let horizon = |peer: &usize| {
            let node = &self.places[*peer].node;
            let is_linked = node.is_up() && node.configuration() == own.configuration();
            (is_linked && node.ledger.last() > anchor).then(|| node.ledger.horizon())
        };
        correct.map(horizon).collect()
    }

    /// What a liar responds in place of entries, if it lies about that.
    pub(super) fn false_anchor(
        &mut self,
        slot: usize,
        asker: usize,
        message: &Message,
    ) -> Option<Vec<Message>> {
        let Message::AskEntries(first) = *message else {
            return None;
        };
        if !self.plan.is_bounded || !self.is_liar(slot) {
            return None;
        }
        // In most runs a liar keeps to one manner, or to telling the truth.
        let random = &mut self.aging.random;
        let drawn = if random.chance(100) {
            random.number()
        } else {
            self.plan.options.seed / 16
        };
        let manner = *MANNERS.get(usize::try_from(drawn % 6).ok()?)?;
        let all = self.places[slot].node.ledger.hoarded_certificates();
        let has_adopted = self.places[asker].node.ledger.anchor_expiry().is_some();
        let mut anchor = match manner {
            Manner::Fresh => all.last(),
            Manner::Stale => all.first(),
            Manner::Stalling if has_adopted => return Some(Vec::new()),
            _ => all.iter().find(|it| it.sequence() >= first),
        }?
        .clone();
        if matches!(manner, Manner::Forged) {
            forge(&mut anchor, random.below(3));
        }
        self.trace.count("false anchor");
        let parcel = Parcel {
            from: slot,
            to: asker,
            configuration: self.places[slot].node.configuration(),
            message: Message::Anchor(Box::new(anchor)),
        };
        // Only the first step has to come before the response of a correct peer.
        let is_slow = matches!(manner, Manner::Creeping) && has_adopted;
        self.at(
            if is_slow { SECOND } else { 0 },
            Happening::Transfer(Box::new(parcel)),
        );
        Some(vec![Message::Bodies(Sequence(u64::MAX))])
    }
}

fn forge(anchor: &mut CheckpointCertificate, flaw: u64) {
    let mut leaf = BatchLeaf::parse(&anchor.batch_leaf).expect("a certificate has a batch leaf");
    match flaw {
        0 => leaf.time_ms = leaf.time_ms.checked_sub(1).unwrap_or(1),
        _ => leaf.calls += 1,
    }
    anchor.batch_leaf = leaf.to_text();
    // The tree then fits its root, and only the cosignatures are wrong.
    if flaw < 2 {
        let before = anchor.path.iter().rev().copied().collect();
        let tree = Frontier::from_parts(anchor.certificate.size - 1, before);
        let mut tree = tree.expect("the path of the last leaf is a frontier");
        tree.append(leaf.hash());
        anchor.certificate.root = tree.root();
    }
}
