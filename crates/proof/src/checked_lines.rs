//! The signature lines that a policy has lately found valid.
//!
//! All responses of a batch carry one checkpoint, and its signatures cost more than the rest of a
//! verification.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use crate::checkpoint::Checkpoint;
use crate::note_signature::NoteSignature;

/// Enough for several checkpoints of the largest group, in about 100 KiB.
const MAX_LINES: usize = 256;

/// Its clones share it, and it takes no part in comparisons. A line is remembered with its name, so
/// it counts only for the key that the policy has under that name.
#[derive(Clone, Default)]
pub(crate) struct CheckedLines(Arc<Mutex<VecDeque<(Checkpoint, NoteSignature)>>>);

impl CheckedLines {
    /// The result of `is_valid`, which is not called again for a line that has passed.
    pub(crate) fn check(
        &self,
        checkpoint: &Checkpoint,
        line: &NoteSignature,
        is_valid: impl FnOnce() -> bool,
    ) -> bool {
        let lines = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_same = |(signed, known): &(Checkpoint, NoteSignature)| {
            signed.size == checkpoint.size && known == line && signed == checkpoint
        };
        if lines().iter().any(is_same) {
            return true;
        }
        if !is_valid() {
            return false;
        }
        let mut lines = lines();
        lines.truncate(MAX_LINES - 1);
        lines.push_front((checkpoint.clone(), line.clone()));
        true
    }
}

impl PartialEq for CheckedLines {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for CheckedLines {}

impl fmt::Debug for CheckedLines {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("..")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::tests::{membership, secret};
    use crate::verify::check_signatures;
    use crate::{Cosignature, Digest, Policy, ReplicaId, SignedCheckpoint, SignedNote};

    fn note(size: u64) -> (Policy, SignedNote) {
        let membership = membership(4, 1, 3).unwrap();
        let (origin, root) = (membership.origin().clone(), Digest::of(b"root"));
        let checkpoint = Checkpoint { origin, size, root };
        let cosign = |id| Cosignature::cosign(&secret(1, id), &checkpoint, 100);
        let cosignatures = [0, 1, 2].map(|id| (ReplicaId(id), cosign(id)));
        let signed = SignedCheckpoint::assemble(&membership, checkpoint, &cosignatures);
        (Policy::of(&membership), signed.unwrap().note().clone())
    }

    #[test]
    fn a_known_line_counts_only_for_its_checkpoint_and_its_place() {
        let (policy, valid) = note(9);
        assert!(check_signatures(&policy, &valid).is_ok());
        let changes: [fn(&mut SignedNote); 6] = [
            |it| it.checkpoint.root = Digest::of(b"fork"),
            |it| it.checkpoint.size += 1,
            |it| it.signatures[2].bytes[20] ^= 1,
            |it| it.signatures[2] = it.signatures[1].clone(),
            |it| it.signatures[0] = it.signatures[1].clone(),
            |it| it.signatures[2].bytes = it.signatures[1].bytes.clone(),
        ];
        for (number, change) in changes.into_iter().enumerate() {
            let mut forged = valid.clone();
            change(&mut forged);
            for _ in 0..2 {
                assert!(check_signatures(&policy, &forged).is_err(), "{number}");
            }
        }
    }

    #[test]
    fn a_line_is_checked_once_until_newer_ones_displace_it() {
        let (lines, (_, note)) = (CheckedLines::default(), note(0));
        let at = |size| Checkpoint {
            size,
            ..note.checkpoint.clone()
        };
        let line = &note.signatures[0];
        assert!(lines.check(&at(0), line, || true));
        assert!(lines.clone().check(&at(0), line, || unreachable!()));
        for size in 1..=MAX_LINES as u64 {
            lines.check(&at(size), line, || true);
        }
        assert!(!lines.check(&at(0), line, || false));
    }
}
