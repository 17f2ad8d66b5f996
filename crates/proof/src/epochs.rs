//! Rule 41: the policies of a service's epochs, derived from one that the client trusts.
//!
//! Their stored form, the *epochs file*, is the concatenation of the reconfiguration proofs.

use crate::checkpoint::Checkpoint;
use crate::configuration::MAX_RECONFIGURATIONS;
use crate::digest::Digest;
use crate::policy::Policy;
use crate::reconfiguration::{Reconfiguration, ReconfigurationError};
use crate::service::Origin;
use crate::verify::{Conditions, ReceivedResponse, SeenCheckpoint, check_continuity, read_proof};
use crate::verify_error::VerifyError;

/// The longest epochs file, in bytes.
pub const MAX_EPOCHS_BYTES: usize = 64 << 20;

/// Every proof in an epochs file but the first begins after the LF of this text.
const BOUNDARY: &str = "\nc2sp.org/tlog-proof@v1\n";

/// A trusted policy, and the policies that verified reconfiguration proofs derive from it.
///
/// Verify a live response with [`Epochs::current`], and a saved one with [`Epochs::policy_of`] its
/// [`claimed_origin`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Epochs {
    /// Consecutive epochs; never empty.
    policies: Vec<Policy>,
    text: String,
    /// The digests of the recovery records that it may follow.
    accepted: Vec<Digest>,
    /// The epochs that only a recovery record can end.
    ended: Vec<u64>,
}

/// Why a proof does not lead to the next epoch. Verifiers report it as `E_EPOCH`, or as
/// `E_RECOVERED`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EpochError {
    /// The proof is forged, or ends another epoch.
    #[error("E_EPOCH: the proof of the end of {origin} is invalid: {cause}")]
    Proof {
        /// The epoch that it should end.
        origin: Origin,
        /// The first check that failed.
        cause: ReconfigurationError,
    },
    /// A limit of the epochs file is exceeded.
    #[error("E_EPOCH: the reconfiguration proofs exceed 64 MiB or {MAX_RECONFIGURATIONS} epochs")]
    TooLong,
    /// It is a recovery record that the policy does not accept. Anybody can make one, so the
    /// message does not have its digest.
    #[error(
        "E_RECOVERED: a record says that {origin} lost its quorum and was recovered, and the \
         policy does not accept that recovery"
    )]
    Recovered {
        /// The epoch that it would end.
        origin: Origin,
    },
}

impl Epochs {
    /// Knows only the epoch of a trusted policy, and accepts the recoveries that it names.
    pub fn new(mut policy: Policy) -> Self {
        let (accepted, ended) = policy.take_recoveries();
        Self {
            accepted,
            ended,
            policies: vec![policy],
            text: String::new(),
        }
    }

    /// Also accepts the recovery record with this digest, which must come from the operator of the
    /// service, like a policy.
    pub fn accept(&mut self, digest: Digest) {
        self.accepted.push(digest);
    }

    /// Enters the next epoch by the proof that ends the current one. An error changes nothing.
    ///
    /// # Errors
    /// Why it is not that proof.
    pub fn extend(&mut self, proof: &str) -> Result<(), EpochError> {
        let full = self.policies.len() as u64 > MAX_RECONFIGURATIONS;
        if full || self.text.len() + proof.len() > MAX_EPOCHS_BYTES {
            return Err(EpochError::TooLong);
        }
        let parsed = self.parse(proof)?;
        let next = match parsed.recovery_digest() {
            Some(digest) => self.recovered_policy(&parsed, digest)?,
            None => self.ordered_policy(&parsed)?,
        };
        self.policies.push(next.knowing(&self.ended));
        self.text.push_str(proof);
        Ok(())
    }

    /// Verifies the proofs of an epochs file, from the one that ends the current epoch on. Those
    /// before it are skipped, so a file of another service has no effect.
    ///
    /// # Errors
    /// For the first proof that is malformed or does not follow. Those before it are kept.
    pub fn load(&mut self, file: &str) -> Result<(), EpochError> {
        if file.len() > MAX_EPOCHS_BYTES {
            return Err(EpochError::TooLong);
        }
        let file = file.strip_prefix('\u{feff}').unwrap_or(file);
        let file = file.replace("\r\n", "\n");
        let (mut rest, mut started) = (file.as_str(), false);
        while !rest.is_empty() {
            let proof;
            (proof, rest) = rest.split_at(rest.find(BOUNDARY).map_or(rest.len(), |end| end + 1));
            started = started || self.ended_by(&self.parse(proof)?)? == *self.current().origin();
            if started {
                self.extend(proof)?;
            }
        }
        Ok(())
    }

    /// The contents of the epochs file.
    pub fn as_text(&self) -> &str {
        &self.text
    }

    /// The trusted policy.
    pub fn first(&self) -> &Policy {
        &self.policies[0]
    }

    /// The policy of the latest known epoch.
    pub fn current(&self) -> &Policy {
        &self.policies[self.policies.len() - 1]
    }

    /// All policies, in the order of their epochs.
    pub fn policies(&self) -> &[Policy] {
        &self.policies
    }

    /// The policy with this origin, if it is known.
    pub fn policy_of(&self, origin: &Origin) -> Option<&Policy> {
        self.policies.iter().rfind(|it| it.origin() == origin)
    }

    /// The epoch whose end must be proved next, if `origin` claims a later epoch of this service.
    pub fn missing_before(&self, origin: &Origin) -> Option<u64> {
        let current = self.current().origin();
        let (known, claimed) = (current.epoch()?, origin.epoch()?);
        (origin.service() == current.service() && claimed > known).then_some(known)
    }

    /// Like [`check_continuity`], for checkpoints of any known epochs, which share one log.
    ///
    /// # Errors
    /// [`VerifyError::Rollback`].
    pub fn check_continuity(
        &self,
        checkpoint: &Checkpoint,
        seen: SeenCheckpoint<'_>,
    ) -> Result<(), VerifyError> {
        let mut renamed = checkpoint.clone();
        let origins = [&checkpoint.origin, &seen.checkpoint.origin];
        if origins.iter().all(|it| self.policy_of(it).is_some()) {
            renamed.origin = seen.checkpoint.origin.clone();
        }
        check_continuity(&renamed, Some(seen))
    }

    /// The policy after a reconfiguration. Lost members that run again can order one, too.
    fn ordered_policy(&self, proof: &Reconfiguration) -> Result<Policy, EpochError> {
        let next = proof.next_policy(self.current());
        let next = next.map_err(|cause| self.invalid(cause))?;
        let epoch = self.current().origin().epoch();
        if epoch.is_some_and(|it| self.ended.contains(&it)) {
            return Err(self.invalid(ReconfigurationError::Lost));
        }
        Ok(next)
    }

    /// Rule 74: the policy after a recovery. The accepted digest covers all that is read here but
    /// the note's origin, which must not look like the start of a proof in the epochs file.
    fn recovered_policy(
        &self,
        record: &Reconfiguration,
        digest: Digest,
    ) -> Result<Policy, EpochError> {
        let (origin, ended) = (self.current().origin().clone(), self.ended_by(record)?);
        if ended != origin {
            let (expected, found) = (origin.to_string(), ended.to_string());
            return Err(self.invalid(ReconfigurationError::Origin { expected, found }));
        }
        let signed = &record.checkpoint().origin;
        if signed.service() != origin.service() || signed.epoch().is_none() {
            let expected = format!("an epoch of {}", origin.service());
            let found = signed.to_string();
            return Err(self.invalid(ReconfigurationError::Origin { expected, found }));
        }
        let next = record.listed_policy(self.current());
        let next = next.map_err(|cause| self.invalid(cause))?;
        let is_accepted = self.accepted.contains(&digest);
        is_accepted
            .then_some(next)
            .ok_or(EpochError::Recovered { origin })
    }

    fn ended_by(&self, proof: &Reconfiguration) -> Result<Origin, EpochError> {
        proof.ended_origin().map_err(|cause| self.invalid(cause))
    }

    fn parse(&self, proof: &str) -> Result<Reconfiguration, EpochError> {
        Reconfiguration::parse(proof).map_err(|cause| self.invalid(cause.into()))
    }

    fn invalid(&self, cause: ReconfigurationError) -> EpochError {
        let origin = self.current().origin().clone();
        EpochError::Proof { origin, cause }
    }
}

/// The origin that a response's proof names, if it has a well-formed proof. Nothing is verified.
/// `proof` is as in [`Conditions`].
pub fn claimed_origin(received: &ReceivedResponse<'_>, proof: Option<&str>) -> Option<Origin> {
    let conditions = Conditions {
        proof,
        ..Conditions::default()
    };
    let proof = read_proof(received, &conditions).ok()?;
    Some(proof.note.checkpoint.origin)
}
