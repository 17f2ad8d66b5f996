//! Condition Stalled: which writes the API server refuses. It is there only while there are any.

use std::collections::BTreeSet;

use super::conditions::Conditions;
use super::{Reason, Verdict};
use crate::action::{Action, Statement};
use crate::crd::Status;
use crate::refusals::{Refusal, Refusals};

/// The condition's type.
const STALLED: &str = "Stalled";

/// The status after the actions of a plan, of which these were refused.
pub fn after(statement: &Statement, refusals: &Refusals) -> Status {
    let mut status = statement.status.clone();
    let old = std::mem::take(&mut status.conditions);
    let (stalled, others): (Vec<_>, _) = old.into_iter().partition(|one| one.type_ == STALLED);
    status.conditions = others;
    if !refusals.is_empty() {
        let generation = status.observed_generation;
        let mut conditions = Conditions::at(statement.now, generation, &stalled);
        let verdict = Verdict::yes(Reason::WriteRefused, message(refusals.all()));
        conditions.set(STALLED, &verdict);
        status.conditions.extend(conditions.done());
    }
    status
}

/// Quotes one refusal of each kind of object: what befalls one mostly befalls all.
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
