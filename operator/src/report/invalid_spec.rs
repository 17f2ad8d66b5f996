//! The status of a service whose spec is invalid.

use byzantine_resource::Problem;

use super::Reason;
use super::conditions::{Conditions, STALLED};
use super::verdict::Verdict;
use super::wording::one_line;
use crate::crd::Status;
use crate::crd::status::Phase;
use crate::observe::observed::Observed;

/// Returns the status that lists the spec's first problems. The operator changes none of the
/// service's objects meanwhile.
pub(crate) fn refused(observed: &Observed, problems: &[Problem]) -> Status {
    let mut status = observed.status();
    let listed: Vec<String> = problems.iter().take(3).map(one_line).collect();
    let mut conditions = Conditions::new(observed, &status);
    conditions.set(
        "Ready",
        &Verdict::no(Reason::InvalidSpec, listed.join("; ")),
    );
    let what = "no changes are applied until the spec is valid; see the Ready condition";
    conditions.set("Progressing", &Verdict::no(Reason::Stalled, what));
    conditions.set(
        STALLED,
        &Verdict::yes(Reason::InvalidSpec, listed.join("; ")),
    );
    status.conditions = conditions.done();
    status.observed_generation = observed.service.metadata.generation;
    status.phase = Some(Phase::Unavailable);
    status
}
