//! Finds conflicting statements among the frames that a replica receives.
//!
//! It only listens, so consensus does not depend on it. Unlike the core, it remembers statements
//! for a while after their sequence is certified or their view has ended.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{Frame, Members, Sequence, View};
use byzantine_proof::ReplicaId;

use crate::{Slot, Statement};

/// The sequences whose statements are remembered: the window, and as many before it.
pub const WITNESSED_SEQUENCES: u64 = 2 * WINDOW;

/// Remembers the first statement of each recent slot, in one configuration.
///
/// It verifies no signature until two statements for a slot differ. A correct replica forwards no
/// invalid signature, so a peer that sends one is ignored from then on. That bounds the work that
/// a faulty peer can cause, and a forgery cannot hide the statement that it imitates.
pub struct Witness {
    members: Members,
    size: usize,
    view: View,
    certified: Sequence,
    heard: BTreeMap<Slot, Heard>,
    forgers: BTreeSet<ReplicaId>,
    convicted: BTreeSet<ReplicaId>,
}

struct Heard {
    statement: Statement,
    /// The peer that sent it, until its signature is verified.
    unverified: Option<ReplicaId>,
}

impl Witness {
    /// A witness among `size` members.
    pub fn new(members: Members, size: usize) -> Self {
        Self {
            members,
            size,
            view: View(0),
            certified: Sequence(0),
            heard: BTreeMap::new(),
            forgers: BTreeSet::new(),
            convicted: BTreeSet::new(),
        }
    }

    /// Follows the replica's view and the end of its certified log, and forgets what is too old.
    pub fn advance(&mut self, view: View, certified: Sequence) {
        if view > self.view {
            self.view = view;
            self.heard.retain(|slot, _| is_near(slot, view));
        }
        self.certified = self.certified.max(certified);
        let is_old = |slot: &Slot| slot.sequence + WINDOW <= self.certified;
        while let Some(oldest) = self.heard.first_entry().filter(|it| is_old(it.key())) {
            oldest.remove();
        }
    }

    /// Returns the conflicts that a peer's frame completes, with verified signatures. Each member
    /// is convicted once.
    pub fn hear(&mut self, from: ReplicaId, frame: &Frame) -> Vec<[Statement; 2]> {
        let statements = Statement::all_in(frame).into_iter();
        statements.filter_map(|it| self.take(from, it)).collect()
    }

    /// The number of statements that it remembers.
    pub fn remembered(&self) -> usize {
        self.heard.len()
    }

    fn take(&mut self, from: ReplicaId, statement: Statement) -> Option<[Statement; 2]> {
        let slot = statement.slot();
        if self.forgers.contains(&from) || !self.watches(&slot) {
            return None;
        }
        let first = match self.heard.entry(slot) {
            Entry::Occupied(first) => first.into_mut(),
            Entry::Vacant(vacant) => {
                vacant.insert(Heard {
                    statement,
                    unverified: Some(from),
                });
                return None;
            }
        };
        let conflicts = first.statement.conflicts_with(&statement);
        if !conflicts && (first.unverified.is_none() || first.statement == statement) {
            return None;
        }
        if !statement.is_valid_among(&self.members) {
            self.forgers.insert(from);
            return None;
        }
        if let Some(sender) = first.unverified.take()
            && !first.statement.is_valid_among(&self.members)
        {
            self.forgers.insert(sender);
            first.statement = statement;
            return None;
        }
        (conflicts && self.convicted.insert(slot.signer))
            .then(|| [first.statement.clone(), statement])
    }

    fn watches(&self, slot: &Slot) -> bool {
        usize::from(slot.signer.0) < self.size
            && !self.convicted.contains(&slot.signer)
            && slot.sequence <= self.certified + WINDOW
            && slot.sequence + WINDOW > self.certified
            && is_near(slot, self.view)
    }
}

/// A peer may be one view ahead or behind.
fn is_near(slot: &Slot, view: View) -> bool {
    slot.view.is_none_or(|it| it.0.abs_diff(view.0) <= 1)
}
