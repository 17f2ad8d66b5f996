//! `status.members`: the state of each replica, with a cause and a next step if it is unhealthy.

use std::collections::BTreeSet;

use byzantine_status::Cause;

use super::convictions::{Convictions, convictions};
use super::{Reason, Verdict, app_failures, losses, remote};
use crate::crd::status::{Member, MemberState};
use crate::observe::facts;
use crate::observe::pod::{Placement, PodView, Trouble};
use crate::shared::quotation::quoted;
use crate::situation::{Claims, Situation};

/// All replicas, by ordinal.
pub(super) fn members(situation: &Situation<'_>, claims: &Claims) -> Vec<Member> {
    let facts = situation.observed.facts();
    let (convicted, diverged) = (convictions(situation), facts.diverged());
    let member = |ordinal| {
        let (state, judged) = judged(situation, ordinal, &convicted, &diverged);
        let lost = losses::message(situation, ordinal, claims.troubles.get(&ordinal).copied());
        let pod = situation.pods.get(&ordinal);
        let assigned = situation.revisions.assigned(ordinal);
        let incarnation = claims.incarnations.get(&ordinal).copied();
        let incarnation = incarnation.or_else(|| situation.pinned.incarnation(ordinal));
        Member {
            ordinal,
            public_key: situation.pinned.keys.get(&ordinal).cloned(),
            incarnation: incarnation.unwrap_or(1),
            remote: situation.is_remote(ordinal),
            pod: pod.map(|pod| pod.name.clone()),
            node: pod.and_then(|pod| pod.node.clone()),
            app_revision: assigned.map(|kept| kept.revision.app.digest()),
            state,
            message: lost.unwrap_or(judged),
        }
    };
    (0..situation.replicas()).map(member).collect()
}

/// A replica's state and message. If several states apply, the worst is chosen.
fn judged(
    situation: &Situation<'_>,
    ordinal: u32,
    convicted: &Convictions,
    diverged: &BTreeSet<u32>,
) -> (MemberState, String) {
    if situation.is_remote(ordinal) {
        return remote::judged(situation, ordinal, convicted.get(&ordinal));
    }
    let pod = situation.pods.get(&ordinal);
    if !situation.pinned.keys.contains_key(&ordinal) {
        return (MemberState::Pending, pending(situation, ordinal, pod));
    }
    if situation.pinned.membership.is_none() {
        return (MemberState::Enrolled, trouble(situation, ordinal, pod));
    }
    if situation.is_guest(ordinal) {
        return (MemberState::CatchingUp, GUEST.to_owned());
    }
    if let Some(grounds) = convicted.get(&ordinal) {
        return (MemberState::Convicted, format!("{grounds}. {CONVICTED}"));
    }
    let own = pod.and_then(|pod| pod.trouble.as_ref());
    if let Some(mismatch @ Trouble::ReplayMismatch { .. }) = own {
        return (
            MemberState::Diverged,
            described(situation, ordinal, mismatch),
        );
    }
    if diverged.contains(&ordinal) {
        return (MemberState::Diverged, DIVERGED.to_owned());
    }
    running(situation, ordinal, pod)
}

const GUEST: &str = "the membership that it knows does not list its keys. It votes once it has \
    caught up and the members have admitted it";

const CONVICTED: &str = "Next: treat its node as compromised, set the reclaim policy of its \
    volume to Retain to preserve the evidence, and replace the replica";

const DIVERGED: &str = "its app responded differently from the others. Next: run byz status -n \
    NAMESPACE NAME to see the differences, then restart its pod to rebuild the app from the ledger";

fn running(
    situation: &Situation<'_>,
    ordinal: u32,
    pod: Option<&PodView>,
) -> (MemberState, String) {
    let facts = situation.observed.facts();
    let Some(pod) = pod.filter(|pod| !pod.going) else {
        return (MemberState::Down, trouble(situation, ordinal, pod));
    };
    if pod.ready && facts.is_caught_up(ordinal) || is_presumed_well(situation, ordinal) {
        let message = app_failures::has_no_reader(situation.observed, ordinal)
            .then(|| format!("it has no ready reader. {}", app_failures::READER_STEP));
        return (MemberState::Active, message.unwrap_or_default());
    }
    if let Some(replaying @ Trouble::Replaying { .. }) = &pod.trouble {
        return (
            MemberState::Rebuilding,
            described(situation, ordinal, replaying),
        );
    }
    if let Some(trouble) = &pod.trouble {
        return (MemberState::Down, described(situation, ordinal, trouble));
    }
    let Some(report) = situation.observed.reports.get(&ordinal) else {
        let known = Some(trouble(situation, ordinal, Some(pod))).filter(|it| !it.is_empty());
        return (
            MemberState::Down,
            known.unwrap_or_else(|| SILENT.to_owned()),
        );
    };
    let reported_or = |otherwise: &str| match report.reasons.as_slice() {
        [] => otherwise.to_owned(),
        reasons => quoted(&reasons.join("; ")),
    };
    if let Some(enrolment) = &report.enrolment {
        let detail = quoted(&enrolment.detail);
        (
            MemberState::Down,
            format!("its sidecar has not joined the others: {detail}"),
        )
    } else if !facts.participates(ordinal) {
        (MemberState::Down, CUT_OFF.to_owned())
    } else if facts.is_caught_up(ordinal) {
        let waiting = "its pod has not passed its readiness probe yet";
        (MemberState::Rebuilding, reported_or(waiting))
    } else {
        let behind = "the other replicas report that it is behind";
        (MemberState::CatchingUp, reported_or(behind))
    }
}

/// Whether a ready replica is unconfirmed only because the operator could not reach other ready
/// sidecars. This affects only the status; a rollout never relies on it.
pub(super) fn is_presumed_well(situation: &Situation<'_>, ordinal: u32) -> bool {
    let (pods, reports) = (&situation.pods, &situation.observed.reports);
    let others = || reports.iter().filter(|(other, _)| **other != ordinal);
    let is_missed = others().any(|(_, report)| {
        let mut peers = report.peers.iter();
        !peers.any(|peer| u32::from(peer.replica) == ordinal && peer.connected)
    });
    let is_silent = |(other, pod): (&u32, &PodView)| pod.ready && !reports.contains_key(other);
    pods.get(&ordinal).is_some_and(|pod| pod.ready)
        && pods.iter().any(is_silent)
        && facts::count(others()) <= situation.sizes.faults
        && !is_missed
}

const SILENT: &str = "its sidecar is running, but reports no status yet. It first checks its \
    ledger, which takes minutes for a large one. Next: if this persists, read the sidecar's log";

const CUT_OFF: &str = "its sidecar is running, but too few replicas are connected to it. Next: if \
    this persists, check that network policies allow port 15081 between the pods, and that cluster \
    DNS works";

fn pending(situation: &Situation<'_>, ordinal: u32, pod: Option<&PodView>) -> String {
    if let Some(first) = situation.awaited_placement(ordinal) {
        return format!(
            "its pod is created once that of replica {first} has a node, and the operator has read \
             that node's architecture"
        );
    }
    let own = situation.observed.reports.get(&ordinal);
    let enrolment = own.and_then(|report| report.enrolment.as_ref());
    match enrolment.filter(|enrolment| !enrolment.detail.is_empty()) {
        Some(enrolment) => enrolment.detail.clone(),
        None if situation.is_guest(ordinal) => GUEST.to_owned(),
        None => trouble(situation, ordinal, pod),
    }
}

fn trouble(situation: &Situation<'_>, ordinal: u32, pod: Option<&PodView>) -> String {
    match pod {
        None => "its pod does not exist yet".to_owned(),
        Some(pod) if pod.going => "its pod is terminating".to_owned(),
        Some(pod) => match &pod.trouble {
            Some(trouble) => described(situation, ordinal, trouble),
            None if pod.ready && situation.pinned.membership.is_some() => {
                "its pod is ready, but the other replicas do not report a connection to \
                 it"
                .to_owned()
            }
            None if !pod.running => "its pod is starting".to_owned(),
            None => String::new(),
        },
    }
}

/// A replica's trouble, with the most specific next step.
pub(super) fn described(situation: &Situation<'_>, ordinal: u32, trouble: &Trouble) -> String {
    let step = match trouble {
        Trouble::Unschedulable { .. } if !trouble.is_tied_to_node() => {
            let pod = situation.pod_object(ordinal);
            pod.and_then(|it| Some(Placement::of(&it.body["spec"]).next_step()?.to_owned()))
        }
        Trouble::ReplayMismatch { .. } => step_after_mismatch(situation, ordinal),
        _ => trouble.container_to_read().and_then(|container| {
            let pod = situation.pod_object(ordinal)?.name();
            let command = situation.observed.log_command(pod, container);
            Some(format!("read its log with {command} --previous"))
        }),
    };
    format!(
        "{trouble}. Next: {}",
        step.as_deref().unwrap_or(trouble.next_step())
    )
}

fn step_after_mismatch(situation: &Situation<'_>, ordinal: u32) -> Option<String> {
    let observed = situation.observed;
    if let Some(remedy) = observed.remedy_for(ordinal) {
        return Some(remedy.next_step(&format!(" {}", observed.words())));
    }
    observed
        .causes(ordinal)
        .iter()
        .find_map(Cause::stopped_write)?;
    Some("correct the app; if the other replays stop there too, see the Ready condition".to_owned())
}

/// The reasons for pods that are not ready, the most specific first.
const BY_PRIORITY: [Reason; 8] = [
    Reason::ImagePullFailed,
    Reason::Unschedulable,
    Reason::LauncherFailed,
    Reason::SidecarFailed,
    Reason::ReplayMismatch,
    Reason::AppUnhealthy,
    Reason::PodNotStarted,
    Reason::Replaying,
];

/// The most specific of these troubles, with the replicas that have it.
pub(super) fn common_cause(
    situation: &Situation<'_>,
    troubles: &[(u32, Trouble)],
) -> Option<Verdict> {
    BY_PRIORITY.into_iter().find_map(|reason| {
        let mut matching = troubles.iter().filter(|(_, it)| reason_of(it) == reason);
        let (first, trouble) = matching.next()?;
        let others: Vec<String> = matching.map(|(it, _)| it.to_string()).collect();
        let also = match others.as_slice() {
            [] => String::new(),
            _ => format!(" (and {})", others.join(", ")),
        };
        let message = format!(
            "replica {first}{also}: {}",
            described(situation, *first, trouble)
        );
        Some(Verdict::no(reason, message))
    })
}

fn reason_of(trouble: &Trouble) -> Reason {
    match trouble {
        Trouble::ImagePull { .. } => Reason::ImagePullFailed,
        Trouble::Unschedulable { .. } | Trouble::VolumePending { .. } => Reason::Unschedulable,
        Trouble::Crashing { container, .. } if container == "sidecar" => Reason::SidecarFailed,
        Trouble::Crashing { .. }
        | Trouble::AppUnhealthy
        | Trouble::AppFailing { .. }
        | Trouble::NotListening { .. } => Reason::AppUnhealthy,
        Trouble::AppNotStarted | Trouble::PodNotStarted => Reason::PodNotStarted,
        Trouble::Launcher { .. } => Reason::LauncherFailed,
        Trouble::Replaying { .. } => Reason::Replaying,
        Trouble::ReplayMismatch { .. } => Reason::ReplayMismatch,
    }
}
