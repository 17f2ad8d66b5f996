//! The report for `--output json`.

use serde_json::{Value, json};

use super::recommendation::Recommendation;
use super::{Diagnosis, names, requests};
use crate::commands::doctor::checks::readers::ReaderTest;
use crate::commands::doctor::problem::Finding;

pub(crate) fn render(diagnosis: &Diagnosis, recommended: Option<&Recommendation>) -> Value {
    let findings = |found: &[Finding]| found.iter().map(Finding::to_json).collect::<Value>();
    let statuses = diagnosis.statuses.iter();
    let statuses = statuses.map(|(request, rounds)| json!({"request": request, "rounds": rounds}));
    json!({
        "deterministic": diagnosis.findings.is_empty(),
        "requests": requests(diagnosis),
        "findings": findings(&diagnosis.findings),
        "unchanged": findings(&diagnosis.own),
        "host": diagnosis.host,
        "statuses": statuses.collect::<Value>(),
        "replayed": diagnosis.replayed.as_deref().map(findings),
        "restartPoint": diagnosis.restart_point.as_deref().map(findings),
        "idle": diagnosis.idle.as_deref().map(findings),
        "unordered": diagnosis.unordered.as_deref().map(findings),
        "agreedTimingHelps": diagnosis.timing_helps,
        "history": diagnosis.history.name(),
        "historyReason": diagnosis.history.reason,
        "seconds": diagnosis.duration.as_secs(),
        "state": diagnosis.choice.name(),
        "stateReason": diagnosis.choice.reason,
        "crashSafe": diagnosis.is_crash_safe(),
        "crashSafeReason": diagnosis.crash_safety.as_ref().map(|it| &it.reason),
        "readers": diagnosis.readers.as_ref().map(ReaderTest::to_json),
        "reuseConnections": diagnosis.reuse.is_advised(),
        "reuseConnectionsReason": diagnosis.reuse.reason(),
        "command": recommended.and_then(|it| it.command.as_ref().ok()),
        "manifest": recommended.and_then(|it| it.manifest.as_ref().ok()),
        "manifestChanges": recommended.and_then(|it| it.changes.as_ref()),
        "destinations": diagnosis.destinations,
        "outcalls": diagnosis.callers,
        "warnings": diagnosis.warnings,
        "files": names(&diagnosis.files),
        "differingFiles": names(&diagnosis.differing_files),
        "stateLogs": diagnosis.logs,
    })
}
