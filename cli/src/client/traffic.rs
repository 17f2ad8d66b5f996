//! Coordinates the attempts of one call that run at the same time.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use tokio::sync::Mutex;

/// What an attempt tells those that run beside it.
pub(super) struct Traffic<'a> {
    /// Set while its response arrives.
    pub(super) receiving: AtomicBool,
    /// Held by the one attempt that stores a long body.
    pub(super) storing: &'a Mutex<()>,
}

impl<'a> Traffic<'a> {
    pub(super) fn new(storing: &'a Mutex<()>) -> Self {
        let receiving = AtomicBool::new(false);
        Self { receiving, storing }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.receiving.load(Relaxed) || self.storing.try_lock().is_err()
    }
}
