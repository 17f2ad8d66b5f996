//! Warns when the history of an app without snapshots has become long.

use byzantine_base::config::{App, StateKind};

/// The first warning comes after this many calls, and another each time their number has doubled.
const LONG_HISTORY: u64 = 100_000;

/// Decides when to warn.
pub(super) struct HistoryNotice {
    /// The number of calls at which the next warning is due; `None` for apps with snapshots.
    next: Option<u64>,
}

impl HistoryNotice {
    pub(super) fn new(app: &App) -> Self {
        let replays_all = app.state.kind == StateKind::Memory && app.state.snapshot_path.is_none();
        Self {
            next: replays_all.then_some(LONG_HISTORY),
        }
    }

    /// The service has executed this many calls.
    pub(super) fn note(&mut self, calls: u64) {
        if self.is_due(calls) {
            tracing::warn!(
                "every restart of the app replays all {calls} requests, and the ledger cannot be \
                 pruned; for an app that stores its data in files, a service with `state.type: \
                 Directory` (`byz run --state directory`) has snapshots and short restarts: see \
                 docs/guides/state-and-snapshots.md"
            );
        }
    }

    fn is_due(&mut self, calls: u64) -> bool {
        let due = self.next.is_some_and(|next| calls >= next);
        if due {
            self.next = calls.checked_mul(2);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notice(state: &str) -> HistoryNotice {
        let app = format!("{{address: 'a:1', secret: s, state: {state}}}");
        HistoryNotice::new(&serde_yaml::from_str(&app).unwrap())
    }

    #[test]
    fn warns_at_a_long_history_and_at_each_doubling() {
        let mut memory = notice("{type: Memory}");
        let calls = [99_999, 100_000, 100_001, 199_999, 200_000];
        let due = calls.map(|calls| memory.is_due(calls));
        assert_eq!(due, [false, true, false, false, true]);
    }

    #[test]
    fn apps_that_do_not_replay_everything_get_no_warning() {
        for state in ["{type: Directory}", "{type: None}", "{snapshotPath: /s}"] {
            assert!(!notice(state).is_due(u64::MAX), "{state}");
        }
    }
}
