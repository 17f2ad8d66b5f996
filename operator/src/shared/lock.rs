//! Locks a mutex, and ignores poisoning.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks `value`, even if a task panicked while it held the lock. Use it only for values that a
/// panic cannot leave half updated.
pub(crate) fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}
