//! Condition Progressing: whether the replicas run what the spec asks for.

use super::{Picture, Reason, Verdict};
use crate::render::Volume;
use crate::situation::{HeldBack, Step};

/// Whether a change is coming in, and what keeps it.
pub(super) fn progressing(picture: &Picture<'_>) -> Verdict {
    match &picture.course.step {
        Step::Paused => Verdict::no(
            Reason::Paused,
            "changes to pods are stopped by spec.paused. Next: set it to false to go on",
        ),
        Step::Failed { ordinal, reason } => {
            Verdict::no(Reason::Stalled, failed(picture, *ordinal, reason))
        }
        Step::Overdue(ordinal) => Verdict::no(Reason::Stalled, overdue(picture, *ordinal)),
        Step::Replacing(ordinal) => replacing(picture, *ordinal),
        Step::Waiting(ordinal) => Verdict::yes(Reason::WaitingForCatchUp, waiting(*ordinal)),
        Step::UpToDate if !picture.is_member() => Verdict::yes(
            Reason::Enrolling,
            "the replicas are making themselves known",
        ),
        Step::UpToDate => match held_back(picture) {
            Some(held) => Verdict::no(Reason::Stalled, held),
            None => Verdict::no(
                Reason::UpToDate,
                "every replica runs what the spec asks for",
            ),
        },
    }
}

fn replacing(picture: &Picture<'_>, ordinal: u32) -> Verdict {
    let pod = picture.situation.pods.get(&ordinal);
    let back = pod.is_some_and(|pod| pod.ready && !pod.going);
    let turn = picture.course.replacing.as_ref();
    let new = pod
        .zip(turn)
        .is_some_and(|(pod, turn)| pod.revision == turn.revision);
    if back && new {
        let message = format!("replica {ordinal} is back and catches up with the others");
        return Verdict::yes(Reason::WaitingForCatchUp, message);
    }
    let message = format!("replica {ordinal} is being replaced; the others serve");
    Verdict::yes(Reason::RollingOut, message)
}

fn waiting(ordinal: u32) -> String {
    format!(
        "replica {ordinal} is next, when all others are ready and f+1 of them report each other \
         caught up. Next: bring back those that status.members names"
    )
}

fn failed(picture: &Picture<'_>, ordinal: u32, reason: &str) -> String {
    let back = picture.course.replacing.is_some();
    let now = if back {
        "it is going back to"
    } else {
        "it is back at"
    };
    format!(
        "the rollout stopped at replica {ordinal}: {reason}. The other replicas were not touched, \
         and {now} the revision before. Next: correct the spec; the same one is not tried again \
         unless the annotation byzantine.dev/failed is removed from its ControllerRevision"
    )
}

fn overdue(picture: &Picture<'_>, ordinal: u32) -> String {
    let pod = picture.situation.pods.get(&ordinal);
    let trouble = pod.and_then(|pod| pod.trouble.as_ref());
    let cause = trouble.map_or_else(
        || "it is not back yet, or has not caught up".to_owned(),
        super::members::described,
    );
    format!(
        "replica {ordinal} takes longer than spec.rollout.timeout: {cause}. No other replica is \
         touched. Next: correct the cause, or put the spec back"
    )
}

const APP: &str = "the app's image, command, args, env or files changed, and spec.rollout.app is \
    Switch: all replicas must change at one agreed request, which this version cannot do yet. \
    Choose: set spec.rollout.app to Rolling, if both versions give identical responses to \
    identical requests, or put the old values back";

const HTTP: &str = "spec.http decides what the proofs say, so all replicas must change it at one \
    agreed request, which this version cannot do yet: put the old value back (cors may change at \
    any time), or make a new service";

/// The parts of the spec that replicas do not follow.
fn held_back(picture: &Picture<'_>) -> Option<String> {
    let HeldBack { app, http } = picture.situation.desired.held_back;
    let changes = [app.then(|| APP.to_owned()), http.then(|| HTTP.to_owned())];
    let smaller = picture.claims.larger.as_ref().map(smaller);
    let all: Vec<String> = changes.into_iter().flatten().chain(smaller).collect();
    let listed = all.join(". Also held back: ");
    (!all.is_empty()).then(|| format!("held back: {listed}"))
}

fn smaller((volume, size): &(Volume, String)) -> String {
    let field = match volume {
        Volume::Ledger => "spec.storage.ledger.size",
        Volume::App => "spec.storage.app.size",
    };
    format!("{field} fell, and volumes of {size} cannot shrink: put the old value back")
}
