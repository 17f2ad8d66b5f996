//! The age of the oldest data that the replicas hold.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::time::Duration;

use byzantine_cli_base::files::is_empty;
use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output::instant::rfc3339;
use byzantine_status::{HeldCopy, HeldData, HeldKind, Reports, Status};
use serde::Serialize;

use super::findings::{Finding, named};

/// The oldest copy on any replica that reports its copies.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Oldest {
    #[serde(flatten)]
    copy: HeldCopy,
    age_seconds: Option<u64>,
    has_pruned: bool,
    /// The replicas that may hold older data, because they do not respond or have not enrolled.
    unreported: Vec<usize>,
}

impl Oldest {
    pub(super) fn of(answers: &Reports, now_ms: u64) -> Option<Self> {
        let copy = *copies(answers).first()?;
        let is_silent = |(number, answer): (usize, Option<&Status>)| {
            answer
                .is_none_or(|report| report.held.is_none())
                .then_some(number)
        };
        Some(Self {
            copy,
            age_seconds: age_seconds(copy, now_ms),
            has_pruned: reports(answers).any(|it| it.has_pruned),
            unreported: answers.asked().filter_map(is_silent).collect(),
        })
    }

    pub(super) fn line(&self) -> String {
        let mut parts = vec![text(self.copy.kind, self.age_seconds)];
        if self.has_pruned {
            parts.push("free space may hold older, pruned requests".to_owned());
        }
        if !self.unreported.is_empty() {
            parts.push(format!("unknown for {}", named(&self.unreported)));
        }
        format!("oldest data held: {}", parts.join("; "))
    }
}

/// The unfinished purges, and for `--verbose` the oldest copy of each kind.
pub(super) fn findings(answers: &Reports, now_ms: u64) -> Vec<Finding> {
    let (mut all, mut seen) = (copies(answers), BTreeSet::new());
    all.retain(|it| seen.insert(it.kind));
    let finding = |copy: HeldCopy| {
        let mut parts = vec![text(copy.kind, age_seconds(copy, now_ms))];
        parts.extend(copy.since_unix_ms.map(rfc3339));
        Finding::new(parts.join(", since ")).minor_if(true)
    };
    let copies = all.into_iter().map(finding);
    unfinished_purges(answers).chain(copies).collect()
}

fn unfinished_purges(answers: &Reports) -> impl Iterator<Item = Finding> {
    let mut replicas = BTreeMap::<&str, Vec<usize>>::new();
    for (replica, answer) in answers.asked() {
        let purge = answer.and_then(|it| it.held.as_ref()?.purge.as_ref());
        if let Some(purge) = purge.filter(|it| !it.is_done) {
            replicas.entry(&purge.detail).or_default().push(replica);
        }
    }
    replicas.into_iter().map(|(detail, replicas)| {
        let text = format!(
            "the purge is not finished on {}: {detail}",
            named(&replicas)
        );
        Finding::new(text.trim_end_matches([':', ' ']))
    })
}

/// Adds the copies that `byz run` keeps without the sidecar, as old as the service or its last purge.
pub(super) fn add_local(answer: &mut Status, service: &Path, replica: usize, created: u64) {
    let is_stateless = answer.app.state == "None";
    let Some(held) = answer.held.as_mut().filter(|_| !is_stateless) else {
        return;
    };
    let home = ReplicaDirectory::of(service, replica).0;
    let is_aside = |entry: fs::DirEntry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        name.contains('.') && entry.path().is_dir() && !is_empty(&entry.path())
    };
    let mut entries = fs::read_dir(&home).into_iter().flatten().flatten();
    for (kind, is_held) in [
        (HeldKind::Base, !is_empty(&service.join("base"))),
        (HeldKind::DisplacedFiles, entries.any(is_aside)),
        (HeldKind::EarlierVersion, !is_empty(&home.join("versions"))),
    ] {
        if is_held && held.copies.iter().all(|it| it.kind != kind) {
            held.copies.push(HeldCopy::new(kind, None));
        }
    }
    let purged = held.purge.as_ref().filter(|it| it.is_done);
    let created = purged.map_or(created, |it| it.unix_ms.max(created));
    for copy in &mut held.copies {
        let is_dated = matches!(copy.kind, HeldKind::Snapshot | HeldKind::Bodies);
        let since = copy.since_unix_ms.unwrap_or(created);
        copy.since_unix_ms = Some(if is_dated { since } else { since.min(created) });
    }
}

fn reports(answers: &Reports) -> impl Iterator<Item = &HeldData> {
    answers.present().filter_map(|it| it.held.as_ref())
}

/// The oldest first. One of unknown age counts as older than any other.
fn copies(answers: &Reports) -> Vec<HeldCopy> {
    let mut all: Vec<_> = reports(answers).flat_map(|it| it.copies.clone()).collect();
    all.sort_by_key(|it| (it.since_unix_ms, it.kind));
    all
}

fn age_seconds(copy: HeldCopy, now_ms: u64) -> Option<u64> {
    let since = copy.since_unix_ms?;
    Some(now_ms.saturating_sub(since).div_ceil(1000))
}

fn text(kind: HeldKind, age_seconds: Option<u64>) -> String {
    let what = match kind {
        HeldKind::Base => "the files that the app started from",
        HeldKind::DisplacedFiles => "displaced files",
        HeldKind::KeptFiles => "kept files",
        HeldKind::EarlierVersion => "an earlier version's data",
        HeldKind::DamagedData => "quarantined data",
        HeldKind::Differences => "excerpts of responses",
        HeldKind::Snapshot => "a snapshot",
        HeldKind::Bodies => "request bodies",
        HeldKind::Other => "other data",
    };
    match age_seconds {
        Some(seconds) if kind == HeldKind::Base => {
            format!("{what}, held for {}", rounded_up(seconds))
        }
        Some(seconds) => format!("{what}, up to {} old", rounded_up(seconds)),
        None => format!("{what}, up to as old as the service"),
    }
}

/// In the largest unit of which it has more than two.
fn rounded_up(seconds: u64) -> String {
    let units = [(86_400, "days"), (3600, "hours"), (60, "minutes")];
    match units.into_iter().find(|(unit, _)| seconds > 2 * unit) {
        Some((unit, name)) => format!("{} {name}", seconds.div_ceil(unit)),
        None => humantime::format_duration(Duration::from_secs(seconds)).to_string(),
    }
}
