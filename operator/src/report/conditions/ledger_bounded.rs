//! The condition `LedgerBounded`: whether the ledgers prune, and when their volumes will be full.
//!
//! No action and no other condition depends on it, so it is added to a finished plan.

use std::collections::BTreeMap;

use byzantine_status::{LedgerStatus, NotPruning, PruningObstacle};

use super::amend;
use crate::action::Statement;
use crate::report::wording::named;
use crate::report::{PruningReason, Verdict};
use crate::shared::quotation::quoted;

const KIND: &str = "LedgerBounded";

/// Sets the condition from what each replica reports about its own ledger. Without reports, the
/// condition stays unchanged.
pub(crate) fn add_pruning(statement: &mut Statement, ledgers: &BTreeMap<u32, LedgerStatus>) {
    if let Some(verdict) = verdict(ledgers) {
        amend(statement, KIND, &verdict);
    }
}

fn verdict(ledgers: &BTreeMap<u32, LedgerStatus>) -> Option<Verdict<PruningReason>> {
    let urgency = |it: &&LedgerStatus| {
        let seconds = it.full_in_seconds.unwrap_or(u64::MAX);
        (seconds, it.growth_bytes_per_day.is_none())
    };
    let earliest = ledgers.values().min_by_key(urgency)?.forecast();
    let forecast = attributed(&earliest, ledgers, |it| it.forecast() == earliest);
    let obstacles = ledgers.values().filter_map(|it| it.not_pruning.as_ref());
    let Some(worst) = obstacles.min_by_key(|it| it.reason) else {
        let message = format!("old entries are pruned; {forecast}");
        return Some(Verdict::yes(PruningReason::Pruning, message));
    };
    let has_it =
        |it: &LedgerStatus| it.not_pruning.as_ref().map(|it| it.reason) == Some(worst.reason);
    let cause = attributed(&quoted(&worst.cause), ledgers, has_it);
    let next = quoted(&worst.next_step);
    let message = format!("no entries are pruned: {cause}; {forecast}. Next: {next}");
    Some(Verdict::no(reason(worst), message))
}

/// Appends the names of the replicas that report `text`, unless all do. A replica may be faulty.
fn attributed(
    text: &str,
    ledgers: &BTreeMap<u32, LedgerStatus>,
    says: impl Fn(&LedgerStatus) -> bool,
) -> String {
    let saying = ledgers.iter().filter(|(_, it)| says(it));
    let ordinals: Vec<u32> = saying.map(|(ordinal, _)| *ordinal).collect();
    if ordinals.len() == ledgers.len() {
        return text.to_owned();
    }
    format!("{text} (reported by {})", named(&ordinals))
}

fn reason(obstacle: &NotPruning) -> PruningReason {
    match obstacle.reason {
        PruningObstacle::ArchiveFailing => PruningReason::ArchiveFailing,
        PruningObstacle::NoSnapshots => PruningReason::NoSnapshots,
        PruningObstacle::PublicLedger | PruningObstacle::HistoryKept => PruningReason::HistoryKept,
        _ => PruningReason::PruningPending,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::crd::Status;
    use crate::report::notes;

    fn ledger(obstacle: Option<&str>, days: Option<u64>) -> Value {
        let obstacle =
            obstacle.map(|it| json!({"reason": it, "cause": "why\n", "nextStep": "act"}));
        let seconds = days.map(|it| it * 86_400);
        json!({"notPruning": obstacle, "growthBytesPerDay": 5, "fullInSeconds": seconds})
    }

    fn after(status: &Status, now: i64, ledgers: &[Value]) -> Status {
        let mut statement = Statement {
            status: status.clone(),
            before: None,
            resource_version: String::new(),
            now,
        };
        let read = |it: &Value| serde_json::from_value(it.clone()).unwrap();
        add_pruning(
            &mut statement,
            &(0..).zip(ledgers.iter().map(read)).collect(),
        );
        statement.status
    }

    #[test]
    fn the_condition_gives_cause_and_date_and_changes_only_with_them() {
        let kept = |days| [days, days + 1].map(|it| ledger(Some("HistoryKept"), Some(it)));
        assert_eq!(after(&Status::default(), 1, &[]), Status::default());
        let first = after(&Status::default(), 1, &kept(25));
        let condition = first.condition(KIND).unwrap();
        assert_eq!(
            [&condition.status, &condition.reason],
            ["False", "HistoryKept"]
        );
        let expected = "no entries are pruned: why; at the measured growth, the volume will be \
                        full within 4 weeks. Next: act";
        assert_eq!(condition.message, expected);
        assert_eq!(after(&first, 2, &kept(24)), first);
        assert_eq!(after(&first, 2, &[]), first);

        let pruning = after(&first, 3, &[ledger(None, None)]);
        assert_eq!(pruning.conditions.len(), 1);
        assert_eq!(pruning.conditions[0].status, "True");
        assert!(!notes(&pruning, &first)[0].warning);
    }

    #[test]
    fn the_most_urgent_report_is_shown_with_its_replica() {
        let ledgers = [
            ledger(Some("FromALaterRelease"), Some(3)),
            ledger(Some("ArchiveFailing"), None),
            ledger(None, Some(90)),
        ];
        let before = after(&Status::default(), 1, &[ledger(None, None)]);
        let status = after(&before, 2, &ledgers);
        let condition = status.condition(KIND).unwrap();
        assert_eq!(condition.reason, "ArchiveFailing");
        for words in ["why (reported by r1)", "within 3 days (reported by r0)"] {
            assert!(condition.message.contains(words), "{}", condition.message);
        }
        assert!(notes(&before, &status)[0].warning);
    }
}
