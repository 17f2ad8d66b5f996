//! What the replicas report about each other, with each claim listed once.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use byzantine_cli_base::output;
use byzantine_cli_base::output::instant::rfc3339;
use byzantine_status::{Divergence, EXCERPTS_FILE, Observation, ObservationKind, Reports, Status};

use super::differences::Agreed;
use super::findings::{Advice, Finding, grouped, named};

/// A replica repeats an observation of a lasting condition more often than this.
const CURRENT_MS: u64 = 45_000;

/// All replicas' reports of one kind, each with its author.
fn reported<T>(statuses: &Reports, of: fn(&Status) -> &[T]) -> Vec<(u8, &T)> {
    let statuses = statuses.present();
    let reports = statuses.flat_map(|it| of(it).iter().map(|one| (it.replica, one)));
    reports.collect()
}

pub(super) fn observations(statuses: &Reports, agreed: &Agreed, now_ms: u64) -> Vec<Finding> {
    let mut all = reported(statuses, |it| &it.observations);
    // All replicas report a view change, so one report is enough. Every restart of the service
    // causes a single one, which the table's `view` column already shows.
    let is_view_change = |(_, seen): &(u8, &Observation)| seen.kind == ObservationKind::ViewChange;
    let view_changes = all.iter().copied().filter(is_view_change);
    let most = view_changes.max_by_key(|(_, seen)| (seen.count, seen.last_unix_ms));
    all.retain(|one| !is_view_change(one));
    all.extend(most.filter(|(_, seen)| seen.count > 1));
    all.sort_by_key(|(_, seen)| Reverse(seen.last_unix_ms));
    let claim =
        |(_, seen): &(u8, &Observation)| (kind(seen.kind), seen.replica, seen.next_step.clone());
    let finding = |(_, group): (_, Vec<(u8, &Observation)>)| {
        let seen = group[0].1;
        let mut finding = observation(&group).minor_if(is_minor(seen, statuses, agreed, now_ms));
        finding.advice.take_if(|_| match seen.kind {
            // A silent replica that is shown has responded here, so it does run.
            ObservationKind::Silent => true,
            // The pages have better advice.
            ObservationKind::NoQuorumAnswer => agreed.nondeterministic,
            _ => false,
        });
        finding
    };
    grouped(all, claim).into_iter().map(finding).collect()
}

/// Whether a delay is over, the table shows already that its replica is unreachable, or a charge
/// of wrong responses is not established.
fn is_minor(seen: &Observation, statuses: &Reports, agreed: &Agreed, now_ms: u64) -> bool {
    let is_over = now_ms.saturating_sub(seen.last_unix_ms) > CURRENT_MS;
    let row = seen.replica.and_then(|it| {
        statuses
            .asked()
            .find(|(number, _)| *number == usize::from(it))
    });
    match seen.kind {
        ObservationKind::Silent => is_over || row.is_some_and(|(_, answer)| answer.is_none()),
        ObservationKind::Slow | ObservationKind::ViewChange => is_over,
        ObservationKind::WrongAnswer => {
            !seen.replica.is_some_and(|it| agreed.suspects.contains(&it))
        }
        _ => false,
    }
}

/// The authors of some reports, as in `replicas 1, 3`.
fn reporters<T>(reports: &[(u8, T)]) -> String {
    let replicas: BTreeSet<u8> = reports.iter().map(|(by, _)| *by).collect();
    named(replicas)
}

/// Reports of one kind about one replica, of which the first is the latest.
fn observation(reports: &[(u8, &Observation)]) -> Finding {
    let (_, seen) = reports[0];
    let about = seen
        .replica
        .map_or(String::new(), |replica| format!(" (replica {replica})"));
    let counts = reports.iter().map(|(_, seen)| seen.count);
    let count = match (counts.clone().min(), counts.max()) {
        (Some(least), Some(most)) if least < most => format!("{least} to {most}"),
        _ => seen.count.to_string(),
    };
    let (kind, by, time) = (
        kind(seen.kind),
        reporters(reports),
        rfc3339(seen.last_unix_ms),
    );
    let mut finding = Finding::new(format!(
        "{kind}{about}, {count}×, seen by {by}, last at {time}"
    ));
    for (detail, group) in grouped(reports.to_vec(), |(_, seen)| seen.detail.clone()) {
        finding.details.push(if group.len() == reports.len() {
            detail
        } else {
            format!("{detail} (seen by {})", reporters(&group))
        });
    }
    // Only this detail can name a cause that no other section shows.
    if seen.kind == ObservationKind::NoQuorumAnswer {
        finding.text = format!("{}\n    {}", finding.text, finding.details.remove(0));
    }
    finding.advice = (!seen.next_step.is_empty()).then(|| Advice {
        about: seen
            .replica
            .map_or(String::new(), |it| format!("for replica {it}")),
        text: seen.next_step.clone(),
        by: reports.iter().map(|(by, _)| usize::from(*by)).collect(),
    });
    finding
}

fn kind(kind: ObservationKind) -> &'static str {
    match kind {
        ObservationKind::Equivocation => "equivocation",
        ObservationKind::BadSignature => "bad signature",
        ObservationKind::WrongAnswer => "wrong response",
        ObservationKind::InvalidMessage => "invalid message",
        ObservationKind::Silent => "no messages",
        ObservationKind::Slow => "slow responses",
        ObservationKind::NoQuorumAnswer => "no quorum for a response",
        ObservationKind::ViewChange => "view change",
        ObservationKind::DamagedJournal => "corrupt journal",
    }
}

pub(super) fn divergences(statuses: &Reports, agreed: &Agreed) -> Vec<Finding> {
    let mut all = reported(statuses, |it| &it.divergences);
    all.sort_by_key(|(_, one)| Reverse((one.sequence, one.index)));
    let subject = |(_, one): &(u8, &Divergence)| {
        (
            one.sequence,
            one.index,
            one.request.clone(),
            one.differs.place(),
            one.settled,
        )
    };
    // Each line, with what makes it the same difference as that of another request.
    let mut lines = Vec::new();
    for (_, reports) in grouped(all, subject) {
        if reports
            .iter()
            .any(|(_, one)| one.replica != reports[0].1.replica)
        {
            let line = disagreement(&reports);
            lines.push((line.clone(), line));
            continue;
        }
        for (how, group) in grouped(reports, |(by, one)| divergence(*by, one)) {
            let (one, by) = (group[0].1, reporters(&group));
            let sameness = format!("{} {how} {}", one.differs.place(), one.settled);
            lines.push((
                sameness,
                format!("{}; seen by {by}", divergence_text(one, &how)),
            ));
        }
    }
    let latest = |(_, same): (String, Vec<(String, String)>)| match same.len() as u64 - 1 {
        0 => same[0].1.clone(),
        more => {
            let earlier = output::counted(more, "earlier request", "earlier requests");
            format!("{}; the same in {earlier}", same[0].1)
        }
    };
    let groups = grouped(lines, |(sameness, _)| sameness.clone());
    // Where only the app is at fault, one example is enough.
    let is_of_app = agreed.nondeterministic && agreed.suspects.is_empty();
    let finding = |(at, line)| Finding::new(line).minor_if(is_of_app && at > 0);
    let lines = groups.into_iter().map(latest).enumerate().map(finding);
    lines
        .chain(where_to_look(statuses).map(Finding::new))
        .collect()
}

/// Where to find the values that are not shown.
fn where_to_look(statuses: &Reports) -> impl Iterator<Item = String> {
    let all = || statuses.present().flat_map(|it| &it.divergences);
    let is_hidden = all().any(|it| it.differs.ours.is_empty());
    let is_long = all().any(|Divergence { differs, .. }| {
        let is_excerpt = differs.ours.starts_with('`');
        differs.part == "content" && differs.pointer.is_none() && !is_excerpt
    });
    let hidden = format!("the values are in {EXCERPTS_FILE} in each replica's data directory");
    let long = "replicas compare a body of more than 8 KiB only by its digest. To see where \
                it differs, send the same requests to `byz doctor --record ../requests.json -- COMMAND`";
    let steps = [
        is_hidden.then_some(hidden),
        is_long.then(|| long.to_owned()),
    ];
    steps.into_iter().flatten()
}

/// One difference in the responses of several replicas, with each value that is reported.
fn disagreement(reports: &[(u8, &Divergence)]) -> String {
    let mut values: BTreeMap<(u8, &str), BTreeSet<u8>> = BTreeMap::new();
    let mut elsewhere: BTreeMap<&str, BTreeSet<u8>> = BTreeMap::new();
    for (by, one) in reports {
        let (its, others) = sides(*by, one);
        values.entry((one.replica, its)).or_default().insert(*by);
        elsewhere.entry(others).or_default().insert(*by);
    }
    elsewhere.retain(|other, _| values.keys().all(|(_, value)| value != other));
    let (_, first) = reports[0];
    let mut lines = vec![divergence_text(first, "differs between replicas")];
    for ((replica, value), by) in values {
        let value = if value.is_empty() { "differs" } else { value };
        lines.push(format!("replica {replica}: {value}; seen by {}", named(by)));
    }
    for (value, by) in elsewhere {
        lines.push(format!("elsewhere: {value}; seen by {}", named(by)));
    }
    lines.join("\n    ")
}

/// The value in the response of the replica that a report is about, and the other value.
fn sides(by: u8, one: &Divergence) -> (&str, &str) {
    let differs = &one.differs;
    if by == one.replica {
        (&differs.ours, &differs.theirs)
    } else {
        (&differs.theirs, &differs.ours)
    }
}

/// How a value differs. The text is the same from both sides of the difference.
fn divergence(by: u8, one: &Divergence) -> String {
    let (differs, replica) = (&one.differs, one.replica);
    let (its, others) = sides(by, one);
    // Only the service's owner is shown the contents.
    if differs.ours.is_empty() {
        format!("differs in the response of replica {replica}")
    } else {
        format!("is {its} in the response of replica {replica}, and {others} elsewhere")
    }
}

fn divergence_text(one: &Divergence, how: &str) -> String {
    let outcome = if one.settled {
        "a quorum agreed"
    } else {
        "not yet certified at that time"
    };
    format!(
        "{} (request {}.{}): {} {how}; {outcome}",
        one.request,
        one.sequence,
        one.index,
        one.differs.place(),
    )
}
