//! What `byz run` and `byz reconfigure` share to change a running service.

mod difference;
mod local;
mod size;

use std::time::Duration;

use byzantine_proof::{Change, Configuration, OutcallsError};
use byzantine_resource::Schedule;
use byzantine_status::Status;
use futures_util::future::join_all;

use super::error::ReconfigurationError;
use crate::client::http_client::{HttpClient, parse_url};
use crate::error::CliError;
use crate::service::admin;
pub(crate) use difference::describe;
pub(crate) use local::{Local, has_keys, may_have_ended, stored_chain};
pub(crate) use size::{next_membership, replica_id, resized};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The change after which a service has exactly these schedules.
pub(crate) fn change_of_schedules(all: &[Schedule]) -> Result<Change, CliError> {
    let agreed = Schedule::agreed(all).map_err(|error| CliError::Usage {
        problem: format!("--schedule: {error}"),
        next: "correct the option",
    })?;
    Ok(Change::Schedules(agreed))
}

pub(crate) fn invalid_outcalls(error: &OutcallsError) -> CliError {
    CliError::Usage {
        problem: format!("spec.outbound: {error}"),
        next: "correct the manifest",
    }
}

/// The newest configuration at these admin addresses.
pub(crate) async fn fetch_configuration(admins: &[String]) -> Result<Configuration, CliError> {
    let page =
        |admin: &String| parse_url(&format!("{}/configuration", admin.trim_end_matches('/')));
    let pages: Vec<_> = admins.iter().map(page).collect::<Result<_, _>>()?;
    let client = HttpClient::of(pages.iter())?;
    let responses = join_all(pages.iter().map(|it| client.get(it, ANSWER_TIMEOUT))).await;
    let mut found = Vec::new();
    for response in responses.into_iter().flatten() {
        found.extend(Configuration::parse(&String::from_utf8_lossy(
            response.body(),
        )));
    }
    let newest = found.into_iter().max_by_key(Configuration::number);
    newest.ok_or_else(|| {
        ReconfigurationError::NoConfiguration {
            attempts: admins.join(", "),
        }
        .into()
    })
}

/// How far the approval of `next` has come, according to the member that has seen the most.
pub(crate) fn approvals(statuses: &[Option<Status>], next: &Configuration) -> Option<String> {
    let configurations = statuses.iter().flatten();
    let configurations = configurations.filter_map(|status| status.configuration.as_ref());
    let members = configurations.filter(|it| it.member);
    let successors = members.filter_map(|it| it.successor.as_ref());
    let digest = next.digest().to_string();
    let successors = successors.filter(|it| it.digest == digest);
    Some(admin::approvals(
        successors.rev().max_by_key(|it| it.approvals)?,
    ))
}

pub(crate) fn refusal(why: impl std::fmt::Display, next: impl Into<String>) -> CliError {
    ReconfigurationError::Refused {
        why: why.to_string(),
        next: next.into(),
    }
    .into()
}
