//! A provider's keys in each epoch, and the evidence against them. All of it is verified here, so
//! anybody may supply it. Only a recovery needs the word of the administrator.

use std::collections::BTreeSet;

use byzantine_evidence::{Evidence, Offense, Verdict};
use byzantine_proof::{Cosignature, Digest, LogKey, Membership, Policy, PublicKey, SignedNote};
use http::StatusCode;
use serde::{Deserialize, Serialize};

use crate::limits::{MAX_EPOCHS, MAX_EVIDENCE_FILES, MAX_RECOVERIES};
use crate::lineage::{Lineage, Recovery, unproven};
use crate::problem::{Problem, Result};

#[derive(Clone, Serialize, Deserialize)]
#[serde(into = "Stored", try_from = "Stored")]
pub(crate) struct Conduct {
    first: Membership,
    lineage: Lineage,
    /// Those whose newest epochs a recovery has lost. Evidence against their keys still counts.
    lost: Vec<Lineage>,
    /// The accepted recoveries whose records have not arrived.
    awaited: Vec<Digest>,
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
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    lost: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    awaited: Vec<String>,
}

impl Conduct {
    pub(crate) fn new(first: Membership) -> Self {
        Self {
            lineage: Lineage::new(&first),
            lost: Vec::new(),
            awaited: Vec::new(),
            first,
            proven: Vec::new(),
            is_full: false,
        }
    }

    /// Replaces the awaited recoveries, and returns whether they have changed. One that was followed
    /// never counts again, or its old record could bring back retired keys.
    pub(crate) fn accept(&mut self, digests: &[String]) -> Result<bool> {
        let parse = |text: &String| {
            let next = "send the digest that `byz recover` printed";
            let cause = || format!("`{text}` is not 64 lowercase hexadecimal digits");
            Digest::from_hex(text).ok_or_else(|| Problem::malformed("`accept`", cause(), next))
        };
        let mut awaited = digests.iter().map(parse).collect::<Result<BTreeSet<_>>>()?;
        awaited.retain(|digest| !self.lineages().any(|it| it.has_followed(digest)));
        let room = MAX_RECOVERIES.saturating_sub(self.lost.len());
        if awaited.len() > room {
            let detail = format!("this provider can await {room} recoveries; accept fewer");
            return Err(Problem::new(StatusCode::CONFLICT, detail));
        }
        let before = std::mem::replace(&mut self.awaited, awaited.into_iter().collect());
        Ok(before != self.awaited)
    }

    /// Follows the proofs of an epochs file, and returns whether any was new.
    pub(crate) fn follow(&mut self, file: &str) -> Result<bool> {
        let next = match self.lineage.recovered(file, &self.awaited)? {
            Some(recovered) => recovered,
            None => self.lineage.extended(file)?,
        };
        let is_new = next.newest() != self.newest();
        if next.count() > MAX_EPOCHS {
            self.is_full = true;
        } else if is_new {
            self.awaited.retain(|digest| !next.has_followed(digest));
            let before = std::mem::replace(&mut self.lineage, next);
            if !self.lineage.memberships().any(|it| it == before.newest()) {
                self.lost.push(before);
            }
        }
        Ok(is_new)
    }

    /// Verifies an evidence file, and returns whether it proves anything new.
    pub(crate) fn accuse(&mut self, file: &[u8]) -> Result<bool> {
        let evidence = Evidence::parse(file).map_err(|error| {
            let next = "send an evidence file unchanged";
            Problem::malformed("the evidence", error, next)
        })?;
        let verdict = self.lineage.verify(&evidence).or_else(|problem| {
            let mut lost = self.lost.iter();
            lost.find_map(|it| it.verify(&evidence).ok()).ok_or(problem)
        })?;
        let is_new = self.is_news(&verdict);
        if is_new && self.proven.len() == MAX_EVIDENCE_FILES {
            self.is_full = true;
        } else if is_new {
            self.proven.push((evidence, verdict));
        }
        Ok(is_new)
    }

    /// Checks that a quorum of one of the provider's epochs signed a checkpoint that no recovery may
    /// have lost, and removes the signature lines of other keys, with which a sender could pad it.
    pub(crate) fn certified(&self, mut note: SignedNote) -> Result<SignedNote> {
        let membership = self.lineage.trust().certifier(&note);
        let policy = Policy::of(membership.map_err(|error| unproven("the checkpoint", &error))?);
        let (log, checkpoint) = (LogKey::derive(policy.origin()), &note.checkpoint);
        if self.lineage.may_have_lost(checkpoint) {
            let detail = "an accepted recovery may have lost this checkpoint; call the provider \
                          again, and send the new one";
            return Err(Problem::new(StatusCode::CONFLICT, detail));
        }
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
        self.lineage.newest()
    }

    pub(crate) fn awaited(&self) -> &[Digest] {
        &self.awaited
    }

    pub(crate) fn recoveries(&self) -> &[Recovery] {
        self.lineage.recoveries()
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
        self.lineages().find_map(|lineage| {
            let is_overrun = |it: &&Membership| self.faulty(it, lineage).len() > it.f();
            lineage.memberships().find(is_overrun)
        })
    }

    fn lineages(&self) -> impl Iterator<Item = &Lineage> {
        std::iter::once(&self.lineage).chain(&self.lost)
    }

    /// A key is faulty from the epoch of its offense on. A double vote may name an epoch that is not
    /// known here, so the newest known one stands for all later ones.
    fn faulty(&self, membership: &Membership, lineage: &Lineage) -> BTreeSet<PublicKey> {
        let is_newest = membership.epoch() == lineage.newest().epoch();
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
            epochs: conduct.lineage.as_text().to_owned(),
            evidence: conduct.proven.iter().map(|it| it.0.to_text()).collect(),
            full: conduct.is_full,
            lost: conduct.lost.iter().map(|it| it.as_text().into()).collect(),
            awaited: conduct.awaited.iter().map(ToString::to_string).collect(),
        }
    }
}

impl TryFrom<Stored> for Conduct {
    type Error = Problem;

    fn try_from(stored: Stored) -> Result<Self> {
        let first = Membership::parse(&stored.membership)
            .map_err(|error| Problem::malformed("a membership", error, "use another snapshot"))?;
        // Only the records of accepted recoveries were stored.
        let restore = |file: &String| Lineage::of(&first, file, |_| true);
        let mut conduct = Self {
            lineage: restore(&stored.epochs)?,
            lost: stored.lost.iter().map(restore).collect::<Result<_>>()?,
            ..Self::new(first.clone())
        };
        conduct.accept(&stored.awaited)?;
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
