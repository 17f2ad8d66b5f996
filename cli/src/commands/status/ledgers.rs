//! Whether the replicas' ledgers prune, and when their volumes will be full.

use byzantine_status::{LedgerStatus, PruningObstacle, Reports};

use super::findings::{Finding, merged};

/// A volume that will be full sooner than this is shown without `--verbose`: twelve weeks.
const NOTICE_SECONDS: u64 = 12 * 7 * 24 * 60 * 60;

pub(super) fn findings(answers: &Reports) -> Vec<Finding> {
    let reports = answers.present();
    let ledgers = reports.filter_map(|it| Some((it.replica, it.ledger.as_ref()?)));
    let (urgent, others): (Vec<_>, Vec<_>) = ledgers.partition(|(_, it)| needs_attention(it));
    let texts = |ledgers: Vec<_>| merged(ledgers.into_iter().map(|(by, it)| (by, text(it))));
    let others = texts(others).into_iter().map(|it| it.minor_if(true));
    texts(urgent).into_iter().chain(others).collect()
}

fn needs_attention(ledger: &LedgerStatus) -> bool {
    let obstacle = ledger.not_pruning.as_ref().map(|it| it.reason);
    obstacle == Some(PruningObstacle::ArchiveFailing)
        || ledger.full_in_seconds.is_some_and(|it| it < NOTICE_SECONDS)
}

fn text(ledger: &LedgerStatus) -> String {
    let (forecast, horizon) = (ledger.forecast(), ledger.horizon);
    match &ledger.not_pruning {
        None if horizon == 0 => format!("old entries are pruned (none so far); {forecast}"),
        None => format!("old entries are pruned (up to sequence {horizon} so far); {forecast}"),
        Some(obstacle) => format!(
            "no entries are pruned: {};\n    {forecast}. Next: {}",
            obstacle.cause, obstacle.next_step
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ledger_that_prunes_says_how_far_it_has_come() {
        let mut ledger = LedgerStatus::default();
        assert!(text(&ledger).starts_with("old entries are pruned (none so far); "));
        ledger.horizon = 640;
        assert!(text(&ledger).starts_with("old entries are pruned (up to sequence 640 so far); "));
    }
}
