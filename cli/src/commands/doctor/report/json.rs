//! The report for `--output json`.

use serde_json::{Value, json};

use super::recommendation::Recommendation;
use super::{Report, names, requests};
use crate::commands::doctor::checks::readers::ReaderTest;
use crate::commands::doctor::problem::Problem;

pub(crate) fn render(report: &Report, recommended: Option<&Recommendation>) -> Value {
    let problems = |found: &[Problem]| found.iter().map(Problem::to_json).collect::<Value>();
    let statuses = report.statuses.iter();
    let statuses = statuses.map(|(request, rounds)| json!({"request": request, "rounds": rounds}));
    json!({
        "deterministic": report.problems.is_empty(),
        "requests": requests(report),
        "findings": problems(&report.problems),
        "unchanged": problems(&report.own),
        "host": report.host,
        "statuses": statuses.collect::<Value>(),
        "replayed": report.replayed.as_deref().map(problems),
        "restartPoint": report.restart_point.as_deref().map(problems),
        "idle": report.idle.as_deref().map(problems),
        "unordered": report.unordered.as_deref().map(problems),
        "agreedTimingHelps": report.timing_helps,
        "history": report.history.name(),
        "historyReason": report.history.reason,
        "seconds": report.duration.as_secs(),
        "state": report.choice.name(),
        "stateReason": report.choice.reason,
        "crashSafe": report.is_crash_safe(),
        "crashSafeReason": report.crash_safety.as_ref().map(|it| &it.reason),
        "readers": report.readers.as_ref().map(ReaderTest::to_json),
        "reuseConnections": report.reuse.is_advised(),
        "reuseConnectionsReason": report.reuse.reason(),
        "command": recommended.and_then(|it| it.command.as_ref().ok()),
        "manifest": recommended.and_then(|it| it.manifest.as_ref().ok()),
        "manifestChanges": recommended.and_then(|it| it.changes.as_ref()),
        "destinations": report.destinations,
        "outcalls": report.callers,
        "warnings": report.warnings,
        "files": names(&report.files),
        "differingFiles": names(&report.differing_files),
        "stateLogs": report.logs,
    })
}
