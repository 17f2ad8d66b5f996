//! Signatures: one a message, and only where a third replica may have to see it.

use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::{Checkpoint, Cosignature, Signature};

use crate::{Digest, Membership, Rejection, ReplicaId, View};

/// The keys of the membership, and this replica's own. Real ones outside; a table in simulations.
pub trait Authority: Send + Sync {
    /// Signs with this replica's vote key.
    fn sign(&self, digest: &Digest) -> Signature;
    /// Whether `sender`'s vote key made `signature` over `digest`.
    fn verify(&self, sender: ReplicaId, digest: &Digest, signature: &Signature) -> bool;
    /// Signs a checkpoint with this replica's cosigner key.
    fn cosign(&self, size: u64, root: &Digest, time_seconds: u64) -> Cosignature;
    /// Whether `cosigner`'s key made `cosignature` over a checkpoint.
    fn verify_cosignature(
        &self,
        cosigner: ReplicaId,
        size: u64,
        root: &Digest,
        cosignature: &Cosignature,
    ) -> bool;
}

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
    membership: Membership,
    origin: Digest,
    authority: Arc<dyn Authority>,
}

impl Members {
    /// The members, as the replica with this authority sees them.
    pub fn new(membership: Membership, authority: Arc<dyn Authority>) -> Self {
        let origin = Digest::of(membership.origin().as_str().as_bytes());
        Self {
            membership,
            origin,
            authority,
        }
    }

    /// Signs with the authority's key, in the name of `sender`.
    pub fn sign<T: Statement>(&self, sender: ReplicaId, body: T) -> Signed<T> {
        let signature = self.authority.sign(&self.digest(sender, &body));
        Signed {
            sender,
            body,
            signature,
        }
    }

    /// Checks the signature of a message.
    ///
    /// # Errors
    /// [`Rejection::Signature`].
    pub fn check<T: Statement>(&self, signed: &Signed<T>) -> Result<(), Rejection> {
        self.verify(signed.sender, &signed.body, &signed.signature)
    }

    /// What a vote key signs: the kind, the origin with its epoch, the sender and the message.
    fn digest<T: Statement>(&self, sender: ReplicaId, body: &T) -> Digest {
        Digest::tagged(T::TAG, &[&super::encode(&(self.origin, sender, body))])
    }

    fn verify<T: Statement>(
        &self,
        sender: ReplicaId,
        body: &T,
        signature: &Signature,
    ) -> Result<(), Rejection> {
        let valid = self
            .authority
            .verify(sender, &self.digest(sender, body), signature);
        valid.then_some(()).ok_or(Rejection::Signature)
    }

    /// Checks that exactly q distinct members signed one message.
    pub(crate) fn check_quorum<T: Statement>(
        &self,
        body: &T,
        signatures: &[(ReplicaId, Signature)],
    ) -> Result<(), Rejection> {
        if self.count(signatures.iter().map(|(by, _)| *by))? != self.quorum() {
            return Err(Rejection::Certificate);
        }
        signatures
            .iter()
            .try_for_each(|(by, signature)| self.verify(*by, body, signature))
    }

    /// Checks that distinct members signed these messages, and that each is as `expected`.
    pub(crate) fn check_each<T: Statement>(
        &self,
        messages: &[Signed<T>],
        expected: impl Fn(&T) -> bool,
    ) -> Result<(), Rejection> {
        self.count(messages.iter().map(|it| it.sender))?;
        if !messages.iter().all(|it| expected(&it.body)) {
            return Err(Rejection::Certificate);
        }
        messages.iter().try_for_each(|it| self.check(it))
    }

    /// Counts signers, who must be distinct members.
    pub(crate) fn count(
        &self,
        signers: impl Iterator<Item = ReplicaId>,
    ) -> Result<usize, Rejection> {
        let (mut seen, mut count) = (0_u64, 0);
        for signer in signers {
            if usize::from(signer.0) >= self.all() || seen & (1 << signer.0) != 0 {
                return Err(Rejection::Certificate);
            }
            (seen, count) = (seen | (1 << signer.0), count + 1);
        }
        Ok(count)
    }

    /// Cosigns a tree with the authority's key.
    pub fn cosign(&self, size: u64, root: &Digest, time_seconds: u64) -> Cosignature {
        self.authority.cosign(size, root, time_seconds)
    }

    pub(crate) fn check_cosignature(
        &self,
        by: ReplicaId,
        size: u64,
        root: &Digest,
        cosignature: &Cosignature,
    ) -> Result<(), Rejection> {
        let valid = self
            .authority
            .verify_cosignature(by, size, root, cosignature);
        valid.then_some(()).ok_or(Rejection::Cosignature)
    }

    /// The primary of a view.
    pub fn primary(&self, view: View) -> ReplicaId {
        view.primary(self.all())
    }

    /// n.
    pub(crate) fn all(&self) -> usize {
        self.membership.n()
    }

    /// f.
    pub(crate) fn faulty(&self) -> usize {
        self.membership.f()
    }

    /// n−f: the most members that a replica can wait for.
    pub(crate) fn correct(&self) -> usize {
        self.all() - self.faulty()
    }

    /// q: any two quorums share a correct replica.
    pub(crate) fn quorum(&self) -> usize {
        self.membership.order_quorum()
    }

    /// max(q, k): the cosignatures of a certificate.
    pub(crate) fn cosigners(&self) -> usize {
        self.quorum().max(self.membership.reply_quorum())
    }
}

/// The real keys of one replica.
pub struct Keys {
    membership: Membership,
    vote: byzantine_proof::SecretKey,
    cosigner: byzantine_proof::SecretKey,
}

impl Keys {
    /// The secret keys of one member beside everyone's public ones.
    pub const fn new(
        membership: Membership,
        vote: byzantine_proof::SecretKey,
        cosigner: byzantine_proof::SecretKey,
    ) -> Self {
        Self {
            membership,
            vote,
            cosigner,
        }
    }

    fn checkpoint(&self, size: u64, root: &Digest) -> Checkpoint {
        Checkpoint {
            origin: self.membership.origin().clone(),
            size,
            root: *root,
        }
    }
}

impl Authority for Keys {
    fn sign(&self, digest: &Digest) -> Signature {
        self.vote.sign(digest.as_bytes())
    }

    fn verify(&self, sender: ReplicaId, digest: &Digest, signature: &Signature) -> bool {
        let member = self.membership.member(sender);
        member.is_some_and(|member| {
            member
                .vote
                .verify_strict(digest.as_bytes(), signature)
                .is_ok()
        })
    }

    fn cosign(&self, size: u64, root: &Digest, time_seconds: u64) -> Cosignature {
        Cosignature::cosign(&self.cosigner, &self.checkpoint(size, root), time_seconds)
    }

    fn verify_cosignature(
        &self,
        cosigner: ReplicaId,
        size: u64,
        root: &Digest,
        cosignature: &Cosignature,
    ) -> bool {
        let member = self.membership.member(cosigner);
        let checkpoint = self.checkpoint(size, root);
        member.is_some_and(|member| cosignature.verify(&member.cosigner, &checkpoint).is_ok())
    }
}
