//! The condition `RepliesAgree`: whether the apps of all replicas give the same responses.

use crate::report::{Inputs, Reason, Verdict, app_failures, replay, wording};
use crate::shared::quotation::quoted;

/// Computes the condition.
pub(in crate::report) fn replies_agree(inputs: &Inputs<'_>) -> Verdict {
    let facts = inputs.situation.observed.facts();
    if let Some(request) = facts.unsettled().map(quoted) {
        let message = format!(
            "no quorum agreed on the response to {request}. Next: run byz doctor on the app to \
             find the nondeterminism"
        );
        return Verdict::no(Reason::NoQuorumAnswer, message);
    }
    if let Some(mismatch) = replay::mismatch(inputs) {
        return app_failures::naming_stopped_write(inputs, mismatch);
    }
    let diverged = facts.diverged();
    if diverged.is_empty() && facts.has_outvoted() {
        let message = "the app is not deterministic: correct replicas returned different \
             responses, and clients received those of a quorum. Next: run byz status -n NAMESPACE \
             NAME to see the pages";
        return Verdict::no(Reason::Diverged, message);
    }
    if diverged.is_empty() {
        let agree = "no response differed from the certified one";
        let differences = replay::differences(inputs);
        return differences.unwrap_or_else(|| Verdict::yes(Reason::NoDivergence, agree));
    }
    let message = format!(
        "replicas {} returned responses that differ from the certified ones; clients received the \
         certified responses. Next: run byz status -n NAMESPACE NAME to see the differences",
        wording::listed(&diverged)
    );
    Verdict::no(Reason::Diverged, message)
}
