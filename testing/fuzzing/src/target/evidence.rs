//! An evidence file reads back as it is written, and convicts only those whom the vectors convict.

use byzantine_evidence::{Evidence, Offense, Trust};
use byzantine_proof::Membership;

const MEMBERSHIP: &str = include_str!("../../../../crates/evidence/vectors/membership");

pub(super) fn check(bytes: &[u8]) {
    let Ok(evidence) = Evidence::parse(bytes) else {
        return;
    };
    let again = Evidence::parse(evidence.to_text().as_bytes());
    assert_eq!(again.as_ref(), Ok(&evidence));
    let trust = Trust::new(Membership::parse(MEMBERSHIP).expect("the vector is a membership"));
    let Ok(verdict) = evidence.verify(&trust) else {
        return;
    };
    let guilty: &[u8] = match verdict.offense {
        Offense::TwoBatches { .. } => &[0],
        Offense::TwoResults { .. } => &[2],
        Offense::TwoLogs { .. } => &[1, 2],
        _ => &[],
    };
    let mut culprits = verdict.culprits.iter();
    assert!(culprits.all(|it| guilty.contains(&it.replica.0)));
}
