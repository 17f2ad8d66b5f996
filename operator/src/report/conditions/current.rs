//! The conditions `FieldsCurrent` and `SidecarsCurrent`: the steps that an upgraded service still needs.

use byzantine_resource::Problem;

use super::{FIELDS_CURRENT, SIDECARS_CURRENT, amend};
use crate::action::Statement;
use crate::crd::Status;
use crate::crd::reason::CurrentReason;
use crate::report::Verdict;

/// Names the field for each earlier form.
pub(crate) fn add_earlier_forms(statement: &mut Statement, forms: &[Problem]) {
    let places: Vec<_> = forms.iter().map(|it| it.path.as_str()).collect();
    let steps: Vec<_> = forms.iter().map(|it| it.next_step.as_str()).collect();
    let message = format!(
        "fields have replaced {}. Next: {}. That restarts no pod",
        places.join(", "),
        steps.join("; ")
    );
    let verdict = Verdict::no(CurrentReason::EarlierForm, message);
    set(
        statement,
        FIELDS_CURRENT,
        (!forms.is_empty()).then_some(verdict),
    );
}

/// Names the step by which old sidecars are upgraded.
pub(crate) fn add_old_sidecars(statement: &mut Statement, are_old: bool) {
    let message = "the sidecars are older than 0.4.0 and cannot link with those of this release, so \
                   they do not get its image. Next: set spec.sidecar.image to the sidecar of 0.4.0, \
                   wait for the rollout, and then remove that field";
    let verdict = Verdict::no(CurrentReason::OldSidecars, message);
    set(statement, SIDECARS_CURRENT, are_old.then_some(verdict));
}

/// Whether the sidecars were old when this status was written.
pub(crate) fn had_old_sidecars(status: &Status) -> bool {
    status.condition(SIDECARS_CURRENT).is_some()
}

fn set(statement: &mut Statement, kind: &str, verdict: Option<Verdict<CurrentReason>>) {
    match verdict {
        Some(verdict) => amend(statement, kind, &verdict),
        None => statement.status.conditions.retain(|it| it.type_ != kind),
    }
}
