//! How a machine gets the proof that ends its configuration, and begins the next one.

use std::sync::Arc;
use std::time::Duration;

use byzantine_behavior::Feature;
use byzantine_consensus::{Ending, Members, Membership, ReplicaId};
use byzantine_proof::Chain;

use super::links::Link;
use super::{ADOPTED, NEVER, World, replica_id};
use crate::authority::{Notary, Signer};
use crate::check::{Group, Violation};
use crate::fault::Fault;
use crate::node::Role;
use crate::plan::{Plan, QUORUM_BEHAVIOR};
use crate::roster::Roster;

/// The key of a guest, which never signs.
const NO_KEY: usize = 0;

/// What a process can end before, as it leaves a configuration.
pub const CUTS: [&str; 4] = [
    "cut before the ledger's sync",
    "cut before the proof is stored",
    "cut before the new journal",
    "cut before the first turn",
];

/// A configuration that has begun.
pub(super) struct Stage {
    /// The proofs up to it.
    pub(super) chain: Chain,
    pub(super) roster: Roster,
    /// The world's plan with the sizes of this configuration.
    pub(super) plan: Plan,
    /// Checks its cosignatures for clients.
    pub(super) judge: Signer,
}

impl Stage {
    pub(super) fn new(chain: Chain, roster: Roster, plan: &Plan, notary: &Arc<Notary>) -> Self {
        let (membership, mut plan) = (roster.configuration.membership(), plan.clone());
        (plan.options.members, plan.faulty) = (membership.n(), membership.f());
        plan.reply_quorum = membership.reply_quorum();
        plan.key_retention = Duration::from_millis(roster.configuration.http().key_retention_ms);
        let seated = plan.liars.iter().filter(|it| roster.slots.contains(it));
        plan.liars = seated.copied().collect();
        let nobody = (ReplicaId(0), NO_KEY);
        Self {
            judge: Signer::new(nobody, membership, Arc::clone(notary), plan.real_keys),
            chain,
            roster,
            plan,
        }
    }

    /// What a machine is in this configuration.
    pub(super) fn role(&self, machine: ReplicaId, notary: &Arc<Notary>) -> Role {
        let id = self.roster.id_of(usize::from(machine.0));
        let key = self.roster.keys.get(usize::from(id.0)).copied();
        let (membership, real) = (self.chain.current().membership(), self.plan.real_keys);
        let own = (machine, key.unwrap_or(NO_KEY));
        let signer =
            |it: &Membership| Arc::new(Signer::new(own, it, Arc::clone(notary), real)) as _;
        Role {
            config: self.plan.config(id, membership),
            members: Members::of(&self.chain, signer),
            configuration: self.chain.steps().len(),
        }
    }

    /// The configuration as the checkers see it.
    pub(super) fn group(&self) -> Group {
        Group {
            start: self.chain.start(),
            machines: self.roster.slots.iter().copied().map(replica_id).collect(),
            tolerated: self.plan.faulty,
            needs_quorums: self.roster.configuration.http().behavior >= QUORUM_BEHAVIOR,
            has_call_times: Feature::CallTimes.is_in(self.roster.configuration.http().behavior),
            paused: self.roster.configuration.switch().is_some(),
        }
    }
}

impl World {
    pub(super) fn newest(&self) -> &Stage {
        &self.stages[self.stages.len() - 1]
    }

    /// The configuration that a machine is in.
    pub(super) fn stage(&self, slot: usize) -> &Stage {
        &self.stages[self.places[slot].node.configuration()]
    }

    /// Rule 40: a replica asks the members whose links are down for the next proof. The address of
    /// a number reaches the machine that had it then, or the one that has it now.
    pub(super) fn fetch_proof(&mut self, slot: usize) {
        let (place, newest) = (&self.places[slot], &self.newest().roster);
        let own = place.node.configuration();
        if own + 1 == self.stages.len() || !place.node.is_up() {
            return;
        }
        let seats = self.stages[own].roster.slots.iter().enumerate();
        let asked = seats
            .filter(|(number, _)| place.links.get(&replica_id(*number)) == Some(&Link::Down))
            .flat_map(|(number, then)| [Some(then), newest.slots.get(number)])
            .flatten();
        let has = |peer: &usize| {
            let node = &self.places[*peer].node;
            let cut = self.network.is_cut(slot, *peer) || self.network.is_cut(*peer, slot);
            node.is_up() && node.configuration() > own && !cut
        };
        let holders: Vec<usize> = asked.copied().filter(has).collect();
        if holders.into_iter().any(|it| self.gives_proof(it, slot)) {
            self.trace.count("proof fetched");
            self.places[slot].has_proof = true;
            self.wake_at(slot, self.now);
        }
    }

    /// After a turn: a replica that has the proof leaves its configuration.
    pub(super) fn leave_if_ended(&mut self, slot: usize) -> Result<(), Violation> {
        let place = &self.places[slot];
        let Some(replica) = place.node.replica() else {
            return Ok(());
        };
        match replica.ending().cloned() {
            Some(ending) => self.ends(place.node.configuration(), &ending)?,
            None if place.has_proof => {}
            None => return Ok(()),
        }
        self.leave(slot)
    }

    /// Before a start: a ledger that ends with the RECONFIGURE holds the proof that was not stored.
    pub(super) fn complete_transition(&mut self, slot: usize) -> Result<(), Violation> {
        let node = &self.places[slot].node;
        let (machine, number, start) = (
            node.machine,
            node.configuration(),
            node.role.members.start(),
        );
        if let Some(ending) = node.ledger.ending().filter(|it| it.sequence() > start) {
            self.ends(number, &ending)?;
            let next = self.stages[number + 1].role(machine, &self.notary);
            self.places[slot].node.store_proof(next);
        }
        Ok(())
    }

    /// A RECONFIGURE is certified. The first proof of it is signed anew with real keys and extends
    /// the real chain, so Ed25519 runs once for a reconfiguration, and not once for each replica.
    pub(super) fn ends(&mut self, number: usize, ending: &Ending) -> Result<(), Violation> {
        if let Some(step) = self.newest().chain.steps().get(number) {
            let first = (step.sequence(), step.proof().text());
            let same = first == (ending.sequence().0, &ending.text);
            return Violation::unless(same, "one-successor", || {
                format!("configuration {number} has two successors")
            });
        }
        // A change that was withdrawn may be offered again.
        let offers = || {
            self.admin
                .successors
                .iter()
                .filter(|it| it.text == ending.text)
        };
        let agreed = |slot: &usize| offers().any(|it| it.approvers.contains(slot));
        let approvers = (0..self.places.len()).filter(agreed);
        let (successor, correct) = (
            offers().next(),
            approvers.filter(|it| !self.is_liar(*it)).count(),
        );
        let old = self.newest();
        let Some(successor) = successor.filter(|_| correct > old.plan.faulty) else {
            let detail = format!("configuration {number} ends with {correct} correct approvals");
            return Err(Violation::new("approval", detail));
        };
        let (mut chain, mut real) = (old.chain.clone(), ending.clone());
        let certificate = &mut real.checkpoint.certificate;
        old.judge.sign_anew(certificate, &old.roster.keys)?;
        let proof = real.proof(chain.current().membership());
        let proof = proof.ok_or_else(|| Violation::new("proof", "it has no batch leaf"))?;
        let extended = chain.extend(proof);
        extended.map_err(|error| Violation::new("proof", error.to_string()))?;
        let name = successor.name;
        let next = Stage::new(chain, successor.roster.clone(), &self.plan, &self.notary);
        if next.chain.current().http().behavior > old.chain.current().http().behavior {
            self.trace.count(ADOPTED);
        }
        self.trace.count(name);
        self.trace.count("reconfigured");
        self.trace
            .line(self.now, || format!("-- {name} at s{}", ending.sequence()));
        self.checks.groups.push(next.group());
        self.stages.push(next);
        self.plan_next_change();
        Ok(())
    }

    /// Rule 39, write by write. The process may end before any of them.
    pub(super) fn leave(&mut self, slot: usize) -> Result<(), Violation> {
        let (faults, random) = (self.plan.faults, &mut self.admin.random);
        let crashes = [Fault::Kill, Fault::Power, Fault::Call].map(|it| faults.has(it));
        let cut = crashes.contains(&true) && self.healed_at.is_none() && random.chance(200);
        let (cut, power) = (cut.then(|| random.place(CUTS.len())), random.chance(700));
        let node = &mut self.places[slot].node;
        let (machine, next) = (node.machine, node.configuration() + 1);
        let reaches = |write| cut.is_none_or(|cut| cut > write);
        self.trace.line(self.now, || {
            format!("m{machine} leaves for c{next}, cut at {cut:?}")
        });
        if reaches(0) {
            node.ledger.make_durable();
        }
        if reaches(1) {
            node.store_proof(self.stages[next].role(machine, &self.notary));
        }
        if reaches(2) {
            node.stop_core();
            self.wakes[slot] = NEVER;
            self.start(slot)?;
            self.links_change(0);
        }
        if let Some(cut) = cut {
            self.trace.count(CUTS[cut]);
            self.crash(slot, power);
        }
        Ok(())
    }
}
