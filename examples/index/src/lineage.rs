//! A provider's epochs from the first one on, and the recoveries among them.

use byzantine_evidence::{Evidence, Trust, Verdict, VerifyError};
use byzantine_proof::{
    Checkpoint, Configuration, Digest, EpochError, Epochs, Membership, Policy, Reconfiguration,
};

use crate::problem::{Problem, Result};

/// The end of one proof in an epochs file, and the first line of the next.
const BOUNDARY: &str = "\nc2sp.org/tlog-proof@v1\n";

#[derive(Clone)]
pub(crate) struct Lineage {
    /// Accepts only the recoveries that it has followed.
    epochs: Epochs,
    trust: Trust,
    recoveries: Vec<Recovery>,
}

/// A recovery that was followed.
#[derive(Clone)]
pub(crate) struct Recovery {
    pub(crate) digest: Digest,
    /// The epoch that it ended, and the tree that the next one continues.
    pub(crate) end: Checkpoint,
}

impl Lineage {
    pub(crate) fn new(first: &Membership) -> Self {
        Self {
            epochs: Epochs::new(Policy::of(first)),
            trust: Trust::new(first.clone()),
            recoveries: Vec::new(),
        }
    }

    /// Verifies proofs from the first epoch on, and crosses the recoveries that are accepted.
    pub(crate) fn of(
        first: &Membership,
        file: &str,
        is_accepted: impl Fn(&Digest) -> bool,
    ) -> Result<Self> {
        let mut lineage = Self::new(first);
        let recoveries = proofs(file).filter_map(Recovery::of);
        lineage.recoveries = recoveries.filter(|it| is_accepted(&it.digest)).collect();
        let digests: Vec<_> = lineage.recoveries.iter().map(|it| it.digest).collect();
        for digest in &digests {
            lineage.epochs.accept(*digest);
        }
        lineage.epochs.load(file).map_err(invalid)?;
        let followed = lineage.trust.follow_accepting(file, &digests);
        followed.map_err(invalid).map(|()| lineage)
    }

    /// With the reconfigurations in a file that follow the newest epoch.
    pub(crate) fn extended(&self, file: &str) -> Result<Self> {
        let mut next = self.clone();
        next.epochs.load(file).map_err(invalid)?;
        next.trust.follow(file).map_err(invalid).map(|()| next)
    }

    /// With a file in place of the proofs from its first epoch on, if it has the record of an awaited
    /// recovery. That may have lost the newest epochs, or the lost members may have begun them.
    pub(crate) fn recovered(&self, file: &str, awaited: &[Digest]) -> Result<Option<Self>> {
        let mut records = proofs(file).filter_map(Recovery::of);
        if !records.any(|it| awaited.contains(&it.digest)) {
            return Ok(None);
        }
        let start = proofs(file).find_map(|it| Reconfiguration::parse(it).ok());
        let start = start.and_then(|it| it.ended_origin().ok());
        let before = (self.memberships()).take_while(|it| Some(it.origin()) != start.as_ref());
        let kept: String = proofs(self.as_text()).take(before.count()).collect();
        let is_accepted = |it: &Digest| awaited.contains(it) || self.has_followed(it);
        let first = self.memberships().next().unwrap_or(self.newest());
        let joined = kept + file;
        let next = Self::of(first, &joined, is_accepted)?;
        // Proofs before the one that ends the first epoch are skipped, and must not count.
        Ok((next.as_text() == joined).then_some(next))
    }

    /// A recovery that its administrator has accepted is no fork.
    pub(crate) fn verify(&self, evidence: &Evidence) -> Result<Verdict> {
        let verdict = evidence.verify(&self.trust);
        let verdict = verdict.map_err(|error| unproven("the evidence", &error))?;
        if let Evidence::Fork(fork) = evidence {
            let (one, other) = (&fork.shorter.checkpoint, &fork.longer.checkpoint);
            let parts = |it: &Recovery| it.separates(one, other) || it.separates(other, one);
            if self.recoveries.iter().any(parts) {
                let cause = "an accepted recovery lies between its checkpoints";
                let next = "send evidence from one side of it";
                return Err(Problem::unproven("the evidence", cause, next));
            }
        }
        Ok(verdict)
    }

    /// Whether the provider's log may no longer have this checkpoint.
    pub(crate) fn may_have_lost(&self, checkpoint: &Checkpoint) -> bool {
        self.recoveries.iter().any(|it| it.cuts_off(checkpoint))
    }

    pub(crate) fn has_followed(&self, digest: &Digest) -> bool {
        self.recoveries.iter().any(|it| it.digest == *digest)
    }

    pub(crate) fn recoveries(&self) -> &[Recovery] {
        &self.recoveries
    }

    pub(crate) fn memberships(&self) -> impl Iterator<Item = &Membership> {
        let policies = self.epochs.policies().iter();
        policies.filter_map(|it| self.trust.membership(it.origin()))
    }

    /// The number of epochs.
    pub(crate) fn count(&self) -> usize {
        self.epochs.policies().len()
    }

    pub(crate) fn newest(&self) -> &Membership {
        self.trust.newest()
    }

    pub(crate) fn trust(&self) -> &Trust {
        &self.trust
    }

    /// The epochs file.
    pub(crate) fn as_text(&self) -> &str {
        self.epochs.as_text()
    }
}

impl Recovery {
    /// Only the configuration counts, because the digest covers nothing else of a record.
    fn of(proof: &str) -> Option<Self> {
        let record = Reconfiguration::parse(proof).ok()?;
        let digest = record.recovery_digest()?;
        let configuration = Configuration::parse(record.text()).ok()?;
        let end = configuration.recovery()?.end.clone();
        Some(Self { digest, end })
    }

    fn cuts_off(&self, checkpoint: &Checkpoint) -> bool {
        checkpoint.origin.epoch() <= self.end.origin.epoch() && checkpoint.size > self.end.size
    }

    fn separates(&self, old: &Checkpoint, new: &Checkpoint) -> bool {
        self.cuts_off(old) && new.origin.epoch() > self.end.origin.epoch()
    }
}

pub(crate) fn unproven(what: &str, error: &VerifyError) -> Problem {
    let next = match error {
        VerifyError::Untrusted { .. } => {
            "if that is a later epoch of this provider, POST its proofs to /providers/ID/epochs first"
        }
        _ => "get an unaltered copy",
    };
    Problem::unproven(what, error, next)
}

fn invalid(error: EpochError) -> Problem {
    let next = "send the gateway's /.well-known/byzantine/epoch/E pages, concatenated";
    Problem::unproven("the epochs file", error, next)
}

fn proofs(file: &str) -> impl Iterator<Item = &str> {
    let (ends, mut start) = (file.match_indices(BOUNDARY).map(|(at, _)| at + 1), 0);
    let ends = ends.chain((!file.is_empty()).then_some(file.len()));
    ends.map(move |end| &file[std::mem::replace(&mut start, end)..end])
}
