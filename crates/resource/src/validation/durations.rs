//! Durations: their range, and spellings that only `byz run` accepts.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::Findings;
use crate::format::DurationRange;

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
    } else if !is_portable(text) {
        let why = format!("Kubernetes accepts only whole numbers of ms, s, m and h{months}");
        let millis = given.as_millis();
        let units = [(3_600_000, "h"), (60_000, "m"), (1000, "s")];
        let unit = units.into_iter().find(|(size, _)| millis % size == 0);
        let (size, unit) = unit.unwrap_or((1, "ms"));
        let next = format!(
            "it is read as {}{unit} here; write that if it is what you mean",
            millis / size
        );
        findings.warn(path, text, why, next);
    }
}

fn is_portable(text: &str) -> bool {
    static PATTERN: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(DurationRange::PATTERN).expect("it is constant"));
    PATTERN.is_match(text)
}
