//! The condition `Restartable`. It is present, and false, only while running pods have the last
//! copies of a `Memory` app's state.

use crate::report::wording::named;
use crate::report::{Reason, Verdict};
use crate::situation::Situation;

pub(in crate::report) fn restartable(situation: &Situation<'_>) -> Option<Verdict> {
    let copies = situation.last_copies();
    (!copies.is_empty()).then(|| {
        let message = format!(
            "a replay differs, so the state of this Memory app is only in the running pods of {}, \
             and no rollout replaces them. Next: do not delete or evict those pods, and do not \
             stop the service; save the data through the app's own requests, then correct the \
             cause that RepliesAgree names",
            named(&copies)
        );
        Verdict::no(Reason::ReplayMismatch, message)
    })
}
