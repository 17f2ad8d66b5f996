//! What the status says about reconfigurations. The enrolment server passes `status.configuration`
//! on to the sidecars.

use byzantine_proof::{Configuration, SuccessionError};
use byzantine_resource::Schedule;
use byzantine_status::Status as Report;

use super::wording::{self, named};
use super::{Inputs, Reason, Verdict, losses, remote};
use crate::crd::status::{ConfigurationStatus, SuccessorStatus};
use crate::shared::quotation::quoted;
use crate::situation::{Blocker, Intent};

/// Seconds that replicas have to connect again after a reconfiguration.
const RECONNECTION: i64 = 10;

/// The current configuration, and what the sidecars are asked to do. The `pause` of a switch
/// takes precedence over any other successor.
pub(super) fn configuration(
    inputs: &Inputs<'_>,
    pause: Option<SuccessorStatus>,
) -> Option<ConfigurationStatus> {
    let (situation, succession) = (inputs.situation, &inputs.succession);
    let current = situation.pinned.configuration.as_ref()?;
    let successor = succession.next.as_ref().and_then(|(intent, next)| {
        Some(SuccessorStatus {
            text: next.as_ref().ok()?.to_text(),
            approved: true,
            key_generation: match intent {
                Intent::Rotate(generation) => Some(*generation),
                _ => None,
            },
        })
    });
    let withheld = || {
        Some(SuccessorStatus {
            text: situation.withheld_adoption(inputs.course)?.to_text(),
            approved: false,
            key_generation: None,
        })
    };
    Some(ConfigurationStatus {
        number: current.number(),
        since: since(inputs, current),
        text: current.to_text(),
        successor: pause.or(successor).or_else(withheld),
        awaited_keys: succession.awaited_keys.clone(),
        awaited_next_keys: succession.awaited_next_keys.clone(),
        leaving: situation.leaving.iter().copied().collect(),
    })
}

fn since(inputs: &Inputs<'_>, current: &Configuration) -> i64 {
    let observed = inputs.situation.observed;
    let known = observed.status().configuration;
    let known = known.filter(|it| it.number == current.number());
    known.map_or(observed.now, |it| it.since)
}

/// Whether a reconfiguration has just taken effect. Replicas reconnect for each configuration, so
/// links may be missing briefly.
pub(super) fn is_reconnecting(inputs: &Inputs<'_>) -> bool {
    let observed = inputs.situation.observed;
    let Some(current) = &inputs.situation.pinned.configuration else {
        return false;
    };
    let is_expected =
        observed.status().successor().is_some() || inputs.situation.has_earlier_behavior();
    let has_moved = |report: &Report| {
        let own = report.configuration.as_ref();
        own.is_some_and(|own| own.number > current.number())
    };
    let is_moving = |report: &&Report| {
        let mut successor = report.configuration.iter().flat_map(|own| &own.successor);
        let adopts = report
            .behavior_adoption
            .is_some_and(|own| own.delay.is_brief());
        has_moved(report) || adopts || successor.any(|next| next.approves)
    };
    // The first replica to move is believed only if enough others are about to.
    let is_ending = is_expected
        && observed.reports.values().any(has_moved)
        && observed.facts().reports.is_said(is_moving);
    is_ending || current.number() > 0 && observed.now - since(inputs, current) < RECONNECTION
}

/// The change that is under way, or the result of the last one, in a few words.
pub(super) fn summary(inputs: &Inputs<'_>) -> String {
    let current = inputs.situation.pinned.configuration.as_ref();
    let Some((intent, next)) = &inputs.succession.next else {
        return current.map_or_default(reached);
    };
    match (intent, next) {
        _ if losses::quorum(inputs.situation).is_some() => "Held back".to_owned(),
        (_, Err(Blocker::Keys(missing))) => format!("Waiting for keys of {}", named(missing)),
        (_, Err(_)) => "Held back".to_owned(),
        _ if remote::approvals(inputs.situation).is_some() => "Waiting for approvals".to_owned(),
        (Intent::Replace(ordinal), _) => format!("r{ordinal} is catching up"),
        (Intent::Resize(sizes), _) => format!("Resizing to {} replicas", sizes.replicas),
        (Intent::Rotate(_), _) => "Rotating keys".to_owned(),
        (Intent::Http, _) => "Changing HTTP settings".to_owned(),
        (Intent::Schedules, _) => "Changing schedules".to_owned(),
        (Intent::Outcalls, _) => "Changing outcalls".to_owned(),
    }
}

fn reached(current: &Configuration) -> String {
    match (current.number(), current.membership().epoch()) {
        (0, _) => String::new(),
        (number, epoch) if number == epoch => format!("Epoch {epoch}"),
        (number, epoch) => format!("Epoch {epoch}, configuration {number}"),
    }
}

/// Condition Progressing, if the spec differs from the configuration.
pub(super) fn progressing(inputs: &Inputs<'_>) -> Option<Verdict> {
    let (intent, next) = inputs.succession.next.as_ref()?;
    let what = match intent {
        Intent::Replace(ordinal) => format!("replacing replica {ordinal}"),
        Intent::Resize(sizes) => format!(
            "changing to {} replicas, faultTolerance {} and replyQuorum {}",
            sizes.replicas, sizes.faults, sizes.reply_quorum
        ),
        Intent::Rotate(_) => "rotating the keys".to_owned(),
        Intent::Http => "changing spec.http".to_owned(),
        Intent::Schedules => "changing spec.schedules".to_owned(),
        Intent::Outcalls => "changing spec.outbound".to_owned(),
    };
    Some(match next {
        Ok(next) => {
            let message = format!("{what}: {}", ordering(inputs, next));
            let message = match surprising_schedule(inputs) {
                Some(warning) if matches!(intent, Intent::Schedules) => {
                    format!("{message}. Warning: {warning}")
                }
                _ => message,
            };
            Verdict::yes(Reason::Reconfiguring, message)
        }
        Err(blocker) => blocked(&what, blocker),
    })
}

/// The warning about the first schedule whose meaning may surprise.
fn surprising_schedule(inputs: &Inputs<'_>) -> Option<String> {
    let schedules = &inputs.situation.observed.service.spec.schedules;
    let warning = schedules.iter().find_map(Schedule::warning)?;
    Some(wording::one_line(&warning))
}

/// Describes the wait for the members to order `next`, and quotes the first member that reports why
/// it does not approve.
pub(super) fn ordering(inputs: &Inputs<'_>, next: &Configuration) -> String {
    let reports = inputs.situation.observed.reports.iter();
    let mut details = reports.filter_map(|(ordinal, report)| {
        let own = report.configuration.as_ref().filter(|it| it.member)?;
        let successor = own.successor.as_ref()?;
        let waits = successor.number == next.number() && !successor.approves;
        waits.then(|| format!(". Replica {ordinal} reports: {}", quoted(&successor.detail)))
    });
    let (number, detail) = (next.number(), details.next().unwrap_or_default());
    if let Some(approvals) = remote::approvals(inputs.situation) {
        let digest = next.digest();
        return format!(
            "configuration {number} ({digest}) is not ordered yet: {approvals}{detail}"
        );
    }
    format!("waiting for the members to order configuration {number}{detail}")
}

/// The condition `Progressing` for a change that `blocker` holds up.
pub(super) fn blocked(what: &str, blocker: &Blocker) -> Verdict {
    let waits = |why: &str| Verdict::yes(Reason::Reconfiguring, format!("{what}: {why}"));
    let stalled = |why: &str| Verdict::no(Reason::Stalled, format!("{what} is held back: {why}"));
    match blocker {
        Blocker::OldSidecars => stalled(
            "the sidecars are older than 0.4.0. Next: upgrade the sidecar image, or revert the change",
        ),
        Blocker::Unknown => stalled(
            "fewer than f+1 sidecars report the current configuration. Next: check status.members \
             and restore the unhealthy replicas",
        ),
        Blocker::Invalid(SuccessionError::OutcallsUnsupported { needed }) => waits(&format!(
            "waiting for the replicas to adopt behavior version {needed} or later. Next: if this \
             persists, see the BehaviorCurrent condition"
        )),
        Blocker::Invalid(error) => stalled(&format!("{error}. Next: correct the spec")),
        Blocker::Paused => Verdict::no(
            Reason::Paused,
            format!("{what} is suspended by spec.paused. Next: set it to false to resume"),
        ),
        Blocker::Switching => waits("waiting for the switch of the app to end"),
        Blocker::Leaving => waits("waiting for the volumes of removed replicas to be deleted"),
        Blocker::Keys(missing) => waits(&format!(
            "waiting for the new keys of {}. Next: if this persists, see status.members",
            named(missing)
        )),
    }
}
