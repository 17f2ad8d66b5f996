//! What a peer or a backup gives a ledger in place of pruned entries: the certificate of a horizon,
//! and a list of the pieces of hashes below it.

use std::sync::Arc;

use byzantine_consensus::{CheckpointCertificate, LedgerState};
use byzantine_proof::ReplicaId;
use byzantine_store::ledger::{Ledger, OldHashes};

use crate::service::chain;

/// Why no operation of the ledger fails.
const WORKS: &str = "the ledger is new, and takes or refuses what it is given";

pub(super) fn check(bytes: &[u8]) {
    taken_pieces(bytes);
}

/// A ledger gives others exactly the hashes that it has taken. No signature is checked, so that the
/// search gets past them.
fn taken_pieces(bytes: &[u8]) -> Option<usize> {
    let given: (CheckpointCertificate, Vec<OldHashes>) = borsh::from_slice(bytes).ok()?;
    assert_eq!(borsh::to_vec(&given).ok().as_deref(), Some(bytes));
    let (certificate, pieces) = given;
    let anchor = LedgerState::stored(certificate).filter(|it| it.sequence.0 > 0)?;
    let (chain, tree) = (chain(), (anchor.frontier.size(), anchor.frontier.root()));
    let directory = tempfile::tempdir().expect("there is a temporary directory");
    let members = Arc::new(chain.current().membership().clone());
    let ledger = Ledger::open(&directory.path().join("ledger"), members, ReplicaId(0));
    let ledger = ledger.expect(WORKS);
    ledger.sign_by(&chain);
    ledger.adopt(anchor).expect(WORKS);
    let mut taken = 0;
    for piece in pieces {
        if ledger.take_hashes(&piece).expect(WORKS) {
            let end = piece.first + piece.leaves.len() as u64;
            assert_eq!(ledger.old_hashes(end).expect(WORKS), Some(piece));
            taken += 1;
        }
    }
    assert_eq!(ledger.head(), tree);
    Some(taken)
}

#[cfg(test)]
mod tests {
    use super::taken_pieces;

    #[test]
    fn kept_inputs_get_as_far_as_the_check_of_their_hashes() {
        let genuine = include_bytes!("../../corpora/anchor/two-tiles");
        assert_eq!(taken_pieces(genuine), Some(2));
        let altered = include_bytes!("../../corpora/anchor/an-altered-leaf");
        assert_eq!(taken_pieces(altered), Some(0));
    }
}
