//! The condition `KeysPinned`: whether the replicas have the keys that the membership lists.

use byzantine_proof::Configuration;
use byzantine_status::EnrolmentState;

use crate::report::wording::awaiting_keys;
use crate::report::{Inputs, Reason, Verdict};
use crate::situation::ClaimTrouble;

/// Computes the condition, and names a replica whose keys are missing or wrong.
pub(in crate::report) fn pinned(inputs: &Inputs<'_>) -> Verdict {
    let lost = inputs.claims.troubles.iter();
    let mut lost = lost.filter(|(_, trouble)| {
        matches!(trouble, ClaimTrouble::LedgerLost | ClaimTrouble::VolumeLost)
    });
    if let Some((ordinal, _)) = lost.next() {
        return Verdict::no(Reason::KeyChanged, message_of(inputs, *ordinal));
    }
    if let Some(verdict) = reported(inputs).or_else(|| foreign(inputs)) {
        return verdict;
    }
    let mut members = 0..inputs.situation.sizes.replicas;
    if let Some(guest) = members.find(|it| inputs.situation.is_outside(*it)) {
        return Verdict::no(Reason::WaitingForReplica, message_of(inputs, guest));
    }
    if inputs.is_member() {
        let message = "the keys of all replicas are pinned and unchanged";
        return Verdict::yes(Reason::AllPinned, message);
    }
    let (all, keys) = (
        0..inputs.situation.replicas(),
        &inputs.situation.pinned.keys,
    );
    let missing = all.filter(|it| !keys.contains_key(it));
    Verdict::no(Reason::WaitingForReplica, awaiting_keys(missing))
}

fn message_of(inputs: &Inputs<'_>, ordinal: u32) -> String {
    let mut members = inputs.members.iter();
    let member = members.find(|member| member.ordinal == ordinal);
    let message = member.map_or("", |member| &member.message);
    format!("replica {ordinal}: {message}")
}

/// Reports the first sidecar that says its own keys are lost or rejected, or its volume is foreign.
fn reported(inputs: &Inputs<'_>) -> Option<Verdict> {
    inputs
        .situation
        .observed
        .reports
        .iter()
        .find_map(|(ordinal, report)| {
            let enrolment = report.enrolment.as_ref()?;
            let reason = match enrolment.state {
                EnrolmentState::KeysLost | EnrolmentState::Refused => Reason::KeyChanged,
                EnrolmentState::ForeignVolume => Reason::ForeignVolume,
                EnrolmentState::Enrolling
                | EnrolmentState::Waiting
                | EnrolmentState::Unreachable => return None,
            };
            let detail = &enrolment.detail;
            Some(Verdict::no(
                reason,
                format!("replica {ordinal} reports: {detail}"),
            ))
        })
}

/// Reports a sidecar that has the membership of another service of the same name.
fn foreign(inputs: &Inputs<'_>) -> Option<Verdict> {
    let current = inputs.situation.pinned.current()?;
    let (mut reports, text) = (inputs.situation.observed.reports.iter(), current.to_text());
    let (ordinal, _) = reports.find(|(_, report)| {
        let own = report.configuration.as_ref();
        let own = own.filter(|it| !it.text.ends_with(&text));
        let own = own.and_then(|it| Configuration::parse(&it.text).ok());
        own.is_some_and(|it| {
            it.membership().epoch() == current.epoch() && it.membership() != current
        })
    })?;
    let message = format!(
        "the volume of replica {ordinal} holds the membership of another service of this name. \
         Next: bind the right volume, or replace the replica"
    );
    Some(Verdict::no(Reason::ForeignVolume, message))
}
