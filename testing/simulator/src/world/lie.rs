//! What leaves a liar.

use std::rc::Rc;

use byzantine_consensus::{Frame, Outcome, Recipients};

use super::World;
use crate::adversary::{Attack, Scene};
use crate::client::Reply;
use crate::node::{Sent, wall_clock};
use crate::plan::MILLISECOND;

/// How often a liar says more than its core wants to: two that answer one another's storms would
/// else stop virtual time.
const INJECTION: u64 = 3 * MILLISECOND;

/// The most frames that liars add in a run: after that they lie only in what they are asked for, or
/// a long run on a slow network would be of nothing else.
const MOST_INJECTED: usize = 2500;

impl World {
    /// Whether what leaves this process is altered.
    pub(super) fn lies(&self, slot: usize) -> bool {
        self.attack.is_some() && self.is_liar(slot) && !self.places[slot].node.is_guest()
    }

    pub(super) fn is_liar(&self, slot: usize) -> bool {
        self.plan
            .liars
            .contains(&usize::from(self.places[slot].node.machine.0))
    }

    /// What a gateway tells its client, if anything.
    pub(super) fn told(&mut self, slot: usize, mut reply: Reply) -> Option<Reply> {
        if self.lies(slot) {
            let proven = reply.proven?;
            reply.proven =
                Some(self.with_attack(slot, |attack, scene| attack.reply(scene, proven))?);
        }
        Some(reply)
    }

    /// Whether a machine answers another's question for the next proof. A removed liar does not.
    pub(super) fn gives_proof(&mut self, slot: usize, to: usize) -> bool {
        if !self.lies(slot) {
            return !self.is_liar(slot);
        }
        let to = self.places[to].node.id();
        self.with_attack(slot, |attack, scene| attack.gives_proof(scene, to))
    }

    pub(super) fn own_outcomes(&mut self, slot: usize, outcomes: &mut [Outcome]) {
        if self.lies(slot) {
            self.with_attack(slot, |attack, scene| attack.outcomes(scene, outcomes));
        }
    }

    pub(super) fn speak_falsely(&mut self, slot: usize, sent: &mut Sent, delay: u64) {
        for to in self.peers(slot) {
            let meant = sent
                .iter()
                .filter(|it| [Recipients::All, Recipients::One(to)].contains(&it.0));
            let mut frames: Vec<Frame> = meant.map(|(_, frame)| frame.clone()).collect();
            if frames.is_empty() {
                continue;
            }
            let held = self.with_attack(slot, |attack, scene| {
                attack.frames(scene, to, &mut frames);
                let common = attack.delay(scene);
                let held = frames.iter().map(|it| common + attack.holds(scene, it));
                held.collect::<Vec<_>>()
            });
            for (frame, held) in frames.into_iter().zip(held) {
                self.send(slot, to, &Rc::new(frame), delay + held);
            }
        }
        for (_, frame) in sent.drain(..) {
            self.heard.hear(&Rc::new(frame));
        }
    }

    /// A liar says more than its core wanted to.
    pub(super) fn inject(&mut self, slot: usize, delay: u64) {
        let over = self.resting || self.injected >= MOST_INJECTED;
        if !self.lies(slot) || over || self.now < self.places[slot].injects_at {
            return;
        }
        self.places[slot].injects_at = self.now + INJECTION;
        let mut added = self.with_attack(slot, |attack, scene| attack.inject(scene));
        self.injected += added.len();
        self.speak(slot, &mut added, delay);
    }

    fn with_attack<T>(
        &mut self,
        slot: usize,
        act: impl FnOnce(&mut dyn Attack, &mut Scene<'_>) -> T,
    ) -> T {
        let node = &self.places[slot].node;
        let replica = node.replica().expect("a liar speaks while it runs");
        let stage = &self.stages[node.configuration()];
        let mut scene = Scene {
            me: node.id(),
            plan: &stage.plan,
            configuration: stage.chain.current(),
            offered: self.admin.successors.iter().map(|it| &*it.text).collect(),
            view: replica.standing().view,
            certified: replica.standing().certified,
            keys: &node.role.members,
            random: &mut self.lie_random,
            heard: &self.heard,
            clock: wall_clock(self.now, node.skew),
        };
        let attack = self.attack.as_mut().expect("liars lie by an attack");
        act(attack.as_mut(), &mut scene)
    }
}
