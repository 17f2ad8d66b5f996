//! The status of a service that has no pods on purpose: it is stopped, is about to resume on
//! retained volumes, or cannot resume or begin.

use super::conditions::{Conditions, RECONCILING, STALLED};
use super::{Reason, Verdict, name_conflicts};
use crate::crd::Status;
use crate::crd::status::Phase;
use crate::observe::facts::count;
use crate::observe::observed::Observed;
use crate::shared::names;
use crate::shared::object::{Existing, Kind};

/// The value of the annotation on the claims that `byz restore` is filling.
const RESTORING: &str = "restoring";

/// The status while the annotation `byzantine.dev/stopped` stops the service.
pub(crate) fn stopped(observed: &Observed) -> Status {
    let annotation = names::STOPPED_ANNOTATION;
    if let Some(conflict) = unstoppable(observed) {
        return unavailable(observed, &conflict, &conflict);
    }
    let is_restoring = |claim: &Existing| claim.annotation(annotation) == Some(RESTORING);
    let message = match observed.retired_claim() {
        Some(claim) if is_restoring(claim) => format!(
            "byz restore has not finished with the claim {}. Next: wait for it; if it has failed, \
             delete this resource, its claims and its Secret, and restore again",
            claim.name()
        ),
        Some(claim) => format!(
            "the claim {} has the annotation {annotation}, because the service was moved. Next: \
             once the copy is ready, delete this resource and its claims; starting it beside its \
             copy would fork the log",
            claim.name()
        ),
        None if is_recovering(observed) => format!(
            "byz recover has stopped all replicas. Next: wait for it; if it was interrupted, run \
             kubectl byz recover {} again",
            observed.words()
        ),
        None => format!(
            "the annotation {annotation} stops all replicas, as during byz backup. Next: unless a \
             backup is running, start them with kubectl annotate bzs NAME {annotation}-"
        ),
    };
    let ready = Verdict::no(Reason::Stopped, message);
    let waiting = "no changes are applied while the service is stopped";
    let mut status = unavailable(observed, &ready, &Verdict::no(Reason::Paused, waiting));
    status.phase = Some(Phase::Paused);
    status
}

fn is_recovering(observed: &Observed) -> bool {
    let annotations = observed.service.metadata.annotations.as_ref();
    let mark = annotations.and_then(|it| it.get(names::STOPPED_ANNOTATION));
    mark.is_some_and(|it| it.starts_with("byz recover "))
}

/// Names the replicas' `StatefulSet`s that have another owner, and so keep their pods.
fn unstoppable(observed: &Observed) -> Option<Verdict> {
    let name = observed.subject().name();
    let sets = observed.all(Kind::StatefulSet);
    let foreign =
        sets.filter(|it| it.label(names::SERVICE_LABEL) == Some(&name) && !observed.owns(it));
    let foreign: Vec<_> = foreign
        .map(|it| format!("StatefulSet {}", it.name()))
        .collect();
    (!foreign.is_empty()).then(|| name_conflicts::verdict(&foreign))
}

/// The status before the first pod starts on retained volumes.
pub(crate) fn resuming(observed: &Observed) -> Status {
    let message = "the service resumes on the volumes of an earlier resource of this name";
    let ready = Verdict::no(Reason::Starting, message);
    unavailable(observed, &ready, &Verdict::yes(Reason::Starting, message))
}

/// The status of a resource that does not match its retained volumes.
pub(crate) fn cannot_resume(observed: &Observed, why: String) -> Status {
    let verdict = Verdict::no(Reason::CannotResume, why);
    unavailable(observed, &verdict, &verdict)
}

/// The status of a new resource that cannot get a Secret of its own.
pub(crate) fn refused_secret(observed: &Observed, why: String) -> Status {
    let verdict = Verdict::no(Reason::SecretRefused, why);
    unavailable(observed, &verdict, &verdict)
}

fn unavailable(observed: &Observed, ready: &Verdict, progressing: &Verdict) -> Status {
    let mut status = observed.status();
    let mut conditions = Conditions::new(observed, &status);
    conditions.set("Ready", ready);
    conditions.set("Progressing", progressing);
    let cause = Verdict::yes(ready.reason, ready.message.clone());
    match ready.reason {
        Reason::CannotResume | Reason::NameConflict | Reason::SecretRefused => {
            conditions.set(STALLED, &cause);
        }
        // No `Reconciling`: the time for which a service is stopped must not count towards the
        // deadline of its next start.
        Reason::Stopped => {}
        _ => conditions.set(RECONCILING, &cause),
    }
    status.conditions = conditions.done();
    status.observed_generation = observed.service.metadata.generation;
    status.ready_replicas = count(observed.pods().values().filter(|pod| pod.ready));
    status.phase = Some(Phase::Unavailable);
    status
}
