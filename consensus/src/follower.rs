//! Following the log of others: for a replica that missed sequences, with their bodies or without.

use byzantine_proof::tree::Frontier;

use crate::limits::WINDOW;
use crate::{
    Blob, Certified, CheckpointCertificate, Entries, LedgerState, Members, Rejection, Sequence,
    Settled,
};

/// Gathers entries from the end of a log up to the next certificate.
#[derive(Debug)]
pub struct Follower {
    end: LedgerState,
    /// Proved entries after it, each with the tree at its end; fewer than a window.
    gathered: Vec<(Settled, Frontier)>,
    /// The nearest certificate that was shown above them.
    target: Option<CheckpointCertificate>,
}

impl Follower {
    /// Goes on from where a log ends.
    pub fn new(end: &LedgerState) -> Self {
        Self {
            end: end.clone(),
            gathered: Vec::new(),
            target: None,
        }
    }

    /// The sequence to ask for.
    pub fn next(&self) -> Sequence {
        self.end.sequence.next() + self.gathered.len() as u64
    }

    /// Rule 32: takes entries whose leaves give a certificate's root, and returns what is gathered
    /// once it reaches a certificate. Bodies are not looked at. Entries that do not continue the
    /// log are ignored, and an error changes nothing.
    ///
    /// # Errors
    /// [`Rejection::Supply`] where the entries are not those that were certified, and those of
    /// [`CheckpointCertificate::check`].
    pub fn follow(
        &mut self,
        given: Entries,
        members: &Members,
    ) -> Result<Option<Certified>, Rejection> {
        self.follow_with(given, members, |_| true)
    }

    /// The same up to the first entry with a long body that the replica lacks. `has` sees all that are
    /// proved, so that they are fetched together.
    pub(crate) fn follow_with(
        &mut self,
        mut given: Entries,
        members: &Members,
        mut has: impl FnMut(&Blob) -> bool,
    ) -> Result<Option<Certified>, Rejection> {
        let shown = given.checkpoint.clone();
        // A liar may be alone with the certificate that it showed, so one below that counts too.
        let within = shown.sequence() > self.end.sequence && shown.sequence() < self.next();
        if !within && !given.skip_to(self.next()) {
            return Ok(None);
        }
        if shown.check(members)? >= self.next() + WINDOW {
            return Err(Rejection::Supply);
        }
        let mut proved = if within {
            Vec::new()
        } else {
            self.prove(given).ok_or(Rejection::Supply)?
        };
        let mut lacking = 0;
        proved.retain(|(settled, _)| {
            lacking += settled
                .entry()
                .blobs()
                .iter()
                .filter(|blob| !has(blob))
                .count();
            lacking == 0
        });
        let nearer = self
            .target
            .take()
            .filter(|it| it.sequence() < shown.sequence());
        self.target = nearer.or(Some(shown));
        self.gathered.extend(proved);
        Ok(self.take_certified())
    }

    /// Each entry with the tree after it, if all leaves together give the certified root.
    fn prove(&self, given: Entries) -> Option<Vec<(Settled, Frontier)>> {
        let (mut tree, mut calls) = match self.gathered.last() {
            Some((last, tree)) => (tree.clone(), last.ordinal),
            None => (self.end.frontier.clone(), self.end.ordinal),
        };
        let mut proved = Vec::new();
        for entry in given.entries {
            let settled = Settled::read(entry, calls, &mut tree)?;
            calls = settled.ordinal;
            proved.push((settled, tree.clone()));
        }
        for leaf in given.rest {
            tree.append(leaf);
        }
        let certificate = given.checkpoint.certificate;
        ((tree.size(), tree.root()) == (certificate.size, certificate.root)).then_some(proved)
    }

    fn take_certified(&mut self) -> Option<Certified> {
        let next = self.next();
        let checkpoint = self.target.take_if(|it| it.sequence() < next)?;
        let covered = self
            .gathered
            .drain(..)
            .filter(|(it, _)| it.sequence <= checkpoint.sequence());
        let (sequences, mut trees): (Vec<_>, Vec<_>) = covered.unzip();
        let certified = Certified {
            sequences,
            frontier: trees.pop()?,
            checkpoint,
        };
        self.end = certified.end();
        Some(certified)
    }

    /// The long bodies of what is gathered.
    pub(crate) fn blobs(&self) -> impl Iterator<Item = Blob> {
        self.gathered.iter().flat_map(|(it, _)| it.entry().blobs())
    }
}
