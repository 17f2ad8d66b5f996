//! Adds the writes that the API server refused to a planned status, as `Stalled` with the reason
//! `WriteRefused`.

use std::collections::BTreeSet;

use super::conditions::{Conditions, RECONCILING, STALLED, hold_back_ready};
use super::{Reason, Verdict};
use crate::action::{Action, Statement};
use crate::apply::refusals::{Refusal, Refusals};
use crate::crd::Status;

/// Returns the status to write after a plan has been applied with these `refusals`.
pub(crate) fn after(statement: &Statement, refusals: &Refusals) -> Status {
    let mut status = statement.status.clone();
    let was_refused = status.condition(STALLED);
    let was_refused = was_refused.is_some_and(|it| Reason::WriteRefused.is(&it.reason));
    if refusals.is_empty() && !was_refused {
        return status;
    }
    let before = statement.before.as_ref();
    let before = before.map_or(&[][..], |it| &it.conditions);
    let planned = std::mem::take(&mut status.conditions);
    let mut conditions = Conditions::at(statement.now, status.observed_generation, &planned);
    if refusals.is_empty() {
        // The next reconcile says what else is pending.
        let message = "the API server no longer refuses a write";
        conditions.set(RECONCILING, &Verdict::yes(Reason::RollingOut, message));
    } else {
        let verdict = Verdict::yes(Reason::WriteRefused, message(refusals.all()));
        conditions.set(STALLED, &verdict);
    }
    status.conditions = conditions.done();
    // Restore the planned order of the conditions, so that an unchanged status is not written
    // again.
    status.conditions.rotate_left(1);
    hold_back_ready(&mut status.conditions, before);
    status
}

/// Quotes one refusal for each kind of object, because objects of one kind are usually refused for
/// the same cause.
fn message(refusals: &[Refusal]) -> String {
    let mut kinds = BTreeSet::new();
    let one_of_each = refusals
        .iter()
        .filter(|one| kinds.insert(one.action.kind()));
    let quoted: Vec<String> = one_of_each.map(quote).collect();
    let more = match refusals.len().saturating_sub(quoted.len()) {
        0 => String::new(),
        more => format!("; and {more} more of the same kind"),
    };
    format!(
        "the API server refused {}{more}. Other changes are still applied. Next: fix the cause, or \
         revert the spec",
        quoted.join("; ")
    )
}

fn quote(refusal: &Refusal) -> String {
    let (action, words) = (&refusal.action, &refusal.words);
    let what = match action {
        Action::Apply { uid: None, .. } | Action::Conceal(_) => "to create",
        Action::Apply { .. } => "to update",
        Action::Delete { .. } => "to delete",
    };
    let (kind, name) = (action.kind(), action.name());
    format!("{what} {kind} {name}: {words}")
}
