//! What the status says about switches of the app.

use byzantine_resource::CONFIRM_CONVERSION_ANNOTATION;

use super::{Inputs, Reason, Verdict, exec_and_purge, reconfiguration, remote};
use crate::crd::status::SuccessorStatus;
use crate::crd::switch::{Stage, SwitchStatus};
use crate::observe::facts::count;
use crate::shared::names;
use crate::situation::{Hold, Unsealed};

/// The longest cause of a refusal in `status.change`, in characters.
const MAX_SHOWN_CHARS: usize = 160;

const NEEDS_REPLAY: &str = "the new app version is held back: without spec.app.state.snapshotPath, \
    it can get its state only by a replay of every request. Next: set spec.rollout.replay to true, \
    set spec.rollout.app to Rolling if both versions return identical responses and have the same \
    spec.app.connections and spec.outbound.direct, or revert the change";

const OTHER_USER: &str = "the new state type is held back: a Directory app's sidecar runs as the \
    app's user, who does not own the ledger. Next: remove the app's runAsUser, or revert the change";

const WRITABLE_ROOT: &str = "the new state type is held back: the trial would not notice state on \
    the app's writable root file system, which is lost with the pod. Next: set the app's \
    securityContext.readOnlyRootFilesystem to true, or revert the change";

/// The paused configuration for the sidecars. They approve it only after the trial.
pub(super) fn successor(inputs: &Inputs<'_>) -> Option<SuccessorStatus> {
    let switching = &inputs.switching;
    Some(SuccessorStatus {
        text: switching.successor.as_ref()?.to_text(),
        approved: switching.attempt.as_ref()?.stage == Stage::Pausing,
        key_generation: None,
    })
}

/// The last sequence before the pause, while the service is paused.
pub(super) fn paused_at(inputs: &Inputs<'_>) -> Option<u64> {
    let current = inputs.situation.pinned.configuration.as_ref()?;
    current.switch()?;
    inputs.situation.observed.facts().start(current.number())
}

/// The stage in a few words, if a switch is the latest change.
pub(super) fn summary(inputs: &Inputs<'_>) -> Option<String> {
    let hold = inputs.switching.hold.as_ref();
    let attempt = inputs.switching.attempt.as_ref();
    if !attempt.is_some_and(SwitchStatus::is_active) && inputs.succession.next.is_some() {
        return None;
    }
    match hold {
        Some(Hold::Busy | Hold::Unsealed(Unsealed::Removal | Unsealed::NextSecret(_))) => {
            return Some("Waiting to switch".to_owned());
        }
        Some(Hold::Refused) | None => {}
        Some(_) => return Some("Held back".to_owned()),
    }
    let (attempt, current) = attempt.zip(inputs.situation.pinned.configuration.as_ref())?;
    let status = inputs.situation.observed.status();
    let sequence = paused_at(inputs).or(status.app.switch_sequence);
    match (
        attempt.stage,
        sequence.filter(|_| current.switch().is_some()),
    ) {
        (Stage::Preparing | Stage::Testing, _) => Some(format!("Testing on r{}", attempt.trial)),
        (Stage::Pausing | Stage::Loading, Some(sequence)) => Some(format!("Paused at {sequence}")),
        (Stage::Pausing | Stage::Loading, None) => Some("Pausing".to_owned()),
        (Stage::Switched, _) => (current.number() == attempt.configuration + 2)
            .then(|| exec_and_purge::outcome(attempt).to_owned()),
        (Stage::Refused, _) if exec_and_purge::is_passed_dry_run(attempt) => {
            hold.map(|_| "Dry run passed".to_owned())
        }
        (Stage::Refused, _) => hold.map(|_| {
            let cause: String = attempt.detail.chars().take(MAX_SHOWN_CHARS).collect();
            format!("Refused: {cause}")
        }),
    }
}

/// Condition Progressing during an attempt.
pub(super) fn under_way(inputs: &Inputs<'_>) -> Option<Verdict> {
    let attempt = inputs.switching.attempt.as_ref()?;
    let message = match (attempt.stage, &inputs.switching.successor) {
        (Stage::Preparing, _) => {
            "the old version is preparing for a trial of the new one".to_owned()
        }
        (Stage::Testing, _) => format!(
            "replica {} is trying the new version; the others continue to serve requests",
            attempt.trial
        ),
        (Stage::Pausing, Some(next)) if next.switch().is_none() => {
            "no quorum can hand over the same snapshot, so the pause is being ended".to_owned()
        }
        (Stage::Pausing, Some(next)) if attempt.trial >= inputs.situation.sizes.replicas => {
            reconfiguration::ordering(inputs, next)
        }
        (Stage::Pausing, Some(next)) => {
            format!(
                "the trial passed; {}",
                reconfiguration::ordering(inputs, next)
            )
        }
        (Stage::Pausing, None) => "requests wait while the old version takes a snapshot".to_owned(),
        (Stage::Loading, _) => "requests wait while all replicas load the new version".to_owned(),
        (Stage::Switched | Stage::Refused, _) => return None,
    };
    let subject = exec_and_purge::subject(attempt);
    Some(Verdict::yes(
        Reason::Switching,
        format!("{subject}{message}"),
    ))
}

/// Condition Progressing if the spec has another version and no attempt is under way.
pub(super) fn held(inputs: &Inputs<'_>) -> Option<Verdict> {
    Some(match inputs.switching.hold.as_ref()? {
        Hold::Replay => Verdict::no(Reason::Stalled, NEEDS_REPLAY),
        Hold::Settings(hold) => {
            let next = hold.next_step();
            let message = format!("the new app version is held back: {hold}. Next: {next}");
            Verdict::no(Reason::Stalled, message)
        }
        Hold::Connections(addresses) => {
            let message = format!(
                "the new app version is held back: the app has connected to {}, which the new \
                 version's library refuses. Next: {}",
                addresses.join(", "),
                byzantine_switch::IF_CONNECTS
            );
            Verdict::no(Reason::Stalled, message)
        }
        Hold::User => Verdict::no(Reason::Stalled, OTHER_USER),
        Hold::WritableRoot => Verdict::no(Reason::Stalled, WRITABLE_ROOT),
        Hold::Unsealed(why) => unsealed(inputs, *why),
        Hold::Distributed => Verdict::no(Reason::Stalled, remote::NO_SWITCH),
        Hold::Blocker(blocker) => reconfiguration::blocked("switching the app", blocker),
        Hold::Busy => Verdict::yes(
            Reason::WaitingForCatchUp,
            "the app will be switched once all replicas are ready and caught up. Next: if this \
             persists, see status.members",
        ),
        Hold::Operation(obstacle) => exec_and_purge::held(inputs, obstacle)?,
        Hold::Refused => exec_and_purge::refused(inputs).or_else(|| {
            let detail = &inputs.switching.attempt.as_ref()?.detail;
            let message = format!(
                "the new app version was refused, and the old one serves: {detail}. Next: correct \
                 or revert the app; any change of the spec starts another attempt"
            );
            Some(Verdict::no(Reason::SwitchRefused, message))
        })?,
    })
}

fn unsealed(inputs: &Inputs<'_>, why: Unsealed) -> Verdict {
    match why {
        Unsealed::Removal => Verdict::yes(
            Reason::Switching,
            "the secret will be rotated once the members that are to leave are gone",
        ),
        Unsealed::NextSecret(name) => {
            let secret = names::later_secret(&inputs.situation.subject().name(), name);
            let next = if inputs.situation.is_remote(0) {
                "copy it from the cluster of replica 0"
            } else {
                "if this lasts for more than two minutes, restart the pods"
            };
            let message = format!(
                "the secret will be rotated once all sidecars have the Secret {secret}. Next: {next}"
            );
            Verdict::yes(Reason::WaitingForSecret, message)
        }
        Unsealed::Secret => Verdict::no(
            Reason::Stalled,
            "the new app version is held back: the replicas report different secrets. Next: restore \
             the original Secret, and restart the pods",
        ),
    }
}

/// Asks the user to confirm a conversion to `Directory`, if f+1 replicas report that it is
/// unconfirmed.
pub(super) fn unconfirmed(inputs: &Inputs<'_>) -> Option<Verdict> {
    let situation = inputs.situation;
    let label = situation.pinned.configuration.as_ref()?.app();
    let directories = situation.observed.reports.values();
    let directories = directories.filter_map(|it| it.directory.as_ref());
    let saying = directories.filter(|it| it.unconfirmed_conversion.as_deref() == Some(label));
    let message = format!(
        "all replicas are up to date, but no request is pruned until the conversion to Directory \
         is confirmed. Next: check the app's data, and set the annotation \
         {CONFIRM_CONVERSION_ANNOTATION}={label}"
    );
    (count(saying) > situation.sizes.faults).then(|| Verdict::no(Reason::UpToDate, message))
}
