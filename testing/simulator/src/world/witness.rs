//! The sidecars' witness, shown the frames of a world in which somebody lies: all of them, and not
//! only those that reach one replica.

use byzantine_consensus::Frame;
use byzantine_evidence::Witness;

use super::World;
use crate::check::Violation;

impl World {
    /// The witness of the sender's configuration hears a frame, and must convict no correct replica.
    pub(super) fn witness(&mut self, slot: usize, frame: &Frame) {
        if self.checks.faulty.is_empty() {
            return;
        }
        let (node, is_correct) = (&self.places[slot].node, self.is_correct(slot));
        let machines = &self.checks.groups[node.configuration()].machines;
        let new = || Witness::new(node.role.members.clone(), machines.len());
        let witness = self.witnesses.entry(node.configuration());
        let witness = witness.or_insert_with(new);
        if let (Frame::Status(status), true) = (frame, is_correct) {
            witness.advance(status.view, status.certified);
        }
        for [statement, _] in witness.hear(node.id(), frame) {
            self.trace.count("convicted");
            let culprit = statement.slot().signer;
            if self.checks.is_correct(machines[usize::from(culprit.0)]) {
                let detail = format!("a witness convicts replica {culprit}, which is correct");
                self.misjudged = Some(Violation::new("conviction", detail));
            }
        }
    }
}
