//! The kinds `double-certificate` and `fork`.

use byzantine_consensus::{CheckpointCertificate, Sequence};
use byzantine_evidence::{Evidence, Fork, Trust, VerifyError};
use byzantine_proof::{Digest, ReplicaId};

use crate::service::{Log, Service};

fn judged(pair: [CheckpointCertificate; 2]) -> Result<String, VerifyError> {
    let service = Service::new();
    let verdict = service.certificates(pair).verify(&service.trust());
    verdict.map(|it| it.to_string())
}

fn certificate(log: &[&str], by: &[u8]) -> CheckpointCertificate {
    Service::new().certificate(&Log::of(log), by)
}

fn forked(fork: Fork, trust: &Trust) -> Result<String, VerifyError> {
    let verdict = Evidence::Fork(Box::new(fork)).verify(trust);
    verdict.map(|it| it.to_string())
}

#[test]
fn two_logs_of_one_sequence_convict_those_who_cosigned_both() {
    let one = certificate(&["a", "b"], &[0, 1, 2]);
    let other = certificate(&["a", "cd"], &[1, 2, 3]);
    assert_eq!(
        judged([one, other]).unwrap(),
        "replicas 1, 2 cosigned two logs that end at sequence 2"
    );
}

#[test]
fn a_padded_cosignature_names_nobody() {
    let one = certificate(&["a"], &[0, 1, 2]);
    let mut other = certificate(&["b"], &[3]);
    let (own, padding) = (other.certificate.cosignatures[0].1, &mut other.certificate);
    padding.cosignatures.extend(&one.certificate.cosignatures);
    padding.cosignatures.push((ReplicaId(0), own));
    padding.cosignatures.push((ReplicaId(200), own));
    assert_eq!(judged([one, other]), Err(VerifyError::NoCommonSigner));
}

#[test]
fn what_a_correct_replica_cosigns_does_not_convict_it() {
    let by = &[0, 1, 2];
    for (one, other) in [
        (&["a"][..], &["a"][..]),
        // A RESOLVE replaced a leaf that it had cosigned.
        (&["a"], &["x", ""]),
        // More than f faulty replicas led it to another log with as many leaves.
        (&["abc"], &["a", "b"]),
    ] {
        let mut pair = [certificate(one, by), certificate(other, by)];
        assert_eq!(judged(pair.clone()), Err(VerifyError::NoConflict));
        pair[1].certificate.sequence = Sequence(1);
        assert!(judged(pair.clone()).is_err());
        pair[1].batch_leaf = pair[0].batch_leaf.clone();
        assert!(judged(pair).is_err());
    }
}

#[test]
fn cosignatures_of_two_epochs_convict_nobody() {
    let next = Service::new().replacing(3, 4);
    let later = next.certificate(&Log::of(&["b"]), &[0, 1, 2]);
    let pair = [certificate(&["a"], &[0, 1, 2]), later];
    assert_eq!(judged(pair), Err(VerifyError::NoCommonSigner));
}

#[test]
fn only_logs_that_differ_are_a_fork() {
    let service = Service::new();
    let (trust, long) = (service.trust(), ["a", "b", "", "cde", "f", "gh"]);
    for length in 1..=long.len() {
        let mut short = long[..length].to_vec();
        let fork = service.fork(&Log::of(&short), &Log::of(&long));
        assert_eq!(forked(fork.clone(), &trust), Err(VerifyError::NoConflict));
        let prefix = Digest::of(b"invented");
        let invented = forked(Fork { prefix, ..fork }, &trust);
        assert_eq!(invented, Err(VerifyError::Path));
        short[0] = "x";
        let (short, size) = (Log::of(&short), Log::of(&short).head().0);
        assert_eq!(
            forked(service.fork(&short, &Log::of(&long)), &trust).unwrap(),
            format!(
                "the service certified a log of {size} leaves, and one of 14 that does not \
                 extend it"
            )
        );
    }
}

#[test]
fn a_fork_needs_a_quorum_of_a_trusted_epoch_on_both_checkpoints() {
    let (first, logs) = (Service::new(), [Log::of(&["x"]), Log::of(&["a", "b"])]);
    let fork = first.fork(&logs[0], &logs[1]);
    for longer in [false, true] {
        let mut fork = fork.clone();
        let note = [&mut fork.shorter, &mut fork.longer];
        let lines = &mut note[usize::from(longer)].signatures;
        lines[3] = lines[2].clone();
        let (found, needed) = (2, 3);
        let verdict = forked(fork, &first.trust());
        assert_eq!(verdict, Err(VerifyError::Quorum { found, needed }));
    }
    let second = first.replacing(0, 4);
    let longer = second.note(&logs[1]);
    let across = Fork { longer, ..fork };
    let verdict = forked(across.clone(), &first.trust());
    assert!(matches!(verdict, Err(VerifyError::Untrusted { .. })));
    assert!(forked(across, &Trust::of_chain(&second.chain)).is_ok());
}
