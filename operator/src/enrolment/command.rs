//! Gives the command of `spec.exec` to the sidecars that are to run it, and to nobody else.

use byzantine_config::{Command, Operation};
use byzantine_proof::ServiceName;
use kube::Client;
use serde::Serialize;

use super::identity::identify;
use super::refusal::{Reason, Refusal};
use crate::crd::Status;
use crate::crd::operation::Request;
use crate::crd::switch::Stage;

/// What the public directive says about a command.
#[derive(Serialize)]
pub(super) struct Notice {
    /// The label that names it.
    label: String,
    /// The only replica that gets it, while it is tried.
    #[serde(skip_serializing_if = "Option::is_none")]
    trial: Option<u32>,
}

impl Notice {
    /// That of the attempt in a status, if it is active and has a command.
    pub(super) fn of(status: &Status) -> Option<Self> {
        let attempt = status.app.switch.as_ref().filter(|it| it.is_active())?;
        let is_trial = matches!(attempt.stage, Stage::Preparing | Stage::Testing);
        (Operation::of_label(&attempt.version) == Some(Operation::Exec)).then(|| Self {
            label: attempt.version.clone(),
            trial: is_trial.then_some(attempt.trial),
        })
    }
}

/// The command of the active attempt, if the token is that of a replica which is to run it.
pub(super) async fn for_replica(
    client: &Client,
    token: Option<&str>,
    resource: &ServiceName,
    replica: u32,
) -> Result<Command, Refusal> {
    let service = identify(client, token, resource, replica).await?.service;
    let notice = service.status.as_ref().and_then(Notice::of);
    let notice = notice.filter(|it| it.trial.is_none_or(|trial| trial == replica));
    let command = Request::of(&service).and_then(|it| it.command);
    let named = command.filter(|it| notice.is_some_and(|notice| it.is_named_by(&notice.label)));
    let detail = "this replica is to run no command, or spec.exec has changed since it began";
    named.ok_or_else(|| Refusal::new(Reason::NotFound, detail))
}
