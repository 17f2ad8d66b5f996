//! Durations: their range, and spellings that only `byz run` accepts.

use super::Findings;
use crate::format::DurationRange;
use crate::text::DurationText;

pub(super) fn check(findings: &mut Findings, path: &str, range: &DurationRange<'_>, text: &str) {
    let DurationRange { shortest, longest } = range;
    let parse = humantime::parse_duration;
    let next = format!("write a number and a unit (ms, s, m or h), from {shortest} to {longest}");
    let Ok(given) = parse(text) else {
        return findings.add(path, format!("\"{text}\""), "it is not a duration", next);
    };
    let months = text
        .contains('M')
        .then_some(" (M means months; m means minutes)");
    let months = months.unwrap_or_default();
    if parse(shortest).is_ok_and(|shortest| given < shortest) {
        findings.add(path, text, "it is too short", next);
    } else if parse(longest).is_ok_and(|longest| given > longest) {
        findings.add(path, text, format!("it is too long{months}"), next);
    } else if let Some(respelled) = DurationText::new(text).respelled() {
        let why = format!("Kubernetes accepts only whole numbers of ms, s, m and h{months}");
        let next = format!("it is read as {respelled} here; write that if it is what you mean");
        findings.warn(path, text, why, next);
    }
}
