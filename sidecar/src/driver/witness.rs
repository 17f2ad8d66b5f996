//! Shows the members' frames to a witness, and stores the conflicts that it finds.

use byzantine_consensus::Frame;
use byzantine_proof::ReplicaId;

use super::Driver;

impl Driver {
    pub(super) fn witness(&mut self, from: ReplicaId, frame: &Frame) {
        if let Some(store) = &self.configuration.evidence {
            for conflict in self.witness.hear(from, frame) {
                store.keep(conflict);
            }
        }
    }

    pub(super) fn advance_witness(&mut self) {
        let standing = self.replica.standing();
        self.witness.advance(standing.view, standing.certified);
    }
}
