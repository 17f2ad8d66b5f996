//! Whether the ledger prunes, why not, and when its volume will be full.

use std::sync::Arc;

use byzantine_base::telemetry::FORECAST_SECONDS;
use byzantine_config::{Config, History, StateKind};
use byzantine_status::{LedgerStatus, NotPruning, PruningObstacle};
use byzantine_store::disk_space::{DiskMonitor, Space};
use byzantine_store::growth::Growth;
use byzantine_store::ledger::Ledger;
use byzantine_store::snapshots::Snapshots;

use crate::driver::Replays;

const SET_BOUNDED: &str = "set spec.storage.ledger.history to Bounded (byz run --history bounded)";

/// A ledger that prunes grows up to its share of the volume and then stops, so its growth says
/// something only once less than this part of the volume is free.
const FREE_WHILE_PRUNING: u64 = 4;

/// Knows what to say about the ledger in one configuration.
pub(crate) struct LedgerReporter {
    /// The obstacle that follows from the settings.
    settled: Option<NotPruning>,
    needs_snapshot: bool,
    disk: Arc<DiskMonitor>,
    growth: Arc<Growth>,
}

impl LedgerReporter {
    /// `replays` is what the driver prunes by.
    pub(crate) fn new(
        config: &Config,
        replays: Replays,
        disk: Arc<DiskMonitor>,
        growth: Arc<Growth>,
    ) -> Self {
        Self {
            settled: settled(config, replays),
            needs_snapshot: replays == Replays::FromSnapshots,
            disk,
            growth,
        }
    }

    /// `is_unconfirmed` says whether a conversion keeps the history.
    pub(super) fn status(
        &self,
        ledger: &Ledger,
        snapshots: &Snapshots,
        is_unconfirmed: bool,
    ) -> LedgerStatus {
        let mut status = LedgerStatus {
            horizon: ledger.horizon().0,
            oldest_provable_size: ledger.oldest_provable_size(),
            not_pruning: (self.inexact_snapshots(snapshots))
                .or_else(|| self.settled.clone())
                .or_else(|| is_unconfirmed.then(awaiting_switch))
                .or_else(|| ledger.archive_error().map(|it| archive_failing(&it)))
                .or_else(|| self.missing_snapshot(ledger, snapshots)),
            growth_bytes_per_day: self.growth.bytes_per_day(),
            ..LedgerStatus::default()
        };
        let mut space = self.disk.recent_space();
        space.free = space.free.saturating_add(ledger.spare());
        status.full_in_seconds = full_in(space, &status);
        status
    }

    /// It keeps bodies whatever the history is, so it comes first.
    fn inexact_snapshots(&self, snapshots: &Snapshots) -> Option<NotPruning> {
        let cause = "a snapshot may lack random numbers that the app has drawn ahead, so a replay \
                     needs every request since this version began";
        let next = "if the app keeps no random numbers and no seeded generator between requests, \
                    set spec.app.state.exactSnapshots (byz run --exact-snapshots); otherwise raise \
                    spec.app.secretGeneration from time to time, since the requests before a \
                    switch are pruned, or enlarge the volume";
        let reason = PruningObstacle::NoSnapshots;
        (self.needs_snapshot && snapshots.origin().is_kept())
            .then(|| NotPruning::new(reason, cause.to_owned(), next.to_owned()))
    }

    fn missing_snapshot(&self, ledger: &Ledger, snapshots: &Snapshots) -> Option<NotPruning> {
        if !self.needs_snapshot || snapshots.prunable(ledger.sequence()).is_some() {
            return None;
        }
        let cause = "a replay needs every request until enough snapshots are verified";
        let next = snapshots.report().trouble;
        let next = next.or_else(|| snapshots.pruning_trouble());
        let next = next.unwrap_or_else(|| "wait; snapshots are taken as requests arrive".into());
        let reason = PruningObstacle::AwaitingSnapshot;
        Some(NotPruning::new(reason, cause.to_owned(), next))
    }
}

/// Each step that it advises must help, so an app without snapshots comes before the history.
fn settled(config: &Config, replays: Replays) -> Option<NotPruning> {
    let (state, is_kept) = (&config.app.state, config.ledger.history != History::Bounded);
    let needs_path = matches!(state.kind, StateKind::Memory | StateKind::Durable);
    let (reason, cause, next) = if config.http.public_ledger {
        let cause = "a public ledger serves every entry from the first";
        let next = "enlarge the volume before it is full";
        (PruningObstacle::PublicLedger, cause.into(), next.into())
    } else if needs_path && state.snapshot_path.is_none() {
        let kind = state.kind;
        let cause = format!("a {kind:?} app without snapshots needs every request for a replay");
        let mut next = "give the app a spec.app.state.snapshotPath".to_owned();
        next.extend((kind == StateKind::Memory).then_some(" or Directory state"));
        next.extend(is_kept.then(|| format!(", and {SET_BOUNDED}")));
        (PruningObstacle::NoSnapshots, cause, next)
    } else if is_kept {
        let cause = "the history is Keep";
        (
            PruningObstacle::HistoryKept,
            cause.into(),
            SET_BOUNDED.into(),
        )
    } else {
        return (replays == Replays::All).then(awaiting_switch);
    };
    Some(NotPruning::new(reason, cause, next))
}

fn awaiting_switch() -> NotPruning {
    NotPruning::new(
        PruningObstacle::AwaitingSwitch,
        "another version of the app may still need every request".to_owned(),
        "let the switch end, or confirm the conversion; `byz status` says which".to_owned(),
    )
}

fn archive_failing(error: &str) -> NotPruning {
    NotPruning::new(
        PruningObstacle::ArchiveFailing,
        format!("the archive cannot be written: {error}"),
        "free or repair the archive's volume; pruning then resumes".to_owned(),
    )
}

/// The seconds until requests are rejected.
fn full_in(space: Space, status: &LedgerStatus) -> Option<u64> {
    let left = space.free.saturating_sub(space.low());
    if left == 0 {
        return Some(0);
    }
    if status.not_pruning.is_none() && space.free >= space.total / FREE_WHILE_PRUNING {
        return None;
    }
    let seconds = (u128::from(left) * 86_400).checked_div(status.growth_bytes_per_day?.into())?;
    let seconds = u64::try_from(seconds.max(1)).ok();
    seconds.filter(|it| *it < FORECAST_SECONDS)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn obstacle(state: &Value, history: &str, is_public: bool, replays: Replays) -> String {
        let config = json!({
            "membership": "m", "keys": "k", "data": "d", "peers": [],
            "listen": {"http": "[::]:1", "peer": "[::]:2", "admin": "[::]:3"},
            "app": {"address": "a:1", "secret": "s", "state": state},
            "ledger": {"history": history}, "http": {"publicLedger": is_public},
        });
        let found = settled(&serde_json::from_value(config).unwrap(), replays);
        found.map_or_else(String::new, |it| {
            format!("{:?}: {}", it.reason, it.next_step)
        })
    }

    #[test]
    fn the_advice_names_all_that_is_missing_and_nothing_else() {
        let (memory, durable) = (json!({"type": "Memory"}), json!({"type": "Durable"}));
        let exported = json!({"type": "Memory", "snapshotPath": "/s"});
        let path = "NoSnapshots: give the app a spec.app.state.snapshotPath";
        let both = format!("{path} or Directory state, and {SET_BOUNDED}");
        assert_eq!(obstacle(&memory, "Keep", false, Replays::All), both);
        assert_eq!(obstacle(&durable, "Bounded", false, Replays::All), path);
        let kept = obstacle(&exported, "Keep", false, Replays::FromSnapshots);
        assert_eq!(kept, format!("HistoryKept: {SET_BOUNDED}"));
        assert!(obstacle(&memory, "Keep", true, Replays::All).starts_with("PublicLedger"));
        assert!(obstacle(&exported, "Bounded", false, Replays::All).starts_with("AwaitingSwitch"));
        assert_eq!(
            obstacle(&exported, "Bounded", false, Replays::FromSnapshots),
            ""
        );
    }

    #[test]
    fn the_forecast_ends_at_the_reserve_and_trusts_pruning_while_there_is_space() {
        const GB: u64 = 1_000_000_000;
        let days = |free, per_day, prunes: bool| {
            let mut space = Space {
                total: 32 * GB,
                free,
            };
            space.free += space.low();
            let status = LedgerStatus {
                growth_bytes_per_day: per_day,
                not_pruning: (!prunes).then(|| archive_failing("full")),
                ..LedgerStatus::default()
            };
            full_in(space, &status).map(|it| it / 86_400)
        };
        assert_eq!(days(25 * GB, Some(GB), false), Some(25));
        assert_eq!(days(25 * GB, Some(GB), true), None);
        assert_eq!(days(5 * GB, Some(GB), true), Some(5));
        for hardly_growing in [None, Some(0), Some(1)] {
            assert_eq!(days(5 * GB, hardly_growing, false), None);
        }
        assert_eq!(days(0, None, true), Some(0));
    }
}
