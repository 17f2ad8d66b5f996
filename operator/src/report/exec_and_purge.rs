//! What the status says about `spec.exec` and `spec.purge`. It never shows a command.

use byzantine_config::Operation;
use byzantine_switch::Attempt;

use super::{Inputs, Reason, Verdict};
use crate::crd::operation::Request;
use crate::crd::switch::{Stage, SwitchStatus};
use crate::situation::Obstacle;

const RENEW: &str = "give it the ticket in the condition Ticket to start another attempt";

/// What `status.change` says once an attempt has switched.
pub(super) fn outcome(attempt: &SwitchStatus) -> &'static str {
    match Operation::of_label(&attempt.version) {
        Some(Operation::Exec) => "Command applied",
        Some(Operation::Purge) => "Purge certified",
        _ => "Switched",
    }
}

/// The prefix of the `Progressing` message during an attempt.
pub(super) fn subject(attempt: &SwitchStatus) -> &'static str {
    match Operation::of_label(&attempt.version) {
        Some(Operation::Exec) => "running spec.exec: ",
        Some(Operation::Purge) => "purging: ",
        _ => "",
    }
}

pub(super) fn is_passed_dry_run(attempt: &SwitchStatus) -> bool {
    attempt.stage == Stage::Refused && attempt.detail == Attempt::DRY_RUN_PASSED
}

/// Condition Progressing after the attempt of a field that is still there has been refused.
pub(super) fn refused(inputs: &Inputs<'_>) -> Option<Verdict> {
    let (request, attempt) = (request(inputs)?, inputs.switching.attempt.as_ref()?);
    let (field, removal) = (request.field(), removal(inputs));
    if !is_passed_dry_run(attempt) {
        let detail = &attempt.detail;
        let message = format!(
            "{field} was refused, and nothing has changed: {detail}. Next: {removal}, or {RENEW}"
        );
        return Some(Verdict::no(Reason::SwitchRefused, message));
    }
    // The user asked for a dry run, so the service is not stalled.
    let reason = if inputs.situation.desired.held_back.app {
        Reason::Paused
    } else {
        Reason::UpToDate
    };
    let message = format!(
        "the dry run of {field} passed, and nothing has changed. Next: {removal}, or {RENEW} \
         without dryRun"
    );
    Some(Verdict::no(reason, message))
}

/// Condition Progressing while the field cannot begin, or keeps a new version from beginning.
pub(super) fn held(inputs: &Inputs<'_>, obstacle: &Obstacle) -> Option<Verdict> {
    let (field, removal) = (request(inputs)?.field(), removal(inputs));
    let (why, next) = match obstacle {
        Obstacle::Ticket => {
            let message = format!(
                "the new app version is held back: the ticket of {field} is used up or wrong. \
                 Next: remove {field} if the version is to start without it, or {RENEW}"
            );
            return Some(Verdict::no(Reason::Stalled, message));
        }
        Obstacle::Terms(hold) => (hold.to_string(), hold.next_step()),
        Obstacle::Distributed => (
            "the members run in several clusters, whose operators coordinate no operation".into(),
            "change the data through requests",
        ),
        Obstacle::Accompanied => (
            "the spec also has another version of the app, and a purge accompanies none".into(),
            "revert that change",
        ),
        Obstacle::Replica(ordinal, why) => (
            format!("replica {ordinal} cannot be purged now: {why}"),
            "follow the advice of `byz status`",
        ),
        Obstacle::LongLabel => (
            "its label and the seal of the app's settings would exceed 63 characters".into(),
            "first switch to a version without spec.app.state.restartAtMost",
        ),
    };
    let message = format!("{field} is held back: {why}. Next: {next}, or {removal}");
    Some(Verdict::no(Reason::Stalled, message))
}

/// Condition Progressing if the spec has a field that does nothing.
pub(super) fn spent(inputs: &Inputs<'_>) -> Option<Verdict> {
    let field = request(inputs)?.field();
    let what = if inputs.switching.is_applied {
        "has taken effect, and does nothing more"
    } else {
        "does nothing, because its ticket is used up or wrong"
    };
    let message =
        format!("all replicas are up to date; {field} {what}. Next: remove it, or {RENEW}");
    Some(Verdict::no(Reason::UpToDate, message))
}

fn request(inputs: &Inputs<'_>) -> Option<Request> {
    Request::of(&inputs.situation.observed.service)
}

/// How to withdraw the operation. If the spec also has a new app version, removing only the field
/// would start that version without the operation.
fn removal(inputs: &Inputs<'_>) -> &'static str {
    if inputs.situation.desired.held_back.app {
        "remove the field and revert the app in one edit"
    } else {
        "remove the field"
    }
}
