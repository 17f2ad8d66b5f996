//! What each replica reports about itself and its app.

use byzantine_cli_base::output;
use byzantine_status::{Cause, Reports, Status, Verdict, without_advice};

use super::findings::{Finding, merged};
use super::verdict::FREE_SPACE;
use super::{configuration, operator};
use crate::service::admin::{common_cause, mismatch};
use crate::service::last_copies;
use crate::service::lost_files::Loss;

const AFTER_REUSE: &str = "correct the app's server or handler, and switch to that version; or set \
    spec.app.connections: PerCall, or repeat your `byz run` command with --connections per-call --switch";

/// The replicas that hold the only copies of the state, and must keep running.
pub(super) fn last_copies(statuses: &Reports) -> Vec<Finding> {
    let finding = |text| Finding::new(text).advising("", last_copies::NEXT_STEP);
    last_copies::danger(statuses)
        .map(finding)
        .into_iter()
        .collect()
}

/// The replicas whose files are gone.
pub(super) fn losses(losses: &[Loss]) -> Vec<Finding> {
    let finding = |loss: &Loss| Finding::new(&loss.cause).advising("", &loss.next);
    losses.iter().map(finding).collect()
}

/// Why replicas do not serve, and the addresses that gave no response.
pub(super) fn details(
    addresses: &[String],
    statuses: &Reports,
    operator: operator::Report<'_>,
) -> Vec<Finding> {
    let mut findings = own_reports(statuses);
    let mut causes = Vec::new();
    let silent = (0..=u8::MAX).zip(addresses.iter().zip(statuses.asked()));
    for (index, (address, _)) in silent.filter(|(_, (_, (_, status)))| status.is_none()) {
        let cause = operator.about_replica(usize::from(index));
        let finding = Finding::new(format!("replica {index}: no response from {address}"));
        let advice = format!("check that replica {index} runs, and that it can be reached");
        findings.push(finding.advising("", advice).minor_if(cause.is_some()));
        causes.extend(cause.map(|it| (index, it.to_owned())));
    }
    findings.extend(merged(causes).into_iter().map(Finding::vouched));
    findings
}

/// A cause in words that hold for several replicas, and the step against it. The sidecar's own words
/// would repeat that step, or differ between replicas.
pub(super) fn restated(cause: &Cause) -> Option<(&'static str, Option<&'static str>)> {
    Some(match cause {
        Cause::VotesLost { .. } => ("this replica lost its votes and abstains", None),
        Cause::CutOff { .. } => (
            "too few replicas are connected to it",
            Some("start the other replicas, or repair the network"),
        ),
        Cause::DiskFull => ("the disk is nearly full", Some(FREE_SPACE)),
        Cause::AppVolumeFull => ("the app's volume is nearly full", Some(FREE_SPACE)),
        Cause::NotListening { .. } => ("nothing accepts connections at its port", None),
        Cause::OnlyHttp2 => (
            "The app speaks only HTTP/2, as gRPC servers do, but replicas call it with HTTP/1.1.",
            Some("enable HTTP/1.1 in the app, or put a translating proxy in front of it"),
        ),
        Cause::Blocked => (
            "The app is blocked by a call that has exceeded app.timeout.",
            Some("read the app's log for the cause; it is restarted if this lasts"),
        ),
        Cause::AwaitsRestartPoint => (
            "The app did not stop cleanly at a restart point, and the replicas have yet to skip it.",
            Some("check the app's log, and start any replica that is down"),
        ),
        Cause::StrayBytes { .. } => (
            "The app sent bytes that are no valid response, so its connections are no longer reused.",
            Some(AFTER_REUSE),
        ),
        Cause::UnreadBody { .. } => (
            "The app seems to have left a body unread, so its connections are no longer reused.",
            Some(AFTER_REUSE),
        ),
        Cause::UnannouncedClose { .. } => (
            "The app closed a connection without notice, as after a panic in Go, so its connections are \
             no longer reused.",
            Some(AFTER_REUSE),
        ),
        _ => return None,
    })
}

/// The replicas' reasons, with each cause restated so that it is listed once.
fn own_reports(statuses: &Reports) -> Vec<Finding> {
    let (mut plain, mut advised, mut values) = (Vec::new(), Vec::new(), Vec::new());
    for answer in statuses.present() {
        let (replica, causes) = (answer.replica, answer.causes());
        for mut text in reasons(answer) {
            let mut advice = None;
            for cause in causes {
                let words = cause.to_string();
                if let Some((fact, step)) = restated(cause).filter(|_| text.contains(&words)) {
                    (text, advice) = (text.replace(&words, fact), advice.or(step));
                    values
                        .extend(value(cause).map(|it| (fact, format!("replica {replica}: {it}"))));
                }
            }
            match advice {
                Some(step) => {
                    advised.push((replica, format!("{} Next: {step}", without_advice(&text))));
                }
                None => plain.push((replica, text)),
            }
        }
    }
    let advised = merged(advised).into_iter().map(Finding::vouched);
    let mut findings: Vec<_> = merged(plain).into_iter().chain(advised).collect();
    for (fact, line) in values {
        if let Some(finding) = findings.iter_mut().rfind(|it| it.text.contains(fact)) {
            finding.details.push(line);
        }
    }
    findings
}

/// What the restated words leave out, for `--verbose`.
fn value(cause: &Cause) -> Option<String> {
    match cause {
        Cause::NotListening { address } => Some(output::quoted(address)),
        Cause::VotesLost { until } => until.map(|it| format!("until sequence {it} is certified")),
        Cause::StrayBytes { request } => Some(format!("after request {request}")),
        Cause::UnannouncedClose { request } | Cause::UnreadBody { request } => {
            Some(format!("at request {request}"))
        }
        _ => None,
    }
}

/// What a replica reports, apart from what has a section of its own.
fn reasons(status: &Status) -> Vec<String> {
    if status.app.replay_mismatch {
        return Vec::new();
    }
    let directory = status.directory.as_ref();
    let directory = directory.and_then(|it| Some(it.difference.as_ref()?.to_string()));
    let replay = status.app.replay_differences.as_ref();
    let has_section = |reason: &String| {
        directory.as_ref() == Some(reason) || replay.is_some_and(|it| reason.ends_with(&it.first))
    };
    let reasons = status.reasons.iter().filter(|it| !has_section(it));
    let detail = Some(&status.app.detail).filter(|it| status.ready && !it.is_empty());
    reasons.chain(detail).cloned().collect()
}

/// The reports about configurations and app versions.
pub(super) fn reconfiguration(statuses: &Reports) -> Vec<Finding> {
    let newest = statuses.configuration().map_or(0, |it| it.number);
    of_each(statuses, |status| configuration::lines(status, newest))
}

/// The warnings about snapshots, and the differences between them.
pub(super) fn directories(statuses: &Reports) -> Vec<Finding> {
    of_each(statuses, |status| {
        let directory = status.directory.iter();
        let warnings = directory.clone().flat_map(|it| it.warnings.clone());
        let difference = directory.filter_map(|it| Some(it.difference.as_ref()?.to_string()));
        warnings.chain(difference).collect()
    })
}

/// The replays that stopped, and the differences that were only reported.
pub(super) fn replays(statuses: &Reports) -> Vec<Finding> {
    // The next step then covers what these replicas advise.
    let is_voidable = common_cause(statuses, Cause::stopped_write).is_some()
        && statuses.verdict() == Verdict::AppsFail
        && last_copies::replicas(statuses).is_empty();
    of_each(statuses, |status @ Status { app, .. }| {
        let why = if is_voidable {
            without_advice(&app.detail)
        } else {
            mismatch(status)
        };
        let mismatch = app.replay_mismatch.then(|| why.to_owned());
        let approval = status.points().and_then(|it| it.approval.as_ref());
        let approval = approval.map(|it| {
            let verb = if it.refused { "refused" } else { "approved" };
            format!("files are {verb}: {}", output::quoted(&it.detail))
        });
        let reported = app.replay_differences.iter();
        let reported = reported.map(|it| format!("{} in total. {}", it.count, it.first));
        mismatch
            .into_iter()
            .chain(approval)
            .chain(reported)
            .collect()
    })
}

fn of_each(statuses: &Reports, texts: impl Fn(&Status) -> Vec<String>) -> Vec<Finding> {
    let reports = statuses.present();
    merged(reports.flat_map(|it| texts(it).into_iter().map(|text| (it.replica, text))))
}
