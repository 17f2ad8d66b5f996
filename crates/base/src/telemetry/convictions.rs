//! The replicas that this one holds evidence against, with the files.

use std::sync::Arc;

use byzantine_evidence::{Culprit, Verdict};
use byzantine_proof::Membership;
use byzantine_status::EvidenceStatus;

use crate::config::limits::{EVIDENCE_FILES, REPORTED_EVIDENCE_BYTES};

#[derive(Debug, Default)]
pub(super) struct Convictions(Vec<Conviction>);

#[derive(Debug)]
struct Conviction {
    culprit: Culprit,
    status: EvidenceStatus,
    text: Arc<str>,
}

impl Convictions {
    /// Returns the file's name, unless that key is convicted already or the list is full.
    pub(super) fn add(
        &mut self,
        culprit: Culprit,
        verdict: &Verdict,
        text: &str,
    ) -> Option<String> {
        let known = self.0.iter().any(|it| it.culprit == culprit);
        if known || self.0.len() >= EVIDENCE_FILES {
            return None;
        }
        let (replica, epoch) = (culprit.replica.0, verdict.epoch);
        let name = format!("replica-{replica}-epoch-{epoch}.evidence");
        let mut status = EvidenceStatus::default();
        (status.replica, status.epoch) = (replica, epoch);
        (status.name, status.finding) = (name.clone(), verdict.to_string());
        self.0.push(Conviction {
            culprit,
            status,
            text: text.into(),
        });
        Some(name)
    }

    pub(super) fn follow(&mut self, membership: &Membership) {
        for conviction in &mut self.0 {
            conviction.status.member = conviction.culprit.is_in(membership);
        }
    }

    pub(super) fn list(&self) -> Vec<EvidenceStatus> {
        self.0.iter().map(|it| it.status.clone()).collect()
    }

    /// The list with the files against current members, as far as they fit into a report.
    pub(super) fn report(&self) -> Vec<EvidenceStatus> {
        let mut remaining = REPORTED_EVIDENCE_BYTES;
        let with_lines = |it: &Conviction| {
            let mut status = it.status.clone();
            if status.member && it.text.len() <= remaining {
                remaining -= it.text.len();
                status.lines = it.text.lines().map(str::to_owned).collect();
            }
            status
        };
        self.0.iter().map(with_lines).collect()
    }

    pub(super) fn file(&self, name: &str) -> Option<Arc<str>> {
        let found = self.0.iter().find(|it| it.status.name == name)?;
        Some(Arc::clone(&found.text))
    }
}
