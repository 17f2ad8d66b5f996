//! Which members are convicted: by an evidence file that verifies, whoever reports it, or by the
//! observations of f+1 sidecars.

use std::collections::BTreeMap;

use byzantine_evidence::{Evidence, Trust};
use byzantine_proof::MAX_MEMBERS;

use crate::situation::Situation;

/// The convicted members by ordinal, each with the grounds.
pub(super) type Convictions = BTreeMap<u32, String>;

/// Finds the convicted members. Evidence is verified against the current membership only, so a
/// conviction does not pass to a replica's replacement.
pub(super) fn convictions(situation: &Situation<'_>) -> Convictions {
    let (observed, mut found) = (situation.observed, Convictions::new());
    let reported = observed.reports.values().any(|it| !it.evidence.is_empty());
    let membership = situation.pinned.current().filter(|_| reported);
    if let Some(trust) = membership.cloned().map(Trust::new) {
        for (holder, report) in &observed.reports {
            let files = report.evidence.iter().filter(|it| !it.lines.is_empty());
            let parsed = files.map(|it| Evidence::parse(it.lines.join("\n").as_bytes()));
            let parsed = parsed.take(MAX_MEMBERS).flatten();
            for verdict in parsed.flat_map(|it| it.verify(&trust)) {
                for culprit in &verdict.culprits {
                    let grounds = format!(
                        "it {}, as the evidence at /.well-known/byzantine/evidence of replica \
                         {holder} proves",
                        verdict.offense
                    );
                    found.entry(culprit.replica.0.into()).or_insert(grounds);
                }
            }
        }
    }
    for ordinal in observed.facts().convicted() {
        let grounds = || "it signed conflicting messages".to_owned();
        found.entry(ordinal).or_insert_with(grounds);
    }
    found
}
