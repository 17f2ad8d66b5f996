//! What a quorum signed, checked as a whole.

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::tree::{Frontier, verify_inclusion};
use byzantine_proof::{BatchLeaf, Cosignature, MAX_MEMBERS};

use crate::{
    Digest, Members, Rejection, ReplicaId, Result, Sequence, Signatures, Signed, Suspicion, View,
    Vote, at_most, ensure,
};

/// The longest inclusion path of a leaf: sizes have 64 bits.
const PATH: usize = 64;

/// A prepared proof: the PRE-PREPARE, and the PREPAREs of q−1 backups. (OSDI'99 §4.2)
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Prepared {
    /// What all of them signed.
    pub vote: Vote,
    /// Of exactly q members, the primary among them.
    #[borsh(deserialize_with = "at_most::<_, _, MAX_MEMBERS>")]
    pub signatures: Signatures,
}

impl Prepared {
    /// Rule 8: checks the proof, and returns the PRE-PREPARE in it.
    pub(crate) fn check(&self, members: &Members) -> Result<Signed<Vote>> {
        let proposal = self.proposal(members).ok_or(Rejection::Certificate)?;
        members.check_quorum(&self.vote, &self.signatures)?;
        Ok(proposal)
    }

    pub(crate) fn proposal(&self, members: &Members) -> Option<Signed<Vote>> {
        let sender = self.vote.view.primary(members.n);
        Some(Signed {
            sender,
            body: self.vote,
            signature: self.signatures.iter().find(|(by, _)| *by == sender)?.1,
        })
    }
}

/// The SUSPECTs that end a view.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Suspicions {
    /// The view that ends.
    pub view: View,
    /// Of exactly q members.
    #[borsh(deserialize_with = "at_most::<_, _, MAX_MEMBERS>")]
    pub signatures: Signatures,
}

impl Suspicions {
    pub(crate) fn check(&self, members: &Members) -> Result {
        members.check_quorum(&Suspicion { view: self.view }, &self.signatures)
    }
}

/// Enough cosignatures over the tree as of the end of a sequence.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Certificate {
    /// The last sequence covered. The cosignatures do not name it.
    pub sequence: Sequence,
    /// Leaves covered.
    pub size: u64,
    /// The root over them.
    pub root: Digest,
    /// Of at least max(q, k) members.
    #[borsh(deserialize_with = "at_most::<_, _, MAX_MEMBERS>")]
    pub cosignatures: Vec<(ReplicaId, Cosignature)>,
}

/// A certificate with the proof of its sequence, for a replica that does not have the tree.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct CheckpointCertificate {
    /// The certificate.
    pub certificate: Certificate,
    /// The text of the tree's last leaf, a batch leaf: it names the sequence.
    pub batch_leaf: String,
    /// Its inclusion path.
    #[borsh(deserialize_with = "at_most::<_, _, PATH>")]
    pub path: Vec<Digest>,
}

impl CheckpointCertificate {
    /// The sequence that it claims.
    pub const fn sequence(&self) -> Sequence {
        self.certificate.sequence
    }

    /// Its batch leaf and the tree that ends with it, if they give its root. The path of a tree's
    /// last leaf is the frontier before that leaf.
    pub(crate) fn tree(&self) -> Option<(BatchLeaf, Frontier)> {
        let leaf = BatchLeaf::parse(&self.batch_leaf).ok()?;
        let before = self.path.iter().rev().copied().collect();
        let mut tree = Frontier::from_parts(self.certificate.size.checked_sub(1)?, before).ok()?;
        tree.append(leaf.hash());
        let fits = tree.root() == self.certificate.root && leaf.sequence == self.sequence().0;
        fits.then_some((leaf, tree))
    }

    /// Checks that enough distinct members, of the configuration that ordered its sequence,
    /// cosigned a tree that ends there.
    pub(crate) fn check(&self, members: &Members) -> Result<Sequence> {
        let members = members.earlier(self.sequence()).map_or(members, |it| &it.0);
        let (sequence, Certificate { size, root, .. }) = (self.sequence(), &self.certificate);
        let leaf = BatchLeaf::parse(&self.batch_leaf).map_err(|_| Rejection::Certificate)?;
        let last = size.checked_sub(1).ok_or(Rejection::Certificate)?;
        let included = verify_inclusion(leaf.hash(), last, *size, &self.path, *root);
        let proved = included && leaf.sequence == sequence.0;
        ensure(proved, Rejection::Certificate)?;
        let mut all = self.certificate.cosignatures.iter();
        let count = members.count(all.clone().map(|(by, _)| *by))?;
        ensure(count >= members.cosigners, Rejection::Certificate)?;
        all.try_for_each(|(by, it)| members.check_cosigned(*by, (*size, *root), it))?;
        Ok(sequence)
    }
}
