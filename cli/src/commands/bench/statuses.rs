//! Counts response statuses, so that a benchmark of an error page does not go unnoticed.

use std::collections::BTreeMap;
use std::fmt;

use http::StatusCode;
use serde::Serialize;

#[derive(Debug, Default, Serialize)]
pub(super) struct Statuses(BTreeMap<u16, u64>);

impl Statuses {
    pub(super) fn count(&mut self, status: StatusCode) {
        *self.0.entry(status.as_u16()).or_default() += 1;
    }

    pub(super) fn has_errors(&self) -> bool {
        self.0.keys().any(|status| *status >= 400)
    }
}

impl fmt::Display for Statuses {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = self.0.iter().map(|(status, n)| format!("{status} ({n})"));
        formatter.write_str(&counts.collect::<Vec<_>>().join(", "))
    }
}
