//! Access to values that tasks share.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Takes a value that is changed whole, so that it can be used even if a task panicked meanwhile.
pub(crate) fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}
