//! What the replicas report about their configuration, its successor and the app's version.

use byzantine_status::{Reports, Status, VersionPhase};

use crate::service::admin::{approvals, with_detail};

/// The hexadecimal digits of a digest that are shown.
const DIGEST_DIGITS: usize = 16;

/// The line about the agreed configuration. Only `--verbose` shows that of an unchanged service.
pub(super) fn headline(statuses: &Reports, is_verbose: bool) -> Option<String> {
    let it = statuses
        .configuration()
        .filter(|it| is_verbose || it.number > 0 || it.epoch > 0)?;
    let (number, epoch, app) = (it.number, it.epoch, &it.app);
    let paused = it.paused_for.as_ref();
    let paused = paused.map_or_else(String::new, |next| format!(", switching to {next}"));
    Some(format!(
        "configuration {number}, epoch {epoch}, app version {app}{paused}"
    ))
}

/// Whatever distinguishes a replica from a member that serves in the `newest` configuration.
pub(super) fn lines(status: &Status, newest: u64) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(own) = &status.configuration {
        if !own.member {
            lines.push("not a member".to_owned());
        }
        if own.number < newest {
            lines.push(format!("still in configuration {}", own.number));
        }
        if let Some(next) = &own.successor {
            let digest: String = next.digest.chars().take(DIGEST_DIGITS).collect();
            let (number, approvals) = (next.number, approvals(next));
            lines.push(format!("configuration {number} ({digest}) has {approvals}"));
        }
    }
    let version = status.app_version.as_ref();
    if let Some(version) = version.filter(|it| it.phase != VersionPhase::Serving) {
        let phase = format!("{:?}", version.phase).to_lowercase();
        let snapshot = version.snapshot.iter();
        let snapshot: String = snapshot
            .flat_map(|it| it.chars().take(DIGEST_DIGITS))
            .collect();
        let mut line = format!("app version {}: {phase}", version.label);
        if !snapshot.is_empty() {
            line = format!("{line}, snapshot {snapshot}");
        }
        lines.push(with_detail(line, &version.detail));
    }
    lines
}
