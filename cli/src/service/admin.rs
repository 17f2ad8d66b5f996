//! Reads the replicas' status from their admin ports, and summarizes it.

use std::time::Duration;

use byzantine_proof::{Outcalls, PublicKey};
use byzantine_status::{Cause, PointStatus, Remedy, Status, SuccessorStatus, without_advice};
use futures_util::future::join_all;
use http::Uri;
use serde::de::DeserializeOwned;

use crate::client::http_client::{HttpClient, document};

/// Asks all at the same time; `None` where nothing readable came in time.
pub(crate) async fn ask<T: DeserializeOwned>(
    client: &HttpClient,
    addresses: &[Uri],
    timeout: Duration,
) -> Vec<Option<T>> {
    let ask = |address| async move { document(&client.get(address, timeout).await.ok()?) };
    join_all(addresses.iter().map(ask)).await
}

/// What the causes of most replicas say, and of how many, if those are more than f.
pub(crate) fn claimed<C: Copy + Eq>(
    answers: &[Option<Status>],
    claim: impl Fn(&Cause) -> Option<C>,
) -> Option<(C, usize)> {
    let reports = || answers.iter().flatten();
    let claims = reports().filter_map(|it| it.causes().iter().find_map(&claim));
    let claims: Vec<C> = claims.collect();
    let support = |claim: &C| (*claim, claims.iter().filter(|it| *it == claim).count());
    let most = claims.iter().map(support).max_by_key(|(_, count)| *count)?;
    (most.1 > reports().map(|it| it.fault_tolerance).max()?).then_some(most)
}

/// The settings for outcalls that most replicas report, if a faulty one cannot have made them up.
pub(crate) fn agreed_outcalls(answers: &[Option<Status>]) -> Option<Outcalls> {
    let claims = || {
        answers
            .iter()
            .flatten()
            .filter_map(|it| it.calling.as_ref())
    };
    let supported = claims().map(|claim| (claim, claims().filter(|it| *it == claim).count()));
    let (most, support) = supported.max_by_key(|it| it.1)?;
    let it = (support >= witnesses(answers)).then(|| most.clone())?;
    Outcalls::new(
        PublicKey::from_base64(&it.relay_key).ok()?,
        it.paths,
        it.upstreams,
    )
    .ok()
}

/// The middle one of the numbers that the replicas report, which a minority cannot choose.
pub(crate) fn median(statuses: &[Option<Status>], number: fn(&Status) -> usize) -> usize {
    let mut numbers: Vec<usize> = statuses.iter().flatten().map(number).collect();
    numbers.sort_unstable();
    numbers.get(numbers.len() / 2).copied().unwrap_or(0)
}

/// f+1, or the number of replicas that have responded if that is less.
pub(crate) fn witnesses(statuses: &[Option<Status>]) -> usize {
    let weak_quorum = median(statuses, |it| it.fault_tolerance).saturating_add(1);
    weak_quorum.min(statuses.iter().flatten().count())
}

/// What a member of a `Directory` service says about restart points and kept files.
pub(crate) fn points(status: &Status) -> Option<&PointStatus> {
    status.directory.as_ref()?.points.as_ref()
}

/// The way on that most replicas whose replay differs report, and how many do.
pub(crate) fn remedy(statuses: &[Option<Status>]) -> Option<(Remedy, usize)> {
    let reports = statuses.iter().flatten();
    let remedies: Vec<Remedy> = reports.filter_map(|it| points(it)?.remedy).collect();
    Remedy::most_reported(&remedies)
}

/// The next step for replays that differ. Only f+1 replicas can advise giving up writes.
pub(crate) fn remedy_advice(statuses: &[Option<Status>], service: &str) -> Option<String> {
    let (remedy, count) = remedy(statuses)?;
    let is_last_resort =
        remedy == Remedy::NoCopy && count > median(statuses, |it| it.fault_tolerance);
    let report = match is_last_resort {
        true if service.starts_with(" --data") => format!("`byz run{service} --replay report`"),
        true => "the setting app.state.replay: Report".to_owned(),
        false => return Some(remedy.next_step(service)),
    };
    let step = remedy.next_step(service);
    Some(format!(
        "{step}.\n  Otherwise {report} accepts a changed history, which can lose writes"
    ))
}

/// Why a replay has stopped. Where the replica has a remedy, that takes the place of its own advice.
pub(crate) fn mismatch(status: &Status) -> &str {
    match points(status).and_then(|it| it.remedy) {
        Some(_) => without_advice(&status.app.detail),
        None => &status.app.detail,
    }
}

/// Whether a replica is ready and has finished its replay.
pub(crate) fn serves(status: &Status) -> bool {
    status.ready && status.app.replay.is_none() && !status.app.replay_mismatch
}

/// The next step if more than f replicas wait for the body of a request.
pub(crate) fn lost_body_advice(answers: &[Option<Status>]) -> Option<&'static str> {
    let advice = "start any missing replica. If none has the body that the others wait for, restore it\n  \
         from a backup: see docs/operations/backup-and-recovery.md#restore-a-large-body";
    let waits = |it: &Cause| matches!(it, Cause::AwaitsBody { .. }).then_some(advice);
    Some(claimed(answers, waits)?.0)
}

/// Such as `2 of 3 approvals`. A replica counts them only once it approves, so until then this says
/// what it is waiting for.
pub(crate) fn approvals(successor: &SuccessorStatus) -> String {
    if successor.approves {
        let needed = successor.needed;
        format!("{} of {needed} approvals", successor.approvals.min(needed))
    } else {
        with_detail("no approval yet".to_owned(), &successor.detail)
    }
}

/// A text, followed by a detail if there is one.
pub(crate) fn with_detail(text: String, detail: &str) -> String {
    if detail.is_empty() {
        text
    } else {
        format!("{text}; {detail}")
    }
}
