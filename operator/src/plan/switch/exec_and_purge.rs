//! Checks whether the operation in `spec.exec` or `spec.purge` may begin.

use byzantine_config::Operation;
use byzantine_switch::Terms;

use crate::crd::operation::{self, Request};
use crate::situation::{Obstacle, Situation};

impl Situation<'_> {
    /// Whether the request has the current ticket.
    pub(super) fn is_due(&self, request: &Request) -> bool {
        let (service, last) = (&self.observed.service, self.observed.status().app.switch);
        let current = self.pinned.configuration.as_ref();
        current.is_some_and(|it| request.has_ticket(&operation::ticket(service, it, last.as_ref())))
    }

    /// The terms of the switch that the spec asks for.
    pub(super) fn terms(&self, request: Option<&Request>) -> Terms {
        let (terms, spec) = (self.desired.settings.terms, &self.observed.service.spec);
        request.map_or(terms, |it| {
            let terms = terms.for_operation(it.operation(), spec);
            terms.dry_run(it.is_dry_run)
        })
    }

    pub(super) fn obstacle(&self, request: &Request) -> Option<Obstacle> {
        if !self.is_due(request) {
            return Some(Obstacle::Ticket);
        }
        if self.observed.service.spec.is_distributed() {
            return Some(Obstacle::Distributed);
        }
        if let Err(hold) = self.terms(Some(request)).handover() {
            return Some(Obstacle::Terms(hold));
        }
        let is_accompanied = request.operation() == Operation::Purge && self.desired.held_back.app;
        is_accompanied.then_some(Obstacle::Accompanied)
    }
}
