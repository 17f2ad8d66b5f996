//! Derives Events from the changes between one status and the next.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::conditions::quorum_available::is_brief_silence;
use super::conditions::{
    BEHAVIOR_CURRENT, FIELDS_CURRENT, GATEWAY_CHOSEN, RECONCILING, REPLAYS_ISOLATED,
    SIDECARS_CURRENT, STALLED,
};
use super::{PruningReason, Reason};
use crate::action::Note;
use crate::crd::Status;
use crate::crd::reason::RelayReason;
use crate::crd::status::{Member, MemberState};

/// An Event holds at most 1 kB of message.
const MAX_MESSAGE: usize = 1000;

/// The reasons whose Events are never warnings.
const CALM: &[Reason] = &[
    Reason::Starting,
    Reason::ReplicaStarting,
    Reason::WaitingForMembers,
    Reason::WaitingForSecret,
    Reason::UpgradePending,
    Reason::Replaying,
    Reason::UpToDate,
    Reason::Paused,
    Reason::Stopped,
    Reason::Enrolling,
    Reason::WaitingForReplica,
    Reason::ImageNotPinned,
    Reason::Adopting,
    Reason::Releasing,
    Reason::Released,
];

const CALM_PRUNING: &[PruningReason] = &[
    PruningReason::HistoryKept,
    PruningReason::NoSnapshots,
    PruningReason::PruningPending,
];

/// Returns an Event for each notable change of a condition, each new conviction, and each new step
/// of a rollout.
pub fn notes(old: &Status, new: &Status) -> Vec<Note> {
    let mut notes: Vec<Note> = Vec::new();
    // Other conditions may repeat the message of `Stalled`. Publish it once, for `Stalled`.
    let stalled = new.condition(STALLED);
    let others = new.conditions.iter().filter(|it| {
        it.type_ != RECONCILING && stalled.is_none_or(|stalled| stalled.message != it.message)
    });
    let mut told: Vec<&str> = Vec::new();
    for condition in stalled.into_iter().chain(others) {
        if is_notable(old, new, condition) && !told.contains(&condition.message.as_str()) {
            told.push(&condition.message);
            notes.push(note(old, new, condition));
        }
    }
    add_convictions(old, new, &mut notes);
    let turn = new
        .replacing
        .as_ref()
        .filter(|_| old.replacing != new.replacing);
    if let Some(turn) = turn {
        notes.push(Note {
            warning: false,
            reason: "ReplacingReplica".to_owned(),
            action: "Replace",
            message: format!(
                "updating replica {} to revision {}",
                turn.ordinal, turn.revision
            ),
        });
    }
    notes
}

/// Adds an Event for each new conviction, unless the Event for `Degraded` already names it.
fn add_convictions(old: &Status, new: &Status, notes: &mut Vec<Note>) {
    let is_convicted = |it: &&Member| it.state == MemberState::Convicted;
    for member in new.members.iter().filter(is_convicted) {
        let mut before = old.members.iter().filter(is_convicted);
        let named = format!("replica {} is Convicted", member.ordinal);
        let is_told =
            |it: &Note| Reason::ReplicaConvicted.is(&it.reason) && it.message.contains(&named);
        if !before.any(|it| it.ordinal == member.ordinal) && !notes.iter().any(is_told) {
            notes.push(Note {
                warning: true,
                reason: format!("{:?}", Reason::ReplicaConvicted),
                action: "Observe",
                message: shortened(&format!("{named}: {}", member.message)),
            });
        }
    }
}

fn is_notable(old: &Status, new: &Status, condition: &Condition) -> bool {
    let Some(before) = old.condition(&condition.type_) else {
        return [
            "Ready",
            STALLED,
            REPLAYS_ISOLATED,
            FIELDS_CURRENT,
            SIDECARS_CURRENT,
            BEHAVIOR_CURRENT,
            GATEWAY_CHOSEN,
        ]
        .contains(&condition.type_.as_str());
    };
    let has_other_subject = match condition.type_.as_str() {
        STALLED => before.observed_generation != condition.observed_generation,
        "Degraded" => has_new_unhealthy_member(old, new),
        _ => false,
    };
    before.reason != condition.reason
        || before.status != condition.status
        || is_brief_silence(before) != is_brief_silence(condition)
        || has_other_subject && before.message != condition.message
}

fn has_new_unhealthy_member(old: &Status, new: &Status) -> bool {
    let mut pairs = old.members.iter().zip(&new.members);
    pairs.any(|(old, new)| old.state == MemberState::Active && new.state != MemberState::Active)
}

fn note(old: &Status, new: &Status, condition: &Condition) -> Note {
    let good = match condition.type_.as_str() {
        "Degraded" | STALLED => "False",
        _ => "True",
    };
    // For a missing quorum, the reason of `Ready` decides whether this is a warning.
    let ready = new.condition("Ready");
    let cause = ready.filter(|_| Reason::TooFewReplicas.is(&condition.reason));
    let cause = &cause.unwrap_or(condition).reason;
    // Pods that share a node or zone cause no warning before the service is ready.
    let was_ready = old.condition("Ready").is_some_and(|it| it.status == "True");
    let is_placed = !was_ready && (Reason::SharedNode.is(cause) || Reason::SharedZone.is(cause));
    let is_calm = CALM.iter().any(|it| it.is(cause)) || CALM_PRUNING.iter().any(|it| it.is(cause))
        || RelayReason::RelayStarting.is(cause)
        // Every upgrade to a release with a new behavior version passes through it.
        || condition.type_ == BEHAVIOR_CURRENT;
    let (kind, message) = (&condition.type_, &condition.message);
    Note {
        warning: condition.status != good && !is_placed && !is_calm && !is_brief_silence(condition),
        reason: condition.reason.clone(),
        action: "Observe",
        message: shortened(&format!("{kind}: {message}")),
    }
}

/// Truncates a text to the length of an Event's message.
pub(crate) fn shortened(text: &str) -> String {
    text[..text.floor_char_boundary(MAX_MESSAGE)].to_owned()
}
