//! The proof that one configuration of a service has ordered the next.
//!
//! It is a C2SP tlog-proof of the batch leaf that ends the old configuration. Its `extra` line holds
//! that leaf, an empty line, and the text of the new configuration. A *recovery record* has the same
//! form, but its leaf does not order the text.

use crate::batch_leaf::BatchLeaf;
use crate::checkpoint::Checkpoint;
use crate::configuration::MEMBERSHIP_LINE;
use crate::cosignature::Cosignature;
use crate::digest::Digest;
use crate::error::ProofError;
use crate::membership::Membership;
use crate::note::{LogKey, SignedNote};
use crate::note_signature::NoteSignature;
use crate::policy::Policy;
use crate::recovery::Recovery;
use crate::replica_id::ReplicaId;
use crate::service::Origin;
use crate::tlog_proof::TlogProof;
use crate::tree::verify_inclusion;

/// The longest reconfiguration proof, in bytes.
pub const MAX_RECONFIGURATION_BYTES: usize = 64 * 1024;

/// A reconfiguration proof, parsed; nothing in it is verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reconfiguration {
    leaf: BatchLeaf,
    proof: TlogProof,
}

/// Why a reconfiguration proof was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum ReconfigurationError {
    #[error(transparent)]
    Text(#[from] ProofError),
    #[error("it is signed as {found}, and not as {expected}")]
    Origin { expected: String, found: String },
    #[error("a signature is invalid, repeated, out of order or by an unknown key")]
    Signature,
    #[error("it has {found} cosignatures, and {needed} are required")]
    Quorum { found: usize, needed: usize },
    #[error("its batch leaf is not the last leaf of the signed tree")]
    Inclusion,
    #[error("its batch leaf does not order the configuration that it contains")]
    Batch,
    #[error("its membership is not the next epoch of the same service")]
    Epoch,
    #[error("it is a recovery record, which no quorum can authorize")]
    Recovery,
    #[error("its line `recovered` is malformed, or does not name the end of the log")]
    RecoveryLine,
    #[error("the policy says that a recovery ended this epoch, so the reconfiguration is lost")]
    Lost,
}

impl Reconfiguration {
    /// Joins the parts of a certificate by `membership`. It includes max(q, k) of the cosignatures,
    /// which the caller has checked.
    pub fn new(
        membership: &Membership,
        text: String,
        (leaf, path): (BatchLeaf, Vec<Digest>),
        (size, root): (u64, Digest),
        cosignatures: &[(ReplicaId, Cosignature)],
    ) -> Self {
        let origin = membership.origin().clone();
        let checkpoint = Checkpoint { origin, size, root };
        let line = |id| {
            let (_, cosignature) = cosignatures.iter().find(|(by, _)| *by == id)?;
            Some(membership.cosigner(id)?.note_signature(cosignature))
        };
        let needed = membership.order_quorum().max(membership.reply_quorum());
        let mut signatures = vec![LogKey::derive(&checkpoint.origin).note_signature(&checkpoint)];
        signatures.extend(membership.ids().filter_map(line).take(needed));
        let proof = TlogProof {
            leaf: leaf.to_text(),
            fields: text,
            index: size.saturating_sub(1),
            path,
            note: SignedNote {
                checkpoint,
                signatures,
            },
        };
        Self { leaf, proof }
    }

    /// Reads a proof; only the exact form that [`Reconfiguration::to_text`] writes is accepted.
    ///
    /// # Errors
    /// [`ProofError::TooLong`], or as [`TlogProof::parse`] and [`BatchLeaf::parse`].
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        if text.len() > MAX_RECONFIGURATION_BYTES {
            return Err(ProofError::TooLong {
                format: "reconfiguration proof",
                length: text.len(),
                limit: MAX_RECONFIGURATION_BYTES,
            });
        }
        let proof = TlogProof::parse(text)?;
        let leaf = BatchLeaf::parse(&proof.leaf)?;
        Ok(Self { leaf, proof })
    }

    /// The text, as gateways serve it.
    pub fn to_text(&self) -> String {
        self.proof.to_text()
    }

    /// The text of the new configuration.
    pub fn text(&self) -> &str {
        &self.proof.fields
    }

    /// The last leaf of the old configuration.
    pub const fn leaf(&self) -> &BatchLeaf {
        &self.leaf
    }

    /// The inclusion path of that leaf.
    pub fn path(&self) -> &[Digest] {
        &self.proof.path
    }

    /// The tree with which the old configuration ends.
    pub const fn checkpoint(&self) -> &Checkpoint {
        &self.proof.note.checkpoint
    }

    /// If it is a recovery record, the digest by which it is accepted: that of its text.
    pub fn recovery_digest(&self) -> Option<Digest> {
        Recovery::line_of(self.text()).map(|_| Digest::of(self.text().as_bytes()))
    }

    /// The epoch that it claims to end.
    ///
    /// # Errors
    /// [`ReconfigurationError::RecoveryLine`].
    pub fn ended_origin(&self) -> Result<Origin, ReconfigurationError> {
        let Some(line) = Recovery::line_of(self.text()) else {
            return Ok(self.checkpoint().origin.clone());
        };
        let recovery = Recovery::parse(line).ok_or(ReconfigurationError::RecoveryLine)?;
        Ok(recovery.end.origin)
    }

    /// The digest of the batch that orders a configuration's text at a sequence.
    pub fn batch_digest(sequence: u64, text: &str) -> Digest {
        const RECONFIGURE: u8 = 3;
        let length = u32::try_from(text.len()).unwrap_or(u32::MAX).to_le_bytes();
        let parts = [
            &sequence.to_le_bytes()[..],
            &[RECONFIGURE],
            &length,
            text.as_bytes(),
        ];
        Digest::tagged("byzantine-ordered/v2", &[&parts.concat()])
    }

    /// Checks that the policy's replicas have ordered the text, and returns their cosignatures.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn verify(
        &self,
        policy: &Policy,
    ) -> Result<Vec<(ReplicaId, Cosignature)>, ReconfigurationError> {
        if self.recovery_digest().is_some() {
            return Err(ReconfigurationError::Recovery);
        }
        let cosignatures = self.verify_certificate(policy)?;
        if self.leaf.batch != Self::batch_digest(self.leaf.sequence, self.text()) {
            return Err(ReconfigurationError::Batch);
        }
        Ok(cosignatures)
    }

    /// Checks that the policy's replicas have certified a tree that ends with the leaf.
    pub(crate) fn verify_certificate(
        &self,
        policy: &Policy,
    ) -> Result<Vec<(ReplicaId, Cosignature)>, ReconfigurationError> {
        let (cosignatures, checkpoint) = (self.cosignatures(policy)?, self.checkpoint());
        let (index, size) = (self.proof.index, checkpoint.size);
        let included =
            verify_inclusion(self.leaf.hash(), index, size, self.path(), checkpoint.root);
        if index + 1 != size || !included {
            return Err(ReconfigurationError::Inclusion);
        }
        Ok(cosignatures)
    }

    /// Rule 41: the policy of the next epoch, if this proof ends the epoch of `policy`. Only the
    /// membership is read, so that later releases can add lines before it.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn next_policy(&self, policy: &Policy) -> Result<Policy, ReconfigurationError> {
        self.verify(policy)?;
        self.listed_policy(policy)
    }

    /// The policy of the membership in the text, if that is the epoch after `policy`.
    pub(crate) fn listed_policy(&self, policy: &Policy) -> Result<Policy, ReconfigurationError> {
        let start = self.text().find(MEMBERSHIP_LINE);
        let start = start.ok_or(ReconfigurationError::Epoch)? + 1;
        let (membership, origin) = (Membership::parse(&self.text()[start..])?, policy.origin());
        let follows = membership.origin().service() == origin.service()
            && origin
                .epoch()
                .is_some_and(|it| it + 1 == membership.epoch());
        follows
            .then(|| Policy::of(&membership))
            .ok_or(ReconfigurationError::Epoch)
    }

    fn cosignatures(
        &self,
        policy: &Policy,
    ) -> Result<Vec<(ReplicaId, Cosignature)>, ReconfigurationError> {
        let checkpoint = self.checkpoint();
        if checkpoint.origin != *policy.origin() {
            let (expected, found) = (policy.origin().to_string(), checkpoint.origin.to_string());
            return Err(ReconfigurationError::Origin { expected, found });
        }
        let read = |line: &NoteSignature| {
            let key = policy.claimed(line)?;
            let cosignature = Cosignature::from_bytes(line.bytes.as_slice().try_into().ok()?)?;
            cosignature.verify(key.public_key(), checkpoint).ok()?;
            Some((key.replica(), cosignature))
        };
        let lines = self.proof.note.signatures.split_first();
        let all = lines
            .filter(|(log, _)| LogKey::derive(policy.origin()).verifies(log, checkpoint))
            .and_then(|(_, rest)| rest.iter().map(read).collect::<Option<Vec<_>>>())
            .filter(|all| all.is_sorted_by(|one, next| one.0 < next.0))
            .ok_or(ReconfigurationError::Signature)?;
        let (found, needed) = (all.len(), policy.quorum());
        if found < needed {
            return Err(ReconfigurationError::Quorum { found, needed });
        }
        Ok(all)
    }
}
