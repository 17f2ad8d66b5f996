//! A provider's keys in each epoch, and the evidence against them. All of it is verified here, so
//! anybody may supply it.

use std::collections::BTreeSet;

use byzantine_evidence::{Evidence, Offense, Trust, Verdict, VerifyError};
use byzantine_proof::{Cosignature, Epochs, LogKey, Membership, Policy, PublicKey, SignedNote};
use serde::{Deserialize, Serialize};

use crate::limits::{MAX_EPOCHS, MAX_EVIDENCE_FILES};
use crate::problem::{Problem, Result};

#[derive(Clone, Serialize, Deserialize)]
#[serde(into = "Stored", try_from = "Stored")]
pub(crate) struct Conduct {
    first: Membership,
    epochs: Epochs,
    trust: Trust,
    /// Each file proved something that those before it did not.
    proven: Vec<(Evidence, Verdict)>,
    /// Whether a valid proof or file had to be dropped.
    is_full: bool,
}

/// The signed originals. Verdicts are computed again when a snapshot is restored.
#[derive(Serialize, Deserialize)]
struct Stored {
    membership: String,
    epochs: String,
    evidence: Vec<String>,
    full: bool,
}

impl Conduct {
    pub(crate) fn new(first: Membership) -> Self {
        Self {
            epochs: Epochs::new(Policy::of(&first)),
            trust: Trust::new(first.clone()),
            first,
            proven: Vec::new(),
            is_full: false,
        }
    }

    /// Follows the proofs of an epochs file, and returns whether any was new.
    pub(crate) fn follow(&mut self, file: &str) -> Result<bool> {
        let invalid = |error| {
            let next = "send the gateway's /.well-known/byzantine/epoch/E pages, concatenated";
            Problem::unproven("the epochs file", error, next)
        };
        let (mut epochs, known) = (self.epochs.clone(), self.epochs.policies().len());
        epochs.load(file).map_err(invalid)?;
        let is_new = epochs.policies().len() > known;
        if epochs.policies().len() > MAX_EPOCHS {
            self.is_full = true;
        } else if is_new {
            self.trust.follow(file).map_err(invalid)?;
            self.epochs = epochs;
        }
        Ok(is_new)
    }

    /// Verifies an evidence file, and returns whether it proves anything new.
    pub(crate) fn accuse(&mut self, file: &[u8]) -> Result<bool> {
        let evidence = Evidence::parse(file).map_err(|error| {
            let next = "send an evidence file unchanged";
            Problem::malformed("the evidence", error, next)
        })?;
        let verdict = evidence.verify(&self.trust);
        let verdict = verdict.map_err(|error| unproven("the evidence", &error))?;
        let is_new = self.is_news(&verdict);
        if is_new && self.proven.len() == MAX_EVIDENCE_FILES {
            self.is_full = true;
        } else if is_new {
            self.proven.push((evidence, verdict));
        }
        Ok(is_new)
    }

    /// Checks that a quorum of one of the provider's epochs signed a checkpoint, and removes the
    /// signature lines of other keys, with which a sender could pad it.
    pub(crate) fn certified(&self, mut note: SignedNote) -> Result<SignedNote> {
        let membership = self.trust.certifier(&note);
        let policy = Policy::of(membership.map_err(|error| unproven("the checkpoint", &error))?);
        let (log, checkpoint) = (LogKey::derive(policy.origin()), &note.checkpoint);
        note.signatures.retain(|line| {
            let cosignature = line.bytes.as_slice().try_into().ok();
            let signed = (policy.claimed(line)).zip(cosignature.and_then(Cosignature::from_bytes));
            signed.is_some_and(|(key, it)| it.verify(key.public_key(), checkpoint).is_ok())
                || log.verifies(line, checkpoint)
        });
        Ok(note)
    }

    pub(crate) fn first(&self) -> &Membership {
        &self.first
    }

    pub(crate) fn newest(&self) -> &Membership {
        self.trust.newest()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.is_full
    }

    pub(crate) fn file(&self, number: usize) -> Option<String> {
        self.proven.get(number).map(|(file, _)| file.to_text())
    }

    pub(crate) fn verdicts(&self) -> impl Iterator<Item = &Verdict> {
        self.proven.iter().map(|(_, verdict)| verdict)
    }

    pub(crate) fn fork(&self) -> Option<&Verdict> {
        self.verdicts().find(|verdict| is_fork(verdict))
    }

    /// The number of convicted keys, including those that were replaced.
    pub(crate) fn convictions(&self) -> usize {
        let culprits = self.verdicts().flat_map(|verdict| &verdict.culprits);
        culprits.map(|it| it.key).collect::<BTreeSet<_>>().len()
    }

    /// The first epoch that had more than f convicted members at once.
    pub(crate) fn overrun(&self) -> Option<&Membership> {
        self.proven.first()?;
        let policies = self.epochs.policies().iter();
        let mut memberships = policies.filter_map(|it| self.trust.membership(it.origin()));
        memberships.find(|membership| self.faulty(membership).len() > membership.f())
    }

    /// A key is faulty from the epoch of its offense on. A double vote may name an epoch that is not
    /// known here, so the newest known one stands for all later ones.
    fn faulty(&self, membership: &Membership) -> BTreeSet<PublicKey> {
        let is_newest = membership.epoch() == self.newest().epoch();
        let verdicts = self.verdicts();
        let so_far = verdicts.filter(|it| is_newest || it.epoch <= membership.epoch());
        let culprits = so_far.flat_map(|verdict| &verdict.culprits);
        let members = culprits.filter(|culprit| culprit.is_in(membership));
        members.map(|culprit| culprit.key).collect()
    }

    fn is_news(&self, verdict: &Verdict) -> bool {
        if is_fork(verdict) {
            return self.fork().is_none();
        }
        verdict.culprits.iter().any(|culprit| {
            let mut earlier = self.verdicts().filter(|it| it.epoch <= verdict.epoch);
            !earlier.any(|it| it.culprits.contains(culprit))
        })
    }
}

impl From<Conduct> for Stored {
    fn from(conduct: Conduct) -> Self {
        Self {
            membership: conduct.first.to_text(),
            epochs: conduct.epochs.as_text().to_owned(),
            evidence: conduct.proven.iter().map(|it| it.0.to_text()).collect(),
            full: conduct.is_full,
        }
    }
}

impl TryFrom<Stored> for Conduct {
    type Error = Problem;

    fn try_from(stored: Stored) -> Result<Self> {
        let first = Membership::parse(&stored.membership)
            .map_err(|error| Problem::malformed("a membership", error, "use another snapshot"))?;
        let mut conduct = Self::new(first);
        conduct.follow(&stored.epochs)?;
        for file in &stored.evidence {
            conduct.accuse(file.as_bytes())?;
        }
        conduct.is_full = stored.full;
        Ok(conduct)
    }
}

fn is_fork(verdict: &Verdict) -> bool {
    matches!(verdict.offense, Offense::Fork { .. })
}

fn unproven(what: &str, error: &VerifyError) -> Problem {
    let next = match error {
        VerifyError::Untrusted { .. } => {
            "if that is a later epoch of this provider, POST its proofs to /providers/ID/epochs first"
        }
        _ => "get an unaltered copy",
    };
    Problem::unproven(what, error, next)
}
