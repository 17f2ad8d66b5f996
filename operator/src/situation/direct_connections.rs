//! The connections to other services that the app has made with a library that allows them.

use super::Situation;

/// The most destinations that the status keeps.
const MAX_KEPT: usize = 16;

impl Situation<'_> {
    /// Their destinations. A pod forgets them when it is replaced, so the status keeps them until the
    /// serving version has a library that refuses them.
    pub(crate) fn direct_connections(&self) -> Vec<String> {
        let (facts, current) = (self.observed.facts(), self.pinned.configuration.as_ref());
        let library = current.and_then(|it| facts.library(it.app()));
        if library.is_some_and(|it| it.has(byzantine_behavior::Feature::RefusedDirectCalls)) {
            return Vec::new();
        }
        let mut kept = self.observed.status().app.direct_connections;
        for address in facts.direct_connections() {
            if !kept.contains(&address) {
                kept.push(address);
            }
        }
        // Otherwise the replicas' own databases could leave no room for the rest.
        let outbound = &self.observed.service.spec.outbound;
        kept.retain(|it| !outbound.is_own_database(it));
        kept.truncate(MAX_KEPT);
        kept
    }
}
