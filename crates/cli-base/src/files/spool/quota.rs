//! The temporary space that the requests of one proxy share.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The free bytes. A body may take at most half of them, so large ones leave room for others.
#[derive(Debug, Clone)]
pub struct Quota(Arc<AtomicU64>);

/// The bytes of one body, which are free again when it is dropped.
#[derive(Debug)]
pub(super) struct Charge {
    quota: Quota,
    bytes: u64,
}

impl Quota {
    /// A quota with `bytes` of free space, which all clones share.
    pub fn new(bytes: u64) -> Self {
        Self(Arc::new(AtomicU64::new(bytes)))
    }

    /// For a process that has one request.
    pub fn unlimited() -> Self {
        Self::new(u64::MAX)
    }

    pub(super) fn charge(&self) -> Charge {
        Charge {
            quota: self.clone(),
            bytes: 0,
        }
    }
}

impl Charge {
    /// Whether the body may have this length.
    pub(super) fn grow_to(&mut self, length: u64) -> bool {
        let more = length.saturating_sub(self.bytes);
        let take = |free: u64| free.checked_sub(more).filter(|left| *left >= length);
        let granted = more == 0 || self.quota.0.try_update(Relaxed, Relaxed, take).is_ok();
        if granted {
            self.bytes += more;
        }
        granted
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.quota.0.fetch_add(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_takes_at_most_half_of_the_free_space() {
        let quota = Quota::new(100);
        let (mut first, mut second) = (quota.charge(), quota.charge());
        assert!(first.grow_to(20) && !first.grow_to(51) && first.grow_to(50));
        assert!(!second.grow_to(26) && second.grow_to(25));
        assert!(first.grow_to(50), "what was reserved stays");
        drop((first, second));
        assert_eq!(quota.0.load(Relaxed), 100);
    }
}
