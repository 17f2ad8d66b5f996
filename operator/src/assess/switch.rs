//! What the status says about switches of the app.

use super::{Assessment, Reason, Verdict, reconfiguration};
use crate::crd::status::SuccessorStatus;
use crate::crd::switch::{Stage, SwitchStatus};
use crate::situation::Hold;

/// The longest cause of a refusal in `status.change`, in characters.
const MAX_SHOWN_CHARS: usize = 160;

const NEEDS_REPLAY: &str = "the new app version is held back: without spec.app.state.snapshotPath, \
    it can get its state only by a replay of every request. Next: set spec.rollout.replay to true, \
    set spec.rollout.app to Rolling if both versions return identical responses, or revert the change";

/// The paused configuration for the sidecars. They approve it only after the trial.
pub(super) fn successor(assessment: &Assessment<'_>) -> Option<SuccessorStatus> {
    let switching = &assessment.switching;
    Some(SuccessorStatus {
        text: switching.successor.as_ref()?.to_text(),
        approved: switching.attempt.as_ref()?.stage == Stage::Pausing,
        key_generation: None,
    })
}

/// The last sequence before the pause, while the service is paused.
pub(super) fn paused_at(assessment: &Assessment<'_>) -> Option<u64> {
    let current = assessment.situation.pinned.configuration.as_ref()?;
    current.switch()?;
    assessment
        .situation
        .observed
        .facts()
        .start(current.number())
}

/// The stage in a few words, if a switch is the latest change.
pub(super) fn summary(assessment: &Assessment<'_>) -> Option<String> {
    let hold = assessment.switching.hold.as_ref();
    let attempt = assessment.switching.attempt.as_ref();
    if !attempt.is_some_and(SwitchStatus::is_active) && assessment.succession.next.is_some() {
        return None;
    }
    match hold {
        Some(Hold::Busy) => return Some("Waiting to switch".to_owned()),
        Some(Hold::Replay | Hold::Distributed | Hold::Blocker(_)) => {
            return Some("Held back".to_owned());
        }
        Some(Hold::Refused) | None => {}
    }
    let (attempt, current) = attempt.zip(assessment.situation.pinned.configuration.as_ref())?;
    let status = assessment.situation.observed.status();
    let sequence = paused_at(assessment).or(status.app.switch_sequence);
    match (
        attempt.stage,
        sequence.filter(|_| current.switch().is_some()),
    ) {
        (Stage::Preparing | Stage::Testing, _) => Some(format!("Testing on r{}", attempt.trial)),
        (Stage::Pausing | Stage::Loading, Some(sequence)) => Some(format!("Paused at {sequence}")),
        (Stage::Pausing | Stage::Loading, None) => Some("Pausing".to_owned()),
        (Stage::Switched, _) => {
            (current.number() == attempt.configuration + 2).then(|| "Switched".to_owned())
        }
        (Stage::Refused, _) => hold.map(|_| {
            let cause: String = attempt.detail.chars().take(MAX_SHOWN_CHARS).collect();
            format!("Refused: {cause}")
        }),
    }
}

/// Condition Progressing during an attempt.
pub(super) fn under_way(assessment: &Assessment<'_>) -> Option<Verdict> {
    let attempt = assessment.switching.attempt.as_ref()?;
    let message = match (attempt.stage, &assessment.switching.successor) {
        (Stage::Preparing, _) => {
            "the old version is preparing for a trial of the new one".to_owned()
        }
        (Stage::Testing, _) => format!(
            "replica {} is trying the new version; the others continue to serve requests",
            attempt.trial
        ),
        (Stage::Pausing, Some(next)) if assessment.situation.sizes.replicas == 1 => {
            reconfiguration::ordering(assessment, next)
        }
        (Stage::Pausing, Some(next)) => {
            format!(
                "the trial passed; {}",
                reconfiguration::ordering(assessment, next)
            )
        }
        (Stage::Pausing, None) => "requests wait while the old version takes a snapshot".to_owned(),
        (Stage::Loading, _) => "requests wait while all replicas load the new version".to_owned(),
        (Stage::Switched | Stage::Refused, _) => return None,
    };
    Some(Verdict::yes(Reason::Switching, message))
}

/// Condition Progressing if the spec has another version and no attempt is under way.
pub(super) fn held(assessment: &Assessment<'_>) -> Option<Verdict> {
    Some(match assessment.switching.hold.as_ref()? {
        Hold::Replay => Verdict::no(Reason::Stalled, NEEDS_REPLAY),
        Hold::Distributed => Verdict::no(Reason::Stalled, super::remote::NO_SWITCH),
        Hold::Blocker(blocker) => reconfiguration::blocked("switching the app", blocker),
        Hold::Busy => Verdict::yes(
            Reason::WaitingForCatchUp,
            "the app will be switched once all replicas are ready and caught up. Next: if this \
             persists, see status.members",
        ),
        Hold::Refused => {
            let detail = &assessment.switching.attempt.as_ref()?.detail;
            let message = format!(
                "the new app version was refused, and the old one serves: {detail}. Next: correct \
                 or revert the app; any change of the spec starts another attempt"
            );
            Verdict::no(Reason::SwitchRefused, message)
        }
    })
}
