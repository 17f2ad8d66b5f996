//! When a snapshot is taken, and when a replica does without the bodies that it lacks.

use byzantine_consensus::Sequence;
use byzantine_proof::Membership;

/// The sequence of the snapshot that is due between the calls of two batches.
pub fn snapshot_due(last: Sequence, next: Sequence, interval: u64) -> Option<Sequence> {
    let multiple = last.0.checked_next_multiple_of(interval)?;
    (last.0 > 0 && multiple < next.0).then_some(Sequence(multiple))
}

/// Whether f+1 peers have pruned the bodies of `next`, given where each says that its bodies begin.
pub fn is_pruned_by_peers(
    next: Sequence,
    first_bodies: impl IntoIterator<Item = Sequence>,
    membership: &Membership,
) -> bool {
    let pruned = first_bodies.into_iter().filter(|first| *first > next);
    pruned.count() > membership.f()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_is_due_when_a_multiple_lies_between_two_calls() {
        let due = |last, next| snapshot_due(Sequence(last), Sequence(next), 128).map(|it| it.0);
        assert_eq!(due(127, 128), None);
        assert_eq!(due(128, 129), Some(128));
        assert_eq!(due(100, 200), Some(128));
        assert_eq!(due(100, 1000), Some(128));
        assert_eq!(due(129, 130), None);
        assert_eq!(due(0, 500), None, "nothing was called yet");
    }
}
