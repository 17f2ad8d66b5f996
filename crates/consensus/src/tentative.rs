//! The results of a tentative execution, until the next batch commits.

use crate::Execution;

/// What the app made of a batch that had not committed. The core never sees it, so no message or
/// record can contain it.
#[derive(Debug)]
pub struct Held<T> {
    execution: Execution,
    results: T,
}

impl<T> Held<T> {
    /// Holds the results of what [`World::run_tentatively`](crate::World::run_tentatively) was given.
    pub const fn new(execution: Execution, results: T) -> Self {
        Self { execution, results }
    }

    /// Rule 57: returns the results if `committed`, the next batch from
    /// [`World::run`](crate::World::run), is exactly the one that they belong to.
    pub fn release(self, committed: &Execution) -> Option<T> {
        (self.execution == *committed).then_some(self.results)
    }
}
