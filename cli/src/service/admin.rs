//! Reads the replicas' status from their admin ports, and summarizes it.

use std::path::Path;
use std::time::Duration;

use byzantine_proof::{Outcalls, PublicKey};
use byzantine_status::{
    Cause, Document, GroupSize, Remedy, Reports, Status, SuccessorStatus, without_advice,
};
use futures_util::future::join_all;
use http::Uri;
use serde::de::DeserializeOwned;

use super::data::ServiceRecord;
use super::target::Replicas;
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

/// Reads a page of all of an administrator's replicas. If none responds, the error lists the attempts.
pub(crate) async fn reports<D: Document + DeserializeOwned>(
    replicas: &Replicas,
    page: &str,
) -> Result<Reports<D>, String> {
    let answers = replicas.ask(page).await?;
    let size = replicas.directory.as_deref().and_then(recorded_size);
    Ok(Reports::new(size, replicas.numbers().zip(answers)))
}

/// The size of the service in a data directory of `byz run`.
pub(crate) fn recorded_size(directory: &Path) -> Option<GroupSize> {
    let identity = ServiceRecord::read(directory).ok()?.identity;
    GroupSize::new(identity.replicas, identity.fault_tolerance)
}

/// What the causes of most members say, and of how many, if those are enough.
pub(crate) fn common_cause<C: Ord>(
    reports: &Reports,
    claim: impl Fn(&Cause) -> Option<C>,
) -> Option<(C, usize)> {
    let (cause, by) = reports.claimed(|report| report.causes().iter().find_map(&claim))?;
    Some((cause, by.len()))
}

/// The settings for outcalls on which enough members agree.
pub(crate) fn agreed_outcalls(reports: &Reports) -> Option<Outcalls> {
    let ((relay, paths, upstreams), _) = reports.claimed(|report| {
        let calling = report.calling.as_ref()?;
        Some((&calling.relay_key, &calling.paths, &calling.upstreams))
    })?;
    let relay = PublicKey::from_base64(relay).ok()?;
    Outcalls::new(relay, paths.clone(), upstreams.clone()).ok()
}

/// Whether enough members say that the app's state type is not `Directory`.
pub(crate) fn has_no_directory(reports: &Reports) -> bool {
    reports.is_said(|report| !["Directory", ""].contains(&report.app.state.as_str()))
}

/// The next step for replays that differ. Only f+1 replicas can advise giving up writes.
pub(crate) fn remedy_advice(reports: &Reports, service: &str) -> Option<String> {
    let (remedy, count) = reports.remedy()?;
    let is_last_resort = remedy == Remedy::NoCopy && count > reports.size().faults();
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
    match status.remedy() {
        Some(_) => without_advice(&status.app.detail),
        None => &status.app.detail,
    }
}

/// Whether a replica is ready and has finished its replay.
pub(crate) fn serves(status: &Status) -> bool {
    status.ready && status.app.replay.is_none() && !status.app.replay_mismatch
}

/// The next step if more than f replicas wait for the body of a request.
pub(crate) fn lost_body_advice(answers: &Reports) -> Option<&'static str> {
    let advice = "start any missing replica. If none has the body that the others wait for, restore it\n  \
         from a backup: see docs/operations/backup-and-recovery.md#restore-a-large-body";
    let waits = |it: &Cause| matches!(it, Cause::AwaitsBody { .. }).then_some(advice);
    Some(common_cause(answers, waits)?.0)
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
