//! Reads the replicas' status from their admin ports, and summarizes it.

use std::time::Duration;

use byzantine_resource::app_detail;
use byzantine_status::{Status, SuccessorStatus};
use http::Uri;
use serde::de::DeserializeOwned;

use crate::http_client::{HttpClient, document};

/// Asks all at the same time; `None` where nothing readable came in time.
pub(crate) async fn ask<T: DeserializeOwned + Send + 'static>(
    client: &HttpClient,
    addresses: &[Uri],
    timeout: Duration,
) -> Vec<Option<T>> {
    let asked: Vec<_> = addresses
        .iter()
        .map(|address| {
            let (client, address) = (client.clone(), address.clone());
            tokio::spawn(async move {
                let answer = client.get(&address, timeout).await.ok()?;
                document(&answer)
            })
        })
        .collect();
    let mut statuses = Vec::with_capacity(asked.len());
    for task in asked {
        statuses.push(task.await.ok().flatten());
    }
    statuses
}

/// f less those that do not serve.
pub(crate) fn faults_left(statuses: &[Option<Status>], tolerated: usize) -> usize {
    let well = |status: &&Option<Status>| status.as_ref().is_some_and(|status| status.ready);
    tolerated.saturating_sub(statuses.len() - statuses.iter().filter(well).count())
}

/// The next step if more than f replicas wait for the body of a request.
pub(crate) fn lost_body_advice(statuses: &[Option<Status>]) -> Option<&'static str> {
    let reports = || statuses.iter().flatten();
    let waiting = reports().filter(|it| app_detail::awaits_body(&it.app.detail));
    (waiting.count() > reports().map(|it| it.fault_tolerance).max()?).then_some(
        "start any missing replica. If none has the body that the others wait for, restore it\n  \
         from a backup: see docs/operations/backup-and-recovery.md#restore-a-large-body",
    )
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
