//! No evidence file can convict a correct replica.
//!
//! Signatures cannot be forged, so whoever builds a file has only what left the replica, in any
//! frame and from any of its processes. Only two messages for one slot can conflict, so comparing
//! each with the first of its slot covers all pairs.

use std::collections::hash_map::Entry;

use byzantine_consensus::{
    Batch, Certificate, Content, Digest, Evidence, Frame, Give, ReplicaId, ResultVote, Sequence,
    Signed, ViewChange,
};
use byzantine_evidence::{Slot, Statement};

use super::{Checks, Speaker, Violation};
use crate::random::QuickMap;

/// The first signed message of each slot.
#[derive(Debug, Default)]
pub(super) struct Signatures {
    /// By configuration.
    statements: QuickMap<(usize, Slot), Statement>,
    /// The cosigned roots. Cosignatures name the epoch, but not the configuration.
    roots: QuickMap<(u64, ReplicaId, Sequence), Digest>,
}

impl Checks {
    /// A correct replica sends a frame in an epoch. It may relay a proposal whose RESULTs it has not
    /// checked, so those count only if `is_genuine`.
    pub fn signed(
        &mut self,
        (by, epoch): (Speaker, u64),
        frame: &Frame,
        is_genuine: impl Fn(&Signed<ResultVote>) -> bool,
    ) -> Result<(), Violation> {
        let convicted = |what: String| {
            let detail = format!("replica {}, which is correct, signed {what}", by.id);
            Err(Violation::new("conviction", detail))
        };
        let relayed = in_batch(frame).into_iter().filter(is_genuine);
        let all = Statement::all_in(frame)
            .into_iter()
            .chain(relayed.map(Statement::Result));
        for statement in all.filter(|it| it.slot().signer == by.id) {
            let slot = (by.configuration, statement.slot());
            match self.signatures.statements.entry(slot) {
                Entry::Vacant(vacant) => drop(vacant.insert(statement)),
                Entry::Occupied(first) if first.get().conflicts_with(&statement) => {
                    return convicted(format!("{:?} and {statement:?}", first.get()));
                }
                Entry::Occupied(_) => {}
            }
        }
        // Certificates of earlier configurations may be of another epoch, or of its predecessor.
        let start = self.groups[by.configuration].start;
        for (sequence, root) in cosigned(frame, by.id).filter(|it| it.0.0 > start) {
            let first = self.signatures.roots.entry((epoch, by.id, sequence));
            if *first.or_insert(root) != root {
                return convicted(format!("two logs that end at sequence {sequence}"));
            }
        }
        Ok(())
    }
}

/// The RESULTs in a RESOLVE.
fn in_batch(frame: &Frame) -> Vec<Signed<ResultVote>> {
    let (Frame::PrePrepare(_, batch) | Frame::Give(Give::Batch(batch))) = frame else {
        return Vec::new();
    };
    let Some(Content::Resolve(resolutions)) = Batch::decode(batch).map(|it| it.content) else {
        return Vec::new();
    };
    let results = resolutions.into_iter().flat_map(|it| match it.evidence {
        Evidence::Results(results) => results.0,
        Evidence::Promises(_) => Vec::new(),
    });
    results.collect()
}

/// The trees in a frame that carry a cosignature of this replica.
fn cosigned(frame: &Frame, by: ReplicaId) -> impl Iterator<Item = (Sequence, Digest)> {
    fn of(change: &Signed<ViewChange>) -> Option<&Certificate> {
        Some(&change.body.checkpoint.as_ref()?.certificate)
    }
    let certificates: Vec<&Certificate> = match frame {
        Frame::ViewChange(change) => of(change).into_iter().collect(),
        Frame::NewView(view) => view.body.view_changes.iter().filter_map(of).collect(),
        Frame::Give(Give::Entries(entries)) => vec![&entries.checkpoint.certificate],
        _ => Vec::new(),
    };
    let is_own = move |it: &&Certificate| it.cosignatures.iter().any(|(id, _)| *id == by);
    let shown = certificates.into_iter().filter(is_own);
    let attested = match frame {
        Frame::Attest(it) => Some((it.sequence, it.tree.1)),
        _ => None,
    };
    shown.map(|it| (it.sequence, it.root)).chain(attested)
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::{Attestation, Resolution, Results, View, Vote};
    use byzantine_proof::{Cosignature, Signature};

    use super::*;
    use crate::check::Group;

    const SIGNATURE: Signature = Signature::from_bytes([0; 64]);

    fn signed<T>(body: T) -> Signed<T> {
        Signed {
            sender: ReplicaId(1),
            body,
            signature: SIGNATURE,
        }
    }

    fn vote(view: u64, batch: &[u8]) -> Signed<Vote> {
        signed(Vote {
            view: View(view),
            sequence: Sequence(7),
            digest: Digest::of(batch),
        })
    }

    fn result(leaf: Option<Digest>) -> Signed<ResultVote> {
        let (sequence, leaves) = (Sequence(7), vec![leaf]);
        signed(ResultVote { sequence, leaves })
    }

    fn attest(size: u64) -> Frame {
        Frame::Attest(Attestation {
            sequence: Sequence(7),
            tree: (size, Digest::of(&size.to_be_bytes())),
            cosignature: Cosignature::new(0, SIGNATURE),
        })
    }

    /// Whether two frames convict, if the second is sent after a restart, in that configuration of
    /// the same epoch.
    fn convict(first: &Frame, second: &Frame, configuration: usize) -> bool {
        let mut checks = Checks {
            groups: vec![Group::default(); 2],
            ..Checks::default()
        };
        let by = |configuration, instance| Speaker {
            machine: ReplicaId(1),
            configuration,
            id: ReplicaId(1),
            instance,
        };
        checks.signed((by(0, 0), 0), first, |_| true).unwrap();
        checks
            .signed((by(configuration, 1), 0), second, |_| true)
            .is_err()
    }

    #[test]
    fn two_votes_convict_only_in_one_view_and_configuration() {
        let [a, b, later] = [vote(0, b"a"), vote(0, b"b"), vote(1, b"b")].map(Frame::Prepare);
        assert!(convict(&a, &b, 0));
        assert!(!convict(&a, &a, 0) && !convict(&a, &later, 0) && !convict(&a, &b, 1));
    }

    #[test]
    fn a_result_inside_a_resolve_counts() {
        let resolution = Resolution {
            sequence: Sequence(7),
            evidence: Evidence::Results(Results(vec![result(None)])),
        };
        let (sequence, content) = (Sequence(8), Content::Resolve(vec![resolution]));
        let resolve = Frame::PrePrepare(vote(0, b""), Batch { sequence, content }.encode());
        let own = Frame::Result(result(Some(Digest::of(b"leaf"))));
        assert!(convict(&own, &resolve, 0));
    }

    #[test]
    fn two_logs_of_one_sequence_convict_across_configurations() {
        assert!(convict(&attest(9), &attest(10), 1));
        assert!(!convict(&attest(9), &attest(9), 1));
    }
}
