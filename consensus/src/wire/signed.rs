//! Signatures: one a message, and only where a third replica may have to see it.

use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::{Checkpoint, Cosignature, SecretKey, Signature};

use crate::{Digest, Membership, Rejection, ReplicaId, Result, ensure};

/// The keys of the membership, and this replica's own. Real ones outside; a table in simulations.
pub trait Authority: Send + Sync {
    /// Signs with this replica's vote key.
    fn sign(&self, digest: &Digest) -> Signature;
    /// Whether `sender`'s vote key made `signature` over `digest`.
    fn verify(&self, sender: ReplicaId, digest: &Digest, signature: &Signature) -> bool;
    /// Signs a checkpoint with this replica's cosigner key.
    fn cosign(&self, tree: TreeHead, time_seconds: u64) -> Cosignature;
    /// Whether a member's key made `cosignature` over a checkpoint.
    fn verify_cosignature(&self, by: ReplicaId, tree: TreeHead, cosignature: &Cosignature) -> bool;
}

/// The size and the root of a tree. (RFC 9162 §4.9)
pub type TreeHead = (u64, Digest);

/// The signatures of several members over one message.
pub type Signatures = Vec<(ReplicaId, Signature)>;

/// A kind of message that is signed.
pub trait Statement: BorshSerialize {
    /// Keeps a signature from counting for another kind.
    const TAG: &'static str;
}

/// A message with a signature, which [`Members::check`] may not have seen yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Signed<T> {
    /// The signer.
    pub sender: ReplicaId,
    /// What it says.
    pub body: T,
    /// By its vote key.
    pub signature: Signature,
}

/// The members' quorums and keys: what signs and checks messages.
#[derive(Clone)]
pub struct Members {
    pub(crate) n: usize,
    pub(crate) f: usize,
    /// n−f: the most members that a replica can wait for.
    pub(crate) correct: usize,
    /// q: any two quorums share a correct replica.
    pub(crate) quorum: usize,
    /// max(q, k): the cosignatures of a certificate.
    pub(crate) cosigners: usize,
    origin: Digest,
    authority: Arc<dyn Authority>,
}

impl Members {
    /// The members, as the replica with this authority sees them.
    pub fn new(membership: &Membership, authority: Arc<dyn Authority>) -> Self {
        let quorum = membership.order_quorum();
        Self {
            n: membership.n(),
            f: membership.f(),
            correct: membership.n() - membership.f(),
            quorum,
            cosigners: quorum.max(membership.reply_quorum()),
            origin: Digest::of(membership.origin().as_str().as_bytes()),
            authority,
        }
    }

    /// Signs with the authority's key, in the name of `sender`.
    pub fn sign<T: Statement>(&self, sender: ReplicaId, body: T) -> Signed<T> {
        Signed {
            signature: self.authority.sign(&self.digest(sender, &body)),
            sender,
            body,
        }
    }

    /// Checks the signature of a message.
    ///
    /// # Errors
    /// [`Rejection::Signature`].
    pub fn check<T: Statement>(&self, signed: &Signed<T>) -> Result {
        self.verify(signed.sender, &signed.body, &signed.signature)
    }

    /// What a vote key signs: the kind, the origin with its epoch, the sender and the message.
    fn digest<T: Statement>(&self, sender: ReplicaId, body: &T) -> Digest {
        Digest::tagged(T::TAG, &[&super::encode(&(self.origin, sender, body))])
    }

    fn verify<T: Statement>(&self, sender: ReplicaId, body: &T, signature: &Signature) -> Result {
        let digest = self.digest(sender, body);
        let valid = self.authority.verify(sender, &digest, signature);
        ensure(valid, Rejection::Signature)
    }

    /// Checks that exactly q distinct members signed one message.
    pub(crate) fn check_quorum(&self, body: &impl Statement, all: &Signatures) -> Result {
        let count = self.count(all.iter().map(|(by, _)| *by))?;
        ensure(count == self.quorum, Rejection::Certificate)?;
        all.iter()
            .try_for_each(|(by, it)| self.verify(*by, body, it))
    }

    /// Checks that distinct members signed these messages, and that each is as `expected`.
    pub(crate) fn check_each<T: Statement>(
        &self,
        messages: &[Signed<T>],
        expected: impl Fn(&T) -> bool,
    ) -> Result {
        self.count(messages.iter().map(|it| it.sender))?;
        let all_expected = messages.iter().all(|it| expected(&it.body));
        ensure(all_expected, Rejection::Certificate)?;
        messages.iter().try_for_each(|it| self.check(it))
    }

    /// Counts signers, who must be distinct members.
    pub(crate) fn count(&self, signers: impl Iterator<Item = ReplicaId>) -> Result<usize> {
        let (mut seen, mut count) = (0_u64, 0);
        for ReplicaId(signer) in signers {
            let another = usize::from(signer) < self.n && seen & (1 << signer) == 0;
            ensure(another, Rejection::Certificate)?;
            (seen, count) = (seen | (1 << signer), count + 1);
        }
        Ok(count)
    }

    /// Cosigns a tree with the authority's key.
    pub fn cosign(&self, tree: TreeHead, time_seconds: u64) -> Cosignature {
        self.authority.cosign(tree, time_seconds)
    }

    pub(crate) fn check_cosigned(&self, by: ReplicaId, tree: TreeHead, it: &Cosignature) -> Result {
        let valid = self.authority.verify_cosignature(by, tree, it);
        ensure(valid, Rejection::Cosignature)
    }
}

/// The real keys of one replica.
pub struct Keys {
    membership: Membership,
    vote: SecretKey,
    cosigner: SecretKey,
}

impl Keys {
    /// The secret keys of one member beside everyone's public ones.
    pub const fn new(membership: Membership, vote: SecretKey, cosigner: SecretKey) -> Self {
        Self {
            membership,
            vote,
            cosigner,
        }
    }

    fn checkpoint(&self, (size, root): TreeHead) -> Checkpoint {
        let origin = self.membership.origin().clone();
        Checkpoint { origin, size, root }
    }
}

impl Authority for Keys {
    fn sign(&self, digest: &Digest) -> Signature {
        self.vote.sign(digest.as_bytes())
    }

    fn verify(&self, sender: ReplicaId, digest: &Digest, signature: &Signature) -> bool {
        let member = self.membership.member(sender);
        member.is_some_and(|it| it.vote.verify_strict(digest.as_bytes(), signature).is_ok())
    }

    fn cosign(&self, tree: TreeHead, time_seconds: u64) -> Cosignature {
        Cosignature::cosign(&self.cosigner, &self.checkpoint(tree), time_seconds)
    }

    fn verify_cosignature(&self, by: ReplicaId, tree: TreeHead, cosignature: &Cosignature) -> bool {
        let member = self.membership.member(by);
        let checkpoint = self.checkpoint(tree);
        member.is_some_and(|member| cosignature.verify(&member.cosigner, &checkpoint).is_ok())
    }
}
