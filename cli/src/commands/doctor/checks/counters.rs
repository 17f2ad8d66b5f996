//! Tells what only starts again at a restart point, such as a request counter or an uptime, from lost
//! data. All replicas restart after the same request, so they still agree on such a value.
//!
//! The evidence comes from an [aged](super::instances::Variant::Aged) instance. A value is no data if
//! it comes back there without any of the user's requests, or if it is in a header field that
//! changes from one read to the same read again.

use std::collections::BTreeSet;

use crate::commands::doctor::problem::Problem;

/// These header fields refer to data or to a login, however often they change.
const OF_DATA: [&str; 4] = ["content-location", "etag", "location", "set-cookie"];

/// What an aged instance has shown.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    /// The names of the header fields that change with each read.
    headers: BTreeSet<String>,
    /// The other changes that the aged instance does not have.
    restored: Vec<Problem>,
}

impl Counters {
    /// `usual` are the changes after a restart point, and `aged` those in the aged instance. `repeated`
    /// are the differences between its reads and their repetitions.
    pub(crate) fn new(usual: &[Problem], aged: &[Problem], repeated: &[Problem]) -> Self {
        let names = repeated.iter().filter_map(Problem::header);
        let names = names.filter(|name| !OF_DATA.contains(name));
        let mut counters = Self {
            headers: names.map(str::to_owned).collect(),
            restored: Vec::new(),
        };
        let has = |all: &[Problem], change: &Problem| all.iter().any(|it| it.is_alike(change));
        // Another status or a failure hides all other changes, and a list of changes has a limit.
        let is_comparable = aged
            .iter()
            .all(|it| it.is_difference() && (has(usual, it) || counters.is_in_header(it)));
        let hides = |change: &Problem| {
            let mut statuses = aged.iter().filter(|it| it.is_status());
            change.is_status() || statuses.any(|it| it.request == change.request)
        };
        let restored = usual.iter().filter(|it| {
            is_comparable && !hides(it) && !has(aged, it) && !counters.is_in_header(it)
        });
        counters.restored = restored.cloned().collect();
        counters
    }

    /// Whether a change is only that of a counter or a time.
    pub(crate) fn explain(&self, change: &Problem) -> bool {
        self.is_in_header(change) || self.restored.iter().any(|it| it.is_alike(change))
    }

    pub(crate) fn is_in_header(&self, change: &Problem) -> bool {
        change.header().is_some_and(|it| self.headers.contains(it))
    }

    /// Whether some of them can be told from data only in an aged instance.
    pub(crate) const fn need_aging(&self) -> bool {
        !self.restored.is_empty()
    }
}
