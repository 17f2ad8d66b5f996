//! What the page lists below the table: findings, each with the advice that belongs to it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use byzantine_status::without_advice;

/// Findings of one kind.
pub(super) struct Section {
    pub(super) title: String,
    pub(super) findings: Vec<Finding>,
}

/// One thing that replicas or the operator report.
#[derive(Default)]
pub(super) struct Finding {
    pub(super) text: String,
    /// Further lines for `--verbose`.
    pub(super) details: Vec<String>,
    pub(super) advice: Option<Advice>,
    /// Whether only `--verbose` shows it, because it is normal, past, or implied by another.
    pub(super) is_minor: bool,
    /// Whether it follows from a setting that the owner chose, so that its advice is no next step.
    pub(super) is_chosen: bool,
}

/// What to do about a finding.
pub(super) struct Advice {
    /// Introduces the text where that is printed apart from its finding. It may be empty.
    pub(super) about: String,
    pub(super) text: String,
    /// The replicas that give it. Empty if it comes from `byz` or the operator.
    pub(super) by: BTreeSet<usize>,
}

impl Section {
    pub(super) fn new(title: impl Into<String>, findings: Vec<Finding>) -> Self {
        let title = title.into();
        Self { title, findings }
    }

    /// The advice of the findings that are always shown, and that the owner has not chosen.
    pub(super) fn advice(&self) -> impl Iterator<Item = &Advice> {
        let shown = self
            .findings
            .iter()
            .filter(|it| !it.is_minor && !it.is_chosen);
        shown.filter_map(|it| it.advice.as_ref())
    }
}

impl Finding {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            ..Self::default()
        }
    }

    /// Adds advice that does not come from a replica.
    pub(super) fn advising(mut self, about: impl Into<String>, text: impl Into<String>) -> Self {
        self.advice = Some(Advice {
            about: about.into(),
            text: text.into(),
            by: BTreeSet::new(),
        });
        self
    }

    /// Marks the advice of a merged report as that of `byz` or the operator, which is about its
    /// replicas and not by them.
    pub(super) fn vouched(mut self) -> Self {
        if let Some(advice) = &mut self.advice {
            advice.about = format!("for {}", named(std::mem::take(&mut advice.by)));
        }
        self
    }

    pub(super) const fn chosen_if(mut self, is_chosen: bool) -> Self {
        self.is_chosen = is_chosen;
        self
    }

    pub(super) const fn minor_if(mut self, is_minor: bool) -> Self {
        self.is_minor = is_minor;
        self
    }
}

/// Each text once, with the replicas that report it. Only equal texts share a finding, so no replica
/// speaks for another.
pub(super) fn merged(reports: impl IntoIterator<Item = (u8, String)>) -> Vec<Finding> {
    let mut found: BTreeMap<String, BTreeSet<usize>> = BTreeMap::new();
    for (replica, text) in reports {
        found.entry(text).or_default().insert(replica.into());
    }
    let finding = |(report, by): (String, BTreeSet<usize>)| {
        let (text, advice) = split_advice(&report);
        let mut finding = Finding::new(format!("{}: {text}", named(&by)));
        finding.advice = advice.map(|text| Advice {
            about: String::new(),
            text: text.to_owned(),
            by,
        });
        finding
    };
    found.into_iter().map(finding).collect()
}

/// Reports with the same claim, in the order of each claim's first report. Claims are compared
/// whole, so that a faulty replica's report never takes the place of another.
pub(super) fn grouped<T, C: Ord + Clone>(
    reports: Vec<T>,
    claim: impl Fn(&T) -> C,
) -> Vec<(C, Vec<T>)> {
    let (mut groups, mut indexes) = (Vec::new(), BTreeMap::new());
    for report in reports {
        let index = indexes.entry(claim(&report)).or_insert_with_key(|claim| {
            groups.push((claim.clone(), Vec::new()));
            groups.len() - 1
        });
        groups[*index].1.push(report);
    }
    groups
}

/// Separates a message from the advice with which it ends.
pub(super) fn split_advice(message: &str) -> (&str, Option<&str>) {
    let text = without_advice(message);
    let advice = message[text.len()..].trim_start();
    let advice = advice.strip_prefix("Next: ").unwrap_or(advice);
    (text, Some(advice).filter(|it| !it.is_empty()))
}

/// Such as `replica 1` or `replicas 1, 3`.
pub(super) fn named(replicas: impl IntoIterator<Item = impl Display>) -> String {
    let numbers: Vec<String> = replicas.into_iter().map(|it| it.to_string()).collect();
    let plural = if numbers.len() == 1 { "" } else { "s" };
    format!("replica{plural} {}", numbers.join(", "))
}
