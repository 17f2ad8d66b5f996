//! Computes whom evidence convicts.

use std::collections::BTreeSet;

use byzantine_consensus::{Certificate, CheckpointCertificate};
use byzantine_proof::tree::{verify_consistency, verify_inclusion};
use byzantine_proof::{
    BatchLeaf, Checkpoint, Cosignature, Membership, NoteSignature, Origin, Policy, ReplicaId,
    SignedNote,
};

use crate::{
    Culprit, DoubleCertificate, DoubleVote, Evidence, Fork, Offense, Trust, Verdict, VerifyError,
};

type Result<T> = std::result::Result<T, VerifyError>;

impl Evidence {
    /// Checks the signatures against trusted keys, and computes what they prove.
    ///
    /// # Errors
    /// Why they prove nothing.
    pub fn verify(&self, trust: &Trust) -> Result<Verdict> {
        match self {
            Self::DoubleVote(it) => double_vote(it, trust),
            Self::DoubleCertificate(it) => double_certificate(it, trust),
            Self::Fork(it) => fork(it, trust),
        }
    }
}

impl Trust {
    /// Checks that k members of a trusted epoch cosigned a checkpoint, and returns that epoch's
    /// membership.
    ///
    /// # Errors
    /// [`VerifyError::Untrusted`] or [`VerifyError::Quorum`].
    pub fn certifier(&self, note: &SignedNote) -> Result<&Membership> {
        let membership = trusted(self, &note.checkpoint.origin)?;
        let policy = Policy::of(membership);
        let signer = |line: &NoteSignature| {
            let key = policy.claimed(line)?;
            let cosignature = Cosignature::from_bytes(line.bytes.as_slice().try_into().ok()?)?;
            let verified = cosignature.verify(key.public_key(), &note.checkpoint);
            verified.ok().map(|()| key.replica())
        };
        let signers: BTreeSet<_> = note.signatures.iter().filter_map(signer).collect();
        let (found, needed) = (signers.len(), membership.reply_quorum());
        ensure(found >= needed, VerifyError::Quorum { found, needed })?;
        Ok(membership)
    }
}

/// The configuration needs no proof of its own: both signatures cover its digest, and a correct
/// replica signs no conflicting statements under any digest.
fn double_vote(evidence: &DoubleVote, trust: &Trust) -> Result<Verdict> {
    let (claimed, [first, second]) = (evidence.context.membership(), &evidence.statements);
    ensure(first.conflicts_with(second), VerifyError::NoConflict)?;
    let (slot, origin) = (first.slot(), claimed.origin().clone());
    let (replica, sequence) = (slot.signer, slot.sequence);
    let member = claimed.member(replica);
    let member = member.ok_or(VerifyError::NoMember { replica })?;
    if !trust.knows(claimed, member) {
        return Err(VerifyError::Untrusted { origin });
    }
    let (number, digest) = evidence.context.identity();
    let mut both = evidence.statements.iter();
    let signed = both.all(|it| it.is_signed_by(&member.vote, digest));
    ensure(signed, VerifyError::Signature { replica })?;
    Ok(Verdict {
        offense: match slot.view {
            Some(view) => Offense::TwoBatches { view, sequence },
            None => Offense::TwoResults { sequence },
        },
        culprits: vec![Culprit::of(member)],
        origin,
        epoch: claimed.epoch(),
        configuration: Some(number),
    })
}

/// Rule 15 is about sequences. With more than f faulty replicas, a correct one can be led to cosign
/// one size twice, so equal sizes convict nobody.
fn double_certificate(evidence: &DoubleCertificate, trust: &Trust) -> Result<Verdict> {
    let (membership, [first, second]) = (trusted(trust, &evidence.origin)?, &evidence.checkpoints);
    let sequence = first.sequence();
    let differ = first.certificate.root != second.certificate.root;
    ensure(
        differ && sequence == second.sequence(),
        VerifyError::NoConflict,
    )?;
    let proved = evidence.checkpoints.iter().all(ends_with_its_sequence);
    ensure(proved, VerifyError::BatchLeaf)?;
    let [one, other] = [first, second].map(|it| cosigners(&it.certificate, membership));
    let both = one.intersection(&other);
    let culprits = both.filter_map(|id| membership.member(*id).map(Culprit::of));
    let culprits: Vec<_> = culprits.collect();
    ensure(!culprits.is_empty(), VerifyError::NoCommonSigner)?;
    Ok(verdict(Offense::TwoLogs { sequence }, culprits, membership))
}

fn fork(evidence: &Fork, trust: &Trust) -> Result<Verdict> {
    trust.certifier(&evidence.shorter)?;
    let membership = trust.certifier(&evidence.longer)?;
    let (short, long) = (&evidence.shorter.checkpoint, &evidence.longer.checkpoint);
    let (shorter, longer) = (short.size, long.size);
    ensure(evidence.prefix != short.root, VerifyError::NoConflict)?;
    let leads = verify_consistency(shorter, evidence.prefix, longer, long.root, &evidence.path);
    ensure(leads, VerifyError::Path)?;
    let offense = Offense::Fork { shorter, longer };
    Ok(verdict(offense, Vec::new(), membership))
}

/// Cosignatures do not name the sequence, but the last leaf of their tree does.
fn ends_with_its_sequence(checkpoint: &CheckpointCertificate) -> bool {
    let Certificate { size, root, .. } = checkpoint.certificate;
    BatchLeaf::parse(&checkpoint.batch_leaf).is_ok_and(|leaf| {
        let last = size.saturating_sub(1);
        leaf.sequence == checkpoint.sequence().0
            && verify_inclusion(leaf.hash(), last, size, &checkpoint.path, root)
    })
}

/// The members whose cosignatures are valid.
fn cosigners(certificate: &Certificate, membership: &Membership) -> BTreeSet<ReplicaId> {
    let checkpoint = Checkpoint {
        origin: membership.origin().clone(),
        size: certificate.size,
        root: certificate.root,
    };
    let valid = certificate.cosignatures.iter().filter(|(by, cosignature)| {
        let member = membership.member(*by);
        member.is_some_and(|it| cosignature.verify(&it.cosigner, &checkpoint).is_ok())
    });
    valid.map(|(by, _)| *by).collect()
}

fn verdict(offense: Offense, culprits: Vec<Culprit>, membership: &Membership) -> Verdict {
    Verdict {
        offense,
        culprits,
        origin: membership.origin().clone(),
        epoch: membership.epoch(),
        configuration: None,
    }
}

fn trusted<'a>(trust: &'a Trust, origin: &Origin) -> Result<&'a Membership> {
    trust.membership(origin).ok_or_else(|| {
        let origin = origin.clone();
        VerifyError::Untrusted { origin }
    })
}

fn ensure(holds: bool, otherwise: VerifyError) -> Result<()> {
    if holds { Ok(()) } else { Err(otherwise) }
}
