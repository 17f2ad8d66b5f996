//! Counts the app's outcalls by upstream and outcome.

use std::collections::BTreeMap;

use byzantine_status::{OutcallCount, OutcallOutcome};

/// The names are those of this sidecar's settings, so their number is limited.
#[derive(Default)]
pub(super) struct Outcalls(BTreeMap<(String, OutcallOutcome), OutcallCount>);

impl Outcalls {
    pub(super) fn add(
        &mut self,
        (upstream, outcome): (&str, OutcallOutcome),
        request: Option<&str>,
        now_ms: u64,
    ) {
        let it = self.0.entry((upstream.to_owned(), outcome)).or_default();
        (it.upstream, it.outcome) = (upstream.to_owned(), outcome.name().to_owned());
        (it.count, it.last_ms) = (it.count + 1, now_ms);
        it.request = request.map(str::to_owned);
    }

    pub(super) fn list(&self) -> Vec<OutcallCount> {
        self.0.values().cloned().collect()
    }
}
