//! A replica that dies at work: no shutdown, no flush, at a moment that does not depend on time.

use std::process;
use std::sync::atomic::{AtomicUsize, Ordering};

use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::interposer::{Outbound, Outgoing};
use byzantine_consensus::Frame;

/// COMMITs before the end.
const COMMITS: usize = 100;

/// Aborts the process at the first frame after the last COMMIT.
pub(crate) struct Crash {
    commits: AtomicUsize,
    die: fn(),
}

impl Default for Crash {
    fn default() -> Self {
        Self {
            commits: AtomicUsize::new(0),
            die: || process::abort(),
        }
    }
}

impl Interposer for Crash {
    fn outbound(&self, outbound: &Outbound<'_>) -> Vec<Outgoing> {
        let commits = usize::from(matches!(outbound.frame, Frame::Commit(_)));
        if self.commits.fetch_add(commits, Ordering::Relaxed) >= COMMITS {
            (self.die)();
        }
        outbound.honest()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rewrite::scene;

    static DEATHS: AtomicUsize = AtomicUsize::new(0);

    #[test]
    fn it_dies_once_its_hundredth_commit_is_out() {
        let crash = Crash {
            commits: AtomicUsize::new(0),
            die: || {
                DEATHS.fetch_add(1, Ordering::Relaxed);
            },
        };
        let commit = Frame::Commit(scene::vote().body);
        for _ in 0..COMMITS {
            assert_eq!(scene::sent(&crash, &commit).len(), 3);
        }
        assert_eq!(DEATHS.load(Ordering::Relaxed), 0);
        scene::sent(&crash, &commit);
        assert_eq!(DEATHS.load(Ordering::Relaxed), 1);
    }
}
