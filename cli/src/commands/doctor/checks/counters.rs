//! Tells counters and times that start again at a restart point from lost data. All replicas
//! restart after the same request, so they still agree on such a value.
//!
//! The evidence comes from an [aged](crate::commands::doctor::run::instance::Variant::Aged)
//! instance. A value is not data if it returns in that instance, which gets none of the user's
//! earlier requests again. Nor is it data if it is in a header field that changes between two equal
//! reads.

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
    /// `usual` are the changes after a restart point, and `aged` the changes in the aged instance.
    /// `repeated` are the differences between that instance's reads and their repetitions.
    pub(crate) fn new(usual: &[Problem], aged: &[Problem], repeated: &[Problem]) -> Self {
        let names = repeated.iter().filter_map(Problem::header);
        let names = names.filter(|name| !OF_DATA.contains(name));
        let mut counters = Self {
            headers: names.map(str::to_owned).collect(),
            restored: Vec::new(),
        };
        let has = |all: &[Problem], change: &Problem| all.iter().any(|it| it.is_alike(change));
        // The aged instance is evidence only if it has no new changes: a failure hides all others,
        // and a list of changes has a limit.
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

    /// Returns true if the change is only that of a counter or a time.
    pub(crate) fn explain(&self, change: &Problem) -> bool {
        self.is_in_header(change) || self.restored.iter().any(|it| it.is_alike(change))
    }

    pub(crate) fn is_in_header(&self, change: &Problem) -> bool {
        change.header().is_some_and(|it| self.headers.contains(it))
    }

    /// Returns true if some counters can be told from data only in an aged instance.
    pub(crate) const fn need_aging(&self) -> bool {
        !self.restored.is_empty()
    }
}
