//! What replays contribute to the conditions Degraded and `RepliesAgree`.
//!
//! Only a replica's own sidecar sees its replay, so each report counts for that replica alone.

use super::wording::listed;
use super::{Inputs, Reason, Verdict, members};
use crate::crd::status::{Member, MemberState};
use crate::observe::pod::Trouble;
use crate::shared::quotation::quoted;

/// The reason for Degraded, if a replay explains the state of one of these members.
pub(super) fn reason(inputs: &Inputs<'_>, members: &[&Member]) -> Option<Reason> {
    members.iter().find_map(|member| {
        let pod = inputs.situation.pods.get(&member.ordinal)?;
        match (member.state, pod.trouble.as_ref()?) {
            (MemberState::Diverged, Trouble::ReplayMismatch { .. }) => Some(Reason::ReplayMismatch),
            (MemberState::Rebuilding, Trouble::Replaying { .. }) => Some(Reason::Replaying),
            _ => None,
        }
    })
}

/// `RepliesAgree`, if a mismatch has stopped a replay.
pub(super) fn mismatch(inputs: &Inputs<'_>) -> Option<Verdict> {
    inputs.situation.pods.iter().find_map(|(ordinal, pod)| {
        let trouble = pod.trouble.as_ref()?;
        matches!(trouble, Trouble::ReplayMismatch { .. }).then(|| {
            let message = format!(
                "replica {ordinal}: {}",
                members::described(inputs.situation, *ordinal, trouble)
            );
            Verdict::no(Reason::ReplayMismatch, message)
        })
    })
}

/// `RepliesAgree`, if a replay continued after differences.
pub(super) fn differences(inputs: &Inputs<'_>) -> Option<Verdict> {
    let reports = inputs.situation.observed.reports.iter();
    let differing: Vec<_> = reports
        .filter_map(|(ordinal, report)| Some((ordinal, report.app.replay_differences.as_ref()?)))
        .collect();
    let (ordinal, differences) = differing.first()?;
    // The count is left to /status, since it changes throughout a replay.
    let message = format!(
        "the latest replay of replicas {} gave responses that differ from the certified ones, so \
         their state may differ too. Replica {ordinal} reports: {}. Next: restore the app version \
         that gave the responses, or run byz doctor on the app",
        listed(differing.iter().map(|(it, _)| it)),
        quoted(&differences.first)
    );
    Some(Verdict::no(Reason::ReplayDiffers, message))
}
