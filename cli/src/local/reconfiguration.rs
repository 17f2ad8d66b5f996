//! What `byz run` and `byz reconfigure` share to change a running service.

mod difference;
mod local;
mod size;

use std::time::Duration;

use byzantine_proof::{Change, Configuration, OutcallsError};
use byzantine_resource::Schedule;
use byzantine_status::{Document, GroupSize, Reports, Status};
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

/// The page `/configuration`.
struct Reported(Configuration);

impl Document for Reported {
    fn author(&self) -> Option<usize> {
        None
    }

    fn size(&self) -> Option<GroupSize> {
        GroupSize::new(self.0.membership().n(), self.0.membership().f())
    }

    fn is_of_member(&self) -> bool {
        true
    }
}

/// The newest configuration on which enough of these admin addresses agree.
pub(crate) async fn fetch_configuration(admins: &[String]) -> Result<Configuration, CliError> {
    let page =
        |admin: &String| parse_url(&format!("{}/configuration", admin.trim_end_matches('/')));
    let pages: Vec<_> = admins.iter().map(page).collect::<Result<_, _>>()?;
    let client = HttpClient::of(pages.iter())?;
    let responses = join_all(pages.iter().map(|it| client.get(it, ANSWER_TIMEOUT))).await;
    let found = responses.into_iter().map(|response| {
        let parsed = Configuration::parse(&String::from_utf8_lossy(response.ok()?.body()));
        parsed.ok().map(Reported)
    });
    let reports = Reports::of_addresses(found.collect());
    let agreed = reports.named(|Reported(one)| [(one.number(), one.to_text())]);
    let newest = agreed
        .last()
        .and_then(|(_, text)| Configuration::parse(text).ok());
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
