//! The condition `Ticket`, whose message is the ticket for the next `spec.exec` or `spec.purge`.

use crate::crd::operation;
use crate::crd::reason::TicketReason;
use crate::crd::switch::SwitchStatus;
use crate::report::{Inputs, Verdict};

/// The condition `Ticket`, unless an attempt is under way.
pub(in crate::report) fn ticket(inputs: &Inputs<'_>) -> Option<Verdict<TicketReason>> {
    let (situation, last) = (inputs.situation, inputs.switching.attempt.as_ref());
    let current = situation.pinned.configuration.as_ref()?;
    let ticket = operation::ticket(&situation.observed.service, current, last);
    (!last.is_some_and(SwitchStatus::is_active)).then(|| Verdict::yes(TicketReason::Issued, ticket))
}
