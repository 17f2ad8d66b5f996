//! The reports of a recovery, of which a faulty survivor writes one, and the plan that they give.
//!
//! The input is the reports' bodies, each behind its length in two bytes. They get their checksums
//! here, since anybody can compute one.

use byzantine_config::StateKind;
use byzantine_maintenance::recover::{Plan, Report, Service};
use byzantine_proof::Digest;

use crate::service::chain;

const FIRST_LINE: &[u8] = b"byzantine-recovery-report/1\n";

/// A report has one form. A plan ends with a recovery record, whatever the order of the reports, and
/// a refusal has a next step.
pub(super) fn check(bytes: &[u8]) {
    // As a file, the input lacks its checksum.
    decode(bytes);
    let reports = reports(bytes);
    for state in [StateKind::None, StateKind::Durable] {
        let service = Service::new(&chain(), state);
        match Plan::decide(&service, reports.clone()) {
            Ok(plan) => {
                assert!(plan.chain().current().recovery().is_some());
                assert!(plan.to_string().ends_with(&plan.digest().to_string()));
                let reversed = Plan::decide(&service, reports.iter().rev().cloned().collect());
                assert_eq!(reversed.ok().map(|it| it.digest()), Some(plan.digest()));
            }
            Err(error) => assert!(error.to_string().contains("next: "), "{error}"),
        }
    }
}

/// Those that can be decoded.
fn reports(mut bytes: &[u8]) -> Vec<Report> {
    let mut reports = Vec::new();
    while let Some((length, rest)) = bytes.split_first_chunk::<2>() {
        let (body, rest) = rest.split_at(rest.len().min(u16::from_le_bytes(*length).into()));
        reports.extend(decode(
            &[FIRST_LINE, Digest::of(body).as_bytes(), body].concat(),
        ));
        bytes = rest;
    }
    reports
}

fn decode(file: &[u8]) -> Option<Report> {
    let report = Report::decode(file).ok()?;
    assert_eq!(report.encode(), file);
    Some(report)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After a change of the format, the search would else stop at the decoder unnoticed.
    #[test]
    fn a_kept_input_gets_as_far_as_a_plan_that_carries_a_batch() {
        let reports = reports(include_bytes!("../../corpora/recovery/a-carried-batch"));
        assert_eq!(reports.len(), 4);
        let plan = Plan::decide(&Service::new(&chain(), StateKind::Durable), reports).unwrap();
        assert!(plan.to_string().contains("ordered again: 1."), "{plan}");
        assert!(!plan.may_lose(), "{plan}");
    }
}
