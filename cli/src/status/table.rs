//! The status as text.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use byzantine_sidecar::status::{Divergence, Observation, ObservationKind, Status};
use comfy_table::{Table, presets::UTF8_HORIZONTAL_ONLY};
use http::Uri;

use super::faults_left;
use crate::instant::rfc3339;
use crate::output;

/// Everything on one page.
pub(super) fn text(addresses: &[Uri], statuses: &[Option<Status>]) -> String {
    let mut text = headline(statuses);
    // Writing to a String cannot fail.
    let _ = writeln!(text, "{}", replicas(statuses));
    let sections = [
        ("details", details(addresses, statuses)),
        ("replays that differed", replays(statuses)),
        ("directories that differ", directories(statuses)),
        ("observations", observations(statuses)),
        ("responses that differed", divergences(statuses)),
    ];
    for (title, lines) in sections {
        if !lines.is_empty() {
            let _ = writeln!(text, "{title}:\n{}", output::list(&lines));
        }
    }
    text.push_str(
        "Each row is the replica's own report. Faults that no replica observed are not shown.",
    );
    text
}

fn headline(statuses: &[Option<Status>]) -> String {
    let Some(any) = statuses.iter().flatten().next() else {
        return "no replica responds\n".to_owned();
    };
    let ready = statuses
        .iter()
        .flatten()
        .filter(|status| status.ready)
        .count();
    let state = if ready >= any.quorum {
        "serving"
    } else {
        "NO QUORUM"
    };
    format!(
        "{}: {state}\n{ready} of {} replicas ready, {} needed; {} more may fail (f = {}); {} \
         signatures per proof\n",
        any.service,
        any.members,
        any.quorum,
        faults_left(statuses, any.fault_tolerance),
        any.fault_tolerance,
        any.reply_quorum,
    )
}

fn replicas(statuses: &[Option<Status>]) -> Table {
    let mut table = Table::new();
    table.load_style(UTF8_HORIZONTAL_ONLY);
    table.set_header([
        "replica", "state", "view", "sequence", "lag", "leaves", "app", "peers",
    ]);
    let newest = statuses
        .iter()
        .flatten()
        .map(|status| status.settled_sequence)
        .max();
    for (place, status) in statuses.iter().enumerate() {
        let silent = || [place.to_string(), "unreachable".to_owned()].into();
        let cells: Vec<String> = status
            .as_ref()
            .map_or_else(silent, |status| row(status, newest.unwrap_or(0)).into());
        table.add_row(cells);
    }
    table
}

fn row(status: &Status, newest: u64) -> [String; 8] {
    let role = if status.primary == status.replica {
        " (primary)"
    } else {
        ""
    };
    let state = match (status.ready, status.in_view_change) {
        (_, true) => "changing view".to_owned(),
        (true, false) => format!("ready{role}"),
        (false, false) => format!("not ready{role}"),
    };
    let app = &status.app;
    let health = match (app.diverged, app.healthy) {
        (true, _) => "diverged",
        (false, true) => "healthy",
        (false, false) => "unhealthy",
    };
    let connected = status.peers.iter().filter(|peer| peer.connected).count();
    [
        status.replica.to_string(),
        state,
        status.view.to_string(),
        status.settled_sequence.to_string(),
        newest.saturating_sub(status.settled_sequence).to_string(),
        status.ledger_size.to_string(),
        format!("{health}, {}", app.state.to_lowercase()),
        format!("{connected}/{}", status.peers.len()),
    ]
}

/// The texts that are too long for the table.
fn details(addresses: &[Uri], statuses: &[Option<Status>]) -> Vec<String> {
    let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (place, (address, status)) in addresses.iter().zip(statuses).enumerate() {
        let (replica, text) = match status {
            None => (place, format!("no response from {address}")),
            // It has a section of its own.
            Some(status) if status.app.replay_mismatch => continue,
            Some(status) if status.ready => (status.replica.into(), status.app.detail.clone()),
            Some(status) => (status.replica.into(), status.reasons.join(" ")),
        };
        if !text.is_empty() {
            found.entry(text).or_default().push(replica.to_string());
        }
    }
    found.into_iter().map(attributed).collect()
}

/// A text with the replicas that it applies to.
fn attributed((text, replicas): (String, Vec<String>)) -> String {
    let plural = if replicas.len() == 1 { "" } else { "s" };
    format!("replica{plural} {}: {text}", replicas.join(", "))
}

/// Each difference between snapshots once. A replica that is not ready gives it among its reasons.
fn directories(statuses: &[Option<Status>]) -> Vec<String> {
    let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for status in statuses.iter().flatten().filter(|status| status.ready) {
        if let Some(difference) = status
            .directory
            .as_ref()
            .and_then(|it| it.difference.as_ref())
        {
            found
                .entry(difference.to_string())
                .or_default()
                .push(status.replica.to_string());
        }
    }
    found.into_iter().map(attributed).collect()
}

/// Each mismatch and each reported difference once, with the replicas that found it.
fn replays(statuses: &[Option<Status>]) -> Vec<String> {
    let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for Status { app, replica, .. } in statuses.iter().flatten() {
        let mismatch = app.replay_mismatch.then(|| app.detail.clone());
        let reported = app.replay_differences.iter();
        let reported = reported.map(|it| format!("{} in total. {}", it.count, it.first));
        for text in mismatch.into_iter().chain(reported) {
            found.entry(text).or_default().push(replica.to_string());
        }
    }
    found.into_iter().map(attributed).collect()
}

fn observations(statuses: &[Option<Status>]) -> Vec<String> {
    let mut all: Vec<(u8, &Observation)> = statuses
        .iter()
        .flatten()
        .flat_map(|status| {
            status
                .observations
                .iter()
                .map(|seen| (status.replica, seen))
        })
        .collect();
    // All replicas report a view change, so one report is enough. Every restart of the service
    // causes a single one, which the table's `view` column already shows.
    let is_view_change = |(_, seen): &(u8, &Observation)| seen.kind == ObservationKind::ViewChange;
    let view_changes = all.iter().copied().filter(is_view_change);
    let most = view_changes.max_by_key(|(_, seen)| (seen.count, seen.last_unix_ms));
    all.retain(|one| !is_view_change(one));
    all.extend(most.filter(|(_, seen)| seen.count > 1));
    all.sort_by_key(|(_, seen)| seen.last_unix_ms);
    all.iter()
        .rev()
        .map(|(by, seen)| observation(*by, seen))
        .collect()
}

fn observation(by: u8, seen: &Observation) -> String {
    let about = seen
        .replica
        .map_or(String::new(), |replica| format!(" (replica {replica})"));
    format!(
        "{}{about}, {}×, seen by replica {by}, last at {}\n    {}\n    next: {}",
        kind(seen.kind),
        seen.count,
        rfc3339(seen.last_unix_ms),
        seen.detail,
        seen.next_step,
    )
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

fn divergences(statuses: &[Option<Status>]) -> Vec<String> {
    let mut all: Vec<(u8, &Divergence)> = statuses
        .iter()
        .flatten()
        .flat_map(|status| status.divergences.iter().map(|one| (status.replica, one)))
        .collect();
    all.sort_by_key(|(_, one)| std::cmp::Reverse((one.sequence, one.index)));
    all.iter().map(|(by, one)| divergence(*by, one)).collect()
}

/// Each is one replica's word, which a liar gives, too.
fn divergence(by: u8, one: &Divergence) -> String {
    let differs = &one.differs;
    let other = if by == one.replica {
        "the others".to_owned()
    } else {
        format!("replica {}", one.replica)
    };
    // Only its owner is told what it said.
    let how = if differs.ours.is_empty() {
        format!("differs between its response and that of {other}")
    } else {
        format!(
            "is {} in its response and {} in that of {other}",
            differs.ours, differs.theirs
        )
    };
    let outcome = if one.settled {
        "a quorum agreed"
    } else {
        "not yet certified at that time"
    };
    format!(
        "{} (request {}.{}): replica {by} reports that {} {how}; {outcome}",
        one.request,
        one.sequence,
        one.index,
        differs.place(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn render(change: impl Fn(&mut Status)) -> String {
        let status = |replica| {
            let mut status = Status {
                replica,
                ready: true,
                ..Status::default()
            };
            change(&mut status);
            Some(status)
        };
        let addresses = vec![Uri::from_static("http://127.0.0.1:15082/status"); 4];
        text(&addresses, &[status(0), status(1), status(2), None])
    }

    #[test]
    fn the_table_fits_100_columns_and_reasons_follow_it_once() {
        let reason = "The app is being restored from a snapshot, which can take a while.";
        let text = render(|status| {
            (status.ready, status.reasons) = (false, vec![reason.to_owned()]);
            (status.settled_sequence, status.ledger_size) = (999_999_999, 9_999_999_999);
            (status.app.state, status.app.detail) = ("Durable".to_owned(), reason.to_owned());
        });
        assert!(
            text.lines().all(|line| line.chars().count() <= 100),
            "{text}"
        );
        assert!(
            text.contains(&format!("replicas 0, 1, 2: {reason}")),
            "{text}"
        );
        assert!(
            text.contains("replica 3: no response from http://"),
            "{text}"
        );
    }

    #[test]
    fn only_repeated_view_changes_are_listed_and_only_once() {
        for (count, listed) in [(1, 0), (2, 1)] {
            let text = render(|status| {
                status.observations.push(Observation {
                    kind: ObservationKind::ViewChange,
                    replica: None,
                    count,
                    sequence: None,
                    detail: String::new(),
                    next_step: String::new(),
                    first_unix_ms: 0,
                    last_unix_ms: 0,
                });
            });
            assert_eq!(text.matches("view change").count(), listed, "{text}");
        }
    }
}
