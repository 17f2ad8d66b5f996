//! Explains why apps do not execute requests, from the causes that each sidecar reports about its
//! own app.

use byzantine_status::Cause;

use super::wording::listed;
use super::{Inputs, Reason, Verdict};
use crate::observe::facts::count;
use crate::observe::observed::Observed;

const BLOCKED: &str = "are blocked by a call that has exceeded spec.app.timeout. Next: read the \
    app's log for the cause; the apps are restarted if this lasts";

const ONLY_HTTP2: &str = "speak only HTTP/2. Next: enable HTTP/1.1 in the app, or put a \
    translating proxy in front of it";

/// The next step for a replica that has no ready reader.
pub(super) const READER_STEP: &str = "Next: read the log of the container reader-0; if the app \
    cannot start as a reader, turn the readers off";

/// Whether a replica reports that none of its readers starts. As for its readiness, its own report
/// suffices.
pub(super) fn has_no_reader(observed: &Observed, ordinal: u32) -> bool {
    observed.causes(ordinal).contains(&Cause::NoReader)
}

/// Cause and next step, if the apps in ready pods leave no quorum that executes every request.
pub(super) fn outage(inputs: &Inputs<'_>) -> Option<String> {
    let (situation, quorum) = (inputs.situation, inputs.quorum());
    let observed = situation.observed;
    let claim = observed.facts().claimed(|report| {
        let causes = report.causes();
        let protocol = causes.contains(&Cause::OnlyHttp2).then_some(ONLY_HTTP2);
        protocol.or(causes.contains(&Cause::Blocked).then_some(BLOCKED))
    });
    let is_up =
        |it: &u32| situation.is_remote(*it) || situation.pods.get(it).is_some_and(|it| it.ready);
    let fails = |it: &u32| claim.as_ref().is_some_and(|(_, all)| all.contains(it));
    let working = (0..situation.sizes.replicas).filter(|it| is_up(it) && !fails(it));
    if count(working.clone()) < quorum {
        return claim.as_ref().map(|(cause, failing)| {
            let failing = listed(failing);
            format!(
                "fewer than {quorum} apps can execute requests: those of replicas {failing} {cause}"
            )
        });
    }
    let (lacking, reading): (Vec<_>, Vec<_>) = working.partition(|it| has_no_reader(observed, *it));
    (count(reading.iter()) < quorum).then(|| {
        let lacking = listed(&lacking);
        format!("reads fail, because replicas {lacking} have no ready reader. {READER_STEP}")
    })
}

/// If f+1 replays have stopped at the same write, replaces the message of a `ReplayMismatch` with
/// one that names this write. The message stays if a remedy can keep the write.
pub(super) fn naming_stopped_write(inputs: &Inputs<'_>, verdict: Verdict) -> Verdict {
    let observed = inputs.situation.observed;
    let claim = observed.facts().claimed(|report| {
        let causes = report.causes();
        causes.iter().find_map(Cause::stopped_write)
    });
    let claim = claim.filter(|_| observed.remedy().is_none());
    let Some((request, stopped)) = claim.filter(|_| verdict.reason == Reason::ReplayMismatch)
    else {
        return verdict;
    };
    let quorum = inputs.quorum();
    let condition = if count(stopped.iter()) >= quorum {
        String::new()
    } else if observed.service.spec.is_distributed() {
        format!(", together with the administrators of {quorum} replicas that have stopped there,")
    } else {
        format!(", once {quorum} replicas have stopped there,")
    };
    let message = format!(
        "the replays of replicas {} have stopped at request {request}, an acknowledged write that \
         crashes or hangs the app. Next: correct the app, which loses nothing; or{condition} give \
         up the write with byz void {request} {}",
        listed(&stopped),
        observed.words(),
    );
    Verdict { message, ..verdict }
}
